// The memory for the deferred writes of all logs (storage/segment/deferred-bytes.ts). A log that gets no buffer writes
// at once. Sizes are counted in the disk's blocks, so that a simulated disk with tiny blocks reaches every limit.

import { PAGE_SIZE } from '../../host/disk.ts'

/** 128 KiB. Larger writes to the page cache cost no less per byte. */
const BLOCKS_PER_BUFFER = 32
/** 32 MiB: a dozen logs can each collect one write while another is in flight. */
const MAX_BUFFERS = 256

export class DeferralBuffers {
  readonly blockSize: number
  readonly bufferSize: number
  readonly #free: Uint8Array[] = []
  #count = 0

  constructor(blockSize = PAGE_SIZE) {
    this.blockSize = blockSize
    this.bufferSize = BLOCKS_PER_BUFFER * this.blockSize
  }

  get usedCount(): number {
    return this.#count - this.#free.length
  }

  /** Adds `count` buffers to `target`, or adds none and returns false. */
  take(count: number, target: Uint8Array[]): boolean {
    if (this.usedCount + count > MAX_BUFFERS) return false
    for (; this.#free.length < count; this.#count++) this.#free.push(new Uint8Array(this.bufferSize))
    for (let index = 0; index < count; index++) target.push(this.#free.pop()!)
    return true
  }

  giveBack(buffer: Uint8Array): void {
    this.#free.push(buffer)
  }
}
