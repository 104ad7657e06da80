// The registry's state for the checks of records. However many batches ask, one read of each kind runs at a time, with
// a pause between two, so that a flood of unknown ids costs the leader of the registry's topic almost nothing.

import { SchemasUnavailable } from '../../../broker/api/service-port.ts'
import type { Host } from '../../../host/host.ts'
import { sharedRuns } from '../../../host/scheduling/shared-runs.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { CommonError } from '../../errors.ts'
import type { RegistryState } from '../state.ts'
import type { RegistryStore } from '../store.ts'

/** An older state is not used, so a deletion takes effect within this time, and an outage is noticed. */
const MAX_AGE_MS = 2000
/** A state is read again in the background from this age on, so that a busy topic never waits for it. */
const REFRESH_AGE_MS = 500
/** Between the starts of two reads of one kind. */
const READ_INTERVAL_MS = 50

export class RecentState {
  readonly #host: Host
  readonly #store: RegistryStore
  readonly #read = this.#paced(false)
  readonly #readConfirmed = this.#paced(true)
  #state: RegistryState | null = null
  /** When the last successful read began, on the monotonic clock. */
  #readAtMs = Number.NEGATIVE_INFINITY
  #isRefreshing = false

  constructor(host: Host, store: RegistryStore) {
    this.#host = host
    this.#store = store
  }

  /** null if the caller has to `read`. */
  get(): RegistryState | null {
    const ageMs = this.#host.clock.monotonic() - this.#readAtMs
    if (ageMs >= MAX_AGE_MS) return null
    if (ageMs >= REFRESH_AGE_MS && !this.#isRefreshing) {
      this.#isRefreshing = true
      // If the failure lasts, the state grows too old, and the next caller's own read reports it.
      const done = () => (this.#isRefreshing = false)
      this.#read().then(done, done)
    }
    return this.#state
  }

  /**
   * Resolves to a state that was read after the call. Only a confirmed one shows that a schema is absent. Rejects with
   * SchemasUnavailable.
   */
  async read(isConfirmed: boolean): Promise<RegistryState> {
    try {
      await (isConfirmed ? this.#readConfirmed() : this.#read())
    } catch (error) {
      throw error instanceof CommonError ? new SchemasUnavailable(error.message) : error
    }
    return this.#state!
  }

  #paced(isConfirmed: boolean): () => Promise<void> {
    let nextStartMs = 0
    return sharedRuns(async () => {
      const { clock, timers } = this.#host
      if (clock.monotonic() < nextStartMs) await sleep(timers, nextStartMs - clock.monotonic())
      const startMs = clock.monotonic()
      nextStartMs = startMs + READ_INTERVAL_MS
      this.#state = await this.#store.pull(isConfirmed)
      this.#readAtMs = Math.max(this.#readAtMs, startMs)
    })
  }
}
