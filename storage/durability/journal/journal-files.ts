// The journal's two files as a pair: which one is being written, how much room it has, and the order in which both
// are invalidated. Each switch to the other file begins a new generation.

import { DiskError, PAGE_SIZE } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { JOURNAL_MARKER, join } from '../../file-names.ts'
import { JournalFile } from './journal-file.ts'
import { JOURNAL_FILES, SECTOR_SIZE, toSectors } from './journal-layout.ts'
import type { JournaledLog } from './journaled-log.ts'

/** Holds five requests with twelve batches of 16 KiB each. With RESERVED_SIZE it fits into a file's first MiB. */
const MAX_RECORD_SIZE = 984 * 1024
/** Kept free for truncation records, which must not fail for lack of room. */
const RESERVED_SIZE = 64 * SECTOR_SIZE
const MIN_FILE_SIZE = 16 * SECTOR_SIZE

export class JournalFiles {
  readonly directory: string
  readonly all: readonly JournalFile<JournaledLog>[]
  /** The size of each file once it is fully preallocated; 0 when the journal is disabled. */
  readonly fileSize: number
  readonly maxRecordSize: number
  /** The room that one record needs, with the reserve for truncation records. */
  readonly #neededSize: number
  readonly #host: Host
  #current: JournalFile<JournaledLog>

  /** Reads the heads of the files that exist. Throws DiskError. */
  constructor(host: Host, directory: string, journalSize: number) {
    this.#host = host
    this.directory = directory
    const half = Math.floor(journalSize / 2 / SECTOR_SIZE) * SECTOR_SIZE
    this.fileSize = half === 0 ? 0 : Math.max(half - (half % PAGE_SIZE), MIN_FILE_SIZE)
    this.maxRecordSize = Math.min(MAX_RECORD_SIZE, toSectors(this.fileSize / 4))
    this.#neededSize = this.maxRecordSize + Math.min(RESERVED_SIZE, this.fileSize / 8)
    this.all = JOURNAL_FILES.map((name) => new JournalFile(host.disk, join(directory, name)))
    for (const file of this.all) if (file.exists) file.readHead()
    this.#current = this.oldestFirst[1]!
  }

  /** Call it after recovery has restored a damaged head. */
  selectNewest(): void {
    this.#current = this.oldestFirst[1]!
  }

  /** The file of the newest generation. */
  get current(): JournalFile<JournaledLog> {
    return this.#current
  }

  get other(): JournalFile<JournaledLog> {
    return this.all[0] === this.#current ? this.all[1]! : this.all[0]!
  }

  get oldestFirst(): JournalFile<JournaledLog>[] {
    return this.all.toSorted((a, b) => a.generation - b.generation)
  }

  get exist(): boolean {
    return this.all.some((file) => file.exists)
  }

  /** The current file has room for a record of the largest size. */
  get hasRoom(): boolean {
    return this.#current.position + this.#neededSize <= this.#current.size
  }

  /** More of the files must be preallocated soon: for the next records, or to begin the first generation. */
  get isRoomShort(): boolean {
    if (!this.#current.isInUse) return !this.canBeginGeneration
    return this.#current.position + 2 * this.#neededSize > this.#current.size
  }

  /** The other file is large enough, no log depends on it, and none of its records is in flight. */
  get canBeginGeneration(): boolean {
    const { other } = this
    return other.recordsInFlight === 0 && other.dependents.size === 0 && SECTOR_SIZE + this.#neededSize <= other.size
  }

  /** Switches to the other file, and asks the logs in the full one to fsync. */
  beginGeneration(): void {
    const full = this.#current
    this.other.beginGeneration(full.generation + 1, this.#host.random.below(0xffffffff))
    this.#current = this.other
    for (const log of [...full.dependents.keys()]) log.syncOwnFile()
  }

  /**
   * Kafka does not read the journal, and would silently drop the records that only the journal has. It refuses to start
   * on a directory with a folder that is not a partition. The caller fsyncs the directory. Throws DiskError.
   */
  mark(): void {
    this.#host.disk.makeDirectory(join(this.directory, JOURNAL_MARKER))
  }

  /** Call it when no log depends on the files. A marker that stays does no harm to Milena. */
  unmark(): void {
    try {
      this.#host.disk.removeDirectory(join(this.directory, JOURNAL_MARKER))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#host.logger.warn('the folder that keeps Kafka from starting cannot be removed', { error: error.message })
    }
  }

  /** The older file goes first: entries must not outlive the truncation records that cancel them. Throws DiskError. */
  invalidate(): void {
    for (const file of this.oldestFirst) if (file.isInUse) file.invalidate()
  }

  /** Throws DiskError. */
  remove(): void {
    if (!this.exist) return
    for (const file of this.oldestFirst) file.remove()
    this.#host.disk.syncDirectory(this.directory)
  }
}
