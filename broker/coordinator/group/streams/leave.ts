// Handles a StreamsGroupHeartbeat with epoch -1, by which a member leaves, or -2, by which a static member leaves
// temporarily.

import { isApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { withEpochZero } from '../modern/assignment.ts'
import { findMember } from '../modern/entry.ts'
import { LEAVE_STATIC_EPOCH } from '../modern/modern-group.ts'
import { responded } from '../modern/responding-group.ts'
import { findGroup } from './enter.ts'
import { fenceMember } from './fence.ts'
import { type HeartbeatReply, type HeartbeatRequest, heartbeatError, refuseHeartbeat } from './heartbeat-response.ts'
import type { StreamsGroup } from './streams-group.ts'
import type { StreamsMember } from './streams-member.ts'
import { currentAssignmentRecord } from './streams-records.ts'
import { NONE_HELD } from './tasks.ts'

export function leaveStreamsGroup(
  machine: GroupMachine,
  { groupId, memberId, memberEpoch, instanceId, shutdownApplication }: HeartbeatRequest,
  reply: HeartbeatReply,
): GroupOutcome {
  const group = findGroup(machine, groupId)
  if (isApiError(group)) return refuseHeartbeat(reply, group)
  if (shutdownApplication) group.shutdownRequestedBy ??= memberId
  const member = findMember(group, { memberId, instanceId })
  if (isApiError(member)) return refuseHeartbeat(reply, member)
  const isAway = instanceId !== null && memberEpoch === LEAVE_STATIC_EPOCH
  const outcome = isAway ? goAway(group, member) : fenceMember(machine, group, member)
  const response = { ...heartbeatError(ErrorCode.NONE).response, memberId, memberEpoch, status: [] }
  return responded(outcome, reply, { response, missingTopics: [] })
}

/** The static member keeps its tasks until its session expires. */
function goAway({ groupId }: StreamsGroup, member: StreamsMember): GroupOutcome {
  const { assigned } = member
  const away = {
    ...member,
    memberEpoch: LEAVE_STATIC_EPOCH,
    pendingRevocation: NONE_HELD,
    assigned: { ...assigned, active: withEpochZero(assigned.active) },
  }
  return { records: [currentAssignmentRecord(groupId, away)] }
}
