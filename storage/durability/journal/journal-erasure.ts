// When the journal's files are emptied, so that the records of a deleted partition do not outlive its segments. One
// erasure serves all deletions of a file.delete.delay.ms.
//
//   deletion ── delay ──▶ no new records; logs sync their own files ── none relies on the journal ──▶ files emptied

import type { Timer, Timers } from '../../../host/host.ts'

const POLL_MS = 50

export class JournalErasure {
  /** The files may hold records of a deleted partition. */
  isDue = false
  readonly #timers: Timers
  readonly #tryErase: () => boolean
  #timer: Timer | null = null
  #dueMs = Number.POSITIVE_INFINITY

  /** `tryErase` returns false if it has to be called again. */
  constructor(timers: Timers, tryErase: () => boolean) {
    this.#timers = timers
    this.#tryErase = tryErase
  }

  schedule(nowMs: number, delayMs: number): void {
    this.isDue = true
    if (nowMs + delayMs >= this.#dueMs) return
    this.#dueMs = nowMs + delayMs
    this.#timer?.cancel()
    this.#timer = this.#timers.after(delayMs, () => this.#run())
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#dueMs = Number.POSITIVE_INFINITY
  }

  #run(): void {
    if (this.#tryErase()) this.cancel()
    else this.#timer = this.#timers.after(POLL_MS, () => this.#run())
  }
}
