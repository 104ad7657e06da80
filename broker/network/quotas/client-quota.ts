// One kind of rate quota: bytes produced, bytes fetched, or request time. Recording usage returns the client's throttle
// time. Source: ClientQuotaManager, ClientRequestQuotaManager.

import type { Clock } from '../../../host/host.ts'
import { WindowedRate, type Windows } from '../../../host/metrics/rate.ts'
import { BROKER_PRINCIPAL } from '../../../protocol/acl.ts'
import { truncated } from '../clients/client.ts'
import type { Bounds } from './bounds.ts'
import { ThrottledClients } from './throttled-clients.ts'

/** The most rates that are tracked at a time. */
const MAX_RATES = 10_000

/** The principal's name and the client id, which is empty if there is none. */
export interface QuotaClient {
  readonly user: string
  readonly clientId: string
  /** The brokers' own principal. A default quota would mute the connection by which the quota is removed. */
  readonly isExempt?: boolean
}

const USER_PREFIX = 'User:'

/** Converts the principal and client id of a request. */
export function quotaClient(principal: string, clientId: string | null): QuotaClient {
  const user = principal.startsWith(USER_PREFIX) ? principal.slice(USER_PREFIX.length) : principal
  return { user, clientId: clientId ?? '', isExempt: principal === BROKER_PRINCIPAL }
}

/** As the list of throttled clients keeps it. */
export const shortened = ({ user, clientId }: QuotaClient): QuotaClient => ({
  user: truncated(user),
  clientId: truncated(clientId),
})

export class ClientQuota {
  readonly throttled = new ThrottledClients<QuotaClient>()
  readonly #clock: Clock
  readonly #windows: Windows
  readonly #maxThrottleMs: number
  readonly #rates = new Map<string, WindowedRate>()
  #bounds: Bounds

  constructor(clock: Clock, windows: Windows, bounds: Bounds, maxThrottleMs = Number.POSITIVE_INFINITY) {
    this.#clock = clock
    this.#windows = windows
    this.#bounds = bounds
    this.#maxThrottleMs = maxThrottleMs
  }

  /** Replaces the limits. Recorded usage is kept. */
  set bounds(bounds: Bounds) {
    this.#bounds = bounds
  }

  /** Returns the total throttle time in milliseconds; 0 within the quota. */
  record(client: QuotaClient, amount: number): number {
    const bound = this.#boundOf(client)
    if (bound === null) return 0
    const now = this.#clock.monotonic()
    const rate = this.#rate(bound.key, now)
    rate.record(amount, now)
    const throttleMs = Math.min(rate.excessMs(bound.limit, now), this.#maxThrottleMs)
    if (throttleMs > 0) this.throttled.note(bound, shortened(client), throttleMs, now)
    return throttleMs
  }

  /** Refunds an amount that was recorded but not sent. */
  takeBack(client: QuotaClient, amount: number): void {
    const bound = this.#boundOf(client)
    if (bound !== null) this.#rates.get(bound.key)?.record(-amount, this.#clock.monotonic())
  }

  /** The quota of all windows but one. A larger single amount could never be within the quota. */
  maxAtOnce(client: QuotaClient): number {
    const bound = this.#boundOf(client)
    if (bound === null) return Number.POSITIVE_INFINITY
    const { count, sizeMs } = this.#windows
    return (bound.limit * Math.max(1, count - 1) * sizeMs) / 1000
  }

  #boundOf({ user, clientId, isExempt }: QuotaClient) {
    return isExempt ? null : this.#bounds.find(user, clientId)
  }

  #rate(key: string, now: number): WindowedRate {
    let rate = this.#rates.get(key)
    if (rate === undefined) {
      if (this.#rates.size >= MAX_RATES) this.#makeRoom(now)
      rate = new WindowedRate(this.#windows)
      this.#rates.set(key, rate)
    }
    return rate
  }

  /** Evicts idle rates and, if those are few, the oldest ones, enough to make the next eviction rare. */
  #makeRoom(now: number): void {
    for (const [key, rate] of this.#rates) if (rate.isIdle(now)) this.#rates.delete(key)
    for (const key of this.#rates.keys()) {
      if (this.#rates.size <= (MAX_RATES * 3) / 4) return
      this.#rates.delete(key)
    }
  }
}
