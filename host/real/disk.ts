// Files of the operating system, through node:fs. Calls with a callback run in libuv's pool.

import {
  chmodSync,
  close,
  closeSync,
  constants,
  existsSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  fsync,
  fsyncSync,
  ftruncate,
  ftruncateSync,
  linkSync,
  mkdirSync,
  open,
  openSync,
  read,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  unlink,
  writev,
  writevSync,
} from 'node:fs'
import { constants as system } from 'node:os'
import { dirname } from 'node:path'
import { getSystemErrorMap, types } from 'node:util'
import {
  type DirectoryEntry,
  type Disk,
  type DiskCallback,
  DiskError,
  type DiskErrorReason,
  type DiskFile,
  type DiskLock,
  type Mount,
  PAGE_SIZE,
  type Space,
} from '../disk.ts'
import type { Logger } from '../host.ts'
import { Histogram } from '../metrics/histogram.ts'
import { windowsDisk } from '../windows-disk.ts'
import { descriptors } from './descriptors.ts'
import { FailedCloses } from './failed-closes.ts'
import { lockFile } from './lock.ts'
import { mountOf } from './mount.ts'
import { ReadLimit } from './read-limit.ts'
import { realClock, realTimers } from './time.ts'

/** IOV_MAX of Linux and macOS: one writev takes no more buffers. */
const maxChunksPerWrite = 1024

const FILE_MODE = 0o600
const DIRECTORY_MODE = 0o700
const GROUP_AND_OTHERS = 0o077
const STICKY = 0o1000

const reasons: Readonly<Record<string, DiskErrorReason>> = {
  ENOENT: 'missing',
  ENOTDIR: 'missing',
  EEXIST: 'exists',
  ENOTEMPTY: 'exists',
  ENOSPC: 'full',
  EDQUOT: 'full',
  EFBIG: 'full',
  EACCES: 'denied',
  EPERM: 'denied',
  EROFS: 'denied',
  EMFILE: 'exhausted',
  ENFILE: 'exhausted',
}

/** libuv has no names for these, so Node reports them as unknown errors with a number. */
const UNNAMED_ERRORS = [
  ['EDQUOT', 'disk quota exceeded'],
  ['ESTALE', 'stale file handle'],
] as const

/** Under Jest, which has its own Error class, Node's errors fail `instanceof Error`. */
function diskError(path: string, error: unknown): DiskError {
  if (error instanceof DiskError) return error
  if (!types.isNativeError(error)) return new DiskError('failed', path, String(error))
  const unnamed = 'errno' in error ? UNNAMED_ERRORS.find(([name]) => -system.errno[name] === error.errno) : undefined
  const code = unnamed?.[0] ?? ('code' in error ? String(error.code) : '')
  // Node's message is not used, because it repeats the call and the path in varying order.
  return new DiskError(reasons[code] ?? 'failed', path, systemText(code) ?? error.message)
}

/** Cached because Node rebuilds the map at each call, which would add 0.1 ms to every look at a missing file. */
let systemTexts: ReadonlyMap<string, string> | null = null

function systemText(code: string): string | null {
  systemTexts ??= new Map(
    [...UNNAMED_ERRORS, ...getSystemErrorMap().values()].map(([name, text]) => [name, `${name}: ${text}`]),
  )
  return systemTexts.get(code) ?? null
}

function attempt<T>(path: string, call: () => T): T {
  try {
    return call()
  } catch (error) {
    throw diskError(path, error)
  }
}

/** As `attempt`, for a call that needs a descriptor: when none is left, idle files are closed and it runs again. */
function attemptOpening<T>(path: string, call: () => T): T {
  try {
    return call()
  } catch (failure) {
    const error = diskError(path, failure)
    if (error.reason !== 'exhausted' || !descriptors.reclaim()) throw error
    return attempt(path, call)
  }
}

/** The descriptor is released even when close(2) reports an error, so the call is never repeated. */
function closeDescriptor(path: string, descriptor: number): DiskError | null {
  try {
    closeSync(descriptor)
    return null
  } catch (error) {
    return diskError(path, error)
  }
}

/** Of the fsyncs of files. It includes the wait for the thread pool. */
export const fsyncTimes = new Histogram()

/** libuv's default, which an embedded broker has unless its application sets UV_THREADPOOL_SIZE. */
const DEFAULT_THREAD_COUNT = 4

/** The calls on open files that are in the thread pool. All brokers of a process share it. */
let pooledCount = 0

const threadCount = (): number => Number(process.env['UV_THREADPOOL_SIZE'] ?? DEFAULT_THREAD_COUNT)

