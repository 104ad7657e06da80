// ShareGroupHeartbeat: members join (epoch 0), report that they are alive and their subscription, and leave (epoch -1).
// A partition is assigned once the share coordinator has initialized its state, which the first heartbeat that names
// its topic triggers. Source: GroupMetadataManager of Apache Kafka.

import { isDeepStrictEqual } from 'node:util'
import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Reply } from '../../runtime/reply.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { groupNotFound } from '../model/group-not-found.ts'
import type { GroupRecord } from '../model/group-records.ts'
import { type Assignment, NO_PARTITIONS, toTopicPartitions } from '../modern/assignment.ts'
import { targetEpochRecord } from '../modern/common-records.ts'
import { fencedEpoch, fullError, notAMember } from '../modern/entry.ts'
import { membershipConfig } from '../modern/membership-config.ts'
import { metadataHash } from '../modern/metadata-hash.ts'
import { LEAVE_EPOCH, METADATA_REFRESH_MS } from '../modern/modern-group.ts'
import { inPiecesByTarget } from '../modern/target-pieces.ts'
import { type ShareHeartbeat, type ShareHeartbeatResponse, shareApiError } from './heartbeat-response.ts'
import { leaveShareGroup } from './leave.ts'
import { newShareGroup, type ShareGroup, shareGroup } from './share-group.ts'
import { newShareMember, type ShareMember } from './share-member.ts'
import { currentAssignmentRecord, groupEpochRecord, memberRecord, stateRecord, targetRecord } from './share-records.ts'
import { assignAll, assignSimple } from './simple-assignor.ts'
import { type StatePartitions, withPartitions } from './state-topics.ts'
import { extendSession } from './timers.ts'

export interface ShareHeartbeatRequest extends RequestOf<'ShareGroupHeartbeat'> {
  readonly clientId: string
  readonly clientHost: string
}

export function shareHeartbeat(
  machine: GroupMachine,
  request: ShareHeartbeatRequest,
  reply: Reply<ShareHeartbeat>,
): GroupOutcome {
  const { groupId, memberId, memberEpoch } = request
  if (memberEpoch === LEAVE_EPOCH) return leaveShareGroup(machine, request, reply)
  const group = shareGroup(machine, groupId) ?? (memberEpoch === 0 ? newShareGroup(machine, groupId) : undefined)
  if (group === undefined) return shareApiError(reply, groupNotFound(machine, groupId, 'share'))
  const full = fullError(group, machine.config.get('group.share.max.size'), memberId, null)
  if (full !== null) return shareApiError(reply, full)
  const known = group.members.get(memberId)
  if (known === undefined && memberEpoch !== 0) return shareApiError(reply, notAMember(groupId, memberId))
  if (known !== undefined && ![0, known.memberEpoch, known.previousMemberEpoch].includes(memberEpoch)) {
    return shareApiError(reply, fencedEpoch('share', known, memberEpoch))
  }
  return progress(machine, group, known ?? newShareMember(memberId), request, reply)
}

function progress(
  machine: GroupMachine,
  group: ShareGroup,
  before: ShareMember,
  request: ShareHeartbeatRequest,
  reply: Reply<ShareHeartbeat>,
): GroupOutcome {
  const { groupId } = group
  const { rackId, subscribedTopicNames: names, clientId, clientHost } = request
  const records: GroupRecord[] = []
  const updated: ShareMember = {
    ...before,
    rackId: rackId ?? before.rackId,
    subscribedTopicNames: names === null ? before.subscribedTopicNames : new Set(names),
    clientId,
    clientHost,
  }
  const hasSubscriptionChanged = !isDeepStrictEqual(before.subscribedTopicNames, updated.subscribedTopicNames)
  if (hasSubscriptionChanged || !isSameMember(before, updated) || !group.members.has(before.memberId)) {
    records.push(memberRecord(groupId, updated))
  }
  const { groupEpoch, topics } = refreshMetadata(
    machine,
    group,
    before,
    updated,
    hasSubscriptionChanged || group.hasNewState,
    records,
  )
  const toInitialize = partitionsToInitialize(machine, group, topics, groupEpoch, records)
  const target = targetOf(machine, group, updated, groupEpoch, records)
  const after = approach(group, updated, target, records)
  return {
    records,
    ...inPiecesByTarget(records),
    applied: () => {
      const now = machine.host.clock.monotonic()
      const current = shareGroup(machine, groupId)
      current?.setMetadataDeadline(now + METADATA_REFRESH_MS)
      if (current !== undefined && toInitialize.length > 0) current.initializingSince = now
      if (current !== undefined && target.isNew) current.hasNewState = false
      extendSession(machine, groupId, after.memberId)
      reply.send({ response: responseFor(machine, request, before, after), toInitialize })
    },
    refused: (errorCode) => reply.sendError(errorCode),
  }
}

/** Bumps the group epoch if the subscriptions, the subscribed topics or the initialized partitions have changed. */
function refreshMetadata(
  machine: GroupMachine,
  group: ShareGroup,
  before: ShareMember,
  after: ShareMember,
  bump: boolean,
  records: GroupRecord[],
): { groupEpoch: number; topics: ReadonlySet<string> } {
  const topics = new Set(group.subscriptions.keys())
  for (const name of before.subscribedTopicNames) if (group.subscriptions.get(name) === 1) topics.delete(name)
  for (const name of after.subscribedTopicNames) topics.add(name)
  if (!bump && !group.hasMetadataExpired(machine.host.clock.monotonic())) {
    return { groupEpoch: group.groupEpoch, topics }
  }
  const hash = metadataHash(machine.topics, topics)
  if (!bump && hash === group.metadataHash) return { groupEpoch: group.groupEpoch, topics }
  const groupEpoch = group.groupEpoch + 1
  records.push(groupEpochRecord(group.groupId, groupEpoch, hash))
  machine.host.logger.info('share group: new epoch', { group: group.groupId, epoch: groupEpoch })
  return { groupEpoch, topics }
}

