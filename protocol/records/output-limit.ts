/** Bounds the memory and the time of one decompression, so that a small batch cannot become a large one. */

import { OversizeBatch } from './errors.ts'

/** Setting up a decoder for a frame takes about as long as decoding this many bytes, however little the frame holds. */
const BYTES_PER_FRAME = 8 * 1024
const MIN_FRAME_LIMIT = 64

export class OutputLimit {
  /**
   * Whether the Java client and librdkafka can both decode the input so far. A decoder clears it when it tolerates
   * something that one of them does not. It begins as false unless the caller wants to know, which saves the checks.
   */
  isPortable: boolean
  readonly #maxSize: number
  #size = 0
  #frameCount = 0

  constructor(maxSize: number, checksPortability = false) {
    this.isPortable = checksPortability
    this.#maxSize = maxSize
  }

  /** Bytes of output that are still allowed. */
  get left(): number {
    return this.#maxSize - this.#size
  }

  get frameCount(): number {
    return this.#frameCount
  }

  addOutput(size: number): void {
    this.#size += size
    if (this.#size > this.#maxSize) throw this.exceeded()
  }

  /** Counts a gzip member, a zstd frame or a snappy block. */
  addFrame(): void {
    const maxCount = Math.max(MIN_FRAME_LIMIT, Math.floor(this.#maxSize / BYTES_PER_FRAME))
    if (++this.#frameCount > maxCount) throw new OversizeBatch(`compressed records in more than ${maxCount} frames`)
  }

  exceeded(): OversizeBatch {
    return new OversizeBatch(`compressed records of more than ${this.#maxSize} bytes`)
  }
}
