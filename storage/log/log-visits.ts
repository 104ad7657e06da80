// Which logs each periodic job of a log directory has to visit, so that idle logs cost nothing.
//
//          ┌──── the job finds nothing to do before some time ────▶
//   due ───┤                                                         resting
//          ◀──── the log changes, or that time has come ──────────┘

import type { Clock } from '../../host/host.ts'
import type { Log } from './log.ts'

/** A log does not report everything: a repair may change a segment's age, and a read may load expired producers. */
export const MAX_REST_MS = 600_000

/** One job's view of the logs. */
export interface Visits {
  /** A log stays due until `rest` is called for it. `now` is on the same clock as `untilMs`. */
  due(now?: number): Log[]
  /** To be called in the same turn in which the job has examined the log. */
  rest(log: Log, untilMs?: number): void
  wakeAll(): void
}

export class LogVisits {
  readonly #clock: Clock
  /** Each log is its own key, because DirectoryListener cannot name the type. */
  readonly #logs = new Map<object, Log>()
  /** The logs that have changed since a job last asked. An append thus costs one insertion, and not one per job. */
  readonly #changed = new Set<object>()
  readonly #jobs: { readonly due: Set<Log>; readonly alarms: Map<Log, number> }[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(log: Log): void {
    this.#logs.set(log, log)
    this.#changed.add(log)
  }

  remove(log: Log): void {
    this.#logs.delete(log)
    for (const { due, alarms } of this.#jobs) {
      due.delete(log)
      alarms.delete(log)
    }
  }

  onChanged(log: object): void {
    this.#changed.add(log)
  }

  /** All logs are due for a new job. */
  forJob(): Visits {
    const due = new Set<Log>()
    const alarms = new Map<Log, number>()
    let firstAlarmMs = Number.POSITIVE_INFINITY
    let allDueMs = Number.NEGATIVE_INFINITY
    this.#jobs.push({ due, alarms })
    return {
      due: (now = 0) => {
        this.#distributeChanges()
        if (this.#clock.monotonic() >= allDueMs) {
          allDueMs = this.#clock.monotonic() + MAX_REST_MS
          for (const log of this.#logs.values()) due.add(log)
        }
        if (now >= firstAlarmMs) firstAlarmMs = moveDue(alarms, due, now)
        return [...due]
      },
      rest: (log, untilMs = Number.POSITIVE_INFINITY) => {
        if (!due.delete(log)) return
        if (untilMs === Number.POSITIVE_INFINITY) alarms.delete(log)
        else alarms.set(log, untilMs)
        firstAlarmMs = Math.min(firstAlarmMs, untilMs)
      },
      wakeAll: () => {
        allDueMs = Number.NEGATIVE_INFINITY
      },
    }
  }

  #distributeChanges(): void {
    for (const key of this.#changed) {
      const log = this.#logs.get(key)
      if (log !== undefined) for (const { due } of this.#jobs) due.add(log)
    }
    this.#changed.clear()
  }
}

/** Returns the time of the first alarm that remains. */
function moveDue(alarms: Map<Log, number>, due: Set<Log>, now: number): number {
  let firstMs = Number.POSITIVE_INFINITY
  for (const [log, atMs] of alarms) {
    if (atMs > now) firstMs = Math.min(firstMs, atMs)
    else {
      alarms.delete(log)
      due.add(log)
    }
  }
  return firstMs
}
