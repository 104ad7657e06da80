// The lag of groups over time. The cluster's history, and the samples that this page has loaded.

import type { Group } from './group.ts'

export interface Sample {
  readonly time: number
  readonly lag: number
}

const TREND_SPAN_MS = 10 * 60_000
/** The direction is judged by this much of the past. */
const RECENT_MS = 60_000
/** Above the delay of a response, so that no sample of the cluster is added twice. */
const MIN_GAP_MS = 4000

/** By group, or by group and topic. */
const histories = new Map<string, readonly Sample[]>()

export const samplesOf = (id: string, topic = ''): readonly Sample[] => histories.get(`${topic}/${id}`) ?? []

/** An incomplete lag ends a group's history, because no trend can be read from it or across it. */
export function recordLags(groups: readonly Group[], topic = ''): void {
  const time = Date.now()
  const isKept = (sample: Sample) => sample.time > time - TREND_SPAN_MS
  for (const [key, samples] of histories) if (!samples.some(isKept)) histories.delete(key)
  for (const { id, lag, lag_complete, lag_history: history = [] } of groups) {
    const key = `${topic}/${id}`
    if (lag === null || !lag_complete) {
      histories.delete(key)
      continue
    }
    const own = [...samplesOf(id, topic).filter(isKept), { time, lag: Number(lag) }]
    const told = history.map((point) => ({ time: time - point.age_ms, lag: point.lag }))
    // The cluster's samples fill the times in which this page took none.
    const missing = told.filter((point) => own.every((sample) => Math.abs(sample.time - point.time) > MIN_GAP_MS))
    histories.set(
      key,
      [...missing, ...own].sort((a, b) => a.time - b.time),
    )
  }
}

/** Offsets per second by which the lag grows; null until there are two samples. */
export function slopeOf(samples: readonly Sample[]): number | null {
  const last = samples.at(-1)
  const first = last && samples.find(({ time }) => time >= last.time - RECENT_MS)
  if (last === undefined || first === undefined || last.time - first.time < 1000) return null
  return ((last.lag - first.lag) * 1000) / (last.time - first.time)
}

export const directionOf = (slope: number): string => (slope > 0 ? 'Growing' : slope < 0 ? 'Shrinking' : 'Steady')
