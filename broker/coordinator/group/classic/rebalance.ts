// Takes a classic group from one generation to the next: waits for its members, elects a leader, and evicts the members
// that are late.
//
// There are three timers. `session` removes a member, or an unused member id, whose session has expired. `join`
// completes the rebalance without the members that have not rejoined. `sync` evicts the members that have not fetched
// their assignment. Source: GroupMetadataManager of Apache Kafka.

import type { ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { GroupMetadataValue } from '../../../../protocol/messages/group-state/classic-groups.ts'
import { NOTHING } from '../../runtime/state-machine.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import type { GroupMetadataRecord } from '../model/group-records.ts'
import { memberTimer } from '../model/member-timers.ts'
import { type ClassicGroup, classicGroup, countMembers } from './classic-group.ts'
import { type ClassicMember, EMPTY_BYTES } from './classic-member.ts'

/**
 * The wait for static members repeats, and their rebalance timeouts may be 0, so it needs a minimum to avoid a spin.
 */
const MIN_WAIT_FOR_STATIC_MS = 1000

const joinTimer = (group: ClassicGroup): string => `join ${group.groupId}`
const syncTimer = (group: ClassicGroup): string => `sync ${group.groupId}`
const sessionTimer = (group: ClassicGroup, memberId: string): string => memberTimer('session', group.groupId, memberId)

export function groupRecord(
  group: ClassicGroup,
  assignmentOf: (member: ClassicMember) => Uint8Array = (member) => member.assignment,
): GroupMetadataRecord {
  const { groupId, protocolName } = group
  const members = [...group.members.values()].map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeout: member.rebalanceTimeoutMs,
    sessionTimeout: member.sessionTimeoutMs,
    subscription: protocolName === null ? EMPTY_BYTES : member.metadata(protocolName),
    assignment: assignmentOf(member),
  }))
  const value: GroupMetadataValue = {
    protocolType: group.protocolType ?? '',
    generation: group.generationId,
    protocol: protocolName,
    leader: group.leaderId,
    currentStateTimestamp: BigInt(group.stateTimestamp),
    members,
  }
  return { kind: 'group', groupId, value }
}

export function extendSession(
  machine: GroupMachine,
  group: ClassicGroup,
  memberId: string,
  timeoutMs = group.members.get(memberId)?.sessionTimeoutMs ?? 0,
): void {
  machine.timers.schedule(sessionTimer(group, memberId), timeoutMs, () => onSessionExpired(machine, group, memberId))
}

export function endSession(machine: GroupMachine, group: ClassicGroup, memberId: string): void {
  machine.timers.cancel(sessionTimer(group, memberId))
}

/** No timer may fire for a group that has been deleted. */
export function forgetClassicTimers(machine: GroupMachine, group: ClassicGroup): void {
  machine.timers.cancel(joinTimer(group))
  machine.timers.cancel(syncTimer(group))
  for (const memberId of [...group.members.keys(), ...group.pendingJoin]) endSession(machine, group, memberId)
}

/** After a load, every member gets a full session timeout to send its next heartbeat. */
export function resumeClassicGroup(machine: GroupMachine, group: ClassicGroup): GroupOutcome {
  for (const memberId of group.members.keys()) extendSession(machine, group, memberId)
  // The log does not say which topics existed when the leader assigned.
  group.lateTopics.update(group.subscribedTopics, () => true)
  // The size limit may have been lowered. A rebalance keeps the members that rejoin first.
  if (group.members.size > machine.config.get('group.max.size'))
    return prepareRebalance(machine, group, 'over its maximum size')
  const isWithoutLeader = group.members.size > 0 && group.leaderId === null
  if (isWithoutLeader) return prepareRebalance(machine, group, 'it was a consumer group, and has no leader yet')
  return NOTHING
}

/** A commit proves that the member is alive, so it extends the session. */
export function onClassicCommit(machine: GroupMachine, group: ClassicGroup, memberId: string): void {
  if (!group.members.has(memberId)) return
  if (group.state === 'Stable' || group.state === 'PreparingRebalance') extendSession(machine, group, memberId)
}

/** After a change of membership, this starts a rebalance, or completes the running one if all members have joined. */
export function rebalanceOrCompleteJoin(machine: GroupMachine, group: ClassicGroup, reason: string): GroupOutcome {
  return group.canRebalance ? prepareRebalance(machine, group, reason) : completeJoinIfAllJoined(machine, group)
}

