// Overwrites a damaged range of a segment with the same batches from another replica. Only unreadable bytes are
// replaced, so neither a crash nor a wrong copy can lose anything.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { statedBaseOffset, viewOf } from '../../../protocol/records/batch.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import type { Segment } from '../../segment/segment.ts'
import { type Damage, isHole } from '../../segment/segment-damage.ts'
import { visit } from '../../segment/segment-visit.ts'
import { hasWrongEpoch } from '../epochs/batch-epochs.ts'
import type { EpochEntry } from '../epochs/leader-epoch-cache.ts'
import type { LogState } from '../log-state.ts'
import { placeholder } from '../recovery/missing-start.ts'
import { fileFault } from '../recovery/segment-ends.ts'

export interface SegmentDamage {
  readonly segment: Segment
  readonly damage: Damage
}

/** The known damage that hides records of the log, in offset order. */
export function knownDamage({ local, range, environment }: LogState): SegmentDamage[] {
  const found: SegmentDamage[] = []
  for (const segment of local.segments) {
    for (const damage of segment.damage) if (damage.nextOffset > range.logStartOffset) found.push({ segment, damage })
  }
  // Recovery counts nothing, and its finds are asked for as soon as the log is open.
  for (const { damage } of found) environment.damage.note(damage)
  return found
}

/** Throws DiskError. */
export function* patchSegment({ segment, damage }: SegmentDamage, batches: Uint8Array): Coroutine {
  segment.file(true).writeSync([batches], damage.position)
  yield* visit(segment, segment.syncFile())
}

/** Replicas compact at different times, so only the same size shows that the batches are the same. Throws DiskError. */
export function fitsInPlace(log: LogState, { segment, damage }: SegmentDamage, batches: Uint8Array): boolean {
  const isCurrent = !segment.isReleased && segment.damage.includes(damage) && !log.isOffline && !log.gate.isClosing
  if (!isCurrent || isHole(damage) || damage.isUnreadable) return false
  if (batches.length !== damage.endPosition - damage.position) return false
  const endOffset = endOfBatches(batches, damage.offset, segment.areEpochsUnknown ? [] : log.epochs.entries, true)
  return endOffset !== null && endOffset <= damage.nextOffset && fileFault(log.local, segment) === null
}

/**
 * The offset after another replica's batches, which belong at `offset`; null if they are not this log's. A leader epoch
 * and an offset identify a batch in all replicas. The checksums have been verified.
 */
export function endOfBatches(batches: Uint8Array, offset: number, epochs: readonly EpochEntry[], mayHaveGaps: boolean) {
  const view = viewOf(batches)
  const cursor = cursorOver(batches)
  let next = offset
  while (cursor.next()) {
    if (cursor.lastOffset < next) return null
    const baseOffset = statedBaseOffset(view, cursor.position) ?? next
    const isMisplaced = mayHaveGaps ? baseOffset < next : baseOffset !== next
    if (isMisplaced || hasWrongEpoch(epochs, view, cursor.position)) return null
    next = cursor.lastOffset + 1
  }
  return cursor.fault === null ? next : null
}

/** Gives the records that are missing behind a segment a segment of their own, so that the first is not copied. */
export function separateHole({ local, environment }: LogState, found: SegmentDamage): SegmentDamage {
  const { segment, damage } = found
  if (!isHole(damage) || damage.position === 0) return found
  const empty = placeholder(environment, local.directory, damage.offset, damage.nextOffset)
  segment.damage = segment.damage.filter((other) => other !== damage)
  local.segments = local.segments.toSpliced(local.segments.indexOf(segment) + 1, 0, empty)
  environment.damage.noteAgain(empty.damage[0]!)
  return { segment: empty, damage: empty.damage[0]! }
}
