// A file that lists some logs of a directory, each with a number and perhaps further words. The file has the format of
// a checkpoint, and exists only while it has entries.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { checkpointText, readCheckpoint, replaceFile, writeFile } from '../checkpoint.ts'
import { syncOfPath } from '../durability/sync-files.ts'
import { join } from '../file-names.ts'
import { StorageFault } from '../storage-fault.ts'

type Entry = readonly [value: number, ...words: string[]]

export class LogList {
  readonly #host: Host
  readonly #directory: string
  readonly #fileName: string
  /** By the name of the log's directory. */
  readonly #entries = new Map<string, Entry>()
  /** The names whose entries differ from the file's. */
  readonly #unwritten = new Set<string>()

  constructor(host: Host, directory: string, fileName: string) {
    this.#host = host
    this.#directory = directory
    this.#fileName = fileName
    try {
      for (const line of readCheckpoint(host.disk, join(directory, fileName)) ?? []) {
        const [name = '', value, ...words] = line.split(' ')
        if (Number.isSafeInteger(Number(value))) this.#entries.set(name, [Number(value), ...words])
      }
    } catch (error) {
      if (!(error instanceof StorageFault)) throw error
      host.logger.warn('a checkpoint is not used', { path: error.path, reason: error.reason })
    }
  }

  get names(): string[] {
    return [...this.#entries.keys()]
  }

  get(name: string): number | undefined {
    return this.#entries.get(name)?.[0]
  }

  wordsOf(name: string): string[] {
    const [, ...words] = this.#entries.get(name) ?? [0]
    return words
  }

  /** Removes the entry's words. */
  set(name: string, value: number): void {
    if (value === this.get(name) && this.wordsOf(name).length === 0) return
    this.#entries.set(name, [value])
    this.#unwritten.add(name)
  }

  /**
   * Sets the entry in the file, and only then in memory. The caller must fsync the directory, and run only one of
   * these at a time. Throws DiskError, and nothing has changed then.
   */
  *setting(name: string, ...entry: Entry): Coroutine {
    const { disk } = this.#host
    const path = join(this.#directory, this.#fileName)
    const wanted = () => textOf(new Map(this.#entries).set(name, entry))
    // Other entries may change during the fsync, and the rename must not undo that.
    for (let written = '', text = wanted(); text !== written; written = text, text = wanted()) {
      writeFile(disk, `${path}.next`, text)
      yield syncOfPath(disk, `${path}.next`)
    }
    disk.rename(`${path}.next`, path)
    this.#entries.set(name, entry)
  }

  /** Durable on return. Throws DiskError, and the entry then keeps its words. */
  removeWords(name: string): void {
    const entry = this.#entries.get(name)!
    this.set(name, entry[0])
    try {
      this.#writeFile()
    } catch (error) {
      this.#entries.set(name, entry)
      throw error
    }
  }

  /** As `set`, unless the log has a higher number. A log that is not listed counts as 0. */
  raise(name: string, value: number): void {
    if (value > (this.get(name) ?? 0)) this.set(name, value)
  }

  delete(name: string): void {
    if (this.#entries.delete(name)) this.#unwritten.add(name)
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

  /** The log's entry is durable on return. Throws DiskError. */
  persist(name: string): void {
    if (!this.isWritten(name)) this.#writeFile()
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
    if (this.#entries.size > 0) replaceFile(disk, this.#directory, this.#fileName, textOf(this.#entries))
    else {
      disk.remove(join(this.#directory, this.#fileName))
      disk.syncDirectory(this.#directory)
    }
    this.#unwritten.clear()
  }
}

function textOf(entries: ReadonlyMap<string, Entry>): string {
  return checkpointText(Array.from(entries, ([name, entry]) => `${name} ${entry.join(' ')}`))
}
