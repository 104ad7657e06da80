// Moves a group's position. Everything before it counts as consumed, everything after it comes again, and the handles
// of the moved partitions become invalid.

import { BROKER } from '../../broker/api/local-client/local-client.ts'
import type { TopicImage } from '../../broker/metadata/image.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ApiFailure, DMS_ERROR } from '../http/failure.ts'
import type { GrantedGroup } from './access.ts'
import { committedOffsets } from './consumer-groups.ts'
import { type QueueContext, topicImage } from './context.ts'
import { type Queue, topicOf } from './definition.ts'
import { badRequest, kafkaFailure } from './errors.ts'
import { extentOf, offsetsAt } from './offsets.ts'

/** Without `partition` all partitions move. An offset outside the log means its nearest end. */
export type ResetTarget =
  | { readonly partition: number | null; readonly timestamp: number }
  | { readonly partition: number | null; readonly offset: number }
  | { readonly offsetsByPartition: ReadonlyMap<number, number> }

type Position = { readonly partitionIndex: number; readonly startOffset: bigint }

const HAS_MEMBERS: ReadonlySet<number> = new Set([ErrorCode.NON_EMPTY_GROUP, ErrorCode.UNKNOWN_MEMBER_ID])

/** Where a reset would put the group. Changes nothing. */
export async function planReset(context: QueueContext, queue: Queue, target: ResetTarget) {
  const topic = topicImage(context, topicOf(queue))
  const indexes = partitionsOf(target, topic)
  if (indexes.some((index) => index >= topic.partitions.length)) {
    throw badRequest(DMS_ERROR.invalidField, `The queue has the partitions 0 to ${topic.partitions.length - 1}.`)
  }
  // The ends are read first, so that a message which arrives during the search by time is not skipped.
  const extent = await extentOf(context, topic)
  const { starts, ends } = extent
  const byTime = 'timestamp' in target ? await offsetsAt(context, topic, target.timestamp) : []
  const wantedIn = (index: number): number => {
    if ('offsetsByPartition' in target) return target.offsetsByPartition.get(index)!
    return 'offset' in target ? target.offset : byTime[index]!
  }
  const positions = indexes.map((index) => {
    const wanted = wantedIn(index)
    const offset = wanted < 0 ? ends[index]! : Math.max(starts[index]!, Math.min(ends[index]!, wanted))
    return { partitionIndex: index, startOffset: BigInt(offset) }
  })
  return { extent, positions }
}

function partitionsOf(target: ResetTarget, topic: TopicImage): number[] {
  if ('offsetsByPartition' in target) return [...target.offsetsByPartition.keys()]
  return target.partition === null ? [...topic.partitions.keys()] : [target.partition]
}

export async function reset(context: QueueContext, { caller, queue, group }: GrantedGroup, target: ResetTarget) {
  const { extent, positions } = await planReset(context, queue, target)
  const move = (await committedOffsets(context, { queue, group })) === null ? moveShareGroup : moveConsumerGroup
  caller.confirm()
  const errorCode = await move(context, group.id, extent.topic, positions)
  if (HAS_MEMBERS.has(errorCode)) {
    throw new ApiFailure(409, DMS_ERROR.invalidField, 'Kafka consumers are members of the group. Stop them first.')
  }
  if (errorCode !== ErrorCode.NONE) throw kafkaFailure('The position cannot be changed', errorCode)
}

async function moveShareGroup(context: QueueContext, groupId: string, topic: TopicImage, partitions: Position[]) {
  const request = { groupId, topics: [{ topicName: topic.name, partitions }] }
  const response = await context.localClient.toGroupCoordinator(BROKER, groupId, 'AlterShareGroupOffsets', request)
  return firstError(response && [response, ...response.responses.flatMap((one) => one.partitions)])
}

async function moveConsumerGroup(context: QueueContext, groupId: string, topic: TopicImage, positions: Position[]) {
  const partitions = positions.map(({ partitionIndex, startOffset }) => ({
    partitionIndex,
    committedOffset: startOffset,
    committedMetadata: '',
  }))
  const topics = [{ name: topic.name, topicId: topic.id, partitions }]
  const request = { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics }
  const response = await context.localClient.toGroupCoordinator(BROKER, groupId, 'OffsetCommit', request)
  return firstError(response?.topics.flatMap((one) => one.partitions) ?? null)
}

function firstError(results: readonly { readonly errorCode: number }[] | null): number {
  if (results === null) return ErrorCode.COORDINATOR_NOT_AVAILABLE
  return results.find(({ errorCode }) => errorCode !== ErrorCode.NONE)?.errorCode ?? ErrorCode.NONE
}
