// Empties the ELR where a new setting may let the high watermark advance without the listed replicas. It cannot advance
// in a partition without a leader, so such a partition keeps its ELR.

import type { MetadataImage, TopicImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { recordMaker } from '../decision.ts'
import { type ClusterState, mayListOthers, NO_LEADER, type PartitionRef, recordsFor } from './partition-change.ts'

/** For a cluster that turns the ELR off. */
export function clearElr(image: MetadataImage): MetadataRecord[] {
  return listingOthers([...image.topics.values()]).flatMap((ref) => cleared(image, ref))
}

/**
 * For a change of min.insync.replicas of one topic, or of all if the name is empty. A partition that keeps its ELR gets
 * a new partition epoch. Its leader could otherwise add a follower, and commit by the former minimum.
 */
export function onMinIsrChange({ image, config }: ClusterState, topicName: string): MetadataRecord[] {
  const named = image.topics.byName(topicName)
  const topics = topicName === '' ? [...image.topics.values()] : named === undefined ? [] : [named]
  return listingOthers(topics).flatMap((ref) => {
    const { topic, index, partition } = ref
    if (!mayListOthers(image, partition, config.logConfigFor(topic.name))) return cleared(image, ref)
    return recordMaker(image)('PartitionChangeRecord', { topicId: topic.id, partitionId: index })
  })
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
