// The empty file milena-truncating exists while records are removed from the end of a log and that is not durable yet.
// After a kill the next start sees the shortened log, and would append to it although a power failure can still bring
// the old records back. With the mark it first repeats the fsyncs. Only a kill matters, so the mark needs no fsync.

import { type Disk, withFile } from '../../../host/disk.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { syncOfDirectory, syncOfPath } from '../../durability/sync-files.ts'
import { join, LOG_SUFFIX } from '../../file-names.ts'
import { isNoSpace } from '../../limits/disk-space.ts'

const MARK = 'milena-truncating'

/** `removal` must end with its fsyncs. Throws DiskError. */
export function* marked(disk: Disk, directory: string, removal: Coroutine): Coroutine {
  const path = join(directory, MARK)
  try {
    if (disk.exists(directory)) withFile(disk, path, 'write', () => {})
  } catch (error) {
    // A truncation frees space, so it must not wait for any.
    if (!isNoSpace(error)) throw error
  }
  yield* removal
  disk.remove(path)
}

/** Makes durable what an interrupted truncation has done. `names` are those in the folder. Throws DiskError. */
export function* syncIfMarked(disk: Disk, directory: string, names: readonly string[]): Coroutine {
  if (!names.includes(MARK)) return
  const last = names
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .sort()
    .at(-1)
  if (last !== undefined) yield syncOfPath(disk, join(directory, last))
  yield syncOfDirectory(disk, directory)
  disk.remove(join(directory, MARK))
}
