// All replica fetchers of a broker: `num.replica.fetchers` for each leader, started when the first partition needs one
// and stopped with the last.

import type { Host } from '../../../host/host.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import { ReplicationThrottle } from '../../network/quotas/replication-throttle.ts'
import type { Follower } from './follower.ts'
import { type FetchSettings, ReplicaFetcher, type ReplicaFetcherOptions } from './replica-fetcher.ts'

/**
 * Bounds the truncations that run at one time. After a failover thousands of logs may have diverged, and each
 * truncation holds a file descriptor, a thread of the pool and a read buffer.
 */
const MAX_TRUNCATIONS = 16

export interface ReplicaFetchersOptions extends Pick<ReplicaFetcherOptions, 'sender' | 'calls'> {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: { readonly image: MetadataImage }
  readonly router: Pick<PeerRouter, 'newClient' | 'proofs'>
}

export class ReplicaFetchers {
  /** For metrics: bytes copied from leaders since the start. */
  bytesIn = 0
  readonly throttle: ReplicationThrottle
  readonly #options: ReplicaFetchersOptions
  /** By leader id, then by the fetcher's number. */
  readonly #byLeader = new Map<number, Map<number, ReplicaFetcher>>()
  readonly #numbers = new Map<Follower, number>()
  readonly #truncations = new Semaphore(MAX_TRUNCATIONS)
  readonly #replacements = new Semaphore(MAX_TRUNCATIONS)
  #nextNumber = 0

  constructor(options: ReplicaFetchersOptions) {
    this.#options = options
    this.throttle = new ReplicationThrottle('follower', options.host.clock, options.config)
  }

  followers(): IterableIterator<Follower> {
    return this.#numbers.keys()
  }

  add(follower: Follower, isBeingAdded = false): void {
    const { leaderId } = follower
    const number = this.#nextNumber++ % this.#options.config.get('num.replica.fetchers')
    const fetchers = this.#byLeader.get(leaderId) ?? new Map<number, ReplicaFetcher>()
    const fetcher = fetchers.get(number) ?? this.#start(leaderId, number)
    this.#byLeader.set(leaderId, fetchers.set(number, fetcher))
    this.#numbers.set(follower, number)
    fetcher.add(follower, isBeingAdded)
  }

  remove(follower: Follower): void {
    const number = this.#numbers.get(follower)
    const fetchers = this.#byLeader.get(follower.leaderId)
    const fetcher = number === undefined ? undefined : fetchers?.get(number)
    if (number === undefined || fetchers === undefined || fetcher === undefined) return
    this.#numbers.delete(follower)
    fetcher.remove(follower)
    if (!fetcher.isEmpty) return
    fetcher.stop()
    fetchers.delete(number)
    if (fetchers.size === 0) this.#byLeader.delete(follower.leaderId)
  }

  onBrokersChanged(brokerIds: Iterable<number>): void {
    for (const brokerId of brokerIds) {
      for (const fetcher of this.#byLeader.get(brokerId)?.values() ?? []) fetcher.reconnect()
    }
  }

  stop(): void {
    for (const follower of [...this.#numbers.keys()]) this.remove(follower)
  }

  #start(leaderId: number, number: number): ReplicaFetcher {
    const { host, router, calls, metadata, sender, config } = this.#options
    return new ReplicaFetcher({
      host,
      leaderId,
      calls,
      sender,
      leaderTakesReports: () => {
        const leader = metadata.image.brokers.get(leaderId)
        return leader !== undefined && isMilena(leader)
      },
      throttle: this.throttle,
      truncations: this.#truncations,
      replacements: this.#replacements,
      connect: () => router.newClient(leaderId, `broker-${sender().brokerId}-fetcher-${number}`),
      brokerProof: () => router.proofs.proofFor(leaderId),
      settings: () => settingsOf(config),
      onFetched: (size) => {
        this.bytesIn += size
      },
    })
  }
}

function settingsOf(config: BrokerConfig): FetchSettings {
  return {
    maxWaitMs: config.get('replica.fetch.wait.max.ms'),
    minBytes: config.get('replica.fetch.min.bytes'),
    maxBytes: config.get('replica.fetch.response.max.bytes'),
    partitionMaxBytes: config.get('replica.fetch.max.bytes'),
    maxBackoffMs: config.get('replica.fetch.backoff.ms'),
    timeoutMs: config.get('replica.socket.timeout.ms'),
  }
}
