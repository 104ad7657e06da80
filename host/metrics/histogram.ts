// Durations as a Prometheus histogram. Unlike quantiles (latencies.ts), its buckets can be added up over nodes.

import type { Sample } from './exposition.ts'

const BOUNDS_MS = [0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 10_000, Number.POSITIVE_INFINITY]

export class Histogram {
  readonly #counts = BOUNDS_MS.map(() => 0)
  #sumMs = 0

  record(ms: number): void {
    let index = 0
    while (ms > BOUNDS_MS[index]!) index++
    this.#counts[index]!++
    this.#sumMs += ms
  }

  /** In seconds, and all of one moment, although a scrape may pause between them. */
  samples(): Sample[] {
    let count = 0
    const buckets = BOUNDS_MS.map((boundMs, index) => {
      count += this.#counts[index]!
      return { suffix: '_bucket', labels: { le: Number.isFinite(boundMs) ? boundMs / 1000 : '+Inf' }, value: count }
    })
    return [...buckets, { suffix: '_sum', value: this.#sumMs / 1000 }, { suffix: '_count', value: count }]
  }
}
