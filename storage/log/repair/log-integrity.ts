// What the scrub, the cleaner and a repair may do to a log. Like `Log`, this class holds no logic of its own. All its
// coroutines throw DiskError.

import { releaseAll } from '../../../host/memory/slab.ts'
import { CANCELLED, type Coroutine, TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { StorageEnvironment } from '../../environment.ts'
import { CLEANED_SUFFIX } from '../../file-names.ts'
import type { OpenTransaction } from '../../producers/producer-state.ts'
import { Segment } from '../../segment/segment.ts'
import { newSegment, removeSegmentFiles } from '../../segment/segment-files.ts'
import { visit } from '../../segment/segment-visit.ts'
import { rollUnlessBlocking } from '../append/log-append.ts'
import type { EpochEntry } from '../epochs/leader-epoch-cache.ts'
import type { LogState } from '../log-state.ts'
import { type ReadDone, readLog, STALE_READ } from '../read/log-reader.ts'
import { checkEnd } from '../recovery/segment-ends.ts'
import type { SegmentList } from '../recovery/segment-list.ts'
import { completeSwap } from '../swap/swap-renames.ts'
import { SegmentCheck } from './segment-check.ts'
import { fitsInPlace, patchSegment, type SegmentDamage, separateHole } from './segment-patch.ts'
import { producersAt, repairSegment } from './segment-repair.ts'
import { replayFrom } from './segment-replay.ts'

export class LogIntegrity {
  readonly #state: LogState
  #isRewritten = false
  /** The base offset of the last replacement, unless it has joined the log. */
  #unusedOffset: number | null = null

  constructor(state: LogState) {
    this.#state = state
  }

  get environment(): StorageEnvironment {
    return this.#state.environment
  }

  /** Compaction may have left gaps between the log's offsets. */
  get mayHaveGaps(): boolean {
    return this.#state.local.mayHaveGaps
  }

  /**
   * Compaction may have read the records below this offset. It reads only closed segments, and all segments of a copy
   * are closed. But a compacted segment becomes the last one if damage cuts the log, and the offset may then lie beyond
   * the log's end. Throws DiskError.
   */
  get compactedEndOffset(): number {
    const { mayHaveGaps, active, segmentList } = this.#state.local
    return mayHaveGaps ? Math.max(active.baseOffset, segmentList.cleanedOffset) : 0
  }

  get epochs(): readonly EpochEntry[] {
    return this.#state.epochs.entries
  }

  get segmentList(): SegmentList {
    return this.#state.local.segmentList
  }

  /** Runs work that replaces segments. Resolves to null instead while other such work is under way. */
  async exclusively<Result>(rewrite: () => Promise<Result>): Promise<Result | null> {
    if (this.#isRewritten) return null
    this.#isRewritten = true
    try {
      return await rewrite()
    } finally {
      this.#isRewritten = false
      this.#state.replacement = null
    }
  }

  /** Begins a segment within `exclusively`. Its file is closed with the log's, before a deletion renames the folder. */
  newReplacement(baseOffset: number): Segment {
    const state = this.#state
    const { environment, local } = state
    // A .cleaned file that a failed attempt has left would make a start discard the .swap files of this one.
    if (this.#unusedOffset !== null) {
      removeSegmentFiles(environment, [new Segment(environment, local.directory, this.#unusedOffset, CLEANED_SUFFIX)])
    }
    this.#unusedOffset = baseOffset
    state.replacement = newSegment(environment, local.directory, baseOffset, CLEANED_SUFFIX)
    return state.replacement
  }

  /** Resolves to false if the log has been closed or has gone offline meanwhile. */
  completeSwap(replacement: Segment, old: readonly Segment[]): Promise<boolean> {
    this.#unusedOffset = null
    return completeSwap(this.#state, replacement, old)
  }

  /** Rolls the log unless that would block the event loop, in which case the caller tries again. Throws DiskError. */
  tryRoll(): void {
    rollUnlessBlocking(this.#state)
  }

  check(segment: Segment): SegmentCheck {
    return new SegmentCheck(this.#state, segment)
  }

  /** Looks for missing records at the end of a closed segment, and records what it finds. */
  *checkEnd(segment: Segment): Coroutine {
    const { local } = this.#state
    const reason = yield* visit(segment, checkEnd(local, segment))
    if (typeof reason === 'string') yield* repairSegment(local, segment, reason)
  }

  rebuildIndexes(segment: Segment, reason: string): Coroutine {
    return repairSegment(this.#state.local, segment, reason)
  }

  /** The transactions that are open just before an offset; null if a segment has gone. Rejects with DiskError. */
  async transactionsOpenAt(segment: Segment, offset: number): Promise<OpenTransaction[] | null> {
    const producers = await this.#run(producersAt(this.#state.local, segment, offset))
    return producers === CANCELLED ? null : producers.openTransactions()
  }

  /** Writes and fsyncs the producer snapshot for a segment that will begin inside this one. False if this has gone. */
  *snapshotWithin(segment: Segment, offset: number): Coroutine<boolean> {
    const { local } = this.#state
    const producers = yield* producersAt(local, segment, offset)
    if (producers === CANCELLED || segment.isReleased) return false
    local.snapshots.write(producers, offset)
    yield* local.snapshots.sync(offset)
    return true
  }

  /** Whether the indexes tell the outcome of the transaction at this offset; null if the log has changed meanwhile. */
  isOutcomeKnown(offset: number): Promise<boolean | null> {
    const { environment, local, range } = this.#state
    const { promise, resolve } = Promise.withResolvers<boolean | null>()
    const onRead: ReadDone = (errorCode, slices, _size, nextOffset) => {
      releaseAll(slices)
      resolve(nextOffset === STALE_READ ? null : errorCode === ErrorCode.NONE)
    }
    const mode = { opensSealed: false, isCommitted: true }
    readLog(environment, local, range.logStartOffset, offset, 1, local.logEndOffset, true, onRead, mode)
    return promise
  }

  /** Overwrites the damage with another replica's batches. Resolves to false if they differ. Rejects with DiskError. */
  async patch(found: SegmentDamage, batches: Uint8Array): Promise<boolean> {
    if (!fitsInPlace(this.#state, found, batches)) return false
    return await this.restore(found.segment, () => this.#run(patchSegment(found, batches)))
  }

  /**
   * Calls `write`, which puts batches back into the segment or makes it a part of the log, and then derives indexes and
   * producer state from them. Resolves to false if the segment has gone meanwhile. Rejects with DiskError.
   */
  async restore(segment: Segment, write: () => Promise<void>): Promise<boolean> {
    const { local } = this.#state
    const { promise, resolve } = Promise.withResolvers<void>()
    local.restoring = promise
    local.restoreCount++
    try {
      await write()
      return await this.#run(replayFrom(this.#state, segment))
    } finally {
      local.restoring = null
      resolve()
    }
  }

  separateHole(found: SegmentDamage): SegmentDamage {
    return separateHole(this.#state, found)
  }

  /** For a copy of a compacted log, whose batches do not show where each leader epoch began. */
  replaceEpochs(entries: readonly EpochEntry[]): void {
    const { epochs, range, local } = this.#state
    epochs.replace(entries, range.logStartOffset, local.logEndOffset)
  }

  #run<Result>(steps: Coroutine<Result>): Promise<Result> {
    return new TimeBudget(this.#state.environment.host, 'bulk', 'log check').run(steps)
  }
}
