// A topic as clients of one listener see it: what Metadata and DescribeTopicPartitions have in common. Source:
// KRaftMetadataCache.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import { isInOnlineDirectory } from '../../../controller/decision.ts'
import { hasFault } from '../../../metadata/broker-health.ts'
import type { MetadataImage, PartitionImage, TopicImage } from '../../../metadata/image.ts'

/** Replicas that are not served: their broker is fenced, unhealthy or gone, or their log directory has failed. */
function offlineReplicas(image: MetadataImage, partition: PartitionImage): number[] {
  return partition.replicas.filter((id) => {
    const broker = image.brokers.get(id)
    return broker === undefined || broker.fenced || hasFault(broker) || !isInOnlineDirectory(broker, partition)
  })
}

export interface PartitionView {
  readonly errorCode: number
  readonly partitionIndex: number
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly replicaNodes: readonly number[]
  readonly isrNodes: readonly number[]
  readonly offlineReplicas: readonly number[]
}

/** `reportsMissingListener`: the client knows LISTENER_NOT_FOUND (Metadata v6). */
export function partitionView(
  image: MetadataImage,
  partition: PartitionImage,
  partitionIndex: number,
  listener: string,
  reportsMissingListener: boolean,
): PartitionView {
  const { leader } = partition
  const isReachable = image.brokers.endpoint(leader, listener) !== undefined
  const isAlive = image.brokers.get(leader)?.fenced === false
  const missing = isAlive && reportsMissingListener ? ErrorCode.LISTENER_NOT_FOUND : ErrorCode.LEADER_NOT_AVAILABLE
  return {
    errorCode: isReachable ? ErrorCode.NONE : missing,
    partitionIndex,
    leaderId: isReachable ? leader : -1,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: partition.replicas,
    isrNodes: partition.isr,
    offlineReplicas: offlineReplicas(image, partition),
  }
}

export function topicHead(topic: TopicImage) {
  return { errorCode: ErrorCode.NONE, name: topic.name, topicId: topic.id, isInternal: isInternalTopic(topic.name) }
}
