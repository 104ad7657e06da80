// Moves a group's position. Everything before it counts as consumed, everything after it comes again, and the handles
// of the moved partitions become invalid.

import { BROKER } from '../../broker/api/service-port.ts'
import type { TopicImage } from '../../broker/metadata/image.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { invalid } from '../errors.ts'
import type { GrantedGroup, QueueGroup } from './access.ts'
import { committedOffsets } from './consumer-groups.ts'
import { type QueueContext, topicImage } from './context.ts'
import { groupLags } from './counters.ts'
import { topicOf } from './definition.ts'
import { kafkaFailure, QueueError } from './errors.ts'
import { groupState } from './inspect/delivery-state.ts'
import { extentOf, offsetsAt } from './offsets.ts'

/** Without `partition` all partitions move. An offset outside the log means its nearest end. */
export type ResetTarget =
  | { readonly partition: number | null; readonly timestamp: number }
  | { readonly partition: number | null; readonly offset: number }
  | { readonly offsetsByPartition: ReadonlyMap<number, number> }

type Position = { readonly partitionIndex: number; readonly startOffset: bigint }

const HAS_MEMBERS: ReadonlySet<number> = new Set([ErrorCode.NON_EMPTY_GROUP, ErrorCode.UNKNOWN_MEMBER_ID])

/** Where a reset would move the group in each partition, and its lag before and after. Changes nothing. */
export async function previewReset(context: QueueContext, found: GrantedGroup, target: ResetTarget) {
  const { extent, positions } = await planReset(context, found, target)
  const lags = await groupLags(context, found, extent)
  const moves = positions.map(async ({ partitionIndex: partition, startOffset }) => ({
    partition,
    // The leader's start offset, because the persisted one is an acknowledgement behind.
    offset: Math.max(extent.starts[partition]!, (await groupState(context, found, partition)).startOffset),
    newOffset: Number(startOffset),
    lag: lags[partition]!,
    newLag: extent.ends[partition]! - Number(startOffset),
  }))
  const partitions = await Promise.all(moves)
  found.caller.confirm()
  return partitions
}

async function planReset(context: QueueContext, { queue, group }: QueueGroup, target: ResetTarget) {
  await context.access.whenReady(queue, group)
  const topic = topicImage(context, topicOf(queue))
  const indexes = partitionsOf(target, topic)
  if (indexes.some((index) => index >= topic.partitions.length)) {
    throw invalid(`The queue has the partitions 0 to ${topic.partitions.length - 1}.`)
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
  const { extent, positions } = await planReset(context, { queue, group }, target)
  const move = (await committedOffsets(context, { queue, group })) === null ? moveShareGroup : moveConsumerGroup
  caller.confirm()
  const errorCode = await move(context, group.id, extent.topic, positions)
  if (HAS_MEMBERS.has(errorCode)) throw new QueueError('group-has-members')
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
