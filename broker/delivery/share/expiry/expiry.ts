// Tells a loaded share partition of a queue which records have passed their retention. The log deletes whole segments,
// and only every few minutes, so it holds them for longer.

import { DiskError } from '../../../../host/disk.ts'
import type { Host, Timer } from '../../../../host/host.ts'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import type { OffsetRange } from '../../../../protocol/offset-ranges.ts'
import { CodecUnavailable } from '../../../../protocol/records/errors.ts'
import { MAX_LOCK_DURATION_MS } from '../../../../protocol/share-record-state.ts'
import { KeyUnavailable } from '../../../../storage/log-cipher.ts'
import type { Partition } from '../../../replication/partition.ts'
import { findSkipped } from '../find-skipped.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'
import type { ShareGroupSettings } from '../share-group-settings.ts'
import { AgeLimit } from './age-limit.ts'

export const EXPIRY_JOB = 'expiring messages'
/** Under steady traffic a record is always about to expire. */
const MIN_INTERVAL_MS = 500
/** A shorter retention, or a step of the clock, is noticed after this long. */
const MAX_INTERVAL_MS = 10_000
/** A load waits for one pass. Beyond this size, all offsets count as messages of the group. */
const MAX_EXAMINED_SIZE = 256 * 1024 * 1024

export const isReadFailure = (error: unknown): error is Error =>
  error instanceof DiskError || error instanceof KeyUnavailable || error instanceof CodecUnavailable

export interface ExpiryPass {
  /** The records below this offset have expired. */
  readonly endOffset: number
  /** The expired records that the group would have skipped. */
  readonly skipped: readonly OffsetRange[]
  /** The locks below this offset must end, or their renewals would keep the log from being deleted for ever. */
  readonly overdueOffset: number
}

export interface ExpiryParts {
  readonly host: Host
  readonly partition: Partition
  readonly records: InFlightRecords
  readonly settings: () => ShareGroupSettings
  readonly onPass: (pass: ExpiryPass) => void
  readonly onBug: (error: unknown) => void
}

export class Expiry {
  readonly #parts: ExpiryParts
  readonly #limit: AgeLimit
  readonly #lockLimit: AgeLimit
  #timer: Timer | null = null
  #isStopped = false

  constructor(parts: ExpiryParts) {
    this.#parts = parts
    this.#limit = new AgeLimit(parts.host.clock, parts.partition)
    this.#lockLimit = new AgeLimit(parts.host.clock, parts.partition)
  }

  /** Makes a pass, and more of them until `stop`. */
  async follow(): Promise<void> {
    const { host, partition, records, onPass, onBug } = this.#parts
    const { retentionMs } = partition.log.config
    let delayMs = MAX_INTERVAL_MS
    try {
      const endOffset = retentionMs < 0 ? 0 : await this.#limit.endOffset(retentionMs, records.startOffset)
      const overdueOffset = await this.#overdueOffset(endOffset, retentionMs)
      const skipped = await this.#skippedBefore(endOffset)
      if (this.#isStopped) return
      onPass({ endOffset, skipped, overdueOffset })
      if (retentionMs >= 0) delayMs = Math.min(delayMs, Math.ceil(this.#limit.validForMs) + 1)
    } catch (error) {
      this.#report('share: expired records cannot be found', error)
    }
    const again = () => void this.follow().catch(onBug)
    if (!this.#isStopped) this.#timer = host.timers.after(Math.max(MIN_INTERVAL_MS, delayMs), again)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** The end of the records that expired longer ago than a lock can last without a renewal. */
  async #overdueOffset(endOffset: number, retentionMs: number): Promise<number> {
    const { startOffset, counts } = this.#parts.records
    if (counts.locked === 0 || startOffset >= endOffset) return 0
    return await this.#lockLimit.endOffset(retentionMs + MAX_LOCK_DURATION_MS, startOffset)
  }

  /** Records that cannot be read expire all the same. */
  async #skippedBefore(endOffset: number): Promise<OffsetRange[]> {
    const { host, partition, records, settings } = this.#parts
    const skipped: OffsetRange[] = []
    let offset = Math.max(records.firstUndelivered(), partition.log.earliestOffset)
    const budget = new TimeBudget(host, 'background', EXPIRY_JOB)
    try {
      for (let size = 0; offset < endOffset && size < MAX_EXAMINED_SIZE && !this.#isStopped;) {
        const examined = await findSkipped(partition, settings(), offset)
        if (examined === null) break
        for (const range of examined.skipped) skipped.push(range)
        offset = examined.endOffset
        size += examined.size
        if (budget.isOver) await budget.next()
      }
    } catch (error) {
      this.#report('share: expired records cannot be read, so all of them are counted', error)
    }
    return skipped
  }

  #report(message: string, error: unknown): void {
    if (!isReadFailure(error)) throw error
    const { host, partition } = this.#parts
    host.failures?.repeated(EXPIRY_JOB, error, MAX_INTERVAL_MS, partition.topic)
    host.logger.warn(message, { topic: partition.topic, partition: partition.index, error: error.message })
  }
}
