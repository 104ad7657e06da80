// Keeps a replaced leader from delivering a queue group's records that were accepted through its successor.
// Only a write of the delivery state tells a leader that it has been replaced, and not every delivery waits for one.
//
// A write that succeeds was ordered before any successor loaded the state. A leader delivers for LEASE_MS from the
// start of such a write, and a successor confirms nothing for LEASE_MS after loading. A busy group renews the lease
// with its acknowledgements; an idle one needs an empty write before its next delivery.
//
// A record that this leader has appended less than LEASE_MS ago needs no lease. A successor that has the record has
// fetched it as a follower, so it has loaded the state after the append, and confirms nothing yet.

import type { Host } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'

export const LEASE_MS = 500
/** Bounds how long an unavailable share coordinator holds up a fetch. */
const VERIFY_TIMEOUT_MS = 5000

export class LeaderLease {
  readonly #host: Host
  #expiresAtMs = Number.NEGATIVE_INFINITY
  #predecessorExpiresAtMs = Number.NEGATIVE_INFINITY
  #verification: { readonly startedAtMs: number; readonly isLeader: Promise<boolean> } | null = null

  constructor(host: Host) {
    this.#host = host
  }

  /** Whether records may be delivered that this leader has appended no earlier than `appendedAtMs`. */
  covers(appendedAtMs: number): boolean {
    return this.#host.clock.monotonic() < Math.max(this.#expiresAtMs, appendedAtMs + LEASE_MS)
  }

  /** The state was loaded, and another broker may have led before. */
  onTakeover(): void {
    this.#predecessorExpiresAtMs = this.#host.clock.monotonic() + LEASE_MS
  }

  /** `startedAtMs` is of a write that has succeeded. */
  renew(startedAtMs: number): void {
    this.#expiresAtMs = Math.max(this.#expiresAtMs, startedAtMs + LEASE_MS)
  }

  /** Returns `value`, or a promise of it while a predecessor may still deliver. */
  afterPredecessor<T>(value: T): T | Promise<T> {
    const leftMs = this.#predecessorExpiresAtMs - this.#host.clock.monotonic()
    if (leftMs <= 0) return value
    return new Promise((resolve) => this.#host.timers.after(Math.ceil(leftMs), () => resolve(value)))
  }

  /**
   * Resolves to true if the lease was valid at the time of this call, however long the write took. Concurrent calls
   * share a write.
   */
  verify(write: (done: (isWritten: boolean) => void) => void): Promise<boolean> {
    const { clock, timers } = this.#host
    const nowMs = clock.monotonic()
    if (this.#verification === null || nowMs >= this.#verification.startedAtMs + LEASE_MS) {
      const { promise, resolve } = Promise.withResolvers<boolean>()
      this.#verification = { startedAtMs: nowMs, isLeader: within(timers, VERIFY_TIMEOUT_MS, promise, false) }
      write(resolve)
    }
    return this.#verification.isLeader
  }
}
