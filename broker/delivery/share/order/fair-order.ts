// Chooses the records that a fair group delivers next: key-scheduler.ts picks a key, and the key gives its oldest
// record.
//
//    startOffset                   indexedTo
//   ──────┼────────────────────────────┼───────────────────▶  log
//         │ open records, by key       │ keys not known yet; fair-look-ahead.ts reads on
//
// Each open record below `indexedTo` is either in its key's queue, or tracked by itself once it has been delivered. A
// per-key queue thus loses its records at their first delivery, and a long lock takes no room in the look-ahead.
//
// The records of a response are planned at once, and may lie far apart. The fetch then reads them in ascending order.
// Without a plan it delivers by age, as in any queue group. Possible poison messages always go by age.
//
// Nothing here is persisted. Whether a record is available is always asked of InFlightRecords.

import { Heap } from '../../../../host/scheduling/heap.ts'
import type { Acquisition } from '../in-flight/acquisition.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'
import { type InFlightRun, isAvailable, kindOf } from '../in-flight/in-flight-run.ts'
import type { AgeOrder } from './age-order.ts'
import { KeyIndex, type KeyQueue } from './key-index.ts'
import { Contender, KeyScheduler, NOTHING_WAITS } from './key-scheduler.ts'
import { type FilteredRead, type KeyedRead, KeyedReads, type Locked } from './keyed-reads.ts'
import type { RecordOrder } from './record-order.ts'

/** Bounds the memory of a look-ahead in which most records have a key of their own. */
export const MAX_WAITING_KEYS = 20_000
/** Both bound the time of one step. */
const MAX_PLANNED_RECORDS = 1000
const MAX_LEARNED_RECORDS = 2000

export class FairKey extends Contender {
  readonly hash: number
  /** The records that have not been delivered. */
  keyQueue: KeyQueue | null = null
  /** The offsets of tracked records that are available again. An entry is void unless its record still is. */
  returned: Heap<number> | null = null
  trackedCount = 0
  /** A record from which the key's text can be read, and that text once it has been. */
  lastOffset = 0
  text: Uint8Array | null = null

  constructor(hash: number) {
    super()
    this.hash = hash
  }

  /** The records that are not completed. */
  get backlog(): number {
    return (this.keyQueue?.recordCount ?? 0) + this.trackedCount
  }
}

/** `in-flight` includes planned records. `aside`: being acknowledged, waiting for a retry, or possibly poison. */
type Status = 'in-flight' | 'available' | 'aside'

interface Tracked {
  readonly key: FairKey
  status: Status
}

export class FairOrder implements RecordOrder {
  readonly #records: InFlightRecords
  readonly #byAge: AgeOrder
  readonly #reads: KeyedReads
  readonly #index: KeyIndex
  readonly #scheduler = new KeyScheduler<FairKey>()
  /** By hash, the keys that have queued records or a tracked record. */
  readonly #keys = new Map<number, FairKey>()
  readonly #tracked = new Map<number, Tracked>()
  #indexedTo: number
  /** The start offset that the keys have followed. */
  #startOffset: number
  /** The offsets whose state has changed since they were last looked at, as pairs of first and last. */
  #changed: number[] = []
  /** Ascending. What does not fit one response is left for the next. */
  #planned: number[] = []
  /** Most look-ups are for the neighbour of the last one. */
  #lastRun: InFlightRun | undefined

  constructor(records: InFlightRecords, byAge: AgeOrder, onSkipped: () => void) {
    this.#byAge = byAge
    this.#records = records
    this.#index = new KeyIndex(records.lookAheadMemory)
    this.#reads = new KeyedReads(records, onSkipped)
    this.#indexedTo = records.startOffset
    this.#startOffset = records.startOffset
    records.onChange = (first, last) => this.#changed.push(first, last)
  }

  // Choosing

  canAcquire(): boolean {
    return this.#records.freeLocks() > 0
  }

  endRoundIfIdle(readableEnd: number): void {
    this.#byAge.endRoundIfIdle(readableEnd)
  }

  get hasPlan(): boolean {
    return this.#planned.length > 0
  }

