// The replication of a topic for which its creator names none. A property that the operator has set decides. Otherwise
// a topic gets a replica on each of up to three nodes, and from three replicas on a min.insync.replicas of 2.

import { countNodesOf } from '../../../protocol/broker-ids.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { brokerAnnotations } from '../../metadata/controller-annotations.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { MIN_ISR } from '../log/bootstrap.ts'
import type { ClusterState } from '../partitions/partition-change.ts'
import { takesReplicas } from '../partitions/placement.ts'

/** Writes go on, and no acknowledged record is lost, when one broker fails. */
export const SAFE = { replicas: 3, minIsr: 2 }

export const DEFAULT_FACTOR = 'default.replication.factor'

/** Nodes that are down count, because they get their copy later. */
const countNodes = ({ brokers }: MetadataImage): number => countNodesOf([...brokers.values()].filter(takesReplicas))

export function defaultFactor(config: BrokerConfig, image: MetadataImage): number {
  if (config.isGiven(DEFAULT_FACTOR)) return config.get(DEFAULT_FACTOR)
  return Math.max(1, Math.min(SAFE.replicas, countNodes(image)))
}

/** Whether no user has chosen the cluster's min.insync.replicas. A cluster stores a 1 at its first start. */
export function isMinIsrUnset({ image, config }: ClusterState): boolean {
  const { hasChosenMinIsr, hasDefaultMinIsr } = brokerAnnotations(image.configs, '')
  if (config.isGiven(MIN_ISR) || hasChosenMinIsr) return false
  const stored = config.dynamicDefaults().get(MIN_ISR)
  // Without a stored value each broker follows its own file, of which a mere controller's says nothing.
  return stored === undefined ? !config.role.isControllerOnly : stored === '1' || hasDefaultMinIsr === true
}

/** The value that a topic needs for itself if its user gives none; null if it can inherit that of the cluster. */
export function ownDefaultMinIsr(state: ClusterState, factor: number): number | null {
  if (factor === 1 || !isMinIsrUnset(state)) return null
  const isRaised = state.config.get(MIN_ISR) >= SAFE.minIsr
  if (factor >= SAFE.replicas) return isRaised ? null : SAFE.minIsr
  return isRaised || countNodesOf(state.image.brokers) >= SAFE.replicas ? 1 : null
}

/** How the names of the properties of a coordinator's topic begin. */
export type PropertyPrefix = 'offsets.topic' | 'transaction.state.log' | 'share.coordinator.state.topic'

/** The replication factor that the topic reaches once there are enough nodes (balance/growth.ts). */
export function wantedFactor(config: BrokerConfig, prefix: PropertyPrefix): number {
  const name = `${prefix}.replication.factor` as const
  return config.isGiven(name) ? config.get(name) : SAFE.replicas
}

/** The replication factor to create the topic with. On etcd, the property's default waits for three nodes. */
export function initialFactor(config: BrokerConfig, image: MetadataImage, prefix: PropertyPrefix): number {
  return Math.max(config.get(`${prefix}.replication.factor`), Math.min(wantedFactor(config, prefix), countNodes(image)))
}

export function initialMinIsr(
  config: BrokerConfig,
  image: MetadataImage,
  prefix: Exclude<PropertyPrefix, 'offsets.topic'>,
): number {
  const name = `${prefix}.min.isr` as const
  return config.isGiven(name) || initialFactor(config, image, prefix) < SAFE.replicas ? config.get(name) : SAFE.minIsr
}

/** By name, the value that a new topic would get now for each property whose default follows the number of nodes. */
export function replicationInEffect(config: BrokerConfig, image: MetadataImage): ReadonlyMap<string, number> {
  const values = new Map([[DEFAULT_FACTOR, defaultFactor(config, image)]])
  for (const prefix of ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'] as const) {
    values.set(`${prefix}.replication.factor`, initialFactor(config, image, prefix))
    if (prefix !== 'offsets.topic') values.set(`${prefix}.min.isr`, initialMinIsr(config, image, prefix))
  }
  return values
}
