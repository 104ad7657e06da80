// All partitions of the cluster, from this node's metadata. A Metadata response would leave out the topics that the
// caller may not describe, and a drain that skipped them would leave replicas on the broker.

import type { MetadataImage } from '../../../metadata/image.ts'

export function partitionsOf({ topics }: MetadataImage) {
  return [...topics.values()].flatMap(({ name: topic, partitions }) =>
    partitions.map(({ leader, replicas, isr, addingReplicas, removingReplicas }, partition) => {
      return { topic, partition, leader, replicas, isr, isMoving: addingReplicas.length + removingReplicas.length > 0 }
    }),
  )
}

export const isReassigning = (image: MetadataImage): boolean => partitionsOf(image).some(({ isMoving }) => isMoving)
