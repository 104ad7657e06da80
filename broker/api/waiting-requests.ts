// Bounds the heap that decoded requests take while they wait for their responses. The request budget has released their
// frames by then, and a few bytes of a frame can become hundreds as objects.
//
// A long poll waits for as long as its client likes, so at the limit the address that holds most has one ended. All
// other requests end by themselves, so at their limit further large ones wait.

import { Holdings } from '../../host/memory/holdings.ts'

/** A smaller request counts as a part of its connection. */
export const MIN_COUNTED_SIZE = 16 * 1024

export class WaitingRequests {
  readonly #maxSize: number
  /** Each is the function that ends the poll. */
  readonly #polls = new Holdings<() => void>()
  #othersSize = 0

  /** `maxSize` is for the long polls, and again for the other requests. */
  constructor(maxSize: number) {
    this.#maxSize = maxSize
  }

  get isFull(): boolean {
    return this.#othersSize >= this.#maxSize
  }

  /** Returns the function to call once the request has ended. */
  add(size: number): () => void {
    this.#othersSize += size
    return () => {
      this.#othersSize -= size
    }
  }

  /** As `add`. `makeRoom` must follow. */
  addPoll(address: string, size: number, end: () => void): () => void {
    this.#polls.set(end, address, size)
    return () => this.#polls.remove(end)
  }

  makeRoom(): void {
    while (this.#polls.total > this.#maxSize) {
      const end = this.#polls.firstToGo()!
      this.#polls.remove(end)
      end()
    }
  }
}
