// What requests there were, by API: counted in plain fields on their way, read when somebody scrapes. A request costs
// a few looks at the clock and a few additions.

import { Latencies } from '../../host/metrics/latencies.ts'
import type { Api } from '../../protocol/apis.ts'
import { type CountErrors, compileErrorCount, ErrorCounts } from './error-counts.ts'

export class ApiMetrics {
  readonly name: string
  readonly minVersion: number
  /** By version, from minVersion on. */
  readonly counts: number[]
  /** Frames of requests and responses, sizes included. */
  requestBytes = 0
  responseBytes = 0
  /** The connection was closed instead of a response. */
  closed = 0
  /** Beyond a quota, and for how long altogether. */
  throttled = 0
  throttleMs = 0
  /** From the call of the handler to the encoded response. */
  readonly latencies = new Latencies()
  /** Sums in milliseconds. The time in the queue precedes a request's latency, and the others add up to it. */
  readonly phases = { queue: 0, processing: 0, disk: 0, replication: 0, other: 0 }
  readonly errors = new ErrorCounts()
  readonly #response: Api['response']
  /** By version, from minVersion on. */
  readonly #countErrors: (CountErrors | undefined)[] = []

  constructor({ name, response }: Pick<Api, 'name' | 'response'>, minVersion: number, maxVersion: number) {
    this.name = name
    this.#response = response
    this.minVersion = minVersion
    this.counts = new Array(maxVersion - minVersion + 1).fill(0)
  }

  onRequest(version: number, size: number): void {
    this.counts[version - this.minVersion]!++
    this.requestBytes += size
  }

  /** Counts the errors of a response before it is encoded; into other counts for the request log. */
  countErrors(version: number, response: unknown, counts: ErrorCounts = this.errors): void {
    const index = version - this.minVersion
    let count = this.#countErrors[index]
    if (count === undefined) {
      count = compileErrorCount(this.#response, version)
      this.#countErrors[index] = count
    }
    count(response, counts)
  }

  /** `nowMs`: monotonic. */
  onResponse(ms: number, size: number, nowMs: number): void {
    this.responseBytes += size
    this.latencies.record(ms, nowMs)
  }

  addPhases(latencyMs: number, queueMs: number, processingMs: number, diskMs: number, replicationMs: number): void {
    const { phases } = this
    phases.queue += queueMs
    phases.processing += processingMs
    phases.disk += diskMs
    phases.replication += replicationMs
    phases.other += Math.max(0, latencyMs - processingMs - diskMs - replicationMs)
  }
}

export class RequestMetrics {
  readonly #byName = new Map<string, ApiMetrics>()
  /** Requests that are dispatched and have no response yet. */
  inFlight = 0
  failedProduces = 0
  failedFetches = 0
  /** Records that were converted from and to message formats 0 and 1. */
  produceConversions = 0
  fetchConversions = 0

  /** The same for all listeners. */
  of(api: Pick<Api, 'name' | 'response'>, minVersion: number, maxVersion: number): ApiMetrics {
    return this.#byName.getOrInsertComputed(api.name, () => new ApiMetrics(api, minVersion, maxVersion))
  }

  /** Those that somebody has used. */
  *[Symbol.iterator](): IterableIterator<ApiMetrics> {
    for (const metrics of this.#byName.values()) if (metrics.requestBytes > 0) yield metrics
  }
}
