// Log lines that peers can cause at will, such as one for each dropped connection. Of each kind the first few in an
// interval are written; the rest are counted, and the last of them is written with the count when the interval ends:
//
//   … WARN  connection refused from=10.0.0.7:41928 limit=max.connections suppressed=4180

import type { LogFields, Logger, Timer, Timers } from '../host.ts'

const INTERVAL_MS = 10_000
const MAX_LINES_PER_INTERVAL = 10
/** Further kinds of one interval are told apart by their message alone. */
const MAX_KINDS = 100

interface Kind {
  readonly level: 'info' | 'warn' | 'error'
  readonly message: string
  count: number
  lastFields: LogFields
}

export class RateLimitedLog {
  readonly #logger: Logger
  readonly #timers: Timers
  readonly #kinds = new Map<string, Kind>()
  #interval: Timer | null = null

  constructor(logger: Logger, timers: Timers) {
    this.#logger = logger
    this.#timers = timers
  }

  /** A kind is a message and a `cause` without its numbers: a flood with one cause does not hide another. */
  write(level: Kind['level'], message: string, cause: string, fields: LogFields): void {
    let key = `${message}: ${cause.replaceAll(/-?\d+/g, '')}`
    if (this.#kinds.size >= MAX_KINDS && !this.#kinds.has(key)) key = message
    const kind = this.#kinds.get(key) ?? { level, message, count: 0, lastFields: fields }
    this.#kinds.set(key, kind)
    kind.count++
    kind.lastFields = fields
    if (kind.count <= MAX_LINES_PER_INTERVAL) this.#logger[level](message, fields)
    this.#interval ??= this.#timers.after(INTERVAL_MS, () => this.flush())
  }

  /** Ends the interval. The owner calls it when it stops, so that no count is lost. */
  flush(): void {
    this.#interval?.cancel()
    this.#interval = null
    for (const { level, message, count, lastFields } of this.#kinds.values()) {
      const suppressed = count - MAX_LINES_PER_INTERVAL
      if (suppressed > 0) this.#logger[level](message, { ...lastFields, suppressed })
    }
    this.#kinds.clear()
  }
}
