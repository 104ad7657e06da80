// Chooses the nodes and the ports of an instance's brokers. A zone is a rack.

import { parsePortRange } from '../../config/tables/instances.ts'
import { isMilena } from '../../metadata/features.ts'
import type { BrokerImage } from '../../metadata/image.ts'
import type { Services } from '../../services.ts'
import type { Instance, InstanceBroker } from './definition.ts'
import { badRequest, INSTANCE_ERROR } from './errors.ts'

type PlacementServices = Pick<Services, 'config' | 'metadata' | 'host'>

export interface Demand {
  readonly zones: readonly string[]
  /** Of all its brokers, with those that it has. */
  readonly count: number
  readonly existing: readonly InstanceBroker[]
}

export const usesEtcd = ({ config }: PlacementServices): boolean =>
  config.get('milena.etcd.endpoints').some((url) => url !== '')

const zoneOf = ({ config }: PlacementServices, { rack }: BrokerImage): string =>
  rack || `${config.get('milena.service.region')}-01`

const isUp = ({ fenced, inControlledShutdown }: BrokerImage): boolean => !fenced && !inControlledShutdown

/** The nodes that can run instances, by zone, in the order of the zones' names. */
export function nodesByZone(services: PlacementServices): Map<string, BrokerImage[]> {
  const nodes = [...services.metadata.image.brokers.values()].filter(isMilena)
  const zones = Map.groupBy(nodes, (node) => zoneOf(services, node))
  return new Map([...zones].sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** The most brokers that an instance in these zones can have: one on each node, and only one without etcd. */
export function maxBrokerCount(services: PlacementServices, zones: readonly string[]): number {
  return usesEtcd(services) ? nodesIn(services, zones).length : 1
}

function nodesIn(services: PlacementServices, zones: readonly string[]): BrokerImage[] {
  return [...nodesByZone(services)].flatMap(([zone, nodes]) => (zones.includes(zone) ? nodes : []))
}

/** Each new broker goes to the zone with the fewest of them, and there to the least used node. Throws ApiFailure. */
export function place(services: PlacementServices, all: readonly Instance[], demand: Demand): InstanceBroker[] {
  const quota = services.config.get('milena.instances.max.per.node')
  const others = all.flatMap(({ brokers }) => brokers)
  const load = (node: BrokerImage) => others.filter(({ nodeId }) => nodeId === node.id).length
  const nodes = nodesIn(services, demand.zones)
  const brokers = [...demand.existing]
  while (brokers.length < demand.count) {
    const used = nodes.filter(({ id }) => brokers.some(({ nodeId }) => nodeId === id))
    const inZone = (node: BrokerImage) => used.filter((one) => zoneOf(services, one) === zoneOf(services, node)).length
    const [node] = nodes
      .filter((one) => isUp(one) && !used.includes(one) && load(one) < quota)
      .sort((a, b) => inZone(a) - inZone(b) || load(a) - load(b) || a.id - b.id)
    if (node === undefined) {
      const found = `The instance needs ${demand.count} nodes in its zones, and only ${brokers.length} can take it`
      throw badRequest(INSTANCE_ERROR.quota, `${found}: the others are down, or run ${quota} instances each.`)
    }
    const ports = sharedPorts(services, brokers, node) ?? freePorts(services, [...others, ...brokers])
    brokers.push({ id: brokers.length, nodeId: node.id, ...ports })
  }
  return brokers
}

/** Clients combine each host of `connect_address` with one port, so brokers on different hosts use the same ports. */
function sharedPorts({ metadata }: PlacementServices, brokers: readonly InstanceBroker[], node: BrokerImage) {
  const hostOf = (nodeId: number) => metadata.image.brokers.get(nodeId)?.endPoints[0]?.host
  const [first] = brokers
  if (first === undefined || brokers.some(({ nodeId }) => hostOf(nodeId) === hostOf(node.id))) return null
  return { port: first.port, internalPort: first.internalPort }
}

/** At random, so that the clients of a deleted instance are unlikely to reach a new one. Throws ApiFailure. */
export function freePorts(
  { config, host }: PlacementServices,
  brokers: readonly InstanceBroker[],
  taken: Iterable<number> = [],
): Pick<InstanceBroker, 'port' | 'internalPort'> {
  const range = config.get('milena.instances.ports')
  const { first, last } = parsePortRange(range)!
  const used = new Set([...taken, ...brokers.flatMap(({ port, internalPort }) => [port, internalPort])])
  const free = Array.from({ length: last - first + 1 }, (_, index) => first + index).filter((port) => !used.has(port))
  if (free.length < 2) throw badRequest(INSTANCE_ERROR.quota, `All ports for instances (${range}) are taken.`)
  const take = () => free.splice(host.random.below(free.length), 1)[0]!
  return { port: take(), internalPort: take() }
}
