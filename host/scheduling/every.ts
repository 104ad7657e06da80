// Periodic work.

import type { Timer, Timers } from '../host.ts'

/** Runs every `intervalMs`, first after `firstMs`, until cancelled. Never runs if the interval is 0 or less. */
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
