// Where an etcd is that the node does not run: for an instance's broker that of the voters, and for
// `milena cluster move-from-etcd` the separate one that the cluster leaves.
//
//   milena.etcd.endpoints=unix:///PATH,… or http://HOST:PORT,https://HOST:PORT,…

import { type Connection, formatAddress } from '../../host/network.ts'
import type { ConfigTable } from './config-row.ts'
import { entriesOf, roleOf } from './node-role.ts'
import { etcdConfigs } from './tables/etcd.ts'

const ENDPOINTS = 'milena.etcd.endpoints'
const ENDPOINT = /^(https?):\/\/(\[[0-9a-fA-F:.]+\]|[\w.-]+):(\d{1,5})\/?$/
const MAX_ENDPOINTS = 16

export const MOVE_FROM_ETCD = 'milena cluster move-from-etcd, as docs/guides/upgrade.md says'

type Texts = Readonly<Record<string, string>>

export interface EtcdEndpoint {
  readonly url: string
  readonly host: string
  readonly port: number
  readonly isTls: boolean
  /** Stands in for the host and the port. A node gives such endpoints to its instances (voters/access.ts). */
  readonly socketPath?: string
  /** For a member that a voter runs: that voter, and how a connection is opened. Rejects with NetworkError. */
  readonly voterId?: number
  readonly connect?: () => Promise<Connection>
}

export const etcdEndpoints = (urls: readonly string[]): EtcdEndpoint[] => urls.flatMap((url) => parse(url) ?? [])

/** For messages. The operator of voters need not know that they run etcd. */
export const nameOf = (endpoint: EtcdEndpoint): string =>
  endpoint.voterId === undefined ? `etcd at ${endpoint.url}` : `voter ${endpoint.voterId} at ${formatAddress(endpoint)}`

export const nameOfAll = (endpoints: readonly EtcdEndpoint[]): string =>
  endpoints[0]?.voterId === undefined ? 'etcd' : "the voters' quorum"

function parse(url: string): EtcdEndpoint | null {
  const socketPath = /^unix:\/\/(\/.+)$/.exec(url)?.[1]
  if (socketPath !== undefined) return { url, host: 'localhost', port: 0, isTls: false, socketPath }
  const [, scheme, host, port] = ENDPOINT.exec(url) ?? []
  if (host === undefined || Number(port) === 0 || !URL.canParse(url)) return null
  return { url, host: host.replace(/^\[|\]$/g, ''), port: Number(port), isTls: scheme === 'https' }
}

/** The properties of tables/etcd.ts that have another value than their default, in the order of that table. */
function givenNames(properties: Texts): string[] {
  const rows: ConfigTable = etcdConfigs
  return Object.keys(rows).filter((name) => !['', rows[name]!.default].includes(properties[name]?.trim() ?? ''))
}

/** Why a user's node cannot start with these properties; null unless they are those for a separate etcd. */
export function separateEtcdRefusal(properties: Texts): string | null {
  const [name] = roleOf(properties).isInstanceBroker ? [] : givenNames(properties)
  if (name === undefined) return null
  return (
    `${name} is set, but Milena no longer keeps its metadata in a separate etcd. Replace milena.etcd.* and ` +
    `milena.cluster.name with the properties of voters, and move the metadata with ${MOVE_FROM_ETCD}`
  )
}

/** One line for each etcd property that is wrong or contradicts another. */
export function* etcdErrors(properties: Texts): Iterable<string> {
  const isSet = (name: string) => (properties[name] ?? '').trim() !== ''
  const names = givenNames(properties)
  const urls = entriesOf(properties, ENDPOINTS)
  if (urls.length === 0) return
  for (const url of urls) {
    // A URL with an @ may hold a password.
    if (url.includes('@')) yield `${ENDPOINTS} takes no login: set milena.etcd.user and milena.etcd.password`
    else if (parse(url) === null) yield `${ENDPOINTS}: '${url}' is not http://HOST:PORT or https://HOST:PORT`
  }
  if (urls.length > MAX_ENDPOINTS) yield `${ENDPOINTS} names ${urls.length} members; the limit is ${MAX_ENDPOINTS}`
  const plain = etcdEndpoints(urls).find(({ isTls }) => !isTls)
  const wantsTls = names.some((name) => name.startsWith('milena.etcd.ssl.')) || urls.some((url) => /^https/.test(url))
  if (plain !== undefined && wantsTls) yield `${ENDPOINTS}: TLS is configured for etcd, but ${plain.url} is not https`
  if (isSet('milena.etcd.user') !== isSet('milena.etcd.password')) {
    yield 'milena.etcd.user and milena.etcd.password must be set together'
  }
}
