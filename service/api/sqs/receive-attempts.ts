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

interface Entry extends Attempt {
  readonly userId: string
  readonly endsAtMs: number
}

interface Share {
  /** Oldest first. */
  readonly keys: Set<string>
  size: number
}

export class ReceiveAttempts {
  /** Oldest first. */
  readonly #entries = new Map<string, Entry>()
  readonly #byUser = new Map<string, Share>()
  #size = 0

  get(key: string, nowMs: number): Attempt | undefined {
    const entry = this.#entries.get(key)
    return entry !== undefined && entry.endsAtMs > nowMs ? entry : undefined
  }

  /** The user who holds most makes room, so that one with large messages does not push out the others. */
  set(userId: string, key: string, attempt: Attempt, nowMs: number): void {
    this.#delete(key)
    for (const [oldest, { endsAtMs }] of this.#entries) {
      if (endsAtMs > nowMs) break
      this.#delete(oldest)
    }
    this.#entries.set(key, { ...attempt, userId, endsAtMs: nowMs + LIFETIME_MS })
    const share = this.#byUser.get(userId) ?? { keys: new Set(), size: 0 }
    this.#byUser.set(userId, share)
    share.keys.add(key)
    share.size += sizeOf(attempt)
    this.#size += sizeOf(attempt)
    while (this.#size > MAX_SIZE) {
      const largest = [...this.#byUser.values()].reduce((most, one) => (one.size > most.size ? one : most))
      this.#delete(largest.keys.values().next().value!)
    }
  }

  #delete(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    const share = this.#byUser.get(entry.userId)!
    this.#entries.delete(key)
    share.keys.delete(key)
    share.size -= sizeOf(entry)
    this.#size -= sizeOf(entry)
    if (share.keys.size === 0) this.#byUser.delete(entry.userId)
  }
}
