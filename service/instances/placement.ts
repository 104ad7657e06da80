// Chooses the nodes and the ports of an instance's brokers. A zone is a rack.

import {
  brokerAnnotations,
  instanceClusterName,
  isMilena,
  parsePortRange,
  privateCall,
  type ServicePort,
} from '../../broker/api/service-port.ts'
import type { BrokerImage } from '../../broker/metadata/image.ts'
import { isFurtherCore } from '../../protocol/broker-ids.ts'
import { versions } from '../../protocol/schema.ts'
import { allBrokersOf, CLIENT_PORTS, type Instance, type InstanceBroker, type LeavingBroker } from './definition.ts'
import { InstanceError } from './errors.ts'

export interface PlacementServices extends Pick<ServicePort, 'config' | 'metadata' | 'host' | 'catalog'> {
  /** Nodes that are down, but may not be fenced yet. */
  readonly silentNodeIds?: readonly number[]
}

/** No node serves this call: the reply that it is unknown shows that the node lives, in any release. */
const ProbeNode = privateCall('ProbeNode', versions(0, 0, { flexible: 0 }), {}, {})
/** About a broker's session, so that a node that is only slow is not passed over. */
const PROBE_TIMEOUT_MS = 9000
/** The usual port of a node's metrics. An instance that had it would be locked out once an operator turns them on. */
const METRICS_PORT = 9644

export interface Demand {
  readonly zones: readonly string[]
  /** The number of all its brokers, including those that it already has. */
  readonly count: number
  readonly existing: readonly InstanceBroker[]
  readonly leaving?: readonly LeavingBroker[]
}

export function etcdNameOf({ config }: Pick<PlacementServices, 'config'>, instanceId: string): string | null {
  return config.role.isOnEtcd ? instanceClusterName(config.get('milena.cluster.name'), instanceId) : null
}

/** Voters have no milena.cluster.name, so a move from a separate etcd has renamed the keys of its instances. */
export function currentEtcdName(services: Pick<PlacementServices, 'config'>, instance: Instance): string | null {
  const isWithVoters = instance.etcdName !== null && services.config.role.home === 'voters'
  return isWithVoters ? etcdNameOf(services, instance.id) : instance.etcdName
}

const zoneOf = ({ config }: PlacementServices, { rack }: BrokerImage): string =>
  rack || `${config.get('milena.service.region')}-01`

/** An operator has moved the node's last replica away, as before removing it. */
export const isDrained = ({ metadata }: PlacementServices, nodeId: number): boolean =>
  brokerAnnotations(metadata.image.configs, nodeId).isDrained === true

const isUsable = (services: PlacementServices, { id, fenced, inControlledShutdown }: BrokerImage): boolean =>
  !fenced && !inControlledShutdown && !isDrained(services, id) && !services.silentNodeIds?.includes(id)

const responds = async ({ privateCalls, nodeId }: ServicePort, id: number): Promise<boolean> =>
  id === nodeId || (await privateCalls.attempt(id, ProbeNode, {}, PROBE_TIMEOUT_MS)) !== null

/** A node that has died stays unfenced until its session ends, and a broker that is placed there would never start. */
export async function withoutSilentNodes(services: ServicePort, zones: readonly string[]): Promise<PlacementServices> {
  const { config, metadata, host, catalog } = services
  const nodes = nodesIn(services, zones).filter((node) => isUsable(services, node))
  const silent = await Promise.all(nodes.map(async ({ id }) => ((await responds(services, id)) ? [] : [id])))
  return { config, metadata, host, catalog, silentNodeIds: silent.flat() }
}

