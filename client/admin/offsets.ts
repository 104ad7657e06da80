// The offsets of partitions, at their ends or by time, and the deletion of the records before an offset.

import type { ClientError } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { type AtLeader, type LeaderOptions, toLeaders } from '../leaders.ts'
import { byTopic, type TopicPartition } from '../partitions.ts'
import { CONTROLLER_TIMEOUT_MS } from './topics.ts'

const SPECIAL_TIMESTAMPS = { latest: -1n, earliest: -2n, 'max-timestamp': -3n } as const

/** A number is a time in milliseconds since the epoch, and selects the first record at or after it. */
export type OffsetQuery = keyof typeof SPECIAL_TIMESTAMPS | number

export interface ListedOffset extends TopicPartition {
  /** null if no record is that recent, or with an error. */
  readonly offset: bigint | null
  /** The timestamp of the record that was found by time. */
  readonly timestamp: number | null
  readonly error: ClientError | null
}

export interface OffsetRange extends TopicPartition {
  /** Both are null with an error. `end` is the offset that the next record gets. */
  readonly start: bigint | null
  readonly end: bigint | null
  readonly error: ClientError | null
}

export interface PartitionOffset extends TopicPartition {
  readonly offset: bigint
}

export interface OffsetOptions extends LeaderOptions {
  /** `latest` is then the last stable offset, and not the high watermark. */
  readonly readCommitted?: boolean | undefined
}

/** In the order of `partitions`. A partition that fails has an error, and does not fail the others. */
export async function listOffsets(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  query: OffsetQuery,
  options: OffsetOptions = {},
): Promise<ListedOffset[]> {
  const timestamp = typeof query === 'number' ? BigInt(Math.max(0, Math.floor(query))) : SPECIAL_TIMESTAMPS[query]
  // An older version takes this query for a time, and finds the first record.
  const sendOptions = { signal: options.signal, minVersion: query === 'max-timestamp' ? 7 : 0 }
  const ask = async (leaderId: number, own: TopicPartition[]) => {
    const topics = byTopic(own).map(([name, list]) => ({
      name,
      partitions: list.map(({ partition }) => ({ partitionIndex: partition, timestamp })),
    }))
    const isolationLevel = options.readCommitted ? 1 : 0
    const request = { replicaId: -1, isolationLevel, topics, timeoutMs: CONTROLLER_TIMEOUT_MS }
    return flatten((await client.toBroker(leaderId, 'ListOffsets', request, sendOptions)).topics)
  }
  return (await toLeaders(client, partitions, ask, options)).map(({ topic, partition, result, error }) => ({
    topic,
    partition,
    offset: result === null || result.offset < 0n ? null : result.offset,
    timestamp: result === null || result.timestamp < 0n ? null : Number(result.timestamp),
    error,
  }))
}

/** In the order of `partitions`. */
export async function offsetRanges(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  options: OffsetOptions = {},
): Promise<OffsetRange[]> {
  const [starts, ends] = await Promise.all([
    listOffsets(client, partitions, 'earliest', options),
    listOffsets(client, partitions, 'latest', options),
  ])
  return starts.map(({ topic, partition, offset: start, error: startError }, index) => {
    const { offset: end, error: endError } = ends[index]!
    const error = startError ?? endError
    if (start === null || end === null) return { topic, partition, start: null, end: null, error }
    // The start may have been read after the end.
    return { topic, partition, start, end: end < start ? start : end, error }
  })
}

/** As offsetRanges, but rejects with the first error. */
export async function requireRanges(client: KafkaClient, partitions: readonly TopicPartition[]) {
  return (await offsetRanges(client, partitions)).map(({ topic, partition, start, end, error }) => {
    if (error !== null) throw error
    return { topic, partition, start: start ?? 0n, end: end ?? 0n }
  })
}

/** Deletes the records before each offset; -1 stands for the end. A result's `lowWatermark` is the new start. */
export function deleteRecords(
  client: KafkaClient,
  before: readonly PartitionOffset[],
): Promise<AtLeader<{ readonly lowWatermark: bigint }>[]> {
  return toLeaders(client, before, async (leaderId, own) => {
    const topics = byTopic(own).map(([name, list]) => ({
      name,
      partitions: list.map(({ partition, offset }) => ({ partitionIndex: partition, offset })),
    }))
    const request = { topics, timeoutMs: CONTROLLER_TIMEOUT_MS }
    return flatten((await client.toBroker(leaderId, 'DeleteRecords', request)).topics)
  })
}

/** From the nesting of a response to one entry for each partition. */
export function flatten<Entry extends { readonly partitionIndex: number }>(
  topics: readonly { readonly name: string; readonly partitions: readonly Entry[] }[],
): (Entry & TopicPartition)[] {
  return topics.flatMap(({ name, partitions }) =>
    partitions.map((entry) => ({ ...entry, topic: name, partition: entry.partitionIndex })),
  )
}
