// How the share coordinator's events change the removals of a state (protocol/share-removals.ts).

import {
  cutRemovals,
  NO_REMOVALS,
  type Removals,
  UNDECIDED,
  unknownBelow,
  withRanges,
  withReset,
} from '../../../protocol/share-removals.ts'
import { openRanges, type ShareState } from './share-state.ts'

/** The group begins or is reset at `startOffset`, which skips the open records before it. */
export function afterReset(state: ShareState | undefined, startOffset: number, exemptOffset: number): Removals {
  const before = state ?? { startOffset: 0, batches: [] }
  const removals = state?.removals ?? unknownBelow(NO_REMOVALS, before.startOffset)
  const offset = Math.max(0, startOffset)
  const bringsBack = offset < before.startOffset || before.batches.some(({ lastOffset }) => offset <= lastOffset)
  const kept = cutRemovals(bringsBack ? withReset(removals, offset) : removals, offset)
  return { ...withRanges(kept, openRanges(before, startOffset), 'reset'), exemptOffset }
}

/** `written` is undefined if the leader runs Kafka. */
export function afterWrite(stored: Removals | undefined, written: Removals | undefined, startOffset: number) {
  if (stored === undefined) return written
  if (written === undefined) return unknownBelow(stored, startOffset)
  return written.revision > stored.revision ? written : stored
}

/** A new subscriber has lost nothing. A purge tells only the group's own state, which so speaks for all subscribers. */
export function ofSubscriber(own: ShareState | undefined, group: ShareState | undefined): Removals | undefined {
  if (own === undefined) return { ...NO_REMOVALS, exemptOffset: UNDECIDED }
  const { removals } = own
  const exemptOffset = group?.removals?.exemptOffset ?? 0
  if (removals === undefined || removals.exemptOffset === UNDECIDED) return removals
  return exemptOffset > removals.exemptOffset ? { ...removals, exemptOffset } : removals
}
