// A clock and a scheduler for tests that say how long each piece of work takes, and when a turn ends.

import { setImmediate } from 'node:timers/promises'
import { afterMicrotasks } from '../../host/scheduling/microtask.ts'
import { Scheduler } from '../../host/scheduling/scheduler.ts'

export class ManualLoop {
  nowMs = 0
  readonly #callbacks: (() => void)[] = []
  readonly #endOfTurn = (run: () => void) => void this.#callbacks.push(run)
  readonly clock = { now: () => this.nowMs, monotonic: () => this.nowMs }
  readonly scheduler = new Scheduler({ ...this.clock, endOfTurn: this.#endOfTurn, afterMicrotasks })
  readonly timers = { endOfTurn: this.#endOfTurn, scheduler: this.scheduler }

  get isIdle(): boolean {
    return this.#callbacks.length === 0
  }

  /** Ends the turn, and resolves to the time that its jobs took. */
  async turn(): Promise<number> {
    const startMs = this.nowMs
    for (const run of this.#callbacks.splice(0)) run()
    await setImmediate()
    return this.nowMs - startMs
  }

  async turns(count: number): Promise<number[]> {
    const times: number[] = []
    while (times.length < count) times.push(await this.turn())
    return times
  }
}
