// Fair scheduling of busy sockets. libuv reads a socket until it is empty: for a producer with five 1 MB requests in
// flight that takes 8 ms, in which no other client is served. So sockets with more than one read's worth of input share
// a time budget per event-loop iteration, and so do sockets that are sent file parts. Interrupted sockets are queued
// for the next iterations, because the kernel would always report the same one first.

import type { Host } from '../host.ts'

const TIME_BUDGET_MS = 2

export interface ScheduledTask {
  proceed(): void
}

/**
 * `resume`: `proceed` only enables work for the next iteration, so one task is resumed per iteration. `work`: `proceed`
 * does the work before it returns.
 */
type Mode = 'resume' | 'work'

export class FairScheduler {
  readonly #host: Pick<Host, 'clock' | 'timers'>
  readonly #mode: Mode
  /** When the first task of this iteration called `mayProceed`, monotonic; 0 if none has. */
  #startMs = 0
  #endIsDue = false
  readonly #interrupted = new Set<ScheduledTask>()

  constructor(host: Pick<Host, 'clock' | 'timers'>, mode: Mode) {
    this.#host = host
    this.#mode = mode
  }

  /** Call after a full read, or before a piece of a file. False: the task must stop until its `proceed` is called. */
  mayProceed(task: ScheduledTask): boolean {
    if (this.#startMs === 0) {
      this.#startMs = this.#host.clock.monotonic()
      this.#endLater()
      return true
    }
    if (!this.#isOver) return true
    this.#interrupted.add(task)
    return false
  }

  /** An interrupted task must not be resumed by anything else, or it would overtake the others. */
  isInterrupted(task: ScheduledTask): boolean {
    return this.#interrupted.has(task)
  }

  #endLater(): void {
    if (this.#endIsDue) return
    this.#endIsDue = true
    this.#host.timers.endOfTurn(this.#end)
  }

  readonly #end = (): void => {
    this.#startMs = 0
    this.#endIsDue = false
    // A task that is interrupted again goes to the end of the set, and the time budget is spent by then.
    for (const next of this.#interrupted) {
      this.#interrupted.delete(next)
      next.proceed()
      if (this.#mode === 'resume' || this.#isOver) break
    }
    if (this.#interrupted.size > 0) this.#endLater()
  }

  get #isOver(): boolean {
    return this.#startMs !== 0 && this.#host.clock.monotonic() - this.#startMs >= TIME_BUDGET_MS
  }
}
