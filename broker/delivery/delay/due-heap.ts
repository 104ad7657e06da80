// The newest entries of an inlet's index: a binary min-heap in one typed array, so that an entry is not an object.

import { INITIAL_SIZES } from '../../../host/memory/initial-sizes.ts'
import type { Cursor } from '../../coordinator/moves/progress.ts'

export interface DueEntry {
  readonly due: number
  readonly offset: number
  readonly size: number
}

const FIELDS = 3

export function isBefore(a: Pick<DueEntry, 'due' | 'offset'>, b: Pick<DueEntry, 'due' | 'offset'>): boolean {
  return a.due < b.due || (a.due === b.due && a.offset < b.offset)
}

export function isMoved(cursor: Cursor, entry: Pick<DueEntry, 'due' | 'offset'>): boolean {
  return entry.offset < cursor.floor || (entry.offset < cursor.seen && !isBefore(cursor, entry))
}

export class DueHeap {
  count = 0
  #values = new Float64Array(INITIAL_SIZES.dueHeapEntries * FIELDS)

  get first(): DueEntry | null {
    const values = this.#values
    return this.count === 0 ? null : { due: values[0]!, offset: values[1]!, size: values[2]! }
  }

  /** In bytes. A push doubles it if the heap is at its capacity. */
  get size(): number {
    return this.#values.byteLength
  }

  get isAtCapacity(): boolean {
    return this.count * FIELDS === this.#values.length
  }

  /** Infinity if the heap is empty. */
  get lowestOffset(): number {
    let lowest = Infinity
    for (let index = 0; index < this.count; index++) lowest = Math.min(lowest, this.#values[index * FIELDS + 1]!)
    return lowest
  }

  push(due: number, offset: number, size: number): void {
    if (this.isAtCapacity) {
      const larger = new Float64Array(2 * this.#values.length)
      larger.set(this.#values)
      this.#values = larger
    }
    let index = this.count++
    for (; index > 0 && !this.#precedes((index - 1) >> 1, due, offset); index = (index - 1) >> 1) {
      this.#move((index - 1) >> 1, index)
    }
    this.#values[index * FIELDS] = due
    this.#values[index * FIELDS + 1] = offset
    this.#values[index * FIELDS + 2] = size
  }

  removeFirst(): void {
    const values = this.#values
    const last = --this.count
    let index = 0
    for (let child = 1; child < last; child = 2 * index + 1) {
      if (child + 1 < last && this.#precedes(child + 1, values[child * FIELDS]!, values[child * FIELDS + 1]!)) child++
      if (!this.#precedes(child, values[last * FIELDS]!, values[last * FIELDS + 1]!)) break
      this.#move(child, index)
      index = child
    }
    this.#move(last, index)
  }

  /** Gives back the memory of a heap that is mostly empty. */
  shrink(): void {
    const length = Math.max(2 * this.count, INITIAL_SIZES.dueHeapEntries) * FIELDS
    if (2 * length <= this.#values.length) this.#values = this.#values.slice(0, length)
  }

  #precedes(index: number, due: number, offset: number): boolean {
    const own = this.#values[index * FIELDS]!
    return own < due || (own === due && this.#values[index * FIELDS + 1]! < offset)
  }

  #move(from: number, to: number): void {
    for (let field = 0; field < FIELDS; field++)
      this.#values[to * FIELDS + field] = this.#values[from * FIELDS + field]!
  }
}
