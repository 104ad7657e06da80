// Bounds the records that a broker holds while it copies them: dead letters, delayed records and those of views. Each
// partition copies by itself, and a few KB of a compressed batch can be megabytes of records.
//
// A copy holds its reservation for one attempt only, so that a target that is down does not hold up the others.

/** For all copies of a broker, in bytes. A larger copy runs alone. */
const MAX_SIZE = 64 * 1024 * 1024
/** A smaller copy counts as a part of its partition, and never waits. */
const MIN_COUNTED_SIZE = 64 * 1024

export class CopyMemory {
  readonly #maxSize: number
  #used = 0
  /** Oldest first. */
  readonly #waiting: { readonly size: number; readonly start: () => void }[] = []

  constructor(maxSize = MAX_SIZE) {
    this.#maxSize = maxSize
  }

  /** Returns null if the caller would have to wait. */
  tryReserve(size: number): Reservation | null {
    if (size < MIN_COUNTED_SIZE) return { release: () => {} }
    return this.#waiting.length === 0 && this.#fits(size) ? this.#take(size) : null
  }

  async reserve(size: number): Promise<Reservation> {
    return (
      this.tryReserve(size) ??
      (await new Promise((resolve) => this.#waiting.push({ size, start: () => resolve(this.#take(size)) })))
    )
  }

  #fits(size: number): boolean {
    return this.#used === 0 || this.#used + size <= this.#maxSize
  }

  #take(size: number): Reservation {
    let heldSize = size
    this.#used += size
    return {
      release: () => {
        this.#used -= heldSize
        heldSize = 0
        while (this.#waiting.length > 0 && this.#fits(this.#waiting[0]!.size)) this.#waiting.shift()!.start()
      },
    }
  }
}

export interface Reservation {
  /** Idempotent. */
  release(): void
}
