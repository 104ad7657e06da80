// The thread of a simulated process: when its callbacks run, and what time it is for them.
//
// Only blocking disk calls take time. JavaScript cannot be suspended in one, so the call returns at once, and the
// process runs ahead of the simulation for the rest of its turn:
//
//   simulation   ──┬──────────────────────────────┬──▶
//   process        │ fsync │ send │ fsync │ timer │ the events that have arrived meanwhile
//
// Its clocks show the later time, from which its timers, disk calls and messages start. Its next turn waits until the
// simulation has caught up. After a call that hangs, nothing leaves the process until the disk responds.

import { type Blocker, HUNG_RETRY_MS } from './disk-options.ts'
import type { SimulatedEvent, VirtualTime } from './virtual-time.ts'

export class SimulatedLoop implements Blocker {
  isAlive = true
  #isPaused = false
  #hungCallCount = 0
  /** The turn of the last blocking call, and the times at which that turn has begun to block and ends. */
  #blockedTurn = -1
  #blockedSinceMs = 0
  #blockedUntilMs = 0
  #isWakeUpScheduled = false
  /** Each of these queues a callback that became due while the process could not run. */
  readonly #overdue: (() => void)[] = []
  readonly #time: VirtualTime
  readonly #onStall: (durationMs: number) => void

  /** `onStall` gets the time for which the current turn has been blocked so far. */
  constructor(time: VirtualTime, onStall: (durationMs: number) => void) {
    this.#time = time
    this.#onStall = onStall
  }

  get nowMs(): number {
    return Math.max(this.#time.nowMs, this.#blockedUntilMs)
  }

  get aheadMs(): number {
    return this.nowMs - this.#time.nowMs
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  get isHung(): boolean {
    return this.#hungCallCount > 0
  }

  /** Whether a callback that is due now has to wait. */
  get isSuspended(): boolean {
    return this.#isPaused || this.isHung || (this.aheadMs > 0 && this.#blockedTurn !== this.#time.turn)
  }

  /** Schedules an event of the simulation, counted from the time of the process. */
  schedule(delayMs: number, run: () => void): SimulatedEvent {
    return this.#time.schedule(this.aheadMs + delayMs, run)
  }

  dispatch(run: () => void): void {
    if (!this.isAlive) return
    if (this.isSuspended) this.#postpone(() => this.#time.schedule(0, () => this.dispatch(run)))
    else run()
  }

  endOfTurn(run: () => void): void {
    this.#time.endOfTurn(() => {
      if (!this.isAlive) return
      if (this.isSuspended) this.#postpone(() => this.endOfTurn(run))
      else run()
    })
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#wakeUp()
  }

  block(durationMs: number): void {
    if (this.#blockedTurn !== this.#time.turn) this.#blockedSinceMs = this.nowMs
    this.#blockedTurn = this.#time.turn
    this.#blockedUntilMs = this.nowMs + durationMs
    this.#onStall(this.#blockedUntilMs - this.#blockedSinceMs)
  }

  hangWhile(isHanging: () => boolean): void {
    const sinceMs = this.#time.nowMs
    const retry = (): void => {
      if (!this.isAlive) return
      this.#onStall(this.#time.nowMs - sinceMs)
      if (isHanging()) this.schedule(HUNG_RETRY_MS, retry)
      else {
        this.#hungCallCount--
        this.#wakeUp()
      }
    }
    this.#hungCallCount++
    this.schedule(HUNG_RETRY_MS, retry)
  }

  #postpone(queueAgain: () => void): void {
    this.#overdue.push(queueAgain)
    this.#wakeUp()
  }

  #wakeUp(): void {
    if (this.#isPaused || this.isHung || this.#isWakeUpScheduled) return
    if (this.aheadMs === 0) {
      for (const queueAgain of this.#overdue.splice(0)) queueAgain()
      return
    }
    this.#isWakeUpScheduled = true
    this.schedule(0, () => {
      this.#isWakeUpScheduled = false
      this.#wakeUp()
    })
  }
}
