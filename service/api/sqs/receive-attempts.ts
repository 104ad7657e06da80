// The last responses to receives with a ReceiveRequestAttemptId, for a client that has lost one and asks again. They
// are in the memory of one node. Without its entry a repeated receive is a new one, and the lost messages return when
// their locks end.

import { Holdings } from '../../../host/memory/holdings.ts'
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
  readonly endsAtMs: number
}

export class ReceiveAttempts {
  /** Oldest first. */
  readonly #entries = new Map<string, Entry>()
  readonly #byUser = new Holdings<string>()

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
    this.#entries.set(key, { ...attempt, endsAtMs: nowMs + LIFETIME_MS })
    this.#byUser.set(key, userId, sizeOf(attempt))
    while (this.#byUser.total > MAX_SIZE) this.#delete(this.#byUser.firstToGo()!)
  }

  #delete(key: string): void {
    this.#entries.delete(key)
    this.#byUser.remove(key)
  }
}
