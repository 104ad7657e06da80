// What `milena init` remembers of a cluster: its nodes, and where their files will be. Everything else follows from it.

import { posix, resolve } from 'node:path'
import { isWildcard } from '../../broker/network/listeners.ts'
import { isLoopback, parseAddress } from '../../host/ip-address.ts'
import { tryJson } from '../../protocol/json.ts'
import { UsageError } from '../arguments.ts'

export const PLAN_FORMAT = 1
/** A plan whose etcd has a CA of its own. A release that knows only format 1 would renew from the wrong CA. */
export const ETCD_CA_FORMAT = 2
/** They end below the port of the metrics, so that a firewall can open all of them. */
export const INSTANCE_PORTS = '9400-9639'
export const DEFAULT_DATA = '/var/lib/milena/data'
/** Each node needs an RSA key, which takes a tenth of a second to make. */
const MAX_NODES = 100
/** The least number that survives the loss of one. More members make etcd slower. */
const ETCD_MEMBER_COUNT = 3
const PORTS = { clients: 9092, nodes: 9093, service: 9292, metrics: 9644, etcdClients: 2379, etcdPeers: 2380 }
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
}

export interface Plan {
  readonly format: typeof PLAN_FORMAT | typeof ETCD_CA_FORMAT
  /** The log directory on each machine; null if the nodes run from the directory of `milena init` itself. */
  readonly data: string | null
  /** Missing in the plans of 0.4 and earlier, so that an added node behaves like the others. */
  readonly waitsForReplicas?: boolean
  readonly nodes: readonly PlannedNode[]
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
  const firstId = Math.max(0, ...plan.nodes.map(({ id }) => id)) + 1
  const nodes = [...plan.nodes, ...places.map((place, index) => ({ id: firstId + index, ...place, hasEtcd: false }))]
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
  if (nodes.length === 1 || nodes.some(({ hasEtcd }) => hasEtcd)) return { ...plan, nodes }
  const firstOfZones = nodes.filter((node) => nodes.find(({ zone }) => zone === node.zone) === node)
  const members = [...new Set([...firstOfZones, ...nodes])].slice(0, ETCD_MEMBER_COUNT)
  return { ...plan, format: ETCD_CA_FORMAT, nodes: nodes.map((node) => ({ ...node, hasEtcd: members.includes(node) })) }
}

/** Throws UsageError. */
export function parsePlan(path: string, text: string): Plan {
  const refuse = () => new UsageError(`${path} is damaged, or was written by a later release`)
  const plan: Plan | null = tryJson(text) ?? null
  if (plan?.format !== PLAN_FORMAT && plan?.format !== ETCD_CA_FORMAT) throw refuse()
  if (!Array.isArray(plan.nodes) || plan.nodes.length === 0) throw refuse()
  if (plan.data !== null && typeof plan.data !== 'string') throw refuse()
  const nodes = plan.nodes.map((node: Partial<PlannedNode> | null) => {
    const { id = 0, host, zone, hasEtcd } = node ?? {}
    if (!Number.isInteger(id) || id < 1 || typeof host !== 'string' || typeof hasEtcd !== 'boolean') throw refuse()
    return { id, ...parsePlace(zone == null ? host : `${host}=${zone}`), hasEtcd }
  })
  return { ...plan, nodes }
}

export const hasEtcdAuthority = ({ format }: Plan): boolean => format === ETCD_CA_FORMAT

export const etcdMembers = ({ nodes }: Plan): PlannedNode[] => nodes.filter(({ hasEtcd }) => hasEtcd)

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

/** Where a program will find the files of its folder, and keep its data. `root` is the directory of `milena init`. */
export function pathsOf(root: string, { data }: Plan, program: Program, node: PlannedNode) {
  const folder = folderOf(program, node)
  if (data === null) return { file: (name: string) => resolve(root, folder, name), data: resolve(root, 'data', folder) }
  if (program === 'etcd') return { file: (name: string) => posix.join('/etc/etcd', name), data: '/var/lib/etcd/milena' }
  return { file: (name: string) => posix.join('/etc/milena', name), data }
}
