// Waits that a time limit or an AbortSignal can end.

import type { Timers } from '../host.ts'

/** Does not keep the process alive. Rejects with the signal's reason as soon as it aborts. */
export function sleep(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const timer = timers.after(delayMs, resolve)
  return signal === undefined ? promise : abortable(promise, signal).finally(() => timer.cancel())
}

/** Rejects with the signal's reason as soon as it aborts. The work itself goes on. */
export function abortable<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason)
    if (signal.aborted) abort()
    signal.addEventListener('abort', abort, { once: true })
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}

/** Settles as `work` does, or resolves to `late` after the time limit. The work itself goes on. */
export function within<T>(timers: Timers, limitMs: number, work: Promise<T>, late: T): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(limitMs, () => resolve(late))
    work.then(resolve, reject).finally(() => timer.cancel())
  })
}
