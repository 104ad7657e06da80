// A partition's log moves to another log directory of this broker while it is written to and read (KIP-113):
//
//   old directory  topic-0                                    ──────────────┐ copied as long as it grows
//   new directory  topic-0.<hex>-future  ◀── what is written ◀──────────────┘
//
// Then, in one turn, the rest is copied and the logs are swapped (storage/directory/staged-logs.ts). The controller
// learns of the move only later, so the new log takes records only once the old directory has durably given up its own.
// Compaction is paused meanwhile: a copy that has a record but missed its tombstone would resurrect it. Source:
// ReplicaAlterLogDirsThread, LogManager.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import type { Hold } from '../../../storage/log/holds.ts'
import type { Log } from '../../../storage/log/log.ts'
import { LogFiller } from '../log-filler.ts'
import type { MovedLogs } from './moved-logs.ts'

/** The pause between two chunks, which lets waiting requests run. */
const PAUSE_MS = 1
/** The polling interval when the copy has caught up with what is written. */
const IDLE_MS = 5

/** A partition as a move needs it. */
export interface MovableReplica {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly log: Pick<Log, 'directory' | 'logEndOffset'>
  readonly isClosed: boolean
  hold(hold: Hold): () => void
  replaceLog(log: Log): void
}

/** The rate limit that all moves share. */
export interface CopyPace {
  readonly pieceSize: number
  copied(size: number): void
  /** Milliseconds to wait before asking again. 0: copy now. */
  readonly pauseMs: number
}

export class ReplicaMove {
  readonly partition: MovableReplica
  readonly target: LogDirectory
  readonly source: LogDirectory
  readonly #host: Host
  readonly #release: () => void
  readonly #log: Log
  readonly #future: Log
  readonly #filler: LogFiller
  readonly #pace: CopyPace
  readonly #movedLogs: MovedLogs
  readonly #onEnd: (move: ReplicaMove, reason: string | null) => void
  #isOver = false

  /** `onEnd` receives why the move was abandoned, or null if the log has moved. Throws DiskError. */
  constructor(
    host: Host,
    partition: MovableReplica,
    log: Log,
    source: LogDirectory,
    target: LogDirectory,
    pace: CopyPace,
    movedLogs: MovedLogs,
    onEnd: (move: ReplicaMove, reason: string | null) => void,
  ) {
    this.#host = host
    this.partition = partition
    this.source = source
    this.target = target
    this.#pace = pace
    this.#movedLogs = movedLogs
    this.#onEnd = onEnd
    this.#log = log
    this.#future = target.staged.open(log)
    this.#filler = new LogFiller(this.#future, log)
    // Compaction would remove tombstones and markers that the copy needs.
    this.#release = partition.hold({ reason: 'move', rewriting: 0 })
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
      this.cancel(error.message)
    })
  }

  isOf(directory: LogDirectory): boolean {
    return directory === this.source || directory === this.target
  }

  /** For shutdown. The partial copy stays on disk, which makes the next start restart the move. */
  stop(): void {
    this.#isOver = true
    this.#filler.fail('the broker stops')
    this.#future.abandon()
  }

  /** Deletes the copy. The log stays where it is. */
  cancel(reason: string): void {
    if (!this.#isOver) this.#giveUp(reason)
  }

  async #run(): Promise<void> {
    await sleep(this.#host.timers, PAUSE_MS)
    while (!this.#isOver) {
      // Under a steady load the copy never reaches the present end.
      const endOffset = this.#log.writtenEndOffset
      while (this.#filler.nextOffset < endOffset) await this.#copyPiece()
      if (this.#isOver || this.#finish()) return
      await sleep(this.#host.timers, IDLE_MS)
    }
  }

  async #copyPiece(): Promise<void> {
    while (!this.#isOver && this.#pace.pauseMs > 0) await sleep(this.#host.timers, this.#pace.pauseMs)
    // The chunk is charged before it is read, so that other waiting moves do not all proceed at once.
    const { pieceSize } = this.#pace
    this.#pace.copied(pieceSize)
    const size = await this.#filler.appendPiece(this.#log.writtenEndOffset, pieceSize)
    this.#pace.copied(size - pieceSize)
    await sleep(this.#host.timers, size === 0 ? IDLE_MS : PAUSE_MS)
  }

  /** Completes the move synchronously. False if too much has been appended meanwhile. */
  #finish(): boolean {
    const { partition, source, target } = this
    const log = this.#log
    if (partition.isClosed || log.isOffline) {
      this.cancel('the partition is no longer on this broker')
      return true
    }
    if (!this.#filler.appendRest()) return false
    this.#filler.adoptEpochs(log.integrity.epochs)
    const noteMoved = () =>
      this.#movedLogs.addDurably(partition.topicId, partition.index, log.logEndOffset, source.path)
    // A directory that fails must not discard the copy in the middle of the swap.
    this.#isOver = true
    let moved: Log
    try {
      moved = target.staged.move(source.staged, log, this.#future, noteMoved)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#giveUp(error.message)
      return true
    }
    this.#release()
    partition.replaceLog(moved)
    this.#onEnd(this, null)
    const fields = { topic: partition.topic, partition: partition.index, from: source.path, to: target.path }
    this.#host.logger.info('a log has moved', fields)
    return true
  }

  #giveUp(reason: string): void {
    this.#isOver = true
    this.#release()
    this.#filler.fail(reason)
    this.target.staged.discard(this.#future)
    const { topic, index } = this.partition
    this.#host.logger.warn('a move between log directories has stopped', {
      topic,
      partition: index,
      to: this.target.path,
      reason,
    })
    this.#onEnd(this, reason)
  }
}
