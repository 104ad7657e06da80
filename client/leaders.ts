// Sends one request to each leader of a set of partitions, and follows the leaders that move meanwhile.

import { ErrorCode } from '../protocol/error-codes.ts'
import { ClientError, type Coded, responseError } from './errors.ts'
import type { KafkaClient } from './kafka-client.ts'
import { byTopic, partitionKey, type TopicPartition } from './partitions.ts'
import { Retries } from './retries.ts'

/** A partition's result, or why it has none. */
export type AtLeader<Result> = TopicPartition &
  ({ readonly result: Result; readonly error: null } | { readonly result: null; readonly error: ClientError })

export interface LeaderOptions {
  /** Short by default, because one offline partition delays the results of all others. */
  readonly retryForMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

const DEFAULT_RETRY_MS = 2000

const LEADER_ERRORS: readonly number[] = [
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE,
  ErrorCode.KAFKA_STORAGE_ERROR,
  // From a broker that the metadata names as the leader, this means that it has not seen the new topic yet.
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
]

/** `send` must be idempotent. The results are in the order of `partitions`, which must be distinct. */
export async function toLeaders<Partition extends TopicPartition, Result extends TopicPartition & Coded>(
  client: KafkaClient,
  partitions: readonly Partition[],
  send: (leaderId: number, partitions: Partition[]) => Promise<Result[]>,
  { retryForMs = DEFAULT_RETRY_MS, signal }: LeaderOptions = {},
): Promise<AtLeader<Result>[]> {
  const outcomes = new Map<string, Result | ClientError>()
  const retries = new Retries(client.host, retryForMs)
  for (let pending = partitions; pending.length > 0;) {
    const retriable = new Set<string>()
    const record = (partition: TopicPartition, outcome: Result | ClientError, isRetriable: boolean) => {
      outcomes.set(partitionKey(partition), outcome)
      if (isRetriable) retriable.add(partitionKey(partition))
    }
    const leaders = await findLeaders(client, pending, signal)
    const byLeader = Map.groupBy(pending, (partition) => leaders(partition))
    const sent = [...byLeader].map(async ([leader, own]) => {
      try {
        if (leader instanceof ClientError) throw leader
        for (const result of await send(leader, own)) {
          const outcome = result.errorCode === ErrorCode.NONE ? result : responseError(result, subjectOf(result))
          record(result, outcome, LEADER_ERRORS.includes(result.errorCode))
        }
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        const isRetriable = error.isConnectionLoss || error.errorCode === ErrorCode.LEADER_NOT_AVAILABLE
        for (const partition of own) record(partition, error, isRetriable)
      }
    })
    await Promise.all(sent)
    pending = pending.filter((partition) => retriable.has(partitionKey(partition)))
    if (pending.length > 0 && !(await retries.wait(signal))) break
  }
  return partitions.map(({ topic, partition }) => {
    const own = { topic, partition }
    const outcome = outcomes.get(partitionKey(own)) ?? responseError({ errorCode: -1 }, subjectOf(own))
    return outcome instanceof ClientError
      ? { ...own, result: null, error: outcome }
      : { ...own, result: outcome, error: null }
  })
}

export const subjectOf = ({ topic, partition }: TopicPartition): string => `partition ${partition} of topic ${topic}`

async function findLeaders(client: KafkaClient, partitions: readonly TopicPartition[], signal?: AbortSignal) {
  const topics = byTopic(partitions).map(([name]) => ({ name }))
  const metadata = await client.send('Metadata', { topics, allowAutoTopicCreation: false }, { signal })
  const topicErrors = new Map(metadata.topics.map(({ name, errorCode }) => [name, errorCode]))
  const leaders = new Map<string, number>()
  for (const { name, partitions } of metadata.topics) {
    for (const { partitionIndex, leaderId } of partitions) {
      leaders.set(partitionKey({ topic: name ?? '', partition: partitionIndex }), leaderId)
    }
  }
  return (partition: TopicPartition): number | ClientError => {
    const leader = leaders.get(partitionKey(partition))
    if (leader !== undefined && leader >= 0) return leader
    const missing = topicErrors.get(partition.topic) || ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const errorCode = leader === undefined ? missing : ErrorCode.LEADER_NOT_AVAILABLE
    return responseError({ errorCode }, subjectOf(partition))
  }
}
