// A partition's log moves to another log directory of this broker while it is written to and read (KIP-113):
//
//   old directory  topic-0                                    ──────────────┐ copied as long as it grows
//   new directory  topic-0.<hex>-future  ◀── what is written ◀──────────────┘
//   then, in one turn: the rest is copied and synced │ -future becomes topic-0 │ the old one becomes …-delete
//
// The renames happen in this order, each followed by a directory fsync: a crash leaves one or two complete logs, never
// none. The final step takes two fsyncs, or four after DeleteRecords, and until then only the old log counts.
// Compaction is paused meanwhile: a copy that has a record but missed its tombstone would resurrect it. Source:
// ReplicaAlterLogDirsThread, LogManager.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { releaseAll } from '../../../host/memory/slab.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { offsetAt } from '../../../storage/log/append-assign.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { LogListener } from '../../../storage/log/log-options.ts'
import { STALE_READ } from '../../../storage/log/log-reader.ts'

/** The most that the final step may copy, and the size of each of its reads. */
const MAX_REST_SIZE = 4 * 1024 * 1024
const REST_PIECE_SIZE = 1024 * 1024
/** The pause between two chunks, which lets waiting requests run. */
const PAUSE_MS = 1
/** The polling interval when the copy has caught up with what is written. */
const IDLE_MS = 5

/** A partition as a move needs it. */
export interface MovableReplica {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly log: Pick<Log, 'directory'>
  readonly isClosed: boolean
  replaceLog(log: Log): void
}

/** The rate limit that all moves share. */
export interface CopyPace {
  readonly pieceSize: number
  copied(size: number): void
  /** Milliseconds to wait before asking again. 0: copy now. */
  readonly pauseMs: number
}

export class ReplicaMove implements LogListener {
  readonly partition: MovableReplica
  readonly target: LogDirectory
  readonly #source: LogDirectory
  readonly #host: Host
  readonly #log: Log
  readonly #future: Log
  readonly #pace: CopyPace
  readonly #onEnd: (move: ReplicaMove, isMoved: boolean) => void
  #isOver = false
  /** Resumes the copy once its last append is durable. */
  #waiting: (() => void) | null = null

  /** `onEnd` receives whether the log has moved or the move was abandoned. Throws DiskError. */
  constructor(
    host: Host,
    partition: MovableReplica,
    log: Log,
    source: LogDirectory,
    target: LogDirectory,
    pace: CopyPace,
    onEnd: (move: ReplicaMove, isMoved: boolean) => void,
  ) {
    this.#host = host
    this.partition = partition
    this.#source = source
    this.target = target
    this.#pace = pace
    this.#onEnd = onEnd
    this.#log = log
    const { topic, topicId, index } = partition
    this.#future = target.futures.open(topic, topicId, index, log.config)
    this.#future.listener = this
    log.isCopied = true
  }

