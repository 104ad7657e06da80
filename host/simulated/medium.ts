// A device with its file system: its space, its speed and its faults. It outlives the processes that use it.
//
// A machine's disk is one medium, on which others can be mounted. A mounted medium has the disk's options where it has
// none of its own, and the disk's faults besides its own. Its files also count against the disk's capacity.

import type { DiskErrorReason } from '../disk.ts'
import type { DiskCall, DiskOperation, DiskOptions } from './disk-options.ts'
import type { SeededRandom } from './random.ts'

export class Medium {
  /** Injects I/O errors: the operation fails with the reason returned. A failed write may be partial. */
  fault: ((operation: DiskOperation, path: string) => DiskErrorReason | null) | null = null
  readonly options: DiskOptions
  readonly random: SeededRandom
  readonly #parent: Medium | null
  #usedSize = 0

  constructor(random: SeededRandom, options: DiskOptions, parent: Medium | null = null) {
    this.random = random
    this.options = parent === null ? options : Object.assign(Object.create(parent.options), options)
    this.#parent = parent
  }

  get usedSize(): number {
    return this.#usedSize
  }

  freeSize(): number {
    const ownFreeSize = Math.max(0, (this.options.capacity ?? Number.MAX_SAFE_INTEGER) - this.#usedSize)
    return this.#parent === null ? ownFreeSize : Math.min(ownFreeSize, this.#parent.freeSize())
  }

  grow(size: number): void {
    this.#usedSize += size
    this.#parent?.grow(size)
  }

  injectedError(operation: DiskOperation, path: string): DiskErrorReason | null {
    return this.#parent?.injectedError(operation, path) ?? this.fault?.(operation, path) ?? null
  }

  drawLatencyMs(call: DiskCall): number {
    const [low, high] = this.options[`${call}LatencyMs`] ?? [0, 0]
    return low + (high - low) * this.random.fraction()
  }

  isHanging(call: DiskCall): boolean {
    const { hangs } = this.options
    return hangs === 'all' || hangs === call || (hangs === 'pool' && call !== 'cache')
  }
}
