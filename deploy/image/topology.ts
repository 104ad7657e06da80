// The variables of Compose files that describe a cluster by other means than a broker's properties.

import { resolve } from 'node:path'
import { STANDARD_AUTHORIZER } from '../../broker/config/authorizer-settings.ts'
import { printable } from '../../broker/config/properties.ts'
import { namesNoCluster, signOfOtherBrokers, zooKeeperRefusal } from '../../broker/config/split-cluster.ts'
import { UsageError } from '../../cli/arguments.ts'
import type { ContainerFiles } from './container-files.ts'
import type { Settings } from './settings.ts'

const ZOOKEEPER_AUTHORIZERS = ['kafka.security.authorizer.AclAuthorizer', 'kafka.security.auth.SimpleAclAuthorizer']
const INITIAL_CONTROLLERS = 'KAFKA_INITIAL_CONTROLLERS'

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

/** Bitnami's image formats a new directory for these voters. Call this when the data has its place. */
export function checkInitialControllers(settings: Settings, files: ContainerFiles): void {
  if (settings.role.home !== 'own log') return
  const ownId = Number(settings.get('node.id') ?? settings.get('broker.id') ?? 1)
  const entries = settings.variable(INITIAL_CONTROLLERS)?.match(/[^,\s]+/g) ?? []
  const other = entries.find((entry) => !entry.startsWith(`${ownId}@`))
  const directories = ['log.dirs', 'log.dir', 'metadata.log.dir'].flatMap((name) => settings.list(name))
  if (other === undefined || directories.some((path) => files.exists(`${resolve(path)}/meta.properties`))) return
  throw new UsageError(
    `${INITIAL_CONTROLLERS} names ${printable(other)}, but Milena's list of voters is static, so this node would ` +
      'become a cluster of its own: name all controllers in KAFKA_CFG_CONTROLLER_QUORUM_VOTERS, as ID@HOST:PORT',
  )
}
