// Limits failed logins by client network. Nothing is counted by user alone, so a stranger cannot lock a user out from
// another address. Many users can share an address, as behind a proxy. The limit for a whole address therefore spares
// administrators, and users who have logged in from it before; the limit for each user applies to them too.
// That limit is a token bucket: five failures at once, and then five a minute.

import type { Clock } from '../../host/host.ts'
import { textKey } from '../../host/memory/text-key.ts'
import { type CommonError, throttled } from '../errors.ts'

const WINDOW_MS = 60_000
const MAX_FAILURES_PER_USER = 5
const MS_PER_FAILURE = WINDOW_MS / MAX_FAILURES_PER_USER
const MAX_FAILURES_PER_ADDRESS = 30
/** These two bound the memory. Beyond them, the oldest entries are forgotten. */
const MAX_TRACKED_ADDRESSES = 10_000
const MAX_FAMILIAR = 20_000

/** A digest, because a client chooses the name, and even a short one can be a slice that keeps its whole request. */
const keyOf = (userName: string): string => textKey(userName, 0)

interface Failures {
  /** The end of the window in which `count` counts. */
  untilMs: number
  count: number
  /** The time at which each user's bucket is full again. */
  readonly byUser: Map<string, number>
  /** From this time on, the entry has no effect. */
  expiresAtMs: number
}

export class LoginFailures {
  readonly #clock: Clock
  /** By network, in the order of their last failures. */
  readonly #failures = new Map<string, Failures>()
  /** The networks and users of successful logins, oldest first. */
  readonly #familiar = new Set<string>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isFamiliar(network: string, userName: string): boolean {
    return this.#familiar.has(`${network} ${keyOf(userName)}`)
  }

  hasFailedLately(network: string): boolean {
    return (this.#failures.get(network)?.expiresAtMs ?? 0) > this.#clock.monotonic()
  }

  /** The time until the network has another attempt for this user. Throws if the whole network is blocked. */
  waitMs(network: string, userName: string, isAdmin = false): number {
    const failures = this.#failures.get(network)
    if (failures === undefined) return 0
    const nowMs = this.#clock.monotonic()
    const isBlocked = failures.count >= MAX_FAILURES_PER_ADDRESS && failures.untilMs > nowMs
    if (isBlocked && !isAdmin && !this.isFamiliar(network, userName)) throw tooManyFailures(failures.untilMs - nowMs)
    const fullAtMs = failures.byUser.get(keyOf(userName)) ?? nowMs
    return Math.max(0, Math.ceil(fullAtMs - nowMs - (WINDOW_MS - MS_PER_FAILURE)))
  }

  /** Throws if the network has no attempt now. */
  admit(network: string, userName: string): void {
    const waitMs = this.waitMs(network, userName)
    if (waitMs > 0) throw tooManyFailures(waitMs)
  }

  succeed(network: string, userName: string): void {
    const key = `${network} ${keyOf(userName)}`
    this.#familiar.delete(key)
    this.#familiar.add(key)
    if (this.#familiar.size > MAX_FAMILIAR) this.#familiar.delete(this.#familiar.values().next().value!)
  }

  /** Throws the error that other names get from a blocked network, so that the response does not show who is spared. */
  fail(network: string, userName: string): void {
    const nowMs = this.#clock.monotonic()
    const failures = this.#failures.get(network) ?? { untilMs: nowMs, count: 0, byUser: new Map(), expiresAtMs: 0 }
    this.#failures.delete(network)
    for (const [oldest, { expiresAtMs }] of this.#failures) {
      if (expiresAtMs > nowMs && this.#failures.size < MAX_TRACKED_ADDRESSES) break
      this.#failures.delete(oldest)
    }
    this.#failures.set(network, failures)
    const { byUser } = failures
    if (failures.untilMs <= nowMs) {
      failures.untilMs = nowMs + WINDOW_MS
      failures.count = 0
      for (const [name, fullAtMs] of byUser) if (fullAtMs <= nowMs) byUser.delete(name)
    }
    const fullAtMs = Math.max(nowMs, byUser.get(keyOf(userName)) ?? nowMs) + MS_PER_FAILURE
    byUser.set(keyOf(userName), fullAtMs)
    failures.expiresAtMs = Math.max(failures.expiresAtMs, failures.untilMs, fullAtMs)
    if (++failures.count > MAX_FAILURES_PER_ADDRESS) throw tooManyFailures(failures.untilMs - nowMs)
  }
}

function tooManyFailures(waitMs: number): CommonError {
  const seconds = Math.max(1, Math.ceil(waitMs / 1000))
  return throttled(`Too many logins have failed from this address; try again in ${seconds} s.`, seconds * 1000)
}
