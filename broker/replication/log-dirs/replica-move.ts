// A partition's log moves to another log directory of this broker while it is written to and read (KIP-113):
//
//   old directory  topic-0                                    ──────────────┐ copied as long as it grows
//   new directory  topic-0.<hex>-future  ◀── what is written ◀──────────────┘
//
// Then appends pause, the rest is copied, and a note in the old directory decides the move (moved-logs.ts). From there
// it only goes forward, if need be at the next start (storage/directory/log-swap.ts). The controller learns of it
// afterwards. Compaction waits meanwhile: a copy that has a record but missed its tombstone would resurrect it.
// Source: ReplicaAlterLogDirsThread, LogManager.

import { asDiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { BackgroundRun } from '../../../host/scheduling/background-run.ts'
import { type Coroutine, TimeBudget } from '../../../host/scheduling/coroutines.ts'
import type { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { isDiskFailure } from '../../../storage/limits/disk-space.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { Hold } from '../../../storage/log/removal/holds.ts'
import { LogFiller } from '../repair/log-filler.ts'
import type { MovedLogs } from './moved-logs.ts'

/** The pause between two chunks, which lets waiting requests run. */
const PAUSE_MS = 1
/** The polling interval when the copy has caught up with what is written. */
const IDLE_MS = 5

/** Nothing may be appended to a log while the fsyncs of its swap are in the thread pool. */
export interface AppendPause {
  readonly ended: Promise<void>
  /** For an append that cannot wait: completes the swap on the event loop. */
  end(): void
}

/** A partition as a move needs it. */
export interface MovableReplica {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly log: Pick<Log, 'directory' | 'logEndOffset'>
  readonly isClosed: boolean
  pause: AppendPause | null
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

/** What all moves of a broker share. */
export interface MoveContext {
  readonly host: Host
  readonly pace: CopyPace
  readonly movedLogs: MovedLogs
  /** Admits one swap at a time. */
  readonly swaps: Semaphore
  /** The log lies in the target from now on, even if that directory has failed. */
  onMoved(move: ReplicaMove): void
  /** `reason`: why the move has failed, or null. */
  onEnded(move: ReplicaMove, reason: string | null): void
}

export class ReplicaMove {
  readonly partition: MovableReplica
  readonly target: LogDirectory
  readonly source: LogDirectory
  readonly #context: MoveContext
  readonly #budget: TimeBudget
  readonly #log: Log
  readonly #path: string
  /** null while the move waits for others. */
  #filler: LogFiller | null = null
  #release: (() => void) | null = null
  #isStarted = false
  #isOver = false

  constructor(context: MoveContext, partition: MovableReplica, log: Log, source: LogDirectory, target: LogDirectory) {
    this.#context = context
    this.partition = partition
    this.source = source
    this.target = target
    this.#log = log
    this.#path = target.staged.pathFor(log)
    this.#budget = new TimeBudget(context.host, 'background', 'moving logs')
    // The folder makes the next start resume a move that is still waiting.
    this.#schedule(() => context.host.disk.makeDirectory(this.#path))
  }

  /** How far the copy is behind, in offsets. */
  get offsetLag(): number {
    return Math.max(0, this.#log.logEndOffset - (this.#filler?.log.logEndOffset ?? 0))
  }

  get size(): number {
    return this.#filler?.log.size ?? 0
  }

  /** Begins to copy, unless it has. */
  start(): void {
    if (!this.#isStarted) this.#schedule(() => this.#run())
    this.#isStarted = true
  }

  /** For shutdown. The partial copy stays on disk, which makes the next start restart the move. */
  stop(): void {
    this.partition.pause?.end()
    this.#isOver = true
    this.#filler?.fail('the broker stops')
    this.#filler?.log.abandon()
  }

  /** Deletes the copy, and the log stays where it is. A move whose swap has begun ends by itself instead. */
  cancel(reason: string): void {
    if (!this.#isOver && this.partition.pause === null) this.#end(reason)
  }

  #schedule(step: () => void | Promise<void>): void {
    void this.#budget
      .next()
      .then(() => (this.#isOver ? undefined : step()))
      .catch((error: unknown) => this.cancel(asDiskError(error).message))
  }

  async #run(): Promise<void> {
    const { host, swaps } = this.#context
    const log = this.#log
    const filler = new LogFiller(this.target.staged.open(log, {}, this.#path), log)
    this.#filler = filler
    // Compaction would remove tombstones and markers that the copy needs.
    this.#release = this.partition.hold({ reason: 'move', rewriting: 0 })
    while (!this.#isOver) {
      // Under a steady load the copy never reaches the present end.
      const endOffset = log.writtenEndOffset
      while (filler.nextOffset < endOffset) await this.#copyPiece(filler)
      if (log.logStartOffset === log.logEndOffset) await filler.skipDeleted()
      await swaps.run(() => this.#swap(filler))
      if (!this.#isOver) await sleep(host.timers, IDLE_MS)
    }
  }

  async #copyPiece(filler: LogFiller): Promise<void> {
    const { host, pace } = this.#context
    while (!this.#isOver && pace.pauseMs > 0) await sleep(host.timers, pace.pauseMs)
    // The chunk is charged before it is read, so that other waiting moves do not all proceed at once.
    const { pieceSize } = pace
    pace.copied(pieceSize)
    const size = await filler.appendPiece(this.#log.writtenEndOffset, pieceSize)
    pace.copied(size - pieceSize)
    await sleep(host.timers, size === 0 ? IDLE_MS : PAUSE_MS)
  }

  /** Leaves the move running if too much has been appended meanwhile. */
  async #swap(filler: LogFiller): Promise<void> {
    const { partition } = this
    await this.#budget.next()
    this.#log.finishTruncation()
    if (partition.isClosed) this.cancel('the partition is no longer on this broker')
    if (this.#isOver || !filler.appendRest()) return
    filler.adoptEpochs(this.#log.integrity.epochs)
    let resume = (): void => {}
    const ended = new Promise<void>((resolve) => {
      resume = resolve
    })
    const onEnded = (error: unknown): void => {
      partition.pause = null
      resume()
      this.#end(error === null ? null : asDiskError(error).message)
    }
    const run = new BackgroundRun(this.#swapping(filler.log), onEnded, (error) => this.#onLateError(error))
    partition.pause = { ended, end: () => run.finish() }
    run.start()
    await ended
  }

  *#swapping(copy: Log): Coroutine {
    const { partition, source, target } = this
    const { movedLogs } = this.#context
    const note = movedLogs.noteOf(copy, source, target)
    partition.replaceLog(yield* target.swap.moving(source.swap, this.#log, copy, note))
    movedLogs.settle(partition.topicId, partition.index)
  }

  /** The swap has repeated this fsync on the event loop, and may have relied on it. */
  #onLateError(error: Error): void {
    if (!isDiskFailure(error)) return
    for (const one of [this.source, this.target]) if (`${error.path}/`.startsWith(`${one.path}/`)) one.goOffline(error)
  }

  #end(reason: string | null): void {
    const { host, movedLogs, onMoved, onEnded } = this.#context
    const { partition, source, target } = this
    const { topic, topicId, index } = partition
    const fields = { topic, partition: index, from: source.path, to: target.path }
    const isDecided = reason === null || movedLogs.isDecided(topicId, index)
    this.#isOver = true
    this.#release?.()
    if (reason === null) host.logger.info('a log has moved', fields)
    else host.logger.warn('a move between log directories has stopped', { ...fields, reason })
    if (!isDecided) {
      this.#filler?.fail(reason)
      if (this.#filler === null) target.staged.remove(this.#path)
      else target.staged.discard(this.#filler.log)
    } else if (!source.isOffline) onMoved(this)
    onEnded(this, reason)
  }
}
