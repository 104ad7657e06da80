// Cooperative scheduling. A long loop yields when the turn has no more time for it (scheduler.ts):
//
//   const budget = new TimeBudget(host, 'background', 'retention')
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
import type { Priority, Scheduler, Work } from './scheduler.ts'
import { Semaphore } from './semaphore.ts'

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

/** One kind of work's view of the turn's budget. It has no state, so it may be kept and shared. */
export class TimeBudget implements Work {
  readonly priority: Priority
  readonly name: string
  readonly #scheduler: Scheduler

  constructor(host: Pick<Host, 'timers'>, priority: Priority, name: string) {
    this.priority = priority
    this.name = name
    this.#scheduler = host.timers.scheduler
  }

  get isOver(): boolean {
    return this.#scheduler.isOver(this)
  }

  /** Resolves when the work may go on. The caller then takes at least one step before it asks again. */
  readonly next = (): Promise<void> => new Promise((resolve) => this.#scheduler.post(this, resolve))

  /** Visits the items in order. A collection that is being iterated may change between two of them. */
  async forEach<Item>(items: Iterable<Item>, visit: (item: Item) => void): Promise<void> {
    for (const item of items) {
      visit(item)
      if (this.isOver) await this.next()
    }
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
    return await new Promise((resolve) => wait.inPool(resolve)).catch((thrown: unknown) => thrown)
  }
}

/** Runs coroutines one at a time, for work that takes memory and that any number of clients may request. */
export class CoroutineQueue {
  readonly #budget: TimeBudget
  readonly #jobs = new Semaphore(1)

  constructor(budget: TimeBudget) {
    this.#budget = budget
  }

  run<Result>(steps: Coroutine<Result>): Promise<Result> {
    return this.#jobs.run(() => this.#budget.run(steps))
  }
}
