// What goes wrong again and again, ten times a second on a full disk, is news once a minute.

import type { Clock } from '../host.ts'

const INTERVAL_MS = 60_000

export class LogRateLimiter {
  readonly #clock: Clock
  #nextMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether it is to be told now. */
  take(): boolean {
    const now = this.#clock.monotonic()
    if (now < this.#nextMs) return false
    this.#nextMs = now + INTERVAL_MS
    return true
  }
}
