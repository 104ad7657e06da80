// Background work as one step function. The step runs when something may have changed, when it has asked to run again,
// and with a backoff after it has thrown. It never runs twice at once.

import type { Host, Timer } from '../host.ts'
import { LogRateLimiter } from '../logging/log-rate-limiter.ts'
import { type BackoffLimits, backoffMs } from './backoff.ts'
import type { Job } from './failures.ts'

export type TaskHost = Pick<Host, 'clock' | 'timers' | 'failures'>

/** Resolves to the milliseconds after which it has to run again, or to null if it has to run only after a `wake`. */
export type Step = () => Promise<number | null> | number | null

export interface FailurePolicy {
  /** While the step keeps failing or hangs, it is listed as a problem by this name. null: a more exact one shows it. */
  readonly job: Job | null
  /** Whether the owner lists the step's failures itself, so that only a hang is listed by `job`. */
  readonly listsOwnFailures?: boolean
  readonly retry: BackoffLimits
  /** A failure is logged only once the delay before the retry has grown to this. The default is 0. */
  readonly logFromMs?: number
  /** Is called at most once a minute. */
  readonly log: (error: unknown) => void
}

export class Task {
  readonly #host: TaskHost
  readonly #step: Step
  readonly #policy: FailurePolicy | undefined
  readonly #job: Job | null
  readonly #errors: LogRateLimiter
  #timer: Timer | null = null
  /** The delay that `schedule` was given during the running step. */
  #scheduledMs: number | null = null
  #failureCount = 0
  /** The running step has reported a failure. */
  #hasReported = false
  #isWanted = false
  #isRunning = false
  #isStopped = false

  /** Without a policy, an error of the step is a bug, which nothing catches. A text is only the job's name. */
  constructor(host: TaskHost, step: Step, policy?: FailurePolicy | string) {
    this.#host = host
    this.#step = step
    this.#policy = typeof policy === 'string' ? undefined : policy
    this.#job = typeof policy === 'string' ? policy : (policy?.job ?? null)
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

  /** Runs the step after the delay. A run that is scheduled already, or that a running step asks for, stands for it. */
  schedule(delayMs: number): void {
    if (this.#isRunning) this.#scheduledMs ??= delayMs
    else if (!this.#isStopped) this.#timer ??= this.#host.timers.after(delayMs, () => this.wake())
  }

  /** As `schedule`, but replaces a run that is scheduled already. */
  reschedule(delayMs: number): void {
    this.#cancelTimer()
    this.schedule(delayMs)
  }

  /** A step that is running goes on to its end. */
  stop(): void {
    this.#isStopped = true
    this.#host.failures?.clear(this)
    this.#host.failures?.attempts.delete(this)
    this.#cancelTimer()
  }

  /** A step that is long by design calls this as it goes, so that it does not count as hung. */
  advance(): void {
    const attempt = this.#host.failures?.attempts.get(this)
    if (attempt !== undefined) attempt.advancedAtMs = this.#host.clock.monotonic()
  }

  /** For a failure that does not end the step. */
  report(error: unknown): void {
    this.#hasReported = true
    this.#onFailure(error, true)
  }

  #onFailure(error: unknown, isLogged: boolean): void {
    if (this.#isStopped || this.#policy === undefined) return
    if (this.#job !== null && !this.#policy.listsOwnFailures) this.#host.failures?.failed(this, this.#job, error)
    if (isLogged && this.#errors.take()) this.#policy.log(error)
  }

  #cancelTimer(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#scheduledMs = null
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#isWanted && !this.#isStopped) {
      this.#isWanted = false
      this.#cancelTimer()
      const delayMs = (await this.#attempt()) ?? this.#scheduledMs
      if (delayMs !== null && !this.#isStopped) this.#timer = this.#host.timers.after(delayMs, () => this.wake())
    }
    this.#isRunning = false
  }

  async #attempt(): Promise<number | null> {
    const { clock, failures } = this.#host
    this.#hasReported = false
    if (this.#job !== null) failures?.attempts.set(this, { job: this.#job, advancedAtMs: clock.monotonic() })
    try {
      const delayMs = await this.#step()
      if (!this.#hasReported || delayMs === null) failures?.clear(this)
      this.#failureCount = 0
      return delayMs
    } catch (error) {
      if (this.#policy === undefined) throw error
      const delayMs = backoffMs(this.#policy.retry, this.#failureCount++)
      this.#onFailure(error, delayMs >= (this.#policy.logFromMs ?? 0))
      return delayMs
    } finally {
      failures?.attempts.delete(this)
    }
  }
}
