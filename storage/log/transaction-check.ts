// Verifies the transaction indexes against the markers in the log, for batches that an earlier run wrote. An index that
// is damaged or missing would show aborted records to read-committed consumers, or hide committed ones.
//
//   read     │ A │ B │ abort A │ B │            markers within the read are compared at once
//   ahead                            │ commit B │   the log is scanned on until each transaction of the read has ended

import { CANCELLED, type Coroutine } from '../../host/scheduling/coroutines.ts'
import * as batch from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { readMarker } from '../producers/producer-state.ts'
import { type Boundary, type ScanEnd, scanSound } from '../segment/batch-checks.ts'
import type { Segment } from '../segment/segment.ts'
import { abortedTransactions, segmentIndexFor } from '../segment/segment-search.ts'
import { visit } from '../segment/segment-visit.ts'
import { endFault } from './segment-ends.ts'
import { type RepairedLog, repairSegment } from './segment-repair.ts'

/** The part of a transaction that lies in the read. */
interface Transaction {
  readonly producerId: bigint
  readonly firstOffset: number
  markerOffset: number
  isAborted: boolean
}

const cursor = new BatchCursor()

export class TransactionCheck {
  readonly #log: RepairedLog
  readonly #segment: Segment
  readonly #offset: number
  readonly #end: Boundary
  readonly #open = new Map<bigint, Transaction>()
  readonly #ended: Transaction[] = []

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
      if (cursor.magic !== 2 || !batch.isTransactional(view, at)) continue
      const producerId = batch.batchProducerId(view, at)
      if (batch.isControl(view, at)) this.#noteMarker(batches, view, at)
      else if (!this.#open.has(producerId) && batch.batchRecordCount(view, at) > 0) {
        this.#open.set(producerId, { producerId, firstOffset: cursor.baseOffset, markerOffset: -1, isAborted: false })
      }
    }
  }

  /** Rebuilds the indexes that are wrong. Throws DiskError. */
  *run(): Coroutine {
    if (!(yield* this.#findMarkers())) return
    for (const segment of this.#suspects()) {
      if (segment.repairCount > 0) continue
      yield* repairSegment(this.#log, segment, 'the transaction index does not match the markers')
      if (this.#suspects().length === 0) return
    }
  }

  /** True when the read needs neither a scan nor a repair. Throws DiskError. */
  get isSettled(): boolean {
    return this.#open.size === 0 && this.#suspects().length === 0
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
    const { segments } = this.#log
    const first = segmentIndexFor(segments, this.#segment.baseOffset)
    if (segments[first] !== this.#segment) return false
    for (let index = first; index < segments.length && this.#open.size > 0; index++) {
      const segment = segments[index]!
      if (segment.isReleased) return false
      const from = segment === this.#segment ? this.#end : { position: 0, offset: segment.baseOffset }
      if (segment.writtenSize === 0) {
        yield* this.#recordDamage(segment, { ...from, reason: null })
        continue
      }
      const unreadable = segment.damage.find((damage) => damage.isUnreadable && damage.position >= from.position)
      const range = {
        from,
        endPosition: unreadable?.position ?? segment.writtenSize,
        endOffset: Number.POSITIVE_INFINITY,
      }
      const scan = scanSound(segment, range, ({ magic, bytes, view, at }) => {
        if (magic === 2 && batch.isControl(view, at)) this.#noteMarker(bytes, view, at)
        return this.#open.size > 0
      })
      const end = yield* visit(segment, scan)
      if (end === CANCELLED) return false
      if (this.#open.size > 0) yield* this.#recordDamage(segment, end)
      // A marker may be lost in the damage, which the read that reaches it reports.
      if (end.reason !== null || unreadable !== undefined) break
    }
    return true
  }

  /** An upload must learn of damage that may hide a marker, because the bucket would keep a wrong outcome for good. */
  *#recordDamage(segment: Segment, end: ScanEnd): Coroutine {
    const log = this.#log
    if (!log.config.isTiered || segment.damage.length > 0 || segment.repairCount > 0) return
    const isWhole = end.position === segment.size
    const reason = end.reason ?? (isWhole ? endFault(log, segment, end.offset) : null)
    if (reason !== null) yield* repairSegment(log, segment, reason)
  }

  /** The segments whose index may be the cause of a wrong list of aborted transactions for this read. */
  #suspects(): readonly Segment[] {
    const { segments } = this.#log
    const listed = Map.groupBy(abortedTransactions(segments, this.#offset, this.#end.offset), (each) => each.producerId)
    const wrong = this.#ended.find(({ producerId, firstOffset, markerOffset, isAborted }) => {
      // As a consumer does: an entry hides the producer's batches from its first offset to the next abort marker.
      const entries = listed.get(producerId) ?? []
      const entry = entries.find((each) => each.firstOffset <= markerOffset && each.lastOffset >= firstOffset)
      if (entry === undefined) return isAborted
      return !isAborted || entry.firstOffset > firstOffset || entry.lastOffset !== markerOffset
    })
    if (wrong === undefined) return []
    const first = segmentIndexFor(segments, this.#offset)
    const marker = segments[segmentIndexFor(segments, wrong.markerOffset)]!
    const others = segments
      .slice(first)
      .filter((each) => each !== marker && each.indexes.transactions.entries.length > 0)
    return [marker, ...others]
  }
}
