// The base of the offset and time indexes: a sorted file of fixed-size entries, only ever appended to or truncated.
//
//   entries 0 ………………… bufferStart ……… persisted ……… count
//           │ on disk only │ on disk, and in memory │ in memory only │
//
// The entries of an active segment need not reach the disk before the segment is rolled or closed: after an unclean
// shutdown they are rebuilt from the log. So an append costs no system call. IndexMemory bounds memory by unloading the
// least recently used indexes. Kafka preallocates index files and maps them, but accepts trimmed ones too. The zeros at
// the end of a file that Kafka preallocated are not entries.
//
// Reading an entry that is only on disk blocks the event loop, unless `load` has read it in the thread pool.

import { type Disk, fileSize, PAGE_SIZE, withFile } from '../../host/disk.ts'
import { type Coroutine, runBlocking } from '../../host/scheduling/coroutines.ts'
import type { IndexMemory } from '../limits/index-memory.ts'
import { readingPath } from './file-reads.ts'

const EMPTY = new Uint8Array(0)
const NO_VIEW = new DataView(EMPTY.buffer)
const INITIAL_ENTRIES = 16

export abstract class SparseIndex {
  readonly entrySize: number
  readonly baseOffset: number
  protected view: DataView = NO_VIEW
  #path: string
  readonly #disk: Disk
  readonly #memory: IndexMemory
  #buffer: Uint8Array = EMPTY
  #bufferStart = 0
  #persisted = 0
  #count = 0
  #opened = false
  /** The file holds truncated entries after the persisted ones. */
  #hasStaleEnd = false
  /** No entry has been removed, so after a crash the file holds a prefix of the entries. */
  hasOnlyGrown = true

  constructor(disk: Disk, memory: IndexMemory, path: string, baseOffset: number, entrySize: number) {
    this.#disk = disk
    this.#memory = memory
    this.#path = path
    this.baseOffset = baseOffset
    this.entrySize = entrySize
  }

  get path(): string {
    return this.#path
  }

