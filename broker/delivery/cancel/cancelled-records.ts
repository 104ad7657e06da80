// The cancelled offsets of a queue's partition or inlet, at its leader. They belong to no group, so they also hold for
// a group that is reset or created later. They are stored as the share state of CANCELLATIONS_ID, which is replicated,
// fenced by the leader epoch and backed up like any other. An inlet stores them in pages (cancelled-pages.ts).
//
// A cancellation takes effect in memory at once. A group or a forwarder that has passed such a record must not store
// its progress before `whenSaved`, or a crash could leave the record neither cancelled nor delivered.

import type { Host } from '../../../host/host.ts'
import type { PoolHolder } from '../../../host/memory/memory-pool.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { lastPassing } from '../../../protocol/binary-search.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { ARCHIVED, CANCELLATIONS_ID, joined } from '../../../protocol/share-record-state.ts'
import type { ShareStateClient } from '../../coordinator/share/share-state-client.ts'
import type { Partition } from '../../replication/partition.ts'
import type { SnapshotRoom } from '../share/snapshot-room.ts'
import { offsetsIn, pagesOf, revisionOf } from './cancelled-pages.ts'

/**
 * `maxCount` is per partition, among the records that its log still has. `offsetSize` is what a cancelled offset takes
 * in the heap, here and at its coordinator, in bytes.
 */
const LIMITS = { plain: { maxCount: 250_000, offsetSize: 112 }, paged: { maxCount: 5_000_000, offsetSize: 16 } }
/** So many offsets stay after the log has deleted their records, because a dead letter can outlive its original. */
const MAX_OUTLIVING = 10_000
/** A coordinator on another broker refuses more than 20,000 batches. */
const MAX_WRITE_OFFSETS = 5000
/** The stored count has 32 bits, and then begins again. */
const COUNT_MODULUS = 2 ** 31
const RETRY = { firstMs: 50, maxMs: 1000 }

export interface CancelledParts {
  readonly host: Host
  readonly persister: Pick<ShareStateClient, 'read' | 'write' | 'summarise'>
  readonly snapshotRoom: SnapshotRoom
  /** Whether the topic has milena.cancel.enable, or is the inlet of one that has. */
  readonly allowsCancelling: (topic: string) => boolean
  readonly allowsPages: (topic: string) => boolean
}

type Waiter = { onShareProgress(): void }

export class CancelledRecords {
  readonly leaderEpoch: number
  /** Ascending. */
  #offsets: number[] = []
  readonly #parts: CancelledParts
  readonly #partition: Partition
  readonly #memory: PoolHolder
  /** Those that were added or forgotten. */
  readonly #unsaved: number[] = []
  readonly #waiters = new Set<Waiter>()
  #savedCount = 0
  /** Of the last page that was written; 0 if there is none. */
  #revision = 0
  /** As loaded. The coordinator would ignore the count of a write with a lower one. */
  #startOffset = 0
  #isLoaded = false
  #loading: Promise<number> | null = null
  #saving: Promise<boolean> | null = null

  constructor(parts: CancelledParts, partition: Partition, memory: PoolHolder) {
    this.#memory = memory
    this.#parts = parts
    this.#partition = partition
    this.leaderEpoch = partition.leaderEpoch
  }

  get offsets(): readonly number[] {
    return this.#offsets
  }

  /** Every successor of a leader that has cancelled a record has the config too, so other topics need no read. */
  get needsLoad(): boolean {
    return !this.#isLoaded && this.#parts.allowsCancelling(this.#partition.topic)
  }

