// Steps that read the files of a segment while its log goes on: between two of them the segment may be deleted,
// compacted, cut, or closed.

import { CANCELLED, type Coroutine, cancellable } from '../../host/scheduling/coroutines.ts'
import type { Segment, SegmentObserver } from './segment.ts'

/** Its file stays open for `steps`, and none of them runs once it is released, or what they may have seen is cut. */
export function* visit<Result>(segment: Segment, steps: Coroutine<Result>): Coroutine<Result | typeof CANCELLED> {
  if (segment.isReleased) return CANCELLED
  let isGone = false
  let seenSize = segment.writtenSize
  const visitor: SegmentObserver = {
    onRelease() {
      isGone = true
    },
    // Not by what a failed write has left: on a full disk no search would come to its end.
    onCut(size) {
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
