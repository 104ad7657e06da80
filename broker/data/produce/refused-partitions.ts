// A producer has up to five batches of a partition in flight on a connection. If one gets a retriable error whose cause
// then ends, as when this broker becomes the leader, those behind it are out of order. librdkafka reacts to that error
// by raising its epoch for all partitions, and its retries of batches that are already stored become duplicates. So the
// batches behind a refused one get the same error as it did.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { ProducedTopic } from './delayed-produce.ts'

/** Beyond either limit a batch was not in flight behind the refused one, so the gap in its sequence is real. */
const MAX_BATCHES_BEHIND = 4
const MAX_AGE_MS = 10_000
/** For one connection. The oldest refusal is forgotten first. */
const MAX_PARTITIONS = 128
const RETRIABLE: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.THROTTLING_QUOTA_EXCEEDED,
])

interface Refusal {
  readonly errorCode: number
  readonly requestNumber: number
  readonly atMs: number
  batchesBehind: number
}

/** The partitions whose last batch on one connection got a retriable error. */
export class RefusedPartitions {
  /** Oldest first. */
  readonly #refusals = new Map<string, Refusal>()
  #requestCount = 0

  get isEmpty(): boolean {
    return this.#refusals.size === 0
  }

  /** To be called as a request arrives. Requests may end in another order. */
  nextRequestNumber(): number {
    return this.#requestCount++
  }

  /** Notes the outcomes of a request, and replaces the errors of batches that follow a refused one. */
  review(requestNumber: number, responses: readonly ProducedTopic[], nowMs: number): void {
    this.#forgetOld(nowMs)
    for (const { name, topicId, partitionResponses } of responses) {
      for (const response of partitionResponses) {
        const { errorCode, index } = response
        const key = `${name || topicId}/${index}`
        const refusal = this.#refusals.get(key)
        if (refusal !== undefined && refusal.requestNumber > requestNumber) continue
        const isOutOfOrder = errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
        if (isOutOfOrder && refusal !== undefined && refusal.batchesBehind++ < MAX_BATCHES_BEHIND) {
          response.errorCode = refusal.errorCode
          response.errorMessage = 'an earlier batch has to be sent again first'
          continue
        }
        this.#refusals.delete(key)
        if (RETRIABLE.has(errorCode))
          this.#refusals.set(key, { errorCode, requestNumber, atMs: nowMs, batchesBehind: 0 })
      }
    }
    this.#forgetOld(nowMs)
  }

  #forgetOld(nowMs: number): void {
    for (const [key, { atMs }] of this.#refusals) {
      if (this.#refusals.size <= MAX_PARTITIONS && nowMs - atMs < MAX_AGE_MS) return
      this.#refusals.delete(key)
    }
  }
}
