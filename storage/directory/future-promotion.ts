// The last step of a move between log directories: a complete future log becomes the partition's log.
// Source: LogManager.replaceCurrentWithFutureLog.

import { partitionDirectoryName } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import type { DirectoryState } from './directory-state.ts'

/** Renames the closed `future` durably and returns what `open` makes of it. On an error the rename is undone. */
export function promoteFuture(state: DirectoryState, future: Log, open: () => Log): Log {
  const { topic, partition } = future
  const { disk } = state.environment.host
  const name = partitionDirectoryName(topic, partition)
  const path = state.names.pathOf(name)
  state.checkpoints.purge(name, () => state.logs())
  disk.rename(future.directory, path)
  try {
    disk.syncDirectory(state.path)
    state.partitions.set(name, null)
    const log = open()
    // Only the source, which is deleted next, knows how far DeleteRecords went into the first segment.
    if (log.logStartOffset > log.segments[0]!.baseOffset) state.checkpoints.logStartOffsets.write(state.logs())
    return log
  } catch (error) {
    // The source stays in use, and the next start must not find the partition twice.
    state.log(topic, partition)?.abandon()
    state.forget(topic, partition)
    disk.rename(path, future.directory)
    state.names.release(name)
    throw error
  }
}
