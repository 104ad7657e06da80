// Questions about assignments and brokers that growing and balancing share.

import { isHealthy } from '../../metadata/broker-health.ts'
import { brokerAnnotations } from '../../metadata/controller-annotations.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage, PartitionImage } from '../../metadata/image.ts'
import { directoryOf, isInOnlineDirectory } from '../decision.ts'
import { takesReplicas } from '../partitions/placement.ts'

export const isReassigning = ({ addingReplicas, removingReplicas }: PartitionImage): boolean =>
  addingReplicas.length > 0 || removingReplicas.length > 0

/** The replicas that the partition has once its reassignment, if any, is complete. */
export const finalReplicas = ({ replicas, removingReplicas }: PartitionImage): readonly number[] =>
  removingReplicas.length === 0 ? replicas : replicas.filter((id) => !removingReplicas.includes(id))

export const sameMembers = (left: readonly number[], right: readonly number[]): boolean =>
  left.length === right.length && left.every((id) => right.includes(id))

/** Nothing has changed that growing or balancing depends on. */
export const isSameCluster = (image: MetadataImage, before: MetadataImage | null): boolean =>
  image.topics === before?.topics && image.configs === before.configs && image.brokers === before.brokers

/** As `BROKER/DIRECTORY`, the log directory of a broker's replica; null unless that directory is offline. */
export function failedDirectoryOf(image: MetadataImage, partition: PartitionImage, brokerId: number): string | null {
  const broker = image.brokers.get(brokerId)
  if (broker === undefined || isInOnlineDirectory(broker, partition)) return null
  return `${brokerId}/${directoryOf(partition, brokerId)}`
}

/** The brokers that the controller may give replicas to. A Kafka broker could not serve reserved topics or queues. */
export function eligibleBrokers(image: MetadataImage): number[] {
  const usable = [...image.brokers.values()].filter((broker) => isMilena(broker) && takesReplicas(broker))
  return usable
    .map(({ id }) => id)
    .filter((id) => isHealthy(image, id) && brokerAnnotations(image.configs, id).isDrained !== true)
    .sort((left, right) => left - right)
}
