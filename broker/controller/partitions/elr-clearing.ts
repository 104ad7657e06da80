// Empties the ELR where a new setting may let the high watermark advance without the listed replicas. A partition
// without a leader keeps its ELR, from which the next leader is elected.

import { type MetadataImage, RESOURCE, type TopicImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { MIN_ISR } from '../log/bootstrap.ts'
import { type ClusterState, mayListOthers, NO_LEADER, type PartitionRef, recordsFor } from './partition-change.ts'

/** For a cluster that turns the ELR off. */
export function clearElr(image: MetadataImage): MetadataRecord[] {
  return listingOthers([...image.topics.values()]).flatMap((ref) => cleared(image, ref))
}

/** For a change of min.insync.replicas of one topic, or of all that inherit it if the name is empty. */
export function onMinIsrChange({ image, config }: ClusterState, topicName: string): MetadataRecord[] {
  const named = image.topics.byName(topicName)
  const inherits = ({ name }: TopicImage) => !image.configs.of(RESOURCE.topic, name).has(MIN_ISR)
  const topics = topicName === '' ? [...image.topics.values()].filter(inherits) : named === undefined ? [] : [named]
  return listingOthers(topics)
    .filter(({ topic, partition }) => !mayListOthers(image, partition, config.logConfigFor(topic.name)))
    .flatMap((ref) => cleared(image, ref))
}

/** The partitions that have a leader, and list a replica outside the ISR as complete. */
function listingOthers(topics: readonly TopicImage[]): PartitionRef[] {
  return topics.flatMap((topic) =>
    topic.partitions.flatMap((partition, index) => {
      const { leader, eligibleLeaderReplicas, lastKnownElr } = partition
      const isAnyListed = eligibleLeaderReplicas.length + lastKnownElr.length > 0
      return leader !== NO_LEADER && isAnyListed ? { topic, index, partition } : []
    }),
  )
}

function cleared(image: MetadataImage, ref: PartitionRef): MetadataRecord[] {
  return recordsFor(image, ref, { ...ref.partition, eligibleLeaderReplicas: [], lastKnownElr: [] })
}
