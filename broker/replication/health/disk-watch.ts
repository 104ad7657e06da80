// Finds out whether this broker's disks keep it from committing. It judges by the logs' progress and not by single
// calls, so a long background fsync on a busy disk is no fault, while a hung thread pool or journal is one.

import { type Disk, DiskError } from '../../../host/disk.ts'
import { writeFile } from '../../../storage/checkpoint.ts'
import { join, parentOf } from '../../../storage/file-names.ts'
import type { DiskSpace } from '../../../storage/limits/disk-space.ts'
import type { WriteFailure } from '../../../storage/log/append/append-gate.ts'
import type { Fault } from '../../metadata/broker-health.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { ReadableLog } from '../partition.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import type { StallTimer } from './stall-timer.ts'

/** A follower that has something to write retries every second. */
const RETRIED_WITHIN_MS = 2000
const TRIAL_FILE = '.milena-trial-write'
/** A batch of the default maximum size. */
const TRIAL_SIZE = 1024 * 1024

export interface DiskWatchOptions {
  readonly disk: Disk
  /** Counts the fsyncs of all logs. */
  readonly commits: { readonly startedCount: number }
  readonly replicas: Pick<ReplicaManager, 'active' | 'placement'>
  readonly space: DiskSpace
  readonly stalls: StallTimer
}

export class DiskWatch {
  readonly #options: DiskWatchOptions
  readonly #resolved = new WeakSet<WriteFailure>()

  constructor(options: DiskWatchOptions) {
    this.#options = options
  }

  /** Each fault with a text that names the directory or the log. A fault may be listed more than once. */
  *faults(image: MetadataImage, nowMs: number): Generator<readonly [Fault, string]> {
    const { disk, commits, replicas, space, stalls } = this.#options
    const full = space.fullDirectories()
    for (const directory of full) yield ['disk_full', directory]
    const writable = new Map(full.map((directory) => [directory, false]))
    const isWritable = (directory: string) => {
      if (!writable.has(directory)) writable.set(directory, tryWrite(disk, directory))
      return writable.get(directory)!
    }
    for (const partition of replicas.active.list()) {
      const { directory, isOffline, writeFailure } = partition.log
      const waitingAt = positionWaitingForDisk(partition.log, commits)
      const isStalled = waitingAt !== null && stalls.isStalled(partition, waitingAt)
      // On a full disk, an fsync is retried until the log's indexes and leader epochs fit, so the disk is not hung.
      if (isStalled && !full.includes(parentOf(directory))) yield ['disk_hung', directory]
      if (!isOffline && writeFailure === null) continue
      // Nothing is gained by moving other partitions if the broken log has no replica that could take over.
      if (!isReplicated(image, partition)) continue
      if (isOffline) yield ['disk_failing', `${directory} is offline until a restart`]
      else if (this.#isCurrent(writeFailure!, () => isWritable(parentOf(directory)), nowMs)) {
        // A full disk explains the failure.
        if (!full.includes(parentOf(directory))) yield ['disk_failing', writeFailure!.message]
      }
    }
    for (const replica of replicas.placement.unopened) {
      if (!isReplicated(image, replica)) continue
      yield ['disk_failing', `${image.topics.byId(replica.topicId)?.name}-${replica.index} cannot be opened`]
    }
  }

  /**
   * A follower of an unhealthy leader has nothing to write, and an exceeded quota does not show in the free space. So a
   * failure counts until a trial write succeeds, or the leadership would circle among replicas that all fail.
   */
  #isCurrent(failure: WriteFailure, isWritable: () => boolean, nowMs: number): boolean {
    if (this.#resolved.has(failure)) return false
    if (nowMs - failure.atMs < RETRIED_WITHIN_MS || !isWritable()) return true
    this.#resolved.add(failure)
    return false
  }
}

function tryWrite(disk: Disk, directory: string): boolean {
  const path = join(directory, TRIAL_FILE)
  try {
    try {
      writeFile(disk, path, new Uint8Array(TRIAL_SIZE))
    } finally {
      disk.remove(path)
    }
    return true
  } catch (error) {
    if (error instanceof DiskError) return false
    throw error
  }
}

/** The position that has to move when the disk makes progress; null if the log does not wait for the disk. */
function positionWaitingForDisk(log: ReadableLog, { startedCount }: DiskWatchOptions['commits']): number | null {
  // On a busy disk the queue is long, but it moves. The result is negative so that it equals no offset.
  if (log.isSyncQueued) return -1 - startedCount
  if (log.isSyncing) return log.durableEndOffset
  return log.writtenEndOffset < log.logEndOffset ? log.writtenEndOffset : null
}

function isReplicated({ topics }: MetadataImage, { topicId, index }: { topicId: string; index: number }): boolean {
  return (topics.byId(topicId)?.partitions[index]?.replicas.length ?? 0) > 1
}
