// What `milena init` remembers of a cluster: its nodes, and where their files will be. Everything else follows from it.

import { posix, resolve } from 'node:path'
import { isWildcard } from '../../broker/network/listeners.ts'
import { isLoopback, parseAddress } from '../../host/ip-address.ts'
import { tryJson } from '../../protocol/json.ts'
import { UsageError } from '../arguments.ts'

export const PLAN = 'cluster.json'
const PLAN_FORMAT = 5
/** They end below the port of the metrics, so that a firewall can open all of them. */
export const INSTANCE_PORTS = '9400-9639'
export const DEFAULT_DATA = '/var/lib/milena/data'
/** Each node needs an RSA key, which takes a tenth of a second to make. */
const MAX_NODES = 100
/** The least number of voters that survives the loss of one. More make each change slower. */
const QUORUM_SIZE = 3
const PORTS = {
  clients: 9092,
  nodes: 9093,
  controller: 9094,
  service: 9292,
  metrics: 9644,
}
/** Between the ports of nodes that share a host. */
const PORT_STEP = 10

export interface Place {
  readonly host: string
  readonly zone: string | null
}

export interface PlannedNode extends Place {
  readonly id: number
  /** The other nodes of a cluster observe. A single node is no voter. */
  readonly isVoter: boolean
}

export interface Plan {
  /** The log directory on each machine; null if the nodes run from the directory of `milena init` itself. */
  readonly data: string | null
  readonly nodes: readonly PlannedNode[]
  /** A node that is being removed. It is no longer among `nodes`. */
  readonly leaving?: PlannedNode | undefined
  /** The highest id of a removed node. No id is used twice. */
  readonly lastRemovedId?: number | undefined
  /** When all data keys were first seen to be wrapped by this master key. */
  readonly rewrapped?: { readonly version: string; readonly atMs: number } | undefined
}

const LABEL = /^(?!-)[a-z\d-]{1,63}(?<!-)$/

/** Takes `HOST` or `HOST=ZONE`. Throws UsageError. */
export function parsePlace(text: string): Place {
  const [, written = '', zone = null] = /^([^=]*)(?:=(.*))?$/s.exec(text) ?? []
  const host = written.toLowerCase().replace(/^\[(.*)\]$/, '$1')
  const isName = host.length <= 253 && host.split('.').every((label) => LABEL.test(label)) && !/(^|\.)\d+$/.test(host)
  if (!isName && (!/^[\da-f:.]+$/.test(host) || parseAddress(host) === null || isWildcard(host))) {
    throw new UsageError(`'${written}' is not a host name or an address that clients can reach; give it without a port`)
  }
  if (zone !== null && !/^[\w.-]{1,63}$/.test(zone)) {
    throw new UsageError(`the zone of ${host} must have 1 to 63 letters, digits and _ . -`)
  }
  return { host, zone }
}

/** Throws UsageError. */
export function checkPath(path: string): string {
  if (/[,$\p{Cc}]/u.test(path)) throw new UsageError(`${path}: a directory in a node's properties cannot have , or $`)
  return path
}

/** Throws UsageError. */
export function withNodes(plan: Plan, places: readonly Place[]): Plan {
  const firstId = Math.max(plan.lastRemovedId ?? 0, ...plan.nodes.map(({ id }) => id)) + 1
  const nodes = [...plan.nodes, ...places.map((place, index) => ({ id: firstId + index, ...place, isVoter: false }))]
  checkNodes({ ...plan, nodes })
  if (nodes.length === 1 || nodes.some(({ isVoter }) => isVoter)) return { ...plan, nodes }
  const firstOfZones = nodes.filter((node) => nodes.find(({ zone }) => zone === node.zone) === node)
  const voters = [...new Set([...firstOfZones, ...nodes])].slice(0, QUORUM_SIZE)
  return { ...plan, nodes: nodes.map((node) => ({ ...node, isVoter: voters.includes(node) })) }
}

/** The node keeps its zone unless the place has one. Throws UsageError. */
export function withPlace(plan: Plan, id: number, { host, zone }: Place): Plan {
  const node = nodeNamed(plan, id)
  const nodes = plan.nodes.with(plan.nodes.indexOf(node), { ...node, host, zone: zone ?? node.zone })
  return checkNodes({ ...plan, nodes })
}

/** For a restore, which also ends a removal. Without `places`, the nodes keep theirs. Throws UsageError. */
export function withNewPlaces(plan: Plan, places: readonly Place[]): Plan {
  if (places.length > 0 && places.length !== plan.nodes.length) {
    throw new UsageError(`name a host for each of the nodes ${plan.nodes.map(({ id }) => id).join(', ')}, or none`)
  }
  const nodes = plan.nodes.map((node, at) => {
    const { host, zone } = places[at] ?? node
    return { ...node, host, zone: zone ?? node.zone }
  })
  return checkNodes({ ...plan, nodes, leaving: undefined })
}

