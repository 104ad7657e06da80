// The timers of a consumer group's members. `session` fences a member that stops heartbeating, and `rebalance` one that
// does not revoke its partitions in time. For classic protocol members, `join` fences one that does not rejoin when
// asked, and `sync` one that does not fetch its assignment. Source: GroupMetadataManager.

import { NOTHING } from '../../runtime/state-machine.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { cancelMemberTimer, type MemberTimer, memberTimer } from '../model/member-timers.ts'
import { membershipConfig } from '../modern/membership-config.ts'
import { LEAVE_STATIC_EPOCH } from '../modern/modern-group.ts'
import { type ConsumerGroup, consumerGroup } from './consumer-group.ts'
import { type ConsumerMember, MEMBER_STATE } from './consumer-member.ts'
import { fenceMembers } from './fence.ts'

const SESSION_EXPIRED = 'its session has expired'

/** After a load, every member gets a full session timeout to send its next heartbeat. */
export function resumeConsumers(machine: GroupMachine, group: ConsumerGroup): void {
  for (const member of group.members.values()) {
    extendSession(machine, group.groupId, member)
    const isAway = member.memberEpoch === LEAVE_STATIC_EPOCH
    if (member.state === MEMBER_STATE.unrevokedPartitions && !isAway) awaitRevocation(machine, group.groupId, member)
  }
}

export function extendSession(machine: GroupMachine, groupId: string, { memberId, classic }: ConsumerMember): void {
  const timeoutMs = classic?.sessionTimeoutMs ?? membershipConfig(machine.config, 'consumer', groupId).sessionTimeoutMs
  fenceAfter(machine, 'session', groupId, memberId, timeoutMs, SESSION_EXPIRED)
}

/** A member has the rebalance timeout to revoke its partitions. */
export function awaitRevocation(machine: GroupMachine, groupId: string, member: ConsumerMember): void {
  const { memberId, memberEpoch, rebalanceTimeoutMs } = member
  machine.timers.schedule(memberTimer('rebalance', groupId, memberId), rebalanceTimeoutMs, () => {
    // A member with another epoch has finished this revocation, or has left.
    if (consumerGroup(machine, groupId)?.members.get(memberId)?.memberEpoch !== memberEpoch) return NOTHING
    return fence(machine, groupId, memberId, `it did not leave epoch ${memberEpoch} in ${rebalanceTimeoutMs} ms`)
  })
}

export function endRevocation(machine: GroupMachine, groupId: string, memberId: string): void {
  cancelMemberTimer(machine, 'rebalance', groupId, memberId)
}

/** Every heartbeat asks a classic member to rejoin; the timeout starts with the first. */
export function awaitJoin(machine: GroupMachine, group: ConsumerGroup, member: ConsumerMember): void {
  const { memberId, rebalanceTimeoutMs } = member
  if (group.awaitedJoins.has(memberId)) return
  group.awaitedJoins.add(memberId)
  fenceAfter(machine, 'join', group.groupId, memberId, rebalanceTimeoutMs, 'it did not join in time')
}

export function endJoin(machine: GroupMachine, group: ConsumerGroup, memberId: string): void {
  group.awaitedJoins.delete(memberId)
  cancelMemberTimer(machine, 'join', group.groupId, memberId)
}

export function awaitSync(machine: GroupMachine, groupId: string, memberId: string, timeoutMs: number): void {
  fenceAfter(machine, 'sync', groupId, memberId, timeoutMs, 'it did not fetch its assignment in time')
}

export function endSync(machine: GroupMachine, groupId: string, memberId: string): void {
  cancelMemberTimer(machine, 'sync', groupId, memberId)
}

function fenceAfter(
  machine: GroupMachine,
  kind: MemberTimer,
  groupId: string,
  memberId: string,
  delayMs: number,
  reason: string,
): void {
  machine.timers.schedule(memberTimer(kind, groupId, memberId), delayMs, () =>
    fence(machine, groupId, memberId, reason),
  )
}

function fence(machine: GroupMachine, groupId: string, memberId: string, reason: string): GroupOutcome {
  const group = consumerGroup(machine, groupId)
  const member = group?.members.get(memberId)
  if (group === undefined || member === undefined) return NOTHING
  machine.host.logger.info('group: member fenced', { group: groupId, member: memberId, reason })
  machine.evictions.onTimeout(group, member, reason === SESSION_EXPIRED ? 'session' : 'rebalance')
  return fenceMembers(machine, group, [member])
}
