// The listeners that a container gets if the user names none. The broker's own default is loopback, which no published
// port reaches.

import { controllersOf } from '../../broker/config/controllers.ts'
import { actsOfListener, saslRowOfListener } from '../../broker/config/listener-configs.ts'
import { isWildcard, parsePairs } from '../../broker/network/listeners.ts'
import { isLoopback } from '../../host/ip-address.ts'
import { formatAddress } from '../../host/network.ts'
import { mayBeVoter } from './first-voters.ts'
import { DEFAULT_HTTP_LISTENER } from './health-address.ts'
import type { Settings } from './settings.ts'

const ADVERTISED = 'advertised.listeners'
const PROTOCOL_MAP = 'listener.security.protocol.map'
const WEB_PORTS = { 'milena.service.listeners': 9292, 'milena.registry.listeners': 8081 }

export interface Listener {
  /** In capitals. */
  readonly name: string
  readonly protocol: string
  readonly isController: boolean
}

const nameOf = (listener: string): string => listener.split('://')[0]!.toUpperCase()

/** Without brackets, and empty for all addresses. */
function hostOf(listener: string): string {
  const host = listener.replace(/^.*:\/\/\[?|\]?:[^:]*$/g, '')
  return isWildcard(host) ? '' : host
}

/** Nothing is validated here, because the broker does that. */
export function listenersOf(settings: Settings): (Listener & { readonly host: string })[] {
  const protocols = parsePairs(settings.get(PROTOCOL_MAP)?.toUpperCase() ?? '')
  const controllers = (settings.get('controller.listener.names') ?? 'CONTROLLER').toUpperCase().split(/\s*,\s*/)
  return settings.list('listeners').map((listener) => {
    const name = nameOf(listener)
    return {
      name,
      host: hostOf(listener),
      protocol: protocols.get(name) ?? name,
      isController: controllers.includes(name),
    }
  })
}

/** The listener at which the controllers are reached. A node that is only a broker does not open it. */
export function controllerListenerOf(settings: Settings): Listener {
  const name = settings.list('controller.listener.names')[0]?.toUpperCase() ?? 'CONTROLLER'
  const protocol = parsePairs(settings.get(PROTOCOL_MAP)?.toUpperCase() ?? '').get(name) ?? name
  return { name, protocol, isController: true }
}

/** Whether other nodes have to reach this one. */
export const isInCluster = (settings: Settings): boolean =>
  settings.role.home !== 'own log' || settings.role.isControllerOnly || mayBeVoter(settings)

export function addListeners(settings: Settings): void {
  if (!settings.has('listeners')) addKafkaListeners(settings)
  repairListenerVariables(settings)
}

export function addKafkaListeners(settings: Settings): void {
  const { role } = settings
  if (!role.isControllerOnly) addClientListeners(settings)
  if (!role.isControllerOnly && !mayBeVoter(settings)) return
  if (listenersOf(settings).some(({ isController }) => isController)) return
  const port = controllerPortOf(settings)
  settings.added['listeners'] = [
    ...settings.list('listeners'),
    `${controllerListenerOf(settings).name}://:${port}`,
  ].join()
}

/** The port at which the settings expect this controller, or else the one that all bootstrap servers have. */
function controllerPortOf(settings: Settings): number {
  const { voters = [] } = settings.firstVoters ?? {}
  const named = [...controllersOf(settings.unresolved), ...(voters === 'standalone' ? [] : voters)]
  const servers = named.filter(({ nodeId }) => nodeId === undefined)
  const own =
    named.find(({ nodeId }) => nodeId === settings.nodeId) ??
    servers.find(({ host }) => host === settings.variable('HOSTNAME')) ??
    servers.find((one) => servers.every(({ port }) => port === one.port))
  return own?.port ?? 9093
}

