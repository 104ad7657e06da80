// Throttles the cleaner, the scrub or a repair: it runs for some milliseconds of the event loop, then pauses so that
// requests are served, and stays below a rate of I/O. Cancellation is checked at each pause. Source: Throttler.

import type { Host } from '../../host/host.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { sleep } from '../../host/scheduling/sleep.ts'

const SLICE_MS = 2
/** The pause, as a multiple of the preceding time slice: compaction takes at most a third of the event loop. */
const PAUSE = 2

/** The log is closed, deleted or offline, or the broker is stopping. This is not a failure. */
export class CleaningAborted extends Error {
  override readonly name = 'CleaningAborted'
}

export class Pace {
  readonly #host: Host
  readonly #maxBytesPerSecond: () => number
  readonly #isAborted: () => boolean
  #sliceStartMs: number
  /** The earliest time at which the I/O done so far is within the rate limit. */
  #allowedMs: number

  constructor(host: Host, maxBytesPerSecond: () => number, isAborted: () => boolean) {
    this.#host = host
    this.#maxBytesPerSecond = maxBytesPerSecond
    this.#isAborted = isAborted
    this.#sliceStartMs = host.clock.monotonic()
    this.#allowedMs = this.#sliceStartMs
  }

  /** The time slice is used up, and `pause` is due. */
  get isOver(): boolean {
    return this.#host.clock.monotonic() - this.#sliceStartMs >= SLICE_MS
  }

  async pause(): Promise<void> {
    await this.#wait(PAUSE * (this.#host.clock.monotonic() - this.#sliceStartMs))
  }

  /** Runs a coroutine with its I/O in the thread pool. An abort is thrown into it, so that it can clean up. */
  async run<Result>(steps: Coroutine<Result>): Promise<Result> {
    let step = steps.next()
    while (step.done !== true) {
      const wait = step.value
      let error: unknown = null
      try {
        // The I/O starts at once: its file may be open for this step only.
        const usedMs = this.#host.clock.monotonic() - this.#sliceStartMs
        if (wait !== undefined) error = await new Promise((resolve) => wait.inPool(resolve))
        this.resumed()
        this.#sliceStartMs -= usedMs
        if (this.isOver) await this.pause()
      } catch (thrown) {
        error = thrown
      }
      step = error === null ? steps.next() : steps.throw(error)
    }
    return step.value
  }

  /** Starts a new time slice after an operation in the thread pool, during which the event loop was free. */
  resumed(): void {
    this.check()
    this.#sliceStartMs = this.#host.clock.monotonic()
  }

  /** Accounts for `size` bytes read or written. */
  async throttle(size: number): Promise<void> {
    const now = this.#host.clock.monotonic()
    this.#allowedMs = Math.max(this.#allowedMs, now) + (size * 1000) / Math.max(1, this.#maxBytesPerSecond())
    if (this.#allowedMs - now >= 1) await this.#wait(this.#allowedMs - now)
  }

  check(): void {
    if (this.#isAborted()) throw new CleaningAborted()
  }

  async #wait(delayMs: number): Promise<void> {
    // Sleeps in short steps, so that a shutdown does not wait long.
    for (let left = delayMs; left > 0; left -= 100) {
      await sleep(this.#host.timers, Math.min(left, 100))
      this.check()
    }
    this.#sliceStartMs = this.#host.clock.monotonic()
  }
}
