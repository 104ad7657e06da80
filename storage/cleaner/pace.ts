// Throttles the cleaner, the scrub or a repair: it runs as background work, leaves the CPU idle for most of the time,
// and stays below a rate of I/O. Cancellation is checked at each pause. Source: Throttler.

import type { Host } from '../../host/host.ts'
import { type Coroutine, TimeBudget } from '../../host/scheduling/coroutines.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import type { Task } from '../../host/scheduling/task.ts'

/** The work takes at most this share of the thread, even if nothing else wants it. */
const MAX_SHARE = 1 / 3
/** Short steps between waits for I/O never use up a turn, and rest once they add up to this. */
const MAX_UNRESTED_MS = 2

/** The log is closed, deleted or offline, or the broker is stopping. This is not a failure. */
export class CleaningAborted extends Error {
  override readonly name = 'CleaningAborted'
}

export class Pace {
  readonly #host: Host
  readonly #maxBytesPerSecond: () => number
  readonly #isAborted: () => boolean
  readonly #task: Task | undefined
  readonly #budget: TimeBudget
  #sliceStartMs: number
  /** The earliest time at which the work done so far is within its share. */
  #restedMs = 0
  /** The earliest time at which the I/O done so far is within the rate limit. */
  #allowedMs: number

  /** `task` is told that its step advances. */
  constructor(host: Host, maxBytesPerSecond: () => number, isAborted: () => boolean, task?: Task) {
    this.#host = host
    this.#budget = new TimeBudget(host, 'background', 'compaction, scrub or repair')
    this.#maxBytesPerSecond = maxBytesPerSecond
    this.#isAborted = isAborted
    this.#task = task
    this.#sliceStartMs = host.clock.monotonic()
    this.#allowedMs = this.#sliceStartMs
  }

  /** The turn has no more time, and `pause` is due. */
  get isOver(): boolean {
    return this.#budget.isOver
  }

  async pause(): Promise<void> {
    const nowMs = this.#host.clock.monotonic()
    this.#restedMs = Math.max(this.#restedMs, this.#sliceStartMs) + (nowMs - this.#sliceStartMs) / MAX_SHARE
    // Timers round up, so the fraction of a millisecond is left for the next pause.
    await this.#wait(Math.floor(this.#restedMs - nowMs))
    await this.#budget.next()
    this.resumed()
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
        if (this.isOver || usedMs >= MAX_UNRESTED_MS) await this.pause()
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
    this.#task?.advance()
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
