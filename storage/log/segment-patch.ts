// Overwrites a damaged stretch of a segment with the same batches from another replica. Only unreadable bytes are
// replaced, so neither a crash nor a wrong copy can lose anything.

import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { batchLeaderEpoch, isTransactional, viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import type { Segment } from '../segment/segment.ts'
import type { Damage } from '../segment/segment-damage.ts'
import { visit } from '../segment/segment-visit.ts'
import type { LogState } from './log-state.ts'
import { repairSegment } from './segment-repair.ts'

export interface SegmentDamage {
  readonly segment: Segment
  readonly damage: Damage
}

/** The known damage that hides records of the log, in offset order. */
export function knownDamage({ local, range }: LogState): SegmentDamage[] {
  const found: SegmentDamage[] = []
  for (const segment of local.segments) {
    for (const damage of segment.damage) if (damage.nextOffset > range.logStartOffset) found.push({ segment, damage })
  }
  return found
}

/** Returns whether the damage is gone. Throws DiskError. */
export function* patchSegment(
  log: LogState,
  { segment, damage }: SegmentDamage,
  batches: Uint8Array,
): Coroutine<boolean> {
  const isCurrent = !segment.isReleased && segment.damage.includes(damage) && !log.isOffline && !log.gate.isClosing
  if (!isCurrent || !fits(log, damage, batches)) return false
  segment.file(true).writeSync([batches], damage.position)
  yield* visit(segment, segment.syncFile())
  yield* repairSegment(log.local, segment, 'damaged batches were replaced')
  return !segment.damage.some(({ position }) => position === damage.position)
}

/**
 * A leader epoch and an offset identify a batch in all replicas; compaction may have changed its size. Transactional
 * batches never fit, because the producer state and its snapshots may have been rebuilt without them.
 */
function fits({ epochs }: LogState, damage: Damage, batches: Uint8Array): boolean {
  if (batches.length !== damage.endPosition - damage.position) return false
  const view = viewOf(batches)
  const cursor = new BatchCursor()
  cursor.reset(batches, view, 0, batches.length)
  let next = damage.offset
  while (cursor.next()) {
    const { position } = cursor
    if (cursor.magic !== 2 || !cursor.verifyCrc() || isTransactional(view, position)) return false
    if (cursor.baseOffset < next || batchLeaderEpoch(view, position) !== epochs.epochForOffset(cursor.baseOffset)) {
      return false
    }
    next = cursor.lastOffset + 1
  }
  return cursor.fault === null && next <= damage.nextOffset
}
