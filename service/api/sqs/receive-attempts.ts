// The last responses to receives with a ReceiveRequestAttemptId, for a client that has lost one and asks again. They
// are in the memory of one node. Without its entry a repeated receive is a new one, and the lost messages return when
// their locks end.

import type { RawJson } from '../../http/json-response.ts'

const LIFETIME_MS = 5 * 60_000
const MAX_SIZE = 8 * 1024 * 1024
/** For the key and the objects of an entry. */
const ENTRY_OVERHEAD = 512

export interface Attempt {
  readonly handles: readonly string[]
  readonly messages: RawJson
}

/** Counts the messages twice, because the handles are in them and beside them. */
const sizeOf = ({ messages }: Attempt): number => ENTRY_OVERHEAD + 2 * messages.text.length

export class ReceiveAttempts {
  /** Oldest first. */
  readonly #entries = new Map<string, Attempt & { readonly endsAtMs: number }>()
  #size = 0

  get(key: string, nowMs: number): Attempt | undefined {
    const entry = this.#entries.get(key)
    return entry !== undefined && entry.endsAtMs > nowMs ? entry : undefined
  }

  set(key: string, attempt: Attempt, nowMs: number): void {
    this.#delete(key)
    this.#entries.set(key, { ...attempt, endsAtMs: nowMs + LIFETIME_MS })
    this.#size += sizeOf(attempt)
    for (const [oldest, { endsAtMs }] of this.#entries) {
      if (this.#size <= MAX_SIZE && endsAtMs > nowMs) break
      this.#delete(oldest)
    }
  }

  #delete(key: string): void {
    const entry = this.#entries.get(key)
    if (entry !== undefined) this.#size -= sizeOf(entry)
    this.#entries.delete(key)
  }
}
