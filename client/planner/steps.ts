// Planning a large cluster takes seconds, for which the controller must not stand still. So it is done in short steps.

/** A computation that yields wherever it can be interrupted. Nothing happens until it is run. */
export type Steps<Result = void> = Generator<void, Result, void>

export function runToEnd<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
  }
}
