// Finds the consumer group and the member of a request, and checks its ids and epoch. A static member may replace the
// previous member with its instance id if that member has left temporarily, or if either uses the classic protocol. It
// may also repeat its own join.

import { randomUuid } from '../../../../host/random/random-uuid.ts'
import type { ApiError } from '../../../../protocol/api-error.ts'
import { ClassicGroup } from '../classic/classic-group.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import { groupNotFound } from '../model/group-not-found.ts'
import type { TopicPartitions } from '../modern/assignment.ts'
import type { Draft } from '../modern/draft.ts'
import { enter, fullError } from '../modern/entry.ts'
import { ConsumerGroup, consumerGroup } from './consumer-group.ts'
import { type EpochAssignment, newMember } from './consumer-member.ts'
import { currentAssignmentRecord, memberRecord, targetRecord } from './consumer-records.ts'
import { upgrade } from './upgrade.ts'

export function findGroup(machine: GroupMachine, groupId: string): ConsumerGroup | ApiError {
  return consumerGroup(machine, groupId) ?? groupNotFound(machine, groupId, 'consumer', 'Consumer group')
}

/** Returns the group to join, which may be new. A classic group is upgraded, or replaced if it is empty. */
export function enterGroup(machine: GroupMachine, groupId: string, draft: Draft): ConsumerGroup | ApiError {
  const group = machine.groups.get(groupId)
  if (group === undefined) return new ConsumerGroup(groupId)
  if (!(group instanceof ClassicGroup)) return findGroup(machine, groupId)
  if (group.state !== 'Empty') return upgrade(machine, group, draft)
  draft.records.push(...group.tombstones())
  draft.whenApplied.push(() => machine.forgetTimers(group))
  return new ConsumerGroup(groupId)
}

export interface EntryRequest {
  /** The id is empty if the member has none yet. */
  readonly memberId: string
  readonly memberEpoch: number
  readonly instanceId: string | null
  readonly owned: readonly TopicPartitions[] | null
  readonly isClassic: boolean
  /** Whether a classic member has sent its JoinGroup without a member id. */
  readonly isUnknown?: boolean
}

export function enterMember(machine: GroupMachine, group: ConsumerGroup, request: EntryRequest, draft: Draft) {
  const { instanceId, memberEpoch, isClassic } = request
  const memberId = request.memberId === '' ? randomUuid(machine.host.random) : request.memberId
  const limit = machine.config.get('group.consumer.max.size')
  const full = fullError(group, limit, request.memberId, instanceId)
  if (full !== null) return full
  return enter(machine, group, draft, {
    memberId,
    instanceId,
    memberEpoch: isClassic ? 0 : memberEpoch,
    isJoining: isClassic ? instanceId === null || request.isUnknown === true : memberEpoch === 0,
    newMember,
    claimsNoMore: ({ assigned }) => isWithin(request.owned, assigned),
    givesWay: ({ classic }) => isClassic || classic !== null,
    recordsOf: (member, target) => [
      memberRecord(group.groupId, member),
      targetRecord(group.groupId, memberId, target),
      currentAssignmentRecord(group.groupId, member),
    ],
  })
}

function isWithin(owned: readonly TopicPartitions[] | null, assigned: EpochAssignment): boolean {
  if (owned === null) return false
  return owned.every(({ topicId, partitions }) => {
    const epochs = assigned.get(topicId)
    return epochs !== undefined && partitions.every((partition) => epochs.has(partition))
  })
}
