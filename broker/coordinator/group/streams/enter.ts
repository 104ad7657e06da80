// Who speaks, and in which group: checks of ids and epochs. A static member may take the place of the one that ran
// under its instance id before, when that has said that it is away; and its own once more.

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

/** The group that a member may join: the one there is, or a new one, for which an empty classic one gives way. */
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
