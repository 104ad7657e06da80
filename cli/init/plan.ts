// What `milena init` remembers of a cluster: its nodes, and where their files will be. Everything else follows from it.

import { posix, resolve } from 'node:path'
import { isWildcard } from '../../broker/network/listeners.ts'
import { isLoopback, parseAddress } from '../../host/ip-address.ts'
import { tryJson } from '../../protocol/json.ts'
import { UsageError } from '../arguments.ts'

export const PLAN = 'cluster.json'
/** Format 2 meant that etcd has a CA of its own. A release that knows only that one would leave folders stale. */
const PLAN_FORMAT = 3
/** Release 0.7 would give a cluster of voters the properties of one on etcd. It still manages the other plans. */
const VOTERS_FORMAT = 4
/** They end below the port of the metrics, so that a firewall can open all of them. */
export const INSTANCE_PORTS = '9400-9639'
export const DEFAULT_DATA = '/var/lib/milena/data'
/** Each node needs an RSA key, which takes a tenth of a second to make. */
const MAX_NODES = 100
/** Of voters, or of etcd's members: the least number that survives the loss of one. More make each change slower. */
const QUORUM_SIZE = 3
const PORTS = {
  clients: 9092,
  nodes: 9093,
  controller: 9094,
  service: 9292,
  metrics: 9644,
  etcdClients: 2379,
  etcdPeers: 2380,
}
/** Between the ports of nodes that share a host. */
const PORT_STEP = 10

export interface Place {
  readonly host: string
  readonly zone: string | null
}

export interface PlannedNode extends Place {
  readonly id: number
  /** Whether its machine also runs a member of etcd. */
  readonly hasEtcd: boolean
  /** Only in a cluster of voters, whose other nodes observe. */
  readonly isVoter?: boolean
}

export interface Plan {
  /** The log directory on each machine; null if the nodes run from the directory of `milena init` itself. */
  readonly data: string | null
  /** Missing if several nodes keep their metadata in a separate etcd. */
  readonly metadata?: 'voters'
  /** Missing for a single node, and in a cluster of 0.3. */
  readonly hasEtcdAuthority?: boolean
  readonly nodes: readonly PlannedNode[]
  /** A node that is being removed. It is no longer among `nodes`. */
  readonly leaving?: PlannedNode | undefined
  /** The highest id of a removed node. No id is used twice. */
  readonly lastRemovedId?: number
  /** etcd's `initial-cluster` once its members have changed. From then on a member joins, and never founds. */
  readonly etcdPeers?: string | undefined
  /** When all data keys were first seen to be wrapped by this master key. */
  readonly rewrapped?: { readonly version: string; readonly atMs: number }
}

/** Whether the node is a voter, or has a member of a separate etcd. */
const isInQuorum = ({ isVoter, hasEtcd }: PlannedNode): boolean => isVoter === true || hasEtcd

const inQuorum = ({ metadata }: Plan, node: PlannedNode): PlannedNode =>
  metadata === 'voters' ? { ...node, isVoter: true } : { ...node, hasEtcd: true }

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
  const nodes = [...plan.nodes, ...places.map((place, index) => ({ id: firstId + index, ...place, hasEtcd: false }))]
  checkNodes({ ...plan, nodes })
  if (nodes.length === 1 || nodes.some(isInQuorum)) return { ...plan, nodes }
  const firstOfZones = nodes.filter((node) => nodes.find(({ zone }) => zone === node.zone) === node)
  const members = [...new Set([...firstOfZones, ...nodes])].slice(0, QUORUM_SIZE)
  return {
    ...plan,
    ...(plan.metadata !== 'voters' && { hasEtcdAuthority: true }),
    nodes: nodes.map((node) => (members.includes(node) ? inQuorum(plan, node) : node)),
  }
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

/** Its place in the quorum goes to another node, if possible in a zone that has none. Throws UsageError. */
export function withLeaving(plan: Plan, id: number): Plan {
  const leaving = nodeNamed(plan, id)
  const others = plan.nodes.filter((node) => node !== leaving)
  if (plan.leaving !== undefined) throw new UsageError(`finish the removal of node ${plan.leaving.id} first`)
  if (others.length < QUORUM_SIZE) throw new UsageError('a cluster needs three nodes; add another one first')
  const free = isInQuorum(leaving) ? others.filter((node) => !isInQuorum(node)) : []
  const successor = free.find(({ zone }) => !others.some((one) => isInQuorum(one) && one.zone === zone)) ?? free[0]
  const nodes = others.map((node) => (node === successor ? inQuorum(plan, node) : node))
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

export function planText(plan: Plan): string {
  const format = plan.metadata === 'voters' ? VOTERS_FORMAT : PLAN_FORMAT
  return `${JSON.stringify({ format, ...plan }, null, 2)}\n`
}

/** Throws UsageError. */
export function parsePlan(path: string, text: string): Plan {
  const refuse = () => new UsageError(`${path} is damaged, or was written by a later release`)
  const { format, ...plan }: Plan & { format: number } = tryJson(text) ?? {}
  if (![1, 2, PLAN_FORMAT, VOTERS_FORMAT].includes(format)) throw refuse()
  if (plan.metadata !== (format === VOTERS_FORMAT ? 'voters' : undefined)) throw refuse()
  if (!Array.isArray(plan.nodes) || plan.nodes.length === 0) throw refuse()
  if (plan.data !== null && typeof plan.data !== 'string') throw refuse()
  const parseNode = (node: Partial<PlannedNode> | null) => {
    const { id = 0, host, zone, hasEtcd, isVoter } = node ?? {}
    if (!Number.isInteger(id) || id < 1 || typeof host !== 'string' || typeof hasEtcd !== 'boolean') throw refuse()
    return { id, ...parsePlace(zone == null ? host : `${host}=${zone}`), hasEtcd, ...(isVoter === true && { isVoter }) }
  }
  const nodes = plan.nodes.map(parseNode)
  const leaving = plan.leaving ? parseNode(plan.leaving) : undefined
  return { ...plan, ...(format === 2 && { hasEtcdAuthority: true }), nodes, leaving }
}

export const etcdMembers = ({ nodes }: Plan): PlannedNode[] => nodes.filter(({ hasEtcd }) => hasEtcd)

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

export type Program = 'node' | 'etcd'

export const folderOf = (program: Program, { id }: PlannedNode): string => `${program}-${id}`

export interface Folder {
  readonly program: Program
  readonly node: PlannedNode
}

export const nameOf = ({ program, node }: Folder): string => folderOf(program, node)

export const foldersOf = (plan: Plan): Folder[] => [
  ...plan.nodes.map((node) => ({ program: 'node' as const, node })),
  ...etcdMembers(plan).map((node) => ({ program: 'etcd' as const, node })),
]

/** On a server, `service` is also the name of the program's user, and of its folder in /etc. */
export const PROGRAMS = {
  node: { service: 'milena', settings: 'server.properties', command: 'milena serve --config' },
  etcd: { service: 'etcd', settings: 'etcd.yaml', command: 'etcd --config-file' },
}

/** Where a program will find the files of its folder, and keep its data. `root` is the directory of `milena init`. */
export function pathsOf(root: string, { data }: Plan, program: Program, node: PlannedNode) {
  const folder = folderOf(program, node)
  if (data === null) return { file: (name: string) => resolve(root, folder, name), data: resolve(root, 'data', folder) }
  if (program === 'etcd') return { file: (name: string) => posix.join('/etc/etcd', name), data: '/var/lib/etcd/milena' }
  return { file: (name: string) => posix.join('/etc/milena', name), data }
}
