// Background work as one step function. The step runs when something may have changed, when it has asked to run again,
// and with a backoff after it has thrown. It never runs twice at once.

import type { Host, Timer } from '../host.ts'
import { LogRateLimiter } from '../logging/log-rate-limiter.ts'
import { Backoff, type BackoffLimits } from './backoff.ts'

export type TaskHost = Pick<Host, 'clock' | 'timers'>

/** Resolves to the milliseconds after which it has to run again, or to null if it has to run only after a `wake`. */
export type Step = () => Promise<number | null>

export interface FailurePolicy {
  readonly retry: BackoffLimits
  /** A failure is logged only once the delay before the retry has grown to this. The default is 0. */
  readonly logFromMs?: number
  /** Is called at most once a minute. */
  readonly log: (error: unknown) => void
}

export class Task {
  readonly #host: TaskHost
  readonly #step: Step
  readonly #policy: FailurePolicy
  readonly #backoff: Backoff
  readonly #errors: LogRateLimiter
  #timer: Timer | null = null
  #isWanted = false
  #isRunning = false
  #isStopped = false

  constructor(host: TaskHost, step: Step, policy: FailurePolicy) {
    this.#host = host
    this.#step = step
    this.#policy = policy
    this.#backoff = new Backoff(policy.retry)
    this.#errors = new LogRateLimiter(host.clock)
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Runs the step now, or after the one that is running. */
  wake(): void {
    this.#isWanted = true
    if (!this.#isRunning) void this.#run()
  }

  /** A step that is running goes on to its end. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Logs a failure. A step may call this for one that does not end it. */
  report(error: unknown): void {
    if (!this.#isStopped && this.#errors.take()) this.#policy.log(error)
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#isWanted && !this.#isStopped) {
      this.#isWanted = false
      this.#timer?.cancel()
      const delayMs = await this.#attempt()
      if (delayMs !== null && !this.#isStopped) this.#timer = this.#host.timers.after(delayMs, () => this.wake())
    }
    this.#isRunning = false
  }

  async #attempt(): Promise<number | null> {
    try {
      const delayMs = await this.#step()
      this.#backoff.reset()
      return delayMs
    } catch (error) {
      if (this.#backoff.delayMs >= (this.#policy.logFromMs ?? 0)) this.report(error)
      return this.#backoff.next()
    }
  }
}
