// Coalesces the fsyncs of a log directory, in which thousands of partitions may be created at once. The first fsync of
// each needs its directory entry to be durable, and one directory fsync covers all entries added before it began.
//
//   added  added  added   sync ─────────────┐ for all three
//                              added  added  sync ─────────┐ for these two, after the first has completed
//
// A directory that was never passed to `added` is fsynced on every call.

import type { Disk, DiskCallback, DiskError } from '../../../host/disk.ts'

interface SharedDirectory {
  /** The directory has entries that no fsync covers, completed or in flight. */
  isDirty: boolean
  isRunning: boolean
  /** The callbacks that wait for the fsync after the one in flight. */
  waiting: DiskCallback[]
}

export class DirectorySyncs {
  readonly #disk: Pick<Disk, 'syncDirectoryLater'>
  readonly #shared = new Map<string, SharedDirectory>()

  constructor(disk: Pick<Disk, 'syncDirectoryLater'>) {
    this.#disk = disk
  }

  /** An entry has been added to the directory. */
  added(path: string): void {
    const shared = this.#shared.get(path)
    if (shared === undefined) this.#shared.set(path, { isDirty: true, isRunning: false, waiting: [] })
    else shared.isDirty = true
  }

  /** Calls `done` when the directory's present entries are durable; synchronously if they already are. */
  sync(path: string, done: DiskCallback): void {
    const shared = this.#shared.get(path)
    if (shared === undefined) this.#disk.syncDirectoryLater(path, done)
    else if (shared.isRunning) shared.waiting.push(done)
    else if (!shared.isDirty) done(null)
    else this.#start(path, shared, [done])
  }

  #start(path: string, shared: SharedDirectory, waiting: readonly DiskCallback[]): void {
    shared.isRunning = true
    shared.isDirty = false
    this.#disk.syncDirectoryLater(path, (error: DiskError | null) => {
      shared.isRunning = false
      if (error !== null) shared.isDirty = true
      const next = shared.waiting
      shared.waiting = []
      if (next.length > 0 && !shared.isDirty) for (const done of next) done(null)
      else if (next.length > 0) this.#start(path, shared, next)
      for (const done of waiting) done(error)
    })
  }
}
