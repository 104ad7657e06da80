// The offsets of a topic's partitions at their beginning, at their end or at a time, from their leaders,
// which also move the beginning.

import { BROKER } from '../../broker/api/service-port.ts'
import type { TopicImage } from '../../broker/metadata/image.ts'
import { earliestTime } from '../../host/earliest-time.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { type QueueContext, type QueueNode, topicImage } from './context.ts'
import { type Queue, topicOf } from './definition.ts'
import { kafkaFailure } from './errors.ts'
import { expiryMsOf } from './settings.ts'

export const END = -1
export const BEGINNING = -2
const CONSUMER = -1
const TIMEOUT_MS = 5000
const DELETION_TIMEOUT_MS = 15_000

/** For all partitions, or for each by its index. */
type Time = number | ((index: number) => number)

/** By partition. For a time after a partition's last message the offset is -1. Throws ServiceError. */
export async function offsetsAt(node: QueueNode, topic: TopicImage, time: Time): Promise<number[]> {
  return (await placesAt(node, topic, time)).map(({ offset }) => offset)
}

/** As `offsetsAt`, with the timestamps of the messages that a search by time has found. */
export async function placesAt({ localClient }: QueueNode, topic: TopicImage, time: Time) {
  const places = topic.partitions.map(() => ({ offset: -1, timestamp: -1 }))
  const timeOf = typeof time === 'number' ? () => time : time
  const byLeader = Map.groupBy(topic.partitions.keys(), (index) => topic.partitions[index]!.leader)
  const requests = Array.from(byLeader, async ([leaderId, indexes]) => {
    const partitions = indexes.map((partitionIndex) => ({ partitionIndex, timestamp: BigInt(timeOf(partitionIndex)) }))
    const request = { replicaId: CONSUMER, timeoutMs: TIMEOUT_MS, topics: [{ name: topic.name, partitions }] }
    const response = await localClient.toBroker(BROKER, leaderId, 'ListOffsets', request)
    if (response === null) throw kafkaFailure('The offsets cannot be read', ErrorCode.LEADER_NOT_AVAILABLE)
    for (const { partitionIndex, errorCode, offset, timestamp } of response.topics.flatMap((one) => one.partitions)) {
      if (errorCode !== ErrorCode.NONE) throw kafkaFailure('The offsets cannot be read', errorCode)
      places[partitionIndex] = { offset: Number(offset), timestamp: Number(timestamp) }
    }
  })
  await Promise.all(requests)
  return places
}

/** Resolves to an error code once the records of the partition below `endOffset` are gone for good. */
export async function deleteBefore({ localClient }: QueueNode, name: string, index: number, endOffset: number) {
  const topics = [{ name, partitions: [{ partitionIndex: index, offset: BigInt(endOffset) }] }]
  const request = { topics, timeoutMs: DELETION_TIMEOUT_MS }
  const response = await localClient.toLeader(BROKER, name, index, 'DeleteRecords', request)
  return response?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.LEADER_NOT_AVAILABLE
}

export interface Extent {
  readonly topic: TopicImage
  readonly starts: readonly number[]
  readonly ends: readonly number[]
}

export async function extentOf(context: QueueNode, topic: TopicImage): Promise<Extent> {
  const [starts, ends] = await Promise.all([offsetsAt(context, topic, BEGINNING), offsetsAt(context, topic, END)])
  return { topic, starts, ends }
}

/** The part of a queue's log that has not expired, which may start later than the log does. */
export async function unexpiredExtentOf(context: QueueContext, queue: Queue): Promise<Extent> {
  const extent = await extentOf(context, topicImage(context, topicOf(queue)))
  const limitMs = Math.floor(earliestTime(context.services.host.clock) - expiryMsOf(queue))
  if (limitMs < queue.createdAtMs) return extent
  const found = await offsetsAt(context, extent.topic, limitMs)
  return {
    ...extent,
    starts: extent.ends.map((end, index) => (found[index]! < 0 ? end : Math.min(end, found[index]!))),
  }
}
