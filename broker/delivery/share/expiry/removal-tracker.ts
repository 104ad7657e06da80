// Ends the records of a share partition that have expired or were deleted, and keeps account of all that leave without
// an acknowledgement (protocol/share-removals.ts).
//
//   past its retention, a record that
//   is locked                               stays until its holder has answered or the lock has ended (see expiry.ts)
//   was delivered before                    becomes a dead letter, if the group has dead letters
//   is any other                            is counted as expired, unless the group would have skipped it
//
// Every write of the state carries the account, the start offset, and the expired records above that offset until they
// are stored. So the next leader finds a record either open or counted, and counts none twice.

import type { Clock } from '../../../../host/host.ts'
import { clipRanges, countOffsets, type OffsetRange, subtractRanges } from '../../../../protocol/offset-ranges.ts'
import { ARCHIVED, type StateBatch } from '../../../../protocol/share-record-state.ts'
import {
  NO_REMOVALS,
  type RemovalCause,
  type Removals,
  recentlyExpired,
  UNDECIDED,
  unknownBelow,
  withRanges,
} from '../../../../protocol/share-removals.ts'
import type { Partition } from '../../../replication/partition.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'

export interface RemovalTrackerParts {
  readonly clock: Clock
  readonly partition: Partition
  readonly records: InFlightRecords
  readonly stored: Removals | undefined
  /** The topic is a queue's, or that of its dead letters. Other groups keep an account only once they lose records. */
  readonly isExpiring: boolean
  /** False for a broadcast group's own position, from which nobody receives. */
  readonly hasConsumers: boolean
}

export class RemovalTracker {
  readonly #parts: RemovalTrackerParts
  #removals: Removals | undefined
  #saved: Removals | undefined
  /** The records below this offset have passed their retention. */
  #expiredOffset = 0
  #unsavedBatches: StateBatch[] = []

  constructor(parts: RemovalTrackerParts) {
    const { stored, isExpiring, records } = parts
    this.#parts = parts
    this.#saved = stored
    this.#removals = stored ?? (isExpiring ? unknownBelow(NO_REMOVALS, records.startOffset) : undefined)
    // Other topics get no pass of expiry.ts, and lose records only at the log's start.
    if (!isExpiring) this.#decideExemption()
  }

  get removals(): Removals | undefined {
    return this.#removals
  }

  get expiredOffset(): number {
    return this.#expiredOffset
  }

  get isSaved(): boolean {
    return this.#removals === this.#saved
  }

  /** The expired records that the next write has to carry. */
  get unsavedBatches(): readonly StateBatch[] {
    return this.#unsavedBatches
  }

  /** `removals` was current when the write began. */
  onSaved(removals: Removals | undefined): void {
    if (removals !== this.#removals) return
    this.#saved = removals
    if (this.#unsavedBatches.length > 0) this.#unsavedBatches = []
  }

  /** The records below `endOffset` are about to be purged. */
  exempt(endOffset: number): void {
    const exemptOffset = this.#removals?.exemptOffset ?? 0
    if (exemptOffset !== UNDECIDED && exemptOffset < endOffset) this.#change({ exemptOffset: endOffset })
  }

  /** Takes the result of a pass of expiry.ts. Returns whether any record has ended. */
  onExpired(endOffset: number, skipped: readonly OffsetRange[]): boolean {
    this.#expiredOffset = endOffset
    this.#decideExemption()
    return this.follow(skipped)
  }

  #decideExemption(): void {
    if (this.#removals?.exemptOffset !== UNDECIDED) return
    this.#change({ exemptOffset: Math.max(this.#expiredOffset, this.#parts.partition.log.earliestOffset) })
  }

  /** Ends what is below the log's start or has expired. Returns whether any record has ended. */
  follow(skipped: readonly OffsetRange[] = []): boolean {
    const { partition, records, isExpiring } = this.#parts
    const { earliestOffset } = partition.log
    const endOffset = Math.max(earliestOffset, this.#expiredOffset)
    if (endOffset <= records.startOffset) return false
    // Only a purge moves a queue's start past a waiting dead letter, and that deletes dead letters too.
    const deletedEnd = isExpiring ? earliestOffset : Math.min(earliestOffset, records.firstLeavingOffset())
    const deleted = records.openBefore(deletedEnd)
    records.moveStart(deletedEnd)
    const ended = records.expireBefore(endOffset, isExpiring)
    if (deleted.length + ended.length === 0) return false
    const archived = ended.filter(({ deliveryState }) => deliveryState === ARCHIVED)
    this.#unsavedBatches = clipRanges([...this.#unsavedBatches, ...archived], records.startOffset)
    this.#count(subtractRanges([...deleted, ...archived], skipped))
    this.note(archived, 'expired')
    return true
  }

  /** Only a queue can show what has become of a message. */
  note(ranges: readonly OffsetRange[], cause: RemovalCause): void {
    if (this.#removals === undefined || !this.#parts.isExpiring || ranges.length === 0) return
    const added = ranges.map(({ firstOffset, lastOffset }) => ({ firstOffset, lastOffset }))
    this.#change(withRanges(this.#removals, added, cause))
  }

  #count(expired: readonly OffsetRange[]): void {
    const { clock, hasConsumers } = this.#parts
    const removals = this.#removals ?? NO_REMOVALS
    const isCounted = hasConsumers && removals.exemptOffset !== UNDECIDED
    const count = isCounted ? countOffsets(clipRanges(expired, removals.exemptOffset)) : 0
    const nowMs = clock.now()
    const counts = {
      expiredCount: removals.expiredCount + count,
      recentCount: recentlyExpired(removals, nowMs) + count,
      lastExpiredAtMs: nowMs,
    }
    // A new revision also has the start offset stored.
    this.#change(count === 0 ? {} : counts)
  }

  /** Ranges that the log no longer has are dropped, because nobody can ask about them. */
  #change(changes: Partial<Removals>): void {
    const next = { ...(this.#removals ?? NO_REMOVALS), ...changes }
    const ranges = clipRanges(next.ranges, this.#parts.partition.log.earliestOffset)
    this.#removals = { ...next, ranges, revision: next.revision + 1 }
  }
}
