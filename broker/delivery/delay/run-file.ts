// One sorted run of an inlet's index: the waiting records of a range of offsets, by due time. It is read through one
// page of memory and keeps no file open. Runs are not fsynced, because one that fails its checks is built again.
//
//   page, 4,096 bytes   │ CRC-32C (4) │ format (2) │ entries (2) │ leader epoch (4) │ pages (4) │ end offset (8) │
//                       │ lowest offset in later pages (8) │ entry × 203 │
//   entry               │ due time (8) │ offset (8) │ record size (4) │          times and offsets are float64

import { type Disk, withFile } from '../../../host/disk.ts'
import { viewOf } from '../../../protocol/records/batch.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { writeFile } from '../../../storage/checkpoint.ts'
import type { DueEntry, DueHeap } from './due-heap.ts'

export const RUN_FORMAT = 1
const PAGE_SIZE = 4096
const AT = { crc: 0, format: 4, count: 6, epoch: 8, pages: 12, endOffset: 16, laterLowest: 24, entries: 32 } as const
const ENTRY_SIZE = 20
const PAGE_ENTRIES = Math.floor((PAGE_SIZE - AT.entries) / ENTRY_SIZE)

/** What a RunReader takes in memory, in bytes. */
export const READER_SIZE = PAGE_SIZE + 512

export class DamagedRun extends Error {}

/** Empties the heap into a new file. `epoch` is the leader epoch of the last offset that the run covers. */
export function writeRun(disk: Disk, path: string, heap: DueHeap, endOffset: number, epoch: number): void {
  const pageCount = Math.ceil(heap.count / PAGE_ENTRIES)
  const bytes = new Uint8Array(pageCount * PAGE_SIZE)
  const pages = Array.from({ length: pageCount }, (_, index) =>
    bytes.subarray(index * PAGE_SIZE).subarray(0, PAGE_SIZE),
  )
  const lowestOffsets = pages.map((page) => fillPage(viewOf(page), heap))
  let laterLowest = Infinity
  for (const page of pages.toReversed()) {
    const view = viewOf(page)
    view.setUint16(AT.format, RUN_FORMAT)
    view.setInt32(AT.epoch, epoch)
    view.setUint32(AT.pages, pageCount)
    view.setFloat64(AT.endOffset, endOffset)
    view.setFloat64(AT.laterLowest, laterLowest)
    view.setUint32(AT.crc, crc32c(page, AT.format))
    laterLowest = Math.min(laterLowest, lowestOffsets.pop()!)
  }
  disk.remove(path)
  writeFile(disk, path, bytes)
}

/** Returns the lowest offset in the page. */
function fillPage(view: DataView, heap: DueHeap): number {
  const count = Math.min(PAGE_ENTRIES, heap.count)
  view.setUint16(AT.count, count)
  let lowest = Infinity
  for (let position = AT.entries; position < AT.entries + count * ENTRY_SIZE; position += ENTRY_SIZE) {
    const { due, offset, size } = heap.first!
    heap.removeFirst()
    view.setFloat64(position, due)
    view.setFloat64(position + 8, offset)
    view.setUint32(position + 16, size)
    lowest = Math.min(lowest, offset)
  }
  return lowest
}

/** Reads a run from its first entry on. Throws DiskError or DamagedRun. */
export class RunReader {
  readonly path: string
  /** null once all entries are taken. */
  first: DueEntry | null = null
  readonly #disk: Disk
  readonly #page = new Uint8Array(PAGE_SIZE)
  readonly #view = viewOf(this.#page)
  #pageIndex = 0
  #entryIndex = 0

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.path = path
    this.#load(0)
  }

  get endOffset(): number {
    return this.#view.getFloat64(AT.endOffset)
  }

  get epoch(): number {
    return this.#view.getInt32(AT.epoch)
  }

  /** At most so many entries are left. */
  get maxCount(): number {
    const laterPages = this.#view.getUint32(AT.pages) - this.#pageIndex - 1
    return laterPages * PAGE_ENTRIES + this.#view.getUint16(AT.count) - this.#entryIndex
  }

  /** The lowest offset among the entries that are left; Infinity if there is none. */
  get lowestOffset(): number {
    let lowest = this.#view.getFloat64(AT.laterLowest)
    for (let index = this.#entryIndex; index < this.#view.getUint16(AT.count); index++) {
      lowest = Math.min(lowest, this.#view.getFloat64(AT.entries + index * ENTRY_SIZE + 8))
    }
    return lowest
  }

  emptyInto(heap: DueHeap): void {
    for (; this.first !== null; this.removeFirst()) heap.push(this.first.due, this.first.offset, this.first.size)
  }

  removeFirst(): void {
    if (++this.#entryIndex < this.#view.getUint16(AT.count)) this.#readEntry()
    else if (this.#pageIndex + 1 < this.#view.getUint32(AT.pages)) this.#load(this.#pageIndex + 1)
    else this.first = null
  }

  #load(pageIndex: number): void {
    withFile(this.#disk, this.path, 'read', (file) => {
      const isWhole = file.readSync(this.#page, pageIndex * PAGE_SIZE) === PAGE_SIZE
      const isSound = isWhole && this.#view.getUint32(AT.crc) === crc32c(this.#page, AT.format)
      if (!isSound || this.#view.getUint16(AT.format) !== RUN_FORMAT) {
        throw new DamagedRun(`${this.path}: page ${pageIndex} is damaged, or not of format ${RUN_FORMAT}`)
      }
    })
    this.#pageIndex = pageIndex
    this.#entryIndex = 0
    this.#readEntry()
  }

  #readEntry(): void {
    const view = this.#view
    const position = AT.entries + this.#entryIndex * ENTRY_SIZE
    const size = view.getUint32(position + 16)
    this.first = { due: view.getFloat64(position), offset: view.getFloat64(position + 8), size }
  }
}
