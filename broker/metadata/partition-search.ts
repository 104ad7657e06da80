// Finds partitions in the metadata. Images share the topics that have not changed, so a repeated search has to look
// only at the others.

import type { BrokerImage, MetadataImage, PartitionImage, TopicImage, TopicsImage } from './image.ts'

export interface PartitionRef {
  readonly topic: TopicImage
  readonly index: number
  readonly partition: PartitionImage
}

type Matches = (partition: PartitionImage) => boolean

/** Looks at every partition, but allocates only for the matches. For an event, and not for periodic work. */
export function partitionsWhere(topics: Iterable<TopicImage>, matches: Matches): PartitionRef[] {
  const found: PartitionRef[] = []
  for (const topic of topics) {
    const { partitions } = topic
    for (let index = 0; index < partitions.length; index++) {
      const partition = partitions[index]!
      if (matches(partition)) found.push({ topic, index, partition })
    }
  }
  return found
}

const NONE: readonly PartitionRef[] = []

/** A search that remembers its results for each topic. `matches` must depend on nothing but the partition. */
export function partitionIndex(matches: Matches): (image: Pick<MetadataImage, 'topics'>) => readonly PartitionRef[] {
  const known = new WeakMap<TopicImage | TopicsImage, readonly PartitionRef[]>()
  const remember = (key: TopicImage | TopicsImage, found: readonly PartitionRef[]) => {
    known.set(key, found.length === 0 ? NONE : found)
    return found
  }
  const inTopic = (topic: TopicImage) => known.get(topic) ?? remember(topic, partitionsWhere([topic], matches))
  return ({ topics }) => known.get(topics) ?? remember(topics, [...topics.values()].flatMap(inTopic))
}

export const leaderlessPartitions = partitionIndex(({ leader }) => leader < 0)

export const underReplicatedPartitions = partitionIndex(({ isr, replicas }) => isr.length < replicas.length)

const ledIndexes = new WeakMap<BrokerImage, typeof leaderlessPartitions>()

export function partitionsLedBy(image: MetadataImage, broker: BrokerImage): readonly PartitionRef[] {
  const index = ledIndexes.get(broker) ?? partitionIndex(({ leader }) => leader === broker.id)
  ledIndexes.set(broker, index)
  return index(image)
}
