// Decides whether batches outside the tail cache are read on the event loop or in the thread pool.
//
// Most such reads hit the page cache, because consumers ask for recent data. The thread pool is then the main cost: two
// threads must wake, and the bytes end up in another core's cache. One consumer of one partition costs 0.38–0.48 CPU
// s/GB with the pool, and 0.26–0.31 without. But a blocked event loop stalls every client. So:
//
//   the pool reads a segment ──▶ as fast as memory? the event loop takes over ──▶ a read blocked: the pool again,
//                                                                                 for all segments, for a second
//
// Readers move forward to data that was written later, which is normally cached too. If it has been evicted, the event
// loop blocks for one or two reads. Those must not queue behind other readers, so the pool also keeps all reads while
// any of its own is slow. Amid cold data, a quick read only shows that the kernel has read ahead.
//
// A fetch of many partitions gets about one read per turn on the event loop; the rest go to the pool, which reads while
// the loop sends. File parts (segment-part.ts) have no such limit, because they are read as they are sent.

import type { Clock, Timers } from '../../host/host.ts'

/** The time of a page cache hit, including the overhead of the pool and a busy event loop. */
const QUICK_MS = 0.25
const QUICK_MS_PER_BYTE = 1 / 1024 / 1024
/**
 * A slower read on the event loop may have blocked. Two within SLOW_AGAIN_MS, or one of VERY_SLOW_MS, count as proof.
 */
const SLOW_MS = 4
const SLOW_AGAIN_MS = 2000
const VERY_SLOW_MS = 20
const POOL_FOR_MS = 1000
/** A segment that nobody has read for this long may have left the page cache. */
const QUICK_FOR_MS = 5000
/** Bytes read on the event loop per turn: a typical fetch of one partition, or a quarter of a millisecond. */
const MAX_TURN_SIZE = 1536 * 1024

export class ReadPolicy {
  readonly #clock: Clock
  readonly #timers: Timers
  /** Segments that were read as fast as memory, each with the time until which that counts. */
  readonly #quick = new WeakMap<object, number>()
  /** The start times of the reads in the thread pool, oldest first. */
  readonly #inPool: number[] = []
  #poolUntilMs = Number.NEGATIVE_INFINITY
  #lastSlowMs = Number.NEGATIVE_INFINITY
  /** Bytes read on the event loop in this turn. */
  #turnSize = 0
  /** Bytes that were read ahead from files about to be removed, and are not sent yet. */
  restSize = 0

  constructor(host: { readonly clock: Clock; readonly timers: Timers }) {
    this.#clock = host.clock
    this.#timers = host.timers
  }

  /** The start time to pass to `readInLoop`. */
  now(): number {
    return this.#clock.monotonic()
  }

  /** Returns the start time to pass to `readInPool`, which must follow even if the read fails. */
  startInPool(): number {
    const startMs = this.now()
    this.#inPool.push(startMs)
    return startMs
  }

  #isDiskBusy(nowMs: number): boolean {
    return nowMs < this.#poolUntilMs || nowMs - (this.#inPool[0] ?? nowMs) >= VERY_SLOW_MS
  }

  /** Whether reads of the segment are expected to hit the page cache. */
  isQuick(segment: object): boolean {
    const now = this.now()
    return now < (this.#quick.get(segment) ?? 0) && !this.#isDiskBusy(now)
  }

  /** Whether to read `size` bytes of the segment on the event loop. If so, call `readInLoop` afterwards. */
  isLoop(segment: object, size: number): boolean {
    if (size > MAX_TURN_SIZE - this.#turnSize || !this.isQuick(segment)) return false
    if (this.#turnSize === 0) this.#timers.endOfTurn(this.#endTurn)
    this.#turnSize += size
    return true
  }

  readonly #endTurn = (): void => {
    this.#turnSize = 0
  }

  readInLoop(segment: object, startMs: number): void {
    const now = this.now()
    const elapsedMs = now - startMs
    if (elapsedMs < SLOW_MS) {
      this.#wasQuick(segment, now)
      return
    }
    if (elapsedMs >= VERY_SLOW_MS || now - this.#lastSlowMs <= SLOW_AGAIN_MS) this.#hasBlocked(segment, now)
    this.#lastSlowMs = now
  }

  #wasQuick(segment: object, nowMs: number): void {
    this.#quick.set(segment, Math.floor(nowMs) + QUICK_FOR_MS)
  }

  #hasBlocked(segment: object, nowMs: number): void {
    this.#poolUntilMs = nowMs + POOL_FOR_MS
    this.#quick.delete(segment)
  }

  /** A read of the segment has failed. */
  failed(segment: object): void {
    this.#quick.delete(segment)
  }

  readInPool(segment: object, size: number, startMs: number): void {
    const now = this.now()
    this.#inPool.splice(this.#inPool.indexOf(startMs), 1)
    const extraMs = now - startMs - size * QUICK_MS_PER_BYTE
    if (extraMs >= VERY_SLOW_MS) this.#hasBlocked(segment, now)
    else if (extraMs <= QUICK_MS && !this.#isDiskBusy(now)) this.#wasQuick(segment, now)
  }
}
