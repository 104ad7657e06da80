// The delivery state of one share partition (a group's view of a partition) as `__share_group_state` has it. Offsets
// below `startOffset` are done with, what no batch covers was not acknowledged. Source: ShareGroupOffset,
// PersisterStateBatchCombiner.

import { firstEndingFrom, type OffsetRange, subtractRanges } from '../../../protocol/offset-ranges.ts'
import {
  ARCHIVING,
  AVAILABLE,
  CANCELLATIONS_ID,
  joined,
  type StateBatch,
} from '../../../protocol/share-record-state.ts'
import { cutRemovals, type Removals } from '../../../protocol/share-removals.ts'

export const UNKNOWN_EPOCH = -1
/** The delivery states ACKNOWLEDGED and ARCHIVED. */
const COMPLETED: ReadonlySet<number> = new Set([2, 4])

/** Merging one batch in place shifts the array, so for more batches than this a copy is cheaper. */
const MAX_MERGED_IN_PLACE = 32

export interface ShareState {
  snapshotEpoch: number
  /** Incremented when the group's offsets are reset, which fences writers that read the earlier state. */
  stateEpoch: number
  /** The epoch of the partition leader that last read the state. */
  leaderEpoch: number
  /** The leader epoch whose log the offsets refer to. Unknown after a snapshot by Kafka or an earlier release. */
  offsetsEpoch: number
  /** -1: where the group begins has not been decided. */
  startOffset: number
  /** The completed records above the start offset; -1 if unknown. */
  deliveryCompleteCount: number
  createTimestamp: number
  /** When the last snapshot was written. */
  writeTimestamp: number
  /** Ascending, without overlap. */
  batches: StateBatch[]
  /** Kept for a queue's groups, and for other groups once they have lost records. */
  removals?: Removals | undefined
  /** Records since the last snapshot. */
  updateCount: number
  /** The log offset of the last snapshot. This state needs no earlier record. */
  snapshotOffset: number
  /** The log offset of a later snapshot whose last part has not been replayed. */
  openSnapshotOffset?: number
}

export type ShareProgress = Pick<ShareState, 'startOffset' | 'deliveryCompleteCount' | 'batches' | 'removals'>

export function hasOffsets({ startOffset, batches }: ShareState): boolean {
  return startOffset > 0 || batches.length > 0
}

/** The state without what it says of the offsets from `endOffset` on; null if it says nothing of them. */
export function truncated<State extends ShareProgress>(groupId: string, state: State, endOffset: number): State | null {
  if (state.startOffset <= endOffset && (state.batches.at(-1)?.lastOffset ?? -1) < endOffset) return null
  const batches = state.batches
    .filter(({ firstOffset }) => firstOffset < endOffset)
    .map((batch) => ({ ...batch, lastOffset: Math.min(batch.lastOffset, endOffset - 1) }))
  const completedCount = batches
    .filter(({ deliveryState }) => COMPLETED.has(deliveryState))
    .reduce((count, { firstOffset, lastOffset }) => count + lastOffset - firstOffset + 1, 0)
  // The cancellations are counted since the queue's creation, so their batches do not add up to their count.
  const deliveryCompleteCount = groupId === CANCELLATIONS_ID ? state.deliveryCompleteCount : completedCount
  const removals = state.removals && { removals: cutRemovals(state.removals, endOffset) }
  return { ...state, ...removals, startOffset: Math.min(state.startOffset, endOffset), batches, deliveryCompleteCount }
}

type StoredOffsets = { readonly startOffset: number; readonly batches: readonly StateBatch[] }

/** The offsets below `endOffset` that are not completed. */
export function openRanges({ startOffset, batches }: StoredOffsets, endOffset: number): OffsetRange[] {
  const firstOffset = Math.max(0, startOffset)
  if (firstOffset >= endOffset) return []
  const completed = batches.filter(({ deliveryState }) => COMPLETED.has(deliveryState))
  return subtractRanges([{ firstOffset, lastOffset: endOffset - 1 }], completed)
}

/** The first offset that is neither completed nor in a batch that `isPassed` accepts. */
export function firstOpenOffset(state: StoredOffsets, isPassed = (_batch: StateBatch) => false): number {
  let offset = Math.max(0, state.startOffset)
  for (const batch of state.batches) {
    if (batch.firstOffset > offset || !(COMPLETED.has(batch.deliveryState) || isPassed(batch))) break
    offset = batch.lastOffset + 1
  }
  return offset
}

/**
 * Merges `added` into `batches`. In an overlap, the batch whose delivery is further along wins; in a tie, the later.
 */
