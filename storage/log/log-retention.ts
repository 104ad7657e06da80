// Retention on one log, in two halves: between them the new log start offset goes to disk. Were it not there, a crash
// could bring some of the deleted segments back and others not, and a gap past the recovery point is damage.
// Source: UnifiedLog.deleteOldSegments.

import { DiskError } from '../../host/disk.ts'
import type { Steps } from '../../host/slices.ts'
import type { StorageEnvironment } from '../environment.ts'
import { syncOfDirectory } from '../sync-files.ts'
import type { LocalLog } from './local-log.ts'
import type { LogConfig } from './log-config.ts'
import type { PartitionProducers } from './partition-producers.ts'
import { expiredSegmentCount, loadTimes } from './retention.ts'

export interface RetainedLog {
  readonly config: LogConfig
  readonly highWatermark: number
  readonly logStartOffset: number
  readonly producers: PartitionProducers
  /** Throws DiskError. */
  roll(): void
  writeFailed(cause: unknown): void
  moveLogStart(offset: number): void
}

/** The log begins after what has expired. Throws DiskError. */
export function* expire(log: RetainedLog, local: LocalLog, now: number): Steps {
  const expiredCount = (): number =>
    log.config.cleanupPolicy.includes('delete')
      ? expiredSegmentCount(local.segments, log.config, now, log.highWatermark, local.logEndOffset)
      : 0
  if (log.config.cleanupPolicy.includes('delete')) yield* loadTimes(local, now)
  // All of them: the log goes on in a new, empty one.
  if (local.sync.needsNames && expiredCount() === local.segments.length) yield* local.sync.syncNames()
  const count = expiredCount()
  const gone = count === local.segments.length && !rollIfPossible(log, local) ? count - 1 : count
  if (gone > 0) log.moveLogStart(local.segments[gone]!.baseOffset)
}

/**
 * A segment a step: a topic whose retention is shortened may have ten thousand. `kept` is the log start offset whose
 * checkpoint was written: the log may have moved on meanwhile. Throws DiskError.
 */
export function* deleteExpired(log: RetainedLog, local: LocalLog, kept: number): Steps {
  while (local.isOldestDeletable(Math.min(kept, log.logStartOffset))) {
    local.deleteOldest(log.config.fileDeleteDelayMs)
    log.producers.deletedBelow(local.segments[0]!.baseOffset)
    yield
  }
}

/**
 * On a full disk, which takes no checkpoint: each segment is gone for good before its snapshot or the next one goes,
 * and where one cannot go the rest stays. Throws DiskError.
 */
export function* makeRoom(log: RetainedLog, local: LocalLog, { host }: StorageEnvironment): Steps {
  do {
    yield syncOfDirectory(host.disk, local.directory)
    log.producers.deletedBelow(local.segments[0]!.baseOffset)
  } while (local.isOldestDeletable(log.logStartOffset) && local.deleteOldestNow(log.config.fileDeleteDelayMs))
}

/** False: retention goes as far as it can without a new segment, for which a full disk has no room. */
function rollIfPossible(log: RetainedLog, local: LocalLog): boolean {
  // Its names are still on their way to the disk, for which a roll would wait in the loop: the next check rolls.
  if (local.sync.needsNames) return false
  try {
    log.roll()
    return true
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    if (local.segments.some((segment) => segment.hasUnwritten)) log.writeFailed(error)
    return false
  }
}