/** The nodes that can run instances, by zone, in the order of the zones' names. */
export function nodesByZone(services: PlacementServices): Map<string, BrokerImage[]> {
  const nodes = [...services.metadata.image.brokers.values()].filter((one) => isMilena(one) && !isFurtherCore(one.id))
  const zones = Map.groupBy(nodes, (node) => zoneOf(services, node))
  return new Map([...zones].sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** The most brokers that an instance in these zones can have: one on each node, and only one without etcd. */
export function maxBrokerCount(services: PlacementServices, zones: readonly string[]): number {
  return services.config.role.isOnEtcd ? nodesIn(services, zones).length : 1
}

function nodesIn(services: PlacementServices, zones: readonly string[]): BrokerImage[] {
  return [...nodesByZone(services)].flatMap(([zone, nodes]) => (zones.includes(zone) ? nodes : []))
}

/** The brokers that an order can get now: it does not wait for a node that is down. */
export function availableBrokerCount(services: PlacementServices, zones: readonly string[]): number {
  const count = nodesIn(services, zones).filter((node) => isUsable(services, node)).length
  return Math.max(1, Math.min(count, maxBrokerCount(services, zones)))
}

/** Throws InstanceError. */
export function place(services: PlacementServices, all: readonly Instance[], demand: Demand): InstanceBroker[] {
  const { zones, count, existing, leaving = [] } = demand
  const brokers = [...existing]
  while (brokers.length < count) {
    const added = placeOneMore(services, all, { zones, brokers, leaving }, brokers, brokers.length)
    if (added === null) {
      const quota = services.config.get('milena.instances.max.per.node')
      const found = `The instance needs ${count} nodes in its zones, and only ${brokers.length} can take it`
      throw new InstanceError('no-capacity', `${found}: the others are down, or run ${quota} instances each.`)
    }
    brokers.push(added)
  }
  return brokers
}

/**
 * A broker in the zone with the fewest of `staying`, and there on the least used node; null if no node can take it. A
 * node has one directory for an instance, so it has at most one of its brokers. Throws if no port is free.
 */
export function placeOneMore(
  services: PlacementServices,
  all: readonly Instance[],
  { zones, brokers, leaving = [] }: Pick<Instance, 'zones' | 'brokers' | 'leaving'>,
  staying: readonly InstanceBroker[],
  id: number,
  preferredNodeIds: readonly number[] = [],
): InstanceBroker | null {
  const quota = services.config.get('milena.instances.max.per.node')
  const [own, others] = [[...brokers, ...leaving], all.flatMap(allBrokersOf)]
  const countOn = (node: BrokerImage, of: readonly InstanceBroker[]) =>
    of.filter((one) => one.nodeId === node.id).length
  const nodes = nodesIn(services, zones)
  const used = nodes.filter((node) => countOn(node, staying) > 0)
  const inZone = (node: BrokerImage) => used.filter((one) => zoneOf(services, one) === zoneOf(services, node)).length
  const able = nodes
    .filter((one) => isUsable(services, one) && countOn(one, own) === 0 && countOn(one, others) < quota)
    .sort((a, b) => inZone(a) - inZone(b) || countOn(a, others) - countOn(b, others) || a.id - b.id)
  const node = able.find((one) => preferredNodeIds.includes(one.id)) ?? able[0]
  if (node === undefined) return null
  return { id, nodeId: node.id, ...(sharedPorts(services, own, node) ?? freePorts(services, [...others, ...own])) }
}

/** Clients combine each host of `connect_address` with one port, so brokers on different hosts use the same ports. */
function sharedPorts({ metadata }: PlacementServices, brokers: readonly InstanceBroker[], node: BrokerImage) {
  const hostOf = (nodeId: number) => metadata.image.brokers.get(nodeId)?.endPoints[0]?.host
  const [first] = brokers
  if (first === undefined || brokers.some(({ nodeId }) => hostOf(nodeId) === hostOf(node.id))) return null
  return { port: first.port, internalPort: first.internalPort }
}

/**
 * The clients of a deleted instance may still run, and must not reach a new one. So a port serves clients again only if
 * no other is free, and then it is the one that was given up first. Throws InstanceError.
 */
export function freePorts(
  { config, host, catalog }: PlacementServices,
  brokers: readonly InstanceBroker[],
  taken: Iterable<number> = [],
): Pick<InstanceBroker, 'port' | 'internalPort'> {
  const range = config.get('milena.instances.ports')
  const { first, last } = parsePortRange(range)!
  const used = new Set([METRICS_PORT, ...taken, ...brokers.flatMap(({ port, internalPort }) => [port, internalPort])])
  const free = Array.from({ length: last - first + 1 }, (_, index) => first + index).filter((port) => !used.has(port))
  if (free.length < 2) throw new InstanceError('no-capacity', `All ports for instances (${range}) are taken.`)
  const pick = (ports: readonly number[]) => ports[host.random.below(ports.length)]!
  const isFree = (port: number) => port >= first && port <= last && !used.has(port)
  const former = new Set(catalog.get(CLIENT_PORTS, 'all')?.value.filter(isFree))
  const fresh = free.filter((port) => !former.has(port))
  const port = fresh.length > 0 ? pick(fresh) : [...former][0]!
  // The internal listener admits no client, so it takes the port that would be the worst for clients.
  const internalPort = [...former].findLast((one) => one !== port) ?? pick(fresh.filter((one) => one !== port))
  return { port, internalPort }
}
