// The id of one topic and the leaders of its partitions, as the reader and the producer follow them.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { ClientError, checked, hasCode } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'

export interface TopicLeaders {
  readonly topicId: string
  /** Broker ids by partition; -1 where there is no leader. */
  readonly leaders: readonly number[]
}

/** The errors of Fetch and Produce that fresh metadata or a wait can resolve. */
const RETRIABLE: readonly number[] = [
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INCONSISTENT_TOPIC_ID,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REPLICA_NOT_AVAILABLE,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
]

export const isRetriable = (error: unknown): error is ClientError =>
  error instanceof ClientError && (error.isConnectionLoss || RETRIABLE.includes(error.errorCode))

export async function topicLeaders(
  client: KafkaClient,
  topic: string,
  { signal, createsTopic = false }: { signal?: AbortSignal | undefined; createsTopic?: boolean } = {},
): Promise<TopicLeaders> {
  const request = { topics: [{ name: topic }], allowAutoTopicCreation: createsTopic }
  const response = await client.send('Metadata', request, { signal })
  const { topicId, partitions } = checked(response.topics[0], `topic ${topic}`)
  const leaders = new Array<number>(partitions.length).fill(-1)
  for (const { partitionIndex, leaderId } of partitions) leaders[partitionIndex] = leaderId
  return { topicId, leaders }
}

/** Keeps `known` while the cluster does not respond. Rejects if the topic was deleted, even if its name is in use. */
export async function refreshedLeaders(
  client: KafkaClient,
  topic: string,
  known: TopicLeaders,
  signal?: AbortSignal,
): Promise<TopicLeaders> {
  try {
    const fresh = await topicLeaders(client, topic, { signal })
    if (fresh.topicId === known.topicId) return fresh
  } catch (error) {
    if (!isRetriable(error)) throw error
    if (!hasCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) return known
  }
  throw new ClientError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${topic} was deleted`)
}

export function checkPartition(topic: string, partition: number, partitionCount: number): void {
  if (Number.isInteger(partition) && partition >= 0 && partition < partitionCount) return
  const message = `topic ${topic} has no partition ${partition}; its last partition is ${partitionCount - 1}`
  throw new ClientError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message)
}
