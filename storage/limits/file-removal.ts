// Removes obsolete files one at a time in the thread pool. Large files are truncated in steps first:
//
//   1 GiB ──► 1,008 ──► 992 ──► … ──► 16 MiB ──► gone
//
// On ext4 with `discard`, removing 1 GiB takes 300 ms. Doing it in the pool keeps the event loop free, but still stalls
// the fsyncs of other files for 80 to 130 ms. With steps those stay at 2 ms, and 1 GiB is gone in a second.
//
// The directory is fsynced before a file is truncated, so that a crash cannot bring the shortened file back under its
// previous name. A file with another hard link, such as a backup, is not truncated. The next start removes whatever a
// stop or an error leaves behind.

import { awaitIo, DiskError, type DiskFile } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { join, parentOf, RECORDS_FOLDER } from '../file-names.ts'

const STEP_SIZE = 16 * 1024 * 1024
const PAUSE_MS = 10

export interface Removal {
  readonly path: string
  /** A directory is removed with all its files. */
  readonly isDirectory: boolean
  /** Describes the path in the warning about a failed removal. */
  readonly what: string
  /** Returns false once the log directory is closed: the path may then belong to another broker. */
  readonly isWanted?: () => boolean
}

export class FileRemovals {
  readonly #host: Host
  #queue: Removal[] = []
  #isRunning = false

  constructor(host: Host) {
    this.#host = host
  }

  add(removal: Removal): void {
    this.#queue.push(removal)
    if (!this.#isRunning) void this.#run()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    try {
      while (this.#queue.length > 0) {
        const removals = this.#queue
        this.#queue = []
        for (const removal of removals) await this.#attempt(removal)
      }
    } finally {
      this.#isRunning = false
    }
  }

  async #attempt(removal: Removal): Promise<void> {
    const { path, what } = removal
    try {
      await (removal.isDirectory ? this.#removeDirectory(removal) : this.#removeFile(removal, path))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (error.reason !== 'missing') this.#host.logger.warn(`${what} stays on disk`, { path, error: error.message })
    }
  }

  async #removeDirectory(removal: Removal): Promise<void> {
    if (!isWanted(removal)) return
    const { disk } = this.#host
    for (const { name, isDirectory } of disk.list(removal.path)) {
      const path = join(removal.path, name)
      if (!isDirectory) await this.#removeFile(removal, path)
      // Any other folder may be a symbolic link to files that are not ours.
      else if (name === RECORDS_FOLDER) await this.#removeDirectory({ ...removal, path })
    }
    if (isWanted(removal)) disk.removeDirectory(removal.path)
  }

  async #removeFile(removal: Removal, path: string): Promise<void> {
    if (!isWanted(removal)) return
    const file = this.#openIfLarge(path)
    if (file !== null) {
      try {
        await this.#shrink(removal, file)
      } catch (error) {
        // Shrinking is only an optimization: the file is removed whole below.
        if (!(error instanceof DiskError)) throw error
      } finally {
        file.close()
      }
    }
    if (isWanted(removal)) await awaitIo((done) => this.#host.disk.removeLater(path, done))
  }

  #openIfLarge(path: string): DiskFile | null {
    const { disk } = this.#host
    if (!disk.exists(path)) return null
    try {
      const file = disk.open(path, 'write')
      if (file.size() > STEP_SIZE && !file.isLinked) return file
      file.close()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
    return null
  }

  async #shrink(removal: Removal, file: DiskFile): Promise<void> {
    const { disk, timers } = this.#host
    await awaitIo((done) => disk.syncDirectoryLater(parentOf(removal.path), done))
    for (let size = file.size() - STEP_SIZE; size > 0 && isWanted(removal); size -= STEP_SIZE) {
      await awaitIo((done) => file.truncateLater(size, done))
      await sleep(timers, PAUSE_MS)
    }
  }
}

const isWanted = (removal: Removal): boolean => removal.isWanted?.() ?? true
