// Writes a segment's deferred bytes past the page cache, in the thread pool, one write at a time.
//
// The rule: a direct write adds whole blocks at the end of the file, and nothing else changes them until it completes.
//
//   blocks     │        │        │        │        │        │
//   .log       ═════════════╡ head ╞═ direct write ═╡ rest
//                           └ through the page cache, before the write; the rest stays deferred
//
// So the file is always a prefix of the log, without padding or holes, and a torn write harms no earlier byte. Appends
// that cannot be deferred and fsyncs wait for the write, and a truncation is refused. A caller that cannot wait repeats
// the write, also directly: Linux may fail the next fsync if it finds a dirty page under a direct write.

import { type DirectFile, DiskError, type DiskFile } from '../../host/disk.ts'
import type { Logger } from '../../host/host.ts'
import type { DeferredBytes } from './deferred-bytes.ts'

export class DirectWriter {
  /** The file system has refused or failed a direct write, so the rest of the segment uses the page cache. */
  isOff = false
  readonly #logger: Logger
  #handle: DirectFile | null = null
  #inFlight: { readonly bytes: DeferredBytes; readonly end: number } | null = null
  #waiting: (() => void)[] = []
  /** This range includes all that was written directly and has not been read since. */
  #uncachedStart = 0
  #uncachedEnd = 0

  constructor(logger: Logger) {
    this.#logger = logger
  }

  get isWriting(): boolean {
    return this.#inFlight !== null
  }

  /** Returns false if `file` cannot be written directly at present. */
  open(file: DiskFile): boolean {
    try {
      this.#handle ??= file.openDirect?.('plain') ?? null
      this.isOff = this.#handle === null
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (error.reason !== 'exhausted') this.#failed(error)
    }
    return this.#handle !== null
  }

  /** Follows `open`, and writes `bytes` up to `end`. If that fails they stay deferred, for an ordinary write. */
  start(bytes: DeferredBytes, end: number): void {
    if (this.#uncachedStart >= this.#uncachedEnd) this.#uncachedStart = bytes.position
    this.#uncachedStart = Math.min(this.#uncachedStart, bytes.position)
    this.#uncachedEnd = end
    this.#inFlight = { bytes, end }
    bytes.pin()
    this.#handle!.write(bytes.chunksUpTo(end), bytes.position, (error) => {
      this.#inFlight = null
      if (error === null) bytes.dropUpTo(end)
      else this.#failed(error)
      bytes.unpin()
      const waiting = this.#waiting
      this.#waiting = []
      for (const run of waiting) run()
    })
  }

  /** Calls `run` when the write in flight has ended. */
  afterWrite(run: () => void): void {
    this.#waiting.push(run)
  }

  /** Puts the bytes of a write in flight into the file now, blocking the event loop. Throws DiskError. */
  supersede(): void {
    if (this.#inFlight === null) return
    const { bytes, end } = this.#inFlight
    if (bytes.position >= end) return
    this.#handle!.writeSync(bytes.chunksUpTo(end), bytes.position)
    bytes.dropUpTo(end)
  }

  #failed({ message }: DiskError): void {
    this.isOff = true
    this.#logger.warn('a direct write failed; the segment is written through the page cache', { error: message })
  }

  isUncached(position: number, end: number): boolean {
    return Math.max(position, this.#uncachedStart) < Math.min(end, this.#uncachedEnd)
  }

  noteRead(position: number, end: number): void {
    if (position <= this.#uncachedStart) this.#uncachedStart = Math.max(this.#uncachedStart, end)
  }

  /** A write in flight still completes. */
  close(): void {
    this.#handle?.close()
    this.#handle = null
  }
}
