// The waits of a start that depend on other nodes. They may last for ever, so they say what they wait for, keep the
// process alive, and can be aborted.

import type { Host } from '../../../host/host.ts'

export class Startup {
  readonly #host: Host
  readonly #signal: AbortSignal | undefined
  #describe: (() => string) | null = null

  constructor(host: Host, signal: AbortSignal | undefined) {
    this.#host = host
    this.#signal = signal
  }

  /** One line for /readyz; null when the start is not waiting for another node. */
  get waitingFor(): string | null {
    return this.#describe?.() ?? null
  }

  /** Rejects with the signal's reason on an abort. It is then up to the shutdown hooks to end `work`. */
  async wait<Result>(what: string, problem: () => string | null, work: Promise<Result>): Promise<Result> {
    const signal = this.#signal
    const aborted = Promise.withResolvers<never>()
    const abort = () => aborted.reject(signal?.reason)
    if (signal?.aborted) abort()
    signal?.addEventListener('abort', abort)
    this.#describe = () => `waiting for ${what}${problem() === null ? '' : `: ${problem()}`}`
    const held = this.#host.hold?.()
    try {
      return await Promise.race([work, aborted.promise])
    } finally {
      held?.cancel()
      this.#describe = null
      signal?.removeEventListener('abort', abort)
    }
  }
}
