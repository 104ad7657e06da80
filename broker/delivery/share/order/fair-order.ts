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
// A group that is limited by key (../../limits/) has this order too, with a KeyBlocking. Its fetches then take
// proposals in place of the plan, and withdraw those that get no permit. A blocked key is left out, and so is a busy
// key of a FIFO group. Possible poison messages stay with their keys, so that they are blocked with them.
//
// Nothing here is persisted. Whether a record is available is always asked of InFlightRecords.

import type { Acquisition } from '../in-flight/acquisition.ts'
import type { InFlightRecords } from '../in-flight/in-flight-records.ts'
import { type InFlightRun, isAvailable, kindOf } from '../in-flight/in-flight-run.ts'
import type { AgeOrder } from './age-order.ts'
import { FairKey } from './fair-key.ts'
import { KeyIndex } from './key-index.ts'
import { KeyScheduler, NOTHING_WAITS } from './key-scheduler.ts'
import { type FilteredRead, type KeyedRead, KeyedReads, type Locked } from './keyed-reads.ts'
import type { RecordOrder } from './record-order.ts'

/** Bounds the memory of a look-ahead in which most records have a key of their own. */
export const MAX_WAITING_KEYS = 20_000
/** Both bound the time of one step. */
const MAX_PLANNED_RECORDS = 1000
const MAX_LEARNED_RECORDS = 2000

export interface KeyBlocking {
  /** By hash. `onBlockingChanged` follows each change. */
  readonly blockedKeys: ReadonlySet<number>
  readonly isFifo: boolean
}

/** A record that no other fetch gets until it is locked or withdrawn. `key` is a hash. */
export interface Proposal {
  readonly offset: number
  readonly key: number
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
  readonly #blocking: KeyBlocking | null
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

