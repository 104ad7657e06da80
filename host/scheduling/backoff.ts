// Exponential backoff: the delay between attempts doubles with each failure in a row, up to a maximum.
//
//   const backoff = new Backoff({ firstMs: 5, maxMs: 500 })
//   while (!(await attempt())) await sleep(timers, backoff.next())

export interface BackoffLimits {
  readonly firstMs: number
  readonly maxMs: number
}

/** The delay after a failure that follows `earlierFailures` others, for a caller that counts them itself. */
export function backoffMs({ firstMs, maxMs }: BackoffLimits, earlierFailures: number): number {
  return Math.min(maxMs, firstMs * 2 ** earlierFailures)
}

export class Backoff {
  readonly #limits: BackoffLimits
  #failureCount = 0

  constructor(limits: BackoffLimits) {
    this.#limits = limits
  }

  /** The calls of `next` since the last reset. */
  get failureCount(): number {
    return this.#failureCount
  }

  /** What `next` will return. */
  get delayMs(): number {
    return backoffMs(this.#limits, this.#failureCount)
  }

  /** Counts a failure, and returns the delay before the next attempt. */
  next(): number {
    return backoffMs(this.#limits, this.#failureCount++)
  }

  reset(): void {
    this.#failureCount = 0
  }
}
