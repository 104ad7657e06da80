// milena.limit.bytes.per.second in one direction: one budget for all clients, on top of each client's own quota.
//
// A request may overdraw the budget, so that a batch of any size passes. Clients are then throttled until the debt is
// paid. A throttled fetch returns no records, so a fetch is throttled only for the debt that it finds.

import type { Clock } from '../../../host/host.ts'
import { TokenBucket } from '../../../host/metrics/token-bucket.ts'
import type { ClientQuota, QuotaClient } from './client-quota.ts'
import { ThrottledClients } from './throttled-clients.ts'

/** Short, so that the limit holds within a few percent over a few seconds. */
const BURST_SECONDS = 0.1
/** Clients that honour their throttle times stay below this debt, unless there are very many. */
const MAX_DEBT_MS = 30_000
const CLIENTS = { produce: 'all producers', fetch: 'all consumers' } as const

export class BandwidthLimit {
  readonly throttled = new ThrottledClients<string>()
  readonly bytesPerSecond: number
  /** The clients' own quotas. */
  inner: ClientQuota | null = null
  readonly #clock: Clock
  readonly #direction: 'produce' | 'fetch'
  readonly #bucket = new TokenBucket(BURST_SECONDS)

  constructor(clock: Clock, direction: 'produce' | 'fetch', bytesPerSecond: number) {
    this.#clock = clock
    this.#direction = direction
    this.bytesPerSecond = bytesPerSecond
  }

  /** Muting does not hold clients that open a connection for each request, so producers are then refused. */
  get isExhausted(): boolean {
    return this.#bucket.debtMs(this.bytesPerSecond, this.#clock.monotonic()) > MAX_DEBT_MS
  }

  /** Returns the throttle time in milliseconds. */
  record(client: QuotaClient, size: number): number {
    const now = this.#clock.monotonic()
    const foundMs = this.#bucket.debtMs(this.bytesPerSecond, now)
    this.#bucket.take(size, this.bytesPerSecond, now)
    const debtMs = this.#direction === 'fetch' ? foundMs : this.#bucket.debtMs(this.bytesPerSecond, now)
    if (debtMs > 0) this.throttled.note({ key: '', limit: this.bytesPerSecond }, CLIENTS[this.#direction], debtMs, now)
    return Math.max(debtMs, this.inner?.record(client, size) ?? 0)
  }

  takeBack(client: QuotaClient, size: number): void {
    this.#bucket.take(-size, this.bytesPerSecond, this.#clock.monotonic())
    this.inner?.takeBack(client, size)
  }

  maxAtOnce(client: QuotaClient): number {
    const size = Math.ceil(this.bytesPerSecond * BURST_SECONDS)
    return Math.min(size, this.inner?.maxAtOnce(client) ?? size)
  }
}
