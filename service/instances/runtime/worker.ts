// Runs one step function, never twice at once, whenever something may have changed or the step has asked for it.

import type { Host, Timer } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'

const FIRST_RETRY_MS = 50
const MAX_RETRY_MS = 5000
/** An election explains shorter failures. */
const LOG_FROM_RETRY_MS = 1000

/** Resolves to the milliseconds after which it has to run again; null: only after a change. */
export type Step = () => Promise<number | null>

export class Worker {
  readonly #host: Host
  readonly #instanceId: string
  readonly #step: Step
  readonly #errors: LogRateLimiter
  #timer: Timer | null = null
  #retryMs = FIRST_RETRY_MS
  #isWanted = false
  #isRunning = false
  #isStopped = false

  constructor(host: Host, instanceId: string, step: Step) {
    this.#host = host
    this.#instanceId = instanceId
    this.#step = step
    this.#errors = new LogRateLimiter(host.clock)
  }

  wake(): void {
    this.#isWanted = true
    if (!this.#isRunning) void this.#run()
  }

  /** A step that is running goes on to its end. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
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
      this.#retryMs = FIRST_RETRY_MS
      return delayMs
    } catch (error) {
      if (!this.#isStopped && this.#retryMs >= LOG_FROM_RETRY_MS && this.#errors.take()) {
        this.#host.logger.error('instances: a step has failed; retrying', { instance: this.#instanceId, error })
      }
      this.#retryMs = Math.min(MAX_RETRY_MS, this.#retryMs * 2)
      return this.#retryMs
    }
  }
}
