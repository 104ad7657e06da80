// A file in each log directory that reserves space for a full disk. It is released piece by piece for the writes that
// startup and cleanup need: the metadata log, checkpoints, the new segment that lets retention delete the last one,
// and the copy of a small end that has to be truncated from a log.
//
//   whole ── such a write finds no room: the file is shortened ──► spent: the directory's logs refuse appends
//     ▲                                                              │ deletions, the operator
//     └───────────── there is room again, the file is refilled ◀─────┘
//
// The pieces are small because any other writer on the file system may take the freed space. The file is filled with
// zeros, since a sparse file would reserve nothing. An in-memory disk is never full, and has no reserve.
//
// With tiered storage the file has a further part for the catalog. Records leave a full disk only once the catalog has
// recorded their upload.

import { DiskError, type DiskFile, type Space, withFile } from '../../host/disk.ts'
import type { Host, Timer } from '../../host/host.ts'
import { every } from '../../host/scheduling/every.ts'
import { join } from '../file-names.ts'

export const RESERVE_FILE = '.milena-reserve'
/** A metadata record takes some hundred bytes, a checkpoint of 10,000 partitions 300 KB. */
const SIZE = 1024 * 1024
/** The catalog's part, and the most that it takes of a disk. Recording the upload of 1 GiB takes up to 1 MiB. */
const CATALOG_SIZE = 32 * 1024 * 1024
const MAX_CATALOG_FRACTION = 0.01
/** The first piece that a write gets. Each further attempt of the same write gets twice as much. */
const PIECE_SIZE = 16 * 1024
/** Room for a batch of the default maximum size. A full disk counts as full until this much is free. */
const USABLE_SIZE = 1024 * 1024
/** With less free space the disk counts as full even before a write has failed. */
const NEARLY_NO_SIZE = 64 * 1024
/** Optional writes, such as journal preallocation, leave this much free, so as not to take what a deletion frees. */
const AMPLE_SIZE = 32 * 1024 * 1024
const LARGEST_DISK = 2 ** 50
/** Assumed where a file system reports no sizes: there only failed writes show that it is full. */
const UNKNOWN_SPACE: Space = { freeSize: LARGEST_DISK, totalSize: LARGEST_DISK, isOutOfInodes: false }
const CHECK_MS = 1000
/** No write fails when the logs reach a headroom, so they take from it what they write in this time. */
const HEADROOM_CHECK_MS = 100
const MAX_HEADROOM_FRACTION = 0.25
const FREE_SIZE_VALID_MS = 50
/** A failed write marks the disk as full for at least this long: an exceeded quota does not show in the free space. */
const FULL_AFTER_FAILURE_MS = 3000

/** The part of the reserve that the copies of truncated records may take. */
export const SET_ASIDE_SIZE = (SIZE * 3) / 8
/** How much of the reserve each use has to leave for the more important ones. */
const KEPT_SIZES = {
  metadata: 0,
  checkpoint: SIZE / 4,
  segment: SIZE / 2,
  setAside: SIZE - SET_ASIDE_SIZE,
  catalog: SIZE,
} as const

export type ReserveUse = keyof typeof KEPT_SIZES

export class DiskReserve {
  readonly directory: string
  /** Part of the reserve has been released. The directory's logs refuse appends until it is refilled. */
  isSpent = false
  readonly #host: Host
  readonly #path: string
  readonly #wholeSize: number
  #size = 0
  #headroomSize = 0
  #headroomChecks: Timer | null = null
  #isRefilling = false
  #isStopped = false
  #timer: Timer | null = null
  #lastFailureMs: number | null = null
  #lastFailureText = ''
  #recentFreeSize = 0
  #freeSizeValidUntilMs = Number.NEGATIVE_INFINITY

