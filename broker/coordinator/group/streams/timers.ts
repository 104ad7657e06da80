// The timers of a streams group's members. `session` fences a member that stops heartbeating, and `rebalance` one that
// does not revoke its tasks in time. Source: GroupMetadataManager of Apache Kafka.

import { NOTHING } from '../../runtime/state-machine.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { cancelMemberTimer, memberTimer } from '../model/member-timers.ts'
import { LEAVE_STATIC_EPOCH } from '../modern/modern-group.ts'
import { fenceMember } from './fence.ts'
import { streamsConfig } from './streams-config.ts'
import { type StreamsGroup, streamsGroup } from './streams-group.ts'
import { MEMBER_STATE, type StreamsMember } from './streams-member.ts'

const SESSION_EXPIRED = 'its session has expired'

/** After a load, every member gets a full session timeout to send its next heartbeat. */
export function resumeStreams(machine: GroupMachine, group: StreamsGroup): void {
  for (const member of group.members.values()) {
    extendSession(machine, group.groupId, member.memberId)
    const isAway = member.memberEpoch === LEAVE_STATIC_EPOCH
    if (member.state === MEMBER_STATE.unrevokedTasks && !isAway) awaitRevocation(machine, group.groupId, member)
  }
}

export function extendSession(machine: GroupMachine, groupId: string, memberId: string): void {
  const { sessionTimeoutMs } = streamsConfig(machine.config, groupId)
  machine.timers.schedule(memberTimer('session', groupId, memberId), sessionTimeoutMs, () =>
    fence(machine, groupId, memberId, SESSION_EXPIRED),
  )
}

/** A member has the rebalance timeout to revoke its tasks. */
export function awaitRevocation(machine: GroupMachine, groupId: string, member: StreamsMember): void {
  const { memberId, memberEpoch, rebalanceTimeoutMs } = member
  machine.timers.schedule(memberTimer('rebalance', groupId, memberId), rebalanceTimeoutMs, () => {
    // A member with another epoch has finished this revocation, or has left.
    if (streamsGroup(machine, groupId)?.members.get(memberId)?.memberEpoch !== memberEpoch) return NOTHING
    return fence(machine, groupId, memberId, `it did not leave epoch ${memberEpoch} in ${rebalanceTimeoutMs} ms`)
  })
}

export function endRevocation(machine: GroupMachine, groupId: string, memberId: string): void {
  cancelMemberTimer(machine, 'rebalance', groupId, memberId)
}

function fence(machine: GroupMachine, groupId: string, memberId: string, reason: string): GroupOutcome {
  const group = streamsGroup(machine, groupId)
  const member = group?.members.get(memberId)
  if (group === undefined || member === undefined) return NOTHING
  machine.host.logger.info('group: member fenced', { group: groupId, member: memberId, reason })
  machine.evictions.onTimeout(group, member, reason === SESSION_EXPIRED ? 'session' : 'rebalance')
  return fenceMember(machine, group, member)
}
