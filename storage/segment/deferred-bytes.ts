// The last bytes of an active segment, kept in memory so that many small appends share one write. They count as
// written: readers get them through `SegmentView`. Only bytes that are not acknowledged until the journal or an fsync
// has made them durable are deferred (docs/internals/decisions/deferred-writes.md).
//
//   .log   0 ──────────────── position ──────────── end
//          │ in the file      │ deferred            │
//
// A failed write may leave some of the bytes in the file as well. That is harmless, because they never change.

import type { DeferralBuffers } from '../limits/deferral-buffers.ts'

export class DeferredBytes {
  /** The position of the first byte in the file. */
  position: number
  end: number
  readonly #pool: DeferralBuffers
  readonly #buffers: Uint8Array[] = []
  /** The position that the first buffer stands for. */
  #base: number
  #pins = 0

  constructor(pool: DeferralBuffers, position: number) {
    this.#pool = pool
    this.position = position
    this.end = position
    this.#base = position
  }

  get size(): number {
    return this.end - this.position
  }

  /** Copies the chunks, which have `size` bytes together. Returns false if there is no room for all of them. */
  add(chunks: readonly Uint8Array[], size: number): boolean {
    const { bufferSize } = this.#pool
    const missingCount = Math.ceil((this.end + size - this.#base) / bufferSize) - this.#buffers.length
    if (missingCount > 0 && !this.#pool.take(missingCount, this.#buffers)) return false
    for (const chunk of chunks) {
      for (let from = 0; from < chunk.length;) {
        const at = this.end - this.#base
        const partSize = Math.min(chunk.length - from, bufferSize - (at % bufferSize))
        const part = partSize === chunk.length ? chunk : chunk.subarray(from, from + partSize)
        this.#buffers[Math.floor(at / bufferSize)]!.set(part, at % bufferSize)
        from += partSize
        this.end += partSize
      }
    }
    return true
  }

  /** The chunks are valid until their bytes are dropped, or for as long as they are pinned. */
  chunksUpTo(end: number, from = this.position): Uint8Array[] {
    const { bufferSize } = this.#pool
    const chunks: Uint8Array[] = []
    for (let position = from; position < end;) {
      const at = position - this.#base
      const start = at % bufferSize
      const chunk = this.#buffers[Math.floor(at / bufferSize)]!.subarray(start, start + end - position)
      chunks.push(chunk)
      position += chunk.length
    }
    return chunks
  }

  /** Copies what a read of `target` from `position` needs of these bytes, and returns how many that are. */
  copyTo(target: Uint8Array, position: number): number {
    const from = Math.max(position, this.position)
    let size = 0
    for (const chunk of this.chunksUpTo(Math.min(position + target.length, this.end), from)) {
      target.set(chunk, from - position + size)
      size += chunk.length
    }
    return size
  }

  /** Nothing may be added once all bytes are dropped. */
  dropUpTo(end: number): void {
    this.position = Math.max(this.position, end)
    this.#freeBuffers()
  }

  /** Keeps the buffers from being reused while the thread pool reads them. */
  pin(): void {
    this.#pins++
  }

  unpin(): void {
    this.#pins--
    this.#freeBuffers()
  }

  #freeBuffers(): void {
    if (this.#pins > 0) return
    const { bufferSize } = this.#pool
    while (this.#buffers.length > 0 && (this.size === 0 || this.#base + bufferSize <= this.position)) {
      this.#pool.giveBack(this.#buffers.shift()!)
      this.#base += bufferSize
    }
  }
}
