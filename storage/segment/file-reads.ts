// Reads of a file as steps of a coroutine.

import { type Disk, type DiskFile, withFile } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'

/** As DiskFile.readSync, as a coroutine. */
export function* reading(
  file: Pick<DiskFile, 'read' | 'readSync'>,
  target: Uint8Array,
  position: number,
): Coroutine<number> {
  let readSize = 0
  yield {
    inLoop() {
      readSize = file.readSync(target, position)
    },
    inPool(done) {
      file.read(target, position, (error, size) => {
        readSize = size
        done(error)
      })
    },
  }
  return readSize
}

/** Keeps no file open between two steps, because retention or compaction may rename it meanwhile. */
export function readingPath(disk: Disk, path: string, target: Uint8Array, position: number): Coroutine<number> {
  const read: DiskFile['read'] = (...given) => withFile(disk, path, 'read', (file) => file.read(...given))
  const readSync = () => withFile(disk, path, 'read', (file) => file.readSync(target, position))
  return reading({ read, readSync }, target, position)
}
