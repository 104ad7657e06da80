// A fixed limit on the requests per second of each user, or of each project.

import { TokenBucket } from '../../host/metrics/token-bucket.ts'

const BURST_SECONDS = 1
const SWEEP_MS = 60_000

export class RequestRate {
  readonly perSecond: number
  readonly #buckets = new Map<string, TokenBucket>()
  #sweptAtMs = 0

  constructor(perSecond: number) {
    this.perSecond = perSecond
  }

  /** Milliseconds until the next request is allowed. */
  waitMs(key: string, nowMs: number): number {
    return this.#buckets.get(key)?.debtMs(this.perSecond, nowMs) ?? 0
  }

  count(key: string, nowMs: number): void {
    if (nowMs - this.#sweptAtMs > SWEEP_MS) this.#sweep(nowMs)
    const bucket = this.#buckets.get(key) ?? new TokenBucket(BURST_SECONDS)
    this.#buckets.set(key, bucket)
    bucket.take(1, this.perSecond, nowMs)
  }

  /** Forgets deleted users and projects. Those that are active gain at most one burst by it. */
  #sweep(nowMs: number): void {
    this.#sweptAtMs = nowMs
    for (const key of this.#buckets.keys()) if (this.waitMs(key, nowMs) === 0) this.#buckets.delete(key)
  }
}
