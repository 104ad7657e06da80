// Connection rate limits (KIP-612). Above the rate of the broker or the listener, a new connection waits before it is
// read. Above the rate of its IP address, or if too many are waiting, it waits and is then closed. Source:
// ConnectionQuotas.

import type { Clock } from '../../../host/host.ts'
import { WindowedRate, type Windows } from '../../../host/metrics/rate.ts'
import type { Bounds } from './bounds.ts'
import { ThrottledClients } from './throttled-clients.ts'

/** A connection that would wait longer is closed. Otherwise all would queue until their clients time out. */
const MAX_WAIT_MS = 10_000
const COME_AGAIN_MS = 1000
/** The most IP addresses that are tracked at a time. */
const MAX_ADDRESSES = 10_000

export interface Admission {
  /** Milliseconds until the connection is read or closed. */
  readonly waitMs: number
  readonly isRefused: boolean
}

const AT_ONCE: Admission = { waitMs: 0, isRefused: false }

/** The connection rate of the broker or of one listener. */
class Entrance {
  readonly #windows: Windows
  readonly #rate: WindowedRate
  /** When the last waiting connection is admitted. */
  #lastAdmissionMs = 0

  constructor(windows: Windows) {
    this.#windows = windows
    this.#rate = new WindowedRate(windows)
  }

  /** When a connection that arrives now would be admitted. */
  admissionMs(limit: number, now: number): number {
    if (limit === Number.POSITIVE_INFINITY) return now
    this.#rate.record(1, now)
    const { sizeMs } = this.#windows
    const excess = Math.min(this.#rate.excessMs(limit, now), sizeMs)
    this.#rate.record(-1, now)
    if (excess === 0) return now
    // Connections are spaced out, or all that arrive in one second would be admitted together. A rate of 0 still admits
    // one per window, so that an operator can connect to change it.
    return Math.max(now + excess, this.#lastAdmissionMs + Math.min(1000 / limit, sizeMs))
  }

  count(admissionMs: number, now: number): void {
    this.#rate.record(1, now)
    this.#lastAdmissionMs = Math.max(this.#lastAdmissionMs, admissionMs)
  }
}

export class ConnectionRates {
  /** The listeners whose new connections wait. A connection above the rate of its address is refused instead. */
  readonly throttled = new ThrottledClients<string>()
  readonly #clock: Clock
  readonly #windows: Windows
  /** max.connection.creation.rate of a listener, or with null of the broker; Infinity: none. */
  readonly #limit: (listener: string | null) => number
  /** By listener; null: the broker. */
  readonly #entrances = new Map<string | null, Entrance>()
  readonly #byAddress = new Map<string, WindowedRate>()
  /** Null if no IP address has a quota. */
  bounds: Bounds | null = null

  constructor(clock: Clock, windows: Windows, limit: (listener: string | null) => number) {
    this.#clock = clock
    this.#windows = windows
    this.#limit = limit
  }

  /** A protected listener is neither limited by the broker's rate nor counted in it. */
  admit(ip: string, listener: string, isProtected = false): Admission {
    const now = this.#clock.monotonic()
    const ofAddress = this.#ofAddress(ip, now)
    if (ofAddress > 0) return { waitMs: ofAddress, isRefused: true }
    const [ofBroker, ofListener] = [this.#entrance(null), this.#entrance(listener)]
    const brokerAtMs = isProtected ? now : ofBroker.admissionMs(this.#limit(null), now)
    const times = [brokerAtMs, ofListener.admissionMs(this.#limit(listener), now)] as const
    const waitMs = Math.max(...times) - now
    if (waitMs > 0) {
      const limit = this.#limit(times[1] > brokerAtMs ? listener : null)
      this.throttled.note({ key: `${listener} ${limit}`, limit }, `new connections on ${listener}`, waitMs, now)
    }
    if (waitMs > Math.max(MAX_WAIT_MS, this.#windows.sizeMs)) return { waitMs: COME_AGAIN_MS, isRefused: true }
    if (!isProtected) ofBroker.count(brokerAtMs, now)
    ofListener.count(times[1], now)
    return waitMs === 0 ? AT_ONCE : { waitMs, isRefused: false }
  }

  #entrance(listener: string | null): Entrance {
    const known = this.#entrances.get(listener)
    if (known !== undefined) return known
    const entrance = new Entrance(this.#windows)
    this.#entrances.set(listener, entrance)
    return entrance
  }

  /** A rejected connection is not counted, or an address that keeps retrying would never be admitted again. */
  #ofAddress(ip: string, now: number): number {
    const bound = this.bounds?.findAddress(ip) ?? null
    if (bound === null) return 0
    let rate = this.#byAddress.get(ip)
    if (rate === undefined) {
      if (this.#byAddress.size >= MAX_ADDRESSES) this.#forgetIdle(now)
      rate = new WindowedRate(this.#windows)
      this.#byAddress.set(ip, rate)
    }
    rate.record(1, now)
    const excess = rate.excessMs(bound.limit, now)
    if (excess > 0) rate.record(-1, now)
    return Math.min(excess, this.#windows.sizeMs)
  }

  #forgetIdle(now: number): void {
    for (const [ip, rate] of this.#byAddress) if (rate.isIdle(now)) this.#byAddress.delete(ip)
    if (this.#byAddress.size >= MAX_ADDRESSES) this.#byAddress.clear()
  }
}
