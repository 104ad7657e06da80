// Handles members that leave a consumer group. A static member may leave temporarily.

import { isApiError } from '../../../../protocol/api-error.ts'
import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { LeaveReply } from '../classic/leave.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { withEpochZero } from '../modern/assignment.ts'
import { fencedInstance, findMember } from '../modern/entry.ts'
import { LEAVE_STATIC_EPOCH } from '../modern/modern-group.ts'
import { responded } from '../modern/responding-group.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import { type ConsumerMember, NOTHING_ASSIGNED } from './consumer-member.ts'
import { currentAssignmentRecord } from './consumer-records.ts'
import { fenceMembers } from './fence.ts'
import { type HeartbeatReply, type HeartbeatRequest, heartbeatError, refuseHeartbeat } from './heartbeat-response.ts'

/** Handles a ConsumerGroupHeartbeat with epoch -1 or -2. */
export function leaveConsumerGroup(
  machine: GroupMachine,
  group: ConsumerGroup,
  { memberId, memberEpoch, instanceId }: HeartbeatRequest,
  reply: HeartbeatReply,
): GroupOutcome {
  const member = findMember(group, { memberId, instanceId })
  if (isApiError(member)) return refuseHeartbeat(reply, member)
  const response = { ...heartbeatError(ErrorCode.NONE), memberId: member.memberId, memberEpoch }
  const outcome =
    instanceId !== null && memberEpoch === LEAVE_STATIC_EPOCH
      ? goAway(group, member)
      : fenceMembers(machine, group, [member])
  return responded(outcome, reply, response)
}

/** The static member keeps its partitions until its session expires. */
function goAway({ groupId }: ConsumerGroup, member: ConsumerMember): GroupOutcome {
  const away = {
    ...member,
    memberEpoch: LEAVE_STATIC_EPOCH,
    pendingRevocation: NOTHING_ASSIGNED,
    assigned: withEpochZero(member.assigned),
  }
  return { records: [currentAssignmentRecord(groupId, away)] }
}

/** Handles LeaveGroup, with which classic members leave, and administrators remove members of either protocol. */
export function leaveConsumers(
  machine: GroupMachine,
  group: ConsumerGroup,
  leaving: readonly RequestOf<'LeaveGroup'>['members'][number][],
  reply: LeaveReply,
): GroupOutcome {
  const valid = new Set<ConsumerMember>()
  const members = leaving.map(({ memberId, groupInstanceId }) => {
    const member = groupInstanceId === null ? group.members.get(memberId) : group.staticMember(groupInstanceId)
    let errorCode: number = member === undefined ? ErrorCode.UNKNOWN_MEMBER_ID : ErrorCode.NONE
    if (member !== undefined && groupInstanceId !== null && memberId !== '') {
      errorCode = fencedInstance(member, memberId, groupInstanceId)?.errorCode ?? ErrorCode.NONE
    }
    if (member !== undefined && errorCode === ErrorCode.NONE) valid.add(member)
    return { memberId, groupInstanceId, errorCode }
  })
  const outcome: GroupOutcome = valid.size === 0 ? { records: [] } : fenceMembers(machine, group, [...valid])
  return responded(outcome, reply, { errorCode: ErrorCode.NONE, members })
}
