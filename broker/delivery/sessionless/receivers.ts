// The calls on this node that wait for records of one subscription. A notification wakes only the first, which wakes
// the next when it ends, so that one record does not make all of them ask the leaders.

import type { Timers } from '../../../host/host.ts'

export class Receivers {
  /** The calls in progress, waiting or not. */
  count = 0
  /** Grows with each notification, so that one that arrives while a call asks the leaders is not missed. */
  version = 0
  /** The broker that sent the last notification, which is asked first. */
  notifierId = -1
  readonly #waiting = new Set<() => void>()

  notify(brokerId: number): void {
    this.version++
    this.notifierId = brokerId
    this.wakeOne()
  }

  wakeOne(): void {
    const [first] = this.#waiting
    first?.()
  }

  wakeAll(): void {
    for (const wake of [...this.#waiting]) wake()
  }

  wait(timers: Timers, durationMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel()
        this.#waiting.delete(wake)
        signal?.removeEventListener('abort', wake)
        resolve()
      }
      const timer = timers.after(durationMs, wake)
      this.#waiting.add(wake)
      signal?.addEventListener('abort', wake)
    })
  }
}
