// A longer lease for a node that keeps losing the controller's role soon after taking it. Each take-over fences a node
// and moves its partitions. On overloaded machines that work can make the new controller miss its own lease, and with
// a fixed lease the role would go round for as long as the overload, which it feeds, lasts.

const SHORT_TENURE_MS = 20_000
const REMEMBERED_MS = 120_000
const MAX_LEASE_MS = 16_000

export class LeaseBackoff {
  #lossesMs: number[] = []

  /** The node has lost a role that it took at `sinceMs`. */
  onLost(sinceMs: number, nowMs: number): void {
    if (nowMs - sinceMs < SHORT_TENURE_MS) this.#lossesMs = [...this.#recent(nowMs), nowMs]
  }

  /** One loss changes nothing: a single pause must not slow the next failover. */
  leaseMs(usualMs: number, nowMs: number): number {
    const factor = 4 ** Math.max(0, this.#recent(nowMs).length - 1)
    return Math.max(usualMs, Math.min(usualMs * factor, MAX_LEASE_MS))
  }

  #recent(nowMs: number): number[] {
    return this.#lossesMs.filter((lostMs) => nowMs - lostMs < REMEMBERED_MS)
  }
}
