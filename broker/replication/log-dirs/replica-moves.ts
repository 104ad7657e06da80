// The moves of partitions between log directories (KIP-113), and the preferred directories of partitions that do not
// exist here yet. A partition has at most one move; a new request replaces the old one. The oldest few moves run, and
// the others wait.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import type { MovedLogs } from './moved-logs.ts'
import { type MovableReplica, type MoveContext, ReplicaMove } from './replica-move.ts'

/** Enough to keep both disks busy. Each running move holds a piece in memory, and delays its log's compaction. */
const MAX_RUNNING = 4
const MAX_PAUSE_MS = 1000
/** The most bytes copied in one step. A throttled move copies at most one second's worth. */
const PIECE_SIZE = 1024 * 1024
/** The limit on preferred directories for partitions that are not here: a client can name any partition. */
const MAX_PREFERRED = 10_000

type OnMoved = (topicId: string, index: number, directoryId: string) => void

export class ReplicaMoves {
  /** Why a partition's last move has failed. The next request for the partition, or its removal, ends the entry. */
  readonly failures = new Map<MovableReplica, string>()
  readonly #host: Host
  readonly #directories: readonly LogDirectory[]
  readonly #context: MoveContext
  readonly #bytesPerSecond: () => number
  /** The bytes copied ahead of the rate limit, and when that was computed. */
  #owed = { size: 0, at: 0 }
  readonly #moves = new Map<MovableReplica, ReplicaMove>()
  readonly #preferred = new Map<string, LogDirectory>()
  #isStopped = false

  constructor(
    host: Host,
    directories: readonly LogDirectory[],
    movedLogs: MovedLogs,
    onMoved: OnMoved,
    bytesPerSecond: () => number,
  ) {
    this.#host = host
    this.#bytesPerSecond = bytesPerSecond
    this.#directories = directories
    this.#context = {
      host,
      pace: this,
      movedLogs,
      swaps: new Semaphore(1),
      onMoved: ({ partition, target }) => onMoved(partition.topicId, partition.index, target.directoryId),
      onEnded: ({ partition }, reason) => {
        this.#moves.delete(partition)
        if (reason !== null) this.failures.set(partition, reason)
        this.#startOldest()
      },
    }
  }

  values(): IterableIterator<ReplicaMove> {
    return this.#moves.values()
  }

  /** Always finite, because Infinity times 0 is NaN. */
  get #rate(): number {
    return Math.min(Number.MAX_SAFE_INTEGER, Math.max(1, this.#bytesPerSecond()))
  }

  /** All moves together copy replica.alter.log.dirs.io.max.bytes.per.second. */
  get pieceSize(): number {
    return Math.min(PIECE_SIZE, this.#rate)
  }

  /** A negative size refunds bytes that were charged but not copied. */
  copied(size: number): void {
    this.#owed = { size: Math.max(0, this.#owedSize() + size), at: this.#host.clock.monotonic() }
  }

  /** How long to wait before more is copied, or before asking again: the rate may have changed by then. 0: copy. */
  get pauseMs(): number {
    return Math.min(MAX_PAUSE_MS, (this.#owedSize() * 1000) / this.#rate)
  }

  #owedSize(): number {
    const passedMs = this.#host.clock.monotonic() - this.#owed.at
    return Math.max(0, this.#owed.size - (passedMs * this.#rate) / 1000)
  }

  /** The preferred directory for a new partition. */
  preferred(topic: string, index: number): LogDirectory | undefined {
    const directory = this.#preferred.get(`${topic}-${index}`)
    return directory?.isOffline ? undefined : directory
  }

  prefer(topic: string, index: number, target: LogDirectory): void {
    if (this.#preferred.size < MAX_PREFERRED) this.#preferred.set(`${topic}-${index}`, target)
  }

  /** Returns an error code. If the log is already in `target`, a move to another directory is cancelled. */
  begin(partition: MovableReplica, target: LogDirectory): number {
    if (this.#moves.get(partition)?.target !== target) partition.pause?.end()
    const source = this.#directories.find(
      (directory) => directory.log(partition.topic, partition.index) === partition.log,
    )
    const log = source?.log(partition.topic, partition.index)
    if (source === undefined || !log || source.isOffline || target.isOffline) return ErrorCode.KAFKA_STORAGE_ERROR
    if (this.#moves.get(partition)?.target === target) return ErrorCode.NONE
    this.cancel(partition)
    if (source === target) return ErrorCode.NONE
    this.#moves.set(partition, new ReplicaMove(this.#context, partition, log, source, target))
    this.#startOldest()
    return ErrorCode.NONE
  }

  #startOldest(): void {
    let count = 0
    for (const move of this.#moves.values()) {
      if (++count > MAX_RUNNING) return
      move.start()
    }
  }

  /** Restarts the moves that were running before the last shutdown. */
  resume(find: (topic: string, index: number) => MovableReplica | undefined): void {
    for (const target of this.#directories) {
      for (const leftover of target.staged.leftovers) {
        const partition = find(leftover.topic, leftover.partition)
        if (partition !== undefined) this.begin(partition, target)
      }
    }
  }

  /** The partition's log is about to be truncated, so its copy restarts afterwards. Throws DiskError. */
  restart(partition: MovableReplica): void {
    const move = this.#moves.get(partition)
    if (move === undefined) return
    if (partition.pause !== null) throw new DiskError('exhausted', partition.log.directory, 'the log is being moved')
    this.cancel(partition, 'the log was truncated; the move restarts')
    this.#host.timers.endOfTurn(() => {
      if (!partition.isClosed && !this.#isStopped && !this.#moves.has(partition)) this.begin(partition, move.target)
    })
  }

  cancel(partition: MovableReplica, reason = 'a later request replaced or cancelled the move'): void {
    partition.pause?.end()
    this.#moves.get(partition)?.cancel(reason)
    this.failures.delete(partition)
  }

  directoryFailed(directory: LogDirectory): void {
    for (const move of [...this.#moves.values()]) {
      if (directory === move.source || directory === move.target) move.cancel(`${directory.path} has failed`)
    }
  }

  stop(): void {
    this.#isStopped = true
    for (const move of [...this.#moves.values()]) move.stop()
  }
}
