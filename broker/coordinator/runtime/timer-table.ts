// Timers by key; setting a key again replaces its timer. Every heartbeat extends a session, so postponing a deadline
// creates no timer: the armed one fires early and re-arms for the remainder.

import type { Host, Timer } from '../../../host/host.ts'
import { textSize } from '../../../host/memory/heap-size.ts'

interface Entry {
  deadline: number
  wakeAt: number
  timer: Timer
  run: () => void
}

export class TimerTable {
  readonly #host: Host
  readonly #entries = new Map<string, Entry>()
  /** What the keys take in the heap. They hold copies of ids that clients have chosen. */
  keysSize = 0

  constructor(host: Host) {
    this.#host = host
  }

  get size(): number {
    return this.#entries.size
  }

  schedule(key: string, delayMs: number, run: () => void): void {
    const now = this.#host.clock.monotonic()
    const deadline = now + delayMs
    const entry = this.#entries.get(key)
    if (entry === undefined) {
      const timer = this.#host.timers.after(delayMs, () => this.#wake(key))
      this.#entries.set(key, { deadline, wakeAt: deadline, timer, run })
      this.keysSize += textSize(key)
      return
    }
    entry.deadline = deadline
    entry.run = run
    if (deadline < entry.wakeAt) this.#arm(key, entry, delayMs)
  }

  cancel(key: string): void {
    this.#entries.get(key)?.timer.cancel()
    this.#delete(key)
  }

  cancelAll(): void {
    for (const entry of this.#entries.values()) entry.timer.cancel()
    this.#entries.clear()
    this.keysSize = 0
  }

  #delete(key: string): void {
    if (this.#entries.delete(key)) this.keysSize -= textSize(key)
  }

  #wake(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined || this.#isEarly(key, entry)) return
    // Pending requests are read first: this process may have been paused for a whole session while its clients ran.
    this.#host.timers.endOfTurn(() => {
      if (this.#entries.get(key) !== entry || this.#isEarly(key, entry)) return
      this.#delete(key)
      entry.run()
    })
  }

  /** Re-arms the timer if its deadline was postponed. */
  #isEarly(key: string, entry: Entry): boolean {
    // Timers may wake a fraction of a millisecond early; waiting for less than one would spin.
    const left = entry.deadline - this.#host.clock.monotonic()
    if (left < 1) return false
    this.#arm(key, entry, left)
    return true
  }

  #arm(key: string, entry: Entry, delayMs: number): void {
    entry.timer.cancel()
    entry.wakeAt = this.#host.clock.monotonic() + delayMs
    entry.timer = this.#host.timers.after(delayMs, () => this.#wake(key))
  }
}
