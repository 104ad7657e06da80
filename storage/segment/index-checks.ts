// Compares index entries with the batches that they describe. Index files have no checksums, so an entry is checked
// when something is about to depend on it. Each check returns what is wrong, or null, and throws DiskError.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { RECORDS } from '../../protocol/records/layout.ts'
import { scanSound } from './batch-checks.ts'
import type { Segment } from './segment.ts'
import type { SegmentScanner } from './segment-scanner.ts'
import type { TimeEntry } from './time-index.ts'

export const INDEX_MISMATCH = 'the offset index does not match the batches'

export interface CheckedScan {
  /** The offset after the last batch that was visited. */
  readonly offset: number
  readonly reason: string | null
}

/**
 * Visits the batches from an entry of the offset index on (-1: from the segment's start), and verifies that one of them
 * ends at the entry's offset. It need not be the first: older Kafkas wrote one entry for several batches.
 */
export function* scanFromEntry(
  segment: Segment,
  entry: number,
  endOffset: number,
  onBatch: (batch: SegmentScanner) => boolean,
): Coroutine<CheckedScan> {
  const index = segment.indexes.offset
  const position = entry < 0 ? 0 : index.positionAt(entry)
  const entryOffset = entry < 0 ? -1 : index.offsetAt(entry)
  const endPosition = segment.writtenSize
  const mismatch = { offset: segment.baseOffset, reason: INDEX_MISMATCH }
  if (entry >= 0 && (position < 0 || position >= endPosition)) return mismatch
  let isMatched = entry < 0
  let isWanted = true
  // The offset before an entry is not known, so its batch always seems to follow a gap.
  const limit = entry < 0 ? endOffset : Math.max(endOffset, entryOffset + 1)
  const range = { from: { position, offset: segment.baseOffset }, endPosition, endOffset: limit }
  const end = yield* scanSound(segment, range, (batch) => {
    isMatched ||= batch.lastOffset === entryOffset
    if (!isMatched && batch.lastOffset > entryOffset) return false
    isWanted &&= onBatch(batch)
    return isWanted || !isMatched
  })
  return end.reason !== null || isMatched ? end : mismatch
}

/** Verifies the batches from the last entry of the offset index to the end of the file. */
export function* checkTail(
  segment: Segment,
  endOffset: number,
  onBatch: (batch: SegmentScanner) => boolean = () => true,
): Coroutine<CheckedScan> {
  const index = segment.indexes.offset
  yield* index.load('last')
  return yield* scanFromEntry(segment, lastWrittenEntry(segment), endOffset, onBatch)
}

/** Entries of batches that are still waiting to be written are passed over. */
function lastWrittenEntry(segment: Segment): number {
  const index = segment.indexes.offset
  let entry = index.count - 1
  if (segment.unwrittenSize > 0) while (entry >= 0 && index.positionAt(entry) >= segment.writtenSize) entry--
  return entry
}

/** Verifies the entry of the offset index that leads to `offset`, and the timestamp there if one is given. */
export function* checkEntry(segment: Segment, offset: number, timestamp: number | null): Coroutine<string | null> {
  const index = segment.indexes.offset
  yield* index.load('last')
  const isInTail = offset >= index.lastOffset
  if (!isInTail) yield* index.load('all')
  const entry = Math.min(isInTail ? index.count - 1 : index.floor(offset), lastWrittenEntry(segment))
  const mayBeUnwritten = segment.unwrittenSize > 0
  let found: number | null = null
  const { reason } = yield* scanFromEntry(segment, entry, Number.POSITIVE_INFINITY, (batch) => {
    if (batch.lastOffset >= offset) found = batch.maxTimestamp
    return found === null
  })
  if (reason !== null || timestamp === null || found === timestamp || (found === null && mayBeUnwritten)) return reason
  return 'the time index does not match the batches'
}

/** Verifies the last entry of the time index, from which retention and searches take the segment's age. */
export function* checkMaxTimestamp(segment: Segment, isActive: boolean): Coroutine<string | null> {
  const { time } = segment.indexes
  yield* time.load('last')
  const last: TimeEntry = { timestamp: time.lastTimestamp, offset: time.lastOffset }
  let tailTimestamp = -1
  let isLastSeen = false
  let endsUntimed = false
  const { reason } = yield* checkTail(segment, Number.POSITIVE_INFINITY, ({ lastOffset, maxTimestamp, size }) => {
    if (size !== RECORDS) endsUntimed = maxTimestamp < 0
    tailTimestamp = Math.max(tailTimestamp, maxTimestamp)
    isLastSeen ||= lastOffset === last.offset && maxTimestamp === last.timestamp
    return true
  })
  segment.endsUntimed ||= endsUntimed
  if (reason !== null) return reason
  // The entry for the maximum is added when a segment is rolled.
  if (!isActive && tailTimestamp > last.timestamp) return 'the time index ends before the latest timestamp'
  return time.count === 0 || isLastSeen ? null : yield* checkEntry(segment, last.offset, last.timestamp)
}
