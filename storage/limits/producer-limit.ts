// milena.max.producer.ids: limits the producer state of all logs together. A producer counts once for each log that
// knows it.
//
//   count   what happens
//   100 %   Producers that have been idle for RETRY_WINDOW_MS are evicted, the longest-idle first. While that is not
//           enough, leaders refuse new producers in the logs that hold many.
//   125 %   Followers, mirrors and replays cannot refuse, so the longest-idle producers are evicted whatever their age.
//
// A producer with an open transaction is never evicted. log/retry-searches.ts recognises an evicted producer's retries.

import type { Clock } from '../../host/host.ts'
import { Heap } from '../../host/scheduling/heap.ts'

/** An entry's `activeMs` may be this much too early, so that few batches have to reorder the entries. */
export const ACTIVITY_STEP_MS = 10_000
/** By default, librdkafka retries a batch for five minutes, and the Java producer for two. */
export const RETRY_WINDOW_MS = 300_000 + ACTIVITY_STEP_MS
const CEILING = 1.25
/** A round visits every log, so it makes room for this fraction of the limit. */
const ROUND_SHARE = 0.01
/** The pause after a round that has found too few idle producers. */
const ROUND_INTERVAL_MS = 1000
/** A refusal matters only for the batches that are in flight behind it. */
const MAX_REFUSALS_KEPT = 10_000

export interface Evictable {
  /** When the producer last wrote, in milliseconds since the Unix epoch. */
  readonly activeMs: number
}

/** The producers of one log. */
export interface ProducerHolder<Entry extends Evictable = Evictable> {
  readonly size: number
  /** The producers without an open transaction, the longest-idle first. */
  evictable(): Iterator<Entry, undefined>
  evict(entry: Entry): void
}

interface Candidate {
  readonly holder: ProducerHolder
  readonly entry: Evictable
  readonly rest: Iterator<Evictable, undefined>
}

export class ProducerLimit {
  readonly clock: Clock
  readonly maxCount: number
  /** How many producers a round evicts beyond what it must. */
  readonly roundCount: number
  evictionCount = 0
  refusalCount = 0
  #count = 0
  /** With the topics of their logs. */
  readonly #holders = new Map<ProducerHolder, string>()
  #nextRound = { atMs: Number.NEGATIVE_INFINITY, atCount: 0 }
  /** Oldest first. Each function removes what a log has noted about one refusal. */
  readonly #refusals = new Set<() => void>()

  constructor(clock: Clock, maxCount: number) {
    this.clock = clock
    this.maxCount = maxCount
    this.roundCount = Math.ceil(maxCount * ROUND_SHARE)
  }

  get count(): number {
    return this.#count
  }

  add(holder: ProducerHolder, topic: string): void {
    this.#holders.set(holder, topic)
    this.#count += holder.size
    if (this.#count > this.maxCount) this.makeRoom()
  }

  remove(holder: ProducerHolder): void {
    if (this.#holders.delete(holder)) this.#count -= holder.size
  }

  /** The size of a holder that was added has changed. */
  onResized(difference: number): void {
    this.#count += difference
  }

  countsByTopic(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const [{ size }, topic] of this.#holders) if (size > 0) counts.set(topic, (counts.get(topic) ?? 0) + size)
    return counts
  }

  /** Whether a leader may take a new producer. A log with under half of an equal share is not what fills the limit. */
  admits(holder: ProducerHolder): boolean {
    this.makeRoom()
    return this.#count < this.maxCount || holder.size < this.maxCount / this.#holders.size / 2
  }

  onRefused(forget: () => void): void {
    this.refusalCount++
    if (this.#refusals.add(forget).size <= MAX_REFUSALS_KEPT) return
    const [oldest] = this.#refusals
    this.#refusals.delete(oldest!)
    oldest!()
  }

  /** To be called before a producer is added. */
  makeRoom(): void {
    if (this.#count < this.maxCount) return
    const nowMs = this.clock.monotonic()
    if (nowMs < this.#nextRound.atMs && this.#count < this.#nextRound.atCount) return
    const ceiling = Math.ceil(this.maxCount * CEILING)
    this.#evict(this.maxCount - this.roundCount, ceiling - this.roundCount)
    this.#nextRound = {
      atMs: this.#count < this.maxCount ? nowMs : nowMs + ROUND_INTERVAL_MS,
      atCount: Math.max(ceiling, this.#count + this.roundCount),
    }
  }

  /** Evicts idle producers down to `wantedCount`, and any producers down to `requiredCount`. */
  #evict(wantedCount: number, requiredCount: number): void {
    const idleSinceMs = this.clock.now() - RETRY_WINDOW_MS
    const candidates = new Heap<Candidate>((a, b) => a.entry.activeMs < b.entry.activeMs)
    const offerNext = (holder: ProducerHolder, rest: Candidate['rest']): void => {
      const entry = rest.next().value
      if (entry !== undefined) candidates.add({ holder, entry, rest })
    }
    for (const holder of this.#holders.keys()) if (holder.size > 0) offerNext(holder, holder.evictable())
    while (this.#count > wantedCount) {
      const oldest = candidates.take()
      if (oldest === undefined || (oldest.entry.activeMs > idleSinceMs && this.#count <= requiredCount)) return
      oldest.holder.evict(oldest.entry)
      this.evictionCount++
      offerNext(oldest.holder, oldest.rest)
    }
  }
}
