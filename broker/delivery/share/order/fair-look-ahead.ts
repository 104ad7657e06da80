// Reads ahead of a fair group's deliveries, so that a quiet key is known while older records wait. A fetch waits for
// that, but not for long: after MAX_WAIT_MS it delivers from what is known, while the reading goes on.
//
// Until the first record with a key there is no FairOrder, so a queue without keys delivers like any other, and pays
// only for a search of the bytes.
//
// A group that is limited by key delivers only what is known, so it reads past its limits while all keys are blocked.

import { DiskError } from '../../../../host/disk.ts'
import type { Host } from '../../../../host/host.ts'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { within } from '../../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { CodecUnavailable } from '../../../../protocol/records/errors.ts'
import { type ReadDone, STALE_READ } from '../../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../../storage/log/read/read-once.ts'
import type { Partition } from '../../../replication/partition.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'
import { abortedBatches, ReadBatches } from '../read-batches.ts'
import type { ShareGroupSettings } from '../share-group-settings.ts'
import type { AgeOrder } from './age-order.ts'
import { FairOrder, type KeyBlocking } from './fair-order.ts'
import { MAX_INDEXED_RECORDS, mayHaveKeys } from './key-index.ts'
import { KeyedReads } from './keyed-reads.ts'

/** The bytes of the records that wait within the look-ahead, which a new leader has to read again. */
export const MAX_LOOK_AHEAD_SIZE = 256 * 1024 * 1024
const READ_SIZE = 128 * 1024
const MAX_WAIT_MS = 1000
/** After a read has failed. The fetch that needs the records meets the same error, and reports it. */
const RETRY_MS = 5000

/** What the orders and the look-ahead need of a share partition. */
export interface OrderedShare {
  readonly partition: Pick<Partition, 'log'>
  readonly settings: ShareGroupSettings
  readonly readableEnd: number
  followLogStart(): void
  onSkipped(): void
  readonly limiter: (KeyBlocking & { readonly limits: { readonly isByKey: boolean } }) | null
  wake(): void
}

export class FairLookAhead {
  /** null until a record with a key has been found. */
  order: FairOrder | null = null
  /** The order has sorted out the possible poison messages by this limit. */
  readonly maxDeliveryCount: number
  readonly blocking: KeyBlocking | null
  readonly #host: Host
  readonly #share: OrderedShare
  readonly #records: InFlightRecords
  readonly #byAge: AgeOrder
  readonly #reads: KeyedReads
  readonly #onBug: (error: unknown) => void
  /** No record below this offset has a key. */
  #searchedTo = 0
  /** What was read lately, for the average size of a record. */
  #readSize = 0
  #readCount = 0
  #isReading = false
  /** What fetches wait for; null while they do not. */
  #caughtUp: Promise<void> | null = null
  /** The last reading has ended at a limit, so the next one only refills the look-ahead and nobody waits for it. */
  #wasFull = false
  #retryAtMs = Number.NEGATIVE_INFINITY
  #isStopped = false

  constructor(
    host: Host,
    share: OrderedShare,
    records: InFlightRecords,
    byAge: AgeOrder,
    blocking: KeyBlocking | null,
    onBug: (error: unknown) => void,
  ) {
    this.#host = host
    this.#share = share
    this.#records = records
    this.#byAge = byAge
    this.#reads = new KeyedReads(records, () => share.onSkipped())
    this.#onBug = onBug
    this.maxDeliveryCount = share.settings.maxDeliveryCount
    this.blocking = blocking
    if (blocking !== null) this.order = this.#newOrder()
  }

  #newOrder(): FairOrder {
    return new FairOrder(this.#records, this.#byAge, () => this.#share.onSkipped(), this.blocking)
  }

  /** Whether `catchUp` would start reading. */
  get canReadMore(): boolean {
    return !this.#isReading && !this.isComplete && !this.#isFull && this.#host.clock.monotonic() >= this.#retryAtMs
  }

  /** Whether all open records have been looked at. */
  get isComplete(): boolean {
    return this.#nextOffset() >= this.#share.readableEnd
  }

