// The clean shutdown of one log, in two phases, so that the fsyncs of thousands of logs can run in the thread pool
// between them.

import { DiskError } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { syncOfAll } from '../durability/sync-files.ts'
import { join, LOG_SUFFIX, PARTITION_METADATA, parentOf } from '../file-names.ts'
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
  log.producers.close()
  log.local.release()
  if (isClean) log.environment.unclosed.delete(log.local.directory)
  return directories
}

function commit({ local, epochs }: LogState, { directories, hasEpochCheckpoint }: PreparedClose): readonly string[] {
  if (hasEpochCheckpoint) epochs.commit()
  local.sync.allSynced(local.logEndOffset)
  return hasEpochCheckpoint ? [...directories, local.directory] : directories
}

/** Runs both phases and their fsyncs. */
export function* closing(log: LogState): Coroutine {
  const { disk } = log.environment.host
  const prepared = prepareClose(log)
  yield syncOfAll(disk, prepared?.paths ?? [], [])
  yield syncOfAll(disk, [], finishClose(log, prepared))
}

/** A start must not replay the entries of a log into the one that has replaced it. */
export function* leavingJournal(log: LogState): Coroutine {
  const { local, environment } = log
  const { disk } = environment.host
  log.truncation?.finish()
  log.gate.finishRollback()
  log.writeNow()
  // Deferred bytes count as written.
  local.write()
  if (!local.hasDirectory) return
  const first = local.segments.findLastIndex(({ baseOffset }) => baseOffset <= local.sync.recoveryPoint)
  try {
    for (const segment of local.segments.slice(Math.max(0, first))) {
      if (local.segments.includes(segment) && disk.exists(segment.path(LOG_SUFFIX))) yield local.syncOf(segment)
    }
    const topicIds = [join(local.directory, PARTITION_METADATA)].filter((path) => disk.exists(path))
    yield syncOfAll(disk, topicIds, [local.directory, parentOf(local.directory)])
    yield* local.sync.cancelJournalEntries(0)
  } catch (error) {
    if (error instanceof DiskError && local.hasUnknownFiles) log.onFilesUnknown(error)
    throw error
  }
}

export function abandon(log: LogState): void {
  const { environment, local } = log
  log.truncation?.cancel()
  log.gate.isClosing = true
  log.isClosed = true
  environment.unclosed.delete(local.directory)
  environment.space.offlineLogs.delete(local.directory)
  log.replacement?.abandon()
  log.producers.close()
  local.abandon()
}
