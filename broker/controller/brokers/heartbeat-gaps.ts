// How regularly each broker's heartbeats arrive. This outlives a session, so that a broker that was fenced for being
// slow is not fenced again for the same delay.

import { Slowdown } from '../../../host/scheduling/slowdown.ts'

/** A longer gap was an outage, and says nothing about the next heartbeat. */
const MAX_GAP_MS = 4500
const REMEMBERED_MS = 10_000
/** By how much a gap exceeds the interval. A round trip and the turns of two busy event loops are harmless. */
const LATENESS = { harmlessMs: 80, severeMs: 200 }

export interface Regularity {
  /** The longest gap between two heartbeats in the last 5 to 10 s. */
  readonly longestGapMs: number
  /** Above 1 if heartbeats have lately been late again and again. */
  readonly slowdown: number
}

interface Gaps {
  readonly epoch: bigint
  readonly slowdown: Slowdown
  lastHeartbeatMs: number
  /** The longest gaps of the current period and of the one before. */
  current: number
  previous: number
  periodStartMs: number
}

export class HeartbeatGaps {
  readonly #brokers = new Map<number, Gaps>()
  readonly #intervalMs: number

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs
  }

  record(brokerId: number, epoch: bigint, nowMs: number): void {
    const gaps = this.#brokers.get(brokerId)
    if (gaps?.epoch !== epoch) {
      const times = { lastHeartbeatMs: nowMs, current: 0, previous: 0, periodStartMs: nowMs }
      this.#brokers.set(brokerId, { epoch, slowdown: new Slowdown(LATENESS), ...times })
      return
    }
    if (nowMs - gaps.periodStartMs >= REMEMBERED_MS / 2) {
      gaps.previous = gaps.current
      gaps.current = 0
      gaps.periodStartMs = nowMs
    }
    const gapMs = nowMs - gaps.lastHeartbeatMs
    gaps.lastHeartbeatMs = nowMs
    gaps.slowdown.record(gapMs - this.#intervalMs, nowMs)
    if (gapMs <= MAX_GAP_MS) gaps.current = Math.max(gaps.current, gapMs)
  }

  of(brokerId: number, nowMs: number): Regularity {
    const gaps = this.#brokers.get(brokerId)
    if (gaps === undefined) return { longestGapMs: 0, slowdown: 1 }
    return { longestGapMs: Math.max(gaps.current, gaps.previous), slowdown: gaps.slowdown.factor(nowMs) }
  }
}
