// Runs jobs one at a time, and gives each turn to the user whose recent jobs have taken the least time. A user with
// cheap jobs therefore waits for about one job of a user with costly ones, however many of those are queued.

import type { Host } from '../host.ts'
import { Semaphore } from './semaphore.ts'
import { sleep } from './sleep.ts'

/** The times are forgotten this often, which also bounds the number of users that are remembered. */
const PERIOD_MS = 60_000
/** Before the job of a user who has had this much more time, the last user gets a moment to add a further job. */
const LEAD_MS = 100

export class FairQueue {
  readonly #host: Pick<Host, 'clock' | 'timers'>
  readonly #lock = new Semaphore(1)
  readonly #spentMs = new Map<string, number>()
  #periodEndMs = 0
  #lastUser: string | null = null

  constructor(host: Pick<Host, 'clock' | 'timers'>) {
    this.#host = host
  }

  /** The jobs that run or wait. The caller bounds them. */
  get pendingCount(): number {
    return this.#lock.pendingCount
  }

  async run<Result>(user: string, job: () => Promise<Result>): Promise<Result> {
    const rank = () => this.#spentBy(user)
    for (;;) {
      const done = await this.#lock.run(() => this.#runJob(user, job), rank)
      if (done !== null) return done.result
    }
  }

  /** Resolves to null if the job has given way. A request's next job is queued only after its last one has ended. */
  async #runJob<Result>(user: string, job: () => Promise<Result>): Promise<{ result: Result } | null> {
    const { clock, timers } = this.#host
    const last = this.#lastUser
    this.#lastUser = null
    if (last !== null && this.#spentBy(user) > this.#spentBy(last) + LEAD_MS) return sleep(timers, 1).then(() => null)
    const startMs = clock.monotonic()
    if (startMs >= this.#periodEndMs) {
      this.#spentMs.clear()
      this.#periodEndMs = startMs + PERIOD_MS
    }
    try {
      return { result: await job() }
    } finally {
      this.#spentMs.set(user, this.#spentBy(user) + clock.monotonic() - startMs)
      this.#lastUser = user
    }
  }

  #spentBy(user: string): number {
    return this.#spentMs.get(user) ?? 0
  }
}
