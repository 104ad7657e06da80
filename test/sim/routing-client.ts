// A client of a cluster that looks like one connection: it sends each request to the partition's leader or to the
// coordinator. It does not split requests, so all partitions of a request must have one leader. When a broker
// connection is lost, a request times out or no broker is found, the whole client closes, as a connection would.

import type { Host } from '../../host/host.ts'
import { type Address, NetworkError } from '../../host/network.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { WireClient } from '../harness/wire-client.ts'

export type Requester = Pick<WireClient, 'send' | 'close'>

/** One broker, or the bootstrap addresses of a cluster. */
export type Bootstrap = Address | Address[]

export async function connectTo(host: Host, bootstrap: Bootstrap, clientId: string): Promise<Requester> {
  if (Array.isArray(bootstrap)) return new RoutingClient(host, bootstrap, clientId)
  return new WireClient(await host.network.connect(bootstrap), clientId)
}

const REQUEST_TIMEOUT_MS = 5000
const GROUP = 0
const TRANSACTION = 1

const STALE_ROUTE: ReadonlySet<unknown> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_COORDINATOR,
])

type Destination =
  | { readonly kind: 'any' }
  | { readonly kind: 'leader'; readonly topic: string; readonly partition: number; readonly isRead: boolean }
  | { readonly kind: 'coordinator'; readonly keyType: number; readonly key: string }

const ANY: Destination = { kind: 'any' }
const leader = (topic = '', partition = 0, isRead = false): Destination => ({
  kind: 'leader',
  topic,
  partition,
  isRead,
})
const coordinator = (keyType: number, key?: string | null): Destination => {
  return typeof key === 'string' ? { kind: 'coordinator', keyType, key } : ANY
}

const DESTINATIONS: { readonly [Name in ApiName]?: (request: RequestInputOf<Name>) => Destination } = {
  Produce: ({ topicData }) => leader(topicData?.[0]?.name, topicData?.[0]?.partitionData?.[0]?.index),
  Fetch: ({ topics }) => leader(topics?.[0]?.topic, topics?.[0]?.partitions?.[0]?.partition, true),
  ListOffsets: ({ topics }) => leader(topics?.[0]?.name, topics?.[0]?.partitions?.[0]?.partitionIndex, true),
  DeleteRecords: ({ topics }) => leader(topics?.[0]?.name, topics?.[0]?.partitions?.[0]?.partitionIndex),
  ShareFetch: ({ topics }) => leader(topics?.[0]?.topicId),
  ShareAcknowledge: ({ topics }) => leader(topics?.[0]?.topicId),
  InitProducerId: ({ transactionalId }) => coordinator(TRANSACTION, transactionalId),
  AddPartitionsToTxn: ({ v3AndBelowTransactionalId }) => coordinator(TRANSACTION, v3AndBelowTransactionalId),
  AddOffsetsToTxn: ({ transactionalId }) => coordinator(TRANSACTION, transactionalId),
  EndTxn: ({ transactionalId }) => coordinator(TRANSACTION, transactionalId),
  TxnOffsetCommit: ({ groupId }) => coordinator(GROUP, groupId),
  OffsetCommit: ({ groupId }) => coordinator(GROUP, groupId),
  OffsetFetch: ({ groupId, groups }) => coordinator(GROUP, groups?.[0]?.groupId ?? groupId),
  JoinGroup: ({ groupId }) => coordinator(GROUP, groupId),
  SyncGroup: ({ groupId }) => coordinator(GROUP, groupId),
  Heartbeat: ({ groupId }) => coordinator(GROUP, groupId),
  LeaveGroup: ({ groupId }) => coordinator(GROUP, groupId),
  ConsumerGroupHeartbeat: ({ groupId }) => coordinator(GROUP, groupId),
  ShareGroupHeartbeat: ({ groupId }) => coordinator(GROUP, groupId),
  DescribeShareGroupOffsets: ({ groups }) => coordinator(GROUP, groups?.[0]?.groupId),
}

/** By partition, for all clients of a process: they outlive a RoutingClient. */
const seenLeaderEpochs = new WeakMap<Host, Map<string, number>>()

class RoutingClient implements Requester {
  readonly #host: Host
  readonly #clientId: string
  readonly #bootstrap: Address
  /** By address. */
  readonly #connections = new Map<string, Promise<WireClient | null>>()
  /** By destination. Requests that wait for the same promise are sent in order. */
  readonly #routes = new Map<string, Promise<WireClient | null>>()
  readonly #inFlight = new Set<(response: null) => void>()
  /** An incremental ShareFetch has no topics, and goes where the session is. */
  #shareSession = ANY
  #isClosed = false