  constructor(host: Host, directory: string, hasCatalogPart: boolean) {
    this.#host = host
    this.directory = directory
    this.#path = join(directory, RESERVE_FILE)
    const { freeSize, totalSize } = this.#space()
    this.#wholeSize = SIZE + (hasCatalogPart ? Math.min(CATALOG_SIZE, Math.floor(totalSize * MAX_CATALOG_FRACTION)) : 0)
    if (freeSize > LARGEST_DISK) return
    this.#attempt(() => {
      if (host.disk.exists(this.#path))
        this.#size = withFile(this.#host.disk, this.#path, 'write', (file) => file.size())
    })
    if (this.#size >= this.#wholeSize) return
    if (!this.#hasRoomToRefill) this.#markSpent()
    this.#refill()
  }

  /** Appends are refused or would fail for lack of space. */
  get isDiskFull(): boolean {
    const { freeSize, isOutOfInodes } = this.#space()
    if (this.isSpent || isOutOfInodes) return true
    if (this.#lastFailureMs === null) return freeSize < NEARLY_NO_SIZE
    if (freeSize < USABLE_SIZE || this.#host.clock.monotonic() < this.#lastFailureMs + FULL_AFTER_FAILURE_MS)
      return true
    this.#lastFailureMs = null
    return false
  }

  get isOutOfInodes(): boolean {
    return this.#space().isOutOfInodes
  }

  /** The error of the writes that fail although space is free, as at a quota or a limit on file sizes; else null. */
  get limitError(): string | null {
    const { freeSize } = this.#space()
    const hasSpace = freeSize >= AMPLE_SIZE && freeSize !== UNKNOWN_SPACE.freeSize
    return this.#lastFailureMs !== null && hasSpace ? this.#lastFailureText : null
  }

  get hasAmpleSpace(): boolean {
    return !this.isDiskFull && this.#space().freeSize >= AMPLE_SIZE
  }

  /** The free bytes a moment ago, or 0 if the disk counted as full. It is cheap enough to ask at every write. */
  recentFreeSize(nowMs: number): number {
    if (nowMs >= this.#freeSizeValidUntilMs) {
      this.#recentFreeSize = this.isDiskFull ? 0 : this.#space().freeSize
      this.#freeSizeValidUntilMs = nowMs + FREE_SIZE_VALID_MS
    }
    return this.#recentFreeSize
  }

  /** A write or a sync in the directory has failed for lack of space. */
  noteFull({ text }: DiskError): void {
    this.#lastFailureText = text
    this.#lastFailureMs = this.#host.clock.monotonic()
    this.#recentFreeSize = 0
  }

  /** Frees space for a write that has failed `failureCount` times. False: the reserve has nothing left for this use. */
  release(use: ReserveUse, failureCount: number): boolean {
    const size = Math.max(KEPT_SIZES[use], this.#size - PIECE_SIZE * 2 ** (failureCount - 1))
    if (size >= this.#size || this.#isRefilling || this.#isStopped) return false
    // Only the metadata log may remove the file, and a shorter one frees no inode.
    if (use !== 'metadata' && this.#space().isOutOfInodes) return false
    this.#markSpent()
    this.#refillLater()
    return this.#attempt(() => {
      // Removing the file frees its inode too.
      if (size === 0) this.#host.disk.remove(this.#path)
      else withFile(this.#host.disk, this.#path, 'write', (file) => file.truncate(size))
      this.#size = size
    })
  }

  /** For another process that needs room on this disk: the disk counts as full while no more than this is free. */
  leaveFree(size: number): void {
    this.#headroomSize = Math.min(size, this.#space().totalSize * MAX_HEADROOM_FRACTION)
    this.#headroomChecks = every(this.#host.timers, HEADROOM_CHECK_MS, () => {
      if (this.isSpent || this.#isRefilling || this.#space().freeSize > 0) return
      this.#markSpent()
      this.#refillLater()
    })
  }

  stop(): void {
    this.#headroomChecks?.cancel()
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #markSpent(): void {
    if (this.isSpent) return
    this.isSpent = true
    const fields = { directory: this.directory, freeSize: this.#space().freeSize }
    this.#host.logger.error('the disk is full: nothing is appended until there is room', fields)
  }

  #space(): Space {
    try {
      const space = this.#host.disk.space(this.directory)
      const freeSize = Math.max(0, space.freeSize - this.#headroomSize)
      return space.totalSize > 0 ? { ...space, freeSize } : UNKNOWN_SPACE
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      return UNKNOWN_SPACE
    }
  }

  #attempt(run: () => void): boolean {
    try {
      run()
      return true
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#host.logger.warn('the reserve for a full disk cannot be used', { error: error.message })
      return false
    }
  }

  #refillLater(): void {
    this.#timer?.cancel()
    this.#timer = this.#host.timers.after(CHECK_MS, () => this.#refill())
  }

  get #hasRoomToRefill(): boolean {
    return this.#space().freeSize >= Math.max(SIZE, this.#wholeSize - this.#size) + USABLE_SIZE
  }

  #refill(): void {
    if (!this.#hasRoomToRefill) {
      this.#refillLater()
      return
    }
    try {
      const file = this.#host.disk.open(this.#path, 'write')
      this.#isRefilling = true
      // The write runs in the thread pool, so that startup does not wait for it.
      file.write([new Uint8Array(Math.max(0, this.#wholeSize - this.#size))], this.#size, (error) => {
        if (error === null) file.sync((failure) => this.#refilled(file, failure))
        else this.#refilled(file, error)
      })
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#refillLater()
    }
  }

  #refilled(file: DiskFile, error: DiskError | null): void {
    this.#size = file.size()
    file.close()
    this.#isRefilling = false
    if (this.#isStopped) return
    if (error !== null) {
      this.#refillLater()
      return
    }
    if (this.isSpent) this.#host.logger.info('there is room on the disk again', { directory: this.directory })
    this.isSpent = false
  }
}
