// Verifies the transaction indexes against the markers in the log, for batches that an earlier run wrote. An index that
// is damaged or missing would show aborted records to read-committed consumers, or hide committed ones.
//
//   read     │ A │ B │ abort A │ B │            markers within the read are compared at once
//   ahead                            │ commit B │   the log is scanned on until each transaction of the read has ended
//
// Damage on the way may hold a marker. Nothing then proves the outcome of a transaction that is open where it begins.

import { CANCELLED, type Coroutine } from '../../../host/scheduling/coroutines.ts'
import * as batch from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { readMarker } from '../../producers/producer-state.ts'
import { type Boundary, type ScanEnd, scanSound } from '../../segment/batch-checks.ts'
import type { Segment } from '../../segment/segment.ts'
import { isUnreadable } from '../../segment/segment-damage.ts'
import { abortedTransactions, segmentIndexFor } from '../../segment/segment-search.ts'
import { visit } from '../../segment/segment-visit.ts'
import { endFault } from '../recovery/segment-ends.ts'
import { mayRepair, type RepairedLog, repairSegment } from './segment-repair.ts'

/** The part of a transaction that lies in the read. */
interface Transaction {
  readonly producerId: bigint
  readonly firstOffset: number
  /** Where its first batch begins in the read. */
  readonly position: number
  markerOffset: number
  isAborted: boolean
}

const cursor = new BatchCursor()

/** Whether a transaction of this segment may end in damage, in a gap, or in a later segment of an earlier run. */
export function dependsOnUnverified(segments: readonly Segment[], segment: Segment): boolean {
  for (let index = segmentIndexFor(segments, segment.baseOffset); index < segments.length; index++) {
    const each = segments[index]!
    if (each.damage.length > 0 || each.precedesGap || (each !== segment && each.inheritedSize > 0)) return true
  }
  return false
}

export class TransactionCheck {
  /** A segment was deleted or replaced during `run`, which has therefore verified nothing. */
  isCancelled = false
  /** The first transaction of the read whose outcome `run` could not establish; null if there is none. */
  undecided: Pick<Transaction, 'firstOffset' | 'position'> | null = null
  readonly #log: RepairedLog
  readonly #segment: Segment
  readonly #offset: number
  readonly #end: Boundary
  readonly #open = new Map<bigint, Transaction>()
  readonly #ended: Transaction[] = []
  #hasMetDamage = false

  /** `batches`: verified, read from `segment` for `offset`, and ending at `end`. */
  constructor(log: RepairedLog, segment: Segment, batches: Uint8Array, offset: number, end: Boundary) {
    this.#log = log
    this.#segment = segment
    this.#offset = offset
    this.#end = end
    const view = batch.viewOf(batches)
    cursor.reset(batches, view, 0, batches.length)
    while (cursor.next()) {
      const at = cursor.position
      if (!batch.isTransactional(view, at)) continue
      const producerId = batch.batchProducerId(view, at)
      if (batch.isControl(view, at)) this.#noteMarker(batches, view, at)
      else if (!this.#open.has(producerId) && batch.batchRecordCount(view, at) > 0) {
        const start = { firstOffset: cursor.baseOffset, position: at }
        this.#open.set(producerId, { producerId, ...start, markerOffset: -1, isAborted: false })
      }
    }
  }

