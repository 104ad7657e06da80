// Writes a segment's deferred bytes in the thread pool, one write at a time.
//
// Fsyncs, truncations and the appends that cannot be deferred wait for the write. A caller that needs the file complete
// at once writes the same bytes itself. So the file is always a prefix of the log, without padding or holes.

import type { DiskFile } from '../../host/disk.ts'
import type { Logger } from '../../host/host.ts'
import type { DeferredBytes } from './deferred-bytes.ts'

export class DeferredWriter {
  /** A write has failed. The event loop writes the rest of the segment, because it can handle a full disk. */
  isOff = false
  readonly #logger: Logger
  #isWriting = false
  #waiting: (() => void)[] = []

  constructor(logger: Logger) {
    this.#logger = logger
  }

  get isWriting(): boolean {
    return this.#isWriting
  }

  /** Writes the bytes below `end`. If that fails, they stay deferred. */
  start(file: DiskFile, bytes: DeferredBytes, end: number): void {
    this.#isWriting = true
    bytes.pin()
    file.write(bytes.chunksUpTo(end), bytes.position, (error) => {
      this.#isWriting = false
      if (error === null) bytes.dropUpTo(end)
      else {
        this.isOff = true
        this.#logger.warn('a write in the background failed, and will be repeated', { error: error.message })
      }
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
}
