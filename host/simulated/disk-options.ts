// The options of a simulated disk, and the errors that it returns.

import { DiskError, type DiskErrorReason } from '../disk.ts'

/** The bounds in milliseconds between which the duration of a call is drawn. */
export type Latency = readonly [number, number]

export type PoolCall = 'read' | 'write' | 'sync'

/** `cache` is a blocking read or write through the page cache. */
export type DiskCall = PoolCall | 'cache'

/** A call that hangs tries this often whether the disk responds again. */
export const HUNG_RETRY_MS = 250

export interface DiskOptions {
  /** The capacity in bytes; unlimited by default. */
  capacity?: number
  /** No file or directory can be created. */
  isOutOfInodes?: boolean
  /**
   * These calls do not complete while this is set: fsyncs, also every call in the thread pool, or also blocking reads
   * and writes. A blocking call that hangs stops its process.
   */
  hangs?: 'sync' | 'pool' | 'all'
  /** As the usual file systems of macOS and Windows: a name keeps its case, and is found in any other. */
  ignoresCase?: boolean
  /**
   * Refuses what Windows refuses: certain names, an fsync of a directory or of a file that is open for reading, a
   * rename onto a directory, and moving or removing a closed file that still has a call in the thread pool.
   */
  hasWindowsRules?: boolean
  /** `Disk.blockSize`, a power of two. A process reads it at its start. */
  blockSize?: number | undefined
  /** `Disk.limitBytesPerMs`. It may change at any time, and slows no call down. */
  limitBytesPerMs?: number | undefined
  /** The size of the thread pool, 64 by default. It only decides `hasSpareThreads`: no call waits for a thread. */
  threadCount?: number
  /** Of a read in the thread pool. */
  readLatencyMs?: Latency
  /** Of a write in the thread pool. */
  writeLatencyMs?: Latency
  /** Of every fsync, blocking or not. */
  syncLatencyMs?: Latency
  /** Of a blocking read or write through the page cache. */
  cacheLatencyMs?: Latency
}

export type DiskOperation = 'open' | 'read' | 'write' | 'sync' | 'truncate' | 'rename' | 'remove' | 'makeDirectory'

/** Runs `run` after a delay, unless the process that asked has ended by then. */
export type Schedule = (delayMs: number, run: () => void) => void

/** The thread that makes blocking calls (event-loop.ts). */
export interface Blocker {
  block(durationMs: number): void
  hangWhile(isHanging: () => boolean): void
}

const messages: Readonly<Record<DiskErrorReason, string>> = {
  missing: 'no such file or directory',
  exists: 'exists already',
  full: 'no space left on device',
  locked: 'locked by another process (pid 1); stop it or choose another directory',
  denied: 'permission denied',
  exhausted: 'too many open files',
  failed: 'input/output error',
}

export function diskError(reason: DiskErrorReason, path: string): DiskError {
  return new DiskError(reason, path, messages[reason])
}

/** Returns the DiskError that `run` throws, for calls that report it through a callback. */
export function attempted(run: () => void): DiskError | null {
  try {
    run()
    return null
  } catch (error) {
    if (error instanceof DiskError) return error
    throw error
  }
}
