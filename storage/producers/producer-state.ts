// What a partition remembers of each idempotent or transactional producer. Its epoch and last five batches let a
// duplicate get the offsets of the original, and a batch out of order be rejected (KIP-98, KIP-360). Unlike Kafka, it
// also counts the sequences stored before those batches, so that an older retry is a duplicate too. The start of its
// open transaction determines the last stable offset. All of it is a fold over the log: followers and recovery reach
// the same state by `apply` alone. Source: ProducerStateManager, ProducerAppendInfo, ProducerStateEntry.
//
//   producer → epoch, coordinator epoch, transaction's first offset, count of stored sequences,
//              batches [ lastSequence, lastOffset, offsetDelta, timestamp ] × ≤ 5
//   open transactions: first offset → producer;  decided ones with a marker above the high watermark: "unreplicated"
//   last stable offset = min(high watermark, first offset of either kind)
//
// Invariants: first offsets in #ongoing are those of the entries with currentTransactionFirstOffset ≥ 0, one for one.
// Under a ProducerLimit, #entries is in the order in which the producers last wrote, and the first ones may be evicted.
// Producer ids are keyed as numbers, the few that are no safe integers as bigint: a Map of numbers costs a third.

import { ErrorCode } from '../../protocol/error-codes.ts'
import * as batch from '../../protocol/records/batch.ts'
import { controlTypeOf, markerCoordinatorEpoch } from '../../protocol/records/control.ts'
import { readBatch } from '../../protocol/records/record.ts'
import { ACTIVITY_STEP_MS, type ProducerHolder, type ProducerLimit } from '../limits/producer-limit.ts'
import type { AbortedTransaction } from '../segment/transaction-index.ts'
import { StorageFault } from '../storage-fault.ts'
import { type EvictedProducers, evictionEntry, isEvictionEntry, withEvicted } from './evicted-producers.ts'
import {
  BATCHES_KEPT,
  checkExpired,
  copyOf,
  countStored,
  createEntry,
  firstOf,
  follows,
  isStoredEarlier,
  lastSequence,
  type ProducerEntry,
  type ProducerKey,
  producerKey,
  STRIDE,
  setEpoch,
} from './producer-entry.ts'

/** More markers than one log usually has unwritten. */
const UNDOS_KEPT = 256
/** Batches before a marker that started a new epoch no longer count. */
const NO_BATCH: readonly number[] = []
const NONE = -1

/** What a marker has changed. */
interface MarkerUndo {
  readonly offset: number
  readonly key: ProducerKey
  /** The entry before the marker; null if the producer was unknown until then. */
  readonly before: ProducerEntry | null
}

/** An active producer, as DescribeProducers reports it. */
export interface ActiveProducer {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly lastSequence: number
  readonly lastTimestamp: number
  readonly coordinatorEpoch: number
  readonly currentTransactionStartOffset: number
}

/** The offsets of the first and the last record that an open transaction has written. */
export interface OpenTransaction {
  readonly producerId: bigint
  readonly firstOffset: number
  readonly lastOffset: number
  readonly lastTimestamp: number
}

/** What compaction must leave of a producer: the batch with its last sequence, or the marker with its epoch. */
export interface LastRecord {
  /** -1 if the producer has written no data in its epoch. */
  readonly lastDataOffset: number
  readonly epoch: number
}

/**
 * The result of checking a client's batch. For a duplicate it holds the offsets of the original. If those are
 * forgotten, `baseOffset` is -1 and `lastOffset` is at or above the original's.
 */
export interface ProducerVerdict {
  errorCode: number
  errorMessage: string | null
  isDuplicate: boolean
  baseOffset: number
  lastOffset: number
  timestamp: number
}

/** Shared by the many logs without idempotent producers, and never modified: an empty Map takes 184 bytes. */
const NO_ENTRIES = new Map<ProducerKey, ProducerEntry>()
const NO_TRANSACTIONS = new Map<number, ProducerKey>()
const NO_MARKERS = new Map<number, number>()
const NO_UNDOS: MarkerUndo[] = []

