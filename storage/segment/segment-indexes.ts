// The three indexes of a segment. Each is created on first use: most of thousands of logs stay too small for an entry.
// They work without files, which are written when the segment is rolled or the broker stops. The files' states:
//
//   none ── disownFiles ──▶ stale ◀── reset ── current        any ── flush ──▶ current
//
//   current   the files are valid
//   none      there are no files
//   stale     the files are from an earlier run, or cannot be trusted: they are not read, and will be overwritten

import { runBlocking } from '../../host/scheduling/coroutines.ts'
import type { StorageEnvironment } from '../environment.ts'
import { OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TRANSACTION_INDEX_SUFFIX } from '../file-names.ts'
import { CACHED_FOR_MS } from '../limits/last-page-reads.ts'
import { OffsetIndex } from './offset-index.ts'
import { TimeIndex } from './time-index.ts'
import { TransactionIndex } from './transaction-index.ts'

/** This many time index entries fit in one sector, which a device writes atomically. */
const MAX_LOST_TIMES = 16

/** The segment that owns the indexes. */
interface IndexedSegment {
  readonly baseOffset: number
  path(suffix: string): string
}

export class SegmentIndexes {
  readonly #environment: StorageEnvironment
  readonly #segment: IndexedSegment
  #files: 'none' | 'stale' | 'current'
  #offset: OffsetIndex | null = null
  #time: TimeIndex | null = null
  #transactions: TransactionIndex | null = null
  /** Until this monotonic time the last pages of the files count as cached. */
  #cachedUntilMs = 0

  constructor(environment: StorageEnvironment, segment: IndexedSegment, isNew: boolean) {
    this.#environment = environment
    this.#segment = segment
    this.#files = isNew ? 'none' : 'current'
  }

  get offset(): OffsetIndex {
    if (this.#offset === null) {
      const { host, indexMemory } = this.#environment
      const { baseOffset } = this.#segment
      this.#offset = new OffsetIndex(host.disk, indexMemory, this.#segment.path(OFFSET_INDEX_SUFFIX), baseOffset)
      if (this.#files !== 'current') this.#offset.begin()
    }
    return this.#offset
  }

  get time(): TimeIndex {
    if (this.#time === null) {
      const { host, indexMemory } = this.#environment
      const { baseOffset } = this.#segment
      this.#time = new TimeIndex(host.disk, indexMemory, this.#segment.path(TIME_INDEX_SUFFIX), baseOffset)
      if (this.#files !== 'current') this.#time.begin()
    }
    return this.#time
  }

  /** The index of aborted transactions. */
  get transactions(): TransactionIndex {
    if (this.#transactions === null) {
      const { disk } = this.#environment.host
      this.#transactions = new TransactionIndex(disk, this.#segment.path(TRANSACTION_INDEX_SUFFIX))
      if (this.#files === 'none') this.#transactions.begin()
    }
    return this.#transactions
  }

  /** Index files that an earlier run left under these names were not part of the log. */
  disownFiles(): void {
    this.#environment.host.disk.remove(this.#segment.path(TRANSACTION_INDEX_SUFFIX))
    this.#files = 'stale'
  }

  /**
   * Empties the indexes for a rebuild. The files are not truncated yet: that would wait for the disk thousands of
   * times.
   */
  reset(): void {
    this.#files = 'stale'
    this.#offset = null
    this.#time = null
    this.transactions.reset()
  }

  isFull(size: number): boolean {
    if (this.#files !== 'current' && this.#offset === null) return false
    return this.offset.isFull(size) || this.time.isFull(size)
  }

  /** Reads all entries on the event loop. Throws DiskError. */
  load(): void {
    runBlocking(this.offset.load('all'))
    runBlocking(this.time.load('all'))
    this.transactions.load()
  }

  /** Removes entries for `offset` and higher. */
  truncateTo(offset: number): void {
    this.offset.truncateTo(offset)
    this.time.truncateTo(offset)
    this.transactions.truncateTo(offset)
  }

  /** Whether `flush` may have to read a page: the files have entries from before a restart or an unloading. */
  needsRead(nowMs: number): boolean {
    return nowMs >= this.#cachedUntilMs && (this.#offset?.endsInPage === true || this.#time?.endsInPage === true)
  }

  readLastPages(done: () => void): void {
    const suffixes = [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TRANSACTION_INDEX_SUFFIX]
    let leftCount = suffixes.length
    const ended = (): void => {
      if (--leftCount === 0) done()
    }
    for (const suffix of suffixes) this.#environment.lastPages.readPath(this.#segment.path(suffix), ended)
  }

  /** Makes `needsRead` false for a while. */
  noteCached(): void {
    this.#cachedUntilMs = Math.floor(this.#environment.host.clock.monotonic()) + CACHED_FOR_MS
  }

  /** Brings the index files up to date. */
  flush(): void {
    this.offset.flush()
    this.time.flush()
    this.transactions.flush()
    this.#files = 'current'
  }

  /** Also false for a segment that has batches and no index files yet. */
  isFlushed(hasBatches: boolean): boolean {
    const areFilesDue = this.#files === 'stale' || (this.#files === 'none' && hasBatches)
    return !areFilesDue && this.areEntriesFlushed
  }

  get areEntriesFlushed(): boolean {
    return [this.#offset, this.#time, this.#transactions].every((index) => index === null || index.isFlushed)
  }

  /**
   * Called before `flush`: whether the files need no fsync at shutdown. The segment is so short that the next start
   * finds the same information in a batch or two. Kafka does not fsync the last time index entry at shutdown either.
   */
  get canBeLost(): boolean {
    if (this.#files === 'stale' || this.#transactions?.isFlushed === false) return false
    const { offset, time } = this
    return offset.count === 0 && time.count < MAX_LOST_TIMES && offset.hasOnlyGrown && time.hasOnlyGrown
  }

  /** The files have been renamed. */
  moved(): void {
    this.#offset?.moved(this.#segment.path(OFFSET_INDEX_SUFFIX))
    this.#time?.moved(this.#segment.path(TIME_INDEX_SUFFIX))
    this.#transactions?.moved(this.#segment.path(TRANSACTION_INDEX_SUFFIX))
  }

  /** Removes the indexes from the shared memory budget. */
  releaseMemory(): void {
    const { indexMemory } = this.#environment
    if (this.#offset !== null) indexMemory.forget(this.#offset)
    if (this.#time !== null) indexMemory.forget(this.#time)
  }

  /** Drops the entries, which must be flushed. They are read again when needed. */
  unload(): void {
    this.releaseMemory()
    this.#offset = null
    this.#time = null
    this.#transactions = null
  }
}
