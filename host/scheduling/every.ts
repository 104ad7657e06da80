// Work that is done again and again.

import type { Timer, Timers } from '../host.ts'

/** Runs every so often, first after `firstMs`, until it is cancelled; never, when the interval is 0 ms or less. */
export function every(timers: Timers, intervalMs: number, run: () => void, firstMs = intervalMs): Timer {
  let isWanted = intervalMs > 0
  let next: Timer | null = null
  const runIn = (delayMs: number): void => {
    next = timers.after(delayMs, () => {
      run()
      if (isWanted) runIn(intervalMs)
    })
  }
  if (isWanted) runIn(firstMs)
  return {
    cancel: () => {
      isWanted = false
      next?.cancel()
    },
  }
}
