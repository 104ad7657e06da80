// What a node does in its cluster, and where the cluster's metadata is. This is the only place that derives either
// from the settings. A running node has the result as `config.role`.

import { splitList } from './config-row.ts'

type Texts = Readonly<Record<string, string>>

/**
 * - `own log`: on this node's disk. The node is the only controller.
 * - `controllers`: with other nodes, which are Kafka's controllers or one of Milena's.
 * - `voters`: in the etcd that several of the cluster's nodes run.
 * - `etcd`: in an etcd that other processes run. An instance's broker reaches the voters' etcd in this way.
 */
export type MetadataHome = 'own log' | 'controllers' | 'voters' | 'etcd'

export interface NodeRole {
  readonly home: MetadataHome
  readonly isBrokerOnly: boolean
  readonly isControllerOnly: boolean
  /** Whether this node is a controller among voters. It runs an etcd member while their list has it. */
  readonly isVoter: boolean
  /** Whether the metadata is in etcd, which the voters run. */
  readonly isOnEtcd: boolean
  /** Whether a node has started this broker for one of its cores. */
  readonly isFurtherCore: boolean
  /** Whether this is a broker of a dedicated instance. Only the service gives a broker an operator's listener. */
  readonly isInstanceBroker: boolean
}

/** A single bootstrap server leaves the role open. The start then decides it, and sets this (start/check.ts). */
export const JOINS_VOTERS = 'milena.joins.voters'

/** The entries of a property that is a list. */
export const entriesOf = (properties: Texts, name: string): string[] =>
  splitList(properties[name] ?? '').filter((entry) => entry !== '')

/** The properties need not have been checked. */
export function roleOf(properties: Texts): NodeRole {
  const roles = entriesOf(properties, 'process.roles')
  const isBrokerOnly = roles.length > 0 && !roles.includes('controller')
  const home = homeOf(properties, isBrokerOnly)
  return {
    home,
    isBrokerOnly,
    isControllerOnly: roles.join() === 'controller',
    isVoter: home === 'voters',
    isOnEtcd: home === 'voters' || home === 'etcd',
    isFurtherCore: properties['milena.core.role'] !== undefined,
    isInstanceBroker: properties['milena.operator.listener'] !== undefined,
  }
}

function homeOf(properties: Texts, isBrokerOnly: boolean): MetadataHome {
  if (entriesOf(properties, 'milena.etcd.endpoints').length > 0) return 'etcd'
  if (isBrokerOnly) return 'controllers'
  const voterCount = entriesOf(properties, 'controller.quorum.voters').length
  if (voterCount > 0) return voterCount > 1 ? 'voters' : 'own log'
  const namesSeveral = entriesOf(properties, 'controller.quorum.bootstrap.servers').length > 1
  return namesSeveral || properties[JOINS_VOTERS] === 'true' ? 'voters' : 'own log'
}

/** The settings of a node that is only a broker are the same for Kafka's controllers and for Milena's voters. */
export const followingVoters = (role: NodeRole): NodeRole =>
  role.isOnEtcd ? role : { ...role, home: 'voters', isOnEtcd: true }
