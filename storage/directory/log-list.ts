// A file that lists some logs of a directory, each with a number. The file has the format of a checkpoint, and exists
// only while it has entries.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { checkpointText, readCheckpoint, replaceFile } from '../checkpoint.ts'
import { join } from '../file-names.ts'
import { StorageFault } from '../storage-fault.ts'

export class LogList {
  readonly #host: Host
  readonly #directory: string
  readonly #fileName: string
  /** By the name of the log's directory. */
  readonly #values = new Map<string, number>()
  /** The names whose entries differ from the file's. */
  readonly #unwritten = new Set<string>()

  constructor(host: Host, directory: string, fileName: string) {
    this.#host = host
    this.#directory = directory
    this.#fileName = fileName
    try {
      for (const line of readCheckpoint(host.disk, join(directory, fileName)) ?? []) {
        const [name = '', value] = line.split(' ')
        if (Number.isSafeInteger(Number(value))) this.#values.set(name, Number(value))
      }
    } catch (error) {
      if (!(error instanceof StorageFault)) throw error
      host.logger.warn('a checkpoint is not used', { path: error.path, reason: error.reason })
    }
  }

  get names(): string[] {
    return [...this.#values.keys()]
  }

  get(name: string): number | undefined {
    return this.#values.get(name)
  }

  set(name: string, value: number): void {
    if (value === this.get(name)) return
    this.#values.set(name, value)
    this.#unwritten.add(name)
  }

  /** Throws DiskError, and the log is then not listed. */
  setDurably(name: string, value: number): void {
    this.set(name, value)
    try {
      this.#writeFile()
    } catch (error) {
      this.delete(name)
      throw error
    }
  }

  /** As `set`, unless the log has a higher number. A log that is not listed counts as 0. */
  raise(name: string, value: number): void {
    if (value > (this.get(name) ?? 0)) this.set(name, value)
  }

  delete(name: string): void {
    if (this.#values.delete(name)) this.#unwritten.add(name)
  }

  /** For a log that is about to move here. Returns false if its entry cannot be made durable. */
  takeOver(name: string, source: LogList): boolean {
    const value = source.get(name)
    if (value === undefined) this.delete(name)
    else this.set(name, value)
    if (!this.isWritten(name)) this.write()
    return value === undefined || this.isWritten(name)
  }

  isWritten(name: string): boolean {
    return !this.#unwritten.has(name)
  }

  /** Makes the changes durable. After a failure they hold for this process only. */
  write(): void {
    try {
      this.#writeFile()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      const fields = { file: this.#fileName, error: error.message }
      this.#host.logger.warn('a list of incomplete logs cannot be written', fields)
    }
  }

  #writeFile(): void {
    if (this.#unwritten.size === 0) return
    const { disk } = this.#host
    const lines = Array.from(this.#values, ([name, value]) => `${name} ${value}`)
    if (lines.length > 0) replaceFile(disk, this.#directory, this.#fileName, checkpointText(lines))
    else {
      disk.remove(join(this.#directory, this.#fileName))
      disk.syncDirectory(this.#directory)
    }
    this.#unwritten.clear()
  }
}
