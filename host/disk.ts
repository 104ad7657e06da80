// A disk: files that are read and written by position, and directories.
//
// There are two kinds of call. Rare or cheap ones (open, rename, list, a small read) are synchronous and throw
// DiskError. Those that may wait for the device (an fsync, a cold read, a large write, a removal) take a callback and
// run in the thread pool; the callback never runs within the call itself. Written data is durable only after an fsync
// of the file, and a created, renamed or removed entry only after an fsync of its directory.
//
// New files and directories are for their owner only, because the metadata, the catalog and the journal hold secrets.

/** The unit in which Linux caches a file on the usual file systems, and reads it before a write that changes a part. */
export const PAGE_SIZE = 4096

export interface Disk {
  /** Why fsynced data may not survive a power failure on this platform; absent where it does. */
  readonly durabilityGap?: string | undefined
  /** Replaces `PAGE_SIZE` as the unit of write sizes. A simulation lowers it, so that small records fill buffers. */
  readonly blockSize?: number | undefined
  /** Replaces the measured throughput of a disk at its limit. A simulation sets it, so that a light load is at one. */
  readonly limitBytesPerMs?: number | undefined
  /** One more call would leave a quarter of the thread pool idle. Absent where calls cannot run concurrently. */
  hasSpareThreads?(): boolean
  /** `read`: must exist. `write`: read and write, created when missing. */
  open(path: string, mode: 'read' | 'write'): DiskFile
  /** Also true when an I/O or permission error leaves it unknown: using the path then fails with that error. */
  exists(path: string): boolean
  /** Creates missing parents too; no error when it exists. */
  makeDirectory(path: string): void
  /** Whether only the owner has any permission on the file or directory. True where permissions are not modes. */
  isPrivate(path: string): boolean
  /** Leaves only the owner's permissions. Throws DiskError 'denied' for what is not this user's alone. */
  restrict(path: string): void
  /** The entries of a directory, sorted by name. Throws DiskError 'missing' if the directory does not exist. */
  list(path: string): DirectoryEntry[]
  /** Replaces `to` atomically. No file that this moves or replaces may be open, because Windows would refuse. */
  rename(from: string, to: string): void
  /** Gives a file a second name, which must be new. Some file systems refuse, with any reason. */
  link(from: string, to: string): void
  /** Removes a file; no error when it is missing. */
  remove(path: string): void
  /** Like `remove`, in the thread pool. */
  removeLater(path: string, done: DiskCallback): void
  /** Removes a directory with all that is in it; no error when it is missing. */
  removeDirectory(path: string): void
  syncDirectory(path: string): void
  /** Like `syncDirectory`, in the thread pool. Covers the entries that exist at the time of the call. */
  syncDirectoryLater(path: string, done: DiskCallback): void
  /** The size and free space of the file system that holds `path`. */
  space(path: string): Space
  /** The file system that holds `path`, or would hold it. Absent on Windows and in memory. */
  mountOf?(path: string): Mount
  /**
   * Takes the exclusive lock that keeps two brokers off one directory; throws DiskError 'locked' when another process
   * holds it.
   */
  lock(path: string): DiskLock
}

export interface Space {
  /** Bytes free for new data. */
  readonly freeSize: number
  readonly totalSize: number
  /** No file can be created, however many bytes are free. */
  readonly isOutOfInodes: boolean
}

export interface Mount {
  readonly point: string
  /** Tells two disks at one mount point apart; 0 if it cannot. */
  readonly createdMs: number
}

export interface DirectoryEntry {
  readonly name: string
  readonly isDirectory: boolean
}

export interface DiskLock {
  release(): void
}

export type DiskCallback = (error: DiskError | null) => void

export interface DiskFile {
  readonly path: string
  /** The file had another hard link when it was opened, so a write also changes that copy. */
  readonly isLinked: boolean
  /** The modification time when the file was opened. A disk in memory keeps none. */
  readonly modifiedMs?: number | undefined
  /** A read through this handle is in the thread pool. On XFS, a write of the file waits for it. */
  readonly isBeingRead?: boolean
  /** Bytes, as last written or truncated through this handle (or as found at open). */
  size(): number
  /** Asks the file system, and so sees what other processes have done. null: the file has been removed. */
  currentSize(): number | null
  /** Fills `target` from `position`; returns the bytes read, fewer than asked only at the file's end. */
  readSync(target: Uint8Array, position: number): number
  read(target: Uint8Array, position: number, done: (error: DiskError | null, readSize: number) => void): void
  /** Writes all chunks in order from `position`, or throws. */
  writeSync(chunks: readonly Uint8Array[], position: number): void
  /** Like `writeSync`, in the thread pool. The chunks must not change before `done`. */
  write(chunks: readonly Uint8Array[], position: number, done: DiskCallback): void
  /** fdatasync: what was written before the call is durable at `done`. */
  sync(done: DiskCallback): void
  syncSync(): void
  /** Shortens the file, or extends it with zeros. */
  truncate(size: number): void
  /** Like `truncate`, in the thread pool. */
  truncateLater(size: number, done: DiskCallback): void
  /** Idempotent, and never throws. Writes that a failed close may have lost make the file's next sync fail. */
  close(): void
}

/** `exhausted`: too many files are open. The call had no effect, and a retry may succeed. */
export type DiskErrorReason = 'missing' | 'exists' | 'full' | 'locked' | 'denied' | 'exhausted' | 'failed'

export class DiskError extends Error {
  readonly reason: DiskErrorReason
  readonly path: string
  /** The message without the path, which can name a topic. */
  readonly text: string
  constructor(reason: DiskErrorReason, path: string, message: string) {
    super(`${path}: ${message}`)
    this.name = 'DiskError'
    this.reason = reason
    this.path = path
    this.text = message
  }
}

/** Closes the file when `use` returns. An operation in the thread pool still completes. */
export function withFile<T>(
  disk: Pick<Disk, 'open'>,
  path: string,
  mode: 'read' | 'write',
  use: (file: DiskFile) => T,
): T {
  const file = disk.open(path, mode)
  try {
    return use(file)
  } finally {
    file.close()
  }
}

export const fileSize = (disk: Disk, path: string): number => withFile(disk, path, 'read', (file) => file.size())

/** An operation in the thread pool as a promise. */
export function awaitIo<T>(start: (done: (error: Error | null, result?: T) => void) => void): Promise<T> {
  return new Promise((resolve, reject) => start((error, result) => (error === null ? resolve(result!) : reject(error))))
}

/** For a `catch` that expects only the disk to fail. Throws any other error. */
export function asDiskError(error: unknown): DiskError {
  if (error instanceof DiskError) return error
  throw error
}
