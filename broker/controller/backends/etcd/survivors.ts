// What a node tells etcd when etcd has lost its metadata. It says that it still runs, because a node with an empty
// directory would otherwise create a second cluster beside it, and it offers its copies for a recovery. It repeats
// both, because the operator may replace etcd again.

import { DiskError } from '../../../../host/disk.ts'
import type { Host, Timer } from '../../../../host/host.ts'
import { every } from '../../../../host/scheduling/every.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import { OutageLog } from '../../../metadata/outage-log.ts'
import { EtcdCopies, mayOffer, offerCopies } from '../recovery/etcd-copies.ts'
import type { SeenMetadata } from '../seen-metadata.ts'
import type { EtcdClient } from './client.ts'
import { EtcdError } from './etcd-error.ts'
import { endOf, type Keys } from './layout.ts'
import { reportStale } from './stale-reports.ts'
import type { LogStore } from './store.ts'

const INTERVAL_MS = 1000
const TTL_SECONDS = 4
const PAGE_SIZE = 1000

export interface SurvivorOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly client: EtcdClient
  readonly store: LogStore
  readonly clusterId: string
  readonly seen: SeenMetadata
}

export class Survivor {
  readonly #options: SurvivorOptions
  readonly #copies: EtcdCopies
  readonly #outage: OutageLog
  #timer: Timer | null = null
  #offering: Promise<void> | null = null
  #hasOffered = false

  constructor(options: SurvivorOptions) {
    this.#options = options
    this.#copies = new EtcdCopies(options.client, options.config.get('milena.cluster.name'))
    this.#outage = new OutageLog(options.host, {
      failing: 'etcd cannot be told which metadata this node has',
      recovered: 'etcd has been told which metadata this node has',
    })
  }

  announce(): void {
    const { host, config, client, store } = this.#options
    const key = store.keys.survivors + config.nodeId
    void this.#logged(async () => client.txn([], [{ put: key, value: '', lease: await client.grant(TTL_SECONDS) }]))
    this.#offering ??= this.#logged(() => this.#offer()).finally(() => {
      this.#offering = null
    })
    this.#timer ??= every(host.timers, INTERVAL_MS, () => this.announce())
  }

  /** For a node that has accepted the log. An offer that stays behind does no harm. */
  withdraw(): Promise<void> {
    return this.#logged(() => this.#copies.withdraw(this.#options.config.nodeId))
  }

  /** A start that has refused the log ends only when its copies are in etcd. */
  async stop(): Promise<void> {
    this.#timer?.cancel()
    await this.#offering
  }

  async #offer(): Promise<void> {
    const { host, config, client, store, clusterId, seen } = this.#options
    await seen.flush()
    if (!mayOffer(seen, client, store.keys)) return
    if (this.#hasOffered && (await this.#copies.isOffered(config.nodeId))) return
    if (!this.#hasOffered) await reportStale(client, store.keys, config.nodeId, clusterId)
    if (((await store.readState()).cluster?.clusterId ?? clusterId) !== clusterId) return
    await offerCopies(host, config, client)
    this.#hasOffered = true
    this.#outage.succeeded()
  }

  async #logged(work: () => Promise<unknown>): Promise<void> {
    try {
      await work()
    } catch (error) {
      if (!(error instanceof EtcdError || error instanceof DiskError || error instanceof StorageFault)) throw error
      this.#outage.failed(error.message)
    }
  }
}

/** Rejects with EtcdError. */
export async function survivorIds(client: EtcdClient, keys: Keys): Promise<string[]> {
  const found = await client.range(keys.survivors, endOf(keys.survivors), PAGE_SIZE)
  return found.map(({ key }) => key.slice(keys.survivors.length))
}