  constructor(records: InFlightRecords, byAge: AgeOrder, onSkipped: () => void, blocking: KeyBlocking | null) {
    this.#blocking = blocking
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
    if (this.#blocking?.isFifo) return this.#planned[0] ?? NOTHING_WAITS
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
    if (!this.hasPlan && !this.#blocking?.isFifo) return this.#byAge.acquire(ask, read, true)
    const lastRead = read.batches.lasts[read.batches.count - 1]!
    const locked = this.#lock(this.#planned, ask, read)
    this.#planned = this.#planned.filter((offset) => offset > lastRead || this.#isAvailable(offset))
    if (locked.acquired.length > 0) this.#byAge.onOtherDelivery()
    return locked
  }

  #lock(chosen: readonly number[], ask: Acquisition, read: KeyedRead): Locked {
    const lastRead = read.batches.lasts[read.batches.count - 1]!
    const offsets = chosen.filter((offset) => offset <= lastRead && this.#isAvailable(offset))
    offsets.length = Math.max(0, Math.min(offsets.length, ask.maxRecords, this.#records.freeLocks()))
    return offsets.length === 0 ? { acquired: [], payloadSize: 0 } : this.#reads.lock(offsets, ask, read)
  }

  /** A possible poison message waits while its key has more than its share in flight. */
  #duePoisonOffset(): number | null {
    const offset = this.#blocking === null ? this.#byAge.duePoisonOffset() : null
    const key = offset === null ? undefined : this.#tracked.get(offset)?.key
    return key !== undefined && this.#scheduler.exceedsShare(key) ? null : offset
  }

  /** Takes the key's next record out of its queue or its returned ones. False if the record cannot be delivered. */
  #takeNext(key: FairKey): boolean {
    const offset = key.nextOffset
    const status = this.#statusAt(offset)
    if (!this.#tracked.has(offset)) {
      this.#index.trim(key.keyQueue!, status === null ? this.#reads.firstOpen(offset + 1) : offset + 1)
      if (status !== null) this.#track(offset, key, status === 'available' ? 'aside' : status)
    } else if (status === 'available') key.availableCount--
    else this.#follow(offset)
    if (status !== 'available') {
      this.#refresh(key)
      return false
    }
    this.#tracked.get(offset)!.status = 'in-flight'
    this.#scheduler.onServed(key, this.#nextOffsetOf(key))
    return true
  }

  #nextOffsetOf(key: FairKey): number {
    const blocking = this.#blocking
    const isBusy = blocking?.isFifo && key.trackedCount > key.availableCount
    const offset = key.firstOffset(this.#isReturned)
    return isBusy || blocking?.blockedKeys.has(key.hash) ? NOTHING_WAITS : offset
  }

  readonly #isReturned = (offset: number): boolean => this.#tracked.get(offset)?.status === 'available'

  /** A key without open records is forgotten, and is new when it comes again. */
  #refresh(key: FairKey): void {
    const nextOffset = this.#nextOffsetOf(key)
    if (nextOffset !== key.nextOffset) this.#scheduler.setNextOffset(key, nextOffset)
    if (key.backlog === 0) this.#keys.delete(key.hash)
  }

  // Proposing

  /** Where the next proposal lies; Infinity if there is none. */
  nextProposalOffset(): number {
    this.#update()
    return Math.max(this.#startOffset, this.#planned[0] ?? this.#scheduler.next?.nextOffset ?? NOTHING_WAITS)
  }

  /** In the order of their turns. A possible poison message is proposed alone, and only with `mayBePoison`. */
  propose(maxRecords: number, mayBePoison: boolean): Proposal[] {
    // The broker's own work needs no permits, and may have left a plan.
    for (const offset of this.#planned.splice(0)) this.#changed.push(offset, offset)
    this.#update()
    const limit = Math.min(maxRecords, this.#records.freeLocks())
    const proposals: Proposal[] = []
    for (let key = this.#scheduler.next; key !== undefined && proposals.length < limit; key = this.#scheduler.next) {
      const offset = key.nextOffset
      const isPoison = this.#mayBePoison(offset)
      if (isPoison && (proposals.length > 0 || !mayBePoison)) break
      if (!this.#takeNext(key)) continue
      proposals.push({ offset, key: key.hash })
      if (isPoison) break
    }
    return proposals
  }

  withdraw(proposals: readonly Proposal[]): void {
    for (const { offset } of proposals) this.#changed.push(offset, offset)
  }

  /** Locks those of the ascending proposals that were read. */
  lockProposed(proposals: readonly Proposal[], ask: Acquisition, read: KeyedRead): Locked {
    const offsets = proposals.map(({ offset }) => offset)
    const isPoison = this.#mayBePoison(offsets[0]!)
    const locked = this.#lock(offsets, ask, read)
    const lastLocked = locked.acquired.at(-1)?.lastOffset ?? -1
    for (const { offset, key } of proposals) if (offset <= lastLocked) this.#passTurn(key, !isPoison)
    return locked
  }

  /** Only a delivery passes the turn. Refused proposals could otherwise always meet the same side. */
  #passTurn(hash: number, isPoisonNext: boolean): void {
    const key = this.#keys.get(hash)
    if (key === undefined || key.isPoisonNext === isPoisonNext) return
    key.isPoisonNext = isPoisonNext
    this.#refresh(key)
  }

  onBlockingChanged(hash: number): void {
    const key = this.#keys.get(hash)
    if (key !== undefined) this.#refresh(key)
  }

  /** Forgets the first records of each key that have ended without a delivery, if the look-ahead needs their room. */
  dropEnded(): void {
    if (!this.isExhausted) return
    for (const key of this.#keys.values()) {
      const { keyQueue } = key
      while (keyQueue?.head && this.#statusAt(keyQueue.head.first) === null) {
        this.#index.trim(keyQueue, this.#reads.firstOpen(keyQueue.head.first + 1))
      }
      this.#refresh(key)
    }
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

  /** Whether the look-ahead cannot even be extended past the records of blocked keys. */
  get isExhausted(): boolean {
    this.#update()
    // Withdrawn proposals have left the index, and would otherwise grow with the backlog.
    this.#index.apartCount = this.#tracked.size
    return this.#index.rangeRoom <= 0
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
      if (key.nextOffset === NOTHING_WAITS || this.#blocking !== null) this.#refresh(key)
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
      const { keyQueue } = key
      while (keyQueue?.head && keyQueue.head.first < startOffset) this.#index.trim(keyQueue, startOffset)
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
    if (before === 'available') key.availableCount--
    if (before === 'available' || status === 'available' || key.trackedCount === key.availableCount) this.#refresh(key)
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
    const takesTurns = this.#blocking?.isFifo === false && this.#mayBePoison(offset)
    key.addReturned(offset, takesTurns ? this.#records.runAt(offset)! : null)
  }

  #isAvailable(offset: number): boolean {
    return this.#statusAt(offset) === 'available'
  }

  #mayBePoison(offset: number): boolean {
    return this.#isAvailable(offset) && this.#records.mayBePoison(this.#lastRun!)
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
    return kind === 'available' && (this.#blocking !== null || !this.#records.mayBePoison(run)) ? 'available' : 'aside'
  }
}
