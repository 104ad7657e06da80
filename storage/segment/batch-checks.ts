// Decides which batches of a segment file can be trusted.
//
// The checksum covers neither the base offset nor the length of a batch. A wrong length fails the checksum. A base
// offset that is too low overlaps the previous batch. One that is too high looks like a gap left by compaction, and
// shows only by overlapping what follows:
//
//   expected 100     │ 100–109 │ 110–119 │       dense
//                    │ 104–109 │ 110–119 │       compacted
//                    │ 612–621 │ 110–119 │       damaged: the next batch begins in the gap

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import {
  batchBaseOffset,
  batchLastOffsetDelta,
  batchRecordCount,
  batchSize,
  viewOf,
} from '../../protocol/records/batch.ts'
import { CorruptBatch } from '../../protocol/records/errors.ts'
import {
  COMPRESSION_MASK,
  LEGACY_ATTRIBUTES,
  LEGACY_KEY_V0,
  LEGACY_KEY_V1,
  MAGIC,
  LEGACY_MIN_SIZE_V0 as MIN_SIZE,
  minSizeOf,
} from '../../protocol/records/layout.ts'
import { reading } from './file-reads.ts'
import type { Segment } from './segment.ts'
import { isUnreadable } from './segment-damage.ts'
import { SegmentScanner } from './segment-scanner.ts'

/** Bytes read at a time in the search for a sound batch. */
const SEARCH_SIZE = 1024 * 1024
/** The first step past an unreadable place. Each further one is twice as long, because a failing read is slow. */
const SKIP_SIZE = 128 * 1024
/** Codecs store what they cannot compress as it is, in blocks of 64 KiB at most. */
const MAX_VERBATIM_SIZE = 128 * 1024
export const OFFSET_SIZE = 8

/** A batch boundary. */
export interface Boundary {
  readonly position: number
  /** The lowest offset that the batch at `position` may have. */
  readonly offset: number
}

export interface ScanEnd extends Boundary {
  /** What is wrong at `position`; null when the scan reached its end or was stopped by its visitor. */
  readonly reason: string | null
}

export interface ScanRange {
  readonly from: Boundary
  readonly endPosition: number
  /** If a gap precedes the last batch, that batch must end below this offset. */
  readonly endOffset: number
  /** The log is known to have reached this offset, so no gap contains it. A torn next batch proves nothing. */
  readonly reachedOffset?: number
}

/** Decompresses a wrapper of the old formats. One that its producer has spoilt counts as its last message. */
export function firstOffsetOf(batch: Pick<SegmentScanner, 'baseOffset' | 'lastOffset'>): number {
  try {
    return batch.baseOffset
  } catch (error) {
    if (error instanceof CorruptBatch) return batch.lastOffset
    throw error
  }
}

/** `offset`: the batch's first field, which is its last offset in the old message formats. */
export function orderFault(offset: number, lastOffset: number, expected: number): string | null {
  if (offset >= expected && lastOffset >= offset) return null
  return `offsets ${offset}–${lastOffset} come after ${expected - 1}`
}

/** Whether the batch that begins at offset `following` proves that the gap before its predecessor is damage. */
export function beginsInGap(following: number, expected: number, lastOffset: number): boolean {
  return following > expected && following <= lastOffset
}

/** Whether records were removed from this batch, or between it and `expected`, the end of the batch before it. */
export function showsCompaction({ magic, view, at }: SegmentScanner, expected: number): boolean {
  if (magic !== 2) return false
  return batchBaseOffset(view, at) > expected || batchRecordCount(view, at) !== batchLastOffsetDelta(view, at) + 1
}

export function gapFault(offset: number, expected: number): string {
  return `a batch has offset ${offset} where ${expected} belongs`
}

/** Visits batches until one is not sound or `onBatch` returns false. Throws DiskError. */
export function* scanSound(
  segment: Segment,
  { from, endPosition, endOffset, reachedOffset = 0 }: ScanRange,
  onBatch: (batch: SegmentScanner) => boolean,
): Coroutine<ScanEnd> {
  const scanner = new SegmentScanner(segment.file(), from.position, endPosition, true)
  let expected = from.offset
  const end = (reason: string | null): ScanEnd => ({ position: scanner.position, offset: expected, reason })
  segment.pin()
  try {
    while (scanner.nextInMemory() || (yield* scanner.nextFromFile())) {
      if (!scanner.verifyCrc()) return end('a checksum does not match')
      const offset = batchBaseOffset(scanner.view, scanner.at)
      const { lastOffset } = scanner
      const fault = orderFault(offset, lastOffset, expected)
      if (fault !== null) return end(fault)
      if (!segment.canHold(lastOffset)) return end(`offset ${lastOffset} is out of the segment's range`)
      if (offset > expected) {
        const following = yield* scanner.followingOffset()
        // What follows may be a torn write, whose zeros neither confirm the gap nor disprove it.
        const isLast = following === null || following <= expected
        // A wrapper always seems to follow a gap, so it is decompressed only if a gap would be damage.
        const isMisplaced = isLast
          ? lastOffset >= endOffset && firstOffsetOf(scanner) > expected
          : beginsInGap(following, expected, lastOffset)
        const skipsReached =
          expected < reachedOffset && reachedOffset < offset && reachedOffset < firstOffsetOf(scanner)
        if (isMisplaced || skipsReached) return end(gapFault(offset, expected))
      }
      expected = lastOffset + 1
      if (!onBatch(scanner)) return { position: scanner.position + scanner.size, offset: expected, reason: null }
    }
    return end(scanner.fault === null ? null : `a batch is damaged (${scanner.fault})`)
  } finally {
    scanner.close()
    segment.unpin()
  }
}

