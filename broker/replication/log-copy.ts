// The one way in which a replica's log is replaced: a copy is filled beside it, and swapped in once it is complete and
// fsynced. Any failure before the swap leaves the log as it was. A follower, an elected replica and a repair differ
// only in where they get the batches.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { Semaphore } from '../../host/scheduling/semaphore.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { EpochEntry } from '../../storage/log/leader-epoch-cache.ts'
import type { Log } from '../../storage/log/log.ts'
import type { LogPlacement } from './log-dirs/log-placement.ts'
import type { MovableReplica } from './log-dirs/replica-move.ts'
import { LogFiller } from './log-filler.ts'

/** A copy needs this much more than its size, for its indexes and for the appends of other logs. */
const SPACE_FACTOR = 1.1
/** A copy that was refused counts as waiting for this long. Each caller tries again sooner. */
const REFUSAL_MS = 30_000

/** One replica may still hold a record while the other has removed both that record and its tombstone. */
export const MIXED_COPY = 'a compacted log is put together from two damaged replicas: deleted keys may return'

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

  /** `swap` or `discard` must follow. Throws DiskError, also if there is not enough space. */
  begin(log: Log): LogFiller {
    const directory = this.#options.placement.requireDirectory(log)
    const nowMs = this.#options.host.clock.monotonic()
    let freeSize = directory.space.reserveOf(directory.path)?.recentFreeSize(nowMs) ?? Number.POSITIVE_INFINITY
    for (const [other, place] of this.#running) {
      if (place === directory) freeSize -= Math.max(0, this.#neededSize(other.original) - other.log.size)
    }
    if (freeSize <= this.#neededSize(log)) {
      this.#refusedAtMs.set(log.directory, nowMs)
      throw new DiskError('full', log.directory, `a copy of the log needs ${this.#neededSize(log)} bytes of free space`)
    }
    this.#refusedAtMs.delete(log.directory)
    const copy = new LogFiller(directory.staged.open(log, this.#partitionOf(log).leaderEpoch), log)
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
      const directory = placement.requireDirectory(original)
      log.updateHighWatermark(finished.highWatermark)
      log.integrity.adoptEpochs(finished.epochs)
      // The copy may be less compacted than the original.
      if (original.cleanedOffset !== null) log.cleanedOffset = log.logStartOffset
      placement.moves.restart(partition)
      const replacement = directory.staged.swap(original, log, partition.leaderEpoch)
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

  #neededSize(log: Log): number {
    return Math.ceil(SPACE_FACTOR * Math.max(log.size, this.#reachedSizes.get(log) ?? 0))
  }

  #partitionOf({ topicId, partition }: Log): CopiedReplica {
    return this.#options.find(topicId!, partition)!
  }
}