export function combine(
  batches: readonly StateBatch[],
  added: readonly StateBatch[],
  startOffset: number,
): StateBatch[] {
  const kept = batches.slice(indexFrom(batches, startOffset))
  if (kept[0] !== undefined && kept[0].firstOffset < startOffset) kept[0] = { ...kept[0], firstOffset: startOffset }
  const incoming = fromStart(added, startOffset)
  if (incoming.length === 0) return kept
  // Only the batches that the new ones overlap or touch are merged: an acknowledgement changes one or two of thousands.
  const firstOffset = incoming.reduce((min, batch) => Math.min(min, batch.firstOffset), Number.POSITIVE_INFINITY)
  const lastOffset = incoming.reduce((max, batch) => Math.max(max, batch.lastOffset), firstOffset)
  const begin = indexFrom(kept, firstOffset - 1)
  const end = indexFrom(kept, lastOffset + 1) + 1
  return kept.slice(0, begin).concat(merged(kept.slice(begin, end).concat(incoming)), kept.slice(end))
}

/** As `combine`, but may change and return `batches`. A small change then does not copy a large state. */
export function combineInPlace(batches: StateBatch[], added: readonly StateBatch[], startOffset: number): StateBatch[] {
  if (added.length > MAX_MERGED_IN_PLACE || batches.length <= MAX_MERGED_IN_PLACE) {
    return combine(batches, added, startOffset)
  }
  batches.splice(0, indexFrom(batches, startOffset))
  if (batches[0] !== undefined && batches[0].firstOffset < startOffset) {
    batches[0] = { ...batches[0], firstOffset: startOffset }
  }
  const incoming = fromStart(added, startOffset)
  for (const [index, batch] of incoming.entries()) {
    const begin = indexFrom(batches, batch.firstOffset - 1)
    const end = indexFrom(batches, batch.lastOffset + 1) + 1
    if (end - begin > MAX_MERGED_IN_PLACE) return combine(batches, incoming.slice(index), startOffset)
    const touched = batches.slice(begin, end)
    place(touched, batch)
    batches.splice(begin, end - begin, ...joined(touched))
  }
  return batches
}

const lastOffsetOf = ({ lastOffset }: StateBatch): number => lastOffset
const indexFrom = (batches: readonly StateBatch[], offset: number) => firstEndingFrom(batches, offset, lastOffsetOf)

function merged(batches: StateBatch[]): StateBatch[] {
  const list: StateBatch[] = []
  // Sorted, each batch is placed at or near the end of the list.
  for (const batch of batches.sort((one, other) => one.firstOffset - other.firstOffset)) place(list, batch)
  return joined(list)
}

function fromStart(batches: readonly StateBatch[], startOffset: number): StateBatch[] {
  const list: StateBatch[] = []
  for (const batch of batches) {
    if (batch.firstOffset >= startOffset) list.push(batch)
    else if (batch.lastOffset >= startOffset) list.push({ ...batch, firstOffset: startOffset })
  }
  return list
}

function place(list: StateBatch[], batch: StateBatch): void {
  let begin = list.length
  while (begin > 0 && list[begin - 1]!.lastOffset >= batch.firstOffset) begin--
  const pieces: StateBatch[] = []
  let next = batch.firstOffset
  let after: StateBatch | null = null
  let end = begin
  for (; end < list.length && list[end]!.firstOffset <= batch.lastOffset; end++) {
    const old = list[end]!
    if (isFurther(old, batch)) {
      if (next < old.firstOffset) pieces.push({ ...batch, firstOffset: next, lastOffset: old.firstOffset - 1 })
      pieces.push(old)
      next = old.lastOffset + 1
    } else {
      if (old.firstOffset < batch.firstOffset) pieces.push({ ...old, lastOffset: batch.firstOffset - 1 })
      if (old.lastOffset > batch.lastOffset) after = { ...old, firstOffset: batch.lastOffset + 1 }
    }
  }
  if (next <= batch.lastOffset) pieces.push(next === batch.firstOffset ? batch : { ...batch, firstOffset: next })
  if (after !== null) pieces.push(after)
  list.splice(begin, end - begin, ...pieces)
}

function isFurther(one: StateBatch, other: StateBatch): boolean {
  // A renewal leaves the delivery count as it is, and a delivery that is given back lowers it.
  const areAvailable = one.deliveryState === AVAILABLE && other.deliveryState === AVAILABLE
  if (areAvailable && one.attempt && other.attempt) return one.attempt.revision > other.attempt.revision
  if (one.deliveryCount !== other.deliveryCount) return one.deliveryCount > other.deliveryCount
  // A delayed write must not replace the idempotency token of a dead letter.
  if (one.deliveryState === ARCHIVING && other.deliveryState === ARCHIVING) {
    return (one.attempt?.revision ?? 0) > (other.attempt?.revision ?? 0)
  }
  return one.deliveryState > other.deliveryState
}
