// Fills a log that is not a partition's log yet: the future log of a move, or a copy that will replace a log.

import { DiskError } from '../../../host/disk.ts'
import { releaseAll } from '../../../host/memory/slab.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { batchSize, viewOf } from '../../../protocol/records/batch.ts'
import { cursorOver } from '../../../protocol/records/cursor.ts'
import { endOfGaps, NO_GAP } from '../../../protocol/records/gaps.ts'
import { offsetAt } from '../../../storage/log/append/append-assign.ts'
import type { AppendResult } from '../../../storage/log/append/append-result.ts'
import { correctRuns } from '../../../storage/log/epochs/batch-epochs.ts'
import { EpochRuns, epochStarts } from '../../../storage/log/epochs/epoch-starts.ts'
import { type EpochEntry, entryIndex } from '../../../storage/log/epochs/leader-epoch-cache.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { LogListener } from '../../../storage/log/log-options.ts'
import { STALE_READ } from '../../../storage/log/read/log-reader.ts'

const PIECE_SIZE = 1024 * 1024
/** The most that `appendRest` copies, because it blocks the event loop. */
const MAX_REST_SIZE = 4 * PIECE_SIZE

/** All methods throw DiskError, or reject with it. The new log is of no use then. */
export class LogFiller implements LogListener {
  readonly log: Log
  /** The replica's present log. */
  readonly original: Log
  /** The copy fails at a gap in batches that are read from below this offset. */
  gaplessEndOffset = 0
  #failure: DiskError | null = null
  readonly #waiting: (() => void)[] = []
  #skippedEndOffset = 0
  readonly #appended: EpochRuns
  /** The copy began with the original's segments below this offset, which keep their epochs. */
  readonly #linkedEndOffset: number

  constructor(log: Log, original: Log) {
    this.log = log
    this.original = original
    log.listener = this
    this.#appended = new EpochRuns(log.logEndOffset)
    this.#linkedEndOffset = log.logEndOffset
  }

  get hasFailed(): boolean {
    return this.#failure !== null || this.original.isEnding
  }

