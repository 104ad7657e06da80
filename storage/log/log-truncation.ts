// Removing records from a log on request: from its end (a follower that has diverged), or from its start
// (DeleteRecords). Source: UnifiedLog.truncateTo, truncateFullyAndStartAt, maybeIncrementLogStartOffset.
//
//   lower recovery point ──▶ cancel journal entries ──▶ remove later segments ──▶ shorten the last ──▶ write the epochs
//
// Each step is durable before the next begins, and nothing is appended until the last has ended. Between two steps the
// log is consistent and can be read. The steps throw DiskError; a BackgroundRun runs them without blocking.

import { DiskError } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { syncOfDirectory } from '../durability/sync-files.ts'
import { parentOf } from '../file-names.ts'
import { isDiskFailure } from '../limits/disk-space.ts'
import type { LocalLog } from './local-log.ts'
import type { LogState } from './log-state.ts'
import { markStart } from './missing-start.ts'
import { marked } from './truncation-mark.ts'

/** `beforeRemoval` is called whenever records are about to be removed. */
export function* truncatingTo(log: LogState, wantedOffset: number, beforeRemoval: () => void = () => {}): Coroutine {
  const { local } = log
  const offset = Math.max(wantedOffset, 0)
  if (offset >= local.logEndOffset || log.isOffline) return
  log.gate.finishRollback()
  log.writeNow()
  // An fsync between the steps must not hand bytes that are about to be truncated to the thread pool.
  local.active.output.keepOutOfPool()
  yield* endOfDeferredWrites(local)
  local.checkNotWriting()
  yield* truncating(log, offset, shortening(log, offset, beforeRemoval))
}

/** A busy log on a healthy disk often has such a write in flight, so only a caller that cannot wait is refused. */
function* endOfDeferredWrites(local: LocalLog): Coroutine {
  for (const { output } of local.segments) {
    const { writer } = output
    if (!writer?.isWriting) continue
    yield { inLoop: () => local.checkNotWriting(), inPool: (done) => writer.afterWrite(() => done(null)) }
  }
}

/** `producers`: a snapshot of the producers that wrote below `offset`. */
export function* restartingAt(
  log: LogState,
  offset: number,
  beforeRemoval = (): void => {},
  producers?: Uint8Array,
): Coroutine {
  yield* truncating(log, 0, restarting(log, offset, beforeRemoval, producers))
}

function* truncating(log: LogState, fromOffset: number, removal: Coroutine): Coroutine {
  const { local } = log
  const former = { logStartOffset: log.range.logStartOffset, cleanedOffset: log.cleanedOffset }
  if (fromOffset < local.swapEndOffset) throw new DiskError('exhausted', local.directory, 'a segment is being replaced')
  local.sync.truncatingFrom = fromOffset
  try {
    // A checkpoint beyond the log's end would make the next start report lost records.
    yield* lowerRecoveryPoint(log)
    if (fromOffset < log.range.highWatermark && log.directoryListener) yield log.directoryListener.lowerHighWatermark()
    yield* local.sync.cancelJournalEntries(fromOffset)
    yield* marked(log.environment.host.disk, local.directory, removal)
  } catch (error) {
    // The log stays online after such an error, and may have lost its records already.
    if (error instanceof DiskError && !isDiskFailure(error)) yield* lowerCheckpoints(log, former)
    throw error
  } finally {
    local.sync.truncatingFrom = Number.POSITIVE_INFINITY
  }
  // The log ends below `fromOffset` if that was inside a batch or a damaged range.
  yield* lowerRecoveryPoint(log)
  yield* lowerCheckpoints(log, former)
  yield* log.epochs.flush(local.logEndOffset)
}

/** Checkpoints the offsets that a truncation has lowered, before any record is appended below their former values. */
function* lowerCheckpoints(log: LogState, former: { logStartOffset: number; cleanedOffset: number | null }): Coroutine {
  const { directoryListener } = log
  if (!directoryListener) return
  // After a restart, the former log start offset would hide the new records below it.
  if (log.range.logStartOffset < former.logStartOffset) yield directoryListener.lowerLogStart()
  // After a restart the cleaner would take the new records for compacted, and remove a tombstone but not its record.
  if (log.cleanedOffset !== former.cleanedOffset) yield directoryListener.lowerCleanedOffset()
}

function* lowerRecoveryPoint({ directoryListener, topic, local }: LogState): Coroutine {
  const write = directoryListener?.lowerRecoveryPoint(topic, local.partition, local.sync.recoveryPoint)
  if (write) yield write
}

function* shortening(log: LogState, offset: number, beforeRemoval: () => void): Coroutine {
  const { local, environment } = log
  if (local.segments[0]!.baseOffset > offset) return yield* restarting(log, offset, beforeRemoval)
  if (local.active.baseOffset > offset) {
    removeRecords(log, beforeRemoval, () => local.removeSegmentsAbove(offset))
    yield syncOfDirectory(environment.host.disk, local.directory)
  }
  const { active } = local
  if (log.setAside) yield* log.setAside.unlinking(log.topicId, log.partition, active)
  removeRecords(log, beforeRemoval, () => local.truncateActive(offset))
  yield* active.syncFile()
}

function* restarting(log: LogState, offset: number, beforeRemoval: () => void, producers?: Uint8Array): Coroutine {
  const { local, environment } = log
  const isNew = !local.hasDirectory
  if (!isNew && offset > local.segments[0]!.baseOffset && local.size > 0) {
    // Without a durable mark, a start would take the segments that are gone for lost.
    local.sync.releaseFiles()
    markStart(environment, local.segments[0]!, offset)
    yield syncOfDirectory(environment.host.disk, local.directory)
  }
  removeRecords(log, beforeRemoval, () => {
    local.startAnewAt(offset)
    log.range.restartAt(offset)
  })
  if (producers !== undefined && producers.length > 0) yield* log.producers.adopting(producers)
  // The journal cannot tell where a log starts, so the name of the first segment must be durable.
  yield syncOfDirectory(environment.host.disk, local.directory)
  if (isNew) yield syncOfDirectory(environment.host.disk, parentOf(local.directory))
}

/** Brings what is derived from the records into line with them, even if `remove` fails halfway. */
function removeRecords(log: LogState, beforeRemoval: () => void, remove: () => void): void {
  beforeRemoval()
  log.truncationCount++
  log.listener.onChanged?.()
  try {
    remove()
  } finally {
    log.range.truncated()
    // The records that replace the removed ones may not be compacted.
    if (log.cleanedOffset !== null) log.cleanedOffset = Math.min(log.cleanedOffset, log.local.logEndOffset)
    log.producers.truncated(log.range.highWatermark)
  }
}

export function deleteRecordsBefore(log: LogState, offset: number): void {
  const { range, directoryListener } = log
  if (offset > range.highWatermark) {
    throw new Error(`assertion: records up to ${offset} are deleted above high watermark ${range.highWatermark}`)
  }
  if (offset > range.logStartOffset) directoryListener?.onRecordsDeleted()
  log.advanceLogStart(offset)
}
