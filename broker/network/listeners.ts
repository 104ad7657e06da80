// The properties `listeners`, `advertised.listeners` and `controller.listener.names`: where the broker listens, and
// which addresses it advertises to clients.
//
//   listeners=INSIDE://:9092,OUTSIDE://:9094,CONTROLLER://:9093           NAME://HOST:PORT, comma-separated
//   advertised.listeners=INSIDE://kafka-0:9092,OUTSIDE://example.com:9094
//
// A client is given the addresses of the listener that it connected to. Source: KafkaConfig, ListenerInfo.

import { type Address, canonicalAddress, type Network, NetworkError } from '../../host/network.ts'
import { isSecurityProtocol, SECURITY_PROTOCOLS, type SecurityProtocol } from './security-protocol.ts'

export interface ListenerAddress extends Address {
  /** In capitals, e.g. PLAINTEXT. */
  readonly name: string
}

export interface OpenListener {
  /** The address that is bound. */
  readonly address: ListenerAddress
  /** The address given to clients; null if advertised.listeners omits this listener. */
  readonly advertised: ListenerAddress | null
}

/** An invalid listener setting. The message is one line and says how to correct it. */
export class ListenerError extends Error {}

/** As in Kafka, an IPv6 address may have a zone, and its brackets are optional. */
const LISTENER =
  /^([^:/\s]+):\/\/(\[[0-9a-fA-F:.]+(?:%[\w.-]+)?\]|[\w.-]*|[0-9a-fA-F]*:[0-9a-fA-F.]*:[0-9a-fA-F:.]*):(\d+)$/
const MAX_PORT = 65_535
const PROTOCOL_MAP = 'listener.security.protocol.map'

export const isWildcard = (host: string): boolean => host === '0.0.0.0' || canonicalAddress(host) === '::'

export function parseListeners(property: string, parts: readonly string[]): ListenerAddress[] {
  const names = new Set<string>()
  return parts.map((part) => {
    const match = LISTENER.exec(part)
    const [, name = '', host = '', port = ''] = match ?? []
    if (match === null || Number(port) > MAX_PORT) {
      throw new ListenerError(`${property}: '${part}' is not NAME://HOST:PORT, as in PLAINTEXT://127.0.0.1:9092`)
    }
    const normal = name.toUpperCase()
    if (names.has(normal)) throw new ListenerError(`${property} names ${normal} twice; give each listener its own name`)
    names.add(normal)
    return { name: normal, host: host.replace(/^\[|\]$/g, ''), port: Number(port) }
  })
}

export interface PlannedListener {
  readonly listen: ListenerAddress
  /** Port 0 stands for the bound port, and an empty host for the machine's name. null: not advertised. */
  readonly advertise: ListenerAddress | null
  readonly protocol: SecurityProtocol
}

export interface ListenerPlan {
  /** At least one is advertised, unless the node is only a controller. */
  readonly clients: readonly PlannedListener[]
  /** Where nodes and tools reach the controller, in the order of controller.listener.names. Nodes use the first. */
  readonly controllers: readonly PlannedListener[]
}

/**
 * Plans the client listeners and the controller listeners, if any. A broker and a controller in one process need
 * no listener between them. If `advertised` is empty, the bound addresses are advertised. `securityProtocols` is
 * listener.security.protocol.map.
 */
export function planListeners(
  listeners: readonly string[],
  advertised: readonly string[],
  controllerNames: readonly string[],
  securityProtocols: ReadonlyMap<string, string>,
): ListenerPlan {
  const isClient = ({ name }: ListenerAddress): boolean => !controllerNames.includes(name)
  const all = parseListeners('listeners', listeners)
  checkPorts(all)
  const advertisedAll = advertised.length === 0 ? all : parseListeners('advertised.listeners', advertised)
  const advertiseOf = ({ name }: ListenerAddress) => advertisedAll.find((one) => one.name === name) ?? null
  const clients = all.filter(isClient)
  if (clients.length === 0) throw new ListenerError('listeners has no listener for clients; add PLAINTEXT://HOST:PORT')
  const planned = clients.map((listen) => ({
    listen,
    advertise: advertiseOf(listen),
    protocol: protocolOf(listen.name, securityProtocols),
  }))
  const known = clients.map(({ name }) => name).join(', ')
  for (const { name, host, port } of advertisedAll.filter(isClient)) {
    if (!clients.some((one) => one.name === name)) {
      throw new ListenerError(`advertised.listeners names ${name}, which listeners lacks; it has ${known}`)
    }
    if (isWildcard(host)) {
      const setting = `advertised.listeners=${name}://HOST:${port}`
      throw new ListenerError(`clients cannot connect to '${host}': set ${setting}, with a host that they can reach`)
    }
  }
  const first = clients.map(advertiseOf).find((one) => one !== null)
  if (first === undefined) throw new ListenerError(`advertised.listeners names no listener for clients; add ${known}`)
  const own = controllerListenersOf(all, controllerNames)
  const inUse = planned.map(({ protocol }) => protocol)
  return { clients: planned, controllers: planControllers(own, advertisedAll, first.host, securityProtocols, inUse) }
}

