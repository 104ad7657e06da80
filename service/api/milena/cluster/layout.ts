// All partitions of the cluster, from this node's metadata. A Metadata response would leave out the topics that the
// caller may not describe, and a drain that skipped them would leave replicas on the broker.

import { automaticMoves } from '../../../../broker/api/service-port.ts'
import type { MetadataImage } from '../../../../broker/metadata/image.ts'

export function partitionsOf({ topics }: MetadataImage) {
  return [...topics.values()].flatMap(({ name: topic, partitions }) =>
    partitions.map(({ leader, replicas, isr, addingReplicas, removingReplicas }, partition) => {
      return { topic, partition, leader, replicas, isr, isMoving: addingReplicas.length + removingReplicas.length > 0 }
    }),
  )
}

/** Whether a user's reassignment is in progress. The controller's own moves do not use a user's throttles. */
export function isReassigning(image: MetadataImage): boolean {
  const automatic = automaticMoves(image.configs)
  return partitionsOf(image).some(({ topic, partition, isMoving }) => isMoving && !automatic.get(topic)?.[partition])
}
