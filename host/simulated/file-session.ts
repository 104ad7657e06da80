// What an open file of a simulated disk needs of the process that has opened it.

import type { DiskError } from '../disk.ts'
import type { DiskCall, DiskOperation, PoolCall } from './disk-options.ts'
import type { FileContent } from './file.ts'
import type { Medium } from './medium.ts'

export interface FileSession {
  mediumOf(path: string): Medium
  /** Throws the error that `fault` injects for this operation, or a plain Error if the process has ended. */
  check(operation: DiskOperation | null, path: string): void
  /** As check, for calls with a callback. */
  attempt(operation: DiskOperation, path: string): DiskError | null
  later(call: PoolCall, medium: Medium, run: () => void): void
  /** Keeps the process busy for the time of a blocking call. */
  block(call: DiskCall, medium: Medium): void
  /** `interrupt` is called when the process ends before the write is done. */
  track(interrupt: () => void): () => void
  /** Counts a handle of the file, until the result is called. */
  opened(content: FileContent): () => void
}
