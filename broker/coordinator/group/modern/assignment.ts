// A member's partitions by topic id, as the records of consumer and share groups store them.

import type { TopicLookup } from '../model/topic-lookup.ts'

export type Partitions = ReadonlySet<number>
/** Partitions by topic id. A topic without partitions has no entry. */
export type Assignment = ReadonlyMap<string, Partitions>

export const NO_PARTITIONS: Assignment = new Map()

export interface TopicPartitions {
  readonly topicId: string
  readonly partitions: readonly number[]
}

export function toAssignment(topics: readonly TopicPartitions[]): Assignment {
  return new Map(topics.map(({ topicId, partitions }) => [topicId, new Set(partitions)]))
}

/** An Assignment, or a map that also has an epoch for each partition. */
type ByTopic = ReadonlyMap<string, { keys(): Iterable<number> }>

/** Each topic's partitions are sorted in ascending order. */
export function toTopicPartitions(assignment: ByTopic): { topicId: string; partitions: number[] }[] {
  return [...assignment].map(([topicId, partitions]) => {
    return { topicId, partitions: [...partitions.keys()].sort((a, b) => a - b) }
  })
}

/** Adds the topic names for a Describe response. Deleted topics are left out. */
export function toNamedPartitions(topics: TopicLookup, assignment: ByTopic) {
  return toTopicPartitions(assignment).flatMap(({ topicId, partitions }) => {
    const topicName = topics.nameOf(topicId)
    return topicName === undefined ? [] : [{ topicId, topicName, partitions }]
  })
}

/**
 * Resets the assignment epochs of a static member that leaves temporarily. Its replacement starts at member epoch 0,
 * and must be able to commit these partitions or tasks.
 */
export function withEpochZero(
  held: ReadonlyMap<string, ReadonlyMap<number, number>>,
): Map<string, ReadonlyMap<number, number>> {
  return new Map([...held].map(([id, epochs]) => [id, new Map([...epochs.keys()].map((one) => [one, 0]))]))
}
