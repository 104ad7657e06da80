// The records that one fetcher has appended and that are not durable yet. It bounds their size, and tells the fetcher
// when to fetch again:
//
//   0 ─────────────── limit / 2 ─────────────────────────────── limit ──▶ bytes
//     all are fetched           bulk partitions are left out           the fetcher waits
//
// A response has at most half of the limit, so a few bulk partitions do not make the fetcher wait, and small writes to
// the others get through. Only a partition's own records keep it out, so that none starves. With a limit of 0 the
// fetcher waits until everything is durable.

import type { Host } from '../../../host/host.ts'
import { OffsetQueue } from '../waiting/offset-queue.ts'
import type { Follower } from './follower.ts'

/**
 * The next fetch waits so long for an fsync to end. On a fast disk it then carries the acknowledgement, which saves a
 * report. On a slow disk the wait keeps a fetcher below 1,000 fetches per second, and so its batches large.
 */
const QUICK_SYNC_MS = 1
/** A partition with more bytes that are not durable counts as bulk. */
const MAX_SMALL_SIZE = 64 * 1024
const MIN_RECHECK_MS = 2

export interface WindowEvents {
  /** The follower may acknowledge more than before. */
  onAdvanced(follower: Follower): void
  /** A write or an fsync has failed, which the log has reported itself, or the follower has ended. */
  onFailed(follower: Follower): void
}

interface Unsynced {
  size: number
  /** The size of each append, by its end offset. */
  readonly appends: OffsetQueue<number>
}

export class FetchWindow {
  /** In bytes. The fetcher sets it for each fetch. */
  limit = 0
  readonly #host: Pick<Host, 'clock' | 'timers'>
  readonly #events: WindowEvents
  readonly #followers = new Map<Follower, Unsynced>()
  #size = 0
  /** When the window last shrank, or ceased to be empty. */
  #progressMs = 0
  #onProgress: (() => void) | null = null

  constructor(host: Pick<Host, 'clock' | 'timers'>, events: WindowEvents) {
    this.#host = host
    this.#events = events
  }

  /** Requests an fsync of all that the follower has, of which `size` bytes are new. */
  add(follower: Follower, size: number): void {
    const known = this.#followers.get(follower)
    if (known !== undefined && size === 0) return
    if (this.#followers.size === 0) this.#progressMs = this.#host.clock.monotonic()
    const unsynced = known ?? { size: 0, appends: new OffsetQueue<number>() }
    this.#followers.set(follower, unsynced)
    unsynced.appends.push(follower.fetchOffset, size)
    unsynced.size += size
    this.#size += size
    follower.whenSettled(
      (isSettled) => this.#onEnd(follower, isSettled),
      () => this.#onAdvance(follower, unsynced),
    )
  }

  remove(follower: Follower): void {
    this.#size -= this.#followers.get(follower)?.size ?? 0
    if (this.#followers.delete(follower)) this.#noteProgress()
  }

  /** Whether the next fetch may ask for more records of this partition. */
  admits(follower: Follower): boolean {
    if (!follower.isSettled && (this.limit === 0 || !follower.mayFetchAhead)) return false
    if (this.limit === 0 || this.#size < this.limit / 2) return true
    return (this.#followers.get(follower)?.size ?? 0) <= MAX_SMALL_SIZE
  }

  /** How long a fetch may wait while the end of an fsync would change it. This grows while the disk hangs. */
  get recheckMs(): number {
    return Math.max(MIN_RECHECK_MS, (this.#host.clock.monotonic() - this.#progressMs) / 2)
  }

  /** Resolves when the next fetch is due. */
  async whenOpen(): Promise<void> {
    if (this.#followers.size > 0 && this.#size < this.limit) await this.#progress(QUICK_SYNC_MS)
    while (this.#followers.size > 0 && this.#size >= this.limit) await this.#progress()
  }

  #progress(timeoutMs?: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = timeoutMs === undefined ? undefined : this.#host.timers.after(timeoutMs, resolve)
      this.#onProgress = () => {
        timer?.cancel()
        resolve()
      }
    })
  }

  #onAdvance(follower: Follower, unsynced: Unsynced): void {
    if (this.#followers.get(follower) !== unsynced) return
    const formerSize = unsynced.size
    for (;;) {
      const size = unsynced.appends.shiftUpTo(follower.acknowledgedOffset)
      if (size === undefined) break
      unsynced.size -= size
      this.#size -= size
    }
    if (unsynced.size === formerSize) return
    this.#events.onAdvanced(follower)
    this.#noteProgress()
  }

  #onEnd(follower: Follower, isSettled: boolean): void {
    if (isSettled) this.#events.onAdvanced(follower)
    else this.#events.onFailed(follower)
    this.remove(follower)
  }

  #noteProgress(): void {
    const onProgress = this.#onProgress
    this.#onProgress = null
    this.#progressMs = this.#host.clock.monotonic()
    onProgress?.()
  }
}
