// The records that a Producer holds for one partition, and the partition's sequence numbers. At most one batch is
// unacknowledged, and it is resent unchanged, so the broker stores each record once and in order.

import { ErrorCode } from '../../protocol/error-codes.ts'
import type { Codec } from '../../protocol/records/layout.ts'
import type { ClientError } from '../errors.ts'
import { encodeBatch, type RecordToEncode } from './encode.ts'

export interface ProducerId {
  readonly producerId: bigint
  readonly producerEpoch: number
}

export interface QueuedRecord extends RecordToEncode {
  /** The caller's number for the record; increases from record to record. */
  readonly tag: number
  /** Charged against the producer's memory. */
  readonly size: number
}

/** Below Kafka's default max.message.bytes. For a topic with a lower limit, batches shrink until they are accepted. */
const MAX_BATCH_SIZE = 512 * 1024

const SIZE_ERRORS: number[] = [ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE]
const RECORD_ERRORS: number[] = [ErrorCode.INVALID_RECORD, ErrorCode.INVALID_TIMESTAMP, ErrorCode.CORRUPT_MESSAGE]

export class PartitionQueue {
  readonly partition: number
  /** Oldest first. The batch holds the first of them. */
  readonly records: QueuedRecord[] = []
  isInFlight = false
  /** Monotonic; null unless the batch is being retried. */
  failingSinceMs: number | null = null
  /** An attempt to send the batch has ended in a way that leaves open whether it was stored. */
  mayBeStored = false
  #batch: { readonly bytes: Uint8Array; readonly count: number } | null = null
  #producer: ProducerId
  #sequence = 0
  readonly #limits = { maxSize: MAX_BATCH_SIZE, maxCount: Number.POSITIVE_INFINITY }

  constructor(partition: number, producer: ProducerId) {
    this.partition = partition
    this.#producer = producer
  }

  get hasStoredRecords(): boolean {
    return this.#sequence > 0
  }

  batch(compression: Codec): Uint8Array {
    const options = { ...this.#producer, baseSequence: this.#sequence, compression }
    this.#batch ??= encodeBatch(this.records, this.#limits, options)
    return this.#batch.bytes
  }

  /** Removes the batch, and returns its records. */
  acknowledge(): QueuedRecord[] {
    const { count } = this.#batch!
    this.#sequence = (this.#sequence + count) % 2 ** 31
    this.#batch = null
    this.failingSinceMs = null
    this.mayBeStored = false
    return this.records.splice(0, count)
  }

  /** Halves a refused batch if that can get records stored, or single out the bad one. False if it cannot. */
  split(error: ClientError): boolean {
    const { bytes, count } = this.#batch!
    if (count === 1 || this.mayBeStored) return false
    if (SIZE_ERRORS.includes(error.errorCode)) this.#limits.maxSize = Math.min(this.#limits.maxSize, bytes.length) / 2
    else if (RECORD_ERRORS.includes(error.errorCode)) this.#limits.maxCount = Math.ceil(count / 2)
    else return false
    this.#batch = null
    return true
  }

  /** Starts a new sequence, after the broker has forgotten the old one. */
  restart(producer: ProducerId): void {
    this.#producer = producer
    this.#sequence = 0
    this.#batch = null
  }

  /** Drops the records from `tag` on, except those of a batch that is in flight or still has earlier ones to store. */
  dropFrom(tag: number): void {
    const index = this.records.findIndex((record) => record.tag >= tag)
    if (index === -1) return
    this.records.length = index === 0 && !this.isInFlight ? 0 : Math.max(index, this.#batch?.count ?? 0)
  }
}
