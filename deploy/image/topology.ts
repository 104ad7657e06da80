// The variables of Compose files that describe a cluster by other means than a broker's properties.

import { STANDARD_AUTHORIZER } from '../../broker/config/authorizer-settings.ts'
import { namesNoCluster, signOfOtherBrokers, zooKeeperRefusal } from '../../broker/config/split-cluster.ts'
import { UsageError } from '../../cli/arguments.ts'
import type { Settings } from './settings.ts'

const ZOOKEEPER_AUTHORIZERS = ['kafka.security.authorizer.AclAuthorizer', 'kafka.security.auth.SimpleAclAuthorizer']

/** A single broker needs no ZooKeeper. Several would each become a cluster of their own, unnoticed by their clients. */
export function leaveZooKeeper(settings: Settings): void {
  const [variable] = settings.variablesLike(/^KAFKA_(CFG_)?ZOOKEEPER_CONNECT$/).filter((one) => settings.variable(one))
  for (const name of settings.variablesLike(/^KAFKA_(CFG_)?ZOOKEEPER_/)) settings.take(name)
  if (variable === undefined) return
  const isAlone = namesNoCluster(settings.unresolved)
  const sign = isAlone ? signOfOtherBrokers((name) => settings.get(name)) : null
  if (sign !== null) throw new UsageError(zooKeeperRefusal(variable, sign))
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
