// Makes a disk that follows the rules of Windows behave as `Disk` promises.
//
// Windows refuses to replace an open file, and to rename a directory with an open file in it. A file stays open until
// its last call in the thread pool has ended, and the event loop cannot wait for that. So deleting a topic during a
// read or an fsync would fail, and take the log directory offline. Here such calls run on the event loop instead, one
// in each turn, and `close` first runs those that are left. That costs latency, because an fsync blocks the loop.
//
// Virus scanners and the search indexer also open new files for a moment, so a call that is refused is repeated.

import { type Disk, type DiskCallback, DiskError, type DiskErrorReason, type DiskFile } from './disk.ts'
import type { Timers } from './host.ts'

/** The pauses between the attempts of a refused call: two seconds in all. */
const PAUSES_MS = [1, 4, 15, 30, 50, 100, 200, 400, 600, 600]
/** Windows reports a file that another process has open as EPERM or as EBUSY. */
const REFUSALS: readonly DiskErrorReason[] = ['denied', 'failed']
/** An open is not repeated after EPERM, which is also the answer for each file of a read-only disk. */
const REFUSALS_OF_OPEN: readonly DiskErrorReason[] = ['failed']

const DURABILITY_GAP =
  'Windows has no fsync of a directory, so new and renamed files may be lost; a crash of the process loses nothing'

/** `block` stops the whole thread for the given time. */
export function windowsDisk(disk: Disk, timers: Timers, block: (durationMs: number) => void): Disk {
  const queue = new CallQueue(timers)
  const repeated = <T>(call: () => T, refusals = REFUSALS): T => {
    for (const pauseMs of PAUSES_MS) {
      try {
        return call()
      } catch (error) {
        if (!(error instanceof DiskError) || !refusals.includes(error.reason)) throw error
        block(pauseMs)
      }
    }
    return call()
  }
  const remove = (path: string): void => repeated(() => disk.remove(path))
  const open = (path: string, mode: 'read' | 'write') => repeated(() => disk.open(path, mode), REFUSALS_OF_OPEN)
  return {
    durabilityGap: DURABILITY_GAP,
    open: (path, mode) => new UnpooledFile(open(path, mode), queue),
    exists: (path) => disk.exists(path),
    makeDirectory: (path) => disk.makeDirectory(path),
    // Windows has access control lists instead of modes.
    isPrivate: () => true,
    restrict() {},
    list: (path) => disk.list(path),
    rename: (from, to) => repeated(() => disk.rename(from, to)),
    link(from) {
      // A file that is open under one name could keep the other from being renamed or removed.
      throw new DiskError('denied', from, 'hard links are not used on Windows')
    },
    remove,
    removeLater: (path, done) => queue.add(null, () => remove(path), done),
    removeDirectory: (path) => repeated(() => disk.removeDirectory(path)),
    syncDirectory() {},
    syncDirectoryLater: (_path, done) => timers.endOfTurn(() => done(null)),
    space: (path) => disk.space(path),
    lock: (path) => disk.lock(path),
  }
}

interface Call {
  readonly file: DiskFile | null
  readonly run: () => void
  readonly done: DiskCallback
}

/** Runs one call in each turn of the event loop, so that requests are served between two fsyncs. */
class CallQueue {
  readonly #timers: Timers
  readonly #calls = new Set<Call>()
  #isScheduled = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  add(file: DiskFile | null, run: () => void, done: DiskCallback): void {
    this.#calls.add({ file, run, done })
    this.#schedule()
  }

  /** Runs the calls of one file now. Their callbacks follow later, as `Disk` promises. */
  finish(file: DiskFile): void {
    for (const call of this.#calls) {
      if (call.file !== file) continue
      const error = this.#run(call)
      this.#timers.endOfTurn(() => call.done(error))
    }
  }

  #schedule(): void {
    if (this.#isScheduled || this.#calls.size === 0) return
    this.#isScheduled = true
    this.#timers.endOfTurn(() => {
      this.#isScheduled = false
      const [call] = this.#calls
      if (call === undefined) return
      const error = this.#run(call)
      this.#schedule()
      call.done(error)
    })
  }

  #run(call: Call): DiskError | null {
    this.#calls.delete(call)
    try {
      call.run()
      return null
    } catch (error) {
      if (error instanceof DiskError) return error
      throw error
    }
  }
}

class UnpooledFile implements DiskFile {
  readonly path: string
  readonly isLinked: boolean
  readonly modifiedMs: number | undefined
  readonly #file: DiskFile
  readonly #queue: CallQueue
  #isClosed = false

  constructor(file: DiskFile, queue: CallQueue) {
    this.path = file.path
    this.isLinked = file.isLinked
    this.modifiedMs = file.modifiedMs
    this.#file = file
    this.#queue = queue
  }

  size(): number {
    return this.#file.size()
  }

  currentSize(): number | null {
    return this.#file.currentSize()
  }

  readSync(target: Uint8Array, position: number): number {
    return this.#file.readSync(target, position)
  }

  read(target: Uint8Array, position: number, done: (error: DiskError | null, readSize: number) => void): void {
    let readSize = 0
    const run = (): void => {
      readSize = this.readSync(target, position)
    }
    this.#later(run, (error) => done(error, readSize))
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.#file.writeSync(chunks, position)
  }

  write(chunks: readonly Uint8Array[], position: number, done: DiskCallback): void {
    this.#later(() => this.writeSync(chunks, position), done)
  }

  sync(done: DiskCallback): void {
    this.#later(() => this.syncSync(), done)
  }

  syncSync(): void {
    this.#file.syncSync()
  }

  truncate(size: number): void {
    this.#file.truncate(size)
  }

  truncateLater(size: number, done: DiskCallback): void {
    this.#later(() => this.truncate(size), done)
  }

  close(): void {
    this.#isClosed = true
    this.#queue.finish(this.#file)
    this.#file.close()
  }

  #later(run: () => void, done: DiskCallback): void {
    if (this.#isClosed) throw new Error(`${this.path} is used after its close`)
    this.#queue.add(this.#file, run, done)
  }
}
