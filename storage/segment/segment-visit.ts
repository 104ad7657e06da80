// Steps that read the files of a segment while its log goes on: between two of them the segment may be deleted,
// compacted, cut, or closed.

import { asLongAs, GIVEN_UP, type Steps } from '../../host/slices.ts'
import type { Segment } from './segment.ts'

/** Its file stays open for `steps`, and none of them runs once it is released or cut. */
export function* visit<Result>(segment: Segment, steps: Steps<Result>): Steps<Result | typeof GIVEN_UP> {
  if (segment.isReleased) return GIVEN_UP
  let isThere = true
  const leave = (): void => {
    isThere = false
  }
  const visitor = { onRelease: leave, onCut: leave }
  segment.addRecipient(visitor)
  segment.pin()
  try {
    return yield* asLongAs(() => isThere, steps)
  } finally {
    segment.removeRecipient(visitor)
    segment.unpin()
  }
}
