// Where a separate etcd is.
//
//   milena.etcd.endpoints=http://HOST:PORT,https://HOST:PORT,…

import { type Connection, formatAddress } from '../../host/network.ts'
import type { ConfigTable } from './config-row.ts'
import { entriesOf } from './node-role.ts'
import { etcdConfigs } from './tables/etcd.ts'

const ENDPOINTS = 'milena.etcd.endpoints'
const ENDPOINT = /^(https?):\/\/(\[[0-9a-fA-F:.]+\]|[\w.-]+):(\d{1,5})\/?$/
const MAX_ENDPOINTS = 16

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

/** One line for each etcd property that is wrong or contradicts another. */
export function* etcdErrors(properties: Texts): Iterable<string> {
  const isSet = (name: string) => (properties[name] ?? '').trim() !== ''
  const rows: ConfigTable = etcdConfigs
  const names = Object.keys(rows).filter(
    (name) => name !== ENDPOINTS && isSet(name) && properties[name]!.trim() !== rows[name]!.default,
  )
  const urls = entriesOf(properties, ENDPOINTS)
  if (urls.length === 0) {
    if (names.length > 0) yield `${names[0]} is set, but ${ENDPOINTS} names no etcd`
    return
  }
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
  for (const name of ['controller.quorum.bootstrap.servers', 'controller.quorum.voters']) {
    if (isSet(name)) yield `${name} and ${ENDPOINTS} both say where the metadata is: keep the one that the cluster uses`
  }
  if (isSet('process.roles') && entriesOf(properties, 'process.roles').sort().join() !== 'broker,controller') {
    yield 'with etcd every node is a broker and may become the controller: remove process.roles'
  }
}
