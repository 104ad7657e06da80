// Removes the members of a share group whose sessions have expired.

import { NOTHING } from '../../runtime/state-machine.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import { memberTimer } from '../model/member-timers.ts'
import { membershipConfig } from '../modern/membership-config.ts'
import { removeMember } from './leave.ts'
import { type ShareGroup, shareGroup } from './share-group.ts'

/** After a load, every member gets a full session timeout to send its next heartbeat. */
export function resumeShareGroup(machine: GroupMachine, group: ShareGroup): void {
  group.hasNewState = group.hasUnassigned
  for (const memberId of group.members.keys()) extendSession(machine, group.groupId, memberId)
}

export function extendSession(machine: GroupMachine, groupId: string, memberId: string): void {
  const { sessionTimeoutMs } = membershipConfig(machine.config, 'share', groupId)
  machine.timers.schedule(memberTimer('session', groupId, memberId), sessionTimeoutMs, () => {
    const group = shareGroup(machine, groupId)
    const member = group?.members.get(memberId)
    if (group === undefined || member === undefined) return NOTHING
    machine.host.logger.info('share group: the session of a member has expired', { group: groupId, member: memberId })
    machine.evictions.onTimeout(group, member, 'session')
    return { records: removeMember(machine, group, member), refused: () => extendSession(machine, groupId, memberId) }
  })
}
