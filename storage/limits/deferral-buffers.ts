// The memory for the deferred writes of one log directory (storage/segment/deferred-bytes.ts). A log that gets no
// buffer writes at once.

import type { Host } from '../../host/host.ts'
import { release } from '../../host/memory/slab.ts'

/** Larger writes cost no less per byte. */
const BUFFER_SIZE = 128 * 1024
const MAX_BUFFERS = 64

export class DeferralBuffers {
  readonly #host: Host
  #count = 0

  constructor(host: Host) {
    this.#host = host
  }

  /** Returns null if the write of `size` bytes cannot be deferred. */
  take(size: number): Uint8Array | null {
    if (this.#count === MAX_BUFFERS || size > BUFFER_SIZE) return null
    this.#count++
    return this.#host.slabs.take(BUFFER_SIZE)
  }

  giveBack(buffer: Uint8Array): void {
    this.#count--
    release(buffer)
  }
}
