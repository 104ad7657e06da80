// How the partitions of a mirror are named in a fetch, and found again in its response.

import type { ResponseOf } from '../../../protocol/apis.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import type { Fetched, PartitionCopy, Route } from './partition-copy.ts'

const PARTITION_SIZE = 1024 * 1024

export interface Asked {
  readonly copy: PartitionCopy
  readonly route: Route
  readonly offset: number
}

/** null: the source has said nothing about the partition. */
export type Results = Map<Asked, Fetched | null>

export const isCurrent = ({ copy, route }: Omit<Asked, 'offset'>): boolean => copy.route === route && copy.isLeading

/** Keeps the order of the partitions, so a topic may have several entries. Java's consumer does the same. */
export function inTopics<Entry>(asked: readonly Asked[], entryOf: (one: Asked) => Entry) {
  const topics: { topic: string; topicId: string; partitions: Entry[] }[] = []
  for (const one of asked) {
    const { topic } = one.copy.partition
    if (topics.at(-1)?.topic !== topic) topics.push({ topic, topicId: one.route.topicId, partitions: [] })
    topics.at(-1)!.partitions.push(entryOf(one))
  }
  return topics
}

export function requestedPartition({ copy, route: { leaderEpoch }, offset }: Asked) {
  // During a reassignment, the metadata of Kafka 2.3 keeps an old epoch (KAFKA-9212).
  const currentLeaderEpoch = leaderEpoch === copy.fencedEpoch ? -1 : leaderEpoch
  return {
    partition: copy.partition.index,
    currentLeaderEpoch,
    fetchOffset: BigInt(offset),
    partitionMaxBytes: PARTITION_SIZE,
  }
}

/** In the order of the response. A partition that it repeats, or that was not asked for, is ignored. */
export function resultsOf(asked: Iterable<Asked>, { responses }: ResponseOf<'Fetch'>): Results {
  const isByName = responses[0]?.topicId === ZERO_UUID
  const keyOf = ({ copy: { partition }, route }: Asked) =>
    `${isByName ? partition.topic : route.topicId}/${partition.index}`
  const byKey = new Map(Array.from(asked, (one) => [keyOf(one), one]))
  const results: Results = new Map()
  for (const { topic, topicId, partitions } of responses) {
    for (const fetched of partitions) {
      const one = byKey.get(`${isByName ? topic : topicId}/${fetched.partitionIndex}`)
      if (one !== undefined && !results.has(one)) results.set(one, fetched)
    }
  }
  for (const one of byKey.values()) if (!results.has(one)) results.set(one, null)
  return results
}
