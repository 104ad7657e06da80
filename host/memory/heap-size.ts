// Estimates of what data takes in memory, in bytes, and of the heap that is there for it. Every limit on data that
// clients choose counts with these. The estimates err on the high side.

import type { Heap } from '../host.ts'

/** What a broker needs for its code. A tiny heap still leaves a quarter to the limits. */
const BASE_SIZE = 48 * 1024 * 1024
const TEXT_HEADER_SIZE = 24
const OBJECT_SIZE = 32
const FIELD_SIZE = 16
const BYTES_HEADER_SIZE = 200
const COLLECTION_SIZE = 64
/** An element of an array is often indexed in a Map or a Set as well, so all three count alike. */
const ELEMENT_SIZE = 104
const NUMBER_ELEMENT_SIZE = 48

/** That part of the heap beyond BASE_SIZE. Infinity on a host without a heap of its own, as in a simulation. */
export function partOfHeap({ heap }: { readonly heap?: Pick<Heap, 'maxSize'> | undefined }, part: number): number {
  if (heap === undefined) return Number.POSITIVE_INFINITY
  const size = heap.maxSize()
  return Math.floor(part * Math.max(size - BASE_SIZE, size / 4))
}

/** One character outside Latin-1 makes V8 store all characters of a string in two bytes. */
export const textSize = (text: string): number => TEXT_HEADER_SIZE + 2 * text.length

/** For a tree of plain objects, arrays, Maps and Sets. A byte array counts without the rest of its buffer. */
export function heapSizeOf(value: unknown): number {
  if (typeof value === 'string') return textSize(value)
  if (typeof value !== 'object' || value === null) return 0
  if (ArrayBuffer.isView(value)) return BYTES_HEADER_SIZE + value.byteLength
  if (Array.isArray(value) || value instanceof Set || value instanceof Map) {
    let size = COLLECTION_SIZE
    for (const element of value)
      size += typeof element === 'number' ? NUMBER_ELEMENT_SIZE : ELEMENT_SIZE + heapSizeOf(element)
    return size
  }
  let size = OBJECT_SIZE
  for (const field of Object.values(value)) size += FIELD_SIZE + heapSizeOf(field)
  return size
}
