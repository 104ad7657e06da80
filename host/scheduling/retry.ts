// Repeats an operation that throws, with a backoff.

import type { Host } from '../host.ts'
import { Backoff, type BackoffLimits } from './backoff.ts'
import { sleep } from './sleep.ts'

export interface RetryOptions extends BackoffLimits {
  /** `delayMs` is the wait that would follow. */
  readonly isRetried: (error: unknown, delayMs: number) => boolean
  readonly maxAttempts?: number
  /** Monotonic. An attempt that fails from then on is the last. */
  readonly deadlineMs?: number
  /** Ends a wait between attempts, with its reason. */
  readonly signal?: AbortSignal
}

/** Makes at least one attempt, and rejects with the error of the last. */
export async function retry<Result>(
  { clock, timers }: Pick<Host, 'clock' | 'timers'>,
  { isRetried, maxAttempts = Infinity, deadlineMs = Infinity, signal, ...limits }: RetryOptions,
  attempt: (isRetry: boolean) => Promise<Result>,
): Promise<Result> {
  for (const backoff = new Backoff(limits); ; await sleep(timers, backoff.next(), signal)) {
    try {
      return await attempt(backoff.failureCount > 0)
    } catch (error) {
      const isLast = backoff.failureCount + 1 >= maxAttempts || clock.monotonic() >= deadlineMs
      if (isLast || !isRetried(error, backoff.delayMs)) throw error
    }
  }
}
