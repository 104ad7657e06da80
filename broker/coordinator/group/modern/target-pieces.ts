// Targets of some thousands of members do not fit into one batch of `__consumer_offsets`.

import type { GroupOutcome } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'

const TARGETS: readonly string[] = [
  'ConsumerGroupTargetAssignmentMember',
  'ShareGroupTargetAssignmentMember',
  'StreamsGroupTargetAssignmentMember',
]

/**
 * Target assignments may be written in several batches. Those that a crash leaves incomplete belong to no epoch yet,
 * and are recomputed. The records of a group that changes its type stay in one batch.
 */
export function inPiecesByTarget(records: readonly GroupRecord[]): Partial<GroupOutcome> {
  if (records.some(({ kind }) => kind === 'group')) return {}
  return { inPieces: true, beginsPiece: (record) => 'type' in record && TARGETS.includes(record.type) }
}