/** The first sound batch behind the damage at `from` that begins at `maxOffset` or below. Throws DiskError. */
export function* findSound(
  segment: Segment,
  from: Boundary,
  endPosition: number,
  maxOffset: number,
): Coroutine<Boundary | null> {
  const bytes = new Uint8Array(Math.min(SEARCH_SIZE, endPosition - from.position))
  const view = viewOf(bytes)
  function* soundAt(position: number): Coroutine<Boundary | null> {
    let offset = -1
    const range = { from: { position, offset: from.offset }, endPosition, endOffset: Number.POSITIVE_INFINITY }
    yield* scanSound(segment, range, (batch) => {
      offset = firstOffsetOf(batch)
      return false
    })
    return offset >= 0 && offset <= maxOffset ? { position, offset } : null
  }
  // The damaged batch may be a wrapper that holds sound messages verbatim. A plain message is outside it if the
  // messages behind it go on for longer than a block of a codec. Those before `doubtedEnd` have failed that test.
  let doubtedEnd = 0
  function* isOutsideWrapper({ position, offset }: Boundary): Coroutine<boolean> {
    const range = { from: { position, offset }, endPosition, endOffset: Number.POSITIVE_INFINITY }
    const limit = position + MAX_VERBATIM_SIZE
    yield* scanSound(segment, range, (batch) => {
      if (!isPlainMessage(batch.view, batch.at)) return false
      doubtedEnd = batch.position + batch.size
      return doubtedEnd < limit
    })
    return doubtedEnd >= Math.min(limit, endPosition)
  }
  segment.pin()
  try {
    for (let start = from.position; start + MIN_SIZE <= endPosition; start += bytes.length - MIN_SIZE + 1) {
      const size = yield* reading(segment.file(), bytes.subarray(0, endPosition - start), start)
      // The stated length is tried first, because a record's value may itself contain a batch.
      const stated = start === from.position ? batchSize(view, 0) : 0
      const next = stated >= MIN_SIZE && start + stated < endPosition ? yield* soundAt(start + stated) : null
      if (next !== null) return next
      for (let at = start === from.position ? 1 : 0; at + MIN_SIZE <= size; at++) {
        const magic = bytes[at + MAGIC]!
        if (magic > 2 || batchSize(view, at) < minSizeOf(magic)) continue
        const offset = batchBaseOffset(view, at)
        if (offset < from.offset || offset > maxOffset || !segment.canHold(offset)) continue
        if (magic < 2 && !hasFittingLengths(view, at, size)) continue
        const isPlain = isPlainMessage(view, at)
        if (isPlain && start + at < doubtedEnd) continue
        const found = yield* soundAt(start + at)
        if (found !== null && (!isPlain || (yield* isOutsideWrapper(found)))) return found
      }
    }
    return null
  } finally {
    segment.unpin()
  }
}

function isPlainMessage(view: DataView, at: number): boolean {
  return view.getInt8(at + MAGIC) < 2 && (view.getInt8(at + LEGACY_ATTRIBUTES) & COMPRESSION_MASK) === 0
}

/**
 * Whether key and value fill the old message at `at`, as far as the bytes before `end` show. Zeros and small numbers in
 * records look like old headers, and each would cost a read.
 */
function hasFittingLengths(view: DataView, at: number, end: number): boolean {
  const messageEnd = at + batchSize(view, at)
  let position = at + (view.getInt8(at + MAGIC) === 1 ? LEGACY_KEY_V1 : LEGACY_KEY_V0)
  for (let field = 0; field < 2; field++) {
    if (position + 4 > end) return position + 4 <= messageEnd
    const length = view.getInt32(position)
    if (length < -1) return false
    position += 4 + Math.max(length, 0)
  }
  return position === messageEnd
}

/** As `findSound`, behind a place at or after `from` that cannot be read. Throws DiskError. */
export function* findReadable(
  segment: Segment,
  from: Boundary,
  endPosition: number,
  maxOffset: number,
): Coroutine<Boundary | null> {
  for (let skipped = SKIP_SIZE; from.position + skipped + MIN_SIZE <= endPosition; skipped *= 2) {
    try {
      return yield* findSound(segment, { ...from, position: from.position + skipped }, endPosition, maxOffset)
    } catch (error) {
      if (!isUnreadable(error) || !segment.isFileOpen) throw error
    }
  }
  return null
}
