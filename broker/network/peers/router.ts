// Takes a request to the broker that must handle it: a partition's leader, a key's coordinator or a given broker. When
// that is this broker, the call's `local` function runs at once, with no encoding and no promise in between. Requests
// for the controller go through a ControllerChannel (metadata/controller-channel.ts), which is local or remote too.

import { PeerClient, type SendOptions } from '../../../client/connection/peer-client.ts'
import { PeerError } from '../../../client/connection/peer-error.ts'
import type { PeerSecurity } from '../../../client/connection/peer-security.ts'
import type { Host } from '../../../host/host.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../../protocol/apis.ts'
import type { BrokerProofs } from '../../metadata/broker-proof.ts'
import type { MetadataImage } from '../../metadata/image.ts'

const NO_BROKER = -1

/** One operation in both its forms, a function call and a request, with the same result. */
export interface RoutedCall<Name extends ApiName, Result> extends SendOptions {
  readonly api: Name
  /** The request may go around a broken link, through a third node (relay.ts). */
  readonly mayBeRelayed?: boolean
  local(): Result | Promise<Result>
  /** `peerId` is the broker to which it is sent: the receiver, or the third node of a relayed request. */
  request(peerId: number): RequestInputOf<Name>
  result(response: ResponseOf<Name>): Result
  /** There is no such broker at present, or it did not respond. The request may have taken effect all the same. */
  unavailable(): Result
}

/** An internal topic whose partition leaders are the coordinators of its keys. */
export interface KeyedTopic {
  readonly name: string
  /** undefined while the topic does not exist. */
  partitionOf(key: string): number | undefined
  /** Asks the controller to create the topic. Never rejects. */
  create(): Promise<void>
}

export interface RequestRelay {
  /** Returns undefined if the request has to go directly. */
  send<Name extends ApiName, Result>(toId: number, call: RoutedCall<Name, Result>): Promise<Result> | undefined
}

export interface RouterOptions {
  readonly host: Host
  readonly nodeId: number
  readonly metadata: { readonly image: MetadataImage }
  readonly proofs: BrokerProofs
  /** The name of the listener at which brokers reach each other. */
  readonly listener: string
  readonly security?: PeerSecurity
}

export class PeerRouter {
  readonly nodeId: number
  readonly proofs: BrokerProofs
  relay: RequestRelay | null = null
  /** By broker id, why the last request has failed, until one succeeds. */
  readonly errors = new Map<number, string>()
  readonly #options: RouterOptions
  /** By broker id. A new registration gets a new client, so that nothing waits on a connection to the old process. */
  readonly #clients = new Map<number, { readonly epoch: bigint; readonly client: PeerClient }>()
  readonly #silentSinceMs = new Map<number, number>()
  #isClosed = false

  constructor(options: RouterOptions) {
    this.#options = options
    this.nodeId = options.nodeId
    this.proofs = options.proofs
  }

  /** By broker id, the monotonic time of the first request since that broker's last response. */
  get silentSinceMs(): ReadonlyMap<number, number> {
    return this.#silentSinceMs
  }

  /** The broker id in the current metadata; -1 when the partition has no leader or does not exist. */
  leaderOf(topic: string, index: number): number {
    return this.#options.metadata.image.topics.partition(topic, index)?.leader ?? NO_BROKER
  }

  /** -1 when the partition does not exist. */
  leaderEpochOf(topic: string, index: number | undefined): number {
    return this.#options.metadata.image.topics.partition(topic, index ?? -1)?.leaderEpoch ?? -1
  }

  toLeader<Name extends ApiName, Result>(topic: string, index: number, call: RoutedCall<Name, Result>) {
    return this.toBroker(this.leaderOf(topic, index), call)
  }

  /** While the topic does not exist the coordinator is unavailable, and its creation is started. */
  toCoordinator<Name extends ApiName, Result>(topic: KeyedTopic, key: string, call: RoutedCall<Name, Result>) {
    const index = topic.partitionOf(key)
    if (index === undefined) void topic.create()
    return this.toBroker(index === undefined ? NO_BROKER : this.leaderOf(topic.name, index), call)
  }

  toBroker<Name extends ApiName, Result>(brokerId: number, call: RoutedCall<Name, Result>): Result | Promise<Result> {
    if (brokerId === this.nodeId) return call.local()
    const client = this.#clientOf(brokerId)
    if (client === undefined) return call.unavailable()
    const relayed = call.mayBeRelayed ? this.relay?.send(brokerId, call) : undefined
    if (relayed !== undefined) return relayed
    if (!this.#silentSinceMs.has(brokerId)) this.#silentSinceMs.set(brokerId, this.#options.host.clock.monotonic())
    return client.send(call.api, call.request(brokerId), call).then(
      (response) => {
        this.#silentSinceMs.delete(brokerId)
        this.errors.delete(brokerId)
        return call.result(response)
      },
      (error: unknown) => {
        if (!(error instanceof PeerError)) throw error
        this.errors.set(brokerId, error.message)
        const fields = { api: call.api, brokerId, error: error.message }
        this.#options.host.logger.debug('request to another broker failed', fields)
        return call.unavailable()
      },
    )
  }

  /** A client that the caller owns and closes. undefined if the broker is fenced or has no inter-broker listener. */
  newClient(brokerId: number, clientId: string): PeerClient | undefined {
    const { host, metadata, listener } = this.#options
    const endpoint = metadata.image.brokers.endpoint(brokerId, listener)
    return (
      endpoint && new PeerClient(host, { host: endpoint.host, port: endpoint.port }, clientId, this.#options.security)
    )
  }

  /** Fails the requests that wait for a broker, as if they had timed out. */
  abort(brokerId: number): void {
    this.#clients.get(brokerId)?.client.abort('the broker does not respond', 'timeout')
  }

  /** Fails what waits for brokers that were fenced or have registered again: a frozen process never responds. */
  onBrokersChanged(brokerIds: Iterable<number>): void {
    for (const brokerId of brokerIds) this.#dropIfStale(brokerId)
  }

  close(): void {
    this.#isClosed = true
    for (const { client } of this.#clients.values()) client.close()
    this.#clients.clear()
  }

  #clientOf(brokerId: number): PeerClient | undefined {
    this.#dropIfStale(brokerId)
    const known = this.#clients.get(brokerId)
    if (known !== undefined || this.#isClosed) return known?.client
    const epoch = this.#options.metadata.image.brokers.get(brokerId)?.epoch
    const client = this.newClient(brokerId, `broker-${this.nodeId}`)
    if (epoch !== undefined && client !== undefined) this.#clients.set(brokerId, { epoch, client })
    return client
  }

  #dropIfStale(brokerId: number): void {
    const known = this.#clients.get(brokerId)
    const broker = this.#options.metadata.image.brokers.get(brokerId)
    if (known === undefined || (broker?.epoch === known.epoch && !broker.fenced)) return
    this.#clients.delete(brokerId)
    this.#silentSinceMs.delete(brokerId)
    this.errors.delete(brokerId)
    known.client.close()
  }
}
