// A loop that may take long gives way every few milliseconds: to requests, and to the syncs that others wait for.
//
//   const slices = new TimeBudget(host)
//   for (const each of many) {
//     if (slices.isOver) await slices.next()
//     …
//   }
//
// Where the caller decides whether it may take long, the loop is a generator. It yields where it could give way, and it
// yields what it has to wait for:
//
//   await slices.run(loading())    others have their turn, and the pool waits
//   atOnce(loading())              nobody has, and the event loop waits

import type { Host } from '../host.ts'

/** A wait for a device, in both ways. Its error is thrown where it was yielded. */
export interface IoWait {
  inLoop(): void
  inPool(done: (error: Error | null) => void): void
}

/** Work that may take long, and yields where its caller could give way. */
export type Coroutine<Result = void> = Generator<IoWait | undefined, Result, undefined>

/** For a caller who cannot wait. */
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

/** Instead of the result of steps that were not wanted any more. */
export const CANCELLED = Symbol('given up')

/** `isWanted` is asked wherever others may have had their turn. Once it says no, only `finally` blocks run. */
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
    // What it throws at once is the steps' to hear of too: they have to tidy up.
    const error = await new Promise((resolve) => wait.inPool(resolve)).catch((thrown: unknown) => thrown)
    this.#endMs = this.#host.clock.monotonic() + this.#sliceMs
    return error
  }

  async next(): Promise<void> {
    await new Promise<void>((resolve) => this.#host.timers.after(0, resolve))
    this.#endMs = this.#host.clock.monotonic() + this.#sliceMs
  }
}

/** For work that any number of clients may ask for, and that takes memory while it runs: one after the other. */
export class CoroutineQueue {
  readonly #host: Pick<Host, 'clock' | 'timers'>
  #last: Promise<unknown> = Promise.resolve()

  constructor(host: Pick<Host, 'clock' | 'timers'>) {
    this.#host = host
  }

  run<Result>(steps: Coroutine<Result>): Promise<Result> {
    const start = () => new TimeBudget(this.#host).run(steps)
    // Of an error its own caller is told.
    const result = this.#last.then(start, start)
    this.#last = result
    return result
  }
}
