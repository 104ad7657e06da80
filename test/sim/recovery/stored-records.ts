// Reads the records of a partition from one simulated disk, and knows which of them an fsync has covered.

import type { SimulatedDisk } from '../../../host/simulated/disk.ts'
import type { FileContent, SyncSnapshot } from '../../../host/simulated/file.ts'
import { JournalContents } from '../../../storage/durability/journal/journal-contents.ts'
import { decodeHead, JOURNAL_FILES } from '../../../storage/durability/journal/journal-layout.ts'
import { parentOf, parsePartitionDirectory } from '../../../storage/file-names.ts'
import { JOURNALED_BATCHES } from '../../../storage/set-aside/stray-log.ts'
import { SEVERAL_DISKS, storedBatches } from '../cluster/stored-logs.ts'
import { type Entry, entriesOf, type Topic } from './topics.ts'

/** A start completes the swap of a compacted segment, so that one counts too. */
export const SEGMENT = /\d{20}\.log(\.swap)?$/
export const DIRECTORIES = ['/data', ...SEVERAL_DISKS]
export const JOURNAL = 'journal'

/** A segment file, under whatever name, or the journal. */
export type Place = WatchedFile | typeof JOURNAL

export interface StoredRecord {
  readonly entry: Entry
  /** Where the record has been fsynced. */
  readonly places: Place[]
}

/** Each version of the content is one array, so that it needs to be parsed only once. */
class WatchedFile {
  synced: Uint8Array = new Uint8Array()
  #current: Uint8Array | null = null
  readonly #file: FileContent

  constructor(file: FileContent) {
    this.#file = file
    const begun = new WeakMap<SyncSnapshot, Uint8Array>()
    const { beginSync, completeSync } = file
    file.beginSync = () => {
      const snapshot = beginSync.call(file)
      begun.set(snapshot, this.current)
      return snapshot
    }
    file.completeSync = (snapshot) => {
      completeSync.call(file, snapshot)
      // No later fsync writes the pages of one that has failed.
      if (file.failureCount === 0) this.synced = begun.get(snapshot) ?? this.synced
    }
    for (const name of ['write', 'truncate', 'crash'] as const) {
      const change = file[name]
      file[name] = (...values: unknown[]) => {
        Reflect.apply(change, file, values)
        this.#current = null
        if (name === 'truncate') this.synced = this.synced.subarray(0, file.size)
      }
    }
  }

  get current(): Uint8Array {
    if (this.#current === null) {
      this.#current = new Uint8Array(this.#file.size)
      this.#file.read(this.#current, 0)
    }
    return this.#current
  }
}

export class StoredRecords {
  readonly #disk: SimulatedDisk
  readonly #files = new WeakMap<FileContent, WatchedFile>()
  readonly #parsedFiles = new WeakMap<Uint8Array, Entry[]>()
  readonly #parsedBatches = new Map<string, Entry[]>()
  readonly #journals = new Map<string, { files: Uint8Array[]; contents: JournalContents }>()

  constructor(disk: SimulatedDisk) {
    this.#disk = disk
  }

