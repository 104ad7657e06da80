// The timers of members, keyed by `KIND GROUP MEMBER`. Each is explained where it is armed (KIND/timers.ts,
// classic/rebalance.ts). Clients choose group and member ids, spaces included, so the key also holds a length: group
// `a` with member `b c` shares no timer with group `a b` and member `c`.

import type { GroupMachine } from './group-machine.ts'

export type MemberTimer = 'session' | 'rebalance' | 'join' | 'sync'

const MEMBER_TIMERS: readonly MemberTimer[] = ['session', 'rebalance', 'join', 'sync']

export function memberTimer(kind: MemberTimer, groupId: string, memberId: string): string {
  return `${kind} ${groupId.length} ${groupId} ${memberId}`
}

export function cancelMemberTimer(machine: GroupMachine, kind: MemberTimer, groupId: string, memberId: string): void {
  machine.timers.cancel(memberTimer(kind, groupId, memberId))
}

/** No timer may fire for a member that has been removed. */
export function forgetMember(machine: GroupMachine, groupId: string, memberId: string): void {
  for (const kind of MEMBER_TIMERS) cancelMemberTimer(machine, kind, groupId, memberId)
}

export function forgetMembers(machine: GroupMachine, groupId: string, memberIds: Iterable<string>): void {
  for (const memberId of memberIds) forgetMember(machine, groupId, memberId)
}
