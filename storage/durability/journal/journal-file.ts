// One of the journal's two files: its generation, its write position, and the logs that depend on it.

import { type Disk, type DiskCallback, type DiskError, type DiskFile, withFile } from '../../../host/disk.ts'
import { decodeHead, encodeHead, type JournalHead, SECTOR_SIZE } from './journal-layout.ts'
import { JournalPages } from './journal-pages.ts'

/** Preallocation writes and fsyncs this much at a time, so that no other fsync waits long behind it. */
const PART_SIZE = 1024 * 1024

export class JournalFile<Log> {
  readonly path: string
  /** 0 until the file has a head. */
  generation = 0
  salt = 0
  /** The position of the next record. Infinity means that a new generation must begin first. */
  position = Number.POSITIVE_INFINITY
  /** The logs that depend on this file, each with the offset up to which it must fsync its own files to be removed. */
  readonly dependents = new Map<Log, number>()
  /** Records written to this file whose result has not been handled. */
  recordsInFlight = 0
  readonly #disk: Disk
  readonly #pages: JournalPages
  #file: DiskFile | null = null
  /**
   * A separate handle for preallocation. Linux reports a writeback error once per handle, to the first fsync that asks.
   * With a shared handle the preallocation could consume the error, and a lost record would count as durable.
   */
  #preallocator: DiskFile | null = null
  /** By slot. Each of the concurrent fsyncs has its own handle, so that all of them see a writeback error. */
  readonly #syncHandles = new Map<number, DiskFile>()
  #size = 0
  #isHeadDue = false
  /** The head marks the file's records as valid. */
  #isInUse = false
  #isClosed = false
  /** The operations in flight in the thread pool. */
  #inFlight = 0
  readonly #onQuiet: (() => void)[] = []

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.#pages = new JournalPages(disk.blockSize)
    this.path = path
  }

  get exists(): boolean {
    return this.#file !== null || this.#disk.exists(this.path)
  }

  get isInUse(): boolean {
    return this.#isInUse
  }

  /** Closing is final, but a write in flight may still reach the file. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  get size(): number {
    if (this.exists) this.#open()
    return this.#size
  }

  #open(): DiskFile {
    if (this.#file !== null) return this.#file
    // After the close, another broker may own the file.
    if (this.#isClosed) throw new Error(`assertion: ${this.path} is used after its close`)
    this.#file = this.#disk.open(this.path, 'write')
    this.#size = this.#file.size()
    return this.#file
  }

  /** Call it once, at startup. */
  readHead(): void {
    const { first } = this.#pages
    const head = decodeHead(first.subarray(0, this.#open().readSync(first, 0)))
    if (head !== null) this.adoptHead(head)
  }

  get hasHead(): boolean {
    return this.generation > 0
  }

  adoptHead(head: JournalHead): void {
    this.generation = head.generation
    this.salt = head.salt
    this.#isInUse = head.isInUse
  }

  readAll(): Uint8Array {
    const bytes = new Uint8Array(this.size)
    return bytes.subarray(0, this.#open().readSync(bytes, 0))
  }

  /** After a crash: the next record goes to `position`. `content` is the result of `readAll`. */
  continueAt(position: number, content: Uint8Array): void {
    this.position = position
    this.#pages.remember(content.subarray(0, position), 0)
  }

  /** The file's old records become invalid when the first new record is fsynced. */
  beginGeneration(generation: number, salt: number): void {
    if (this.dependents.size > 0) {
      throw new Error(`assertion: ${this.path} is overwritten while ${this.dependents.size} logs depend on it`)
    }
    this.generation = generation
    this.salt = salt
    this.position = SECTOR_SIZE
    this.#isInUse = true
    this.#isHeadDue = true
    this.#pages.first.fill(0)
    this.#pages.remember(encodeHead({ generation, salt, isInUse: true }), 0)
  }

  /** Marks all records as invalid, durably. Throws DiskError. */
  invalidate(): void {
    const page = this.#pages.first.slice()
    page.set(encodeHead({ generation: this.generation, salt: this.salt, isInUse: false }))
    this.#open().writeSync([page], 0)
    this.#open().syncSync()
    this.position = Number.POSITIVE_INFINITY
    this.#isInUse = false
  }

  /** Writes a record, and the head if the generation is new. Does not fsync. Throws DiskError. */
  write(record: Uint8Array): void {
    const { position } = this
    this.position += record.length
    const { chunks, start } = this.#pages.around(record, position)
    try {
      this.#writeHead()
      this.#open().writeSync(chunks, start)
    } finally {
      this.#pages.remember(record, position)
    }
  }

  /**
   * As `write`, in the thread pool. That write may end after later ones, so it must share no page with them or with the
   * head: the event loop fills the page that has been begun, and the next record begins a new one.
   */
  writeLater(record: Uint8Array, done: DiskCallback): void {
    const sharedSize = this.#pages.restAt(this.position)
    if (sharedSize > 0) this.write(record.subarray(0, sharedSize))
    else this.#writeHead()
    const rest = record.subarray(sharedSize)
    const { chunks, start } = this.#pages.around(rest, this.#pages.roundUp(this.position))
    this.position = this.#pages.roundUp(start + rest.length)
    this.#open().write(chunks, start, this.#counted(done))
  }

  #writeHead(): void {
    if (!this.#isHeadDue) return
    this.#open().writeSync([this.#pages.first], 0)
    this.#isHeadDue = false
  }

  /** Call it before the record's write: a handle may not report errors that precede its opening. Throws DiskError. */
  prepareSync(slotIndex: number): void {
    if (this.#syncHandles.has(slotIndex)) return
    this.#syncHandles.set(slotIndex, slotIndex === 0 ? this.#open() : this.#disk.open(this.path, 'write'))
  }

  /** Follows `prepareSync` and the write. */
  sync(slotIndex: number, done: DiskCallback): void {
    this.#syncHandles.get(slotIndex)!.sync(this.#counted(done))
  }

  #counted(done: DiskCallback): DiskCallback {
    this.#inFlight++
    return (error) => {
      this.#inFlight--
      done(error)
      if (this.#inFlight === 0) for (const onQuiet of this.#onQuiet.splice(0)) onQuiet()
    }
  }

  get isQuiet(): boolean {
    return this.#inFlight === 0
  }

  /** Resolves when no operation is in flight. After `close` no new one starts. */
  async quiet(): Promise<void> {
    if (this.#inFlight > 0) await new Promise<void>((resolve) => this.#onQuiet.push(resolve))
  }

  syncSync(): void {
    this.#open().syncSync()
  }

  /** Truncates the file to zero bytes, without an fsync. Throws DiskError. */
  empty(): void {
    this.#open().truncate(0)
    this.#size = 0
  }

  /** Empties an invalidated file, durably. Throws DiskError. */
  erase(): void {
    if (this.#isInUse) throw new Error(`assertion: ${this.path} is erased before it is invalidated`)
    if (this.size === 0) return
    this.#closePreallocator()
    this.empty()
    this.syncSync()
  }

  /** As `erase`, after `close`. The caller must still hold the directory's lock. Throws DiskError. */
  eraseClosed(): void {
    withFile(this.#disk, this.path, 'write', (file) => {
      file.truncate(0)
      file.syncSync()
    })
  }

  /** Writes and fsyncs the next part of the zeros that extend the file to `size`. Throws DiskError. */
  preallocate(size: number, done: (error: DiskError | null, isWritten: boolean) => void): void {
    const position = this.size
    this.#preallocator ??= this.#disk.open(this.path, 'write')
    const preallocator = this.#preallocator
    const zeros = new Uint8Array(Math.min(PART_SIZE, this.#pages.roundUp(size / 2), size - position))
    const synced = (error: DiskError | null): void => {
      if (this.#preallocator !== preallocator) return
      if (error === null) this.#size = position + zeros.length
      if (this.#size === size) this.#closePreallocator()
      done(error, true)
    }
    const written = (error: DiskError | null): void => {
      // The file was closed during the write.
      if (this.#preallocator !== preallocator) return
      if (error === null) preallocator.sync(this.#counted(synced))
      else done(error, false)
    }
    preallocator.write([zeros], position, this.#counted(written))
  }

  #closePreallocator(): void {
    this.#preallocator?.close()
    this.#preallocator = null
  }

  close(): void {
    this.#isClosed = true
    this.#closePreallocator()
    for (const handle of this.#syncHandles.values()) handle.close()
    this.#syncHandles.clear()
    this.#file?.close()
    this.#file = null
    this.#size = 0
  }

  remove(): void {
    this.close()
    this.#isInUse = false
    this.position = Number.POSITIVE_INFINITY
    this.#disk.remove(this.path)
  }
}
