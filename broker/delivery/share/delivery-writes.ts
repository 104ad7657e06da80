// Persists the deliveries of a queue group whose consumers do not depend on the write: a moment later, and at once
// before a planned change of leader. sessionless/save-deliveries.ts says which deliveries those are.

import type { Timer, Timers } from '../../../host/host.ts'
import { ACQUIRED } from '../../../protocol/share-record-state.ts'
import type { InFlightRecords } from './in-flight/in-flight-records.ts'
import type { InFlightRun } from './in-flight/in-flight-run.ts'

/** A delivery that is acknowledged sooner needs no write. */
const DELAY_MS = 100

type Write = (runs: readonly InFlightRun[], done: (isWritten: boolean) => void) => void

export class DeliveryWrites {
  readonly #timers: Timers
  readonly #records: InFlightRecords
  readonly #write: Write
  #timer: Timer | null = null
  /** The writes in flight that have a lock for the next leader. */
  #openCount = 0
  /** One of those has failed, so any lock may be missing from the stored state. */
  #hasFailed = false

  constructor(timers: Timers, records: InFlightRecords, write: Write) {
    this.#timers = timers
    this.#records = records
    this.#write = write
  }

  saveSoon(): void {
    if (!this.#records.hasUnsaved) return
    this.#timer ??= this.#timers.after(DELAY_MS, () => {
      this.#timer = null
      this.save(this.#records.takeUnsaved())
    })
  }

  /** `done` is called whether or not the write succeeds. */
  save(runs: readonly InFlightRun[], done = () => {}): void {
    if (runs.length === 0) {
      done()
      return
    }
    const hasKeptLock = runs.some(({ isLockKept }) => isLockKept)
    if (hasKeptLock) this.#openCount++
    this.#write(runs, (isWritten) => {
      if (hasKeptLock) this.#openCount--
      this.#hasFailed ||= hasKeptLock && !isWritten
      done()
    })
  }

  /** Starts the writes that are missing. Returns true once the next leader would restore every lock. */
  flush(): boolean {
    const unsaved = this.#records.takeUnsaved()
    const runs = this.#hasFailed ? this.#records.runs.filter(({ state }) => state === ACQUIRED) : unsaved
    this.#hasFailed = false
    this.save(runs)
    return this.#openCount === 0
  }

  stop(): void {
    this.#timer?.cancel()
  }
}
