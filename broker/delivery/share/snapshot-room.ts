// Keeps `__share_group_state` able to hold the state of a large queue group in one record. Milena writes a snapshot in
// parts. Kafka writes it whole, and refuses all further changes of a state whose snapshot exceeds
// max.message.bytes. It may coordinate the group later, so the limit is raised whoever does so now.

import type { Host } from '../../../host/host.ts'
import { SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import type { NeededSizes } from '../../data/produce/size-limits.ts'

/** Of a state batch without an attempt, as Kafka stores it. */
const BATCH_SIZE = 20
/** The state goes on growing while the limit is raised. */
const HEADROOM = 2
/** Within the default of message.max.bytes. */
const DEFAULT_ROOM = 1024 * 1024
/** After this long a failure is retried, and a limit that somebody has lowered is noticed. */
const RECHECK_MS = 5000

export class SnapshotRoom {
  readonly #host: Host
  readonly #raise: (topic: string, sizes: NeededSizes) => Promise<unknown>
  #nextCheckMs = Number.NEGATIVE_INFINITY
  /** It never falls, so that a smaller state does not take the turn of a larger one. */
  #size = 0
  #isRaising = false

  constructor(host: Host, raise: (topic: string, sizes: NeededSizes) => Promise<unknown>) {
    this.#host = host
    this.#raise = raise
  }

  /** Called with each write of a state. It does not wait, because the write is usually far from the limit. */
  reserve(batchCount: number): void {
    const needed = batchCount * BATCH_SIZE * HEADROOM
    if (needed <= DEFAULT_ROOM) return
    const nowMs = this.#host.clock.monotonic()
    if (needed <= this.#size && nowMs < this.#nextCheckMs) return
    this.#size = Math.max(this.#size, 2 ** Math.ceil(Math.log2(needed)))
    this.#nextCheckMs = nowMs + RECHECK_MS
    if (!this.#isRaising) void this.#makeRoom()
  }

  async #makeRoom(): Promise<void> {
    this.#isRaising = true
    try {
      for (let batchSize = 0; batchSize < this.#size;) {
        batchSize = this.#size
        await this.#raise(SHARE_TOPIC, { batchSize, recordSize: 0, pinned: 'max.message.bytes' })
      }
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error)
      this.#host.logger.warn('share: no room could be made for a large delivery state; retrying', { error: text })
    }
    this.#isRaising = false
  }
}
