// Bounds the records that denials and failed logins cause, since anyone who can connect can cause them. Within a
// window, an event is written when it first occurs, and its repetitions as one more record with their count.

import type { Timer, Timers } from '../../../host/host.ts'
import { heapSizeOf, textSize } from '../../../host/memory/heap-size.ts'

export const WINDOW_MS = 60_000
/** For the distinct events of a window, and again for the summaries of further ones. */
const MAX_DISTINCT = 1000
/** One source must not use up the window's room, and so hide the details of the others. */
const MAX_DISTINCT_PER_SOURCE = 100
/** The events of a window are also summarized once their keys and details take this many bytes. */
const MAX_SIZE = 4 * 1024 * 1024

interface Counted {
  readonly fields: object
  count: number
}

export class Repeats {
  readonly #timers: Timers
  readonly #write: (fields: object) => void
  readonly #events = new Map<string, Counted>()
  readonly #summaries = new Map<string, Counted>()
  readonly #countBySource = new Map<string, number>()
  #size = 0
  #timer: Timer | null = null

  constructor(timers: Timers, write: (fields: object) => void) {
    this.#timers = timers
    this.#write = write
  }

  /** `source` says who caused the event, and is all that is kept of it when there are too many different ones. */
  add(source: { readonly event: string; readonly [field: string]: unknown }, key: string, details: () => object): void {
    this.#timer ??= this.#timers.after(WINDOW_MS, () => this.flush())
    const sourceKey = JSON.stringify(source)
    const known = this.#events.get(sourceKey + key)
    const ofSource = this.#countBySource.get(sourceKey) ?? 0
    if (known !== undefined) known.count++
    else if (this.#events.size < MAX_DISTINCT && ofSource < MAX_DISTINCT_PER_SOURCE && this.#size < MAX_SIZE) {
      const fields = { ...source, ...details() }
      this.#size += textSize(sourceKey + key) + heapSizeOf(fields)
      this.#events.set(sourceKey + key, { fields, count: 0 })
      this.#countBySource.set(sourceKey, ofSource + 1)
      this.#write({ ...fields, count: 1 })
    } else if (this.#summaries.size < MAX_DISTINCT || this.#summaries.has(sourceKey)) this.#summarize(sourceKey, source)
    else this.#summarize(source.event, { event: source.event })
  }

  /** Ends the window. */
  flush(): void {
    this.#timer?.cancel()
    this.#timer = null
    for (const { fields, count } of [...this.#events.values(), ...this.#summaries.values()]) {
      if (count > 0) this.#write({ ...fields, count })
    }
    this.#size = 0
    this.#events.clear()
    this.#summaries.clear()
    this.#countBySource.clear()
  }

  #summarize(key: string, fields: object): void {
    const summary = this.#summaries.get(key) ?? { fields, count: 0 }
    summary.count++
    this.#summaries.set(key, summary)
  }
}
