// Merges and checks the properties of `milena serve`:
//
//   --listen, --data  >  --override  >  key=value  >  file  >  KAFKA_CFG_*  >  KAFKA_*  >  defaults

import { existsSync } from 'node:fs'
import { SERVERS, VOTERS } from '../broker/config/controllers.ts'
import { separateEtcdRefusal } from '../broker/config/etcd.ts'
import { checkProperties, type Properties } from '../broker/config/properties.ts'
import { isBrokerProperty, namesOfSetting } from '../broker/config/unknown-keys.ts'
import { isWildcard, parseListeners } from '../broker/network/listeners.ts'
import { type ServeCommand, UsageError } from './arguments.ts'
import { readConfigFile } from './config-file.ts'
import { type Environment, readEnvironment, type Variable } from './environment.ts'
import { ignoredVariables } from './ignored-variables.ts'
import { DEFAULT_REGISTRY, DEFAULT_SERVICE } from './option-table.ts'
import { resolvePlaceholders } from './providers.ts'

/** As in the server.properties that Kafka ships: the first member of a group does not wait 3 s for others. */
const WITHOUT_CONFIG_FILE = { 'group.initial.rebalance.delay.ms': '0' }
const ADVERTISED = 'advertised.listeners'

const DEFAULT_SERVICES: Properties = {
  'milena.service.listeners': DEFAULT_SERVICE,
  'milena.registry.listeners': DEFAULT_REGISTRY,
}
/** Whoever sets one of these decides which ports the node has, perhaps beside other nodes on this machine. */
const PLACING = ['listeners', 'milena.cores', 'process.roles', VOTERS, SERVERS]

export interface Configuration {
  readonly properties: Properties
  /** The properties before config providers have filled their placeholders. */
  readonly unresolved: Properties
  /** About the file and the environment. Broker.start logs the warnings about the properties themselves. */
  readonly warnings: readonly string[]
  /** The environment variables that name a property, without their values, which may be secrets. */
  readonly variables: readonly { readonly variable: string; readonly property: string; readonly isUsed: boolean }[]
}

/** Writes nothing. Throws UsageError. */
export function loadConfiguration(command: ServeCommand, environment: Environment): Configuration {
  const { configFile, outdated } = command
  const isReplaced = (name: string): boolean => outdated.includes(name) || Object.hasOwn(command.properties, name)
  const file = configFile === null ? { properties: {}, warnings: [] } : readConfigFile(configFile, isReplaced)
  const merged: Record<string, string> = { ...advertisedByListen(command), ...file.properties, ...command.properties }

  const { variables, warnings, mistaken } = readEnvironment(environment)
  const used = usedVariables(variables, command, merged)
  for (const { property, value } of used) merged[property] = value

  // The files that the placeholders of a separate etcd's login name may be gone already.
  const refusal = separateEtcdRefusal(merged)
  if (refusal !== null) throw new UsageError(withVariable(refusal, used))
  const resolved = resolvePlaceholders(merged, environment)
  const { errors } = checkProperties(resolved.properties, existsSync)
  if (errors.length > 0) throw new UsageError(errors.map((error) => withVariable(error, used)).join('\nmilena: '))
  const isHandled = (name: string): boolean =>
    mistaken.includes(name) ||
    variables.some(({ variable }) => variable === name) ||
    Object.values(merged).some((value) => value.includes(`:${name}}`))
  return {
    properties: { ...(configFile === null ? WITHOUT_CONFIG_FILE : {}), ...resolved.properties },
    unresolved: merged,
    warnings: [...file.warnings, ...warnings, ...ignoredVariables(environment, isHandled), ...resolved.warnings],
    variables: variables.map((one) => ({ variable: one.variable, property: one.property, isUsed: used.includes(one) })),
  }
}

/** What a Kafka has run with. It is not checked, because it may describe a quorum that Milena cannot run. */
export function loadKafkaProperties(path: string, environment: Environment): Properties {
  return resolvePlaceholders(readConfigFile(path, () => false).properties, environment).properties
}

/**
 * The properties of a single broker, with the REST API and the schema registry on loopback. A file or Kafka's variables
 * may have been written for Kafka, which opens no such ports, so they get only the listeners that they name.
 */
export function withDefaultService(command: ServeCommand, { properties, variables }: Configuration): Properties {
  const isLikeKafka = command.configFile !== null || variables.some(({ property }) => isBrokerProperty(property))
  if (isLikeKafka || PLACING.some((name) => name in properties)) return properties
  const given = Object.values(properties).join()
  const defaults = Object.entries(DEFAULT_SERVICES).map(([name, url]) =>
    name in properties || given.includes(`:${new URL(url).port}`) ? {} : optionalListener(name, url),
  )
  return Object.assign({}, properties, ...defaults)
}

/** A start must not fail because of a port that nobody has asked for. */
export const optionalListener = (name: string, url: string): Properties => ({
  [name]: url,
  [`${name}.optional`]: 'true',
})

/**
 * --listen also sets the advertised address, which tools read with DescribeConfigs. A wildcard cannot be advertised, so
 * there the address has to come from an argument or the environment.
 */
function advertisedByListen({ properties: { listeners }, outdated }: ServeCommand): Properties {
  if (listeners === undefined || !outdated.includes(ADVERTISED)) return {}
  return parseListeners('--listen', [listeners]).some(({ host }) => isWildcard(host)) ? {} : { [ADVERTISED]: listeners }
}

/** A variable yields to its setting under any name: KAFKA_LOG_RETENTION_MS also to log.retention.hours in the file. */
function usedVariables(variables: readonly Variable[], { outdated }: ServeCommand, above: Properties): Variable[] {
  return variables.filter(({ property }, index) => {
    const isFirst = variables.findIndex((other) => other.property === property) === index
    const isDropped = property !== ADVERTISED && outdated.includes(property)
    return isFirst && !isDropped && !namesOfSetting(property).some((name) => Object.hasOwn(above, name))
  })
}

function withVariable(error: string, used: readonly Variable[]): string {
  const words = error.split(/[\s:=]+/)
  const source = used.find(({ property }) => words.includes(property))
  return source === undefined
    ? error
    : `${error} (${source.property} comes from the environment variable ${source.variable})`
}