  /** As `catchUp`, unless one response takes all that waits. */
  beforeFetch(maxRecords: number): Promise<void> | null {
    const { counts, nextOffset } = this.#records
    const waitingCount = counts.available + this.#share.readableEnd - nextOffset
    return waitingCount <= maxRecords && this.blocking === null && (this.order?.isIdle ?? true) ? null : this.catchUp()
  }

  /** Starts reading if there are new records. Returns what the caller should wait for, if anything. */
  catchUp(): Promise<void> | null {
    if (this.#isReading) return this.#caughtUp
    if (!this.canReadMore) return null
    const reading = this.#readTo(this.#share.readableEnd).catch(this.#onBug)
    if (this.#wasFull && !this.#needsMore) return null
    const caughtUp = within(this.#host.timers, MAX_WAIT_MS, reading, undefined).then(() => {
      if (this.#caughtUp === caughtUp) this.#caughtUp = null
    })
    this.#caughtUp = caughtUp
    return caughtUp
  }

  stop(): void {
    this.#isStopped = true
  }

  #nextOffset(): number {
    return this.order?.unindexedOffset() ?? this.#reads.firstOpen(this.#searchedTo)
  }

  /** Nothing can be delivered before more is read. */
  get #needsMore(): boolean {
    return this.blocking !== null && this.order!.isIdle
  }

  get #isFull(): boolean {
    if (this.blocking !== null && this.order!.isExhausted) return true
    if (this.#needsMore) return false
    const count = this.order?.indexedCount ?? this.#searchedTo - this.#records.nextOffset
    const size = count * (this.#readSize / Math.max(1, this.#readCount))
    return size >= MAX_LOOK_AHEAD_SIZE || (this.order?.isFull ?? count >= MAX_INDEXED_RECORDS)
  }

  async #readTo(endOffset: number): Promise<void> {
    const budget = new TimeBudget(this.#host, 'bulk', 'reading the keys of a fair queue')
    const goesOn = () => !this.#isStopped && this.#nextOffset() < endOffset && !this.#isFull
    this.#isReading = true
    while (goesOn()) {
      const neededMore = this.#needsMore
      if (!(await this.#readMore(endOffset))) {
        this.#retryAtMs = this.#host.clock.monotonic() + RETRY_MS
        break
      }
      if (neededMore && !this.#needsMore) this.#share.wake()
      if (goesOn() && budget.isOver) await budget.next()
    }
    this.#isReading = false
    this.#wasFull = this.#isFull
    if (this.blocking !== null && !this.#isStopped && this.canReadMore) this.#share.wake()
  }

  /** Resolves to false if the records cannot be read. */
  async #readMore(endOffset: number): Promise<boolean> {
    const { log } = this.#share.partition
    const { segments } = log
    const { readCommitted } = this.#share.settings
    this.#share.followLogStart()
    const from = this.#nextOffset()
    const read = (done: ReadDone) => log.read(from, READ_SIZE, endOffset, true, done, readCommitted)
    try {
      return await readOnce(read, (errorCode, slices, size, nextOffset) => {
        if (this.#isStopped || nextOffset === STALE_READ) return true
        if (errorCode !== ErrorCode.NONE || size === 0) return false
        const batches = new ReadBatches(slices)
        this.#noteRead(size, nextOffset - batches.bases[0]!)
        if (this.order === null && !mayHaveKeys(batches)) {
          // A queue without keys would otherwise fetch its backlog from the bucket twice.
          this.#searchedTo = Math.max(nextOffset, log.logStartOffset)
          return true
        }
        this.order ??= this.#newOrder()
        if (this.#nextOffset() < from) return true
        const transactions = readCommitted ? log.abortedTransactions(from, nextOffset, segments) : []
        const aborted = transactions.length === 0 ? null : abortedBatches(batches, transactions)
        this.order.learn({ batches, aborted, filter: this.#share.settings.filter })
        return true
      })
    } catch (error) {
      if (error instanceof DiskError || error instanceof CodecUnavailable) return false
      throw error
    }
  }

  #noteRead(size: number, count: number): void {
    const weight = this.#readSize > MAX_LOOK_AHEAD_SIZE ? 0.5 : 1
    this.#readSize = this.#readSize * weight + size
    this.#readCount = this.#readCount * weight + count
  }
}