  /** How many more records may be cancelled. */
  get room(): number {
    const count = this.countFrom(this.#partition.log.earliestOffset)
    const { maxCount, offsetSize } = this.limits
    return Math.min(maxCount - count, Math.floor(this.#memory.roomAt(count * offsetSize) / offsetSize))
  }

  get limits(): (typeof LIMITS)['plain'] {
    return this.#isPaged ? LIMITS.paged : LIMITS.plain
  }

  /** null if all is saved. Resolves to false if this broker was replaced as the leader first. */
  get whenSaved(): Promise<boolean> | null {
    return this.#saving
  }

  has(offset: number): boolean {
    return this.firstFrom(offset) === offset
  }

  /** Infinity if there is none. */
  firstFrom(offset: number): number {
    return this.#offsets[this.#indexFrom(offset)] ?? Number.POSITIVE_INFINITY
  }

  /** The first offset from `offset` on that is not cancelled. */
  endFrom(offset: number): number {
    const begin = this.#indexFrom(offset)
    return offset + 1 + lastPassing(this.#offsets.length - begin, (at) => this.#offsets[begin + at] === offset + at)
  }

  countFrom(offset: number): number {
    return this.#offsets.length - this.#indexFrom(offset)
  }

  /** Resolves to an error code. The read fences the earlier leader. */
  load(): Promise<number> {
    this.#loading ??= this.#read().finally(() => {
      if (!this.#isLoaded) this.#loading = null
    })
    return this.#loading
  }

  /** The offsets must be committed, and not cancelled yet. */
  add(offsets: readonly number[]): void {
    if (!this.#isLoaded) throw new Error(`assertion: ${offsets} are cancelled before the load`)
    if (offsets.length === 0) return
    this.#offsets.splice(0, Math.max(0, this.#indexFrom(this.#partition.log.earliestOffset) - MAX_OUTLIVING))
    mergeInto(this.#offsets, offsets.toSorted(ascending))
    this.#beginSave(offsets)
  }

  /** For an inlet's records that no forwarder will look at again. A plain batch cannot be taken back, and stays. */
  forget(offsets: readonly number[]): void {
    if (offsets.length === 0 || !this.#isPaged) return
    const sorted = offsets.toSorted(ascending)
    removeFrom(this.#offsets, sorted)
    this.#beginSave(sorted)
  }

  /** A plain batch would not replace a part of a page, so there is no way back. */
  get #isPaged(): boolean {
    return this.#revision > 0 || this.#parts.allowsPages(this.#partition.topic)
  }

  #beginSave(offsets: readonly number[]): void {
    for (const offset of offsets) this.#unsaved.push(offset)
    const saving = (this.#saving ?? Promise.resolve(true)).then(async (isLeader) => {
      const isSaved = isLeader && (await this.#save())
      if (isSaved && this.#saving === saving) this.#saving = null
      return isSaved
    })
    this.#saving = saving
    for (const waiter of this.#waiters) waiter.onShareProgress()
  }

  /** The waiter is told of each cancellation. */
  addWaiter(waiter: Waiter): void {
    this.#waiters.add(waiter)
  }

  removeWaiter(waiter: Waiter): void {
    this.#waiters.delete(waiter)
  }

  #indexFrom(offset: number): number {
    const offsets = this.#offsets
    if (offsets.length === 0 || offsets[offsets.length - 1]! < offset) return offsets.length
    return lastPassing(offsets.length, (index) => offsets[index]! < offset) + 1
  }

  get #key() {
    return { groupId: CANCELLATIONS_ID, topicId: this.#partition.topicId, partition: this.#partition.index }
  }

  async #read(): Promise<number> {
    const { host, persister } = this.#parts
    const { errorCode, batches } = await persister.read(this.#key, this.leaderEpoch)
    if (errorCode !== ErrorCode.NONE) return errorCode
    const summary = await persister.summarise(this.#key)
    if (summary.errorCode !== ErrorCode.NONE) return summary.errorCode
    const offsets: number[] = []
    const budget = new TimeBudget(host, 'bulk', 'loading cancellations')
    for (const batch of batches) {
      const listed = offsetsIn(batch)
      if (listed === null) return ErrorCode.UNSUPPORTED_VERSION
      for (const offset of listed) offsets.push(offset)
      this.#revision = Math.max(this.#revision, revisionOf(batch))
      if (budget.isOver) await budget.next()
    }
    this.#offsets = offsets
    this.#savedCount = Math.max(0, summary.deliveryCompleteCount)
    this.#startOffset = summary.startOffset
    this.#isLoaded = true
    return ErrorCode.NONE
  }

  /** A write that has failed may have taken effect, so it is repeated for as long as this broker leads. */
  async #save(): Promise<boolean> {
    const { host, persister, snapshotRoom } = this.#parts
    const [partition, { leaderEpoch }] = [this.#partition, this]
    const backoff = new Backoff(RETRY)
    for (let left = this.#unsaved.length; left > 0;) {
      if (!partition.isLeader || partition.isClosed || partition.leaderEpoch !== leaderEpoch) return false
      const offsets = this.#unsaved.slice(0, MAX_WRITE_OFFSETS).sort(ascending)
      const addedCount = offsets.filter((offset) => this.has(offset)).length
      const deliveryCompleteCount = (this.#savedCount + addedCount) % COUNT_MODULUS
      const startOffset = Math.max(this.#startOffset, Math.min(this.firstFrom(0), partition.log.earliestOffset))
      const batches = this.#isPaged ? pagesOf(this, offsets, ++this.#revision) : batchesOf(offsets)
      const write = { stateEpoch: 0, leaderEpoch, startOffset, deliveryCompleteCount, batches }
      if (!this.#isPaged) snapshotRoom.reserve(this.#offsets.length)
      const { errorCode } = await persister.write(this.#key, write)
      if (errorCode === ErrorCode.FENCED_LEADER_EPOCH) return false
      if (errorCode === ErrorCode.NONE) {
        this.#savedCount = deliveryCompleteCount
        left -= this.#unsaved.splice(0, offsets.length).length
      } else {
        host.failures?.repeated('storing deliveries', `cancellations: ${errorName(errorCode)}`, 0, partition.topic)
        await sleep(host.timers, backoff.next())
      }
    }
    return true
  }
}

const ascending = (a: number, b: number): number => a - b

/** Both are ascending. Each offset is moved once, since there may be millions. */
function mergeInto(offsets: number[], added: readonly number[]): void {
  let from = offsets.length - 1
  for (const offset of added) offsets.push(offset)
  for (let left = added.length; left > 0;) {
    const to = from + left
    offsets[to] = from >= 0 && offsets[from]! > added[left - 1]! ? offsets[from--]! : added[--left]!
  }
}

/** Both are ascending. */
function removeFrom(offsets: number[], removed: readonly number[]): void {
  let [keptCount, next] = [0, 0]
  for (const offset of offsets) {
    while (next < removed.length && removed[next]! < offset) next++
    if (removed[next] !== offset) offsets[keptCount++] = offset
  }
  offsets.length = keptCount
}

const batchesOf = (offsets: readonly number[]) =>
  joined(offsets.map((at) => ({ firstOffset: at, lastOffset: at, deliveryState: ARCHIVED, deliveryCount: 0 })))
