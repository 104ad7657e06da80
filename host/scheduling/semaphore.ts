// Bounds how many asynchronous jobs run at one time. With a limit of 1 they run one after the other. The caller bounds
// how many may wait.

interface Waiter {
  readonly rank: (() => number) | undefined
  readonly start: () => void
}

export class Semaphore {
  readonly #limit: number
  /** Oldest first. Empty unless `limit` jobs are running. */
  readonly #waiting = new Set<Waiter>()
  #runningCount = 0

  constructor(limit: number) {
    this.#limit = limit
  }

  /** The jobs that run or wait. */
  get pendingCount(): number {
    return this.#runningCount + this.#waiting.size
  }

  /**
   * Never starts the job within this call. Of the jobs that wait, the oldest of the lowest rank is next. A rank is 0 or
   * more, and 0 by default. A job's error rejects only its own result.
   */
  async run<Result>(job: () => Result | Promise<Result>, rank?: () => number): Promise<Result> {
    await new Promise<void>((start) => {
      this.#waiting.add({ rank, start })
      this.#startNext()
    })
    try {
      return await job()
    } finally {
      this.#runningCount--
      this.#startNext()
    }
  }

  #startNext(): void {
    if (this.#runningCount >= this.#limit) return
    let next: Waiter | undefined
    let lowest = Number.POSITIVE_INFINITY
    for (const waiter of this.#waiting) {
      const rank = waiter.rank?.() ?? 0
      if (rank < lowest) [next, lowest] = [waiter, rank]
      if (lowest === 0) break
    }
    if (next === undefined) return
    this.#waiting.delete(next)
    this.#runningCount++
    next.start()
  }
}
