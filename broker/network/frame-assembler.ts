// Cuts the byte stream of one connection into frames:
//
//   ┌────────────┬───────────────┬───────────────────────┐
//   │ size int32 │ API key int16 │ size - 2 bytes        │ …
//   └────────────┴───────────────┴───────────────────────┘
//                │◄─────────── frame ───────────────────►│
//
// The buffer of a read is reused (host/network.ts), so each frame is copied into its own memory. Only the start of a
// large frame is copied; the rest is received in place. Produce frames use pooled memory (host/memory/slab.ts): their
// bytes go on to the disk and to consumers, and every holder retains them. Handlers of other requests keep views
// without counting references, so those frames are left to the garbage collector.
//
// A frame's memory grows with the bytes received, not with the size that it announces.

import { INITIAL_SIZES } from '../../host/memory/initial-sizes.ts'
import { isPooled, MAX_CUT_SIZE, release, type SlabPool } from '../../host/memory/slab.ts'

const SIZE_LENGTH = 4
const API_KEY_LENGTH = 2
const PRODUCE_API_KEY = 0

/** A frame's buffer is at most this multiple of the bytes received, so a frame that is never sent costs little. */
const GROWTH = 16
/** From this size on, the rest of a frame is received in place. Below it, copying is cheaper. */
const MIN_TARGET_SIZE = 128 * 1024
/** The most that one read receives, and so about the most by which it can exceed a memory budget. */
const MAX_TARGET_SIZE = 1024 * 1024

export type FrameProblem = { readonly size: number; readonly limit: number }

export interface FrameSink {
  /** The sink must release the frame. Returning false drops the remaining bytes of the read. */
  onFrame(frame: Uint8Array): boolean
}

export class FrameAssembler {
  /** The largest frame accepted, in bytes. A change applies from the next frame on. */
  limit: number
  readonly #slabs: SlabPool
  /** The frame's size and API key, of which `#headLength` bytes have been received. */
  #size = 0
  #apiKey = 0
  #headLength = 0
  /** The frame, of which `#length` bytes have been received. null until the size and API key are complete. */
  #frame: Uint8Array | null = null
  #length = 0

  constructor(limit: number, slabs: SlabPool) {
    this.limit = limit
    this.#slabs = slabs
  }

  /** Bytes received of the current frame; 0 between frames. */
  get partialSize(): number {
    return this.#frame === null ? this.#headLength : SIZE_LENGTH + this.#length
  }

  /** Bytes still missing from the current frame; 0 between frames. */
  get missingSize(): number {
    return this.#frame === null ? 0 : this.#size - this.#length
  }

  /** The part of the current frame that the next read should fill in place; null if copying is cheaper. */
  target(): Uint8Array | null {
    const frame = this.#frame
    // A frame that shares a slab may be moved by `unpool`, so no read may write to it directly.
    if (frame === null || frame.length <= MAX_CUT_SIZE || frame.length - this.#length < MIN_TARGET_SIZE) return null
    return frame.subarray(this.#length, Math.min(frame.length, this.#length + MAX_TARGET_SIZE))
  }

  /**
   * Consumes the bytes of one read, which may lie in `target`, and passes the frames that they complete to `sink`.
   * Returns the problem if a size is negative or over the limit; the stream is unusable then.
   */
  push(bytes: Uint8Array, sink: FrameSink): FrameProblem | null {
    let position = 0
    while (position < bytes.length) {
      if (this.#frame === null) {
        position = this.#takeSize(bytes, position)
        if (this.#headLength < SIZE_LENGTH) return null
        const size = this.#size
        if (size < 0 || size > this.limit) return { size, limit: this.limit }
        position = this.#takeApiKey(bytes, position)
        if (this.#headLength < SIZE_LENGTH + Math.min(size, API_KEY_LENGTH)) return null
        this.#begin(bytes.length - position)
      }
      position += this.#take(bytes, position)
      if (this.#length < this.#size) return null
      const frame = this.#frame!
      this.#forget()
      if (!sink.onFrame(frame)) return null
    }
    return null
  }

  /** Called periodically. Copies a slowly arriving frame out of its shared slab, all of which it would pin. */
  unpool(): void {
    const frame = this.#frame
    if (frame === null || !isPooled(frame) || frame.length > MAX_CUT_SIZE) return
    const own = Buffer.allocUnsafeSlow(frame.length)
    own.set(frame.subarray(0, this.#length))
    release(frame)
    this.#frame = own
  }

  /** Releases the partial frame. No read may be writing to it. */
  discard(): void {
    if (this.#frame !== null) release(this.#frame)
    this.#forget()
  }

  #forget(): void {
    this.#frame = null
    this.#length = 0
    this.#size = 0
    this.#apiKey = 0
    this.#headLength = 0
  }

  #takeSize(bytes: Uint8Array, start: number): number {
    let position = start
    while (this.#headLength < SIZE_LENGTH && position < bytes.length) {
      this.#size = (this.#size << 8) | bytes[position++]!
      this.#headLength++
    }
    return position
  }

  #takeApiKey(bytes: Uint8Array, start: number): number {
    let position = start
    const length = SIZE_LENGTH + Math.min(this.#size, API_KEY_LENGTH)
    while (this.#headLength < length && position < bytes.length) {
      this.#apiKey = (this.#apiKey << 8) | bytes[position++]!
      this.#headLength++
    }
    return position
  }

  /** Allocates the frame once its size and API key are known. `ahead` more bytes have been received. */
  #begin(ahead: number): void {
    const length = this.#headLength - SIZE_LENGTH
    const frame = this.#memory(length + ahead)
    if (length === API_KEY_LENGTH) frame[0] = this.#apiKey >>> 8
    if (length > 0) frame[length - 1] = this.#apiKey
    this.#frame = frame
    this.#length = length
  }

  /** Consumes the bytes that belong to the frame, and returns their count. */
  #take(bytes: Uint8Array, position: number): number {
    let frame = this.#frame!
    const length = this.#length
    const taken = Math.min(this.#size - length, bytes.length - position)
    this.#length = length + taken
    // Bytes that were received in place need no copy.
    if (bytes.byteOffset === frame.byteOffset + length && bytes.buffer === frame.buffer) return taken
    if (length + taken > frame.length) {
      const grown = this.#memory(length + taken)
      grown.set(frame.subarray(0, length))
      release(frame)
      this.#frame = frame = grown
    }
    const whole = position === 0 && taken === bytes.length
    frame.set(whole ? bytes : bytes.subarray(position, position + taken), length)
    return taken
  }

  /** Allocates a buffer for a frame of which `arrived` bytes have been received. */
  #memory(arrived: number): Uint8Array {
    const capacity = Math.min(this.#size, Math.max(INITIAL_SIZES.frameBytes, GROWTH * arrived))
    // Node allocates small buffers from a shared pool.
    return this.#apiKey === PRODUCE_API_KEY ? this.#slabs.cut(capacity) : Buffer.allocUnsafe(capacity)
  }
}
