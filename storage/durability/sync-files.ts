// Helpers that fsync files and directories: a single one as a coroutine step (host/scheduling/coroutines.ts), or many
// in the thread pool. Many run concurrently, because a journaling file system commits several fsyncs together.

import { type Disk, DiskError, withFile } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import type { IoWait } from '../../host/scheduling/coroutines.ts'
import { parentOf } from '../file-names.ts'

/** CPU per 4 KiB file: 38 µs with 48 concurrent fsyncs, 57 µs with 12. The command's thread pool has 64 threads. */
const MAX_CONCURRENT = 48

type Start = (path: string, ended: (path: string, error: DiskError | null) => void) => void
type OnError = (path: string, error: DiskError) => void

/** Resolves to false if any fsync failed. `onError` is called for each such path. */
export function syncFiles(disk: Disk, paths: readonly string[], onError: OnError): Promise<boolean> {
  return syncAll(paths, (path, ended) => start(disk, path, ended), onError)
}

export function syncDirectories(disk: Disk, paths: readonly string[], onError: OnError): Promise<boolean> {
  return syncAll(paths, (path, ended) => disk.syncDirectoryLater(path, (error) => ended(path, error)), onError)
}

/** Fails with DiskError. */
export function syncOfPath(disk: Disk, path: string): IoWait {
  return { inLoop: () => syncFile(disk, path), inPool: (done) => start(disk, path, (_path, error) => done(error)) }
}

/** Fails with DiskError. */
export function syncOfDirectory(disk: Disk, path: string): IoWait {
  return { inLoop: () => disk.syncDirectory(path), inPool: (done) => disk.syncDirectoryLater(path, done) }
}

/** Fsyncs them in no order. Fails with DiskError. */
export function syncOfAll(disk: Disk, files: readonly string[], directories: readonly string[]): IoWait {
  return {
    inLoop() {
      for (const path of files) syncFile(disk, path)
      for (const path of directories) disk.syncDirectory(path)
    },
    inPool(done) {
      const errors: DiskError[] = []
      const onError: OnError = (_path, error) => errors.push(error)
      const all = [syncFiles(disk, files, onError), syncDirectories(disk, directories, onError)]
      void Promise.all(all).then(() => done(errors[0] ?? null))
    },
  }
}

/** The file is durable on return. Throws DiskError. */
export function syncFile(disk: Disk, path: string): void {
  withFile(disk, path, 'write', (file) => file.syncSync())
}

/** Creates a directory and fsyncs its parent. An unreadable parent is only logged. Throws DiskError. */
export function makeDurably({ disk, logger }: Host, path: string): void {
  disk.makeDirectory(path)
  try {
    disk.syncDirectory(path.includes('/') ? parentOf(path) : '.')
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn('cannot fsync the parent of a new directory', { path, error: error.message })
  }
}

/** Uses a loop and not recursion, because an fsync whose file cannot be opened completes synchronously. */
function syncAll(paths: readonly string[], startSync: Start, onError: OnError): Promise<boolean> {
  return new Promise((resolve) => {
    const waiting = paths.toReversed()
    let maxRunning = MAX_CONCURRENT
    let running = 0
    let isStarting = false
    let isClean = true
    const ended = (path: string, error: DiskError | null, wasAlone: boolean): void => {
      running--
      if (error?.reason === 'exhausted' && !wasAlone) {
        // The fsyncs in flight hold file descriptors, so this one is retried with less concurrency.
        maxRunning = Math.max(1, Math.min(running, maxRunning - 1))
        waiting.push(path)
      } else if (error !== null) {
        onError(path, error)
        isClean = false
      }
      if (!isStarting) startMore()
    }
    const startMore = (): void => {
      isStarting = true
      while (running < maxRunning && waiting.length > 0) {
        running++
        const isAlone = maxRunning === 1
        startSync(waiting.pop()!, (path, error) => ended(path, error, isAlone))
      }
      isStarting = false
      if (running === 0) resolve(isClean)
    }
    startMore()
  })
}

function start(disk: Disk, path: string, ended: (path: string, error: DiskError | null) => void): void {
  try {
    const file = disk.open(path, 'write')
    file.sync((error) => ended(path, error))
    // The fsync still completes after the close, and the file's directory can be renamed meanwhile.
    file.close()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    ended(path, error)
  }
}
