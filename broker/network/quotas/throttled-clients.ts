// The clients that one quota has held back for at least half of the time, for the list of problems. Each millisecond of
// throttling keeps a client's entry for two, so the entry of a client that is free for longer than it waits runs out.

const LASTING_MS = 60_000
/** One large request can earn a long throttle time. It is a burst, unless the client is throttled again this late. */
const REPEATED_MS = 30_000
/** An entry outlives its last throttle time by at most this. A consumer that has waited is free for a few windows. */
const MAX_FREE_MS = 15_000
const FIRST_FREE_MS = 5000
/** Further clients wait for room. */
const MAX_ENTRIES = 1000

export interface Throttled<Who> {
  /** The latest of the clients that share the limit. */
  readonly who: Who
  readonly limit: number
  readonly forMs: number
}

/** All times are monotonic. */
interface Entry<Who> {
  who: Who
  readonly limit: number
  readonly sinceMs: number
  lastMs: number
  throttledUntilMs: number
  endsAtMs: number
}

export class ThrottledClients<Who> {
  readonly #entries = new Map<string, Entry<Who>>()

  /** Clients with the same key share the limit. Their throttle times overlap, and count once. */
  note({ key, limit }: { key: string; limit: number }, who: Who, throttleMs: number, nowMs: number): void {
    let entry = this.#entries.get(key)
    if (entry === undefined && this.#entries.size >= MAX_ENTRIES) return
    if (entry === undefined || entry.endsAtMs < nowMs || entry.limit !== limit) {
      entry = { who, limit, sinceMs: nowMs, lastMs: nowMs, throttledUntilMs: nowMs, endsAtMs: nowMs + FIRST_FREE_MS }
      this.#entries.set(key, entry)
    }
    const fromMs = Math.max(nowMs, entry.throttledUntilMs)
    const untilMs = Math.max(fromMs, nowMs + throttleMs)
    entry.who = who
    entry.lastMs = nowMs
    entry.throttledUntilMs = untilMs
    entry.endsAtMs = Math.min(entry.endsAtMs + 2 * (untilMs - fromMs), untilMs + MAX_FREE_MS)
  }

  /** Has to be called regularly, because it also removes what has ended. */
  *lasting(nowMs: number): Generator<Throttled<Who>> {
    for (const [key, { who, limit, sinceMs, lastMs, endsAtMs }] of this.#entries) {
      const forMs = nowMs - sinceMs
      if (endsAtMs < nowMs) this.#entries.delete(key)
      else if (forMs >= LASTING_MS && lastMs - sinceMs >= REPEATED_MS) yield { who, limit, forMs }
    }
  }
}
