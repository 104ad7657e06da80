// Keeps large reads from taking the whole thread pool. On a disk at its limit each of them holds a thread for seconds,
// and the write or fsync of a commit would wait for one to end.

export class ReadLimit {
  readonly #limit: number
  /** Oldest first. The callers bound their number by the memory for the bytes. */
  readonly #waiting = new Set<() => void>()
  #runningCount = 0

  constructor(threadCount: number) {
    this.#limit = Math.max(1, Math.floor(threadCount / 2))
  }

  /** The reads that have no thread yet. */
  get waitingCount(): number {
    return this.#waiting.size
  }

  /** Calls `start` now or after an earlier read. `end` must follow. */
  begin(start: () => void): void {
    if (this.#runningCount < this.#limit) {
      this.#runningCount++
      start()
    } else this.#waiting.add(start)
  }

  end(): void {
    const [next] = this.#waiting
    if (next === undefined) this.#runningCount--
    else {
      this.#waiting.delete(next)
      next()
    }
  }
}
