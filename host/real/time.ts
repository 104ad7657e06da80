// The clock and the timers of this process.

import { performance } from 'node:perf_hooks'
import type { Clock, Timer, Timers } from '../host.ts'
import { afterMicrotasks } from '../scheduling/microtask.ts'
import { Scheduler } from '../scheduling/scheduler.ts'
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from './globals.ts'

/** setTimeout takes a 32-bit delay and fires at once if given more, so a longer wait is split. */
const maxDelayMs = 2 ** 31 - 1

export const realClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
}

class RealTimer implements Timer {
  #handle: NodeJS.Timeout

  constructor(delayMs: number, run: () => void) {
    this.#handle = this.#start(delayMs, run)
  }

  cancel(): void {
    clearTimeout(this.#handle)
  }

  #start(delayMs: number, run: () => void): NodeJS.Timeout {
    if (delayMs <= maxDelayMs) return setTimeout(run, delayMs).unref()
    return setTimeout(() => {
      this.#handle = this.#start(delayMs - maxDelayMs, run)
    }, maxDelayMs).unref()
  }
}

/** Implements Host.hold. */
export function holdProcess(): Timer {
  const handle = setInterval(() => {}, maxDelayMs)
  return { cancel: () => clearInterval(handle) }
}

let turnCallbacks: (() => void)[] = []

// The check phase follows the poll phase, in which the callbacks of all ready sockets and files have run. One
// setImmediate serves all that they scheduled. What these callbacks schedule waits for the next iteration.
function runEndOfTurn(): void {
  const callbacks = turnCallbacks
  turnCallbacks = []
  for (const run of callbacks) run()
}

function endOfTurn(run: () => void): void {
  if (turnCallbacks.length === 0) setImmediate(runEndOfTurn)
  turnCallbacks.push(run)
}

export const realTimers: Timers = {
  after(delayMs, run) {
    if (Number.isNaN(delayMs)) throw new Error('timer with a delay of NaN ms')
    return new RealTimer(Math.max(0, Math.ceil(delayMs)), run)
  },
  endOfTurn,
  scheduler: new Scheduler({ monotonic: realClock.monotonic, endOfTurn, afterMicrotasks }),
}

/** A timer that fires once the sockets have been read, so that a pause of this process does not look like silence. */
export function afterReading(delayMs: number, run: () => void): void {
  realTimers.after(delayMs, () => endOfTurn(run))
}
