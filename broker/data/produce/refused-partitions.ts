// A producer has up to five batches of a partition in flight on a connection. If one gets a retriable error whose cause
// then ends, as when this broker becomes the leader, those behind it are out of order. librdkafka reacts to that error
// by raising its epoch for all partitions, and its retries of batches that are already stored become duplicates. So the
// batches behind a refused one get the same error as it did.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { ProducedTopic } from './delayed-produce.ts'

/** After this many replaced errors, a gap in the sequence is real and is reported. */
const MAX_BATCHES_BEHIND = 4
/** For one connection. The oldest refusal is forgotten first. */
const MAX_PARTITIONS = 128
const RETRIABLE: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.REQUEST_TIMED_OUT,
])

interface Refusal {
  readonly errorCode: number
  batchesBehind: number
}

/** The partitions whose last batch on one connection got a retriable error. */
export class RefusedPartitions {
  readonly #refusals = new Map<string, Refusal>()

  get isEmpty(): boolean {
    return this.#refusals.size === 0
  }

  /** Notes the outcomes of a request, and replaces the errors of batches that follow a refused one. */
  review(responses: readonly ProducedTopic[]): void {
    for (const { name, topicId, partitionResponses } of responses) {
      for (const response of partitionResponses) {
        const key = `${name || topicId}/${response.index}`
        const earlier = this.#refusals.get(key)
        const isOutOfOrder = response.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
        if (isOutOfOrder && earlier !== undefined && earlier.batchesBehind++ < MAX_BATCHES_BEHIND) {
          response.errorCode = earlier.errorCode
          response.errorMessage = 'an earlier batch has to be sent again first'
          continue
        }
        this.#refusals.delete(key)
        if (RETRIABLE.has(response.errorCode))
          this.#refusals.set(key, { errorCode: response.errorCode, batchesBehind: 0 })
        if (this.#refusals.size > MAX_PARTITIONS) this.#refusals.delete(this.#refusals.keys().next().value!)
      }
    }
  }
}
