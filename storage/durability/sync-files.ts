// Syncs of files and directories: one, as a step (host/scheduling/coroutines.ts), or many through the pool, some at a
// time, since a file system's journal takes several together.

import { type Disk, DiskError, type DiskFile } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import type { IoWait } from '../../host/scheduling/coroutines.ts'
import { parentOf } from '../file-names.ts'

/** 48 files of 4 KiB: 38 µs of CPU each; 12 at once 57. The pool that the command starts has 64 threads. */
const AT_ONCE = 48

type Start = (path: string, ended: (path: string, error: DiskError | null) => void) => void
type OnError = (path: string, error: DiskError) => void

/** Resolves to false when one could not be synced; `onError` has been told which. */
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
export function syncOfFile(file: DiskFile): IoWait {
  return { inLoop: () => file.syncSync(), inPool: (done) => file.sync(done) }
}

/** Fails with DiskError. */
export function syncOfDirectory(disk: Disk, path: string): IoWait {
  return { inLoop: () => disk.syncDirectory(path), inPool: (done) => disk.syncDirectoryLater(path, done) }
}

/** Durable at return. Throws DiskError. */
export function syncFile(disk: Disk, path: string): void {
  const file = disk.open(path, 'write')
  try {
    file.syncSync()
  } finally {
    file.close()
  }
}

/** A directory with a name that outlives a crash, unless what it stands in may not be read. Throws DiskError. */
export function makeDurably({ disk, logger }: Host, path: string): void {
  disk.makeDirectory(path)
  try {
    disk.syncDirectory(path.includes('/') ? parentOf(path) : '.')
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn('the name of a directory is not synced', { path, error: error.message })
  }
}

/** A loop over a queue, because a sync whose file cannot be opened ends within the call that starts it. */
function syncAll(paths: readonly string[], startSync: Start, onError: OnError): Promise<boolean> {
  return new Promise((resolve) => {
    const waiting = paths.toReversed()
    let maxRunning = AT_ONCE
    let running = 0
    let isStarting = false
    let isClean = true
    const ended = (path: string, error: DiskError | null, wasAlone: boolean): void => {
      running--
      if (error?.reason === 'exhausted' && !wasAlone) {
        // The syncs under way hold descriptors: this one is repeated with fewer beside it.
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
    // The sync still ends; the file's directory may be renamed meanwhile.
    file.close()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    ended(path, error)
  }
}
