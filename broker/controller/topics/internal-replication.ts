// The replication of the coordinators' topics. A property that the operator has set decides. Otherwise a cluster
// without etcd, which may be a single node, gives them a replica on each of up to three nodes, as it does a queue.

import { countNodes } from '../../../protocol/broker-ids.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { takesReplicas } from '../partitions/placement.ts'

/** Writes go on, and no acknowledged record is lost, when one broker fails. */
export const SAFE = { replicas: 3, minIsr: 2 }

/** How the names of a topic's properties begin. */
export type PropertyPrefix = 'offsets.topic' | 'transaction.state.log' | 'share.coordinator.state.topic'

/** The replication factor that the topic reaches once there are enough nodes (balance/growth.ts). */
export function wantedFactor(config: BrokerConfig, prefix: PropertyPrefix): number {
  const name = `${prefix}.replication.factor` as const
  return config.isGiven(name) ? config.get(name) : SAFE.replicas
}

/** The replication factor to create the topic with. Nodes that are down count, because they get their copy later. */
export function initialFactor(config: BrokerConfig, { brokers }: MetadataImage, prefix: PropertyPrefix): number {
  const nodeCount = countNodes([...brokers.values()].filter(takesReplicas).map(({ id }) => id))
  return Math.max(config.get(`${prefix}.replication.factor`), Math.min(wantedFactor(config, prefix), nodeCount))
}

export function initialMinIsr(
  config: BrokerConfig,
  image: MetadataImage,
  prefix: Exclude<PropertyPrefix, 'offsets.topic'>,
): number {
  const name = `${prefix}.min.isr` as const
  return config.isGiven(name) || initialFactor(config, image, prefix) < SAFE.replicas ? config.get(name) : SAFE.minIsr
}
