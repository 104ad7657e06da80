// The logs of a directory that lack records which they once had on disk, each with the end offset that it had reached.
// The checkpoints that prove a loss are soon rewritten, so it is kept in a file until the controller knows of it:
// otherwise a second restart would let the replica pass for complete. The file exists only meanwhile.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { checkpointText, readCheckpoint, replaceFile } from '../checkpoint.ts'
import { join } from '../file-names.ts'
import { StorageFault } from '../storage-fault.ts'

const FILE_NAME = '.milena-lost-records'

export class LostRecords {
  readonly #host: Host
  readonly #directory: string
  /** By the name of the log's directory. */
  readonly #endOffsets = new Map<string, number>()
  #hasChanged = false

  constructor(host: Host, directory: string) {
    this.#host = host
    this.#directory = directory
    try {
      for (const line of readCheckpoint(host.disk, join(directory, FILE_NAME)) ?? []) {
        const [name = '', offset] = line.split(' ')
        if (Number.isSafeInteger(Number(offset))) this.#endOffsets.set(name, Number(offset))
      }
    } catch (error) {
      if (!(error instanceof StorageFault)) throw error
      host.logger.warn('a checkpoint is not used', { path: error.path, reason: error.reason })
    }
  }

  get names(): string[] {
    return [...this.#endOffsets.keys()]
  }

  /** 0 if the log has lost nothing. */
  endOffsetOf(name: string): number {
    return this.#endOffsets.get(name) ?? 0
  }

  add(name: string, endOffset: number): void {
    if (endOffset <= this.endOffsetOf(name)) return
    this.#endOffsets.set(name, endOffset)
    this.#hasChanged = true
  }

  delete(name: string): void {
    if (this.#endOffsets.delete(name)) this.#hasChanged = true
  }

  /** Makes the changes durable. After a failure they hold for this process only. */
  write(): void {
    if (!this.#hasChanged) return
    const { disk, logger } = this.#host
    const lines = Array.from(this.#endOffsets, ([name, offset]) => `${name} ${offset}`)
    try {
      if (lines.length > 0) replaceFile(disk, this.#directory, FILE_NAME, checkpointText(lines))
      else {
        disk.remove(join(this.#directory, FILE_NAME))
        disk.syncDirectory(this.#directory)
      }
      this.#hasChanged = false
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      logger.warn('the list of logs that have lost records cannot be written', { error: error.message })
    }
  }
}
