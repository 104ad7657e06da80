// Who writes to files: the event loop, or the host's pool. A write goes to the page cache, as fast as memory, until the
// device cannot keep up: then whoever writes waits for it, and a loop that waits keeps everybody waiting. What that
// depends on, the device, is common to all logs. (Reads: storage/read/read-policy.ts.)

import type { Clock } from '../../../host/host.ts'

/**
 * How long the pool writes when two writes have waited for the device, the second within SLOW_AGAIN_MS: one alone may
 * be a thread that was not given its processor, unless it is VERY_SLOW_MS. Then the loop tries again, if the pool has
 * not waited meanwhile either.
 */
const POOL_FOR_MS = 1000
const SLOW_AGAIN_MS = 2000
const VERY_SLOW_MS = 50
/** A large write may take this much longer. */
const SLOW_MS_PER_BYTE = 5 / 1024 / 1024

export interface WritePlaceOptions {
  readonly slowWriteMs: number
  readonly poolWriteFromSize: number
}

export class WritePolicy {
  readonly #clock: Clock
  readonly #options: WritePlaceOptions
  #lastSlowMs = Number.NEGATIVE_INFINITY
  #poolUntilMs = Number.NEGATIVE_INFINITY
  /** Until then small writes are left to the pool too: it has waited for the device itself. */
  #smallUntilMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, options: WritePlaceOptions) {
    this.#clock = clock
    this.#options = options
  }

  /** For `wroteInLoop` and `wroteInPool`. */
  now(): number {
    return this.#clock.monotonic()
  }

  /** For `size` bytes to be written now. */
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
