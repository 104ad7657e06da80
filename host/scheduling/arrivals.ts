// Notices when this process has not run for a while, as in a paused container. What it reads from its sockets right
// afterwards may have waited there all that time.

import type { Clock, Host, Timer } from '../host.ts'
import { every } from './every.ts'

const TICK_MS = 500
/** Within so many ticks after a stall, the connections that have waited are accepted and read. */
const KEPT_TICKS = 6

export class Arrivals {
  readonly #clock: Clock
  readonly #timer: Timer
  /** On the monotonic clock, oldest first. */
  readonly #tickTimes: number[]

  constructor({ clock, timers }: Pick<Host, 'clock' | 'timers'>) {
    this.#clock = clock
    this.#tickTimes = [clock.monotonic()]
    this.#timer = every(timers, TICK_MS, () => {
      if (this.#tickTimes.push(clock.monotonic()) > KEPT_TICKS) this.#tickTimes.shift()
    })
  }

  /** When what is read now may have arrived, on the monotonic clock: now, unless a tick was missed lately. */
  get earliestArrivalMs(): number {
    const nowMs = this.#clock.monotonic()
    return this.#tickTimes.find((timeMs, at, all) => (all[at + 1] ?? nowMs) - timeMs > 2 * TICK_MS) ?? nowMs
  }

  stop(): void {
    this.#timer.cancel()
  }
}
