// All quotas of a broker. A kind of quota that is not set is null, and costs a request one null check.

import type { Clock } from '../../../host/host.ts'
import type { Windows } from '../../../host/metrics/rate.ts'
import { QUOTA } from '../../../protocol/quota-names.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { BandwidthLimit } from './bandwidth-limit.ts'
import { Bounds } from './bounds.ts'
import { ClientQuota, type QuotaClient } from './client-quota.ts'
import { ConnectionRates } from './connection-rates.ts'
import { type CpuHost, CpuLimit } from './cpu-limit.ts'
import { MutationQuota } from './mutation-quota.ts'
import type { Throttled } from './throttled-clients.ts'

/** The property's value for no limit. */
const NO_CONNECTION_LIMIT = 2_147_483_647

/** A text stands for all clients under a limit of the broker. */
export type Throttling = Throttled<QuotaClient | string>

export class Quotas {
  /** Bytes of requests. */
  produce: ClientQuota | BandwidthLimit | null = null
  /** Bytes of responses. */
  fetch: ClientQuota | BandwidthLimit | null = null
  /** Percent of the main thread's time. */
  request: ClientQuota | null = null
  mutations: MutationQuota | null = null
  readonly connections: ConnectionRates
  /** At least one of the four quotas above is set, so responses may have to be throttled. */
  isActive = false
  /** The limits for all clients together. If they are set, `produce` and `fetch` are these. */
  bandwidth: { readonly produce: BandwidthLimit; readonly fetch: BandwidthLimit } | null = null
  #cpu: { readonly limit: CpuLimit; readonly exemptListener: string } | null = null
  #ownProduce: ClientQuota | null = null
  #ownFetch: ClientQuota | null = null
  readonly #clock: Clock
  readonly #windows: Windows
  readonly #mutationWindows: Windows

  constructor(clock: Clock, config: BrokerConfig) {
    this.#clock = clock
    this.#windows = {
      count: config.get('quota.window.num'),
      sizeMs: config.get('quota.window.size.seconds') * 1000,
    }
    this.#mutationWindows = {
      count: config.get('controller.quota.window.num'),
      sizeMs: config.get('controller.quota.window.size.seconds') * 1000,
    }
    const name = 'max.connection.creation.rate'
    this.connections = new ConnectionRates(clock, this.#windows, (listener) => {
      const limit = listener === null ? config.get(name) : config.boundOf(listener, name)
      return limit === NO_CONNECTION_LIMIT ? Number.POSITIVE_INFINITY : limit
    })
  }

  /** The quotas of a new image. */
  apply(image: MetadataImage): void {
    const { sizeMs } = this.#windows
    this.#ownProduce = this.#rated(this.#ownProduce, Bounds.of(image, QUOTA.produce))
    this.#ownFetch = this.#rated(this.#ownFetch, Bounds.of(image, QUOTA.fetch))
    // Kafka mutes for request time no longer than a window.
    this.request = this.#rated(this.request, Bounds.of(image, QUOTA.request), sizeMs)
    const mutations = Bounds.of(image, QUOTA.mutations)
    if (mutations === null) this.mutations = null
    else if (this.mutations !== null) this.mutations.bounds = mutations
    else this.mutations = new MutationQuota(this.#clock, this.#mutationWindows, mutations)
    this.connections.bounds = Bounds.of(image, QUOTA.connections)
    this.#combine()
  }

  /** milena.limit.bytes.per.second. */
  limitBandwidth(bytesPerSecond: number | null): void {
    if (bytesPerSecond === (this.bandwidth?.produce.bytesPerSecond ?? null)) return
    const limitsOf = (rate: number) => ({
      produce: new BandwidthLimit(this.#clock, 'produce', rate),
      fetch: new BandwidthLimit(this.#clock, 'fetch', rate),
    })
    this.bandwidth = bytesPerSecond === null ? null : limitsOf(bytesPerSecond)
    this.#combine()
  }

  /** milena.limit.cpu.percent. null also stops its measurement. */
  limitCpu(host: CpuHost, percent: number | null, exemptListener: string): void {
    if (percent === null) {
      this.#cpu?.limit.stop()
      this.#cpu = null
    } else if (this.#cpu === null) this.#cpu = { limit: new CpuLimit(host, percent), exemptListener }
    else this.#cpu.limit.percent = percent
  }

  /** How long the next request on this listener has to wait for CPU time. */
  cpuPauseMs(listener: string): number {
    const cpu = this.#cpu
    return cpu === null || listener === cpu.exemptListener ? 0 : cpu.limit.pauseMs
  }

  /** Those who are held back most of the time, by the name of the quota or the property. */
  throttling(): [name: string, Throttling[]][] {
    const nowMs = this.#clock.monotonic()
    const byName = {
      [QUOTA.produce]: [this.#ownProduce],
      [QUOTA.fetch]: [this.#ownFetch],
      [QUOTA.request]: [this.request],
      [QUOTA.mutations]: [this.mutations],
      'max.connection.creation.rate': [this.connections],
      'milena.limit.bytes.per.second': [this.bandwidth?.produce, this.bandwidth?.fetch],
      'milena.limit.cpu.percent': [this.#cpu?.limit],
    }
    return Object.entries(byName).map(([name, quotas]) => [
      name,
      quotas.flatMap((quota): Throttling[] => [...(quota?.throttled.lasting(nowMs) ?? [])]),
    ])
  }

  #combine(): void {
    if (this.bandwidth !== null) {
      this.bandwidth.produce.inner = this.#ownProduce
      this.bandwidth.fetch.inner = this.#ownFetch
    }
    this.produce = this.bandwidth?.produce ?? this.#ownProduce
    this.fetch = this.bandwidth?.fetch ?? this.#ownFetch
    this.isActive = this.produce !== null || this.fetch !== null || this.request !== null || this.mutations !== null
  }

  #rated(before: ClientQuota | null, bounds: Bounds | null, maxThrottleMs?: number): ClientQuota | null {
    if (bounds === null) return null
    if (before === null) return new ClientQuota(this.#clock, this.#windows, bounds, maxThrottleMs)
    before.bounds = bounds
    return before
  }
}
