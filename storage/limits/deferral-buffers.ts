// The memory for the deferred writes of all logs (storage/segment/deferred-bytes.ts). A log that gets no buffer writes
// at once. Sizes are counted in the disk's blocks, so that a simulated disk with tiny blocks reaches every limit.

import type { DirectIo } from '../../host/disk.ts'

const DEFAULT_BLOCK_SIZE = 4096
/** 128 KiB. Larger writes to the page cache cost no less per byte, and smaller direct writes cost more than those. */
const BLOCKS_PER_BUFFER = 32
/** 32 MiB: a dozen logs can each collect one write while another is in flight. */
const MAX_BUFFERS = 256

export class DeferralBuffers {
  readonly blockSize: number
  readonly bufferSize: number
  #direct: DirectIo | null
  readonly #free: Uint8Array[] = []
  #count = 0

  /** `direct` is null if every write goes through the page cache. */
  constructor(direct: DirectIo | null, blockSize = direct?.blockSize ?? DEFAULT_BLOCK_SIZE) {
    this.#direct = direct
    this.blockSize = blockSize
    this.bufferSize = BLOCKS_PER_BUFFER * this.blockSize
  }

  /** All buffers can be the source of a direct write. */
  get areAligned(): boolean {
    return this.#direct !== null
  }

  get usedCount(): number {
    return this.#count - this.#free.length
  }

  /** Adds `count` buffers to `target`, or adds none and returns false. */
  take(count: number, target: Uint8Array[]): boolean {
    if (this.usedCount + count > MAX_BUFFERS) return false
    while (this.#free.length < count) this.#allocate()
    for (let index = 0; index < count; index++) target.push(this.#free.pop()!)
    return true
  }

  giveBack(buffer: Uint8Array): void {
    this.#free.push(buffer)
  }

  #allocate(): void {
    const { bufferSize } = this
    // Each aligned allocation reserves gigabytes of address space, while pages that are never used cost nothing.
    const aligned = this.#direct?.allocate(MAX_BUFFERS * bufferSize) ?? null
    if (aligned === null) this.#direct = null
    const memory = aligned ?? new Uint8Array(bufferSize)
    for (let end = memory.length; end > 0; end -= bufferSize) this.#free.push(memory.subarray(end - bufferSize, end))
    this.#count += memory.length / bufferSize
  }
}
