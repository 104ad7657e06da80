// Lets concurrent callers share one run of the same work.

import { Semaphore } from './semaphore.ts'

/** Calls that arrive during a run share the next one, because the current one has begun too early for them. */
export function sharedRuns(work: () => Promise<void>): () => Promise<void> {
  const runs = new Semaphore(1)
  let next: Promise<void> | null = null
  return () => {
    next ??= runs.run(() => {
      next = null
      return work()
    })
    return next
  }
}
