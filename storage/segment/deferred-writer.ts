// Writes a segment's deferred bytes in the thread pool, one write at a time, through the page cache or past it.
//
// Fsyncs, truncations and the appends that cannot be deferred wait for the write. A caller that needs the file complete
// at once writes the same bytes itself. So the file is always a prefix of the log, without padding or holes.
//
// A direct write adds whole blocks at the end of the file, and nothing else changes them until it completes. A torn
// write therefore harms no earlier byte.
//
//   blocks     │        │        │        │        │        │
//   .log       ═════════════╡ head ╞═ direct write ═╡ rest
//                           └ through the page cache, before the write; the rest stays deferred

import { type DirectFile, DiskError, type DiskFile } from '../../host/disk.ts'
import type { Logger } from '../../host/host.ts'
import type { DeferredBytes } from './deferred-bytes.ts'

export class DeferredWriter {
  /** The file system has refused or failed a direct write, so the rest of the segment uses the page cache. */
  isDirectOff = false
  /** A buffered write has failed. The event loop writes the rest of the segment, because it can handle a full disk. */
  isOff = false
  readonly #logger: Logger
  #direct: DirectFile | null = null
  #inFlight: { readonly bytes: DeferredBytes; readonly end: number; readonly isDirect: boolean } | null = null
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
  openDirect(file: DiskFile): boolean {
    try {
      this.#direct ??= file.openDirect?.('plain') ?? null
      this.isDirectOff = this.#direct === null
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (error.reason !== 'exhausted') this.#directFailed(error)
    }
    return this.#direct !== null
  }

  /** Follows `openDirect`, and writes `bytes` up to `end`. If that fails, they stay deferred. */
  startDirect(bytes: DeferredBytes, end: number): void {
    if (this.#uncachedStart >= this.#uncachedEnd) this.#uncachedStart = bytes.position
    this.#uncachedStart = Math.min(this.#uncachedStart, bytes.position)
    this.#uncachedEnd = end
    this.#start(this.#direct!, bytes, end, true)
  }

  /** Writes all of `bytes` through the page cache. If that fails, they stay deferred. */
  startBuffered(file: DiskFile, bytes: DeferredBytes): void {
    this.#start(file, bytes, bytes.end, false)
  }

  #start(file: Pick<DiskFile, 'write'>, bytes: DeferredBytes, end: number, isDirect: boolean): void {
    this.#inFlight = { bytes, end, isDirect }
    bytes.pin()
    file.write(bytes.chunksUpTo(end), bytes.position, (error) => {
      this.#inFlight = null
      if (error === null) bytes.dropUpTo(end)
      else if (isDirect) this.#directFailed(error)
      else this.#bufferedFailed(error)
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

  /**
   * Repeats a direct write in flight, blocking the event loop. The repetition is direct too, because Linux may fail the
   * next fsync if it finds a dirty page under a direct write. Throws DiskError.
   */
  supersedeDirect(): void {
    if (this.#inFlight?.isDirect !== true) return
    const { bytes, end } = this.#inFlight
    if (bytes.position >= end) return
    this.#direct!.writeSync(bytes.chunksUpTo(end), bytes.position)
    bytes.dropUpTo(end)
  }

  #directFailed({ message }: DiskError): void {
    this.isDirectOff = true
    this.#logger.warn('a direct write failed; the segment is written through the page cache', { error: message })
  }

  #bufferedFailed({ message }: DiskError): void {
    this.isOff = true
    this.#logger.warn('a write in the background failed, and will be repeated', { error: message })
  }

  isUncached(position: number, end: number): boolean {
    return Math.max(position, this.#uncachedStart) < Math.min(end, this.#uncachedEnd)
  }

  noteRead(position: number, end: number): void {
    if (position <= this.#uncachedStart) this.#uncachedStart = Math.max(this.#uncachedStart, end)
  }

  /** A write in flight still completes. */
  closeDirect(): void {
    this.#direct?.close()
    this.#direct = null
  }
}
