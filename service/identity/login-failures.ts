// Limits failed logins by client network. Nothing is counted by user alone, so a stranger cannot lock a user out from
// another address. Many users can share an address, as behind a proxy. The limit for a whole address therefore spares
// administrators, and users who have logged in from it before; the limit for each user applies to them too.

import type { Clock } from '../../host/host.ts'
import { ApiFailure, DMS_ERROR } from '../http/failure.ts'

const WINDOW_MS = 60_000
const MAX_FAILURES_PER_USER = 5
const MAX_FAILURES_PER_ADDRESS = 30
/** These two bound the memory. Beyond them, the oldest entries are forgotten. */
const MAX_TRACKED_ADDRESSES = 10_000
const MAX_FAMILIAR = 20_000

interface Failures {
  readonly untilMs: number
  count: number
  readonly byUser: Map<string, number>
}

export class LoginFailures {
  readonly #clock: Clock
  /** By network, oldest first. */
  readonly #failures = new Map<string, Failures>()
  /** The networks and users of successful logins, oldest first. */
  readonly #familiar = new Set<string>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isFamiliar(network: string, userName: string): boolean {
    return this.#familiar.has(`${network} ${userName}`)
  }

  /** Throws a 429 if the network has used up its attempts. */
  admit(network: string, userName: string, isAdmin = false): void {
    const failures = this.#failures.get(network)
    if (failures === undefined || failures.untilMs <= this.#clock.monotonic()) return
    const isBlocked = failures.count >= MAX_FAILURES_PER_ADDRESS && !isAdmin && !this.isFamiliar(network, userName)
    if (isBlocked || (failures.byUser.get(userName) ?? 0) >= MAX_FAILURES_PER_USER) throw this.#tooMany(failures)
  }

  succeed(network: string, userName: string): void {
    const key = `${network} ${userName}`
    this.#familiar.delete(key)
    this.#familiar.add(key)
    if (this.#familiar.size > MAX_FAMILIAR) this.#familiar.delete(this.#familiar.values().next().value!)
  }

  /** Throws the 429 that other names get from a blocked network, so that the response does not show who is spared. */
  fail(network: string, userName: string): void {
    const nowMs = this.#clock.monotonic()
    for (const [oldest, { untilMs }] of this.#failures) {
      if (untilMs > nowMs && this.#failures.size < MAX_TRACKED_ADDRESSES) break
      this.#failures.delete(oldest)
    }
    const failures = this.#failures.get(network) ?? { untilMs: nowMs + WINDOW_MS, count: 0, byUser: new Map() }
    this.#failures.set(network, failures)
    failures.byUser.set(userName, (failures.byUser.get(userName) ?? 0) + 1)
    if (++failures.count > MAX_FAILURES_PER_ADDRESS) throw this.#tooMany(failures)
  }

  #tooMany({ untilMs }: Failures): ApiFailure {
    const seconds = String(Math.ceil((untilMs - this.#clock.monotonic()) / 1000))
    const message = `Too many logins have failed from this address; try again in ${seconds} s.`
    return new ApiFailure(429, DMS_ERROR.flowControl, message, { 'Retry-After': seconds })
  }
}
