// Compose files that describe a cluster which Milena cannot form: one with ZooKeeper, or with several KRaft voters.

import { STANDARD_AUTHORIZER } from '../../broker/config/authorizer-settings.ts'
import { isBrokerOnly } from '../../broker/config/controllers.ts'
import { usesEtcd } from '../../broker/config/etcd.ts'
import { UsageError } from '../../cli/arguments.ts'
import type { Settings } from './settings.ts'

const USE_ETCD = 'keep the metadata in etcd, as deploy/compose/cluster.yaml does'
const REPLICATION_FACTORS = [
  'default.replication.factor',
  'offsets.topic.replication.factor',
  'transaction.state.log.replication.factor',
]
const ZOOKEEPER_AUTHORIZERS = ['kafka.security.authorizer.AclAuthorizer', 'kafka.security.auth.SimpleAclAuthorizer']

export function checkQuorum(settings: Settings): void {
  const [first, ...others] = settings.list('controller.quorum.voters')
  if (others.length === 0 || isBrokerOnly(settings.unresolved) || usesEtcd(settings.unresolved)) return
  throw new UsageError(
    `controller.quorum.voters names ${others.length + 1} voters, but Milena's own quorum has one. To survive the ` +
      `loss of any node, ${USE_ETCD}. For a new cluster with one controller, set the voters to ${first} on every ` +
      'node, and process.roles to broker,controller on that node and to broker on the others',
  )
}

/** A single broker needs no ZooKeeper. Several would each become a cluster of their own, unnoticed by their clients. */
export function leaveZooKeeper(settings: Settings): void {
  const [variable] = settings.variablesLike(/^KAFKA_(CFG_)?ZOOKEEPER_CONNECT$/).filter((one) => settings.variable(one))
  for (const name of settings.variablesLike(/^KAFKA_(CFG_)?ZOOKEEPER_/)) settings.take(name)
  if (variable === undefined) return
  const isAlone = !usesEtcd(settings.unresolved) && !isBrokerOnly(settings.unresolved)
  const sign = isAlone ? signOfOtherBrokers(settings) : null
  if (sign !== null) {
    throw new UsageError(
      `${variable} is set, and ${sign} suggests several brokers, but Milena does not use ZooKeeper. ` +
        `For a cluster, ${USE_ETCD}. If this is the only broker, remove ${variable}`,
    )
  }
  const consequence = isAlone ? ', so this broker is a cluster of its own' : ''
  settings.warn(`${variable} is ignored: Milena does not use ZooKeeper${consequence}`)
  // With this id ZooKeeper would choose one.
  for (const { variable, property, value } of settings.variables) {
    if (property === 'broker.id' && value.trim() === '-1') settings.take(variable)
  }
  if (ZOOKEEPER_AUTHORIZERS.includes(settings.get('authorizer.class.name') ?? '')) {
    settings.added['authorizer.class.name'] = STANDARD_AUTHORIZER
    settings.warn(`${STANDARD_AUTHORIZER} replaces ZooKeeper's authorizer; ACLs in ZooKeeper are not read`)
  }
}

function signOfOtherBrokers(settings: Settings): string | null {
  const name = [...REPLICATION_FACTORS, 'broker.id'].find((one) => Number(settings.get(one)) > 1)
  return name === undefined ? null : `${name}=${settings.get(name)}`
}