/** Valid until the next check. */
const verdict: ProducerVerdict = {
  errorCode: 0,
  errorMessage: null,
  isDuplicate: false,
  baseOffset: 0,
  lastOffset: 0,
  timestamp: 0,
}

export class ProducerState implements ProducerHolder<ProducerEntry> {
  /** The end of the last damaged batches that the replay has passed over, or 0. Their sequences are unknown. */
  skippedEndOffset = 0
  #entries: Map<ProducerKey, ProducerEntry> = NO_ENTRIES
  /** Ascending: transactions begin at rising offsets, and a Map iterates in the order of insertion. */
  #ongoing: Map<number, ProducerKey> = NO_TRANSACTIONS
  /** First offset → offset of the marker. */
  #unreplicated: Map<number, number> = NO_MARKERS
  /** Undo records for the latest markers. */
  #undos: MarkerUndo[] = NO_UNDOS
  /** The offset of the last marker that can no longer be undone. */
  #settledOffset = NONE
  readonly #limit: ProducerLimit | null
  /** The state is a log's current one, and counts towards the limit. Any other may hold up to the whole limit. */
  #isLive = false
  #evicted: EvictedProducers | null = null

  constructor(limit: ProducerLimit | null = null) {
    this.#limit = limit
  }

  /** null if no producer was evicted. */
  get evicted(): EvictedProducers | null {
    return this.#evicted
  }

  get size(): number {
    return this.#entries.size
  }

  knows(key: ProducerKey): boolean {
    return this.#entries.has(key)
  }

  find(producerId: bigint): Readonly<ProducerEntry> | undefined {
    const id = Number(producerId)
    return this.#entries.get(Number.isSafeInteger(id) ? id : producerId)
  }

  entries(): IterableIterator<ProducerEntry> {
    return this.#entries.values()
  }

