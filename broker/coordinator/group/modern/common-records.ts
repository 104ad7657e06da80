// The records that consumer, share and streams groups have in common. Their types differ only in the prefix.

import { type GroupRecord, modernRecord } from '../model/group-records.ts'
import type { GroupKind } from './modern-group.ts'

const PREFIXES = { consumer: 'ConsumerGroup', share: 'ShareGroup', streams: 'StreamsGroup' } as const

export function targetEpochRecord<Kind extends GroupKind>(kind: Kind, groupId: string, epoch: number, nowMs: number) {
  const value = { assignmentEpoch: epoch, assignmentTimestamp: BigInt(nowMs) }
  const record = modernRecord(`${PREFIXES[kind as GroupKind]}TargetAssignmentMetadata`, { groupId }, value)
  return record as Extract<typeof record, { type: `${(typeof PREFIXES)[Kind]}${string}` }>
}

/** The tombstones of all records of a member, in the order that Kafka's replay requires. */
export function removalRecords(kind: GroupKind, groupId: string, memberId: string): GroupRecord[] {
  const types = ['CurrentMemberAssignment', 'TargetAssignmentMember', 'MemberMetadata'] as const
  return types.map((type) => modernRecord(`${PREFIXES[kind]}${type}`, { groupId, memberId }, null))
}

/** The tombstones of all members and of the target assignment, in the order in which Kafka deletes a group. */
export function membershipTombstones(kind: GroupKind, groupId: string, memberIds: readonly string[]): GroupRecord[] {
  const prefix = PREFIXES[kind]
  return [
    ...memberIds.map((memberId) => modernRecord(`${prefix}CurrentMemberAssignment`, { groupId, memberId }, null)),
    ...memberIds.map((memberId) => modernRecord(`${prefix}TargetAssignmentMember`, { groupId, memberId }, null)),
    modernRecord(`${prefix}TargetAssignmentMetadata`, { groupId }, null),
    ...memberIds.map((memberId) => modernRecord(`${prefix}MemberMetadata`, { groupId, memberId }, null)),
  ]
}
