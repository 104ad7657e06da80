// Estimates the speed of the link to the service, so that a slow one gets smaller requests and a large request more
// time. The kernel takes a whole request at once, so only the response tells how long the link has needed for it.

/** The time of a smaller request says nothing about the link. */
const MIN_BATCH_SIZE = 2 * 1024
/** The service's limit for a send. It counts less than the whole JSON of a message. */
const MAX_BATCH_SIZE = 512 * 1024
/** In bytes per millisecond: 100 kbit/s. */
const FIRST_RATE = 12.5

export class Link {
  /** Batches are sized by what the link has shown, so that the first ones get through too. */
  #provenRate = FIRST_RATE
  /** Timeouts assume the best until a request is slow, so that a frozen node is left in time. */
  #possibleRate = Number.POSITIVE_INFINITY

  /** The bytes that take half of the timeout. */
  batchSize(timeoutMs: number): number {
    return Math.min(MAX_BATCH_SIZE, Math.max(MIN_BATCH_SIZE, (this.#provenRate * timeoutMs) / 2))
  }

  /** The timeout, or more for a request that cannot be split. */
  allowedMs(size: number, timeoutMs: number): number {
    return size <= MIN_BATCH_SIZE ? timeoutMs : Math.max(timeoutMs, Math.ceil((2 * size) / this.#possibleRate))
  }

  onResponse(size: number, elapsedMs: number, timeoutMs: number): void {
    const rate = size / elapsedMs
    if (size > MIN_BATCH_SIZE && elapsedMs > timeoutMs / 2) this.#provenRate = this.#possibleRate = rate
    this.#provenRate = Math.max(this.#provenRate, rate)
    this.#possibleRate = Math.max(this.#possibleRate, rate)
  }

  /** The request may have taken effect, so it is repeated whole. It then gets three times as long. */
  onTimeout(size: number, allowedMs: number): void {
    if (size <= MIN_BATCH_SIZE) return
    this.#possibleRate = Math.min(this.#possibleRate, size / allowedMs / 1.5)
    this.#provenRate = Math.min(this.#provenRate, this.#possibleRate)
  }
}