  /** Where to read on: at the plan, at the next possible poison message, or else at the oldest available record. */
  nextFetchOffset(): number {
    this.#update()
    return this.#planned[0] ?? this.#duePoisonOffset() ?? this.#byAge.nextFetchOffset()
  }

  /** Chooses the records of the next response, unless some are left from the last plan. */
  plan(maxRecords: number): void {
    this.#update()
    if (this.hasPlan || this.#duePoisonOffset() !== null) return
    const limit = Math.min(maxRecords, this.#records.freeLocks(), MAX_PLANNED_RECORDS)
    const planned = this.#planned
    for (let key = this.#scheduler.next; key !== undefined && planned.length < limit; key = this.#scheduler.next) {
      const offset = key.nextOffset
      if (this.#takeNext(key)) planned.push(offset)
    }
    planned.sort((a, b) => a - b)
    this.#index.affordableCount()
  }

  /** Locks the planned records that were read. */
  acquire(ask: Acquisition, read: KeyedRead): Locked {
    if (!this.hasPlan) return this.#byAge.acquire(ask, read, true)
    const lastRead = read.batches.lasts[read.batches.count - 1]!
    const isDeliverable = (offset: number) => this.#statusAt(offset) === 'available'
    const offsets = this.#planned.filter((offset) => offset <= lastRead && isDeliverable(offset))
    offsets.length = Math.max(0, Math.min(offsets.length, ask.maxRecords, this.#records.freeLocks()))
    const locked = offsets.length === 0 ? { acquired: [], payloadSize: 0 } : this.#reads.lock(offsets, ask, read)
    this.#planned = this.#planned.filter((offset) => offset > lastRead || isDeliverable(offset))
    if (locked.acquired.length > 0) this.#byAge.onOtherDelivery()
    return locked
  }

  /** A possible poison message waits while its key has more than its share in flight. */
  #duePoisonOffset(): number | null {
    const offset = this.#byAge.duePoisonOffset()
    const key = offset === null ? undefined : this.#tracked.get(offset)?.key
    return key !== undefined && this.#scheduler.exceedsShare(key) ? null : offset
  }

  /** Takes the key's next record out of its queue or its returned ones. False if the record cannot be delivered. */
  #takeNext(key: FairKey): boolean {
    const offset = key.nextOffset
    const status = this.#statusAt(offset)
    if (key.returned?.first === offset) key.returned.take()
    else {
      this.#index.trim(key.keyQueue!, status === null ? this.#reads.firstOpen(offset + 1) : offset + 1)
      if (status !== null) this.#track(offset, key, status === 'available' ? 'aside' : status)
    }
    if (status !== 'available') {
      this.#refresh(key)
      return false
    }
    this.#tracked.get(offset)!.status = 'in-flight'
    this.#scheduler.onServed(key, this.#nextOffsetOf(key))
    return true
  }

  #nextOffsetOf({ keyQueue, returned }: FairKey): number {
    while (returned?.first !== undefined && this.#tracked.get(returned.first)?.status !== 'available') returned.take()
    return Math.min(returned?.first ?? NOTHING_WAITS, keyQueue?.head?.first ?? NOTHING_WAITS)
  }

  /** A key without open records is forgotten, and is new when it comes again. */
  #refresh(key: FairKey): void {
    const nextOffset = this.#nextOffsetOf(key)
    if (nextOffset !== key.nextOffset) this.#scheduler.setNextOffset(key, nextOffset)
    if (nextOffset === NOTHING_WAITS && key.trackedCount === 0) this.#keys.delete(key.hash)
  }

  // Learning keys

  /** Where the keys are not known yet. */
  unindexedOffset(): number {
    this.#update()
    this.#indexedTo = this.#reads.firstOpen(this.#indexedTo)
    return this.#indexedTo
  }

  /** The records in the per-key queues. */
  get indexedCount(): number {
    return this.#index.recordCount
  }

  get isFull(): boolean {
    return this.#index.room <= 0 || this.#scheduler.keyCount >= MAX_WAITING_KEYS
  }

  /** Whether no key is known to have a record to deliver. */
  get isIdle(): boolean {
    this.#update()
    return this.#scheduler.keyCount === 0 && !this.hasPlan
  }

  /** `read` began at `unindexedOffset`. It may take the look-ahead a little past its limits. */
  learn(read: FilteredRead): void {
    const from = this.unindexedOffset()
    const maxRecords = Math.min(MAX_LEARNED_RECORDS, Math.max(1, this.#index.affordableCount()))
    this.#indexedTo = this.#reads.learnKeys(read, from, maxRecords, (offset, hash, run) => {
      let key = this.#keys.get(hash)
      if (key === undefined) {
        key = new FairKey(hash)
        this.#keys.set(hash, key)
      }
      key.lastOffset = offset
      if (isAvailable(run) && run.deliveryCount === 0) key.keyQueue = this.#index.add(offset, hash)
      else this.#track(offset, key, this.#statusOf(run)!)
      if (key.nextOffset === NOTHING_WAITS) this.#refresh(key)
    })
  }

  /** The keys within the look-ahead. */
  keys(): Iterable<FairKey> {
    this.#update()
    return this.#keys.values()
  }

  // Following the records

  #update(): void {
    const { startOffset } = this.#records
    // Retention removes records without a change of their state.
    if (startOffset > this.#startOffset) this.#changed.push(this.#startOffset, startOffset - 1)
    this.#startOffset = startOffset
    const changed = this.#changed
    if (changed.length === 0) return
    this.#changed = []
    for (let at = 0; at < changed.length; at += 2) this.#followRange(changed[at]!, changed[at + 1]!)
    while ((this.#planned[0] ?? startOffset) < startOffset) this.#planned.shift()
    for (
      let key = this.#scheduler.oldest;
      key !== undefined && key.nextOffset < startOffset;
      key = this.#scheduler.oldest
    ) {
      const keyQueue = key.keyQueue!
      while (keyQueue.head !== null && keyQueue.head.first < startOffset) this.#index.trim(keyQueue, startOffset)
      this.#refresh(key)
    }
  }

  #followRange(first: number, last: number): void {
    if (last - first < this.#tracked.size) for (let offset = first; offset <= last; offset++) this.#follow(offset)
    else for (const offset of this.#tracked.keys()) if (offset >= first && offset <= last) this.#follow(offset)
  }

  #follow(offset: number): void {
    const tracked = this.#tracked.get(offset)
    if (tracked === undefined) return
    const { key, status: before } = tracked
    const status = this.#statusAt(offset)
    if (status === before) return
    if (status === null) {
      this.#tracked.delete(offset)
      key.trackedCount--
    } else this.#setStatus(offset, tracked, status)
    if (before === 'in-flight') this.#scheduler.addInFlight(key, -1)
    if (before === 'available' || status === 'available' || key.trackedCount === 0) this.#refresh(key)
  }

  #track(offset: number, key: FairKey, status: Status): void {
    const tracked = { key, status }
    this.#tracked.set(offset, tracked)
    key.trackedCount++
    this.#setStatus(offset, tracked, status)
  }

  #setStatus(offset: number, tracked: Tracked, status: Status): void {
    const { key } = tracked
    tracked.status = status
    if (status === 'in-flight') this.#scheduler.addInFlight(key, 1)
    if (status !== 'available') return
    key.returned ??= new Heap((a, b) => a < b)
    key.returned.add(offset)
  }

  /** null: the record is completed. */
  #statusAt(offset: number): Status | null {
    if (offset < this.#records.startOffset) return null
    let run = this.#lastRun
    if (run === undefined || run.indexedKind === null || offset < run.first || offset > run.last) {
      run = this.#records.runAt(offset)
      this.#lastRun = run
    }
    return run === undefined ? null : this.#statusOf(run)
  }

  #statusOf(run: InFlightRun): Status | null {
    const kind = kindOf(run)
    if (kind === 'completed') return null
    if (kind === 'locked' || kind === 'expiredLastAttempt') return 'in-flight'
    return kind === 'available' && !this.#records.mayBePoison(run) ? 'available' : 'aside'
  }
}
