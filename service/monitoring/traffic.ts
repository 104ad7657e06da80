// Turns the traffic counters that brokers report into their growth since the previous report.

import type { NodeReport } from '../../broker/api/service-port.ts'

/** Growth over a longer time says too little about any one period, and leaves a gap. */
const MAX_SPAN_MS = 300_000

type Counters = Pick<NodeReport, 'startedAtMs' | 'topics'>

export interface Growth {
  readonly recordsIn: number
  readonly bytesIn: number
  readonly bytesOut: number
}

export const NO_GROWTH: Growth = { recordsIn: 0, bytesIn: 0, bytesOut: 0 }

export interface Traffic {
  /** The periods in which the counters have grown; at least 1. */
  readonly periodCount: number
  /** A topic without traffic may be absent. */
  readonly topics: ReadonlyMap<string, Growth>
}

/**
 * The brokers' traffic for a sum over these partitions, and the periods that all of it covers. null if one of their
 * leaders has not reported, since the sum would pass for less traffic.
 */
export function ofLeaders(byBroker: ReadonlyMap<number, Traffic>, partitions: readonly { leader: number | null }[]) {
  if (partitions.some(({ leader }) => leader !== null && leader >= 0 && !byBroker.has(leader))) return null
  const parts = [...byBroker.values()]
  return { parts, periodCount: Math.min(...parts.map(({ periodCount }) => periodCount)) }
}

/** For the brokers of one cluster. */
export class TrafficMeter {
  readonly #periodMs: number
  readonly #previous = new Map<number, Counters & { readonly slot: number }>()

  constructor(periodMs: number) {
    this.#periodMs = periodMs
  }

  /** null if there is nothing recent to compare the report with. */
  advance(brokerId: number, slot: number, { startedAtMs, topics }: Counters): Traffic | null {
    const previous = this.#previous.get(brokerId)
    this.#previous.set(brokerId, { slot, startedAtMs, topics })
    // The counters of a new process begin at 0.
    const startSlot = Math.max(Math.floor(startedAtMs / this.#periodMs), previous?.slot ?? 0)
    const base = previous?.startedAtMs === startedAtMs ? previous : { slot: startSlot, topics: [] }
    const periodCount = Math.max(1, slot - base.slot)
    if (periodCount * this.#periodMs > MAX_SPAN_MS) return null
    const before = new Map<string, Growth>(base.topics.map((topic) => [topic.name, topic]))
    const grown = topics.map((now) => {
      const then = before.get(now.name) ?? NO_GROWTH
      // A counter falls when a partition leaves the broker or its topic is replaced.
      const growth = (counter: keyof Growth) => Math.max(0, now[counter] - then[counter])
      const all = { recordsIn: growth('recordsIn'), bytesIn: growth('bytesIn'), bytesOut: growth('bytesOut') }
      return [now.name, all] as const
    })
    return { periodCount, topics: new Map(grown) }
  }
}
