// JoinGroup for a classic group: a member asks to be in the next generation, and its response is parked until that
// begins.
//
// A dynamic member without an id first gets one (KIP-394, v4+: MEMBER_ID_REQUIRED), so that a client that times out and
// retries is not counted as a new member. A static member (KIP-345) replaces the member with its instance id; that
// causes no rebalance if the group is stable and would keep its protocol. Source:
// GroupMetadataManager.classicGroupJoin.

import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { coordinatorErrorOf } from '../../runtime/coordinator-errors.ts'
import { NEW_MEMBER_JOIN_TIMEOUT_MS } from '../model/group-config.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'
import { type ClassicGroup, classicGroup, countMembers } from './classic-group.ts'
import { ClassicMember, EMPTY_BYTES, type JoinReply, type MemberProtocol } from './classic-member.ts'
import { newMemberId } from './member-id.ts'
import {
  completeJoinIfAllJoined,
  endSession,
  extendSession,
  groupRecord,
  joinResponse,
  membersForLeader,
  prepareRebalance,
  rebalanceOrCompleteJoin,
} from './rebalance.ts'

export interface JoinRequest extends Omit<RequestOf<'JoinGroup'>, 'protocols'> {
  /** The metadata is copied out of the request, because the group keeps it. No name occurs twice. */
  readonly protocols: readonly MemberProtocol[]
  readonly clientId: string
  readonly clientHost: string
  /** From v4, a dynamic member must get a member id before it joins. */
  readonly requiresMemberId: boolean
  /** From v9, a static leader that rejoins a stable group can skip the assignment. */
  readonly canSkipAssignment: boolean
}

/**
 * Limits the member ids that are issued but not used yet, so that a client that joins in a loop cannot fill the heap.
 */
const MAX_PENDING_MEMBERS = 10_000

export function joinError(errorCode: number, memberId: string): ResponseInputOf<'JoinGroup'> {
  return { errorCode, memberId, protocolName: null, leader: '', members: [] }
}

export function refuseJoin(reply: JoinReply, errorCode: number, memberId: string): GroupOutcome {
  return reply.only(joinError(errorCode, memberId))
}

/** A new group is in the log before any client learns of it. `tombstones` delete an empty group of another type. */
export function joinNewClassic(
  machine: GroupMachine,
  tombstones: readonly GroupRecord[],
  request: JoinRequest,
  reply: JoinReply,
): GroupOutcome {
  const { groupId, memberId, protocolType, protocols } = request
  if (memberId !== '') return refuseJoin(reply, ErrorCode.UNKNOWN_MEMBER_ID, memberId)
  if (protocolType === '' || protocols.length === 0) {
    return refuseJoin(reply, ErrorCode.INCONSISTENT_GROUP_PROTOCOL, '')
  }
  const value = {
    protocolType: '',
    generation: 0,
    protocol: null,
    leader: null,
    currentStateTimestamp: BigInt(machine.now()),
    members: [],
  }
  return {
    records: [...tombstones, { kind: 'group', groupId, value }],
    applied: () => {
      const group = classicGroup(machine, groupId)
      if (group === undefined) throw new Error(`assertion: ${groupId} is not there after it was created`)
      const outcome = joinClassic(machine, group, request, reply)
      // An initial rebalance always waits for a timer, so this join cannot complete it.
      if (outcome.records.length > 0) throw new Error(`assertion: the first join of ${groupId} wrote records`)
    },
    refused: (errorCode) => reply.sendError(errorCode),
  }
}

export function joinClassic(
  machine: GroupMachine,
  group: ClassicGroup,
  request: JoinRequest,
  reply: JoinReply,
): GroupOutcome {
  const outcome = join(machine, group, request, reply)
  countMembers(machine, group)
  return outcome
}

function join(machine: GroupMachine, group: ClassicGroup, request: JoinRequest, reply: JoinReply): GroupOutcome {
  const { memberId, groupInstanceId } = request
  // A static member that rejoins without a member id is still in the group under its former id.
  const formerId = memberId === '' && groupInstanceId !== null ? group.staticMembers.get(groupInstanceId) : undefined
  if (!hasRoom(machine, group, formerId ?? memberId)) {
    // A former member loses its place if the group has filled up before it rejoins.
    group.remove(memberId)
    endSession(machine, group, memberId)
    refuseJoin(reply, ErrorCode.GROUP_MAX_SIZE_REACHED, '')
    return completeJoinIfAllJoined(machine, group)
  }
  if (!group.supportsProtocols(request.protocolType, request.protocols)) {
    return refuseJoin(reply, ErrorCode.INCONSISTENT_GROUP_PROTOCOL, memberId)
  }
  if (memberId === '') return joinAsNew(machine, group, request, reply)
  if (group.pendingJoin.has(memberId)) {
    // Only dynamic members are issued a member id before they join.
    if (request.groupInstanceId !== null) return refuseJoin(reply, ErrorCode.UNKNOWN_MEMBER_ID, memberId)
    return addMember(machine, group, memberId, request, reply)
  }
  return rejoin(machine, group, request, reply)
}

/** During a rebalance only the members that have rejoined count, so that a lowered limit drops the last to arrive. */
function hasRoom({ config }: GroupMachine, group: ClassicGroup, memberId: string): boolean {
  const groupMaxSize = config.get('group.max.size')
  const member = group.members.get(memberId)
  if (group.state === 'Empty') return true
  if (group.state === 'PreparingRebalance') {
    return (member !== undefined && member.join !== null) || group.awaitingJoinCount < groupMaxSize
  }
  return member !== undefined || group.members.size < groupMaxSize
}

