// Tells something that keeps happening from a burst, however large that is. Nothing runs on a timer.
//
//   it happens in enough periods, without a long pause ──▶ lasting ── a pause beyond its own pace ──▶ ended

const PERIOD_MS = 10_000
/** A lasting streak ends after twice its last pause, but no sooner than this. */
const MIN_ENDING_PAUSE_MS = 30_000

export interface Pace {
  readonly lastingPeriods: number
  readonly maxPauseMs: number
}

/** All times are monotonic. */
export class Streak {
  readonly sinceMs: number
  count = 0
  readonly #pace: Pace
  #periodCount = 1
  #periodStartMs: number
  #lastMs: number
  #lastPauseMs = 0

  constructor(pace: Pace, nowMs: number) {
    this.#pace = pace
    this.sinceMs = nowMs
    this.#periodStartMs = nowMs
    this.#lastMs = nowMs
  }

  get isLasting(): boolean {
    return this.#periodCount >= this.#pace.lastingPeriods
  }

  extend(nowMs: number): void {
    if (nowMs - this.#periodStartMs >= PERIOD_MS) {
      this.#periodCount++
      this.#periodStartMs = nowMs
      this.#lastPauseMs = nowMs - this.#lastMs
    }
    this.count++
    this.#lastMs = nowMs
  }

  hasEnded(nowMs: number): boolean {
    const { maxPauseMs } = this.#pace
    const ownPauseMs = Math.max(MIN_ENDING_PAUSE_MS, 2 * this.#lastPauseMs)
    return nowMs - this.#lastMs > (this.isLasting ? Math.min(ownPauseMs, maxPauseMs) : maxPauseMs)
  }
}