  *snapshotEntries(): Generator<ProducerEntry> {
    if (this.#evicted !== null) yield evictionEntry(this.#evicted)
    yield* this.#entries.values()
  }

  load(entries: Iterable<ProducerEntry>): void {
    for (const entry of entries) {
      if (isEvictionEntry(entry)) this.#noteEvicted(entry)
      else this.#add(entry, entry.lastTimestamp)
    }
    this.#findOngoing()
  }

  /** The state has become the current one of a log of this topic. */
  attach(topic: string): void {
    this.#isLive = true
    this.#limit?.add(this, topic)
  }

  detach(): void {
    this.#isLive = false
    this.#limit?.remove(this)
  }

  *evictable(): Generator<ProducerEntry, undefined> {
    for (const entry of this.#entries.values()) if (entry.currentTransactionFirstOffset === NONE) yield entry
  }

  evict(entry: ProducerEntry): void {
    this.#forget(entry.key)
    this.#noteEvicted(entry)
  }

  #noteEvicted(entry: ProducerEntry): void {
    this.#evicted = withEvicted(this.#evicted, entry, this.#limit?.clock.now() ?? entry.lastTimestamp)
  }

  #findOngoing(): void {
    const open = [...this.#entries.values()].filter((entry) => entry.currentTransactionFirstOffset !== NONE)
    open.sort((a, b) => a.currentTransactionFirstOffset - b.currentTransactionFirstOffset)
    for (const entry of open) this.#began(entry.currentTransactionFirstOffset, entry.key)
  }

  skipTo(offset: number): void {
    this.skippedEndOffset = Math.max(this.skippedEndOffset, offset)
  }

  /** An independent copy, to restore after a failed write. */
  clone(): ProducerState {
    const copy = new ProducerState(this.#limit)
    for (const entry of this.#entries.values()) copy.#remember(copyOf(entry))
    for (const [firstOffset, key] of this.#ongoing) copy.#began(firstOffset, key)
    for (const [firstOffset, lastOffset] of this.#unreplicated) copy.#decided(firstOffset, lastOffset)
    copy.#undos = this.#undos.length === 0 ? NO_UNDOS : [...this.#undos]
    copy.#settledOffset = this.#settledOffset
    copy.#evicted = this.#evicted
    copy.skippedEndOffset = this.skippedEndOffset
    return copy
  }

  /**
   * The state before the batches from `endOffset` on, which are rolled back. Returns null if that takes a replay,
   * because more batches of a producer or more markers are gone than are retained. Producers' last activity is not
   * moved back.
   */
  before(endOffset: number): ProducerState | null {
    if (this.#settledOffset >= endOffset) return null
    const earlier = this.clone()
    earlier.#undoMarkers(endOffset)
    for (const [firstOffset] of earlier.#ongoing) if (firstOffset >= endOffset) earlier.#ongoing.delete(firstOffset)
    for (const entry of earlier.#entries.values()) {
      const { batches } = entry
      const kept = batches.length
      while (batches.length > 0 && batches[batches.length - STRIDE + 1]! >= endOffset) {
        entry.storedCount = Math.max(0, entry.storedCount - batches[batches.length - STRIDE + 2]! - 1)
        batches.length -= STRIDE
      }
      if (batches.length === kept) continue
      if (entry.sinceOffset >= endOffset) {
        earlier.#forget(entry.key)
        continue
      }
      if (batches.length === 0) {
        const { batchBefore } = entry
        if (batchBefore === null || (batchBefore !== NO_BATCH && batchBefore[1]! >= endOffset)) return null
        batches.push(...batchBefore)
        if (batchBefore !== NO_BATCH) entry.batchBefore = null
      }
      if (batches.length > 0) {
        entry.isPartial = true
        entry.lastTimestamp = Math.max(entry.lastTimestamp, batches[batches.length - 1]!)
      }
      if (entry.currentTransactionFirstOffset >= endOffset) entry.currentTransactionFirstOffset = NONE
    }
    return earlier
  }

  /** No rollback will go below `offset`. */
  settle(offset: number): void {
    const undos = this.#undos
    while (undos.length > 0 && undos[0]!.offset < offset) this.#settledOffset = undos.shift()!.offset
  }

  #undoMarkers(endOffset: number): void {
    const undos = this.#undos
    if (undos.length === 0 || undos[undos.length - 1]!.offset < endOffset) return
    for (let undo = undos.pop(); undo !== undefined; undo = undos.pop()) {
      if (undo.offset < endOffset) {
        undos.push(undo)
        break
      }
      if (undo.before === null) this.#forget(undo.key)
      else this.#remember(copyOf(undo.before))
    }
    for (const [first, last] of this.#unreplicated) if (last >= endOffset) this.#unreplicated.delete(first)
    this.#ongoing = NO_TRANSACTIONS
    this.#findOngoing()
  }

  /**
   * Checks a data batch before it gets its offsets. Coordinators write without sequences, so only their epoch is
   * checked. The result is valid until the next call.
   */
  check(view: DataView, position: number, hasSequence = true): ProducerVerdict {
    verdict.errorCode = ErrorCode.NONE
    verdict.errorMessage = null
    verdict.isDuplicate = false
    const entry = this.#entries.get(producerKey(view, position))
    if (entry === undefined) return verdict
    const epoch = batch.batchProducerEpoch(view, position)
    const firstSequence = batch.batchBaseSequence(view, position)
    if (
      hasSequence &&
      epoch === entry.epoch &&
      findDuplicate(entry, firstSequence, batch.batchLastSequence(view, position), verdict)
    ) {
      return verdict
    }
    if (epoch < entry.epoch) {
      return refuse(verdict, ErrorCode.INVALID_PRODUCER_EPOCH, entry, `epoch ${epoch} is older than ${entry.epoch}`)
    }
    if (!hasSequence) return verdict
    if (epoch !== entry.epoch) {
      if (firstSequence !== 0 && entry.epoch !== NONE) {
        const text = `epoch ${epoch} is new and begins with sequence ${firstSequence}, not 0`
        return refuse(verdict, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, entry, text)
      }
    } else if (entry.epoch !== NONE && !follows(lastSequence(entry), firstSequence)) {
      const delta = batch.batchLastOffsetDelta(view, position)
      const timestamp = batch.batchMaxTimestamp(view, position)
      if (isStoredEarlier(entry, firstSequence, delta, timestamp)) return oldDuplicate(entry)
      const text = `sequence ${firstSequence} does not follow ${lastSequence(entry)}`
      return refuse(verdict, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, entry, text)
    }
    if (entry.currentTransactionFirstOffset !== NONE && !batch.isTransactional(view, position)) {
      return refuse(verdict, ErrorCode.INVALID_TXN_STATE, entry, 'a transaction is open, the batch is not part of one')
    }
    return verdict
  }

  /** Checks a transaction marker: fences older producer and coordinator epochs. */
  checkMarker(bytes: Uint8Array, view: DataView, position: number): ProducerVerdict {
    verdict.errorCode = ErrorCode.NONE
    verdict.errorMessage = null
    verdict.isDuplicate = false
    const entry = this.#entries.get(producerKey(view, position))
    if (entry === undefined) return verdict
    const epoch = batch.batchProducerEpoch(view, position)
    if (epoch < entry.epoch) {
      return refuse(verdict, ErrorCode.INVALID_PRODUCER_EPOCH, entry, `epoch ${epoch} is older than ${entry.epoch}`)
    }
    const marker = readMarker(bytes, view, position)
    if (marker !== null && marker.coordinatorEpoch < entry.coordinatorEpoch) {
      const text = `coordinator epoch ${marker.coordinatorEpoch} is older than ${entry.coordinatorEpoch}`
      return refuse(verdict, ErrorCode.TRANSACTION_COORDINATOR_FENCED, entry, text)
    }
    return verdict
  }

  /**
   * Applies a batch that has its offsets; for a control batch, `bytes` must hold all of it. Returns the transaction
   * that it aborted, for the transaction index.
   */
  apply(bytes: Uint8Array, view: DataView, position: number): AbortedTransaction | null {
    if (!batch.hasProducerId(view, position)) return null
    if (batch.isControl(view, position)) return this.#applyMarker(bytes, view, position)
    const baseOffset = batch.batchBaseOffset(view, position)
    const delta = batch.batchLastOffsetDelta(view, position)
    const timestamp = batch.batchMaxTimestamp(view, position)
    const entry = this.#writingEntry(producerKey(view, position), baseOffset, timestamp)
    setEpoch(entry, batch.batchProducerEpoch(view, position))
    countStored(entry, batch.batchBaseSequence(view, position), delta)
    if (entry.batches.length === BATCHES_KEPT * STRIDE) entry.batchBefore = entry.batches.splice(0, STRIDE)
    if (entry.isPartial && entry.batches.length === (BATCHES_KEPT - 1) * STRIDE) entry.isPartial = false
    entry.batches.push(batch.batchLastSequence(view, position), baseOffset + delta, delta, timestamp)
    entry.lastTimestamp = timestamp
    entry.hasWritten = true
    if (entry.currentTransactionFirstOffset === NONE && batch.isTransactional(view, position)) {
      entry.currentTransactionFirstOffset = baseOffset
      this.#began(baseOffset, entry.key)
    }
    return null
  }

  /** Whether the check of this batch may depend on batches that the producer's snapshot entry lacks. */
  isPartial(view: DataView, position: number): boolean {
    const entry = this.#entries.get(producerKey(view, position))
    return entry?.isPartial === true && entry.epoch === batch.batchProducerEpoch(view, position)
  }

  /** Fills in partial entries from `recent`, a replay of the end of the same log. */
  complete(recent: ProducerState): void {
    for (const entry of this.#entries.values()) {
      if (!entry.isPartial) continue
      entry.isPartial = false
      const found = recent.#entries.get(entry.key)
      if (found === undefined || found.epoch !== entry.epoch || lastSequence(found) !== lastSequence(entry)) continue
      entry.storedCount = Math.max(entry.storedCount, found.storedCount)
      if (found.batches.length > entry.batches.length) entry.batches.splice(0, entry.batches.length, ...found.batches)
    }
  }

  /** Markers below the high watermark no longer hold the last stable offset back. */
  onHighWatermark(highWatermark: number): void {
    if (this.#unreplicated.size === 0) return
    for (const [firstOffset, lastOffset] of this.#unreplicated) {
      if (lastOffset < highWatermark) this.#unreplicated.delete(firstOffset)
    }
  }

  /**
   * The first offset that is undecided, or decided by a marker not yet below the high watermark; Infinity when there is
   * none.
   */
  firstUnstableOffset(): number {
    let first = Number.POSITIVE_INFINITY
    for (const offset of this.#ongoing.keys()) {
      first = offset
      break
    }
    for (const offset of this.#unreplicated.keys()) if (offset < first) first = offset
    return first
  }

  /** In the order of their first offsets. */
  openTransactions(): OpenTransaction[] {
    return Array.from(this.#ongoing, ([firstOffset, key]) => {
      const { batches, lastTimestamp } = this.#entries.get(key)!
      const lastOffset = batches[batches.length - STRIDE + 1] ?? Number.POSITIVE_INFINITY
      return { producerId: BigInt(key), firstOffset, lastOffset, lastTimestamp }
    })
  }

  /** Forgets producers that have not written for long and have no open transaction. */
  removeExpired(now: number, expirationMs: number): number {
    let count = 0
    for (const [key, entry] of this.#entries) {
      if (!checkExpired(entry, now, expirationMs)) continue
      this.#forget(key)
      count++
    }
    if (this.#evicted !== null && now - this.#evicted.sinceMs >= expirationMs) this.#evicted = null
    return count
  }

  activeProducers(): ActiveProducer[] {
    const producers: ActiveProducer[] = []
    for (const entry of this.#entries.values()) {
      producers.push({
        producerId: BigInt(entry.key),
        producerEpoch: entry.epoch,
        lastSequence: lastSequence(entry),
        lastTimestamp: entry.lastTimestamp,
        coordinatorEpoch: entry.coordinatorEpoch,
        currentTransactionStartOffset: entry.currentTransactionFirstOffset,
      })
    }
    return producers
  }

  lastRecords(): Map<ProducerKey, LastRecord> {
    const records = new Map<ProducerKey, LastRecord>()
    for (const { key, epoch, batches } of this.#entries.values()) {
      records.set(key, { lastDataOffset: batches.length === 0 ? NONE : batches[batches.length - STRIDE + 1]!, epoch })
    }
    return records
  }

  #applyMarker(bytes: Uint8Array, view: DataView, position: number): AbortedTransaction | null {
    const marker = readMarker(bytes, view, position)
    if (marker === null) return null
    const offset = batch.batchBaseOffset(view, position)
    const key = producerKey(view, position)
    this.#keepUndo(offset, key)
    const entry = this.#writingEntry(key, offset, marker.timestamp)
    setEpoch(entry, batch.batchProducerEpoch(view, position))
    if (entry.batches.length === 0) entry.batchBefore = NO_BATCH
    entry.coordinatorEpoch = marker.coordinatorEpoch
    entry.lastTimestamp = marker.timestamp
    entry.lastMarkerOffset = offset
    const firstOffset = entry.currentTransactionFirstOffset
    if (firstOffset === NONE) return null
    entry.currentTransactionFirstOffset = NONE
    if (!this.#ongoing.delete(firstOffset)) {
      throw new Error(`producer ${entry.key}: its transaction at ${firstOffset} is not among the open ones`)
    }
    this.#decided(firstOffset, offset)
    if (!marker.isAbort) return null
    let lastStableOffset = offset + 1
    for (const first of this.#ongoing.keys()) {
      lastStableOffset = first
      break
    }
    return { producerId: BigInt(entry.key), firstOffset, lastOffset: offset, lastStableOffset }
  }

  #keepUndo(offset: number, key: ProducerKey): void {
    if (this.#undos === NO_UNDOS) this.#undos = []
    else if (this.#undos.length === UNDOS_KEPT) this.#settledOffset = this.#undos.shift()!.offset
    const entry = this.#entries.get(key)
    this.#undos.push({ offset, key, before: entry === undefined ? null : copyOf(entry) })
  }

  #remember(entry: ProducerEntry): void {
    if (this.#entries === NO_ENTRIES) this.#entries = new Map()
    this.#entries.set(entry.key, entry)
  }

  #forget(key: ProducerKey): void {
    if (this.#entries.delete(key) && this.#isLive) this.#limit?.onResized(-1)
  }

  #began(firstOffset: number, key: ProducerKey): void {
    if (this.#ongoing === NO_TRANSACTIONS) this.#ongoing = new Map()
    this.#ongoing.set(firstOffset, key)
  }

  #decided(firstOffset: number, markerOffset: number): void {
    if (this.#unreplicated === NO_MARKERS) this.#unreplicated = new Map()
    this.#unreplicated.set(firstOffset, markerOffset)
  }

  /** The entry of a producer that writes at `offset`. */
  #writingEntry(key: ProducerKey, offset: number, timestamp: number): ProducerEntry {
    const entry = this.#entries.get(key)
    if (entry === undefined) return this.#add(createEntry(key, offset), timestamp)
    const activeMs = this.#activeMs(timestamp)
    if (activeMs - entry.activeMs >= ACTIVITY_STEP_MS) {
      entry.activeMs = activeMs
      this.#entries.delete(key)
      this.#entries.set(key, entry)
    }
    return entry
  }

  #activeMs(timestamp: number): number {
    if (this.#limit === null) return NONE
    const nowMs = this.#limit.clock.now()
    return this.#isLive ? nowMs : Math.min(nowMs, timestamp)
  }

  #add(entry: ProducerEntry, timestamp: number): ProducerEntry {
    const limit = this.#limit
    if (this.#isLive) {
      limit?.makeRoom()
      limit?.onResized(1)
    } else if (limit !== null && this.size >= limit.maxCount && this.size % limit.roundCount === 0) {
      // The size is tested only now and then, because open transactions may keep it above the limit.
      for (const idle of this.evictable()) {
        if (this.size <= limit.maxCount - limit.roundCount) break
        this.evict(idle)
      }
    }
    entry.activeMs = this.#activeMs(timestamp)
    this.#remember(entry)
    return entry
  }
}

function findDuplicate(entry: ProducerEntry, first: number, last: number, verdict: ProducerVerdict): boolean {
  const { batches } = entry
  for (let index = 0; index < batches.length; index += STRIDE) {
    if (batches[index] !== last) continue
    const delta = batches[index + 2]!
    if (firstOf(last, delta) !== first) continue
    verdict.isDuplicate = true
    verdict.lastOffset = batches[index + 1]!
    verdict.baseOffset = verdict.lastOffset - delta
    verdict.timestamp = batches[index + 3]!
    return true
  }
  return false
}

/** The original lies somewhere before the oldest retained batch. */
function oldDuplicate({ batches }: ProducerEntry): ProducerVerdict {
  verdict.isDuplicate = true
  verdict.baseOffset = NONE
  verdict.lastOffset = batches[1]! - batches[2]! - 1
  verdict.timestamp = NONE
  return verdict
}

function refuse(verdict: ProducerVerdict, errorCode: number, entry: ProducerEntry, text: string): ProducerVerdict {
  verdict.errorCode = errorCode
  verdict.errorMessage = `producer ${entry.key}: ${text}`
  return verdict
}

interface Marker {
  readonly isAbort: boolean
  readonly coordinatorEpoch: number
  readonly timestamp: number
}

/** null: an empty control batch (its transaction has been compacted away), or one that does not end a transaction. */
export function readMarker(bytes: Uint8Array, view: DataView, position: number): Marker | null {
  const record = readBatch(bytes, view, position)[0]
  if (record === undefined) return null
  const type = controlTypeOf(record.key)
  if (type !== 'abort' && type !== 'commit') return null
  const coordinatorEpoch = markerCoordinatorEpoch(record.value)
  if (coordinatorEpoch === null) throw new StorageFault('a log', `has a malformed marker at offset ${record.offset}`)
  return { isAbort: type === 'abort', coordinatorEpoch, timestamp: record.timestamp }
}
