// The inlet's side of send-order.ts: for each key, the last record with ORDERED_HEADER that has not reached the target.
// Nothing is persisted. The inlet is read when a sender first asks a leader, and from then on only its new records.

import type { PoolHolder } from '../../../host/memory/memory-pool.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { sharedRuns } from '../../../host/scheduling/shared-runs.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isOrdered, readDueTime } from '../../../protocol/records/delay-headers.ts'
import { type Cursor, NO_PROGRESS } from '../../coordinator/moves/progress.ts'
import type { Partition } from '../../replication/partition.ts'
import type { CancelledRecords } from '../cancel/cancelled-records.ts'
import { keyHashOf } from '../share/order/key-index.ts'
import { type WaitingKeysResult, waitingKeysResult } from './calls.ts'
import { isMoved } from './due-heap.ts'
import type { DelayParts } from './parts.ts'
import { LEASE_MS } from './send-order.ts'
import { scan } from './source-log.ts'
import { stillLeads } from './still-leads.ts'

/** Keys that share a slot are kept in order as if they were one. */
const SLOTS = 16_384
/** Takes the records for whose own slots the broker has no memory. Every key waits for it. */
const COMMON_SLOT = SLOTS
/** In bytes. */
const SLOT_SIZE = 144

/** `isAlone`: no earlier record of the slot was waiting, so cancelling this one frees the slot. */
type Entry = Pick<Cursor, 'due' | 'offset'> & { readonly isAlone: boolean }

export class WaitingKeys {
  /** The records that are committed in the target. */
  moved = NO_PROGRESS.cursor
  readonly memory: PoolHolder
  readonly #parts: DelayParts
  readonly #inlet: Partition
  readonly #cancelled: CancelledRecords
  readonly #leaderEpoch: number
  /** An earlier leader may have confirmed the records up to here. */
  readonly #inheritedEnd: number
  /** A slot moves to the end when it is written, so the first ones are released first. */
  readonly #slots = new Map<number, Entry>()
  #readEnd = 0
  #leasedUntilMs: number
  readonly #readNew = sharedRuns(() => this.#read())
  readonly #verify = sharedRuns(() => this.#askFollowers())
  /** This broker has led the inlet at this time, on the monotonic clock. */
  #verifiedAtMs = Number.NEGATIVE_INFINITY

  constructor(parts: DelayParts, inlet: Partition, cancelled: CancelledRecords, memory: PoolHolder) {
    this.memory = memory
    this.#cancelled = cancelled
    this.#parts = parts
    this.#inlet = inlet
    this.#leaderEpoch = inlet.leaderEpoch
    this.#inheritedEnd = inlet.log.logEndOffset
    this.#leasedUntilMs = parts.host.clock.monotonic() + (inlet.leaderEpoch > 0 ? LEASE_MS : 0)
  }

  onMoved(cursor: Cursor): void {
    this.moved = cursor
    this.#freeSlots()
  }

  /** Rejects if the inlet cannot be read. */
  async find(keyHashes: readonly number[], wantsLease: boolean): Promise<WaitingKeysResult> {
    const { clock } = this.#parts.host
    const askedAtMs = clock.monotonic()
    if (this.#inlet.highWatermark < this.#inheritedEnd) return waitingKeysResult(ErrorCode.OFFSET_NOT_AVAILABLE)
    await Promise.all([this.#verify(), this.#readNew()])
    if (this.#verifiedAtMs < askedAtMs || !this.#isLeader) return waitingKeysResult(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.#freeSlots()
    const isLeased = wantsLease && this.#slots.size === 0 && this.#readEnd >= this.#inlet.highWatermark
    if (isLeased) this.#leasedUntilMs = clock.monotonic() + LEASE_MS
    const dueTimes = keyHashes.map((keyHash) => Math.max(this.#dueIn(keyHash % SLOTS), this.#dueIn(COMMON_SLOT)))
    const leasedForMs = Math.max(0, Math.ceil(this.#leasedUntilMs - clock.monotonic()))
    return { errorCode: ErrorCode.NONE, dueTimes, nowMs: Math.floor(clock.now()), isLeased, leasedForMs }
  }

  get #isLeader(): boolean {
    return this.#inlet.isLeader && this.#inlet.leaderEpoch === this.#leaderEpoch
  }

  /** 0 if nothing waits in the slot. */
  #dueIn(slot: number): number {
    const entry = this.#slots.get(slot)
    return entry !== undefined && this.#isWaiting(entry) ? entry.due : 0
  }

  #freeSlots(): void {
    for (const [slot, entry] of this.#slots) {
      if (this.#isWaiting(entry)) break
      this.#slots.delete(slot)
    }
    this.#room()
  }

  /** Tells the pool what the slots take, and returns by how many bytes they may grow. */
  #room(): number {
    return this.memory.roomAt(this.#slots.size * SLOT_SIZE)
  }

  #isWaiting(entry: Entry): boolean {
    const isCancelled = entry.isAlone && this.#cancelled.has(entry.offset) && this.#cancelled.whenSaved === null
    return !isCancelled && !isMoved(this.moved, entry)
  }

  async #read(): Promise<void> {
    const inlet = this.#inlet
    const budget = new TimeBudget(this.#parts.host, 'bulk', 'waiting keys')
    for (const end = inlet.highWatermark; this.#isLeader;) {
      this.#readEnd = Math.max(this.#readEnd, inlet.log.earliestOffset)
      if (this.#readEnd >= end) return
      this.#readEnd = await scan(inlet, this.#readEnd, end, ({ offset, timestamp }, headers) => {
        if (!isOrdered(headers)) return true
        const own = keyHashOf(headers) % SLOTS
        const slot = this.#slots.has(own) || this.#room() >= SLOT_SIZE ? own : COMMON_SLOT
        const due = readDueTime(headers, timestamp)
        if (typeof due !== 'number') return true
        const before = this.#slots.get(slot)
        this.#slots.delete(slot)
        const isAlone = before === undefined || !this.#isWaiting(before)
        this.#slots.set(slot, { due: isAlone ? due : Math.max(due, before.due), offset, isAlone })
        return true
      })
      if (budget.isOver) await budget.next()
    }
  }

  async #askFollowers(): Promise<void> {
    const startedAtMs = this.#parts.host.clock.monotonic()
    if (await stillLeads(this.#parts, this.#inlet, this.#leaderEpoch)) this.#verifiedAtMs = startedAtMs
  }
}
