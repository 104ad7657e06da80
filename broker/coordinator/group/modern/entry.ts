// Checks the member id, instance id and epoch of a heartbeat, and whether the group has room for the member. The error
// messages are Apache Kafka's.

import { type ApiError, apiError, isApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import type { GroupRecord } from '../model/group-records.ts'
import { forgetMember } from '../model/member-timers.ts'
import { removalRecords } from './common-records.ts'
import type { Draft } from './draft.ts'
import { type GroupKind, LEAVE_STATIC_EPOCH, type ModernGroup, type ModernMember } from './modern-group.ts'

export function notAMember(groupId: string, memberId: string): ApiError {
  return apiError(ErrorCode.UNKNOWN_MEMBER_ID, `Member ${memberId} is not a member of group ${groupId}.`)
}

/** Each group type checks first whether it accepts the previous epoch, from a member whose response was lost. */
export function fencedEpoch(kind: GroupKind, member: ModernMember, memberEpoch: number): ApiError {
  const which = memberEpoch < member.memberEpoch ? 'smaller' : 'greater'
  return apiError(
    ErrorCode.FENCED_MEMBER_EPOCH,
    `The ${kind} group member has a ${which} member epoch (${memberEpoch}) than the one known by the group ` +
      `coordinator (${member.memberEpoch}). The member must abandon all its partitions and rejoin.`,
  )
}

export function unknownInstance(instanceId: string): ApiError {
  return apiError(ErrorCode.UNKNOWN_MEMBER_ID, `Instance id ${instanceId} is unknown.`)
}

/** Returns an error if the instance id now belongs to another member id. */
export function fencedInstance(current: ModernMember, memberId: string, instanceId: string): ApiError | null {
  if (current.memberId === memberId) return null
  const words = `Static member ${memberId} with instance id ${instanceId} was fenced by member ${current.memberId}.`
  return apiError(ErrorCode.FENCED_INSTANCE_ID, words)
}

/** The error for a join while the member that has the instance id has not left. */
function unreleasedInstance(current: ModernMember, memberId: string, instanceId: string): ApiError {
  return apiError(
    ErrorCode.UNRELEASED_INSTANCE_ID,
    `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance id is ` +
      `owned by ${current.memberId} member.`,
  )
}

/** Returns an error if the group is full. A known member or instance id needs no further room. */
export function fullError(
  group: ModernGroup<ModernMember, unknown> & { readonly type: GroupKind },
  limit: number,
  memberId: string,
  instanceId: string | null,
): ApiError | null {
  if (group.members.size < limit || group.members.has(memberId)) return null
  if (instanceId !== null && group.staticMembers.has(instanceId)) return null
  const words = `The ${group.type} group has reached its maximum capacity of ${limit} members.`
  return apiError(ErrorCode.GROUP_MAX_SIZE_REACHED, words)
}

/** A static member is looked up by its instance id, and must have the given member id. */
export function findMember<M extends ModernMember>(
  group: ModernGroup<M, unknown>,
  { memberId, instanceId }: MemberIds,
): M | ApiError {
  if (instanceId === null) return group.members.get(memberId) ?? notAMember(group.groupId, memberId)
  const member = group.staticMember(instanceId)
  return member === undefined ? unknownInstance(instanceId) : (fencedInstance(member, memberId, instanceId) ?? member)
}

type MemberIds = Pick<ModernMember, 'memberId' | 'instanceId'>

interface Entry<M, Target> extends MemberIds {
  /** An epoch of 0 is accepted without a comparison with the member's. */
  readonly memberEpoch: number
  readonly isJoining: boolean
  newMember(memberId: string): M
  /** Whether the request reports only partitions or tasks that are assigned to the member. */
  claimsNoMore(member: M): boolean
  /** Whether this static member may be replaced although it has not left. */
  givesWay?(member: M): boolean
  recordsOf(member: M, target: Target): GroupRecord[]
}

export interface Entered<M> {
  /** The member before the heartbeat's fields are applied. It may not be in the group yet. */
  readonly before: M
  /** The static member that this member replaces. */
  readonly replaces: M | null
}

/** Checks the ids and the epoch of a heartbeat. A static member that joins replaces the one with its instance id. */
export function enter<M extends ModernMember, Target>(
  machine: GroupMachine,
  group: ModernGroup<M, Target> & { readonly type: GroupKind },
  draft: Draft,
  entry: Entry<M, Target>,
): Entered<M> | ApiError {
  const { memberId, memberEpoch, instanceId } = entry
  if (!entry.isJoining) {
    const before = findMember(group, entry)
    if (isApiError(before)) return before
    // The last response may have been lost, so the previous epoch is accepted too.
    const isPrevious = memberEpoch < before.memberEpoch && memberEpoch === before.previousMemberEpoch
    const isValid =
      memberEpoch === 0 || memberEpoch === before.memberEpoch || (isPrevious && entry.claimsNoMore(before))
    return isValid ? { before, replaces: null } : fencedEpoch(group.type, before, memberEpoch)
  }
  const current = instanceId === null ? undefined : group.staticMember(instanceId)
  if (current === undefined) return { before: group.members.get(memberId) ?? entry.newMember(memberId), replaces: null }
  // A member that repeats its own join after a lost response is not in conflict with itself.
  if (current.memberId !== memberId) {
    const isReleased = current.memberEpoch === LEAVE_STATIC_EPOCH || entry.givesWay?.(current)
    if (!isReleased) return unreleasedInstance(current, memberId, instanceId!)
    draft.whenApplied.push(() => forgetMember(machine, group.groupId, current.memberId))
  }
  const before = { ...current, memberId, memberEpoch: 0, previousMemberEpoch: 0 }
  draft.records.push(...removalRecords(group.type, group.groupId, current.memberId))
  draft.records.push(...entry.recordsOf(before, group.targetOf(current.memberId)))
  return { before, replaces: current }
}
