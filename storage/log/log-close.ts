// The clean shutdown of one log, in two phases, so that the fsyncs of thousands of logs can run in the thread pool
// between them.

import { runBlocking } from '../../host/scheduling/coroutines.ts'
import { syncFile } from '../durability/sync-files.ts'
import { LOG_SUFFIX, parentOf } from '../file-names.ts'
import type { LogState } from './log-state.ts'

/** What the first phase leaves for the second. */
export interface PreparedClose {
  /** Files to fsync before `finishClose`. */
  readonly paths: readonly string[]
  readonly directories: readonly string[]
  readonly hasEpochCheckpoint: boolean
}

/** Writes everything that is buffered. Returns null if the log is offline or closing already. Throws DiskError. */
export function prepareClose(log: LogState): PreparedClose | null {
  const { gate, local, producers, epochs } = log
  log.truncation?.finish()
  if (gate.isClosing || log.isOffline) return null
  gate.finishRollback()
  gate.isClosing = true
  const { paths, directories } = local.prepareClose()
  producers.snapshotIfLoaded()
  const path = epochs.prepare(local.logEndOffset)
  return { paths: path === null ? paths : [...paths, path], directories, hasEpochCheckpoint: path !== null }
}

/** Releases the files, which have been fsynced. Returns the directories that still need an fsync. */
export function finishClose(log: LogState, prepared: PreparedClose | null): readonly string[] {
  if (log.isClosed) return []
  const isClean = !log.isOffline && prepared !== null
  const directories = isClean ? commit(log, prepared) : []
  log.gate.isClosing = true
  log.isClosed = true
  log.local.release()
  if (isClean) log.environment.unclosed.delete(log.local.directory)
  return directories
}

function commit({ local, epochs }: LogState, { directories, hasEpochCheckpoint }: PreparedClose): readonly string[] {
  if (hasEpochCheckpoint) epochs.commit()
  local.sync.allSynced(local.logEndOffset)
  return hasEpochCheckpoint ? [...directories, local.directory] : directories
}

/** Runs both phases and their fsyncs on the event loop. */
export function closeNow(log: LogState): void {
  const { disk } = log.environment.host
  const prepared = prepareClose(log)
  for (const path of prepared?.paths ?? []) syncFile(disk, path)
  for (const directory of finishClose(log, prepared)) disk.syncDirectory(directory)
}

/** A start must not replay the entries of a log into the one that has replaced it. */
export function leaveJournal(log: LogState): void {
  const { local, environment } = log
  const { disk } = environment.host
  log.truncation?.finish()
  log.gate.finishRollback()
  log.writeNow()
  // Deferred bytes count as written.
  local.write()
  if (!local.hasDirectory) return
  const first = local.segments.findLastIndex(({ baseOffset }) => baseOffset <= local.sync.recoveryPoint)
  for (const segment of local.segments.slice(Math.max(0, first))) {
    if (disk.exists(segment.path(LOG_SUFFIX))) runBlocking(segment.syncFile())
  }
  for (const directory of [local.directory, parentOf(local.directory)]) disk.syncDirectory(directory)
  runBlocking(local.sync.cancelJournalEntries(0))
}

export function abandon(log: LogState): void {
  const { environment, local } = log
  log.truncation?.cancel()
  log.gate.isClosing = true
  log.isClosed = true
  environment.unclosed.delete(local.directory)
  environment.space.offlineLogs.delete(local.directory)
  log.replacement?.abandon()
  local.abandon()
}