  get count(): number {
    if (!this.#opened) runBlocking(this.#open())
    return this.#count
  }

  /** Bytes held in memory. */
  get memorySize(): number {
    return this.#buffer.length
  }

  /** All entries are in memory. */
  get isLoaded(): boolean {
    return this.#opened && this.#bufferStart === 0
  }

  /**
   * Loads entries into memory. Between two steps the index may grow or be unloaded, but not truncated. Throws
   * DiskError.
   */
  *load(entries: 'all' | 'last'): Coroutine {
    if (!this.#opened) yield* this.#open()
    yield* this.#load(entries === 'all' ? 0 : Math.max(0, this.#count - 1))
  }

  /** The position in `view` of an entry; loads what is only on disk. */
  protected at(index: number): number {
    if (!this.#opened) runBlocking(this.#open())
    // Startup needs only the last entry.
    if (index < this.#bufferStart) runBlocking(this.#load(index === this.#count - 1 ? index : 0))
    return (index - this.#bufferStart) * this.entrySize
  }

  /** Room for one more entry; the caller fills it in `view` at the position returned. */
  protected grow(): number {
    if (!this.#opened) runBlocking(this.#open())
    const position = (this.#count - this.#bufferStart) * this.entrySize
    if (position + this.entrySize > this.#buffer.length) {
      const capacity = Math.max(INITIAL_ENTRIES * this.entrySize, this.#buffer.length * 2)
      this.#setBuffer(this.#buffer, capacity)
    }
    this.#count++
    return position
  }

  /** Starts empty: there is no file yet, or it is stale. */
  begin(): void {
    this.#opened = true
  }

  /** Forgets all entries, on disk as well at the next flush. */
  reset(): void {
    this.#opened = true
    this.#buffer = EMPTY
    this.view = NO_VIEW
    this.#bufferStart = 0
    this.#count = 0
    this.#persisted = 0
    this.#leaveStaleEnd()
  }

  protected keepFirst(count: number): void {
    if (count >= this.count) return
    if (count < this.#bufferStart) runBlocking(this.#load(0))
    this.#count = count
    if (this.#persisted > count) {
      this.#persisted = count
      this.#leaveStaleEnd()
    }
  }

  #leaveStaleEnd(): void {
    this.#hasStaleEnd = true
    this.hasOnlyGrown = false
  }

  get isFlushed(): boolean {
    return !this.#opened || (this.#persisted === this.#count && !this.#hasStaleEnd)
  }

  /** The entries in the file end within a page, which Linux has to read before it appends more. */
  get endsInPage(): boolean {
    return (this.#persisted * this.entrySize) % PAGE_SIZE !== 0
  }

  /** Brings the file up to date: exactly the entries there are, also when there are none. */
  flush(): void {
    if (!this.#opened) runBlocking(this.#open())
    withFile(this.#disk, this.#path, 'write', (file) => {
      const from = this.#persisted
      // A failed write may leave a partial entry.
      this.#hasStaleEnd = true
      if (from < this.#count) {
        const start = (from - this.#bufferStart) * this.entrySize
        const end = (this.#count - this.#bufferStart) * this.entrySize
        file.writeSync([this.#buffer.subarray(start, end)], from * this.entrySize)
      }
      // Anything beyond the entries is stale or preallocated. Truncating only then saves a wait of up to 1 ms.
      if (file.size() !== this.#count * this.entrySize) file.truncate(this.#count * this.entrySize)
      this.#persisted = this.#count
      this.#hasStaleEnd = false
    })
  }

  /** Gives the memory back, except for the last entry, which an append needs. The others are read again on demand. */
  unload(): void {
    if (!this.#opened) return
    if (!this.isFlushed) this.flush()
    const keptFrom = Math.max(this.#bufferStart, this.#count - 1)
    const start = (keptFrom - this.#bufferStart) * this.entrySize
    this.#buffer = this.#buffer.slice(start, start + (this.#count - keptFrom) * this.entrySize)
    this.view = new DataView(this.#buffer.buffer)
    this.#bufferStart = keptFrom
  }

  /** The file has been renamed. */
  moved(path: string): void {
    this.#path = path
  }

  *#open(): Coroutine {
    const size = this.#fileSize()
    let low = 0
    let count = Math.floor(size / this.entrySize)
    // Binary search for the start of the zeros. The last slot is tried first, because it is usually an entry.
    for (let index = count - 1; low < count; index = (low + count) >>> 1) {
      if ((yield* this.#read(index, index + 1)).every((byte) => byte === 0)) count = index
      else low = index + 1
      // A blocking caller has opened the index meanwhile.
      if (this.#opened) return
    }
    this.#opened = true
    this.#count = count
    this.#persisted = count
    this.#bufferStart = count
    this.hasOnlyGrown = count * this.entrySize === size
  }

  #fileSize(): number {
    return this.#disk.exists(this.#path) ? fileSize(this.#disk, this.#path) : 0
  }

  /** Brings the entries from `from` on into memory. */
  *#load(from: number): Coroutine {
    while (from < this.#bufferStart) {
      const to = this.#bufferStart
      const loaded = yield* this.#read(from, to)
      // Otherwise the loaded entries are no longer adjacent to those in memory.
      if (this.#bufferStart === to) this.#prepend(loaded)
    }
  }

  *#read(from: number, to: number): Coroutine<Uint8Array> {
    const entries = new Uint8Array((to - from) * this.entrySize)
    yield* readingPath(this.#disk, this.#path, entries, from * this.entrySize)
    return entries
  }

  #prepend(entries: Uint8Array): void {
    const behind = this.#buffer
    this.#bufferStart -= entries.length / this.entrySize
    this.#setBuffer(entries, entries.length + behind.length)
    this.#buffer.set(behind, entries.length)
  }

  #setBuffer(content: Uint8Array, capacity: number): void {
    const buffer = content.length === capacity ? content : new Uint8Array(capacity)
    if (buffer !== content) buffer.set(content)
    this.#buffer = buffer
    this.view = new DataView(buffer.buffer, buffer.byteOffset, buffer.byteLength)
    this.#memory.touch(this)
  }
}
