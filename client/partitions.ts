// Names a partition, and groups and sorts lists of them as requests and listings need.

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** Unique, because the index contains no hyphen. */
export const partitionKey = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`

export function byTopic<T extends TopicPartition>(partitions: readonly T[]): [topic: string, partitions: T[]][] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)]
}

/** By code units, so that the order does not depend on a locale. */
export const compareText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0)

export const comparePartitions = (a: TopicPartition, b: TopicPartition): number =>
  compareText(a.topic, b.topic) || a.partition - b.partition
