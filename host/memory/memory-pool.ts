// Memory that many holders share, each of which can stop growing, such as the look-ahead of each partition. The first
// half goes to whoever asks first. The second is kept for those that hold less than an equal part of it, so that a few
// large holders do not stall the others.

export class MemoryPool {
  /** In bytes, as are all sizes. */
  readonly limit: number
  used = 0
  holderCount = 0

  constructor(limit: number) {
    this.limit = limit
  }
}

export class PoolHolder {
  size = 0
  readonly #pool: MemoryPool
  #isClosed = false

  constructor(pool: MemoryPool) {
    this.#pool = pool
  }

  /** Records what the holder takes now, and returns by how much it may grow. */
  roomAt(size: number): number {
    this.#set(this.#isClosed ? 0 : size)
    const { limit, used, holderCount } = this.#pool
    const equalPart = limit / 2 / Math.max(1, holderCount)
    return Math.max(0, limit / 2 - used, Math.min(equalPart - size, limit - used))
  }

  close(): void {
    this.#isClosed = true
    this.#set(0)
  }

  #set(size: number): void {
    this.#pool.holderCount += Math.sign(size) - Math.sign(this.size)
    this.#pool.used += size - this.size
    this.size = size
  }
}
