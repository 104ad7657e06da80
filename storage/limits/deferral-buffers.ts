// The memory for the deferred writes of one log directory (storage/segment/deferred-bytes.ts). A log that gets no
// buffer writes at once.
//
// After a kill -9, only the journal has the records that were deferred. Apache Kafka does not read the journal, and
// would drop them silently. So a folder marks the directory while writes are deferred: Kafka refuses to start on a
// directory with a folder that is not a partition.

import { DiskError } from '../../host/disk.ts'
import type { Host, Timer } from '../../host/host.ts'
import { release } from '../../host/memory/slab.ts'
import { DEFERRAL_MARKER, join } from '../file-names.ts'

/** Larger writes cost no less per byte. */
const BUFFER_SIZE = 128 * 1024
const MAX_BUFFERS = 64
/** The marker is checked this often, and removed if no buffer is in use then. */
const MARKER_CHECK_MS = 1000

export class DeferralBuffers {
  readonly #host: Host
  readonly #markerPath: string
  #count = 0
  /** `refused`: the marker could not be created, so nothing is deferred until the next check. */
  #marker: 'absent' | 'present' | 'refused' = 'absent'
  #timer: Timer | null = null
  #isStopped = false

  constructor(host: Host, directory: string) {
    this.#host = host
    this.#markerPath = join(directory, DEFERRAL_MARKER)
  }

  /** Returns null if the write of `size` bytes cannot be deferred. */
  take(size: number): Uint8Array | null {
    if (this.#count === MAX_BUFFERS || size > BUFFER_SIZE || this.#isStopped) return null
    if (this.#marker === 'absent') this.#mark()
    if (this.#marker !== 'present') return null
    this.#count++
    return this.#host.slabs.take(BUFFER_SIZE)
  }

  giveBack(buffer: Uint8Array): void {
    this.#count--
    release(buffer)
  }

  #mark(): void {
    const isCreated = this.#attempt(() => this.#host.disk.makeDirectory(this.#markerPath))
    this.#marker = isCreated ? 'present' : 'refused'
    this.#checkLater()
  }

  #checkLater(): void {
    this.#timer = this.#host.timers.after(MARKER_CHECK_MS, () => {
      if (this.#count > 0) this.#checkLater()
      else this.unmark()
    })
  }

  /** Call it when the segment files hold all records. */
  unmark(): void {
    this.#marker = 'absent'
    this.#attempt(() => this.#host.disk.removeDirectory(this.#markerPath))
  }

  /**
   * Leaves the marker as it is. Call it before the logs close: an offline log gives its buffer back without having
   * written it.
   */
  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** `isClean`: the segment files hold all records. Otherwise the marker stays until the next start has recovered. */
  close(isClean: boolean): void {
    this.stop()
    // The marker may also be that of an earlier run.
    if (isClean) this.unmark()
  }

  #attempt(run: () => void): boolean {
    try {
      run()
      return true
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#host.logger.warn('the marker of deferred writes cannot be changed', { error: error.message })
      return false
    }
  }
}
