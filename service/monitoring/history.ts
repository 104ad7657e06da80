// The recent values of all series, in memory. Time is counted in slots: sampling periods since the Unix epoch.

import { isDetail, type Measurement, type MetricName } from './metrics.ts'

/** Six hours of minutes, in 2.9 KB for each series. */
export const SLOT_COUNT = 360
export const MAX_SERIES = 20_000
export const MAX_SERIES_PER_PROJECT = 5000
/** The rest of each limit is kept for the series of instances, brokers and queues. */
const DETAIL_SHARE = 0.8

/** An instance or a queue. */
export interface Owner {
  readonly id: string
  readonly projectId: string
}

export interface Series {
  readonly ownerId: string
  readonly metric: MetricName
  readonly labels: readonly string[]
  /** A ring, indexed by slot, up to `lastSlot`. NaN: no value. */
  readonly values: Float64Array
  lastSlot: number
}

const keyOf = (metric: string, labels: readonly string[]): string => JSON.stringify([metric, ...labels])

export class History {
  /** By project id, then by `keyOf`. */
  readonly #projects = new Map<string, Map<string, Series>>()
  #seriesCount = 0

  /** Slots must not decrease. Returns false if the measurement needs a new series and there is no room. */
  add(owner: Owner, slot: number, { metric, labels, value, periodCount = 1 }: Measurement): boolean {
    const ofProject = this.#projects.get(owner.projectId) ?? new Map<string, Series>()
    const key = keyOf(metric, labels)
    let series = ofProject.get(key)
    if (series === undefined) {
      const share = isDetail(metric) ? DETAIL_SHARE : 1
      if (this.#seriesCount >= share * MAX_SERIES || ofProject.size >= share * MAX_SERIES_PER_PROJECT) return false
      const values = new Float64Array(SLOT_COUNT).fill(Number.NaN)
      series = { ownerId: owner.id, metric, labels, values, lastSlot: slot }
      this.#projects.set(owner.projectId, ofProject.set(key, series))
      this.#seriesCount++
    }
    const { values } = series
    for (let at = Math.max(series.lastSlot, slot - SLOT_COUNT) + 1; at <= slot; at++)
      values[at % SLOT_COUNT] = Number.NaN
    series.lastSlot = slot
    for (let at = Math.max(0, slot - Math.min(periodCount, SLOT_COUNT) + 1); at <= slot; at++) {
      values[at % SLOT_COUNT] = (values[at % SLOT_COUNT] || 0) + value
    }
    return true
  }

  /** Drops the series of other owners than these, and those whose last value has expired. */
  retain(ownerIds: ReadonlySet<string>, slot: number): void {
    for (const [projectId, ofProject] of this.#projects) {
      for (const [key, { ownerId, lastSlot }] of ofProject) {
        if (ownerIds.has(ownerId) && slot - lastSlot < SLOT_COUNT) continue
        ofProject.delete(key)
        this.#seriesCount--
      }
      if (ofProject.size === 0) this.#projects.delete(projectId)
    }
  }

  list(projectId: string): Series[] {
    return [...(this.#projects.get(projectId)?.values() ?? [])]
  }

  /** Oldest first, from the SLOT_COUNT slots that end with `lastSlot`. */
  read(projectId: string, metric: string, labels: readonly string[], lastSlot: number) {
    const series = this.#projects.get(projectId)?.get(keyOf(metric, labels))
    const points: { slot: number; value: number }[] = []
    if (series === undefined) return points
    for (
      let slot = Math.max(0, Math.max(lastSlot, series.lastSlot) - SLOT_COUNT + 1);
      slot <= series.lastSlot;
      slot++
    ) {
      const value = series.values[slot % SLOT_COUNT]!
      if (!Number.isNaN(value)) points.push({ slot, value })
    }
    return points
  }
}
