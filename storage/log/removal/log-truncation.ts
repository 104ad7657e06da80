// Removing records from a log on request: from its end (a follower that has diverged), or from its start
// (DeleteRecords). Source: UnifiedLog.truncateTo, truncateFullyAndStartAt, maybeIncrementLogStartOffset.
//
//   lower the checkpointed ends ──▶ cancel journal entries ──▶ remove later segments ──▶ shorten the last
//     ──▶ lower all checkpoints ──▶ write the epochs
//
// Each step is durable before the next begins. Between two steps the log is consistent and can be read. Once records
// have been removed, nothing is appended until the last step has succeeded: after a transient error, such as a full
// disk, the next append first finishes the truncation. The steps throw DiskError; a BackgroundRun runs them without
// blocking.

import { DiskError } from '../../../host/disk.ts'
import { type Coroutine, runBlocking } from '../../../host/scheduling/coroutines.ts'
import { syncOfAll, syncOfDirectory } from '../../durability/sync-files.ts'
import { parentOf } from '../../file-names.ts'
import type { LocalLog } from '../local-log.ts'
import type { LogState } from '../log-state.ts'
import { markStart } from '../recovery/missing-start.ts'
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

/** Runs the remaining steps of a truncation that an error has stopped, and removes nothing more. Throws DiskError. */
export function finishFailedTruncation(log: LogState): void {
  if (!log.hasUnfinishedTruncation || log.truncation !== null) return
  try {
    runBlocking(finishing(log, null))
  } catch (error) {
    log.onTruncationFailed(error)
    throw error
  }
}

function* truncating(log: LogState, fromOffset: number, removal: Coroutine): Coroutine {
  const { local, directoryListener } = log
  if (fromOffset < local.swapEndOffset) throw new DiskError('exhausted', local.directory, 'a segment is being replaced')
  local.sync.truncatingFrom = fromOffset
  try {
    if (directoryListener) yield* directoryListener.tryToLowerEnds(log.topic, log.partition)
    yield* local.sync.cancelJournalEntries(fromOffset)
    yield* finishing(log, removal)
  } finally {
    local.sync.truncatingFrom = Number.POSITIVE_INFINITY
  }
}

function* finishing(log: LogState, removal: Coroutine | null): Coroutine {
  const { local, directoryListener } = log
  yield* marked(log.environment.host.disk, local.directory, removingDurably(log, removal))
  if (directoryListener) yield* directoryListener.lowerCheckpoints(log.topic, log.partition)
  yield* log.epochs.flush(local.logEndOffset)
  log.hasUnfinishedTruncation = false
}

/** Runs `removal`, which ends with its own fsyncs. If an earlier truncation has failed, also repeats its fsyncs. */
function* removingDurably(log: LogState, removal: Coroutine | null): Coroutine {
  const { local, hasUnfinishedTruncation: hasFailedBefore } = log
  if (removal !== null) yield* removal
  if (!hasFailedBefore) return
  local.createMissingFiles()
  yield local.syncOf(local.active)
  yield syncOfAll(log.environment.host.disk, [], [local.directory, parentOf(local.directory)])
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
  yield local.syncOf(active)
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
  log.hasUnfinishedTruncation = true
  log.listener.onChanged?.()
  try {
    remove()
  } finally {
    log.range.truncated()
    // The records that replace the removed ones may not be compacted.
    if (log.cleanedOffset !== null) log.cleanedOffset = Math.min(log.cleanedOffset, log.local.logEndOffset)
    log.local.changeFiles(() => log.producers.truncated(log.range.highWatermark))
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
