// Cooperative scheduling. A long loop yields every few milliseconds, so that requests and fsync callbacks can run:
//
//   const budget = new TimeBudget(host)
//   for (const each of many) {
//     if (budget.isOver) await budget.next()
//     …
//   }
//
// If the caller decides whether the work may block, the loop is a generator. It yields where it could pause, and it
// yields the I/O that it has to wait for:
//
//   await budget.run(loading())    other events run in between, and I/O goes to the thread pool
//   runBlocking(loading())         nothing else runs, and I/O blocks the event loop

import type { Host } from '../host.ts'
import { Semaphore } from './semaphore.ts'
import { sleep } from './sleep.ts'

/** An I/O operation that can run inline or in the thread pool. Its error is thrown at the `yield`. */
export interface IoWait {
  inLoop(): void
  inPool(done: (error: Error | null) => void): void
}

/** Long-running work that yields wherever its caller could pause it. */
export type Coroutine<Result = void> = Generator<IoWait | undefined, Result, undefined>

/** Runs a coroutine to its end on the main thread, for a caller that cannot wait. */
export function runBlocking<Result>(steps: Coroutine<Result>): Result {
  let step = steps.next()
  while (step.done !== true) {
    try {
      step.value?.inLoop()
    } catch (error) {
      step = steps.throw(error)
      continue
    }
    step = steps.next()
  }
  return step.value
}

/** The result of a coroutine that was cancelled. */
export const CANCELLED = Symbol('cancelled')

/** Checks `isWanted` after every yield. Once it returns false, only the coroutine's `finally` blocks run. */
export function* cancellable<Result>(
  isWanted: () => boolean,
  steps: Coroutine<Result | typeof CANCELLED>,
): Coroutine<Result | typeof CANCELLED> {
  try {
    let step = steps.next()
    while (step.done !== true) {
      let failure: { readonly error: unknown } | null = null
      try {
        yield step.value
      } catch (error) {
        failure = { error }
      }
      if (!isWanted()) return CANCELLED
      step = failure === null ? steps.next() : steps.throw(failure.error)
    }
    return step.value
  } finally {
    steps.return(CANCELLED)
  }
}

const SLICE_MS = 5

export class TimeBudget {
  readonly #host: Pick<Host, 'clock' | 'timers'>
  readonly #sliceMs: number
  #endMs: number

  constructor(host: Pick<Host, 'clock' | 'timers'>, sliceMs = SLICE_MS) {
    this.#host = host
    this.#sliceMs = sliceMs
    this.#endMs = host.clock.monotonic() + sliceMs
  }

  get isOver(): boolean {
    return this.#host.clock.monotonic() >= this.#endMs
  }

  async run<Result>(steps: Coroutine<Result>): Promise<Result> {
    let step = steps.next()
    while (step.done !== true) {
      const error = step.value === undefined ? null : await this.#waitFor(step.value)
      if (this.isOver) await this.next()
      step = error === null ? steps.next() : steps.throw(error)
    }
    return step.value
  }

  async #waitFor(wait: IoWait): Promise<unknown> {
    // A synchronous throw is passed to the coroutine too, so that it can clean up.
    const error = await new Promise((resolve) => wait.inPool(resolve)).catch((thrown: unknown) => thrown)
    this.#endMs = this.#host.clock.monotonic() + this.#sliceMs
    return error
  }

  async next(): Promise<void> {
    await sleep(this.#host.timers, 0)
    this.#endMs = this.#host.clock.monotonic() + this.#sliceMs
  }
}

/** Runs coroutines one at a time, for work that takes memory and that any number of clients may request. */
export class CoroutineQueue {
  readonly #host: Pick<Host, 'clock' | 'timers'>
  readonly #jobs = new Semaphore(1)

  constructor(host: Pick<Host, 'clock' | 'timers'>) {
    this.#host = host
  }

  run<Result>(steps: Coroutine<Result>): Promise<Result> {
    return this.#jobs.run(() => new TimeBudget(this.#host).run(steps))
  }
}
