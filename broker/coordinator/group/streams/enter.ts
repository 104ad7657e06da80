// Finds the streams group and the member of a heartbeat, and checks its ids and epoch. A static member may replace the
// previous member with its instance id once that member has left temporarily. It may also repeat its own join.

import type { ApiError } from '../../../../protocol/api-error.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import { groupNotFound } from '../model/group-not-found.ts'
import type { Draft } from '../modern/draft.ts'
import { enter, fullError } from '../modern/entry.ts'
import type { HeartbeatRequest } from './heartbeat-response.ts'
import { StreamsGroup, streamsGroup } from './streams-group.ts'
import { newMember, type StreamsMember } from './streams-member.ts'
import { currentAssignmentRecord, memberRecord, targetRecord } from './streams-records.ts'
import { isWithin, type TaskIds, toTasks } from './tasks.ts'

export function findGroup(machine: GroupMachine, groupId: string): StreamsGroup | ApiError {
  return streamsGroup(machine, groupId) ?? groupNotFound(machine, groupId, 'streams', 'Streams group')
}

/** Returns the group to join, which may be new. A new group replaces an empty classic group with the same id. */
export function enterGroup(machine: GroupMachine, groupId: string, draft: Draft): StreamsGroup | ApiError {
  const group = machine.groups.get(groupId)
  if (group === undefined) return new StreamsGroup(groupId)
  if (group.type !== 'classic' || !group.isEmpty) return findGroup(machine, groupId)
  draft.records.push(...group.tombstones())
  draft.whenApplied.push(() => machine.forgetTimers(group))
  return new StreamsGroup(groupId)
}

export function enterMember(machine: GroupMachine, group: StreamsGroup, request: HeartbeatRequest, draft: Draft) {
  const { memberId, memberEpoch, instanceId } = request
  const isJoining = memberEpoch === 0
  const limit = machine.config.get('group.streams.max.size')
  const full = isJoining ? fullError(group, limit, memberId, instanceId) : null
  if (full !== null) return full
  return enter(machine, group, draft, {
    ...request,
    isJoining,
    newMember,
    claimsNoMore: (member) => claimsNoMore(member, request),
    recordsOf: (member, target) => [
      memberRecord(group.groupId, member),
      targetRecord(group.groupId, memberId, target),
      currentAssignmentRecord(group.groupId, member),
    ],
  })
}

function claimsNoMore({ assigned }: StreamsMember, request: HeartbeatRequest): boolean {
  const { activeTasks, standbyTasks, warmupTasks } = request
  const isHeld = (ids: readonly TaskIds[] | null, held: Parameters<typeof isWithin>[1]): boolean =>
    ids !== null && isWithin(toTasks(ids), held)
  return (
    isHeld(activeTasks, assigned.active) &&
    isHeld(standbyTasks, assigned.standby) &&
    isHeld(warmupTasks, assigned.warmup)
  )
}
