// Who speaks, and in which group: checks of ids and epochs. A static member may take the place of the one that ran
// under its instance id before, when that has said that it is away, or when one of the two speaks the classic
// protocol; and its own once more.

import { randomUuid } from '../../../../host/random/random-uuid.ts'
import type { ApiError } from '../../../../protocol/api-error.ts'
import { ClassicGroup } from '../classic/classic-group.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import { groupNotFound } from '../model/group-not-found.ts'
import { forgetMember } from '../model/member-timers.ts'
import type { TopicPartitions } from '../modern/assignment.ts'
import { removalRecords } from '../modern/common-records.ts'
import type { Draft } from '../modern/draft.ts'
import {
  fencedEpoch,
  fencedInstance,
  fullError,
  notAMember,
  unknownInstance,
  unreleasedInstance,
} from '../modern/entry.ts'
import { LEAVE_STATIC_EPOCH } from '../modern/modern-group.ts'
import { ConsumerGroup, consumerGroup } from './consumer-group.ts'
import { type ConsumerMember, type EpochAssignment, newMember } from './consumer-member.ts'
import { currentAssignmentRecord, memberRecord, targetRecord } from './consumer-records.ts'
import { upgrade } from './upgrade.ts'

export function findGroup(machine: GroupMachine, groupId: string): ConsumerGroup | ApiError {
  return consumerGroup(machine, groupId) ?? groupNotFound(machine, groupId, 'consumer', 'Consumer group')
}

/** The group that a member may join: a new one, or a classic one that becomes one of consumers. */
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
  /** Empty: it has none yet. */
  readonly memberId: string
  readonly memberEpoch: number
  readonly instanceId: string | null
  readonly owned: readonly TopicPartitions[] | null
  readonly isClassic: boolean
  /** A classic member that has no id yet. */
  readonly isUnknown?: boolean
}

export interface Entered {
  /** As the group knows it, or one that nobody knows yet. */
  readonly before: ConsumerMember
  readonly replaces: ConsumerMember | null
}

export function enterMember(
  machine: GroupMachine,
  group: ConsumerGroup,
  request: EntryRequest,
  draft: Draft,
): Entered | ApiError {
  const { instanceId } = request
  const memberId = request.memberId === '' ? randomUuid(machine.host.random) : request.memberId
  const limit = machine.config.get('group.consumer.max.size')
  const full = fullError(group, limit, request.memberId, instanceId)
  if (full !== null) return full
  return instanceId === null
    ? enterDynamic(group, request, memberId)
    : enterStatic(machine, group, { ...request, instanceId }, memberId, draft)
}

function enterDynamic(group: ConsumerGroup, request: EntryRequest, memberId: string): Entered | ApiError {
  const isJoining = request.isClassic || request.memberEpoch === 0
  const before = group.members.get(memberId) ?? (isJoining ? newMember(memberId) : null)
  if (before === null) return notAMember(group.groupId, memberId)
  return epochError(before, request) ?? { before, replaces: null }
}

function enterStatic(
  machine: GroupMachine,
  group: ConsumerGroup,
  request: EntryRequest & { readonly instanceId: string },
  memberId: string,
  draft: Draft,
): Entered | ApiError {
  const { instanceId, isClassic } = request
  const current = group.staticMember(instanceId)
  const isJoining = isClassic ? request.isUnknown === true : request.memberEpoch === 0
  if (!isJoining) {
    const wrong = current === undefined ? unknownInstance(instanceId) : fencedInstance(current, memberId, instanceId)
    if (wrong !== null || current === undefined) return wrong ?? unknownInstance(instanceId)
    return epochError(current, request) ?? { before: current, replaces: null }
  }
  if (current === undefined) {
    return { before: group.members.get(memberId) ?? newMember(memberId), replaces: null }
  }
  const isAnother = current.memberId !== memberId
  // The same member retrying after a lost response is not a conflict.
  if (isAnother && !isClassic && current.classic === null && current.memberEpoch !== LEAVE_STATIC_EPOCH) {
    return unreleasedInstance(current, memberId, instanceId)
  }
  const before = { ...current, memberId, memberEpoch: 0, previousMemberEpoch: 0 }
  const { groupId } = group
  draft.records.push(
    ...removalRecords('consumer', groupId, current.memberId),
    memberRecord(groupId, before),
    targetRecord(groupId, memberId, group.targetOf(current.memberId)),
    currentAssignmentRecord(groupId, before),
  )
  if (isAnother) draft.whenApplied.push(() => forgetMember(machine, groupId, current.memberId))
  return { before, replaces: current }
}

/** The last response may have been lost, so the previous epoch is accepted if the member claims no extra partitions. */
function epochError(member: ConsumerMember, { memberEpoch, owned, isClassic }: EntryRequest): ApiError | null {
  if (isClassic || memberEpoch === 0 || memberEpoch === member.memberEpoch) return null
  const isBehind = memberEpoch < member.memberEpoch
  if (isBehind && memberEpoch === member.previousMemberEpoch && isWithin(owned, member.assigned)) return null
  return fencedEpoch('consumer', member, memberEpoch)
}

function isWithin(owned: readonly TopicPartitions[] | null, assigned: EpochAssignment): boolean {
  if (owned === null) return false
  return owned.every(({ topicId, partitions }) => {
    const epochs = assigned.get(topicId)
    return epochs !== undefined && partitions.every((partition) => epochs.has(partition))
  })
}