function addClientListeners(settings: Settings): void {
  const advertised = settings.list(ADVERTISED)
  if (advertised.length > 1 || (advertised.length === 1 && listensAsAdvertised(settings, advertised[0]!))) {
    settings.fill('listeners', advertised.map((one) => one.replace(/:\/\/.*:/, '://:')).join(','))
  } else if (mayAdvertiseLocalhost(settings)) {
    // The host reaches the first through a published port, and other containers the second by this one's host name.
    settings.fill('listeners', 'PLAINTEXT://:9092,DOCKER://:19092')
    settings.fill(ADVERTISED, 'PLAINTEXT://localhost:9092,DOCKER://:19092')
    settings.fill(PROTOCOL_MAP, 'PLAINTEXT:PLAINTEXT,DOCKER:PLAINTEXT')
  } else settings.fill('listeners', 'PLAINTEXT://:9092')
}

/** Confluent's image with ZooKeeper listens on the advertised port. With the others that port is published for 9092. */
function listensAsAdvertised(settings: Settings, listener: string): boolean {
  const isBitnami = settings.variablesLike(/^(KAFKA_CFG_|ALLOW_PLAINTEXT_LISTENER$)/).length > 0
  return nameOf(listener) !== 'PLAINTEXT' || (settings.variable('KAFKA_ZOOKEEPER_CONNECT') !== undefined && !isBitnami)
}

/** Other nodes cannot use localhost, and the clients of a Compose file for Bitnami's image expect the host name. */
function mayAdvertiseLocalhost(settings: Settings): boolean {
  const isPlanned = [ADVERTISED, PROTOCOL_MAP].some((name) => settings.has(name))
  const isOtherImage = settings.variablesLike(/^(KAFKA_CFG_|KAFKA_ZOOKEEPER_|ALLOW_PLAINTEXT_LISTENER$)/).length > 0
  return !isPlanned && !isOtherImage && !settings.hasFile && !isInCluster(settings)
}

/**
 * KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH is meant for the listener SASL_SSL. By the usual rule it would name
 * a listener SASL, and so a security setting would be lost.
 */
function repairListenerVariables(settings: Settings): void {
  for (const { name } of listenersOf(settings)) {
    const meant = `listener.name.${name.toLowerCase()}.`
    const written = meant.replace(/[_-]/g, '.')
    for (const { variable, property, value } of written === meant ? [] : settings.variables) {
      const repaired = property.replace(written, meant)
      if (repaired === property || !(actsOfListener(repaired) || saslRowOfListener(repaired))) continue
      settings.take(variable)
      settings.fill(repaired, value)
    }
  }
}

/** The listeners of the health check, the console and the schema registry. */
export function addWebListeners(settings: Settings): void {
  fillOptional(settings, 'milena.http.listeners', DEFAULT_HTTP_LISTENER)
  const ofClients = listenersOf(settings).filter(({ isController }) => !isController)
  // A broker that the user has secured or configured in a file gets no second way in that nobody has asked for.
  const isSecured =
    ofClients.some(({ protocol }) => protocol !== 'PLAINTEXT') ||
    Boolean(settings.get('authorizer.class.name')) ||
    settings.get('max.connections.per.ip') === '0' // Only the addresses of the overrides may connect.
  if (isSecured || settings.hasFile || settings.role.isBrokerOnly || settings.role.isControllerOnly) return
  // The widest address of the Kafka listeners, so that these ports reach nobody whom no Kafka listener reaches.
  const hosts = ofClients.map(({ host }) => host)
  const host = hosts.includes('') ? '' : (hosts.find((one) => !isLoopback(one)) ?? hosts[0])
  if (host === undefined) return
  for (const [property, port] of Object.entries(WEB_PORTS)) {
    fillOptional(settings, property, `http://${formatAddress({ host, port })}`)
  }
}

/** On the host's network another container may have the port. */
function fillOptional(settings: Settings, property: string, url: string): void {
  if (settings.has(property)) return
  settings.fill(property, url)
  settings.fill(`${property}.optional`, 'true')
}
