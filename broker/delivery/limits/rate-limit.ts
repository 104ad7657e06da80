// One rate limit at its authority: the window, and how a successor learns of the starts in it. A long window is stored
// before each grant. A short one is not worth that fsync, so a successor waits until it has passed.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Rate } from '../../../protocol/group-limits.ts'
import { type Starts, StartWindow } from './start-window.ts'
import type { StoredStarts } from './stored-starts.ts'

const MAX_UNSTORED_PERIOD_MS = 1000

export class RateLimit {
  readonly window: StartWindow
  readonly #store: StoredStarts
  #loading: Promise<number> | null = null
  #isLoaded = false

  constructor(rate: Rate, store: StoredStarts) {
    this.window = new StartWindow(rate)
    this.#store = store
  }

  get #isStored(): boolean {
    return this.window.rate.periodMs > MAX_UNSTORED_PERIOD_MS
  }

  /** The earliest time of a successor's first grant, if all jobs of earlier authorities start by `startsEndMs`. */
  successorOpensAtMs(startsEndMs: number): number {
    return this.#isStored ? Number.NEGATIVE_INFINITY : startsEndMs + this.window.rate.periodMs
  }

  get needsLoad(): boolean {
    return this.#isStored && !this.#isLoaded
  }

  /** Resolves to an error code. `restore` must follow. */
  load(): Promise<number> {
    this.#loading ??= this.#store.load().then((errorCode) => {
      this.#isLoaded = errorCode === ErrorCode.NONE
      return errorCode
    })
    return this.#loading
  }

  restore(startsEndMs: number): void {
    this.#store.restore(this.window, startsEndMs)
  }

  take(key: number, nowMs: number): Starts {
    const starts = this.window.take(key, nowMs)
    if (this.#isStored) this.#store.onChanged(starts)
    return starts
  }

  /** A refund is stored with the next grant. Until then a successor would count it as a start. */
  refund(starts: Starts): void {
    if (this.window.refund(starts) && starts.id >= 0) this.#store.onChanged(starts)
  }

  /** Calls `onEased` with each key that has got room. */
  expire(nowMs: number, onEased: (key: number) => void): void {
    const { window } = this
    if (window.nextExpiryMs > nowMs) return
    for (const starts of window.expire(nowMs)) {
      this.#store.onExpired(starts)
      onEased(starts.key)
    }
    // No grant may come that would trim the stored state. If this write fails, the entries only expire again.
    if (window.entryCount === 0 && this.#isLoaded) void this.#store.save()
  }

  /** null if the grants need no write. Resolves to an error code. */
  save(): Promise<number> | null {
    return this.#isStored ? this.#store.save() : null
  }
}
