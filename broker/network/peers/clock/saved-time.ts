// The file `milena-time` holds a recent time that the cluster agreed on. A node that starts while no other one runs has
// nothing else to check its clock against. Kafka ignores the file, which has the format of a checkpoint with one line:
//
//   TIME BOOT-ID UPTIME      in milliseconds; version 0 has only the time
//
// While the machine has the same boot id, its uptime tells how long the node was down, whatever its clock shows.
//
// The line has a fixed width and is overwritten in place, which also works on a full disk. Only the first write is
// fsynced: after a power failure an older time is still a lower bound.

import { awaitIo, DiskError, type DiskFile } from '../../../../host/disk.ts'
import type { Host } from '../../../../host/host.ts'
import { readFile } from '../../../../storage/checkpoint.ts'

const FILE_NAME = 'milena-time'
const DIGITS = 15
const CONTENT = /^[01]\n1\n(\d{15})(?: ([0-9a-f-]{36}) (\d{15}))?\n$/
const NO_BOOT = { id: '-'.repeat(36), uptimeMs: 0 }

const padded = (ms: number): string => String(Math.max(0, Math.floor(ms))).padStart(DIGITS, '0')

/** A time that has certainly come, or null if none is saved. Throws nothing: a node works without the file. */
export function readSavedTime({ disk, logger, boot }: Host, directory: string): number | null {
  const path = `${directory}/${FILE_NAME}`
  try {
    if (!disk.exists(path)) return null
    const [, timeMs, bootId, uptimeMs] = CONTENT.exec(new TextDecoder().decode(readFile(disk, path)!)) ?? []
    const current = boot?.()
    const downtimeMs = current && current.id === bootId ? Math.max(0, current.uptimeMs - Number(uptimeMs)) : 0
    if (timeMs !== undefined) return Number(timeMs) + downtimeMs
    logger.info('the saved time is incomplete, and is not used', { path })
  } catch (error) {
    logger.warn('the saved time cannot be read', { path, error })
  }
  return null
}

export class TimeSaver {
  readonly #host: Host
  readonly #directory: string
  #file: DiskFile | null = null
  #isDurable = false
  #isWriting = false
  #isFailing = false
  #isClosed = false

  constructor(host: Host, directory: string) {
    this.#host = host
    this.#directory = directory
  }

  /** Writes in the thread pool. Does nothing while the previous write is in flight. */
  async save(timeMs: number): Promise<void> {
    if (this.#isWriting || this.#isClosed) return
    this.#isWriting = true
    try {
      const { id, uptimeMs } = this.#host.boot?.() ?? NO_BOOT
      await this.#write(`1\n1\n${padded(timeMs)} ${id} ${padded(uptimeMs)}\n`)
      this.#isFailing = false
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (!this.#isFailing) this.#host.logger.warn('the time cannot be saved', { error: error.message })
      this.#isFailing = true
    } finally {
      this.#isWriting = false
    }
  }

  close(): void {
    this.#isClosed = true
    this.#file?.close()
  }

  async #write(text: string): Promise<void> {
    const { disk } = this.#host
    const bytes = new TextEncoder().encode(text)
    this.#file ??= disk.open(`${this.#directory}/${FILE_NAME}`, 'write')
    const file = this.#file
    await awaitIo((done) => file.write([bytes], 0, done))
    if (this.#isDurable || this.#isClosed) return
    if (file.size() > bytes.length) file.truncate(bytes.length)
    await awaitIo((done) => file.sync(done))
    if (this.#isClosed) return
    await awaitIo((done) => disk.syncDirectoryLater(this.#directory, done))
    this.#isDurable = true
  }
}
