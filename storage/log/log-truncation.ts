// Removing records from a log on request: from its end (a follower that has diverged), or from its start
// (DeleteRecords). Source: UnifiedLog.truncateTo, truncateFullyAndStartAt, maybeIncrementLogStartOffset.

import { runBlocking } from '../../host/scheduling/coroutines.ts'
import type { LogState } from './log-state.ts'

export function truncateTo(log: LogState, offset: number): void {
  if (offset >= log.local.logEndOffset || log.isOffline) return
  log.gate.finishRollback()
  log.writeNow()
  log.local.checkNotWriting()
  log.local.truncateTo(Math.max(offset, 0))
  persistTruncation(log)
}

export function truncateFullyAndStartAt(log: LogState, offset: number): void {
  log.local.startAnewAt(offset)
  log.range.restartAt(offset)
  persistTruncation(log)
}

/** Durable offsets are gone, so the checkpoints must move back. A rollback needs none of this: it was never durable. */
function persistTruncation(log: LogState): void {
  log.range.truncated()
  log.producers.truncated(log.range.highWatermark)
  runBlocking(log.epochs.flush(log.local.logEndOffset))
  log.directoryListener?.onTruncated()
}

export function deleteRecordsBefore({ range, directoryListener }: LogState, offset: number): void {
  if (offset > range.highWatermark) {
    throw new Error(`assertion: records up to ${offset} are deleted above high watermark ${range.highWatermark}`)
  }
  if (offset > range.logStartOffset) directoryListener?.onRecordsDeleted()
  range.advanceLogStart(offset)
}
