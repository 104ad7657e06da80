// Tokens that refill at a steady rate, up to a burst (KIP-599). A caller that finds any token left may overdraw the
// bucket; the next one must wait until the debt is paid. Source: TokenBucket.

import { MAX_THROTTLE_MS } from './rate.ts'

export class TokenBucket {
  readonly #burstSeconds: number
  #tokens = Number.POSITIVE_INFINITY
  #updated = 0

  /** A full bucket holds what comes in within `burstSeconds`. */
  constructor(burstSeconds: number) {
    this.#burstSeconds = burstSeconds
  }

  /** `perSecond`: the current quota; `now`: monotonic milliseconds. */
  take(count: number, perSecond: number, now: number): void {
    this.#refill(perSecond, now)
    this.#tokens -= count
  }

  /** Milliseconds until the debt is paid; 0 if there is none. */
  debtMs(perSecond: number, now: number): number {
    this.#refill(perSecond, now)
    return this.#tokens < 0 ? Math.min(Math.round((-this.#tokens / perSecond) * 1000), MAX_THROTTLE_MS) : 0
  }

  #refill(perSecond: number, now: number): void {
    const come = (perSecond * (now - this.#updated)) / 1000
    this.#tokens = Math.min(this.#burstSeconds * perSecond, this.#tokens + come)
    this.#updated = now
  }
}
