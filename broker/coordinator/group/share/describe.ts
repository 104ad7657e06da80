// ShareGroupDescribe returns the members of a share group and their assignments.

import type { ResponseInputOf } from '../../../../protocol/apis.ts'
import type { GroupMachine } from '../model/group-machine.ts'
import { describedError, groupNotFound } from '../model/group-not-found.ts'
import { toNamedPartitions } from '../modern/assignment.ts'
import { shareGroup } from './share-group.ts'

export type DescribedShareGroup = ResponseInputOf<'ShareGroupDescribe'>['groups'][number]

export function describeShareGroup(machine: GroupMachine, groupId: string): DescribedShareGroup {
  const group = shareGroup(machine, groupId)
  if (group === undefined) {
    const { errorCode, errorMessage } = groupNotFound(machine, groupId, 'share')
    return describedError(groupId, errorCode, errorMessage)
  }
  return {
    ...group.described(),
    assignorName: 'simple',
    members: [...group.members.values()].map((member) => ({
      memberId: member.memberId,
      rackId: member.rackId,
      memberEpoch: member.memberEpoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: [...member.subscribedTopicNames].sort(),
      assignment: { topicPartitions: toNamedPartitions(machine.topics, member.assigned) },
    })),
  }
}
