// Chooses the oldest available records. A record that has failed repeatedly is a possible poison message: it is
// delivered alone, in rounds with the others of its kind, and in every other response at most while there are other
// records. Nothing here is persisted.

import type { AcquiredRecords, Acquisition, Selection } from '../in-flight/acquisition.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'
import { isAvailable } from '../in-flight/in-flight-run.ts'
import { select } from '../selection.ts'
import type { KeyedRead, Locked } from './keyed-reads.ts'
import type { RecordOrder } from './record-order.ts'

export class AgeOrder implements RecordOrder {
  readonly #records: InFlightRecords
  readonly #onSkipped: () => void
  /** The possible poison messages below this offset have been delivered in the current round. */
  #roundOffset = 0
  /** The next offset when the round began. New possible poison messages would otherwise keep it from ending. */
  #roundEnd = 0
  #isPoisonNext = true

  constructor(records: InFlightRecords, onSkipped: () => void) {
    this.#records = records
    this.#onSkipped = onSkipped
  }

  endRoundIfIdle(readableEnd: number): void {
    this.#isPoisonNext ||= !this.canAcquire() || this.nextFetchOffset() >= readableEnd
  }

  /** Records that are available again can be acquired even at the limit of record locks. */
  canAcquire(): boolean {
    return this.nextFetchOffset() !== this.#records.nextOffset || this.#records.freeLocks() > 0
  }

  /** The first record that is available again, or else what was never fetched. */
  nextFetchOffset(): number {
    const records = this.#records
    if (records.counts.available === 0) return records.nextOffset
    const first = records.firstAvailable(false, 0)
    return this.#isPoisonNext ? Math.min(first, this.#nextPoisonOffset()) : first
  }

  /** The possible poison message that is delivered next, or null. */
  duePoisonOffset(): number | null {
    const offset = this.#isPoisonNext ? this.#nextPoisonOffset() : Number.POSITIVE_INFINITY
    return offset < this.#records.nextOffset ? offset : null
  }

  /** Another order has delivered ordinary records, so a possible poison message has the next turn. */
  onOtherDelivery(): void {
    this.#isPoisonNext = true
  }

  #nextPoisonOffset(): number {
    const next = this.#records.firstAvailable(true, this.#roundOffset)
    return next < this.#roundEnd ? next : this.#records.firstAvailable(true, 0)
  }

  /** Records that are available again count as locks already, unless a fair order sets `needsLocks`. */
  acquire(ask: Acquisition, read: KeyedRead, needsLocks = ask.fetchOffset >= this.#records.nextOffset): Locked {
    const { fetchOffset, isRecordLimit } = ask
    const { batches, aborted, filter, maxPayloadSize, needsOne } = read
    const maxRecords = needsLocks ? Math.min(ask.maxRecords, this.#records.freeLocks()) : ask.maxRecords
    const limits = { fetchOffset, isRecordLimit, maxRecords, maxPayloadSize, needsOne }
    const selection = select(batches, aborted, filter, limits)
    const acquired = this.acquireSelected(ask, selection)
    if (selection.skipped.count > 0) this.#onSkipped()
    return { acquired, payloadSize: acquired.length > 0 ? selection.payloadSize : 0 }
  }

  /** The selection has applied the limits on records and bytes. */
  acquireSelected(ask: Acquisition, { lastOffset, skipped }: Selection): AcquiredRecords[] {
    const records = this.#records
    if (!this.canAcquire()) return []
    records.passOver({ lastOffset: records.freeLocks() > 0 ? lastOffset : -1, skipped })
    const poisonOffset = this.#isPoisonNext ? this.#nextPoisonOffset() : -1
    this.#isPoisonNext = true
    const acquired: AcquiredRecords[] = []
    for (let next = ask.fetchOffset; next <= lastOffset;) {
      const run = records.runFrom(next)
      if (run === undefined) break
      const mayBePoison = records.mayBePoison(run)
      const from = Math.max(next, run.first)
      const first = mayBePoison ? poisonOffset : from
      next = run.last + 1
      if (!isAvailable(run) || first < from || first > Math.min(run.last, lastOffset)) continue
      if (mayBePoison) return acquired.length > 0 ? acquired : [this.#acquirePoison(first, ask)]
      acquired.push(records.lock(first, lastOffset, ask))
    }
    return acquired
  }

  #acquirePoison(offset: number, ask: Acquisition): AcquiredRecords {
    if (offset < this.#roundOffset || offset >= this.#roundEnd) this.#roundEnd = this.#records.nextOffset
    this.#roundOffset = offset + 1
    this.#isPoisonNext = false
    return this.#records.lock(offset, offset, ask)
  }
}
