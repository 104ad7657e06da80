// The first and the highest timestamp of a segment. Appends keep them current; otherwise they are loaded on demand.

import type { DiskFile } from '../../host/disk.ts'
import { type Coroutine, runBlocking } from '../../host/scheduling/coroutines.ts'
import type { SegmentIndexes } from './segment-indexes.ts'
import { latestBatch, SegmentScanner } from './segment-scanner.ts'
import { NO_TIMESTAMP, type TimeEntry } from './time-index.ts'

const UNKNOWN = -2

interface TimedSegment {
  readonly baseOffset: number
  readonly size: number
  readonly writtenSize: number
  readonly indexes: SegmentIndexes
  file(): DiskFile
}

export class SegmentTimestamps {
  readonly #segment: TimedSegment
  #max = UNKNOWN
  #offsetOfMax = UNKNOWN
  #first = UNKNOWN

  constructor(segment: TimedSegment) {
    this.#segment = segment
  }

  get max(): number {
    if (this.#max === UNKNOWN) runBlocking(this.loadMax())
    return this.#max
  }

  get offsetOfMax(): number {
    if (this.#max === UNKNOWN) runBlocking(this.loadMax())
    return this.#offsetOfMax
  }

  get first(): number {
    if (this.#first !== UNKNOWN) return this.#first
    const scanner = new SegmentScanner(this.#segment.file(), 0, this.#segment.writtenSize)
    this.#first = scanner.next() ? scanner.maxTimestamp : NO_TIMESTAMP
    scanner.close()
    return this.#first
  }

  noteBatch(position: number, lastOffset: number, maxTimestamp: number): void {
    if (position === 0) this.#first = maxTimestamp
    if (maxTimestamp <= this.max) return
    this.#max = maxTimestamp
    this.#offsetOfMax = lastOffset
  }

  /** The segment has no batches. */
  clear(): void {
    this.#max = NO_TIMESTAMP
    this.#offsetOfMax = this.#segment.baseOffset
    this.#first = NO_TIMESTAMP
  }

  /** The segment has been truncated. */
  invalidate(): void {
    this.#max = UNKNOWN
    this.#first = UNKNOWN
  }

  /** `latest` is the result of a scan of the file, which does not cover unwritten batches. */
  scanned(latest: TimeEntry, hasUnwritten: boolean): void {
    if (hasUnwritten && latest.timestamp <= this.#max) return
    this.#max = latest.timestamp
    this.#offsetOfMax = latest.offset
  }

  /**
   * Reads the time index, then the batches after the last entry of the offset index: the time index covers everything
   * before that entry, in Kafka too. An empty time index may have been lost, so then the whole file is scanned.
   */
  *loadMax(): Coroutine {
    if (this.#max !== UNKNOWN) return
    const segment = this.#segment
    const { size, indexes } = segment
    yield* indexes.time.load('last')
    yield* indexes.offset.load('last')
    // An append cannot wait, and may have loaded the value meanwhile.
    if (this.#max !== UNKNOWN) return
    let latest = indexes.time.lastBelow(Number.POSITIVE_INFINITY)
    // A new log may have neither a file nor a directory.
    if (segment.writtenSize > 0) {
      const start = indexes.time.count === 0 ? 0 : Math.min(this.#lastIndexedPosition, segment.writtenSize)
      latest = yield* latestBatch(segment.file(), start, segment.writtenSize, latest)
    }
    if (segment.size === size) this.scanned(latest, false)
  }

  get #lastIndexedPosition(): number {
    const index = this.#segment.indexes.offset
    return index.isSane(this.#segment.size) ? index.lastPosition : 0
  }
}
