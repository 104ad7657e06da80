// The longest recent gap between two heartbeats of each broker. It outlives a session, so that a broker that was fenced
// for being slow is not fenced again for the same delay.

/** A longer gap was an outage, and says nothing about the next heartbeat. */
const MAX_GAP_MS = 4500
const REMEMBERED_MS = 10_000

interface Gaps {
  readonly epoch: bigint
  lastHeartbeatMs: number
  /** The longest gaps of the current period and of the one before. */
  current: number
  previous: number
  periodStartMs: number
}

export class HeartbeatGaps {
  readonly #brokers = new Map<number, Gaps>()

  record(brokerId: number, epoch: bigint, nowMs: number): void {
    const gaps = this.#brokers.get(brokerId)
    if (gaps?.epoch !== epoch) {
      this.#brokers.set(brokerId, { epoch, lastHeartbeatMs: nowMs, current: 0, previous: 0, periodStartMs: nowMs })
      return
    }
    if (nowMs - gaps.periodStartMs >= REMEMBERED_MS / 2) {
      gaps.previous = gaps.current
      gaps.current = 0
      gaps.periodStartMs = nowMs
    }
    const gapMs = nowMs - gaps.lastHeartbeatMs
    gaps.lastHeartbeatMs = nowMs
    if (gapMs <= MAX_GAP_MS) gaps.current = Math.max(gaps.current, gapMs)
  }

  longestMs(brokerId: number): number {
    const gaps = this.#brokers.get(brokerId)
    return gaps === undefined ? 0 : Math.max(gaps.current, gaps.previous)
  }
}
