// What has been read from the bucket, and what is being read. Concurrent readers share one request, and the values
// that were used longest ago are evicted first.

import type { Clock } from '../../host/host.ts'

/** A failure is remembered for so long, which spaces the retries of impatient clients. */
const FAILURE_MS = 1000
/** Each entry is charged at least this, which bounds their number. */
const MIN_SIZE = 16 * 1024
/** A value that nobody has asked for in this time is no longer expected to be read. */
const AWAITED_MS = 10_000
const IDLE_MS = 60_000

export interface Loaded<Value> {
  /** undefined while it loads, and after a failure. */
  value: Value | undefined
  error: unknown
  /** Never rejects. */
  readonly settled: Promise<void>
}

interface Entry<Value> extends Loaded<Value> {
  readonly size: number
  usedAtMs: number
  isFinished: boolean
}

export class LoadCache<Value> {
  readonly #clock: Clock
  readonly #capacity: () => number
  /** In the order of their last use. */
  readonly #entries = new Map<string, Entry<Value>>()
  /** The bytes of the entries that have a value. */
  #size = 0

  constructor(clock: Clock, capacity: () => number) {
    this.#clock = clock
    this.#capacity = capacity
  }

  /** Does not count as a use. */
  peek(key: string): Loaded<Value> | undefined {
    const entry = this.#entries.get(key)
    if (entry?.error === undefined || this.#clock.monotonic() - entry.usedAtMs < FAILURE_MS) return entry
    this.#entries.delete(key)
    return undefined
  }

  /** Starts the load unless the value is there or on its way. */
  get(key: string, size: number, load: () => Promise<Value>): Loaded<Value> {
    if (this.peek(key) === undefined) return this.#start(key, Math.max(MIN_SIZE, size), load)
    const entry = this.#entries.get(key)!
    if (entry.error !== undefined) return entry
    entry.isFinished = false
    this.#touch(key, entry)
    return entry
  }

  /** The value has been read to its end, so it is evicted before those that still have a reader. */
  finish(key: string): void {
    const entry = this.#entries.get(key)
    if (entry !== undefined) entry.isFinished = true
  }

  /** Whether so many bytes more can be loaded ahead without pushing out what readers still wait for. */
  hasRoomFor(size: number): boolean {
    const sinceMs = this.#clock.monotonic() - AWAITED_MS
    let awaitedSize = size
    for (const entry of this.#entries.values()) {
      if (!entry.isFinished && entry.usedAtMs > sinceMs) awaitedSize += entry.size
    }
    return awaitedSize <= this.#capacity() / 2
  }

  /** Returns the memory of what nobody reads. */
  trim(): void {
    const beforeMs = this.#clock.monotonic() - IDLE_MS
    for (const [key, entry] of this.#entries) {
      if (entry.usedAtMs < beforeMs && (entry.value ?? entry.error) !== undefined) this.#remove(key, entry)
    }
  }

  #start(key: string, size: number, load: () => Promise<Value>): Entry<Value> {
    const settled = load().then(
      (value) => {
        this.#makeRoom(size)
        this.#size += size
        entry.value = value
        this.#touch(key, entry)
      },
      (error: unknown) => {
        entry.error = error
        this.#touch(key, entry)
      },
    )
    const entry: Entry<Value> = { value: undefined, error: undefined, settled, size, usedAtMs: 0, isFinished: false }
    this.#touch(key, entry)
    return entry
  }

  #touch(key: string, entry: Entry<Value>): void {
    entry.usedAtMs = this.#clock.monotonic()
    this.#entries.delete(key)
    this.#entries.set(key, entry)
  }

  #makeRoom(size: number): void {
    const limit = this.#capacity() - size
    for (const onlyFinished of [true, false]) {
      for (const [key, entry] of this.#entries) {
        if (this.#size <= limit) return
        if (entry.value !== undefined && (entry.isFinished || !onlyFinished)) this.#remove(key, entry)
      }
    }
  }

  #remove(key: string, entry: Entry<Value>): void {
    this.#entries.delete(key)
    if (entry.value !== undefined) this.#size -= entry.size
  }
}

/** Rejects with the error of the load. */
export async function resultOf<Value>(loaded: Loaded<Value>): Promise<Value> {
  await loaded.settled
  if (loaded.value === undefined) throw loaded.error
  return loaded.value
}
