// Combines the calls of consecutive turns of the event loop, and those that arrive during a request, into one request.

import { nextTurn, nowMs } from './clock.ts'
import { isTransient, ServiceError } from './errors.ts'

/** The service's limit for the messages, handles or ids of a request. */
export const MAX_BATCH_COUNT = 500
/** Jobs end in separate turns. While each turn adds a call, a request waits for this long at most. */
const MAX_GATHER_MS = 10
const MAX_WAITING_CALLS = 1_000_000
const INVALID_CONTENT = new Set([10240004, 10240009, 10540001, 10540010, 10540011])

/** The service has refused the request for the content of an entry, so no attempt has changed anything. */
const isOfInvalidEntry = (error: unknown): boolean =>
  error instanceof ServiceError && error.status === 400 && INVALID_CONTENT.has(error.code ?? 0)

interface Call<Result> {
  readonly entry: string
  readonly resolve: (result: Result) => void
  readonly reject: (error: unknown) => void
}

/** Resolves to a result or an error for each entry. */
type Flush<Result> = (entries: string[]) => Promise<(Result | ServiceError)[]>

interface Limits {
  readonly maxRequests?: number
  readonly maxCount?: number
  /** In bytes. A larger entry goes alone. */
  readonly maxSize?: () => number
}

export class Batcher<Result> {
  readonly #flush: Flush<Result>
  readonly #maxRequests: number
  readonly #maxCount: number
  readonly #maxSize: () => number
  /** The urgent calls, and the others. */
  readonly #lines: [Call<Result>[], Call<Result>[]] = [[], []]
  readonly #requests = new Set<Promise<void>>()
  #isGathering = false

  /** With one request at a time, entries reach the service in the order of their calls, but urgent ones first. */
  constructor(
    flush: Flush<Result>,
    { maxRequests = 1, maxCount = MAX_BATCH_COUNT, maxSize = () => Number.POSITIVE_INFINITY }: Limits,
  ) {
    this.#flush = flush
    this.#maxRequests = maxRequests
    this.#maxCount = maxCount
    this.#maxSize = maxSize
  }

  add(entry: string, isUrgent = false): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#waitingCount >= MAX_WAITING_CALLS) throw new RangeError(`${MAX_WAITING_CALLS} calls are waiting`)
      this.#lines[isUrgent ? 0 : 1].push({ entry, resolve, reject })
      if (!this.#isGathering && this.#requests.size < this.#maxRequests) void this.#gather()
    })
  }

  get #waitingCount(): number {
    return this.#lines[0].length + this.#lines[1].length
  }

  get isIdle(): boolean {
    return this.#waitingCount + this.#requests.size === 0
  }

  async whenIdle(): Promise<void> {
    for (this.#start(); this.#requests.size > 0; this.#start()) await Promise.all(this.#requests)
  }

  async #gather(): Promise<void> {
    this.#isGathering = true
    const endMs = nowMs() + MAX_GATHER_MS
    for (let count = -1; this.#waitingCount > count && count < this.#maxCount && nowMs() < endMs; await nextTurn()) {
      count = this.#waitingCount
    }
    this.#isGathering = false
    this.#start()
  }

  #start(): void {
    while (this.#waitingCount > 0 && this.#requests.size < this.#maxRequests) {
      const request = this.#request(this.#takeBatch()).then(() => {
        this.#requests.delete(request)
        // The callers that have just got their results may add to the next batch.
        if (!this.#isGathering) void this.#gather()
      })
      this.#requests.add(request)
    }
  }

  #takeBatch(): Call<Result>[] {
    const [urgent, others] = this.#lines
    const limit = Math.min(this.#maxCount, this.#waitingCount)
    const maxSize = this.#maxSize()
    let count = 0
    for (let size = 0; count < limit; count++) {
      size += Buffer.byteLength((urgent[count] ?? others[count - urgent.length]!).entry)
      if (count > 0 && size > maxSize) break
    }
    const first = urgent.splice(0, count)
    return first.concat(others.splice(0, count - first.length))
  }

  async #request(calls: Call<Result>[]): Promise<void> {
    const lasts = this.#lines.map((line) => line.at(-1))
    try {
      const results = await this.#flush(calls.map(({ entry }) => entry))
      for (const [at, { resolve, reject }] of calls.entries()) {
        const result = results[at]!
        if (result instanceof ServiceError) reject(result)
        else resolve(result)
      }
    } catch (error) {
      if (calls.length > 1 && isOfInvalidEntry(error)) {
        // Halving finds the invalid entry, which must not fail the calls of others.
        await this.#request(calls.slice(0, calls.length >> 1))
        return this.#request(calls.slice(calls.length >> 1))
      }
      // The calls that have waited through the whole outage fail too, or each batch would wait as long again.
      const lines = isTransient(error) ? this.#lines : []
      const overdue = lines.flatMap((line, at) => line.splice(0, line.indexOf(lasts[at]!) + 1))
      for (const { reject } of calls.concat(overdue)) reject(error)
    }
  }
}
