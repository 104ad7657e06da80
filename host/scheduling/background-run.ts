// Runs a coroutine with its I/O in the thread pool. Whoever cannot wait for its end finishes it on the event loop,
// beginning with the I/O in flight. So for such a caller the steps take effect as a whole, and each of their waits must
// be safe to run twice.

import type { Coroutine, IoWait } from './coroutines.ts'

export class BackgroundRun {
  readonly #steps: Coroutine
  readonly #onEnded: (error: unknown) => void
  readonly #onLateError: (error: Error) => void
  /** The wait in the thread pool that the steps continue after. */
  #wait: IoWait | null = null

  /**
   * `onEnded` is called once, with null or what the steps threw. `onLateError` gets the failure of a wait that `finish`
   * has repeated: an fsync reports a lost write only once.
   */
  constructor(steps: Coroutine, onEnded: (error: unknown) => void, onLateError: (error: Error) => void) {
    this.#steps = steps
    this.#onEnded = onEnded
    this.#onLateError = onLateError
  }

  start(): void {
    this.#continue(null)
  }

  finish(): void {
    let wait = this.#wait
    this.#wait = null
    while (wait !== null) wait = this.#next(errorOf(wait.inLoop))
  }

  /** Only the `finally` blocks of the steps run. */
  cancel(): void {
    if (this.#wait === null) return
    this.#wait = null
    this.#steps.return()
    this.#onEnded(null)
  }

  #continue(error: unknown): void {
    const wait = this.#next(error)
    this.#wait = wait
    if (wait === null) return
    const done = (failure: Error | null): void => {
      if (this.#wait === wait) this.#continue(failure)
      else if (failure !== null) this.#onLateError(failure)
    }
    const thrown = errorOf(() => wait.inPool(done))
    if (thrown !== null) this.#continue(thrown)
  }

  /** Runs the steps up to their next wait; null when they have ended. */
  #next(error: unknown): IoWait | null {
    let failure: unknown = null
    this.#wait = null
    try {
      let step = error === null ? this.#steps.next() : this.#steps.throw(error)
      while (step.done !== true && step.value === undefined) step = this.#steps.next()
      if (step.done !== true) return step.value ?? null
    } catch (thrown) {
      failure = thrown
    }
    this.#onEnded(failure)
    return null
  }
}

function errorOf(run: () => void): unknown {
  try {
    run()
    return null
  } catch (error) {
    return error
  }
}
