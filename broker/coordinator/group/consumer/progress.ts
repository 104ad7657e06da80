// The three steps that ConsumerGroupHeartbeat and a classic member's JoinGroup share. The member's subscription is
// stored, which may bump the group epoch. A new target assignment is computed if one is due. Then the member is
// reconciled with its target. Each step reads the stored group together with the member's update, and changes the group
// only through records. Source: GroupMetadataManager.consumerGroupHeartbeat and classicGroupJoinToConsumerGroup of
// Apache Kafka.

import { isDeepStrictEqual } from 'node:util'
import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import { type Assignment, NO_PARTITIONS, type TopicPartitions } from '../modern/assignment.ts'
import { count } from '../modern/counts.ts'
import type { Draft } from '../modern/draft.ts'
import { membershipConfig } from '../modern/membership-config.ts'
import { metadataHash } from '../modern/metadata-hash.ts'
import { METADATA_REFRESH_MS } from '../modern/modern-group.ts'
import { type ConsumerGroup, consumerGroup, countTopic } from './consumer-group.ts'
import { type ConsumerMember, equalMembers, isReconciledTo, MEMBER_STATE, regexOf } from './consumer-member.ts'
import {
  currentAssignmentRecord,
  groupEpochRecord,
  memberRecord,
  partitionMetadataTombstone,
  regexTombstone,
} from './consumer-records.ts'
import { hasAssignorChanged, type MemberUpdate, type Subscribed } from './member-update.ts'
import { reconcile } from './reconcile.ts'
import { regexProblem } from './regex.ts'
import { refreshRegexes } from './regex-refresh.ts'
import { isHomogeneous, retarget } from './target.ts'
import { awaitRevocation, endRevocation } from './timers.ts'

type RegexChange = 'none' | 'updated' | 'updated and resolved'

/**
 * Stores the member's metadata, and bumps the group epoch if its subscription or the subscribed topics have changed.
 */
export function subscribe(
  machine: GroupMachine,
  update: MemberUpdate,
  draft: Draft,
  isClassic: boolean,
): Subscribed | ApiError {
  const { group, before, after } = update
  const { groupId } = group
  let haveTopicsChanged = false
  if (!equalMembers(before, after)) {
    draft.records.push(memberRecord(groupId, after))
    haveTopicsChanged = !isDeepStrictEqual(before.subscribedTopicNames, after.subscribedTopicNames)
  }
  const regexChange = changeRegex(machine, update, draft)
  if (typeof regexChange === 'object') return regexChange
  const hasRegexChanged = regexChange !== 'none'
  // A new regular expression bumps the epoch only once it is resolved. A classic member can only drop one.
  const bump =
    takesTwoPlaces(update) ||
    (isClassic
      ? haveTopicsChanged || hasRegexChanged
      : haveTopicsChanged || regexChange === 'updated and resolved' || hasAssignorChanged(machine, update))
  const hasSubscriptionChanged = haveTopicsChanged || hasRegexChanged
  // A new member must be counted even if it subscribes to nothing, and so causes no bump.
  const isNew = !group.members.has(after.memberId) && update.replaces === null
  const memberCount = group.members.size + (isNew ? 1 : 0)
  if (!bump && !group.hasMetadataExpired(machine.host.clock.monotonic())) {
    const { groupEpoch, subscriptions, regexCounts: regexes } = group
    const isAlike = () => !hasRegexChanged && isHomogeneous(subscriptions, regexes, memberCount)
    return { groupEpoch, hasSubscriptionChanged, isHomogeneous: isAlike }
  }
  return { ...refreshMetadata(machine, update, draft, bump, memberCount), hasSubscriptionChanged }
}

/** Whether a static member rejoins with the id of another member, whose partitions must then be reassigned. */
function takesTwoPlaces({ group, after, replaces }: MemberUpdate): boolean {
  return replaces !== null && replaces.memberId !== after.memberId && group.members.has(after.memberId)
}

function changeRegex(machine: GroupMachine, update: MemberUpdate, draft: Draft): RegexChange | ApiError {
  const { group, before, after, mayDescribe } = update
  const [old, next] = [regexOf(before), regexOf(after)]
  let change: RegexChange = 'none'
  let isNew = false
  if (before.subscribedTopicRegex !== after.subscribedTopicRegex) {
    change = 'updated'
    if (old !== null && old !== next && group.regexCounts.get(old) === 1) {
      draft.records.push(regexTombstone(group.groupId, old))
    }
    if (next === null) {
      if (old !== null) change = 'updated and resolved'
    } else if (!group.regexCounts.has(next)) {
      const fault = regexProblem(next)
      if (fault !== null) return { errorCode: ErrorCode.INVALID_REGULAR_EXPRESSION, errorMessage: fault }
      isNew = true
    } else if (group.resolvedRegexes.has(next)) change = 'updated and resolved'
  }
  if (mayDescribe !== undefined && (isNew || group.regexCounts.size > 0)) {
    const regexes = new Map(group.regexCounts)
    if (old !== null) count(regexes, old, -1)
    if (next !== null) count(regexes, next, 1)
    draft.whenApplied.push(() => refreshRegexes(machine, group.groupId, regexes, isNew, mayDescribe))
  }
  return change
}

