// Deletes a share group's delivery state for topics, for DeleteShareGroupOffsets and DeleteGroups.

import { BROKER_PRINCIPAL } from '../../../../protocol/acl.ts'
import { type ApiError, apiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { beginDeletion, type Deletion, endDeletion } from '../../../coordinator/group/share/state-plans.ts'
import { coordinatorApiError } from '../../../coordinator/runtime/coordinator-errors.ts'
import { hasExpiringRecords, isQueueGroup } from '../../../metadata/derived-topics.ts'
import { RESOURCE } from '../../../metadata/image.ts'
import type { Services } from '../../services.ts'

const NO_TOPIC = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
const OF_QUEUE = apiError(
  ErrorCode.POLICY_VIOLATION,
  'The group belongs to a queue. Reset its offsets, or delete it with `milena queues groups delete`.',
)

/** Null `topicIds` means all. Resolves to an error code for each topic that had state, or an error for the group. */
export async function deleteShareState(
  { groups, shareState, sessionless, metadata }: Services,
  principal: string,
  groupId: string,
  topicIds: readonly string[] | null,
): Promise<{ readonly refusal: ApiError | null; readonly codes: ReadonlyMap<string, number> }> {
  // A queue's workers do not count as members, and without this state its jobs would run again. A group that its queue
  // has deleted has no configs.
  const isKept =
    principal !== BROKER_PRINCIPAL &&
    isQueueGroup(groupId) &&
    metadata.image.configs.of(RESOURCE.group, groupId).size > 0
  const refusalOf = (topic: string) => (isKept && hasExpiringRecords(topic) ? OF_QUEUE : null)
  const senderEpoch = shareState.senderEpoch(groupId)
  const { refusal, topics, groupEpoch } = await groups.run<Deletion>(
    groupId,
    (machine, reply) => beginDeletion(machine, groupId, topicIds, refusalOf, reply),
    (errorCode) => ({ refusal: coordinatorApiError(errorCode), topics: new Map(), groupEpoch: -1 }),
  )
  const codes = new Map<string, number>()
  if (refusal !== null) return { refusal, codes }
  for (const [topicId, { partitions }] of topics) {
    const responses = await Promise.all(
      [...partitions].map((partition) => shareState.delete({ groupId, topicId, partition }, groupEpoch, senderEpoch)),
    )
    await sessionless.onStateReplaced({ groupId, topicId }, [...partitions])
    // A deleted topic has no state left to delete.
    const failed = responses.find(({ errorCode }) => errorCode !== ErrorCode.NONE && errorCode !== NO_TOPIC)
    codes.set(topicId, failed?.errorCode ?? ErrorCode.NONE)
  }
  const done = [...codes].flatMap(([topicId, errorCode]) => (errorCode === ErrorCode.NONE ? [topicId] : []))
  if (done.length > 0) {
    await groups.run<number>(
      groupId,
      (machine, reply) => endDeletion(machine, groupId, done, reply),
      (errorCode) => errorCode,
    )
  }
  return { refusal: null, codes }
}