/** Its vote goes to another node, if possible in a zone that has none. Throws UsageError. */
export function withLeaving(plan: Plan, id: number): Plan {
  const leaving = nodeNamed(plan, id)
  const others = plan.nodes.filter((node) => node !== leaving)
  if (plan.leaving !== undefined) throw new UsageError(`finish the removal of node ${plan.leaving.id} first`)
  if (others.length < QUORUM_SIZE) throw new UsageError('a cluster needs three nodes; add another one first')
  const free = leaving.isVoter ? others.filter(({ isVoter }) => !isVoter) : []
  const successor = free.find(({ zone }) => !others.some((one) => one.isVoter && one.zone === zone)) ?? free[0]
  const nodes = others.map((node) => (node === successor ? { ...node, isVoter: true } : node))
  return { ...plan, nodes, leaving, lastRemovedId: Math.max(id, plan.lastRemovedId ?? 0) }
}

/** Throws UsageError. */
export function nodeNamed({ nodes }: Plan, id: number): PlannedNode {
  const node = nodes.find((one) => one.id === id)
  if (node !== undefined) return node
  throw new UsageError(`there is no node ${id}; the directory has ${nodes.map((one) => one.id).join(', ')}`)
}

function checkNodes(plan: Plan): Plan {
  const nodes = plan.nodes.concat(plan.leaving ?? [])
  const some = (holds: (node: PlannedNode) => boolean) => nodes.some(holds) && !nodes.every(holds)
  if (nodes.length === 2)
    throw new UsageError('two nodes cannot survive the loss of one; a cluster needs three or more')
  if (nodes.length > MAX_NODES) throw new UsageError(`at most ${MAX_NODES} nodes can be written`)
  if (some(({ zone }) => zone === null)) throw new UsageError('give a zone to every node, as HOST=ZONE, or to none')
  if (some(({ host }) => isLoopback(host))) throw new UsageError('other machines cannot reach a node on loopback')
  const shared = nodes.find((node) => portsOf({ ...plan, nodes }, node).clients !== PORTS.clients)
  if (shared !== undefined && plan.data !== null) {
    throw new UsageError(`${shared.host} has a node already; only nodes of --local can share a host`)
  }
  return plan
}

export const planText = (plan: Plan): string => `${JSON.stringify({ format: PLAN_FORMAT, ...plan }, null, 2)}\n`

/** Up to format 3, a node with `hasEtcd` had a member of a separate etcd. Those nodes are the voters now. */
type StoredNode = Partial<PlannedNode> & { readonly hasEtcd?: boolean }

/** Reads every format. Throws UsageError. */
export function parsePlan(path: string, text: string): Plan {
  const refuse = () => new UsageError(`${path} is damaged, or was written by a later release`)
  const { format, data, nodes, leaving, lastRemovedId, rewrapped }: Plan & { format: number } = tryJson(text) ?? {}
  if (!Number.isInteger(format) || format < 1 || format > PLAN_FORMAT) throw refuse()
  if (!Array.isArray(nodes) || nodes.length === 0) throw refuse()
  if (data !== null && typeof data !== 'string') throw refuse()
  const parseNode = (node: StoredNode | null): PlannedNode => {
    const { id = 0, host, zone, hasEtcd, isVoter = hasEtcd } = node ?? {}
    if (!Number.isInteger(id) || id < 1 || typeof host !== 'string' || typeof isVoter !== 'boolean') throw refuse()
    return { id, ...parsePlace(zone == null ? host : `${host}=${zone}`), isVoter }
  }
  return {
    data,
    nodes: nodes.map(parseNode),
    leaving: leaving ? parseNode(leaving) : undefined,
    lastRemovedId,
    rewrapped,
  }
}

export const plannedVoters = ({ nodes }: Plan): PlannedNode[] => nodes.filter(({ isVoter }) => isVoter)

export function portsOf({ nodes }: Plan, node: PlannedNode): typeof PORTS {
  const shift = PORT_STEP * nodes.filter(({ id, host }) => host === node.host && id < node.id).length
  return Object.fromEntries(Object.entries(PORTS).map(([name, port]) => [name, port + shift])) as typeof PORTS
}

/** A name may resolve to loopback on its own machine, or to an address that a cloud translates. */
export function boundHost({ host }: Place): string {
  if (isLoopback(host)) return host
  // For an HTTP listener, 0.0.0.0 means IPv4 only.
  return host.includes(':') ? '::' : '0.0.0.0'
}

export const folderOf = ({ id }: PlannedNode): string => `node-${id}`

/** Where a node will find the files of its folder, and keep its data. `root` is the directory of `milena init`. */
export function pathsOf(root: string, { data }: Plan, node: PlannedNode) {
  const folder = folderOf(node)
  if (data === null) return { file: (name: string) => resolve(root, folder, name), data: resolve(root, 'data', folder) }
  return { file: (name: string) => posix.join('/etc/milena', name), data }
}
