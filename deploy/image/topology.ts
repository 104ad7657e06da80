// The settings of Compose files that describe a cluster by other means than a broker's properties.

import { STANDARD_AUTHORIZER } from '../../broker/config/authorizer-settings.ts'
import { namesNoCluster, signOfOtherBrokers, zooKeeperRefusal } from '../../broker/config/split-cluster.ts'
import { UsageError } from '../../cli/arguments.ts'
import type { ContainerFiles } from './container-files.ts'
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

const FROM_REDPANDA =
  'Set KAFKA_LISTENERS and KAFKA_ADVERTISED_LISTENERS, and mount the volume at /var/lib/milena. Several services ' +
  'form one cluster only if each also has its own KAFKA_NODE_ID and the same KAFKA_CONTROLLER_QUORUM_VOTERS, as in ' +
  'deploy/compose/cluster.yaml'

/** A file for Redpanda has all its settings in the command, so it is not enough to remove that. */
export function refuseRedpanda([first = '']: readonly string[]): void {
  if (!/^(redpanda|rpk)( |$)/.test(first)) return
  throw new UsageError(`this is Redpanda's command; replace it with variables. ${FROM_REDPANDA}`)
}

export function warnOfRedpanda(settings: Settings, files: ContainerFiles): void {
  const hasVolume = files.mounts().some(({ path }) => /^\/var\/lib\/redpanda(\/|$)/.test(path))
  if (!hasVolume || !namesNoCluster(settings.unresolved)) return
  settings.warn(`this service was written for Redpanda, and is now a cluster of its own. ${FROM_REDPANDA}`)
}
