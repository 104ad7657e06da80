// AlterShareGroupOffsets (91), v0. KIP-932: resets the start offsets of an empty group. Its state is reinitialized with
// a higher epoch, which fences writes in flight.
//
// Unlike in Kafka, a request whose offsets are all START_IF_UNSET replaces no state, however late it arrives.

import { apiError } from '../../../../protocol/api-error.ts'
import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { START_IF_UNSET } from '../../../../protocol/messages/share-groups/alter-share-group-offsets.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { initializeState } from '../../../coordinator/group/share/requests.ts'
import { type Alteration, beginAlteration, stateInitialized } from '../../../coordinator/group/share/state-plans.ts'
import { coordinatorApiError } from '../../../coordinator/runtime/coordinator-errors.ts'
import { ADDS_STATE } from '../../../coordinator/runtime/coordinator-runtime.ts'
import type { TopicsImage } from '../../../metadata/image.ts'
import { handler } from '../handler.ts'
import { hasShareGroups, NO_SHARE_GROUPS } from './enabled.ts'

const UNKNOWN = 'This server does not host this topic-partition.'

/** Below the epoch of every other initialization, so the share coordinator keeps whatever state it has. */
const START_EPOCH = 0

const NO_NAME = apiError(ErrorCode.INVALID_GROUP_ID, 'The group id must not be empty.')

export const alterShareGroupOffsets = handler('AlterShareGroupOffsets', async (services, request) => {
  if (!hasShareGroups(services)) return { ...NO_SHARE_GROUPS, responses: [] }
  const { groups, shareState, sessionless, metadata } = services
  const { groupId } = request
  if (groupId === '') return { ...NO_NAME, responses: [] }
  // A snapshot: a topic created or recreated during the request is not one that the client asked for.
  const { topics: hosted } = metadata.image
  const topicOf = (name: string) => hosted.byName(name)
  const offsets = startOffsetsOf(request, hosted)
  const known = Array.from(offsets, ([topicId, partitions]) => {
    return { topicId, name: hosted.byId(topicId)!.name, partitions: [...partitions.keys()], stateEpoch: 0 }
  })
  const senderEpoch = shareState.senderEpoch(groupId)
  const { refusal, stateEpoch } = await groups.run<Alteration>(
    groupId,
    (machine, reply) => beginAlteration(machine, groupId, known, reply),
    (errorCode) => ({ refusal: coordinatorApiError(errorCode), stateEpoch: -1 }),
    ADDS_STATE,
  )
  if (refusal !== null) return { ...refusal, responses: [] }
  const isStart = request.topics.every(({ partitions }) =>
    partitions.every((one) => one.startOffset === START_IF_UNSET),
  )
  const topics = known.map((topic) => ({ ...topic, stateEpoch: isStart ? START_EPOCH : stateEpoch }))
  const resultOf = await initializeState(shareState, groupId, senderEpoch, topics, (topicId, partition) => {
    return isStart ? 0 : (offsets.get(topicId)?.get(partition) ?? -1)
  })
  const codeOf = (topicId: string, partition: number): number => {
    const errorCode = resultOf(topicId, partition)
    return isStart && errorCode === ErrorCode.FENCED_STATE_EPOCH ? ErrorCode.NONE : errorCode
  }
  const done = topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.filter((partition) => codeOf(topic.topicId, partition) === ErrorCode.NONE),
  }))
  await Promise.all(
    done.map(({ topicId, partitions }) => sessionless.onStateReplaced({ groupId, topicId }, isStart ? [] : partitions)),
  )
  // Unless the group records its state, the offsets count as unset, and whoever sets them later discards all progress.
  const recordingError = await groups.run<number>(
    groupId,
    (machine, reply) => stateInitialized(machine, groupId, topics, done, reply),
    (errorCode) => errorCode,
  )
  const responses = request.topics.map(({ topicName, partitions }) => {
    const topic = topicOf(topicName)
    return {
      topicName,
      topicId: topic?.id ?? ZERO_UUID,
      partitions: partitions.map(({ partitionIndex }) => {
        const isThere = topic?.partitions[partitionIndex] !== undefined
        const errorCode =
          topic === undefined || !isThere
            ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            : codeOf(topic.id, partitionIndex) || recordingError
        return { partitionIndex, errorCode, errorMessage: isThere ? null : UNKNOWN }
      }),
    }
  })
  return { errorCode: ErrorCode.NONE, errorMessage: null, responses }
})

/** By topic id and partition, for the partitions that exist. If a partition is named twice, the last entry wins. */
function startOffsetsOf({ topics }: RequestOf<'AlterShareGroupOffsets'>, hosted: TopicsImage) {
  const offsets = new Map<string, Map<number, number>>()
  for (const { topicName, partitions } of topics) {
    const topic = hosted.byName(topicName)
    for (const { partitionIndex, startOffset } of partitions) {
      if (topic?.partitions[partitionIndex] === undefined) continue
      const ofTopic = offsets.get(topic.id) ?? new Map<number, number>()
      offsets.set(topic.id, ofTopic.set(partitionIndex, Number(startOffset)))
    }
  }
  return offsets
}
