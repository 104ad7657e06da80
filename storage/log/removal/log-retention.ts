// Retention on one log, in two phases. Between them the new log start offset is checkpointed: without that, a crash
// could bring back some deleted segments but not others, and a gap past the recovery point counts as damage.
// Source: UnifiedLog.deleteOldSegments.

import { DiskError } from '../../../host/disk.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { syncOfDirectory } from '../../durability/sync-files.ts'
import { parentOf } from '../../file-names.ts'
import { isNoSpace } from '../../limits/disk-space.ts'
import { roll } from '../append/log-append.ts'
import type { LogConfig } from '../log-config.ts'
import type { LogState } from '../log-state.ts'
import { markStart } from '../recovery/missing-start.ts'
import { heldFrom, holdsOf } from './holds.ts'
import { type Expiry, expiredSegments, type Limits, loadTimes, localTime, type RetentionLimit } from './retention.ts'

/**
 * Moves the log start offset past the expired segments, and returns the limit that moved it, if one did. An active
 * segment that has expired, or that lies wholly below the log start offset, is rolled so that it can be deleted.
 * Throws DiskError.
 */
export function* expire(log: LogState, now: number): Coroutine<RetentionLimit | null> {
  const { local, range } = log
  const place = { topic: log.topic, partition: local.partition, directory: local.directory }
  // Asked again after every wait, in which the replica may have lost its leadership.
  const deletes = (): boolean => log.config.cleanupPolicy.includes('delete')
  const applies = (): boolean => (deletes() || log.config.isTiered) && log.environment.appliesRetention(place)
  const expiry = (limits = localLimits(log.config)): Expiry | null =>
    applies() ? expiredSegments(local.segments, limits, now, range.highWatermark, local.logEndOffset) : null
  const endOf = ({ count }: Expiry): number => local.segments[Math.min(count, local.segments.length - 1)]!.baseOffset
  const isAllGone = (expired: Expiry | null): boolean =>
    expired?.count === local.segments.length || (range.logStartOffset === local.logEndOffset && !local.isActiveEmpty)
  if (applies()) yield* loadTimes(local, now, localLimits(log.config))
  if (local.sync.needsDirectorySync && isAllGone(expiry())) yield* local.sync.syncDirectoryEntries()
  if (isAllGone(expiry())) yield* readingLastPages(log)
  const expired = expiry()
  if (isAllGone(expired)) rollIfPossible(log)
  if (expired === null) return log.environment.appliesRetention(place) ? null : 'leader'
  const { remote } = log.listener
  if (remote && deletes()) remote.onExpired(endOf(expiry(log.config)!))
  const baseOffset = Math.min(endOf(expired), youngOffset(log, now), heldOffset(log))
  if (baseOffset <= range.logStartOffset) return null
  log.advanceLogStart(baseOffset)
  return expired.limit
}

/** A roll appends to the index files on the event loop. */
function* readingLastPages({ local: { active }, environment }: LogState): Coroutine {
  if (!active.needsRead(environment.host.clock.monotonic(), true)) return
  yield { inLoop() {}, inPool: (done) => active.readLastPages(true, () => done(null)) }
}

function localLimits(config: LogConfig): Limits {
  const { isTiered, localRetentionMs: retentionMs, localRetentionBytes: retentionBytes, minRetentionMs } = config
  return isTiered ? { retentionMs, retentionBytes, minRetentionMs, timeOf: localTime } : config
}

/** The start of the first segment that a hold keeps on this disk. */
function heldOffset(log: LogState): number {
  const holds = holdsOf(log)
  const kept = log.config.isTiered ? Number.POSITIVE_INFINITY : heldFrom(holds, 'retention')
  const offset = Math.min(kept, heldFrom(holds, 'eviction'))
  return log.local.segments.findLast(({ baseOffset }) => baseOffset <= offset)?.baseOffset ?? 0
}

/** The start of the first segment of a tiered log that has to stay on disk for its age, whatever the log's size. */
function youngOffset({ config: { isTiered, minRetentionMs }, local }: LogState, now: number): number {
  if (!isTiered || minRetentionMs === 0) return Number.POSITIVE_INFINITY
  const young = local.segments.find((segment) => segment.size > 0 && now - localTime(segment) <= minRetentionMs)
  return young?.baseOffset ?? Number.POSITIVE_INFINITY
}

/**
 * Deletes one segment per step: a topic whose retention is shortened may have ten thousand. `checkpointedStart` is the
 * log start offset on disk, which the log may have passed meanwhile. Throws DiskError.
 */
export function* deleteExpired(log: LogState, checkpointedStart: number): Coroutine {
  const { local, range } = log
  const neededOffset = () => heldFrom(holdsOf(log), 'files')
  while (local.isOldestDeletable(Math.min(checkpointedStart, range.logStartOffset, neededOffset()))) {
    local.deleteOldest(log.config.fileDeleteDelayMs)
    log.producers.deletedBelow(local.segments[0]!.baseOffset)
    yield
  }
}

/**
 * For a full disk, which has no room for the checkpoint. Each segment is deleted durably before its snapshot or the
 * next segment is, and deletion stops at the first segment that is in use. Throws DiskError.
 */
export function* deleteWithoutCheckpoint(log: LogState): Coroutine {
  const { local } = log
  const { logStartOffset } = log.range
  if (!local.isOldestDeletable(logStartOffset)) return
  markStart(log.environment, local.segments[0]!, logStartOffset)
  do {
    yield syncOfDirectory(log.environment.host.disk, local.directory)
    log.producers.deletedBelow(local.segments[0]!.baseOffset)
  } while (local.isOldestDeletable(logStartOffset) && local.deleteOldestNow(log.config.fileDeleteDelayMs))
}

/** If the roll fails, retention deletes what it can without a new segment. */
function rollIfPossible(log: LogState): void {
  const { local } = log
  // A roll would block the event loop on the pending directory fsync. The next retention check rolls instead.
  if (local.sync.needsDirectorySync) return
  try {
    log.environment.space.spendOn(parentOf(local.directory), 'segment', () => rollExpired(log))
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    if (local.segments.some((segment) => segment.hasUnwritten)) log.writeFailed(error)
  }
}

/**
 * The indexes of a segment of 1 GiB take 5 MiB, more than the reserve holds. Nobody will read this segment again, and
 * an index without entries is valid, so on a full disk it is rolled without them. Throws DiskError.
 */
function rollExpired(log: LogState): void {
  const { local } = log
  try {
    roll(log)
  } catch (error) {
    if (!isNoSpace(error) || local.hasUnwritten) throw error
    local.active.indexes.offset.reset()
    local.active.indexes.time.reset()
    roll(log)
  }
}