/** For reads of more than a page. The first of them creates it, when the size of the pool has been set. */
let largeReads: ReadLimit | null = null

export function realDisk(logger: Logger): Disk {
  const disk = new RealDisk(logger)
  return process.platform === 'win32' ? windowsDisk(disk, realTimers, block) : disk
}

const block = (durationMs: number): void =>
  void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationMs)

export class RealDisk implements Disk {
  /** On macOS, libuv's fsync and fdatasync both use F_FULLFSYNC, which empties the drive's cache as Linux does. */
  readonly durabilityGap = ['linux', 'darwin'].includes(process.platform)
    ? undefined
    : `Milena does not know whether an fsync on ${process.platform} empties the cache of the drive`
  readonly #failedCloses: FailedCloses
  readonly #threadCount = threadCount()

  constructor(logger: Logger) {
    this.#failedCloses = new FailedCloses(logger)
  }

  hasSpareThreads(): boolean {
    return pooledCount - (largeReads?.waitingCount ?? 0) + 1 <= 0.75 * this.#threadCount
  }

  open(path: string, mode: 'read' | 'write'): DiskFile {
    // None of Node's flag strings opens for reading and writing, creates, and neither truncates nor appends.
    const flags = mode === 'read' ? constants.O_RDONLY : constants.O_RDWR | constants.O_CREAT
    const descriptor = attemptOpening(path, () => openSync(path, flags, FILE_MODE))
    return fileOf(path, descriptor, this.#failedCloses)
  }

  exists(path: string): boolean {
    if (existsSync(path)) return true
    // existsSync is false on EIO and EACCES too.
    try {
      return statSync(path, { throwIfNoEntry: false }) !== undefined
    } catch (error) {
      return diskError(path, error).reason !== 'missing'
    }
  }

  makeDirectory(path: string): void {
    attempt(path, () => makeWithParents(path))
  }

  isPrivate(path: string): boolean {
    return (attempt(path, () => statSync(path)).mode & GROUP_AND_OTHERS) === 0
  }

  restrict(path: string): void {
    if (this.isPrivate(path)) return
    const { mode, uid } = attempt(path, () => statSync(path))
    // Root could change these too, and would lock out those for whom a mount point or /tmp is meant.
    if (uid !== process.geteuid?.()) throw new DiskError('denied', path, `belongs to another user (uid ${uid})`)
    if (mode & STICKY) throw new DiskError('denied', path, 'is shared between users, as its sticky bit says')
    attempt(path, () => chmodSync(path, mode & 0o7777 & ~GROUP_AND_OTHERS))
  }

  list(path: string): DirectoryEntry[] {
    const entries = attemptOpening(path, () => readdirSync(path, { withFileTypes: true }))
    return entries
      .map((entry) => ({
        name: entry.name,
        isDirectory: entry.isDirectory() || (entry.isSymbolicLink() && leadsToDirectory(`${path}/${entry.name}`)),
      }))
      .sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0))
  }

  rename(from: string, to: string): void {
    attempt(from, () => renameSync(from, to))
  }

  link(from: string, to: string): void {
    attempt(from, () => linkSync(from, to))
  }

  remove(path: string): void {
    attempt(path, () => rmSync(path, { force: true }))
  }

  removeLater(path: string, done: DiskCallback): void {
    unlink(path, (failure) => {
      const error = failure === null ? null : diskError(path, failure)
      done(error?.reason === 'missing' ? null : error)
    })
  }

  removeDirectory(path: string): void {
    attemptOpening(path, () => rmSync(path, { force: true, recursive: true }))
  }

  syncDirectory(path: string): void {
    const descriptor = attemptOpening(path, () => openSync(path, 'r'))
    try {
      attempt(path, () => fsyncSync(descriptor))
    } finally {
      this.#failedCloses.report(path, closeDescriptor(path, descriptor))
    }
  }

  syncDirectoryLater(path: string, done: DiskCallback): void {
    const onClosed = descriptors.openInBackground()
    const ended = (error: Error | null): void => {
      onClosed()
      done(error === null ? null : diskError(path, error))
    }
    const start = (mayRetry: boolean): void => {
      open(path, 'r', (failure, descriptor) => {
        if (failure !== null) {
          const isFreed = mayRetry && diskError(path, failure).reason === 'exhausted' && descriptors.reclaim()
          return isFreed ? start(false) : ended(failure)
        }
        fsync(descriptor, (error) => {
          close(descriptor, (closeError) => {
            this.#failedCloses.report(path, closeError)
            ended(error)
          })
        })
      })
    }
    start(true)
  }

  space(path: string): Space {
    return attempt(path, () => {
      // Blocks are counted in units of frsize, which older versions of Node do not report.
      const { bavail, blocks, bsize, frsize, files, ffree } = statfsSync(path)
      const unit = frsize || bsize
      // A file system without a fixed number of inodes, such as Btrfs, reports 0 for both.
      return { freeSize: bavail * unit, totalSize: blocks * unit, isOutOfInodes: files > 0 && ffree === 0 }
    })
  }

  mountOf(path: string): Mount {
    return attempt(path, () => mountOf(path))
  }

  lock(path: string): DiskLock {
    return attempt(path, () => lockFile(path))
  }
}

