// The file `milena-time` holds a recent time that the cluster agreed on. A node that starts while no other one runs has
// nothing else to check its clock against. The file has the format of a checkpoint with one line, in milliseconds since
// the Unix epoch. Kafka ignores it.
//
// The line has a fixed width and is overwritten in place, which also works on a full disk. Only the first write is
// fsynced: after a power failure an older time is still a lower bound.

import { DiskError, type DiskFile } from '../../../../host/disk.ts'
import type { Host } from '../../../../host/host.ts'
import { checkpointText, readFile } from '../../../../storage/checkpoint.ts'

const FILE_NAME = 'milena-time'
const DIGITS = 15
const CONTENT = new RegExp(`^${checkpointText([`(\\d{${DIGITS}})`])}$`)

/** Null if there is none. Throws nothing: a node works without the file. */
export function readSavedTime({ disk, logger }: Host, directory: string): number | null {
  const path = `${directory}/${FILE_NAME}`
  try {
    if (!disk.exists(path)) return null
    const digits = CONTENT.exec(new TextDecoder().decode(readFile(disk, path)!))?.[1]
    if (digits !== undefined) return Number(digits)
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
      await this.#write(checkpointText([String(Math.max(0, timeMs)).padStart(DIGITS, '0')]))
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
    await inPool((done) => file.write([bytes], 0, done))
    if (this.#isDurable || this.#isClosed) return
    if (file.size() > bytes.length) file.truncate(bytes.length)
    await inPool((done) => file.sync(done))
    if (this.#isClosed) return
    await inPool((done) => disk.syncDirectoryLater(this.#directory, done))
    this.#isDurable = true
  }
}

function inPool(start: (done: (error: DiskError | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => start((error) => (error === null ? resolve() : reject(error))))
}
