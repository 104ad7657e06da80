// A map whose entries expire, and which drops the least recently used ones when it is full.

import type { Clock } from '../../host/host.ts'

/** So that small entries count too. */
const ENTRY_SIZE = 4096

export class BoundedCache<Value> {
  readonly #clock: Clock
  readonly #maxSize: number
  /** The least recently used comes first. */
  readonly #entries = new Map<string, { readonly value: Value; readonly size: number; readonly untilMs: number }>()
  #size = 0

  constructor(clock: Clock, maxSize: number) {
    this.#clock = clock
    this.#maxSize = maxSize
  }

  get(key: string): Value | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined || entry.untilMs <= this.#clock.monotonic()) return undefined
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    return entry.value
  }

  set(key: string, value: Value, valueSize: number, lifetimeMs = Number.POSITIVE_INFINITY): void {
    this.#delete(key)
    const size = ENTRY_SIZE + key.length + valueSize
    for (const oldest of this.#entries.keys()) {
      if (this.#size + size <= this.#maxSize) break
      this.#delete(oldest)
    }
    this.#entries.set(key, { value, size, untilMs: this.#clock.monotonic() + lifetimeMs })
    this.#size += size
  }

  #delete(key: string): void {
    this.#size -= this.#entries.get(key)?.size ?? 0
    this.#entries.delete(key)
  }
}
