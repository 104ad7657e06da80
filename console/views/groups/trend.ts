// The lag of groups over time. The broker keeps no history, so these are the samples that this page has loaded.

import type { Group } from './group.ts'

export interface Sample {
  readonly time: number
  readonly lag: number
}

const TREND_SPAN_MS = 10 * 60_000
/** The direction is judged by this much of the past. */
const RECENT_MS = 60_000

/** By group, or by group and topic. */
const histories = new Map<string, readonly Sample[]>()

export const samplesOf = (id: string, topic = ''): readonly Sample[] => histories.get(`${topic}/${id}`) ?? []

/** An incomplete lag ends a group's history, because no trend can be read from it or across it. */
export function recordLags(groups: readonly Group[], topic = ''): void {
  const time = Date.now()
  const isKept = (sample: Sample) => sample.time > time - TREND_SPAN_MS
  for (const [key, samples] of histories) if (!samples.some(isKept)) histories.delete(key)
  for (const { id, lag, lag_complete } of groups) {
    const key = `${topic}/${id}`
    if (lag === null || !lag_complete) histories.delete(key)
    else histories.set(key, [...samplesOf(id, topic).filter(isKept), { time, lag: Number(lag) }])
  }
}

/** Messages per second by which the lag grows; null until there are two samples. */
export function slopeOf(samples: readonly Sample[]): number | null {
  const last = samples.at(-1)
  const first = last && samples.find(({ time }) => time >= last.time - RECENT_MS)
  if (last === undefined || first === undefined || last.time - first.time < 1000) return null
  return ((last.lag - first.lag) * 1000) / (last.time - first.time)
}

export const directionOf = (slope: number): string => (slope > 0 ? 'Growing' : slope < 0 ? 'Shrinking' : 'Steady')