/**
 * mkdirSync's `recursive` option is not used, because it never returns if the parent exists and accepts no entries
 * (/proc). The common case, a new partition in an existing directory, takes one system call.
 */
function makeWithParents(path: string): void {
  try {
    mkdirSync(path, DIRECTORY_MODE)
    return
  } catch (error) {
    const { reason } = diskError(path, error)
    if (reason !== 'exists' && reason !== 'missing') throw error
  }
  const found = statSync(path, { throwIfNoEntry: false })
  if (found?.isDirectory()) return
  if (found !== undefined) throw new DiskError('exists', path, 'is a file, and a directory is needed there')
  const parent = dirname(path)
  if (parent !== path) makeWithParents(parent)
  mkdirSync(path, DIRECTORY_MODE)
}

function fileOf(path: string, descriptor: number, failedCloses: FailedCloses): RealFile {
  descriptors.opened('file')
  try {
    return new RealFile(path, descriptor, failedCloses)
  } catch (error) {
    failedCloses.report(path, closeDescriptor(path, descriptor))
    descriptors.closed('file')
    throw diskError(path, error)
  }
}

class RealFile implements DiskFile {
  readonly path: string
  readonly isLinked: boolean
  readonly modifiedMs: number
  /** Some network and user-space file systems report no links for any file. */
  readonly #hasLinkCount: boolean
  #descriptor: number
  #size: number
  /** Calls in the thread pool. The descriptor is closed only after the last, since an open may reuse its number. */
  #pending = 0
  #readCount = 0
  #isClosed = false
  readonly #failedCloses: FailedCloses
  /** The inode number and the creation time, because inode numbers are reused. */
  readonly #fileId: string
  #writeCount = 0
  /** `#writeCount` at the start of the last sync that succeeded. */
  #syncedWriteCount = 0

  constructor(path: string, descriptor: number, failedCloses: FailedCloses) {
    this.path = path
    this.#descriptor = descriptor
    this.#failedCloses = failedCloses
    const { size, nlink, ino, birthtimeMs, mtimeMs } = fstatSync(descriptor)
    this.modifiedMs = Math.ceil(mtimeMs)
    this.#fileId = `${ino}@${birthtimeMs}`
    this.#size = size
    this.isLinked = nlink > 1
    this.#hasLinkCount = nlink > 0
  }

  get isBeingRead(): boolean {
    return this.#readCount > 0
  }

  size(): number {
    return this.#size
  }

