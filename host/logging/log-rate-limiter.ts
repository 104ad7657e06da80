// Limits one recurring log line, such as a write error on a full disk, to once per minute. For lines that peers can
// cause, rate-limited-log.ts also counts the suppressed ones.

import type { Clock } from '../host.ts'

const INTERVAL_MS = 60_000

export class LogRateLimiter {
  readonly #clock: Clock
  #nextMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether the line may be logged at this time. */
  take(): boolean {
    const now = this.#clock.monotonic()
    if (now < this.#nextMs) return false
    this.#nextMs = now + INTERVAL_MS
    return true
  }
}
