// A file that lists some logs of a directory, each with an end offset that the log has to reach again. The file has the
// format of a checkpoint, and exists only while it has entries.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { checkpointText, readCheckpoint, replaceFile } from '../checkpoint.ts'
import { join } from '../file-names.ts'
import { StorageFault } from '../storage-fault.ts'

export class EndOffsetList {
  readonly #host: Host
  readonly #directory: string
  readonly #fileName: string
  /** By the name of the log's directory. */
  readonly #endOffsets = new Map<string, number>()
  #hasChanged = false

  constructor(host: Host, directory: string, fileName: string) {
    this.#host = host
    this.#directory = directory
    this.#fileName = fileName
    try {
      for (const line of readCheckpoint(host.disk, join(directory, fileName)) ?? []) {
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

  /** 0 if the log is not listed. */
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
      if (lines.length > 0) replaceFile(disk, this.#directory, this.#fileName, checkpointText(lines))
      else {
        disk.remove(join(this.#directory, this.#fileName))
        disk.syncDirectory(this.#directory)
      }
      this.#hasChanged = false
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      logger.warn('a list of incomplete logs cannot be written', { file: this.#fileName, error: error.message })
    }
  }
}