  /** How far the copy is behind, in offsets. */
  get offsetLag(): number {
    return Math.max(0, this.#log.logEndOffset - this.#future.logEndOffset)
  }

  get size(): number {
    return this.#future.size
  }

  start(): void {
    this.#run().catch((error: unknown) => {
      if (!(error instanceof DiskError)) throw error
      this.#giveUp(error.message)
    })
  }

  isOf(directory: LogDirectory): boolean {
    return directory === this.#source || directory === this.target
  }

  /** For shutdown. The partial copy stays on disk, which makes the next start restart the move. */
  stop(): void {
    this.#isOver = true
    this.#future.abandon()
  }

  /** Deletes the copy. The log stays where it is. */
  cancel(reason: string): void {
    if (!this.#isOver) this.#giveUp(reason)
  }

  onWritten(): void {}

  onDurable(): void {
    this.#waiting?.()
    this.#waiting = null
  }

  onFailed(error: Error): void {
    this.cancel(error.message)
    this.onDurable()
  }

  async #run(): Promise<void> {
    await this.#begin()
    while (!this.#isOver) {
      const log = this.#log
      if (this.#future.logEndOffset < log.writtenEndOffset) await this.#copyPiece()
      else if (this.#finish()) return
      else await this.#pause(IDLE_MS)
    }
  }

  /** Starts the copy at the first batch, which may hold records below the log start offset. */
  async #begin(): Promise<void> {
    const log = this.#log
    const { logStartOffset, writtenEndOffset } = log
    let first = writtenEndOffset
    let failure: string | null = null
    let isOvertaken = false
    if (logStartOffset < writtenEndOffset) {
      await new Promise<void>((resolve) => {
        log.readStored(logStartOffset, 0, writtenEndOffset, true, (errorCode, slices, _size, nextOffset) => {
          const found = slices.length === 0 ? null : firstOffset(slices[0]!)
          isOvertaken = nextOffset === STALE_READ
          if (found !== null) first = found
          else failure = `cannot find the first batch: error ${errorCode}`
          releaseAll(slices)
          resolve()
        })
      })
    }
    if (isOvertaken) {
      await this.#pause(IDLE_MS)
      return this.#isOver ? undefined : await this.#begin()
    }
    if (failure !== null) this.cancel(failure)
    // Also at offset 0: a log that was never written has no directory, and the copy needs one to rename.
    if (!this.#isOver) this.#future.truncateFullyAndStartAt(first, log.producers.snapshotBelow(first))
  }

  async #copyPiece(): Promise<void> {
    while (!this.#isOver && this.#pace.pauseMs > 0) await this.#pause(this.#pace.pauseMs)
    const log = this.#log
    const from = Math.max(this.#future.logEndOffset, log.logStartOffset)
    // Everything that remained to be copied has been deleted.
    if (from >= log.writtenEndOffset) return await this.#begin()
    let failure: string | null = null
    let copiedSize = 0
    // The chunk is charged before it is read, so that other waiting moves do not all proceed at once.
    const { pieceSize } = this.#pace
    this.#pace.copied(pieceSize)
    await new Promise<void>((resolve) => {
      log.readStored(from, pieceSize, log.writtenEndOffset, true, (errorCode, slices, size) => {
        if (errorCode !== ErrorCode.NONE) failure = `the read failed with error ${errorCode}`
        else failure = this.#append(slices)
        copiedSize = size
        releaseAll(slices)
        resolve()
      })
    })
    this.#pace.copied(copiedSize - pieceSize)
    if (failure !== null) return this.cancel(failure)
    if (copiedSize === 0) return await this.#pause(IDLE_MS)
    await this.#synced()
    // The log keeps completed transactions in memory until the high watermark passes them.
    if (!this.#isOver) this.#future.updateHighWatermark(this.#future.durableEndOffset)
    await this.#pause(PAUSE_MS)
  }

  /** Returns why the append failed, or null once the copy has retained the batches. */
  #append(slices: readonly Uint8Array[]): string | null {
    for (const slice of slices) {
      if (this.#isOver) return null
      const { errorCode, errorMessage } = this.#future.appendAsFollower(slice)
      if (errorCode !== ErrorCode.NONE) return errorMessage ?? `the append failed with error ${errorCode}`
    }
    return null
  }

  #synced(): Promise<void> {
    const future = this.#future
    if (this.#isOver || future.durableEndOffset >= future.logEndOffset) return Promise.resolve()
    return new Promise((resolve) => {
      this.#waiting = resolve
      future.requestSync()
    })
  }

  /** Completes the move synchronously. False if too much has been appended meanwhile. */
  #finish(): boolean {
    const { partition, target } = this
    const log = this.#log
    if (partition.isClosed || log.isOffline) {
      this.cancel('the partition is no longer on this broker')
      return true
    }
    if (!this.#copyRest(log)) return false
    if (!target.takeOverListEntries(log, this.#source)) {
      this.#giveUp('the list of incomplete logs cannot be written')
      return true
    }
    const { logStartOffset, highWatermark, cleanedOffset, logEndOffset } = log
    // The topic's settings may have changed since the copy began.
    this.#future.config = log.config
    // The move cannot be resumed past this point. A failure leaves the old log intact until it is renamed.
    this.#future.close()
    const known = { logStartOffset, highWatermark, cleanedOffset, recoveryPoint: logEndOffset }
    const moved = target.adopt(this.#future, known)
    this.#isOver = true
    this.#source.deleteLog(log)
    this.#source.syncDeletions()
    this.#source.cancelJournalEntries(log)
    partition.replaceLog(moved)
    const from = this.#source.path
    this.#host.logger.info('a log has moved', {
      topic: partition.topic,
      partition: partition.index,
      from,
      to: target.path,
    })
    this.#onEnd(this, true)
    return true
  }

  #copyRest(log: Log): boolean {
    let size = 0
    while (this.#future.logEndOffset < log.logEndOffset && size <= MAX_REST_SIZE) {
      const before = this.#future.logEndOffset
      log.readSync(
        Math.max(before, log.logStartOffset),
        REST_PIECE_SIZE,
        log.logEndOffset,
        true,
        (_errorCode, slices, read) => {
          size += read
          const failure = this.#append(slices)
          releaseAll(slices)
          if (failure !== null) this.cancel(failure)
        },
      )
      if (this.#isOver || this.#future.logEndOffset === before) return false
    }
    return this.#future.logEndOffset === log.logEndOffset
  }

  #giveUp(reason: string): void {
    this.#isOver = true
    this.#log.isCopied = false
    this.target.futures.forget(this.#future, true)
    const { topic, index } = this.partition
    this.#host.logger.warn('a move between log directories has stopped', {
      topic,
      partition: index,
      to: this.target.path,
      reason,
    })
    this.#onEnd(this, false)
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#host.timers.after(delayMs, resolve)
    })
  }
}

/** Works for every magic: a legacy compressed message carries its last offset. Null if it cannot be read. */
function firstOffset(bytes: Uint8Array): number | null {
  const cursor = new BatchCursor()
  cursor.reset(bytes, viewOf(bytes), 0, bytes.length)
  cursor.next()
  return offsetAt(cursor)
}
