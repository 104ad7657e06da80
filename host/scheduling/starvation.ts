// How starved of CPU this process is, as a factor for timeouts that detect failures. A timeout that is right on a quiet
// machine suspects healthy processes on one whose CPUs are oversubscribed.

import type { Host, Timer } from '../host.ts'
import { every } from './every.ts'
import { Slowdown } from './slowdown.ts'

const SAMPLE_MS = 100
/** With five busy processes per CPU, a broker's timers are mostly on time, and up to 50 ms late for under a second. */
const LATENESS = { harmlessMs: 20, severeMs: 50 }

type StarvationHost = Pick<Host, 'clock' | 'timers' | 'usage'>

export class Starvation {
  readonly #host: StarvationHost
  readonly #slowdown = new Slowdown(LATENESS)
  #timer: Timer | null = null
  #isStopped = false

  constructor(host: StarvationHost) {
    this.#host = host
  }

  /**
   * From 1 on a quiet machine to MAX_SLOWDOWN. A single pause does not raise it, nor does the process's own work.
   * The measurement begins with the first read, so that a process that has no use for it is not woken.
   */
  get slowdown(): number {
    if (this.#timer === null && !this.#isStopped) this.#start()
    return this.#slowdown.factor(this.#host.clock.monotonic())
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #start(): void {
    const { clock, timers, usage } = this.#host
    const read = () => ({ atMs: clock.monotonic(), cpuMs: 1000 * (usage?.().cpuSeconds ?? 0) })
    let last = read()
    this.#timer = every(timers, SAMPLE_MS, () => {
      const now = read()
      this.#slowdown.record(now.atMs - last.atMs - SAMPLE_MS - (now.cpuMs - last.cpuMs), now.atMs)
      last = now
    })
  }
}
