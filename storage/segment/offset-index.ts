// Offset index of a segment: from an offset to a position in the .log file, one entry each index.interval.bytes.
//
//    0               4          8
//   +---------------+----------+
//   | last offset   | position |   the last offset of a batch, relative to the segment's base offset, and where that
//   | i32           | i32      |   batch begins. Both grow from entry to entry.
//   +---------------+----------+
//
// Source: OffsetIndex, AbstractIndex.

import type { Disk } from '../../host/disk.ts'
import { lastPassing } from '../../protocol/binary-search.ts'
import type { IndexMemory } from '../limits/index-memory.ts'
import { SparseIndex } from './sparse-index.ts'

export const OFFSET_INDEX_ENTRY_SIZE = 8

export class OffsetIndex extends SparseIndex {
  constructor(disk: Disk, memory: IndexMemory, path: string, baseOffset: number) {
    super(disk, memory, path, baseOffset, OFFSET_INDEX_ENTRY_SIZE)
  }

  append(lastOffset: number, position: number): void {
    const at = this.grow()
    this.view.setInt32(at, lastOffset - this.baseOffset)
    this.view.setInt32(at + 4, position)
  }

  offsetAt(index: number): number {
    const at = this.at(index)
    return this.baseOffset + this.view.getInt32(at)
  }

  positionAt(index: number): number {
    const at = this.at(index)
    return this.view.getInt32(at + 4)
  }

  /** A position at or before the batch that holds `offset`; 0 if no entry is that low, or the entry is invalid. */
  lookup(offset: number): number {
    const index = this.floor(offset)
    return index < 0 ? 0 : Math.max(0, this.positionAt(index))
  }

  /** The position of the first indexed batch at or after `position`; null if there is none. */
  positionAtOrAfter(position: number): number | null {
    const index = this.#countBelow(position)
    return index < this.count ? this.positionAt(index) : null
  }

  /** The position of the last indexed batch at or before `position`; 0 if there is none. */
  positionAtOrBefore(position: number): number {
    const index = this.#countBelow(position + 1)
    return index === 0 ? 0 : this.positionAt(index - 1)
  }

  /** The number of entries for batches that start before `position`. */
  #countBelow(position: number): number {
    return lastPassing(this.count, (index) => this.positionAt(index) < position) + 1
  }

  /** The highest offset that has an entry; the base offset when there is none. */
  get lastOffset(): number {
    return this.count === 0 ? this.baseOffset : this.offsetAt(this.count - 1)
  }

  get lastPosition(): number {
    return this.count === 0 ? 0 : this.positionAt(this.count - 1)
  }

  isFull(segmentIndexBytes: number): boolean {
    return this.count >= Math.floor(segmentIndexBytes / this.entrySize)
  }

  /** Removes entries for `offset` and higher. */
  truncateTo(offset: number): void {
    const index = this.floor(offset)
    if (index < 0) this.keepFirst(0)
    else this.keepFirst(this.offsetAt(index) === offset ? index : index + 1)
  }

  /** Whether the entries are consistent with a segment of `size` bytes. If not, the index must be rebuilt. */
  isSane(size: number): boolean {
    if (this.count === 0) return true
    return this.lastOffset >= this.baseOffset && this.lastPosition >= 0 && this.lastPosition < size
  }

  /** The last entry for `offset` or a lower one; -1 when there is none. */
  floor(offset: number): number {
    return lastPassing(this.count, (index) => this.offsetAt(index) <= offset)
  }
}
