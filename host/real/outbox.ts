// Sends output that contains file parts, one piece at a time:
//
//   bytes · part · bytes · part … ──► bytes and a piece ──► accepted at once: next piece, within the time budget
//                                                       └─► not accepted: next piece after the drain
//
// This takes a quarter less CPU than reading everything first (docs/internals/decisions/fetch-without-sendfile.md).

import { DiskError } from '../disk.ts'
import { type Chunk, dropChunks, type FilePart, isPart } from '../file-part.ts'
import type { FairScheduler, ScheduledTask } from './fair-scheduler.ts'

export interface OutboxOwner {
  /** False: the socket does not keep up; `proceed` follows when it has drained. */
  writeNow(chunks: readonly Uint8Array[]): boolean
  onOutboxEmpty(): void
  /** A file part cannot be read, so the response cannot be completed. */
  onUnreadable(error: DiskError): void
}

export class Outbox implements ScheduledTask {
  readonly #owner: OutboxOwner
  readonly #scheduler: FairScheduler
  readonly #chunks: Chunk[]
  /** The index of the first unsent chunk. */
  #index = 0
  #isDropped = false

  constructor(owner: OutboxOwner, scheduler: FairScheduler, chunks: readonly Chunk[]) {
    this.#owner = owner
    this.#scheduler = scheduler
    this.#chunks = [...chunks]
  }

  /** Bytes that the socket has not been given. */
  get size(): number {
    let size = 0
    for (let index = this.#index; index < this.#chunks.length; index++) {
      const chunk = this.#chunks[index]!
      size += isPart(chunk) ? chunk.leftSize : chunk.length
    }
    return size
  }

  /** Appends chunks to the queued output. */
  add(chunks: readonly Chunk[]): void {
    for (const chunk of chunks) this.#chunks.push(chunk)
  }

  /** True: the socket has taken all of it. False: onOutboxEmpty follows, unless the connection ends. */
  send(): boolean {
    while (this.#index < this.#chunks.length) {
      if (!this.#scheduler.mayProceed(this)) return false
      const bytes: Uint8Array[] = []
      const isAvailable = this.#take(bytes)
      const isTaken = bytes.length === 0 || this.#owner.writeNow(bytes)
      if (!isAvailable || !isTaken) return false
    }
    return true
  }

  /** Called when the socket has drained, a piece has been read, or the scheduler resumes this outbox. */
  readonly proceed = (): void => {
    if (this.#isDropped || this.#scheduler.isInterrupted(this)) return
    if (this.send()) this.#owner.onOutboxEmpty()
  }

  drop(): void {
    this.#isDropped = true
    dropChunks(this.#chunks.splice(this.#index))
  }

  /** Collects the chunks in memory and one piece of a file. False: that piece is not available yet. */
  #take(bytes: Uint8Array[]): boolean {
    for (; this.#index < this.#chunks.length; this.#index++) {
      const chunk = this.#chunks[this.#index]!
      if (!isPart(chunk)) bytes.push(chunk)
      else {
        const piece = this.#pieceOf(chunk)
        if (piece === null) return false
        bytes.push(piece)
        if (chunk.leftSize === 0) this.#index++
        return true
      }
    }
    return true
  }

  #pieceOf(part: FilePart): Uint8Array | null {
    try {
      return part.take(this.proceed)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#owner.onUnreadable(error)
      return null
    }
  }
}