/** An initial rebalance is not completed here, because it must wait for its delay. */
export function completeJoinIfAllJoined(machine: GroupMachine, group: ClassicGroup): GroupOutcome {
  if (group.state !== 'PreparingRebalance' || !group.hasAllMembersJoined) return NOTHING
  return group.previousState === 'Empty' ? NOTHING : completeJoin(machine, group)
}

/** Called for a heartbeat, whose response then asks the member to rejoin. */
export function rebalanceForLateTopics(machine: GroupMachine, group: ClassicGroup): void {
  const topic = group.state === 'Stable' ? group.lateTopics.takeUnassigned(machine.topics, group.members) : undefined
  if (topic === undefined) return
  const { records } = prepareRebalance(machine, group, `no partition of the subscribed topic ${topic} is assigned`)
  // No member of a stable group has joined, so the rebalance cannot end at once.
  if (records.length > 0) throw new Error(`assertion: a heartbeat in ${group.groupId} wrote records`)
}

export function prepareRebalance(machine: GroupMachine, group: ClassicGroup, reason: string): GroupOutcome {
  if (group.state === 'CompletingRebalance') resetAssignments(machine, group, ErrorCode.REBALANCE_IN_PROGRESS)
  group.pendingSync.clear()
  machine.timers.cancel(syncTimer(group))
  const isInitial = group.state === 'Empty'
  group.transitionTo('PreparingRebalance', machine.now())
  machine.host.logger.info('group: rebalance', { group: group.groupId, generation: group.generationId, reason })
  if (isInitial) {
    const delayMs = machine.config.get('group.initial.rebalance.delay.ms')
    scheduleInitialJoin(machine, group, delayMs, Math.max(group.rebalanceTimeoutMs - delayMs, 0))
    return NOTHING
  }
  if (group.hasAllMembersJoined) return completeJoin(machine, group)
  scheduleJoin(machine, group)
  return NOTHING
}

function scheduleJoin(machine: GroupMachine, group: ClassicGroup, atLeastMs = 0): void {
  const delayMs = Math.max(group.rebalanceTimeoutMs, atLeastMs)
  machine.timers.schedule(joinTimer(group), delayMs, () => completeJoin(machine, group))
}

/**
 * The consumers of a new group start within moments of each other. So each new member extends the initial delay, up to
 * the rebalance timeout.
 */
function scheduleInitialJoin(machine: GroupMachine, group: ClassicGroup, delayMs: number, remainingMs: number): void {
  machine.timers.schedule(joinTimer(group), delayMs, () => {
    if (!group.newMemberAdded || remainingMs === 0) return completeJoin(machine, group)
    group.newMemberAdded = false
    const nextDelayMs = Math.min(machine.config.get('group.initial.rebalance.delay.ms'), remainingMs)
    scheduleInitialJoin(machine, group, nextDelayMs, Math.max(remainingMs - delayMs, 0))
    return NOTHING
  })
}

/** The next generation has the members that have rejoined, and all static members, because those may be restarting. */
function completeJoin(machine: GroupMachine, group: ClassicGroup): GroupOutcome {
  machine.timers.cancel(joinTimer(group))
  group.newMemberAdded = false
  for (const member of [...group.members.values()]) {
    if (member.join === null && !member.isStatic) evict(machine, group, member, 'rebalance')
  }
  if (!group.electJoinedLeader() && group.members.size > 0) {
    // Only static members remain, and none has rejoined. The group waits until one does, or their sessions expire.
    scheduleJoin(machine, group, MIN_WAIT_FOR_STATIC_MS)
    return NOTHING
  }
  group.startGeneration(machine.now())
  countMembers(machine, group)
  group.lateTopics.update(group.subscribedTopics, (name) => machine.topics.partitionCount(name) === 0)
  if (group.members.size === 0) {
    machine.host.logger.info('group: empty', { group: group.groupId, generation: group.generationId })
    return { records: [groupRecord(group)] }
  }
  for (const member of group.members.values()) {
    member.join?.send(joinResponse(group, member))
    group.park(member, null)
    member.isNew = false
    extendSession(machine, group, member.memberId)
    group.pendingSync.add(member.memberId)
  }
  const { generationId } = group
  machine.timers.schedule(syncTimer(group), group.rebalanceTimeoutMs, () => onSyncExpired(machine, group, generationId))
  return NOTHING
}

