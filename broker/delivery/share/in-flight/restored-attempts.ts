// Restores the locks and retry delays of a queue group from its stored state. Their ends are stored on the wall clock
// and run on the monotonic clock. The wall clock may be behind at the load, as on a restarted node that has not heard
// from the others yet, so the ends are brought forward when it catches up.

import { earliestTime } from '../../../../host/earliest-time.ts'
import type { Clock } from '../../../../host/host.ts'
import { MAX_RETRY_DELAY_MS } from '../../../../protocol/records/queue-headers.ts'
import { type Attempt, MAX_LOCK_DURATION_MS } from '../../../../protocol/share-record-state.ts'
import { NOBODY } from './in-flight-run.ts'
import type { InFlightRuns } from './in-flight-runs.ts'
import { isLegal } from './run-transitions.ts'

/** A step of the wall clock is noticed after this long. */
const CHECK_INTERVAL_MS = 10_000
/** A smaller step is not worth a pass over all runs. */
const MIN_STEP_MS = 1000

export class RestoredAttempts {
  readonly #clock: Clock
  /** The wall clock minus the monotonic clock, as the ends were converted with it. */
  #baseMs: number
  /** No restored lock or delay ends later, on the monotonic clock. */
  #lastEndMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
    this.#baseMs = earliestTime(clock) - clock.monotonic()
  }

  /** When `followClock` has to be called next, on the monotonic clock. */
  get nextCheckMs(): number {
    const atMs = this.#clock.monotonic() + CHECK_INTERVAL_MS
    return atMs < this.#lastEndMs ? atMs : Number.POSITIVE_INFINITY
  }

  /** When the attempt's lock or retry delay ends, on the monotonic clock; null if it has neither. */
  endOf(attempt: Attempt): number | null {
    if (attempt.untilMs === 0) return null
    const nowMs = this.#clock.monotonic()
    const isLocked = attempt.holderId !== NOBODY
    // The limits bound the harm of a clock that was far ahead when the time was stored.
    const endMs = Math.min(
      attempt.untilMs - this.#baseMs,
      nowMs + (isLocked ? MAX_LOCK_DURATION_MS : MAX_RETRY_DELAY_MS),
    )
    this.#lastEndMs = Math.max(this.#lastEndMs, endMs)
    return isLocked || endMs > nowMs ? endMs : null
  }

  followClock(runs: InFlightRuns): void {
    const nowMs = this.#clock.monotonic()
    if (nowMs >= this.#lastEndMs) return
    const baseMs = earliestTime(this.#clock) - nowMs
    if (baseMs < this.#baseMs + MIN_STEP_MS) return
    this.#baseMs = baseMs
    for (const run of runs.runs) {
      if (run.storedUntilMs === 0 || !isLegal(run, 'shorten')) continue
      runs.move(run, { kind: 'shorten', untilMs: run.storedUntilMs - baseMs })
    }
  }
}
