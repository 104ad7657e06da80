// Accounts for the responses that one connection's socket has not sent yet: charges their memory to the budget, and
// tracks whether a slow peer makes progress. The server's sweep closes the connections that do not (server.ts).

import { type Chunk, isPart, MAX_PIECE_SIZE } from '../../host/file-part.ts'
import type { Connection } from '../../host/network.ts'
import type { MemoryBudget } from './memory-budget.ts'

export class UnsentResponses {
  readonly #socket: Connection
  readonly #budget: MemoryBudget
  readonly #now: () => number
  /** Bytes charged to the budget. The charge stays until the last of the responses is sent. */
  #charge = 0
  /** When the oldest unsent response was queued, monotonic, and how many bytes were unsent at that time. */
  #sinceMs = 0
  #sinceSize = 0
  /** The unsent bytes at the last write or `checkProgress`. */
  #lastSize = 0
  #isPeerSlow = false

  constructor(socket: Connection, budget: MemoryBudget, now: () => number) {
    this.#socket = socket
    this.#budget = budget
    this.#now = now
  }

  /** True from a write that the socket reported backpressure for, until `onDrain`. */
  get isPeerSlow(): boolean {
    return this.#isPeerSlow
  }

  get size(): number {
    return this.#charge
  }

  get holdsMemory(): boolean {
    return this.#charge > 0
  }

  /** The age of the unsent responses. For file parts it restarts each time the charged amount has been sent. */
  ageMs(now: number): number {
    return this.holdsMemory ? now - this.#sinceMs : 0
  }

  /** Passes the chunks to the socket, and charges them if the peer does not keep up. */
  write(chunks: Chunk[]): void {
    const size = memoryOf(chunks)
    if (this.#socket.write(chunks)) return
    this.#lastSize = this.#socket.unsentSize()
    if (!this.#isPeerSlow) this.#sinceSize = this.#lastSize
    this.#isPeerSlow = true
    this.#setCharge(this.#charge + size)
  }

  /** Updates a charge from `checkProgress`: no drain event reports that so few bytes were sent. */
  refresh(): void {
    if (this.#charge > 0 && !this.#isPeerSlow) this.#setCharge(this.#socket.unsentSize())
  }

  /** Called periodically. True: the peer has received bytes since the last call. */
  checkProgress(): boolean {
    const size = this.#socket.unsentSize()
    // Bytes below the socket's high-water mark are charged too, because thousands of peers may each leave that much.
    if (!this.#isPeerSlow) this.#setCharge(size)
    const hasProgressed = size < this.#lastSize
    // File parts pass through memory piece by piece: the pieces that were in memory at #sinceMs have been sent.
    if (this.#sinceSize - size >= this.#charge) {
      this.#sinceSize = size
      this.#sinceMs = this.#now()
    }
    this.#lastSize = size
    return hasProgressed
  }

  onDrain(): void {
    this.#isPeerSlow = false
    this.#setCharge(0)
  }

  onClose(): void {
    this.#setCharge(0)
  }

  #setCharge(size: number): void {
    if (this.#charge === 0) this.#sinceMs = this.#now()
    if (size < this.#charge) this.#budget.release(this.#charge - size)
    else this.#budget.charge(size - this.#charge)
    this.#charge = size
  }
}

/** The memory that unsent chunks occupy. File parts take two pieces at most: the current one and a half-sent one. */
function memoryOf(chunks: readonly Chunk[]): number {
  let size = 0
  let partSize = 0
  for (let index = 0; index < chunks.length; index++) {
    const chunk = chunks[index]!
    if (isPart(chunk)) partSize += chunk.length
    else size += chunk.length
  }
  return size + Math.min(partSize, 2 * MAX_PIECE_SIZE)
}