  currentSize(): number | null {
    this.#checkOpen()
    const { size, nlink } = attempt(this.path, () => fstatSync(this.#descriptor))
    return nlink === 0 && this.#hasLinkCount ? null : size
  }

  readSync(target: Uint8Array, position: number): number {
    this.#checkOpen()
    return attempt(this.path, () => {
      let readSize = 0
      while (readSize < target.length) {
        const got = readSync(this.#descriptor, target, readSize, target.length - readSize, position + readSize)
        if (got === 0) break
        readSize += got
      }
      return readSize
    })
  }

  read(target: Uint8Array, position: number, done: (error: DiskError | null, readSize: number) => void): void {
    this.#begin()
    this.#readCount++
    largeReads ??= new ReadLimit(threadCount())
    const limit = target.length > PAGE_SIZE ? largeReads : null
    let readSize = 0
    const next = (): void => {
      read(this.#descriptor, target, readSize, target.length - readSize, position + readSize, (error, got) => {
        if (error === null) {
          readSize += got
          if (got > 0 && readSize < target.length) return next()
        }
        limit?.end()
        this.#readCount--
        this.#end()
        done(error === null ? null : diskError(this.path, error), readSize)
      })
    }
    if (limit === null) next()
    else limit.begin(next)
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.#checkOpen()
    this.#writeCount++
    let at = position
    try {
      for (let index = 0; index < chunks.length; index += maxChunksPerWrite) {
        let rest: readonly Uint8Array[] = chunks.slice(index, index + maxChunksPerWrite)
        while (rest.length > 0) {
          const written = writevSync(this.#descriptor, rest, at)
          at += written
          rest = dropWritten(rest, written)
        }
      }
      this.#wroteUpTo(at)
    } catch (error) {
      this.#measure()
      throw diskError(this.path, error)
    }
  }

  write(chunks: readonly Uint8Array[], position: number, done: DiskCallback): void {
    this.#begin()
    let at = position
    let index = Math.min(maxChunksPerWrite, chunks.length)
    let rest: readonly Uint8Array[] = chunks.slice(0, index)
    const next = (): void => {
      writev(this.#descriptor, rest, at, (error, written) => {
        if (error !== null) {
          this.#measure()
          this.#end()
          return done(diskError(this.path, error))
        }
        at += written
        rest = dropWritten(rest, written)
        if (rest.length === 0 && index < chunks.length) {
          rest = chunks.slice(index, index + maxChunksPerWrite)
          index += rest.length
        }
        if (rest.length > 0) return next()
        this.#wroteUpTo(at)
        this.#writeCount++
        this.#end()
        done(null)
      })
    }
    next()
  }

  #wroteUpTo(end: number): void {
    this.#size = Math.max(this.#size, end)
  }

  sync(done: DiskCallback): void {
    this.#begin()
    const writeCount = this.#writeCount
    const startMs = realClock.monotonic()
    fdatasync(this.#descriptor, (failure) => {
      fsyncTimes.record(realClock.monotonic() - startMs)
      const error = failure === null ? this.#synced(writeCount) : diskError(this.path, failure)
      this.#end()
      done(error)
    })
  }

  syncSync(): void {
    this.#checkOpen()
    const startMs = realClock.monotonic()
    attempt(this.path, () => fdatasyncSync(this.#descriptor))
    fsyncTimes.record(realClock.monotonic() - startMs)
    const error = this.#synced(this.#writeCount)
    if (error !== null) throw error
  }

  /** Returns the error with which an earlier handle of the file has lost writes, if one has. */
  #synced(writeCount: number): DiskError | null {
    this.#syncedWriteCount = Math.max(this.#syncedWriteCount, writeCount)
    return this.#failedCloses.take(this.path, this.#fileId)
  }

  truncate(size: number): void {
    this.#checkOpen()
    attempt(this.path, () => ftruncateSync(this.#descriptor, size))
    this.#size = size
  }

  truncateLater(size: number, done: DiskCallback): void {
    this.#begin()
    ftruncate(this.#descriptor, size, (error) => {
      if (error === null) this.#size = size
      this.#end()
      done(error === null ? null : diskError(this.path, error))
    })
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (this.#pending === 0) this.#closeDescriptor()
  }

  #closeDescriptor(): void {
    const error = closeDescriptor(this.path, this.#descriptor)
    descriptors.closed('file')
    if (error === null) return
    this.#failedCloses.report(this.path, error)
    if (this.#writeCount > this.#syncedWriteCount) this.#failedCloses.record(this.path, this.#fileId, error)
  }

  #begin(): void {
    this.#checkOpen()
    this.#pending++
    pooledCount++
  }

  #end(): void {
    this.#pending--
    pooledCount--
    if (this.#isClosed && this.#pending === 0) this.#closeDescriptor()
  }

  /** Reads the size from the file system, because a failed write may have been partial. */
  #measure(): void {
    try {
      this.#size = fstatSync(this.#descriptor).size
    } catch {
      // After a failure XFS fails every call. The caller reports the error of the write instead.
    }
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new Error(`${this.path} is used after its close`)
  }
}

/** What is left of chunks after a write that took `written` bytes; empty chunks in front are dropped too. */
function dropWritten(chunks: readonly Uint8Array[], written: number): readonly Uint8Array[] {
  let index = 0
  while (index < chunks.length && written >= chunks[index]!.length) written -= chunks[index++]!.length
  if (index === 0 && written === 0) return chunks
  const rest = chunks.slice(index)
  if (written > 0) rest[0] = rest[0]!.subarray(written)
  return rest
}

/** A partition may be a symbolic link to another disk. A dangling link is not a directory. */
function leadsToDirectory(path: string): boolean {
  return attempt(path, () => {
    try {
      return statSync(path).isDirectory()
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if (code === 'ENOENT' || code === 'ELOOP' || code === 'ENOTDIR') return false
      throw error
    }
  })
}
