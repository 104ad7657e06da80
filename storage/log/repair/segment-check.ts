// Reads all of a segment from its files, and looks for the first thing that is wrong: a batch, its leader epoch, an
// index entry, or the place where the segment ends. segment-repair.ts then finds out the extent.
//
// The check runs in steps of about a megabyte, and holds no file between two steps. So a check that is throttled to
// take minutes delays neither retention, compaction nor truncation. It ends early when one of them takes the segment.

import { CANCELLED, type Coroutine } from '../../../host/scheduling/coroutines.ts'
import { type Boundary, scanSound } from '../../segment/batch-checks.ts'
import { IndexWalk } from '../../segment/index-walk.ts'
import type { Segment } from '../../segment/segment.ts'
import { isUnreadable } from '../../segment/segment-damage.ts'
import type { SegmentScanner } from '../../segment/segment-scanner.ts'
import { visit } from '../../segment/segment-visit.ts'
import { EPOCH_MISMATCH, hasWrongEpoch } from '../epochs/batch-epochs.ts'
import type { LogState } from '../log-state.ts'
import { endFault, fileFault } from '../recovery/segment-ends.ts'
import { endOffsetOf, repairSegment } from './segment-repair.ts'
import { TransactionWalk } from './transaction-walk.ts'

/** A little less than the first three reads of a scanner, so that little is read twice. */
const STEP_SIZE = 800 * 1024

export class SegmentCheck {
  isDone = false
  readonly #log: LogState
  readonly #segment: Segment
  readonly #truncationCount: number
  readonly #repairCount: number
  /** What is appended during the check is left to the next one. */
  readonly #endPosition: number
  readonly #isClosed: boolean
  #next: Boundary
  /** null if the index files are not up to date, as in a segment that is being appended to. */
  #walks: { readonly indexes: IndexWalk; readonly transactions: TransactionWalk } | null = null

  /** Throws DiskError. */
  constructor(log: LogState, segment: Segment) {
    this.#log = log
    this.#segment = segment
    this.#truncationCount = log.truncationCount
    this.#repairCount = segment.repairCount
    this.#endPosition = segment.writtenSize
    this.#isClosed = segment.baseOffset < log.local.writing.baseOffset
    this.#next = { position: 0, offset: segment.baseOffset }
  }

  /** Returns the number of bytes read. What is wrong is recorded or put right. Throws DiskError. */
  *step(): Coroutine<number> {
    const segment = this.#segment
    const from = this.#next.position
    const reason = this.#isCurrent ? yield* visit(segment, this.#read()) : CANCELLED
    this.isDone = reason !== null || !this.#isCurrent || this.#next.position >= this.#endPosition
    if (typeof reason !== 'string' || !this.#isCurrent) return this.#next.position - from
    yield* repairSegment(this.#log.local, segment, reason)
    return this.#endPosition
  }

  get #isCurrent(): boolean {
    const { truncationCount, truncation, isOffline } = this.#log
    const { isReleased, repairCount } = this.#segment
    const isTruncated = truncationCount !== this.#truncationCount || truncation !== null
    return !isTruncated && !isOffline && !isReleased && repairCount === this.#repairCount
  }

  *#read(): Coroutine<string | null> {
    const { local } = this.#log
    const segment = this.#segment
    try {
      // Known damage is scanned again, which also tells the operator again.
      const reason = segment.damage[0]?.reason ?? fileFault(local, segment) ?? (yield* this.#readBatches())
      if (reason !== null || this.#next.position < this.#endPosition) return reason
      const { indexes, transactions } = this.#currentWalks ?? {}
      const indexFault = indexes?.finish(this.#isClosed, local.config.indexIntervalBytes) ?? transactions?.finish()
      return (this.#isClosed ? endFault(local, segment, this.#next.offset) : null) ?? indexFault ?? null
    } catch (error) {
      if (isUnreadable(error)) return error.message
      throw error
    }
  }

  *#readBatches(): Coroutine<string | null> {
    const { local } = this.#log
    const segment = this.#segment
    const from = this.#next
    if (this.#endPosition === 0) return null
    if (from.position === 0 && !segment.hasUnflushedIndexes) {
      const transactions = new TransactionWalk(local, segment)
      this.#walks = { indexes: yield* IndexWalk.open(local.environment.host.disk, segment), transactions }
    }
    let reason: string | null = null
    const range = { from, endPosition: this.#endPosition, endOffset: endOffsetOf(local, segment) }
    const end = yield* scanSound(segment, range, (batch) => {
      reason = this.#faultOf(batch)
      return reason === null && batch.position + batch.size - from.position < STEP_SIZE
    })
    this.#next = end
    return end.reason ?? reason
  }

  #faultOf(batch: SegmentScanner): string | null {
    const hasEpoch = !this.#segment.areEpochsUnknown
    if (hasEpoch && hasWrongEpoch(this.#log.epochs.entries, batch.view, batch.at)) return EPOCH_MISMATCH
    const walks = this.#currentWalks
    return walks && (walks.indexes.next(batch) ?? walks.transactions.next(batch))
  }

  /** The index files of a segment that has grown may describe batches beyond this check. */
  get #currentWalks() {
    return this.#segment.size === this.#endPosition ? this.#walks : null
  }
}
