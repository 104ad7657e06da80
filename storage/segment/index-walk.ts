// Compares the offset and time index files of a segment with its batches, entry by entry, during one scan of the whole
// segment. It reads the files themselves: the indexes in memory may be older than the damage.

import { type Disk, fileSize } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { viewOf } from '../../protocol/records/batch.ts'
import { getInt64 } from '../../protocol/records/int64.ts'
import { OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX } from '../file-names.ts'
import { readingPath } from './file-reads.ts'
import { INDEX_MISMATCH } from './index-checks.ts'
import { OFFSET_INDEX_ENTRY_SIZE } from './offset-index.ts'
import type { Segment } from './segment.ts'
import type { SegmentScanner } from './segment-scanner.ts'
import { NO_TIMESTAMP, TIME_INDEX_ENTRY_SIZE } from './time-index.ts'

const TIME_MISMATCH = 'the time index does not match the batches'
/** The time index of a segment of 1 GiB with an entry for every 128 bytes. A larger index counts as damaged. */
const MAX_FILE_SIZE = 96 * 1024 * 1024

export class IndexWalk {
  readonly #baseOffset: number
  readonly #offsets: DataView
  readonly #times: DataView
  /** The positions of the next entries in the two files. */
  #offsetAt = 0
  #timeAt = 0
  /** The offset of the last entry, until a batch has ended there. Older Kafkas wrote one entry for several batches. */
  #awaitedOffset: number | null = null
  #maxTimestamp = NO_TIMESTAMP
  #lastPosition = 0

  /** Throws DiskError. */
  static *open(disk: Disk, segment: Segment): Coroutine<IndexWalk> {
    const offsets = yield* readEntries(disk, segment.path(OFFSET_INDEX_SUFFIX), OFFSET_INDEX_ENTRY_SIZE)
    const times = yield* readEntries(disk, segment.path(TIME_INDEX_SUFFIX), TIME_INDEX_ENTRY_SIZE)
    return new IndexWalk(segment.baseOffset, offsets, times)
  }

  constructor(baseOffset: number, offsets: DataView, times: DataView) {
    this.#baseOffset = baseOffset
    this.#offsets = offsets
    this.#times = times
  }

  /** Returns what is wrong, or null. */
  next(batch: SegmentScanner): string | null {
    this.#lastPosition = batch.position
    if (!this.#matchesOffsets(batch)) return INDEX_MISMATCH
    return this.#matchesTimes(batch) ? null : TIME_MISMATCH
  }

  /** After the last batch. The index files of the active segment may end early. */
  finish(isClosed: boolean, indexIntervalBytes: number): string | null {
    const [offsets, times] = [this.#offsets, this.#times]
    if (this.#offsetAt < offsets.byteLength || this.#awaitedOffset !== null) return INDEX_MISMATCH
    if (this.#timeAt < times.byteLength) return TIME_MISMATCH
    if (!isClosed) return null
    if (offsets.byteLength === 0 && this.#lastPosition > 2 * indexIntervalBytes) return 'the offset index is empty'
    const lastTimestamp = this.#timeAt === 0 ? NO_TIMESTAMP : getInt64(times, this.#timeAt - TIME_INDEX_ENTRY_SIZE)
    return lastTimestamp === this.#maxTimestamp ? null : 'the time index ends before the latest timestamp'
  }

  #matchesOffsets({ position, lastOffset }: SegmentScanner): boolean {
    const offsets = this.#offsets
    if (this.#offsetAt < offsets.byteLength && offsets.getInt32(this.#offsetAt + 4) <= position) {
      if (offsets.getInt32(this.#offsetAt + 4) < position || this.#awaitedOffset !== null) return false
      this.#awaitedOffset = this.#baseOffset + offsets.getInt32(this.#offsetAt)
      this.#offsetAt += OFFSET_INDEX_ENTRY_SIZE
    }
    if (this.#awaitedOffset === lastOffset) this.#awaitedOffset = null
    return this.#awaitedOffset === null || this.#awaitedOffset > lastOffset
  }

  /** An entry names the first batch that has reached its timestamp. */
  #matchesTimes({ lastOffset, maxTimestamp }: SegmentScanner): boolean {
    const times = this.#times
    const isLatest = maxTimestamp > this.#maxTimestamp
    if (isLatest) this.#maxTimestamp = maxTimestamp
    const at = this.#timeAt
    if (at === times.byteLength || this.#baseOffset + times.getInt32(at + 8) > lastOffset) return true
    this.#timeAt += TIME_INDEX_ENTRY_SIZE
    return isLatest && getInt64(times, at) === maxTimestamp
  }
}

/** The whole entries of a file, without the zeros that Kafka preallocates. A missing file has none. */
function* readEntries(disk: Disk, path: string, entrySize: number): Coroutine<DataView> {
  if (!disk.exists(path)) return viewOf(new Uint8Array(0))
  const bytes = new Uint8Array(Math.min(fileSize(disk, path), MAX_FILE_SIZE))
  const size = yield* readingPath(disk, path, bytes, 0)
  let end = size - (size % entrySize)
  while (end > 0 && bytes[end - 1] === 0) end--
  return viewOf(bytes.subarray(0, Math.ceil(end / entrySize) * entrySize))
}
