// Log lines about an operation that is retried until it succeeds: one when it starts to fail, one every half minute
// while it does, and one when it works again.

import type { Host } from '../../host/host.ts'

const INTERVAL_MS = 30_000

type OutageHost = Pick<Host, 'logger' | 'clock' | 'failures'>

interface Messages {
  readonly failing: string
  readonly recovered: string
  /** The name by which a lasting outage is listed, unless a check reads `problem`. */
  readonly job?: string
  /** Replaces the half minute, for a wait that an operator is likely to be watching. */
  readonly intervalMs?: number
}

export class OutageLog {
  readonly #host: OutageHost
  readonly #messages: Messages
  #outage: { problem: string; attempts: number; nextLineMs: number } | null = null

  constructor(host: OutageHost, messages: Messages) {
    this.#host = host
    this.#messages = messages
  }

  /** Why the last attempt failed; null if it succeeded. */
  get problem(): string | null {
    return this.#outage?.problem ?? null
  }

  failed(problem: string): void {
    const now = this.#host.clock.monotonic()
    const outage = this.#outage ?? { problem, attempts: 0, nextLineMs: now }
    this.#outage = outage
    outage.problem = problem
    outage.attempts++
    if (this.#messages.job !== undefined) this.#host.failures?.failed(this, this.#messages.job, problem)
    if (now < outage.nextLineMs) return
    outage.nextLineMs = now + (this.#messages.intervalMs ?? INTERVAL_MS)
    this.#host.logger.warn(this.#messages.failing, { error: problem, attempts: outage.attempts })
  }

  succeeded(): void {
    if (this.#outage !== null) this.#host.logger.info(this.#messages.recovered, { attempts: this.#outage.attempts })
    this.#outage = null
    this.#host.failures?.clear(this)
  }
}
