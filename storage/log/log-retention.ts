// Retention on one log, in two halves: between them the new log start offset goes to disk. Were it not there, a crash
// could bring some of the deleted segments back and others not, and a gap past the recovery point is damage.
// Source: UnifiedLog.deleteOldSegments.

import { DiskError } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { syncOfDirectory } from '../durability/sync-files.ts'
import type { StorageEnvironment } from '../environment.ts'
import { parentOf } from '../file-names.ts'
import { isNoSpace } from '../limits/disk-space.ts'
import type { LocalLog } from './local-log.ts'
import type { LogConfig } from './log-config.ts'
import type { PartitionProducers } from './partition-producers.ts'
import { type Expiry, expiredSegments, loadTimes, type RetentionLimit } from './retention.ts'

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

/**
 * Moves the log start offset past what has expired, and returns the limit that moved it, if one did. An active segment
 * that has expired, or that DeleteRecords has emptied, is ended so that it can be deleted. Throws DiskError.
 */
export function* expire(
  log: RetainedLog,
  local: LocalLog,
  environment: StorageEnvironment,
  now: number,
): Coroutine<RetentionLimit | null> {
  const expiry = (): Expiry | null =>
    log.config.cleanupPolicy.includes('delete')
      ? expiredSegments(local.segments, log.config, now, log.highWatermark, local.logEndOffset)
      : null
  const isAllGone = (expired: Expiry | null): boolean =>
    expired?.count === local.segments.length || (log.logStartOffset === local.logEndOffset && !local.isActiveEmpty)
  if (log.config.cleanupPolicy.includes('delete')) yield* loadTimes(local, now)
  if (local.sync.needsNames && isAllGone(expiry())) yield* local.sync.syncNames()
  const expired = expiry()
  if (isAllGone(expired)) rollIfPossible(log, local, environment)
  if (expired === null) return null
  const { baseOffset } = local.segments[Math.min(expired.count, local.segments.length - 1)]!
  if (baseOffset <= log.logStartOffset) return null
  log.moveLogStart(baseOffset)
  return expired.limit
}

/**
 * A segment a step: a topic whose retention is shortened may have ten thousand. `kept` is the log start offset whose
 * checkpoint was written: the log may have moved on meanwhile. Throws DiskError.
 */
export function* deleteExpired(log: RetainedLog, local: LocalLog, kept: number): Coroutine {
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
export function* makeRoom(log: RetainedLog, local: LocalLog, { host }: StorageEnvironment): Coroutine {
  do {
    yield syncOfDirectory(host.disk, local.directory)
    log.producers.deletedBelow(local.segments[0]!.baseOffset)
  } while (local.isOldestDeletable(log.logStartOffset) && local.deleteOldestNow(log.config.fileDeleteDelayMs))
}

/** Where it fails, retention goes as far as it can without a new segment. */
function rollIfPossible(log: RetainedLog, local: LocalLog, { space }: StorageEnvironment): void {
  // Its names are still on their way to the disk, for which a roll would wait in the loop: the next check rolls.
  if (local.sync.needsNames) return
  try {
    space.spendOn(parentOf(local.directory), 'segment', () => rollExpired(log, local))
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    if (local.segments.some((segment) => segment.hasUnwritten)) log.writeFailed(error)
  }
}

/**
 * The indexes of a segment of 1 GiB take 5 MiB, more than the reserve holds. Nobody will read this segment again, and
 * an index without entries is valid, so on a full disk it ends without them. Throws DiskError.
 */
function rollExpired(log: RetainedLog, local: LocalLog): void {
  try {
    log.roll()
  } catch (error) {
    if (!isNoSpace(error) || local.hasUnwritten) throw error
    local.active.indexes.offset.reset()
    local.active.indexes.time.reset()
    log.roll()
  }
}
