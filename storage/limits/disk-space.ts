// The reserves of all log directories (disk-reserve.ts), and which of them are out of space.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import type { AppendLimit } from './append-limit.ts'
import { DiskReserve, type ReserveUse } from './disk-reserve.ts'

export function isNoSpace(error: unknown): error is DiskError {
  return error instanceof DiskError && error.reason === 'full'
}

/** The disk is broken or read-only. A full disk or a lack of file descriptors is transient, and does not count. */
export function isDiskFailure(error: Error): error is DiskError {
  return error instanceof DiskError && (error.reason === 'failed' || error.reason === 'denied')
}

export class DiskSpace {
  /** Directories of the logs that are offline because an fsync found no space: they need a restart. */
  readonly offlineLogs = new Set<string>()
  /** null while the broker has no limit for its storage. */
  limit: AppendLimit | null = null
  /** Whether the catalog's log may spend the reserves. It is set before `protect` is called. */
  hasCatalogPart = false
  readonly #host: Host
  readonly #reserves = new Map<string, DiskReserve>()

  constructor(host: Host) {
    this.#host = host
  }

  /** Keeps a reserve in this log directory. Call it before any log there is opened. */
  protect(directory: string): void {
    if (this.#reserves.has(directory)) return
    this.#reserves.set(directory, new DiskReserve(this.#host, directory, this.hasCatalogPart))
  }

  reserveOf(directory: string): DiskReserve | null {
    return this.#reserves.get(directory) ?? null
  }

  fullDirectories(): string[] {
    return [...this.#reserves.values()].filter(({ isDiskFull }) => isDiskFull).map(({ directory }) => directory)
  }

  /**
   * For one write in a log directory that may use its reserve. The function takes each error of that write, and returns
   * true when it has freed space for another attempt.
   */
  spender(directory: string, use: ReserveUse): (error: unknown) => boolean {
    let failureCount = 0
    return (error) => isNoSpace(error) && this.reserveOf(directory)?.release(use, ++failureCount) === true
  }

  /** Retries `write` while it fails for lack of space and the reserve can release more. */
  spendOn<Result>(directory: string, use: ReserveUse, write: () => Result): Result {
    const freeSpaceFor = this.spender(directory, use)
    for (;;) {
      try {
        return write()
      } catch (error) {
        if (!freeSpaceFor(error)) throw error
      }
    }
  }

  stop(): void {
    for (const reserve of this.#reserves.values()) reserve.stop()
  }
}