function joinAsNew(machine: GroupMachine, group: ClassicGroup, request: JoinRequest, reply: JoinReply): GroupOutcome {
  const { groupInstanceId, clientId } = request
  const memberId = newMemberId(machine.host.random, groupInstanceId ?? clientId)
  if (groupInstanceId !== null) {
    const oldMemberId = group.staticMembers.get(groupInstanceId)
    const old = oldMemberId === undefined ? undefined : group.members.get(oldMemberId)
    if (old !== undefined) return replaceStaticMember(machine, group, old, memberId, request, reply)
    return addMember(machine, group, memberId, request, reply)
  }
  if (!request.requiresMemberId) return addMember(machine, group, memberId, request, reply)
  if (group.pendingJoin.size >= MAX_PENDING_MEMBERS) return refuseJoin(reply, ErrorCode.GROUP_MAX_SIZE_REACHED, '')
  group.pendingJoin.add(memberId)
  extendSession(machine, group, memberId, request.sessionTimeoutMs)
  return refuseJoin(reply, ErrorCode.MEMBER_ID_REQUIRED, memberId)
}

function addMember(
  machine: GroupMachine,
  group: ClassicGroup,
  memberId: string,
  request: JoinRequest,
  reply: JoinReply,
): GroupOutcome {
  const { groupInstanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols } = request
  const member = new ClassicMember({
    memberId,
    groupInstanceId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    sessionTimeoutMs,
    protocols,
  })
  member.isNew = true
  if (group.state === 'PreparingRebalance' && group.previousState === 'Empty') group.newMemberAdded = true
  group.add(member, request.protocolType, reply)
  extendSession(machine, group, memberId, NEW_MEMBER_JOIN_TIMEOUT_MS)
  return rebalanceOrCompleteJoin(machine, group, `${memberId} joined: ${request.reason ?? 'no reason given'}`)
}

function rejoin(machine: GroupMachine, group: ClassicGroup, request: JoinRequest, reply: JoinReply): GroupOutcome {
  const { memberId, groupInstanceId, protocols } = request
  const errorCode = group.memberError(memberId, groupInstanceId)
  const member = group.members.get(memberId)
  if (errorCode !== ErrorCode.NONE || member === undefined) return refuseJoin(reply, errorCode, memberId)
  if (group.state === 'Empty') return refuseJoin(reply, ErrorCode.UNKNOWN_MEMBER_ID, memberId)
  // An unchanged join may be a retry after a lost response. But a leader that rejoins a stable group wants to reassign.
  const isRepeat = member.matches(protocols) && !(group.state === 'Stable' && group.leaderId === memberId)
  if (isRepeat && group.state !== 'PreparingRebalance') return reply.only(joinResponse(group, member))
  updateMember(group, member, request, reply)
  return rebalanceOrCompleteJoin(machine, group, `${memberId} rejoined: ${request.reason ?? 'no reason given'}`)
}

function updateMember(group: ClassicGroup, member: ClassicMember, request: JoinRequest, reply: JoinReply): void {
  group.update(member, request.protocols)
  member.rebalanceTimeoutMs = request.rebalanceTimeoutMs
  member.sessionTimeoutMs = request.sessionTimeoutMs
  // The connection of the first, parked request has broken, so nobody will read its response.
  member.join?.send(joinError(ErrorCode.REBALANCE_IN_PROGRESS, member.memberId))
  group.park(member, reply)
}

function replaceStaticMember(
  machine: GroupMachine,
  group: ClassicGroup,
  old: ClassicMember,
  memberId: string,
  request: JoinRequest,
  reply: JoinReply,
): GroupOutcome {
  // The previous member with this instance id is fenced at once.
  old.join?.send(joinError(ErrorCode.FENCED_INSTANCE_ID, old.memberId))
  old.sync?.send({ errorCode: ErrorCode.FENCED_INSTANCE_ID, assignment: EMPTY_BYTES })
  group.park(old, null)
  old.sync = null
  endSession(machine, group, old.memberId)
  const leaderBefore = group.leaderId
  const member = group.replaceStatic(old, memberId)
  group.update(member, request.protocols)
  member.rebalanceTimeoutMs = request.rebalanceTimeoutMs
  member.sessionTimeoutMs = request.sessionTimeoutMs
  extendSession(machine, group, memberId)
  if (group.state === 'Stable' && group.selectProtocol() === group.protocolName) {
    const response = (): void => reply.send(replacedResponse(group, member, request.canSkipAssignment, leaderBefore))
    // A refusal, for example of a record that is too large, fails only this join and starts no rebalance.
    const refused = (errorCode: number): void => reply.send(joinError(coordinatorErrorOf(errorCode), ''))
    return { records: [groupRecord(group)], applied: response, refused }
  }
  group.park(member, reply)
  const reason = `instance ${request.groupInstanceId} rejoined as ${memberId}`
  // The leader may be assigning to the old member id right now.
  if (group.state !== 'PreparingRebalance') return prepareRebalance(machine, group, reason)
  return completeJoinIfAllJoined(machine, group)
}

/**
 * A static member has rejoined a stable group. Before v9 the response names another leader even to the leader (its own
 * old id), so that it does not assign. From v9 the leader gets the members, to watch their topics, and skipAssignment.
 */
function replacedResponse(
  group: ClassicGroup,
  member: ClassicMember,
  canSkipAssignment: boolean,
  leaderBefore: string | null,
): ResponseInputOf<'JoinGroup'> {
  const isLeader = group.leaderId === member.memberId
  return {
    ...joinResponse(group, member),
    leader: (canSkipAssignment ? group.leaderId : leaderBefore) ?? '',
    skipAssignment: canSkipAssignment && isLeader,
    members: canSkipAssignment && isLeader ? membersForLeader(group) : [],
  }
}
