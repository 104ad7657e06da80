// Finds where a truncation ends a segment's file. Damage must not end the search: the batches behind it are either
// committed, and stay, or have diverged, and go.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { type Boundary, findSound, firstOffsetOf, type ScanEnd, type ScanRange, scanSound } from './batch-checks.ts'
import type { Segment } from './segment.ts'

/**
 * The size and end offset of the segment without the batches from `offset` on. The end is lower than `offset` if that
 * is inside a batch or a damaged stretch. `endOffset` is the present end. Throws DiskError.
 */
export function* findTruncationPoint(segment: Segment, offset: number, endOffset: number): Coroutine<Boundary> {
  const { baseOffset, size } = segment
  if (offset <= baseOffset) return { position: 0, offset }
  const scanFrom = (from: Boundary) => scanTo(segment, { from, endPosition: size, endOffset }, offset)
  const indexed = Math.min(segment.indexes.offset.lookup(offset - 1), size)
  let end = yield* scanFrom({ position: indexed, offset: baseOffset })
  const isDamaged = (): boolean => end.reason !== null && end.offset < offset
  // The index entry may be wrong, and does not say at which offset its batch begins.
  if (isDamaged() && indexed > 0) end = yield* scanFrom({ position: 0, offset: baseOffset })
  while (isDamaged()) {
    const sound = yield* findSound(segment, end, size, endOffset - 1)
    if (sound === null || sound.offset > offset) break
    end = yield* scanFrom(sound)
  }
  return end
}

/** Scans up to the batch that reaches `offset`, or to damage. */
function* scanTo(segment: Segment, range: ScanRange, offset: number): Coroutine<ScanEnd> {
  let next = range.from.offset
  let point = null as ScanEnd | null
  const end = yield* scanSound(segment, range, (batch) => {
    if (batch.lastOffset < offset) {
      next = batch.lastOffset + 1
      return true
    }
    // Between batches `offset` itself is the end, even if compaction has left a gap before it.
    const isInside = firstOffsetOf(batch) < offset
    point = { position: batch.position, offset: isInside ? next : offset, reason: null }
    return false
  })
  return point ?? (end.reason === null ? { ...end, offset } : end)
}
