// Extends the writes of one journal file to whole pages. Before it changes a part of a page that is not in the page
// cache, Linux reads the page, and that read queues behind those of all consumers. A whole page needs no read.
//
//   pages      │                   │                   │
//   file       ═══════════════╡ record       ╞
//   write      ╞═ from memory ╪══════════════╪ zeros ══╡
//
// Earlier records are written again with the same bytes, as the kernel does whenever it writes a page back. So a torn
// write harms none of them.

import { PAGE_SIZE } from '../../../host/disk.ts'
import { toSectors } from './journal-layout.ts'

export class JournalPages {
  readonly pageSize: number
  /** A copy of the page with the head. */
  readonly first: Uint8Array
  /** Begins with the bytes of the page that the last record has filled in part. */
  readonly #last: Uint8Array
  readonly #zeros: Uint8Array

  constructor(blockSize = PAGE_SIZE) {
    this.pageSize = toSectors(blockSize)
    this.first = new Uint8Array(this.pageSize)
    this.#last = new Uint8Array(this.pageSize)
    this.#zeros = new Uint8Array(this.pageSize)
  }

  /** The bytes from `position` to the next page boundary; 0 at a boundary. */
  restAt(position: number): number {
    return this.roundUp(position) - position
  }

  roundUp(position: number): number {
    return Math.ceil(position / this.pageSize) * this.pageSize
  }

  /** The write that puts `bytes` at `position`, where the bytes of the last `remember` have ended. */
  around(bytes: Uint8Array, position: number): { chunks: Uint8Array[]; start: number } {
    const before = this.#last.subarray(0, position % this.pageSize)
    const after = this.#zeros.subarray(0, this.restAt(position + bytes.length))
    return { chunks: [before, bytes, after], start: position - before.length }
  }

  /** The file has `bytes` at `position`. Call it after their write, because it changes that write's chunks. */
  remember(bytes: Uint8Array, position: number): void {
    const { pageSize } = this
    if (position < pageSize) this.first.set(bytes.subarray(0, pageSize - position), position)
    const lastSize = (position + bytes.length) % pageSize
    if (lastSize >= bytes.length) this.#last.set(bytes, lastSize - bytes.length)
    else this.#last.set(bytes.subarray(bytes.length - lastSize))
  }
}
