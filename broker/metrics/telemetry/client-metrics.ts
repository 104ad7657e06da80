// The current values of the metrics that clients have pushed, which /metrics shows after the broker's own. Deltas are
// added up.

import type { ClientAttributes } from '../../config/client-metrics/subscription.ts'
import { type MetricPoint, TooManyPoints } from './otlp.ts'
import { labelsOf, metricName } from './series-names.ts'

/** The limits for all clients together. The client that has pushed least recently is evicted first. */
const MAX_SERIES = 100_000
/** Bytes of names and labels, likewise. This also bounds what clients add to a scrape. */
const MAX_SIZE = 32 * 1024 * 1024
/** The limits for one client, so that a single push cannot evict all others. */
const MAX_CLIENT_SERIES = 10_000
const MAX_CLIENT_SIZE = 4 * 1024 * 1024

/** A series has its texts in its key, and again in its name and labels, in up to two bytes for each character. */
const heapSizeOf = (seriesCount: number, keysSize: number): number => 384 * seriesCount + 4 * keysSize

export interface ClientSeries {
  /** Valid in Prometheus, as the names of the labels are (series-names.ts). */
  readonly name: string
  readonly kind: MetricPoint['kind']
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

/** The series of one client, by name and labels. */
class SeriesSet {
  readonly byKey = new Map<string, ClientSeries>()
  /** Bytes of the keys. */
  size = 0

  /** False: the client's limits leave no room for it. */
  set(key: string, series: ClientSeries, maxHeapSize: number): boolean {
    if (!this.byKey.has(key)) {
      const size = this.size + Buffer.byteLength(key)
      if (size > MAX_CLIENT_SIZE || this.byKey.size >= MAX_CLIENT_SERIES) return false
      if (heapSizeOf(this.byKey.size + 1, size) > maxHeapSize) return false
      this.size = size
    }
    this.byKey.set(key, series)
    return true
  }
}

export class ClientMetrics {
  /** By instance id, in the order of their last pushes. */
  readonly #byClient = new Map<string, SeriesSet>()
  #count = 0
  #size = 0
  readonly #maxHeapSize: number

  constructor(maxHeapSize = Number.POSITIVE_INFINITY) {
    this.#maxHeapSize = maxHeapSize
  }

  /**
   * A gauge that is missing from a push has ended, as the lag of a revoked partition does. A counter is retained while
   * there is room for it.
   * @throws {TooManyPoints} and leaves the client's series as they were.
   */
  record(instanceId: string, client: ClientAttributes, points: readonly MetricPoint[]): void {
    const previous = this.#byClient.get(instanceId) ?? new SeriesSet()
    const current = new SeriesSet()
    for (const point of points) {
      const name = metricName(point.name)
      const labels = labelsOf(point.attributes, client)
      const key = JSON.stringify([name, labels])
      const known = current.byKey.get(key) ?? previous.byKey.get(key)
      const value = point.isDelta ? (known?.value ?? 0) + point.value : point.value
      if (!current.set(key, { name, kind: point.kind, labels, value }, this.#maxHeapSize / 2)) {
        throw new TooManyPoints('too many series, or too many bytes of names and labels, in one push')
      }
    }
    for (const [key, series] of previous.byKey) {
      if (series.kind === 'counter' && !current.byKey.has(key)) current.set(key, series, this.#maxHeapSize / 2)
    }
    this.forget(instanceId)
    this.#byClient.set(instanceId, current)
    this.#count += current.byKey.size
    this.#size += current.size
    for (const id of this.#byClient.keys()) {
      const fitsHeap = heapSizeOf(this.#count, this.#size) <= this.#maxHeapSize
      if (fitsHeap && this.#count <= MAX_SERIES && this.#size <= MAX_SIZE) break
      this.forget(id)
    }
  }

  forget(instanceId: string): void {
    const series = this.#byClient.get(instanceId)
    if (series === undefined) return
    this.#count -= series.byKey.size
    this.#size -= series.size
    this.#byClient.delete(instanceId)
  }

  get count(): number {
    return this.#count
  }

  *[Symbol.iterator](): IterableIterator<ClientSeries> {
    for (const { byKey } of this.#byClient.values()) yield* byKey.values()
  }
}