/** Returns the subscribed partitions whose state the share coordinator must initialize, and records them as such. */
function partitionsToInitialize(
  machine: GroupMachine,
  group: ShareGroup,
  names: ReadonlySet<string>,
  stateEpoch: number,
  records: GroupRecord[],
): StatePartitions[] {
  const { initializing, initialized } = group.state
  const retryMs = machine.config.get('group.share.initialize.retry.interval.ms')
  const isRetry = machine.host.clock.monotonic() - group.initializingSince >= retryMs
  const missing: StatePartitions[] = []
  for (const name of [...names].sort()) {
    const topicId = machine.topics.idOf(name)
    if (topicId === undefined) continue
    const partitions: number[] = []
    for (let index = 0; index < machine.topics.partitionCount(name); index++) {
      if (initialized.get(topicId)?.partitions.has(index) === true) continue
      if (!isRetry && initializing.get(topicId)?.partitions.has(index) === true) continue
      partitions.push(index)
    }
    if (partitions.length > 0) {
      missing.push({ topicId, name, partitions, stateEpoch, areAdded: initialized.has(topicId) })
    }
  }
  if (missing.length === 0) return missing
  records.push(stateRecord(group.groupId, { ...group.state, initializing: withPartitions(initializing, missing) }))
  return missing
}

interface Target {
  readonly epoch: number
  readonly assignment: Assignment
  readonly isNew: boolean
}

function targetOf(
  machine: GroupMachine,
  group: ShareGroup,
  update: ShareMember,
  groupEpoch: number,
  records: GroupRecord[],
): Target {
  const { groupId } = group
  const last = { epoch: group.assignmentEpoch, assignment: group.targetOf(update.memberId), isNew: false }
  if (group.assignmentEpoch >= groupEpoch) return last
  const { assignmentIntervalMs } = membershipConfig(machine.config, 'share', groupId)
  // Newly initialized partitions do not wait for the assignment interval, because members may be idle without them.
  if (group.isTargetYoung(machine.now(), assignmentIntervalMs) && !group.hasNewState) return last
  const isBroadcast = machine.config.ownValues(groupId).get('milena.broadcast.enable')?.trim().toLowerCase() === 'true'
  const assign = isBroadcast ? assignAll : assignSimple
  const targets = assign(assignable(machine, group, update), assignablePartitions(machine, group))
  for (const [memberId, target] of targets) {
    if (!isDeepStrictEqual(group.targetOf(memberId), target) || !group.targetAssignment.has(memberId)) {
      records.push(targetRecord(groupId, memberId, target))
    }
  }
  records.push(targetEpochRecord('share', groupId, groupEpoch, machine.now()))
  return { epoch: groupEpoch, assignment: targets.get(update.memberId) ?? NO_PARTITIONS, isNew: true }
}

function assignable(machine: GroupMachine, group: ShareGroup, update: ShareMember) {
  const members = new Map(group.members).set(update.memberId, update)
  return [...members.values()].map(({ memberId, subscribedTopicNames }) => ({
    memberId,
    topicIds: new Set([...subscribedTopicNames].flatMap((name) => machine.topics.idOf(name) ?? [])),
    current: group.targetOf(memberId),
  }))
}

/** A partition can be assigned if its state is initialized and its topic still exists. */
function assignablePartitions(machine: GroupMachine, { state }: ShareGroup): Map<string, ReadonlySet<number>> {
  const partitions = new Map<string, ReadonlySet<number>>()
  for (const [topicId, topic] of state.initialized) {
    if (machine.topics.nameOf(topicId) !== undefined) partitions.set(topicId, topic.partitions)
  }
  return partitions
}

function approach(group: ShareGroup, member: ShareMember, target: Target, records: GroupRecord[]): ShareMember {
  if (member.memberEpoch === target.epoch && isDeepStrictEqual(member.assigned, target.assignment)) return member
  const after = {
    ...member,
    memberEpoch: target.epoch,
    previousMemberEpoch: member.memberEpoch,
    assigned: target.assignment,
  }
  records.push(currentAssignmentRecord(group.groupId, after))
  return after
}

function responseFor(
  machine: GroupMachine,
  request: ShareHeartbeatRequest,
  before: ShareMember,
  after: ShareMember,
): ShareHeartbeatResponse {
  const isFull = request.memberEpoch === 0 || request.rackId !== null || request.subscribedTopicNames !== null
  // A member with the previous epoch has missed a response, which may have gone to a request that it had abandoned.
  const hasMissedResponse = request.memberEpoch !== before.memberEpoch
  const isNews = isFull || hasMissedResponse || !isDeepStrictEqual(before.assigned, after.assigned)
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    memberId: after.memberId,
    memberEpoch: after.memberEpoch,
    heartbeatIntervalMs: membershipConfig(machine.config, 'share', request.groupId).heartbeatIntervalMs,
    assignment: isNews ? { topicPartitions: toTopicPartitions(after.assigned) } : null,
  }
}

function isSameMember(a: ShareMember, b: ShareMember): boolean {
  return a.rackId === b.rackId && a.clientId === b.clientId && a.clientHost === b.clientHost
}
