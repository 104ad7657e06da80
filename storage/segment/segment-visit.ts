// Runs a coroutine that reads a segment's files while the log stays in use: between two steps the segment may be
// deleted, compacted, truncated or closed.

import { CANCELLED, type Coroutine, cancellable } from '../../host/scheduling/coroutines.ts'
import type { Segment, SegmentObserver } from './segment.ts'

/**
 * Keeps the file open for `steps`, and cancels them if the segment is released or bytes they may have seen are
 * truncated.
 */
export function* visit<Result>(segment: Segment, steps: Coroutine<Result>): Coroutine<Result | typeof CANCELLED> {
  if (segment.isReleased) return CANCELLED
  let isGone = false
  let seenSize = segment.writtenSize
  const visitor: SegmentObserver = {
    onRelease() {
      isGone = true
    },
    // The rollback of a failed write does not cancel: on a full disk no search would ever finish.
    onTruncation(size) {
      isGone ||= size < seenSize
    },
  }
  const isThere = (): boolean => {
    if (!isGone) seenSize = segment.writtenSize
    return !isGone
  }
  segment.addObserver(visitor)
  segment.pin()
  try {
    return yield* cancellable(isThere, steps)
  } finally {
    segment.removeObserver(visitor)
    segment.unpin()
  }
}
