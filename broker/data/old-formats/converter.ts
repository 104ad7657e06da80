// Runs the conversions of a broker, a few at a time, and measures their time for the request quota.

import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchRecordCount, viewOf } from '../../../protocol/records/batch.ts'
import { Conversion } from '../../../protocol/records/conversion.ts'
import { CorruptBatch, OversizeBatch } from '../../../protocol/records/errors.ts'
import { upConvertProduced } from '../../../protocol/records/up-convert.ts'
import { decodingError } from '../../../storage/log/append/append-errors.ts'
import { appendError } from '../../../storage/log/append/append-result.ts'
import type { Acceptance } from '../../../storage/log/append/append-validator.ts'
import type { LogConfig } from '../../../storage/log/log-config.ts'
import { SkippedRanges } from '../fetch/skipped-ranges.ts'
import { OldFetch, type OldFetchRequest } from './old-fetch.ts'
import type { ConverterParts } from './parts.ts'

/** In each direction. A job holds one decompressed batch, and a second job keeps a huge one from blocking others. */
const MAX_JOBS = 2
/** Applies to a produced message set after decompression, unless the topic accepts even larger batches. */
const MAX_PRODUCED_SIZE = 32 * 1024 * 1024

/** Is told how long a conversion has worked, on the event loop or in the thread pool. */
type Charge = (spentMs: number) => void

export class Converter {
  readonly #parts: ConverterParts
  readonly #upJobs = new Semaphore(MAX_JOBS)
  readonly #downJobs = new Semaphore(MAX_JOBS)
  readonly #skipped = new SkippedRanges()
  /** Outlives the jobs, because many small ones in a row must give the event loop its turns too. */
  readonly #slices: TimeBudget

  constructor(parts: ConverterParts) {
    this.#parts = parts
    this.#slices = new TimeBudget(parts.host, 'bulk', 'format conversion')
  }

  /** The batch has yet to be validated against the topic's rules. */
  async produced(messages: Uint8Array, config: LogConfig, charge: Charge): Promise<Acceptance> {
    const maxSize = Math.min(config.maxDecompressedBatchBytes, Math.max(MAX_PRODUCED_SIZE, config.maxMessageBytes))
    try {
      const batch = await this.#run(this.#upJobs, charge, (work) => upConvertProduced(messages, work, maxSize))
      this.#parts.counts.produceConversions += batchRecordCount(viewOf(batch), 0)
      return batch
    } catch (error) {
      // Old producers do not know INVALID_RECORD.
      const isDamaged = error instanceof CorruptBatch && !(error instanceof OversizeBatch)
      return isDamaged ? appendError(ErrorCode.CORRUPT_MESSAGE, error.reason) : decodingError(error)
    }
  }

  /** Fills the request's targets with messages. */
  fetch(request: OldFetchRequest, charge: Charge): Promise<void> {
    return new OldFetch(this.#parts, this.#skipped, request, (job) => this.#run(this.#downJobs, charge, job)).run()
  }

  #run<Result>(jobs: Semaphore, charge: Charge, job: (conversion: Conversion) => Promise<Result>): Promise<Result> {
    const { clock, offload } = this.#parts.host
    return jobs.run(async () => {
      if (this.#slices.isOver) await this.#slices.next()
      let startMs = clock.monotonic()
      const uncharged = (nextTurn: () => Promise<void>) => async () => {
        const pausedMs = clock.monotonic()
        await nextTurn()
        startMs += clock.monotonic() - pausedMs
      }
      try {
        return await job(new Conversion((inPool, inline) => offload((nextTurn) => inPool(uncharged(nextTurn)), inline)))
      } finally {
        charge(clock.monotonic() - startMs)
      }
    })
  }
}
