// Limits failed logins by client network. Nothing is counted by user alone, so a stranger cannot lock a user out from
// another address.

import type { Clock } from '../../../host/host.ts'
import { ApiFailure, DMS_ERROR } from '../http/failure.ts'

const WINDOW_MS = 60_000
const MAX_FAILURES_PER_USER = 5
const MAX_FAILURES_PER_ADDRESS = 30
/** Bounds the memory. Beyond it, the oldest networks are forgotten. */
const MAX_TRACKED_ADDRESSES = 10_000

interface Failures {
  readonly untilMs: number
  readonly userNames: string[]
}

export class LoginFailures {
  readonly #clock: Clock
  /** By network, oldest first. */
  readonly #failures = new Map<string, Failures>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Throws a 429 if the network has used up its attempts. */
  admit(network: string, userName: string): void {
    const { untilMs = 0, userNames = [] } = this.#failures.get(network) ?? {}
    const leftMs = untilMs - this.#clock.monotonic()
    const ofUser = userNames.filter((name) => name === userName)
    const isExceeded = ofUser.length >= MAX_FAILURES_PER_USER || userNames.length >= MAX_FAILURES_PER_ADDRESS
    if (leftMs > 0 && isExceeded) throw tooMany('logins have failed', leftMs)
  }

  count(network: string, userName: string): void {
    const nowMs = this.#clock.monotonic()
    for (const [oldest, { untilMs }] of this.#failures) {
      if (untilMs > nowMs && this.#failures.size < MAX_TRACKED_ADDRESSES) break
      this.#failures.delete(oldest)
    }
    const failures = this.#failures.get(network) ?? { untilMs: nowMs + WINDOW_MS, userNames: [] }
    failures.userNames.push(userName)
    this.#failures.set(network, failures)
  }
}

export function tooMany(what: string, waitMs: number): ApiFailure {
  const seconds = String(Math.ceil(waitMs / 1000))
  const message = `Too many ${what} from this address; try again in ${seconds} s.`
  return new ApiFailure(429, DMS_ERROR.flowControl, message, { 'Retry-After': seconds })
}
