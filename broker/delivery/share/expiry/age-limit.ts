// Where the records of a queue's partition that are older than some age end. A queue's timestamps are append times, so
// they ascend, and the log need not be searched again until the first younger record has reached that age.

import { earliestTime } from '../../../../host/earliest-time.ts'
import type { Clock } from '../../../../host/host.ts'
import type { Partition } from '../../../replication/partition.ts'

export class AgeLimit {
  readonly #clock: Clock
  readonly #partition: Partition
  #last = { ageMs: -1, neededOffset: 0, endOffset: 0, nextTimeMs: 0 }

  constructor(clock: Clock, partition: Partition) {
    this.#clock = clock
    this.#partition = partition
  }

  /** How soon the result of the last search can change. */
  get validForMs(): number {
    const { ageMs, nextTimeMs } = this.#last
    return nextTimeMs + ageMs - earliestTime(this.#clock)
  }

  /**
   * Resolves to the offset after the records that are older. It may be too high while it is below `neededOffset`, which
   * spares a search of the bucket. Rejects with DiskError or KeyUnavailable.
   */
  async endOffset(ageMs: number, neededOffset: number): Promise<number> {
    const last = this.#last
    if (ageMs === last.ageMs && neededOffset >= last.neededOffset && this.validForMs >= 0) return last.endOffset
    const { log, committedOffset } = this.#partition
    const nowMs = earliestTime(this.#clock)
    const isEmpty = Math.max(log.earliestOffset, neededOffset) >= log.logEndOffset
    const found = isEmpty ? null : await log.offsetForTimestamp(Math.max(0, Math.floor(nowMs - ageMs)), neededOffset)
    const youngOffset = isEmpty ? 0 : (found?.offset ?? log.logEndOffset)
    // A new leader has yet to commit old records, so a result that ends with the committed ones is not kept.
    const nextTimeMs = youngOffset > committedOffset ? 0 : (found?.timestamp ?? nowMs)
    this.#last = { ageMs, neededOffset, endOffset: Math.min(youngOffset, committedOffset), nextTimeMs }
    return this.#last.endOffset
  }
}