/** Only the leader gets the list of members with their metadata. */
export function joinResponse(group: ClassicGroup, member: ClassicMember): ResponseInputOf<'JoinGroup'> {
  const { memberId } = member
  return {
    errorCode: ErrorCode.NONE,
    generationId: group.generationId,
    protocolType: group.protocolType,
    protocolName: group.protocolName,
    leader: group.leaderId ?? '',
    skipAssignment: false,
    memberId,
    members: memberId === group.leaderId ? membersForLeader(group) : [],
  }
}

export function membersForLeader(group: ClassicGroup): ResponseInputOf<'JoinGroup'>['members'] {
  const protocolName = group.protocolName ?? ''
  return [...group.members.values()].map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    metadata: member.metadata(protocolName),
  }))
}

/** Answers every parked SyncGroup with the member's assignment, or with the error. */
export function respondToSyncs(machine: GroupMachine, group: ClassicGroup, errorCode: number): void {
  for (const member of group.members.values()) {
    if (member.sync === null) continue
    member.sync.send(syncResponse(group, member, errorCode))
    member.sync = null
    // The session could not expire while the request was parked, so it restarts now.
    extendSession(machine, group, member.memberId)
  }
}

export function syncResponse(
  group: ClassicGroup,
  member: ClassicMember,
  errorCode: number,
): ResponseInputOf<'SyncGroup'> {
  if (errorCode !== ErrorCode.NONE) return { errorCode, assignment: EMPTY_BYTES }
  const { protocolType, protocolName } = group
  return { errorCode, protocolType, protocolName, assignment: member.assignment }
}

export function resetAssignments(machine: GroupMachine, group: ClassicGroup, errorCode: number): void {
  for (const member of group.members.values()) member.assignment = EMPTY_BYTES
  respondToSyncs(machine, group, errorCode)
}

/** Records that the member has sent its SyncGroup. */
export function noteSync(machine: GroupMachine, group: ClassicGroup, memberId: string): void {
  group.pendingSync.delete(memberId)
  if (group.pendingSync.size === 0) machine.timers.cancel(syncTimer(group))
}

/** The caller must then start or complete a rebalance. */
export function removeMember(machine: GroupMachine, group: ClassicGroup, member: ClassicMember): void {
  // UNKNOWN_MEMBER_ID makes a client that is still alive rejoin as a new member.
  member.join?.send({
    errorCode: ErrorCode.UNKNOWN_MEMBER_ID,
    protocolName: null,
    leader: '',
    memberId: '',
    members: [],
  })
  member.sync?.send({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID, assignment: EMPTY_BYTES })
  group.park(member, null)
  member.sync = null
  group.remove(member.memberId)
  countMembers(machine, group)
  endSession(machine, group, member.memberId)
}

function evict(
  machine: GroupMachine,
  group: ClassicGroup,
  member: ClassicMember,
  timer: 'session' | 'rebalance',
): void {
  machine.evictions.onTimeout(group, member, timer)
  removeMember(machine, group, member)
}

function onSessionExpired(machine: GroupMachine, group: ClassicGroup, memberId: string): GroupOutcome {
  if (classicGroup(machine, group.groupId) !== group) return NOTHING
  if (group.pendingJoin.delete(memberId)) return completeJoinIfNobodyIsMissing(machine, group)
  const member = group.members.get(memberId)
  if (member === undefined || member.isExcusedFromHeartbeat) return NOTHING
  evict(machine, group, member, 'session')
  if (group.state !== 'PreparingRebalance') return rebalanceOrCompleteJoin(machine, group, `${memberId} was removed`)
  return completeJoinIfNobodyIsMissing(machine, group)
}

/** Unlike `completeJoinIfAllJoined`, this also completes an initial rebalance. */
function completeJoinIfNobodyIsMissing(machine: GroupMachine, group: ClassicGroup): GroupOutcome {
  return group.state === 'PreparingRebalance' && group.hasAllMembersJoined ? completeJoin(machine, group) : NOTHING
}

function onSyncExpired(machine: GroupMachine, group: ClassicGroup, generationId: number): GroupOutcome {
  if (classicGroup(machine, group.groupId) !== group || group.generationId !== generationId) return NOTHING
  if (group.state !== 'CompletingRebalance' && group.state !== 'Stable') return NOTHING
  if (group.pendingSync.size === 0) return NOTHING
  for (const memberId of [...group.pendingSync]) {
    const member = group.members.get(memberId)
    if (member !== undefined) evict(machine, group, member, 'rebalance')
  }
  return prepareRebalance(machine, group, 'members did not fetch their assignment')
}