  /** Rebuilds the indexes that are wrong. Throws DiskError. */
  *run(): Coroutine {
    this.isCancelled = !(yield* this.#findMarkers())
    if (this.isCancelled) return
    for (const segment of this.#suspects()) {
      if (!mayRepair(this.#log, segment)) continue
      yield* repairSegment(this.#log, segment, 'the transaction index does not match the markers')
      if (this.#misreported().length === 0) break
    }
    const undecided = [...this.#misreported(), ...(this.#hasMetDamage ? this.#open.values() : [])]
    this.undecided = undecided.sort((a, b) => a.position - b.position)[0] ?? null
  }

  /** True when the read needs neither a scan nor a repair. Throws DiskError. */
  get isSettled(): boolean {
    return this.#open.size === 0 && this.#misreported().length === 0
  }

  #noteMarker(bytes: Uint8Array, view: DataView, at: number): void {
    const transaction = this.#open.get(batch.batchProducerId(view, at))
    const marker = transaction === undefined ? null : readMarker(bytes, view, at)
    if (transaction === undefined || marker === null) return
    transaction.markerOffset = batch.batchBaseOffset(view, at)
    transaction.isAborted = marker.isAbort
    this.#open.delete(transaction.producerId)
    this.#ended.push(transaction)
  }

  /** False: a segment was deleted or compacted meanwhile. */
  *#findMarkers(): Coroutine<boolean> {
    const log = this.#log
    const { segments } = log
    let index = segmentIndexFor(segments, this.#segment.baseOffset)
    if (segments[index] !== this.#segment) return false
    while (index < segments.length && this.#open.size > 0 && !this.#hasMetDamage) {
      const segment = segments[index]!
      const end = segment.isReleased ? CANCELLED : yield* visit(segment, this.#scan(segment))
      if (end === CANCELLED) return false
      const isWhole = this.#open.size > 0 && end.position === segment.size
      const reason = end.reason ?? (isWhole ? endFault(log, segment, end.offset) : null)
      if (reason === null) index++
      // The replicas repair only recorded damage, and no read may come nearer to it than this one.
      else if (segment.damage.some(({ position }) => position === end.position) || !mayRepair(log, segment)) {
        this.#hasMetDamage = true
      } else yield* repairSegment(log, segment, reason)
    }
    return true
  }

  /** Ends at the marker of the last open transaction, at damage, or at the end of what is written. */
  *#scan(segment: Segment): Coroutine<ScanEnd> {
    const start = segment === this.#segment ? this.#end : { position: 0, offset: segment.baseOffset }
    if (segment.writtenSize === 0) return { ...start, reason: null }
    const scan = (from: Boundary, endPosition: number) =>
      scanSound(segment, { from, endPosition, endOffset: Number.POSITIVE_INFINITY }, ({ bytes, view, at }) => {
        if (batch.isControl(view, at)) this.#noteMarker(bytes, view, at)
        return this.#open.size > 0
      })
    // A read that reached into an unreadable sector would also fail for the sound batches before it.
    const unreadable = segment.damage.find((damage) => damage.isUnreadable && damage.position >= start.position)
    let end: ScanEnd = { ...start, reason: null }
    try {
      if (unreadable !== undefined) end = yield* scan(start, unreadable.position)
      if (end.reason !== null || this.#open.size === 0) return end
      return yield* scan(end, segment.writtenSize)
    } catch (error) {
      if (!isUnreadable(error)) throw error
      return { ...end, reason: error.message }
    }
  }

  /** The transactions whose marker has been seen, and which the indexes would make a consumer treat otherwise. */
  #misreported(): readonly Transaction[] {
    const aborted = abortedTransactions(this.#log.segments, this.#offset, this.#end.offset)
    const listed = Map.groupBy(aborted, (each) => each.producerId)
    return this.#ended.filter(({ producerId, firstOffset, markerOffset, isAborted }) => {
      // As a consumer does: an entry hides the producer's batches from its first offset to the next abort marker.
      const entries = listed.get(producerId) ?? []
      const entry = entries.find((each) => each.firstOffset <= markerOffset && each.lastOffset >= firstOffset)
      if (entry === undefined) return isAborted
      return !isAborted || entry.firstOffset > firstOffset || entry.lastOffset !== markerOffset
    })
  }

  /** The segments whose index may be the cause of a wrong list of aborted transactions for this read. */
  #suspects(): readonly Segment[] {
    const { segments } = this.#log
    const markers = this.#misreported().map(({ markerOffset }) => segments[segmentIndexFor(segments, markerOffset)]!)
    if (markers.length === 0) return []
    const later = segments.slice(segmentIndexFor(segments, this.#offset))
    const others = later.filter((each) => each.repairCount === 0 && each.indexes.transactions.entries.length > 0)
    return [...new Set([...markers, ...others])]
  }
}