  /** The first offset that is still to be copied. */
  get nextOffset(): number {
    return Math.max(this.log.logEndOffset, this.original.logStartOffset, this.#skippedEndOffset)
  }

  /** The original's records below `offset` are not to be copied, because another replica has supplied that range. */
  skipTo(offset: number): void {
    this.#skippedEndOffset = offset
  }

  /** Appends batches that were read from `nextOffset`. The first may hold records below the log start offset. */
  append(batches: Uint8Array): void {
    this.check()
    const { log, original } = this
    if (log.logEndOffset < original.logStartOffset) this.#startAt(this.#startOffsetFor(batches))
    if (log.logEndOffset < this.gaplessEndOffset && endOfGaps(batches, log.logEndOffset) !== NO_GAP) {
      this.fail('a copy from two replicas could bring deleted keys back; see milena topics drop-damage')
    }
    const { errorCode, errorMessage } = this.appendAsFollower(batches)
    if (errorCode !== ErrorCode.NONE) this.fail(errorMessage ?? errorName(errorCode))
    this.check()
  }

  /** As Log.appendAsFollower. Every batch of the copy has to pass through here. */
  appendAsFollower(batches: Uint8Array): AppendResult {
    const result = this.log.appendAsFollower(batches)
    if (result.errorCode !== ErrorCode.NONE) return result
    const view = viewOf(batches)
    for (let at = 0; at < batches.length; at += batchSize(view, at)) this.#appended.add(view, at, null)
    return result
  }

  /** Gives the complete copy its leader epochs. `hints` are those of its source. */
  adoptEpochs(hints: readonly EpochEntry[]): void {
    const linked = this.original.integrity.epochs
      .filter(({ startOffset }) => startOffset < this.#linkedEndOffset)
      .map((entry) => ({ ...entry, gapOffset: entry.startOffset, batchCount: 1 }))
    // The source's list confirms an epoch as a second batch would.
    const confirmed = [...linked, ...this.#appended.runs].map((run) =>
      hints[entryIndex(hints, run.startOffset)]?.epoch === run.epoch ? { ...run, batchCount: run.batchCount + 1 } : run,
    )
    const runs = correctRuns(confirmed, hints, hints.at(-1)?.epoch ?? Number.POSITIVE_INFINITY)
    this.log.integrity.replaceEpochs(epochStarts(runs, hints))
  }

  /** Copies the next batches below `endOffset` from the original. Resolves to their size, or to 0 if it has none. */
  async appendPiece(endOffset: number, maxSize = PIECE_SIZE): Promise<number> {
    for (;;) {
      this.check()
      const [errorCode, slices, size, nextOffset] = await new Promise<[number, Uint8Array[], number, number]>((done) =>
        this.original.readStored(this.nextOffset, maxSize, endOffset, true, (...result) => done(result)),
      )
      try {
        if (size > 0) await this.skipDeleted(slices[0])
      } catch (error) {
        releaseAll(slices)
        throw error
      }
      this.#appendRead(errorCode, slices)
      if (nextOffset === STALE_READ) continue
      await this.synced()
      return size
    }
  }

  /** Restarts a copy that ends below the original's start. An append would do that too, but on the event loop. */
  async skipDeleted(nextBatches?: Uint8Array): Promise<void> {
    const { log, original } = this
    this.check()
    if (log.logEndOffset >= original.logStartOffset) return
    const offset = this.#startOffsetFor(nextBatches)
    await log.restartLater(offset, () => {}, original.producers.snapshotBelow(offset))
  }

  /** Copies the rest of the original within this call. Returns false if that is too much. */
  appendRest(): boolean {
    const { log, original } = this
    const { logEndOffset } = original
    this.check()
    if (original.logStartOffset === logEndOffset) this.#startAt(logEndOffset)
    for (let size = 0; log.logEndOffset < logEndOffset && size < MAX_REST_SIZE; size += PIECE_SIZE) {
      let read: [number, Uint8Array[]] = [ErrorCode.NONE, []]
      original.readSync(this.nextOffset, PIECE_SIZE, logEndOffset, true, (errorCode, slices) => {
        read = [errorCode, slices]
      })
      this.#appendRead(...read)
    }
    return log.logEndOffset === logEndOffset
  }

  async synced(): Promise<void> {
    const { log } = this
    while (this.#failure === null && log.durableEndOffset < log.logEndOffset) {
      await new Promise<void>((resolve) => {
        this.#waiting.push(resolve)
        log.requestSync()
      })
    }
    this.check()
    // The log keeps completed transactions in memory until its high watermark passes them.
    log.updateHighWatermark(log.durableEndOffset)
  }

  /** Makes the calls that wait, and all later ones, fail. */
  fail(reason: string): void {
    this.#failure ??= new DiskError('failed', this.log.directory, reason)
    this.onDurable()
  }

  check(): void {
    if (this.original.isEnding) this.fail('the log that is copied has been closed')
    if (this.#failure !== null) throw this.#failure
  }

  onWritten(): void {}

  onDurable(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }

  onFailed(error: Error): void {
    this.fail(error.message)
  }

  #startOffsetFor(batches: Uint8Array | undefined): number {
    const { logStartOffset } = this.original
    return Math.min(logStartOffset, (batches && firstOffsetOf(batches)) ?? logStartOffset)
  }

  #startAt(offset: number): void {
    if (this.log.size === 0 && this.log.logEndOffset === offset) return
    this.log.truncateFullyAndStartAt(offset, this.original.producers.snapshotBelow(offset))
  }

  #appendRead(errorCode: number, slices: Uint8Array[]): void {
    try {
      if (errorCode !== ErrorCode.NONE) this.fail(`a read has failed with ${errorName(errorCode)}`)
      this.check()
      for (const slice of slices) this.append(slice)
    } finally {
      releaseAll(slices)
    }
  }
}

/** Works for every magic: a legacy compressed message carries its last offset. Null if it cannot be read. */
export function firstOffsetOf(batches: Uint8Array): number | null {
  const cursor = cursorOver(batches)
  cursor.next()
  return offsetAt(cursor)
}
