// GET /metrics. A response is complete or has an error status: Prometheus takes a series that is missing from a
// successful scrape for one that has ended, and an alert on it goes silent.
//
//   /metrics?exclude[]=kafka_consumergroup_lag&exclude[]=…    leaves these families out

import type { Host } from '../../../host/host.ts'
import { bodySize, type HttpRequest, type HttpResponse, textResponse } from '../../../host/http.ts'
import type { RateLimitedLog } from '../../../host/logging/rate-limited-log.ts'
import { type Family, lines } from '../../../host/metrics/exposition.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'

const HEADERS = { 'Content-Type': 'text/plain; version=0.0.4; charset=utf-8', 'Cache-Control': 'no-store' }
/** Bytes of the broker's own metrics in one response: about 500,000 committed offsets. */
const MAX_SIZE = 128 * 1024 * 1024
/** Characters that are encoded at a time, and between two looks at the clock. */
const CHUNK_LENGTH = 32 * 1024

export interface ScrapeSource {
  /** It may leave out those that are `excluded`. */
  brokerFamilies(excluded: ReadonlySet<string>): readonly Family[] | Promise<readonly Family[]>
  /** Bounded where they are stored, and not counted here: no client can push a scrape over its limit. */
  clientFamilies(): readonly Family[]
}

export class Scrapes {
  readonly #host: Pick<Host, 'clock' | 'timers'>
  readonly #log: RateLimitedLog
  readonly #source: ScrapeSource
  readonly #maxSize: number
  /** By the families that they exclude. Requests that arrive while one is pending share its response. */
  readonly #pending = new Map<string, Promise<HttpResponse>>()
  /** Responses are rendered one at a time, which bounds their memory. */
  readonly #renders = new Semaphore(1)
  /** Responses that are being sent, and to how many clients. */
  readonly #readerCounts = new Map<HttpResponse, number>()
  #isStopped = false

  constructor(host: Pick<Host, 'clock' | 'timers'>, log: RateLimitedLog, source: ScrapeSource, maxSize = MAX_SIZE) {
    this.#host = host
    this.#log = log
    this.#source = source
    this.#maxSize = maxSize
  }

  async respond({ query, finished }: HttpRequest): Promise<HttpResponse> {
    const response = await this.#enqueue(query.getAll('exclude[]'))
    this.#countReaders(response, 1)
    void finished.then(() => this.#countReaders(response, -1))
    return response
  }

  /** Scrapes in progress fail: the parts that they read are about to close. */
  stop(): void {
    this.#isStopped = true
  }

  #enqueue(excluded: readonly string[]): Promise<HttpResponse> {
    const key = JSON.stringify(excluded)
    let pending = this.#pending.get(key)
    if (pending === undefined) {
      pending = this.#renders.run(() => this.#render(new Set(excluded))).finally(() => this.#pending.delete(key))
      this.#pending.set(key, pending)
    }
    return pending
  }

  async #render(excluded: ReadonlySet<string>): Promise<HttpResponse> {
    if (this.#isStopped) return textResponse(503, 'stopping\n')
    if (this.#unsentSize > this.#maxSize) return this.#fail(503, 'earlier scrapes have not been read yet')
    const isWanted = ({ name }: Family) => !excluded.has(name)
    const slices = new TimeBudget(this.#host, 'background', 'metrics')
    const body: Uint8Array[] = []
    const parts = [
      { families: await this.#source.brokerFamilies(excluded), maxSize: this.#maxSize },
      { families: this.#source.clientFamilies(), maxSize: Number.POSITIVE_INFINITY },
    ]
    if (this.#isStopped) return textResponse(503, 'stopping\n')
    for (const { families, maxSize } of parts) {
      let size = 0
      for (const chunk of chunks(lines(families.filter(isWanted)))) {
        size += chunk.length
        if (size > maxSize) return this.#fail(500, tooLarge(maxSize))
        if (chunk.length > 0) body.push(chunk)
        if (slices.isOver) await slices.next()
        if (this.#isStopped) return textResponse(503, 'stopping\n')
      }
    }
    return { status: 200, headers: HEADERS, body }
  }

  #fail(status: number, reason: string): HttpResponse {
    this.#log.write('warn', 'a scrape of /metrics failed', reason, { reason })
    return textResponse(status, `${reason}\n`)
  }

  #countReaders(response: HttpResponse, change: 1 | -1): void {
    const count = (this.#readerCounts.get(response) ?? 0) + change
    if (count === 0) this.#readerCounts.delete(response)
    else this.#readerCounts.set(response, count)
  }

  get #unsentSize(): number {
    let size = 0
    for (const response of this.#readerCounts.keys()) size += bodySize(response)
    return size
  }
}

function tooLarge(maxSize: number): string {
  const example = '/metrics?exclude[]=kafka_consumergroup_current_offset&exclude[]=kafka_consumergroup_lag'
  return `the metrics exceed ${maxSize} bytes; leave out families that have a series per partition, as in ${example}`
}

/** An empty line stands for work without output. It ends the chunk, because the caller may pause after any chunk. */
function* chunks(lines: Iterable<string>): Generator<Uint8Array> {
  let text = ''
  for (const line of lines) {
    text += line
    if (text.length < CHUNK_LENGTH && line !== '') continue
    yield Buffer.from(text)
    text = ''
  }
  yield Buffer.from(text)
}
