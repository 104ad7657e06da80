// The options of a simulated disk, and the errors that it returns.

import { type DirectIo, type DirectMode, DiskError, type DiskErrorReason } from '../disk.ts'
import type { FileContent } from './file.ts'
import type { SeededRandom } from './random.ts'

/** The bounds in milliseconds between which the duration of a call is drawn. */
export type Latency = readonly [number, number]

export type PoolCall = 'read' | 'write' | 'sync'

export interface DiskOptions {
  /** The capacity in bytes; unlimited by default. */
  capacity?: number
  /** No file or directory can be created. */
  isOutOfInodes?: boolean
  /** Fsyncs in the thread pool, or all calls there, do not complete while this is set. */
  hangs?: 'sync' | 'all'
  /** As the usual file systems of macOS and Windows: a name keeps its case, and is found in any other. */
  ignoresCase?: boolean
  /**
   * Refuses what Windows refuses: certain names, an fsync of a directory or of a file that is open for reading, a
   * rename onto a directory, and moving or removing a closed file that still has a call in the thread pool.
   */
  hasWindowsRules?: boolean
  /** The block size of direct writes, a power of two. Without it there are none. A process reads it at its start. */
  directBlockSize?: number | undefined
  readLatencyMs?: Latency
  writeLatencyMs?: Latency
  syncLatencyMs?: Latency
}

export type DiskOperation = 'open' | 'read' | 'write' | 'sync' | 'truncate' | 'rename' | 'remove' | 'makeDirectory'

/** The medium, which outlives the processes that use it (disk.ts). */
export interface Medium {
  readonly options: DiskOptions
  readonly random: SeededRandom
  /** Injects I/O errors: the operation fails with the reason returned. A failed write may be partial. */
  readonly fault: ((operation: DiskOperation, path: string) => DiskErrorReason | null) | null
  readonly directWriteCounts: Record<DirectMode, number>
  freeSize(): number
  grow(size: number): void
}

/** The process that has a file open, and its disk (disk-session.ts). */
export interface FileSession {
  readonly disk: Medium
  readonly direct: DirectIo | undefined
  /** Throws the error that `fault` injects for this operation, or a plain Error if the process has ended. */
  check(operation: DiskOperation | null, path: string): void
  /** As check, for calls with a callback. */
  attempt(operation: DiskOperation, path: string): DiskError | null
  later(call: PoolCall, run: () => void): void
  /** `interrupt` is called when the process ends before the write is done. */
  track(interrupt: (hasLostPower: boolean) => void): () => void
  /** Counts a handle of the file, until the result is called. */
  opened(content: FileContent): () => void
}

/** Runs `run` after a delay, unless the process that asked has ended by then. */
export type Schedule = (delayMs: number, run: () => void) => void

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