/** The plan of a node that is only a controller. It opens none of the listeners for clients that it may name. */
export function planControllerOnly(
  listeners: readonly string[],
  advertised: readonly string[],
  controllerNames: readonly string[],
  securityProtocols: ReadonlyMap<string, string>,
  isMapGiven: boolean,
): ListenerPlan {
  const all = parseListeners('listeners', listeners)
  const own = controllerListenersOf(all, controllerNames)
  if (own.length === 0) return { clients: [], controllers: [] }
  checkPorts(own)
  const advertisedAll = parseListeners('advertised.listeners', advertised)
  const others = all.filter((one) => !own.includes(one)).map(({ name }) => protocolOf(name, securityProtocols))
  // Without other listeners, only the map shows whether the cluster is meant to be secured.
  const inUse = others.length === 0 && isMapGiven ? [...securityProtocols.values()] : others
  return { clients: [], controllers: planControllers(own, advertisedAll, '', securityProtocols, inUse) }
}

const controllerListenersOf = (all: readonly ListenerAddress[], controllerNames: readonly string[]) =>
  [...new Set(controllerNames)].flatMap((wanted) => all.filter(({ name }) => name === wanted))

/** A listener without a usable host is advertised under `defaultHost`. `inUse` has the other listeners' protocols. */
function planControllers(
  listeners: readonly ListenerAddress[],
  advertised: readonly ListenerAddress[],
  defaultHost: string,
  securityProtocols: ReadonlyMap<string, string>,
  inUse: readonly string[],
): PlannedListener[] {
  const ofControllers = listeners.flatMap(({ name }) => namedProtocolOf(name, securityProtocols) ?? [])
  return listeners.map((listen) => {
    const named = advertised.find(({ name }) => name === listen.name) ?? listen
    const advertise = named.host === '' || isWildcard(named.host) ? { ...named, host: defaultHost } : named
    const protocol = controllerProtocolOf(listen.name, securityProtocols, [...inUse, ...ofControllers])
    return { listen, advertise, protocol }
  })
}

/** Two listeners may share a port only on different hosts. */
function checkPorts(listeners: readonly ListenerAddress[]): void {
  for (const [index, { name, host, port }] of listeners.entries()) {
    const overlaps = (other: Address) =>
      [host, other.host].some((one) => one === '' || isWildcard(one)) || other.host === host
    const earlier = listeners.slice(0, index).find((other) => port !== 0 && other.port === port && overlaps(other))
    if (earlier === undefined) continue
    throw new ListenerError(`listeners: ${earlier.name} and ${name} both use port ${port}; give each its own port`)
  }
}

/**
 * Binds each host on a free port for a moment, so that a name that does not resolve, or the address of another
 * machine, stops the start before a data directory is formatted. Rejects with NetworkError.
 */
export async function checkHosts(network: Network, { clients, controllers }: ListenerPlan): Promise<void> {
  for (const { listen } of [...clients, ...controllers]) {
    const { name, host } = listen
    if (host === '' || host === '127.0.0.1' || isWildcard(host)) continue
    try {
      const probe = await network.listen({ host, port: 0 }, (connection) => connection.destroy())
      await probe.close()
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      throw new NetworkError(error.code, `host ${host} of listener ${name} cannot be bound (${error.message})`)
    }
  }
}

/** Throws ListenerError if the listener has no protocol. */
export function protocolOf(name: string, securityProtocols: ReadonlyMap<string, string>): SecurityProtocol {
  const protocol = securityProtocols.get(name) ?? name
  if (isSecurityProtocol(protocol)) return protocol
  const choices = Object.keys(SECURITY_PROTOCOLS).join(', ')
  if (securityProtocols.has(name)) throw new ListenerError(`${PROTOCOL_MAP}: ${protocol} is none of ${choices}`)
  throw new ListenerError(`${PROTOCOL_MAP} lacks ${name}; add ${name}:PLAINTEXT, or another of ${choices}`)
}

const namedProtocolOf = (name: string, securityProtocols: ReadonlyMap<string, string>): string | undefined =>
  securityProtocols.get(name) ?? (isSecurityProtocol(name) ? name : undefined)

/** As in Kafka, a controller listener that the map omits is PLAINTEXT only if all protocols that are `inUse` are. */
export function controllerProtocolOf(
  name: string,
  securityProtocols: ReadonlyMap<string, string>,
  inUse: readonly string[],
): SecurityProtocol {
  const isOmitted = namedProtocolOf(name, securityProtocols) === undefined
  if (isOmitted && inUse.every((protocol) => protocol === 'PLAINTEXT')) return 'PLAINTEXT'
  return protocolOf(name, securityProtocols)
}

/** `A:1,B:2`, the form of several properties. */
export function parsePairs(text: string): Map<string, string> {
  const pairs = text.split(',').filter((part) => part.trim() !== '')
  return new Map(
    pairs.map((pair) => {
      const colon = pair.lastIndexOf(':')
      return [pair.slice(0, colon).trim(), pair.slice(colon + 1).trim()]
    }),
  )
}
