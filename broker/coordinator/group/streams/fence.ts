// Removes a member that has left a streams group or has timed out.

import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { forgetMember } from '../model/member-timers.ts'
import { removalRecords, targetEpochRecord } from '../modern/common-records.ts'
import type { StreamsGroup } from './streams-group.ts'
import type { StreamsMember } from './streams-member.ts'
import { groupEpochRecord } from './streams-records.ts'

/** The next target assignment gives the member's tasks to the other members. */
export function fenceMember(machine: GroupMachine, group: StreamsGroup, { memberId }: StreamsMember): GroupOutcome {
  const { groupId } = group
  const groupEpoch = group.groupEpoch + 1
  const { metadataHash, validatedTopologyEpoch, assignmentConfigs } = group
  const { storedDescriptionTopologyEpoch, failedDescriptionTopologyEpoch } = group
  const epoch = { groupEpoch, metadataHash, validatedTopologyEpoch, assignmentConfigs }
  const descriptions = { storedDescriptionTopologyEpoch, failedDescriptionTopologyEpoch }
  const records = [
    ...removalRecords('streams', groupId, memberId),
    groupEpochRecord(groupId, { ...epoch, ...descriptions }),
  ]
  // The group becomes empty, so it needs no target assignment.
  if (group.members.size === 1) records.push(targetEpochRecord('streams', groupId, groupEpoch, 0))
  return { records, applied: () => forgetMember(machine, groupId, memberId) }
}
