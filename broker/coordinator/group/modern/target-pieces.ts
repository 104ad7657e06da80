// Lets a target assignment span several batches, because one for thousands of members does not fit into a single batch
// of `__consumer_offsets`.

import type { GroupOutcome } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'

const TARGETS: readonly string[] = [
  'ConsumerGroupTargetAssignmentMember',
  'ShareGroupTargetAssignmentMember',
  'StreamsGroupTargetAssignmentMember',
]

/**
 * A target assignment that a crash leaves incomplete belongs to no epoch yet, and is recomputed. The records of a group
 * that changes its type must stay in one batch.
 */
export function inPiecesByTarget(records: readonly GroupRecord[]): Partial<GroupOutcome> {
  if (records.some(({ kind }) => kind === 'group')) return {}
  return { inPieces: true, beginsPiece: (record) => 'type' in record && TARGETS.includes(record.type) }
}
