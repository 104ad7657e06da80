// The delay between two attempts of a retry loop.

import type { Timers } from '../host.ts'

export function pause(timers: Timers, delayMs: number): Promise<void> {
  return new Promise((resolve) => {
    timers.after(delayMs, resolve)
  })
}
