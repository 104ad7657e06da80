// Output for a socket that is given one piece at a time. A socket reports no progress within a write, and a TLSSocket
// encrypts all of it into memory of its own, so one write of a large response would look stalled and double its size.

import type { Writable } from 'node:stream'
import { release, releaseAll } from '../memory/slab.ts'
import type { FairScheduler, ScheduledTask } from './fair-scheduler.ts'

/** Encrypting and sending this takes about half a millisecond. */
const PIECE_SIZE = 256 * 1024
/** A rest up to this size is sent without asking the scheduler. */
const SMALL_SIZE = 32 * 1024

export class SendQueue implements ScheduledTask {
  /** Bytes that are queued or being written. */
  size = 0
  readonly #socket: Writable
  readonly #scheduler: FairScheduler
  readonly #onEmpty: () => void
  #chunks: Uint8Array[] = []
  /** How much of the first chunk has been written. */
  #position = 0
  /** The size of the write in flight; 0 if there is none. */
  #pieceSize = 0

  constructor(socket: Writable, scheduler: FairScheduler, onEmpty: () => void) {
    this.#socket = socket
    this.#scheduler = scheduler
    this.#onEmpty = onEmpty
  }

  /** Takes ownership of the chunks. */
  add(chunks: readonly Uint8Array[]): void {
    for (const chunk of chunks) {
      if (chunk.length === 0) release(chunk)
      else this.#chunks.push(chunk)
      this.size += chunk.length
    }
    this.proceed()
  }

  /** libuv completes up to eight writes of a socket in one turn, so large output has to be paced here. */
  proceed(): void {
    if (this.#pieceSize > 0 || this.size === 0 || this.#socket.destroyed || this.#scheduler.isInterrupted(this)) return
    if (this.size <= SMALL_SIZE || this.#scheduler.mayProceed(this)) this.#writePiece()
  }

  /** To be called once the socket has closed. */
  drop(): void {
    releaseAll(this.#chunks)
    this.#chunks = []
    this.size = 0
  }

  /** Corked chunks share TLS records and one system call. */
  #writePiece(): void {
    const socket = this.#socket
    this.#pieceSize = Math.min(PIECE_SIZE, this.size)
    socket.cork()
    for (let index = 0, left = this.#pieceSize; left > 0; index++) {
      const start = index === 0 ? this.#position : 0
      const bytes = this.#chunks[index]!.subarray(start, start + left)
      left -= bytes.length
      socket.write(bytes, left === 0 ? this.#onWritten : undefined)
    }
    socket.uncork()
  }

  readonly #onWritten = (error?: Error | null): void => {
    // After an error the socket closes, and its owner calls `drop`.
    if (error || this.#socket.destroyed) return
    this.size -= this.#pieceSize
    this.#position += this.#pieceSize
    this.#pieceSize = 0
    let count = 0
    for (; this.#position > 0 && this.#position >= this.#chunks[count]!.length; count++) {
      this.#position -= this.#chunks[count]!.length
    }
    releaseAll(this.#chunks.splice(0, count))
    if (this.size > 0) this.proceed()
    else this.#onEmpty()
  }
}
