// Errors of close(2). NFS and FUSE write a file back when it is closed and report a failure there, once: an fsync
// through a later descriptor succeeds although the bytes are lost. So the error is kept, and that fsync fails with it.

import type { DiskError } from '../disk.ts'
import type { Logger } from '../host.ts'
import { LogRateLimiter } from '../logging/log-rate-limiter.ts'
import { realClock } from './time.ts'

/** Beyond this the oldest error is dropped. The first one that reaches an fsync takes its log directory offline. */
const MAX_KEPT = 10_000

export class FailedCloses {
  readonly #logger: Logger
  readonly #logLimiter = new LogRateLimiter(realClock)
  readonly #kept = new Map<string, { readonly fileId: string; readonly error: DiskError }>()

  constructor(logger: Logger) {
    this.#logger = logger
  }

  report(path: string, error: Error | null): void {
    if (error !== null && this.#logLimiter.take())
      this.#logger.warn('closing a file failed', { path, error: error.message })
  }

  /** Records the error of a file that had writes which no fsync had covered. */
  record(path: string, fileId: string, error: DiskError): void {
    const [oldest] = this.#kept.keys()
    if (oldest !== undefined && this.#kept.size >= MAX_KEPT) this.#kept.delete(oldest)
    this.#kept.set(path, { fileId, error })
  }

  /** The error that an fsync of this file has to report, once. Another file at the same path has none. */
  take(path: string, fileId: string): DiskError | null {
    const kept = this.#kept.get(path)
    this.#kept.delete(path)
    return kept?.fileId === fileId ? kept.error : null
  }
}