function refreshMetadata(
  machine: GroupMachine,
  { group, before, after }: MemberUpdate,
  { records, whenApplied }: Draft,
  bump: boolean,
  memberCount: number,
): Pick<Subscribed, 'groupEpoch' | 'isHomogeneous'> {
  const subscriptions = new Map(group.subscriptions)
  const regexes = new Map(group.regexCounts)
  const [old, next] = [regexOf(before), regexOf(after)]
  if (old !== null && old !== next && regexes.get(old) === 1) {
    for (const topic of group.resolvedRegexes.get(old)?.topics ?? []) countTopic(subscriptions, topic, 0, -1)
  }
  if (old !== null) count(regexes, old, -1)
  if (next !== null) count(regexes, next, 1)
  for (const topic of before.subscribedTopicNames) countTopic(subscriptions, topic, -1, 0)
  for (const topic of after.subscribedTopicNames) countTopic(subscriptions, topic, 1, 0)
  const hash = metadataHash(machine.topics, subscriptions.keys())
  const groupEpoch = bump || hash !== group.metadataHash ? group.groupEpoch + 1 : group.groupEpoch
  if (groupEpoch > group.groupEpoch) {
    records.push(groupEpochRecord(group.groupId, groupEpoch, hash))
    machine.host.logger.info('group: new epoch', { group: group.groupId, epoch: groupEpoch })
  }
  if (group.hasPartitionMetadata) records.push(partitionMetadataTombstone(group.groupId))
  const deadline = machine.host.clock.monotonic() + METADATA_REFRESH_MS
  whenApplied.push(() => consumerGroup(machine, group.groupId)?.setMetadataDeadline(deadline))
  return { groupEpoch, isHomogeneous: () => isHomogeneous(subscriptions, regexes, memberCount) }
}

export interface Target {
  readonly epoch: number
  readonly target: Assignment
}

/** Whether the target assignment is behind the group epoch, and the assignment interval has passed. */
export function isTargetDue(machine: GroupMachine, group: ConsumerGroup, groupEpoch = group.groupEpoch): boolean {
  if (group.assignmentEpoch >= groupEpoch) return false
  return !group.isTargetYoung(
    machine.now(),
    membershipConfig(machine.config, 'consumer', group.groupId).assignmentIntervalMs,
  )
}

/** Returns the member's target assignment, which is recomputed first if that is due. */
export function targetOf(machine: GroupMachine, update: MemberUpdate, subscribed: Subscribed, draft: Draft): Target {
  const { group, after, replaces } = update
  const last = { epoch: group.assignmentEpoch, target: group.targetOf(replaces?.memberId ?? after.memberId) }
  if (!isTargetDue(machine, group, subscribed.groupEpoch)) return last
  const targets = retarget(machine, update, subscribed, draft)
  return { epoch: subscribed.groupEpoch, target: targets.get(after.memberId) ?? NO_PARTITIONS }
}

/** Returns the member after its next reconciliation step, or null if it must be fenced. */
export function approach(
  machine: GroupMachine,
  { group, after }: MemberUpdate,
  { epoch, target }: Target,
  hasSubscriptionChanged: boolean,
  owned: readonly TopicPartitions[] | null,
  draft: Draft,
): ConsumerMember | null {
  if (!hasSubscriptionChanged && isReconciledTo(after, epoch)) return after
  const matched = group.resolvedRegexes.get(regexOf(after) ?? '')?.topics
  const next = reconcile({
    member: after,
    targetEpoch: epoch,
    target,
    hasSubscriptionChanged,
    isSubscribedTo: (topicId) => {
      const name = machine.topics.nameOf(topicId)
      return name !== undefined && (after.subscribedTopicNames.has(name) || matched?.has(name) === true)
    },
    partitionEpoch: (topicId, partition) => group.partitionEpoch(topicId, partition),
    owned,
  })
  if (next === null || equalMembers(next, after)) return next
  draft.records.push(currentAssignmentRecord(group.groupId, next))
  if (next.classic === null) {
    draft.whenApplied.push(() => {
      if (next.state === MEMBER_STATE.unrevokedPartitions) awaitRevocation(machine, group.groupId, next)
      else endRevocation(machine, group.groupId, next.memberId)
    })
  }
  return next
}