  constructor(host: Host, bootstrap: readonly Address[], clientId: string) {
    this.#host = host
    this.#clientId = clientId
    this.#bootstrap = bootstrap[host.random.below(bootstrap.length)]!
  }

  send<Name extends ApiName>(name: Name, version: number, request: RequestInputOf<Name>) {
    return new Promise<ResponseOf<Name> | null>((resolve, reject) => {
      if (this.#isClosed) return resolve(null)
      const destination = this.#destinationOf(name, request)
      const key = JSON.stringify(destination)
      const route = this.#routes.get(key) ?? this.#find(destination)
      this.#routes.set(key, route)
      this.#inFlight.add(resolve)
      const timer = this.#host.timers.after(REQUEST_TIMEOUT_MS, () => this.close())
      const onResponse = (response: ResponseOf<Name> | null) => {
        timer.cancel()
        if (response === null) return this.close()
        if (hasStaleRoute(response)) this.#routes.delete(key)
        this.#inFlight.delete(resolve)
        resolve(response)
      }
      route.then((client) => client?.send(name, version, request) ?? null).then(onResponse, reject)
    })
  }

  close(): void {
    this.#isClosed = true
    for (const connection of this.#connections.values()) void connection.then((client) => client?.close())
    this.#connections.clear()
    for (const resolve of this.#inFlight) resolve(null)
    this.#inFlight.clear()
  }

  #destinationOf<Name extends ApiName>(name: Name, request: RequestInputOf<Name>): Destination {
    const destination = DESTINATIONS[name]?.(request) ?? ANY
    if (name !== 'ShareFetch') return destination
    if (destination.kind === 'leader' && destination.topic !== '') this.#shareSession = destination
    return this.#shareSession
  }

  async #find(destination: Destination): Promise<WireClient | null> {
    const bootstrap = await this.#connect(this.#bootstrap)
    if (bootstrap === null || destination.kind === 'any') return bootstrap
    if (destination.kind === 'coordinator') {
      const request = { keyType: destination.keyType, coordinatorKeys: [destination.key] }
      const found = (await bootstrap.send('FindCoordinator', 4, request))?.coordinators[0]
      return found?.errorCode === ErrorCode.NONE ? this.#connect(found) : null
    }
    const metadata = await bootstrap.send('Metadata', 12, { topics: null, allowAutoTopicCreation: false })
    const topic = metadata?.topics.find(({ name, topicId }) => [name, topicId].includes(destination.topic))
    const partition = topic?.partitions.find(({ partitionIndex }) => partitionIndex === destination.partition)
    if (partition !== undefined && this.#isOutdated(destination, topic!.topicId, partition.leaderEpoch)) return null
    const broker = metadata?.brokers.find(({ nodeId }) => nodeId === partition?.leaderId)
    return broker === undefined ? null : this.#connect(broker)
  }

  /**
   * A consumer ignores metadata of an earlier leader epoch than it has seen (KIP-320): the log of a replaced leader may
   * end below its position. Writers keep using such metadata, which sends more requests to replaced leaders.
   */
  #isOutdated(destination: Destination & { kind: 'leader' }, topicId: string, leaderEpoch: number): boolean {
    if (!destination.isRead) return false
    const epochs = seenLeaderEpochs.get(this.#host) ?? new Map<string, number>()
    seenLeaderEpochs.set(this.#host, epochs)
    const key = `${topicId}-${destination.partition}`
    if (leaderEpoch < (epochs.get(key) ?? 0)) return true
    epochs.set(key, leaderEpoch)
    return false
  }

  async #connect({ host, port }: Address): Promise<WireClient | null> {
    if (this.#isClosed) return null
    const key = `${host}:${port}`
    const connection = this.#connections.get(key) ?? this.#open({ host, port })
    this.#connections.set(key, connection)
    return connection
  }

  async #open(address: Address): Promise<WireClient | null> {
    try {
      return new WireClient(await this.#host.network.connect(address), this.#clientId)
    } catch (error) {
      if (error instanceof NetworkError) return null
      throw error
    }
  }
}

function hasStaleRoute(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return false
  return ('errorCode' in value && STALE_ROUTE.has(value.errorCode)) || Object.values(value).some(hasStaleRoute)
}
