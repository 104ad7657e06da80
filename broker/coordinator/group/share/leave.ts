// Removes a member that has left a share group or has timed out. The next target assignment gives its partitions to the
// other members.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Reply } from '../../runtime/reply.ts'
import type { GroupMachine, GroupOutcome } from '../model/group-machine.ts'
import { groupNotFound } from '../model/group-not-found.ts'
import type { GroupRecord } from '../model/group-records.ts'
import { forgetMember } from '../model/member-timers.ts'
import { removalRecords, targetEpochRecord } from '../modern/common-records.ts'
import { notAMember } from '../modern/entry.ts'
import { metadataHash } from '../modern/metadata-hash.ts'
import { LEAVE_EPOCH } from '../modern/modern-group.ts'
import { type ShareHeartbeat, shareApiError } from './heartbeat-response.ts'
import { type ShareGroup, shareGroup } from './share-group.ts'
import type { ShareMember } from './share-member.ts'
import { groupEpochRecord } from './share-records.ts'

export function removeMember(machine: GroupMachine, group: ShareGroup, member: ShareMember): GroupRecord[] {
  const { groupId, groupEpoch } = group
  const names = [...group.subscriptions].filter(([name, users]) => users > 1 || !member.subscribedTopicNames.has(name))
  const hash = metadataHash(
    machine.topics,
    names.map(([name]) => name),
  )
  const records = [
    ...removalRecords('share', groupId, member.memberId),
    groupEpochRecord(groupId, groupEpoch + 1, hash),
  ]
  // The group becomes empty, so it needs no target assignment, and the next member need not wait for one.
  if (group.members.size === 1) records.push(targetEpochRecord('share', groupId, groupEpoch + 1, 0))
  return records
}

export function leaveShareGroup(
  machine: GroupMachine,
  { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
  reply: Reply<ShareHeartbeat>,
): GroupOutcome {
  const group = shareGroup(machine, groupId)
  if (group === undefined) return shareApiError(reply, groupNotFound(machine, groupId, 'share'))
  const member = group.members.get(memberId)
  if (member === undefined) return shareApiError(reply, notAMember(groupId, memberId))
  return {
    records: removeMember(machine, group, member),
    applied: () => {
      forgetMember(machine, groupId, memberId)
      const response = { errorCode: ErrorCode.NONE, errorMessage: null, memberId, memberEpoch: LEAVE_EPOCH }
      reply.send({
        response: { ...response, throttleTimeMs: 0, heartbeatIntervalMs: 0, assignment: null },
        toInitialize: [],
      })
    },
    refused: (errorCode) => reply.sendError(errorCode),
  }
}
