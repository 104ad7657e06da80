// What `milena cluster` and `Cluster.start` have in common: several nodes on one machine from one set of properties.

import type { Properties } from './properties.ts'

export const DEFAULT_NODE_COUNT = 3
/** More nodes than this on one machine are more likely a typo than a plan. */
export const MAX_NODE_COUNT = 32

/** They differ from node to node, or say where the metadata is kept. */
const SET_BY_CLUSTER = [
  'node.id',
  'broker.id',
  'process.roles',
  'log.dirs',
  'log.dir',
  'metadata.log.dir',
  'controller.quorum.bootstrap.servers',
  'controller.quorum.voters',
  'milena.etcd.endpoints',
]

export const isNodeCount = (count: unknown): count is number =>
  typeof count === 'number' && Number.isInteger(count) && count >= 1 && count <= MAX_NODE_COUNT

/** The names among `properties` that the user must leave to the cluster. */
export const reservedProperties = (properties: Properties): string[] =>
  SET_BY_CLUSTER.filter((name) => Object.hasOwn(properties, name))

/** Up to three replicas of every topic, and acks=all still works with one node down. */
export function replicationDefaults(nodeCount: number): Properties {
  const replicas = String(Math.min(nodeCount, 3))
  const minInSync = nodeCount >= 3 ? '2' : '1'
  return {
    'default.replication.factor': replicas,
    'min.insync.replicas': minInSync,
    'offsets.topic.replication.factor': replicas,
    'transaction.state.log.replication.factor': replicas,
    'transaction.state.log.min.isr': minInSync,
    'share.coordinator.state.topic.replication.factor': replicas,
    'share.coordinator.state.topic.min.isr': minInSync,
  }
}