  /** To be called before a file that may hold records is written. A write can outlast the file's name. */
  beforeWrite(path: string): void {
    if (this.#disk.names(parentOf(path)).some((name) => path.endsWith(`/${name}`))) this.#watched(path)
  }

  /** To be called after the simulation itself has written files, which it does durably. */
  markSynced(topic: Topic): void {
    for (const directory of DIRECTORIES) {
      for (const file of [...this.#segments(directory, topic), ...this.#journalFiles(directory)])
        file.synced = file.current
    }
  }

  /** By id. */
  read(topic: Topic): Map<string, StoredRecord> {
    const records = new Map<string, StoredRecord>()
    const add = (place: Place, current: Entry[], synced: Entry[]) => {
      const syncedIds = current === synced ? null : new Set(synced.map(({ id }) => id))
      for (const entry of current) {
        if (!records.has(entry.id)) records.set(entry.id, { entry, places: [] })
        if (syncedIds?.has(entry.id) ?? true) records.get(entry.id)!.places.push(place)
      }
    }
    for (const directory of DIRECTORIES.filter((one) => this.#disk.names(one).length > 0)) {
      for (const file of this.#segments(directory, topic))
        add(file, this.#parse(file.current), this.#parse(file.synced))
      add(JOURNAL, this.#journaled(directory, topic, 'current'), this.#journaled(directory, topic, 'synced'))
    }
    return records
  }

  #segments(directory: string, { name: topic, id, partition }: Topic): WatchedFile[] {
    const names = this.#disk.names(directory)
    // A start promotes a complete copy whose predecessor is gone.
    const kinds = ['stray', names.includes(partition) ? 'partition' : 'future']
    return names
      .filter(
        (name) =>
          (name.startsWith(`${topic}-`) || name.startsWith(id)) &&
          kinds.includes(parsePartitionDirectory(name)?.kind ?? ''),
      )
      .flatMap((folder) => (folder.endsWith('-stray') ? [folder, `${folder}/records`] : folder))
      .flatMap((folder) => {
        const segments = this.#disk
          .names(`${directory}/${folder}`)
          .filter((name) => SEGMENT.test(name) || name === JOURNALED_BATCHES)
        return segments.map((name) => this.#watched(`${directory}/${folder}/${name}`))
      })
  }

  #journalFiles(directory: string): WatchedFile[] {
    const names = this.#disk.names(directory)
    return JOURNAL_FILES.filter((name) => names.includes(name)).map((name) => this.#watched(`${directory}/${name}`))
  }

  /** Only what a start would read counts: neither cancelled entries nor the remains of earlier generations. */
  #journaled(directory: string, topic: Topic, version: 'current' | 'synced'): Entry[] {
    const files = this.#journalFiles(directory).map((file) => file[version])
    let journal = this.#journals.get(directory + version)
    if (journal === undefined || JOURNAL_FILES.some((_, index) => files[index] !== journal!.files[index])) {
      journal = { files, contents: new JournalContents() }
      const inUse = files.map((bytes) => ({ bytes, head: decodeHead(bytes)! })).filter(({ head }) => head?.isInUse)
      inUse.sort((a, b) => a.head.generation - b.head.generation)
      for (const { bytes, head } of inUse) journal.contents.addFile(bytes, head)
      this.#journals.set(directory + version, journal)
    }
    const whole = journal.contents
      .entriesOf(topic.id, 0)
      .flatMap(({ batches, endOffset }) => this.#parse(batches).filter(({ offset }) => offset < endOffset))
    // The end of a batch counts only together with its start in a segment, which the checksum identifies.
    const split = journal.contents.batchEndsOf(topic.id, 0).flatMap(({ batchPosition, position, bytes }) => {
      const starts = this.#segments(directory, topic).map((file) => file[version].subarray(batchPosition, position))
      return starts.flatMap((start) => this.#parse(Buffer.concat([start, bytes])))
    })
    return [...whole, ...split]
  }

  #parse(bytes: Uint8Array): Entry[] {
    return cached(this.#parsedFiles, bytes, () =>
      storedBatches(bytes).flatMap(({ position, size }) => {
        const batch = Buffer.from(bytes.buffer, bytes.byteOffset + position, size)
        return cached(this.#parsedBatches, batch.toString('latin1'), () => entriesOf(batch))
      }),
    )
  }

  #watched(path: string): WatchedFile {
    const file = this.#disk.file(path)
    return cached(this.#files, file, () => new WatchedFile(file))
  }
}

interface Cache<Key, Value> {
  get(key: Key): Value | undefined
  set(key: Key, value: Value): void
}

function cached<Key, Value>(cache: Cache<Key, Value>, key: Key, create: () => Value): Value {
  const value = cache.get(key) ?? create()
  cache.set(key, value)
  return value
}
