// The one way in which a replica's log is replaced: a copy is filled beside it, and swapped in once it is complete and
// fsynced. Any failure before the swap leaves the log as it was. A follower, an elected replica and a repair differ
// only in where they get the batches.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import type { EpochEntry } from '../../../storage/log/epochs/leader-epoch-cache.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { LogPlacement } from '../log-dirs/log-placement.ts'
import type { MovableReplica } from '../log-dirs/replica-move.ts'
import { LogFiller } from './log-filler.ts'

/** A copy needs this much more than its size, for its indexes and for the appends of other logs. */
const SPACE_FACTOR = 1.1
/** A copy that was refused counts as waiting for this long. Each caller tries again sooner. */
const REFUSAL_MS = 30_000
/** For the fsync of a rolled segment. */
const SYNC = { pollMs: 10, limitMs: 5000 }

type CopiedReplica = MovableReplica & { readonly leaderEpoch: number }

export interface LogCopiesOptions {
  readonly host: Host
  readonly placement: LogPlacement
  readonly find: (topicId: string, index: number) => CopiedReplica | undefined
}

/** The copies of a broker. Together they never claim more than the free space of their log directory. */
export class LogCopies {
  readonly #options: LogCopiesOptions
  readonly #running = new Map<LogFiller, LogDirectory>()
  /** How large the last copy of a log had become. A copy that has filled the disk must not do so again and again. */
  readonly #reachedSizes = new WeakMap<Log, number>()
  /** By the directory of the log. */
  readonly #refusedAtMs = new Map<string, number>()
  readonly #swaps = new Semaphore(1)

  constructor(options: LogCopiesOptions) {
    this.#options = options
  }

  get waitingForSpaceCount(): number {
    const nowMs = this.#options.host.clock.monotonic()
    for (const [path, atMs] of this.#refusedAtMs) if (nowMs - atMs > REFUSAL_MS) this.#refusedAtMs.delete(path)
    return this.#refusedAtMs.size
  }

  /** Resolves when the log's closed segments are durable, and a start would know that. Rejects with DiskError. */
  async syncClosedSegments(log: Log): Promise<void> {
    const { host, placement } = this.#options
    const { baseOffset } = log.segments.at(-1)!
    for (let waitedMs = 0; log.recoveryPoint < baseOffset && !log.isEnding; waitedMs += SYNC.pollMs) {
      if (waitedMs >= SYNC.limitMs) throw new DiskError('exhausted', log.directory, 'an fsync has not ended')
      await sleep(host.timers, SYNC.pollMs)
    }
    const error = await placement.requireDirectory(log).persistRecoveryPoint(log)
    if (error !== null) throw error
  }

  /**
   * `swap` or `discard` must follow. If it `keepsSegments`, the copy begins with the log's closed segments where that
   * is possible, and `syncClosedSegments` has to come first. Throws DiskError, also if there is not enough space.
   */
  begin(log: Log, keepsSegments = false): LogFiller {
    const directory = this.#options.placement.requireDirectory(log)
    const nowMs = this.#options.host.clock.monotonic()
    let freeSize = directory.space.reserveOf(directory.path)?.recentFreeSize(nowMs) ?? Number.POSITIVE_INFINITY
    for (const [other, place] of this.#running) {
      if (place === directory) freeSize -= this.#neededSize(other)
    }
    const { staged } = directory
    const known = { replicatedEpoch: this.#partitionOf(log).leaderEpoch }
    const linked = keepsSegments && freeSize > 0 ? staged.openLinked(log, known) : null
    const copy = new LogFiller(linked ?? staged.open(log, known), log)
    const size = this.#neededSize(copy)
    if (freeSize <= size) {
      staged.discard(copy.log)
      this.#refusedAtMs.set(log.directory, nowMs)
      throw new DiskError('full', log.directory, `a copy of the log needs ${size} bytes of free space`)
    }
    this.#refusedAtMs.delete(log.directory)
    this.#running.set(copy, directory)
    return copy
  }

  /**
   * Makes the copy the partition's log. `finish` runs directly before that, and returns the copy's high watermark and
   * leader epochs, or null to put the swap off. Resolves to whether the log is replaced. Rejects with DiskError.
   */
  async swap(copy: LogFiller, finish: () => { highWatermark: number; epochs: readonly EpochEntry[] } | null) {
    const { host, placement } = this.#options
    await copy.synced()
    return await this.#swaps.run(async () => {
      // The fsyncs of a swap block the event loop, so requests are served between two swaps.
      await sleep(host.timers, 1)
      copy.check()
      const finished = finish()
      if (finished === null) return false
      const { log, original } = copy
      const partition = this.#partitionOf(original)
      const { swap } = placement.requireDirectory(original)
      log.updateHighWatermark(finished.highWatermark)
      copy.adoptEpochs(finished.epochs)
      // The copy may be less compacted than the original.
      if (original.cleanedOffset !== null) log.cleanedOffset = log.logStartOffset
      placement.moves.restart(partition)
      const replacement = swap.replace(original, log, { replicatedEpoch: partition.leaderEpoch })
      this.#running.delete(copy)
      partition.replaceLog(replacement)
      return true
    })
  }

  /** Does nothing after the swap. */
  discard(copy: LogFiller): void {
    const directory = this.#running.get(copy)
    if (directory === undefined) return
    this.#running.delete(copy)
    this.#reachedSizes.set(copy.original, copy.log.size)
    copy.fail('the copy has been discarded')
    directory.staged.discard(copy.log)
  }

  stop(): void {
    for (const copy of this.#running.keys()) this.discard(copy)
  }

  /** The bytes that the copy has yet to write, as far as that is known. */
  #neededSize({ log, original }: LogFiller): number {
    const size = Math.max(original.size, this.#reachedSizes.get(original) ?? 0)
    return Math.ceil(SPACE_FACTOR * Math.max(0, size - log.size))
  }

  #partitionOf({ topicId, partition }: Log): CopiedReplica {
    return this.#options.find(topicId!, partition)!
  }
}
