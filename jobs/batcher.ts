// Combines the calls of one turn of the event loop, and those that arrive during a request, into the next request.

import { isTransient, ServiceError } from './errors.ts'

/** The service's limit for the messages, handles or ids of a request. */
export const MAX_BATCH_COUNT = 500
/** Half of the service's limit for a send, in bytes. A larger entry goes alone. */
const MAX_BATCH_SIZE = 256 * 1024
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

export class Batcher<Result> {
  readonly #flush: Flush<Result>
  readonly #maxRequests: number
  readonly #maxCount: number
  readonly #waiting: Call<Result>[] = []
  readonly #requests = new Set<Promise<void>>()

  /** With one request at a time, entries reach the service in the order of their calls. */
  constructor(flush: Flush<Result>, { maxRequests = 1, maxCount = MAX_BATCH_COUNT } = {}) {
    this.#flush = flush
    this.#maxRequests = maxRequests
    this.#maxCount = maxCount
  }

  add(entry: string): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#waiting.length >= MAX_WAITING_CALLS) throw new RangeError(`${MAX_WAITING_CALLS} calls are waiting`)
      if (this.#waiting.push({ entry, resolve, reject }) === 1) setImmediate(() => this.#start())
    })
  }

  async whenIdle(): Promise<void> {
    for (this.#start(); this.#requests.size > 0; this.#start()) await Promise.all(this.#requests)
  }

  #start(): void {
    while (this.#waiting.length > 0 && this.#requests.size < this.#maxRequests) {
      const request = this.#request(this.#takeBatch()).then(() => {
        this.#requests.delete(request)
        // The callers that have just got their results may add to the next batch.
        setImmediate(() => this.#start())
      })
      this.#requests.add(request)
    }
  }

  #takeBatch(): Call<Result>[] {
    const limit = Math.min(this.#maxCount, this.#waiting.length)
    let count = 0
    for (let size = 0; count < limit; count++) {
      size += Buffer.byteLength(this.#waiting[count]!.entry)
      if (count > 0 && size > MAX_BATCH_SIZE) break
    }
    return this.#waiting.splice(0, count)
  }

  async #request(calls: Call<Result>[]): Promise<void> {
    const lastWaiting = this.#waiting.at(-1)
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
      const overdue = isTransient(error) ? this.#waiting.splice(0, this.#waiting.indexOf(lastWaiting!) + 1) : []
      for (const { reject } of calls.concat(overdue)) reject(error)
    }
  }
}
