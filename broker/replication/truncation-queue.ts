// Bounds the truncations that a broker runs at one time. After a failover thousands of logs may have diverged, and each
// truncation holds a file descriptor, a thread of the pool and a read buffer.

const MAX_RUNNING = 16

export class TruncationQueue {
  readonly #waiting = new Set<() => void>()
  #runningCount = 0

  async run<Result>(truncate: () => Promise<Result>): Promise<Result> {
    if (this.#runningCount < MAX_RUNNING) this.#runningCount++
    else await new Promise<void>((resolve) => this.#waiting.add(resolve))
    try {
      return await truncate()
    } finally {
      const [next] = this.#waiting
      if (next === undefined) this.#runningCount--
      else {
        this.#waiting.delete(next)
        next()
      }
    }
  }
}
