// The library's only clock and timers. An application's tests fake the global ones and those of node:timers, and a
// callback that they drop would stop a queue for good. These are out of their reach, even if they came first.

import { performance } from 'node:perf_hooks'
import { scheduler } from 'node:timers/promises'

/** node:test replaces `wait` on the object itself. */
const real: typeof scheduler = Object.getPrototypeOf(scheduler)

/** Monotonic. */
export const nowMs: () => number = Object.getPrototypeOf(performance).now.bind(performance)

export const nextTurn = (): Promise<void> => real.yield.call(scheduler)

/** Resolves early if the signal fires. */
export async function sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
  try {
    await real.wait.call(scheduler, delayMs, { signal })
  } catch (error) {
    if (!signal?.aborted) throw error
  }
}

/** Resolves to whether the promise has resolved in time. */
export async function within(limitMs: number, promise: Promise<unknown>): Promise<boolean> {
  const timer = new AbortController()
  try {
    return await Promise.race([promise.then(() => true), sleep(limitMs, timer.signal).then(() => false)])
  } finally {
    timer.abort()
  }
}
