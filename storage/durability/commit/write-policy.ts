// Decides whether a file is written on the event loop or in the thread pool. A write to the page cache is as fast as
// memory until the device falls behind; then it blocks, and a blocked event loop stalls every client. All logs share
// the device, so they share this decision. For reads see storage/read/read-policy.ts.

import type { Clock } from '../../../host/host.ts'

/**
 * How long the pool takes over after two slow writes within SLOW_AGAIN_MS, or one of VERY_SLOW_MS. A single slow write
 * may only mean that the thread was descheduled. Slow writes in the pool extend the period.
 */
const POOL_FOR_MS = 1000
const SLOW_AGAIN_MS = 2000
const VERY_SLOW_MS = 50
/** The extra time that a large write may take without counting as slow. */
const SLOW_MS_PER_BYTE = 5 / 1024 / 1024

export interface WritePolicyOptions {
  readonly slowWriteMs: number
  readonly poolWriteFromSize: number
}

export class WritePolicy {
  readonly #clock: Clock
  readonly #options: WritePolicyOptions
  #lastSlowMs = Number.NEGATIVE_INFINITY
  #poolUntilMs = Number.NEGATIVE_INFINITY
  /** Until this time small writes go to the pool too, because a pool write was slow. */
  #smallUntilMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, options: WritePolicyOptions) {
    this.#clock = clock
    this.#options = options
  }

  /** The start time to pass to `wroteInLoop` or `wroteInPool`. */
  now(): number {
    return this.#clock.monotonic()
  }

  /** Whether a write of `size` bytes should go to the thread pool. */
  isPool(size: number): boolean {
    if (this.#poolUntilMs < 0) return false
    return this.now() < (size >= this.#options.poolWriteFromSize ? this.#poolUntilMs : this.#smallUntilMs)
  }

  wroteInLoop(startMs: number): void {
    const now = this.now()
    const elapsedMs = now - startMs
    if (elapsedMs < this.#options.slowWriteMs) return
    if (elapsedMs >= VERY_SLOW_MS || now - this.#lastSlowMs <= SLOW_AGAIN_MS) this.#poolUntilMs = now + POOL_FOR_MS
    this.#lastSlowMs = now
  }

  wroteInPool(startMs: number, size: number): void {
    const now = this.now()
    if (now - startMs < this.#options.slowWriteMs + size * SLOW_MS_PER_BYTE) return
    this.#poolUntilMs = now + POOL_FOR_MS
    this.#smallUntilMs = this.#poolUntilMs
    this.#lastSlowMs = now
  }
}
