// What is kept of the samples of the last minutes: the cluster's totals, the rates of topics, and the lag of groups.

import { COUNTERS, noRates, type Rates, type Sample } from './sample.ts'

const HISTORY_MS = 600_000
/** Rates are averaged over about this time, because a slow producer writes nothing between most samples. */
const TRAFFIC_WINDOW_MS = 30_000
/** With HISTORY_MS, this limits a group to 60 points. */
const MIN_LAG_SPACING_MS = 10_000
export const MAX_GROUPS_WITH_HISTORY = 1000

export interface RecentTraffic {
  /** The time that the rates cover. */
  readonly spanMs: number
  /** Of the topics that had traffic. */
  readonly rates: ReadonlyMap<string, Rates>
}

export interface LagPoint {
  readonly monotonicMs: number
  readonly lag: number
}

export class RecentSamples {
  /** Oldest first. */
  totals: readonly Sample['totals'][] = []
  /** The intervals between samples, each with its end on the monotonic clock. */
  #intervals: (RecentTraffic & { readonly endMs: number })[] = []
  #average: RecentTraffic | null = null
  #lags = new Map<string, readonly LagPoint[]>()
  #lagsRecordedMs = Number.NEGATIVE_INFINITY

  add(sample: Sample, previous: Sample | null): void {
    const { monotonicMs, totals, rates } = sample
    // The times of a chart must ascend, also after the clock has been set back.
    const isKept = ({ timeMs }: Sample['totals']) => timeMs < totals.timeMs && timeMs > totals.timeMs - HISTORY_MS
    this.totals = [...this.totals.filter(isKept), totals]
    if (previous !== null) this.#addInterval({ spanMs: monotonicMs - previous.monotonicMs, rates }, monotonicMs)
    if (monotonicMs - this.#lagsRecordedMs >= MIN_LAG_SPACING_MS) this.#addLags(sample)
  }

  /** Takes over what another node has sampled until now. */
  adopt(totals: readonly Sample['totals'][], traffic: RecentTraffic, nowMs: number): void {
    this.totals = totals
    this.#addInterval(traffic, nowMs)
  }

  get traffic(): RecentTraffic {
    this.#average ??= averageOf(this.#intervals)
    return this.#average
  }

  /** Oldest first. */
  lagsOf(groupId: string): readonly LagPoint[] {
    return this.#lags.get(groupId) ?? []
  }

  #addInterval(traffic: RecentTraffic, endMs: number): void {
    this.#intervals = [...this.#intervals.filter((one) => one.endMs > endMs - TRAFFIC_WINDOW_MS), { ...traffic, endMs }]
    this.#average = null
  }

  /** An incomplete lag ends a group's history, because no trend can be read from it or across it. */
  #addLags({ groups, hasAllGroups, monotonicMs }: Sample): void {
    const counted = hasAllGroups ? [...groups.values()].filter(({ uncountedCount }) => uncountedCount === 0) : []
    const kept = counted.sort((a, b) => b.lag - a.lag).slice(0, MAX_GROUPS_WITH_HISTORY)
    const earlier = (id: string) => this.lagsOf(id).filter((point) => point.monotonicMs > monotonicMs - HISTORY_MS)
    this.#lags = new Map(kept.map(({ id, lag }) => [id, [...earlier(id), { monotonicMs, lag }]]))
    this.#lagsRecordedMs = monotonicMs
  }
}

function averageOf(intervals: readonly RecentTraffic[]): RecentTraffic {
  const spanMs = intervals.reduce((sum, interval) => sum + interval.spanMs, 0)
  const rates = new Map<string, Rates>()
  for (const interval of intervals) {
    for (const [topic, rate] of interval.rates) {
      const average = rates.get(topic) ?? noRates()
      rates.set(topic, average)
      for (const counter of COUNTERS) average[counter] += (rate[counter] * interval.spanMs) / spanMs
    }
  }
  return { spanMs, rates }
}
