// Log lines about an operation that is retried until it succeeds: one when it starts to fail, one every half minute
// while it does, and one when it works again.

import type { Host } from '../../host/host.ts'

const INTERVAL_MS = 30_000

export class OutageLog {
  readonly #host: Pick<Host, 'logger' | 'clock'>
  readonly #messages: { readonly failing: string; readonly recovered: string }
  #outage: { problem: string; attempts: number; nextLineMs: number } | null = null

  constructor(host: Pick<Host, 'logger' | 'clock'>, messages: { failing: string; recovered: string }) {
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
    if (now < outage.nextLineMs) return
    outage.nextLineMs = now + INTERVAL_MS
    this.#host.logger.warn(this.#messages.failing, { error: problem, attempts: outage.attempts })
  }

  succeeded(): void {
    if (this.#outage !== null) this.#host.logger.info(this.#messages.recovered, { attempts: this.#outage.attempts })
    this.#outage = null
  }
}
