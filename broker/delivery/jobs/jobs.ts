// Finds a message by its id, and ends the waits of retries, at the leader of a partition. Both calls can be repeated.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { storedDueTime } from '../../../protocol/records/delay-headers.ts'
import { array, bool, float64, int16, int32, string, versions } from '../../../protocol/schema.ts'
import { delayTargetOf } from '../../metadata/derived-topics.ts'
import type { TopicImage } from '../../metadata/image.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'
import type { Partition } from '../../replication/partition.ts'
import { offsetAt } from './id-search.ts'
import {
  asLeader,
  CALL_TIMEOUT_MS,
  type JobParts,
  place,
  placeOf,
  searchAllCommitted,
  searchFailure,
  whenAllCommitted,
} from './leader.ts'

/** A Kafka producer can give any number of records one id. A search returns the last ones. */
const MAX_FOUND = 20
const V0 = versions(0, 0, { flexible: 0 })

/** The search goes from `from` to before `end`, which may be Infinity. Both are timestamps or offsets. */
const sought = { id: string(), from: float64(), end: float64(), isByTime: bool() }
const findRequest = { ...place, ...sought }
const findResult = {
  errorCode: int16(),
  /** False if the search was cut short, or has left out records. */
  isComplete: bool(),
  /** Only a record in an inlet has a due time. `isReleased`: it is in the inlet's target by now, or was purged. */
  records: array({ offset: float64(), isCancelled: bool(), dueAtMs: float64(), isReleased: bool() }),
}
type FindResult = Body<typeof findResult>
const FindRecords = privateCall('FindRecords', V0, findRequest, findResult)

/** Without ids, the call is for all records that wait for a retry. */
const retryRequest = { ...place, groupId: string(), ids: array(string()) }
/** `count` is the number of waits that this call has ended. `ids` includes those whose retry was due already. */
const retryResult = { errorCode: int16(), count: int32(), ids: array(string()) }
type RetryResult = Body<typeof retryResult>
const RetryRecords = privateCall('RetryRecords', V0, retryRequest, retryResult)

const findFailure = (errorCode: number): FindResult => ({ errorCode, isComplete: false, records: [] })
const retryFailure = (errorCode: number): RetryResult => ({ errorCode, count: 0, ids: [] })
const { NONE, NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT } = ErrorCode

export class Jobs {
  readonly #parts: JobParts

  constructor(parts: JobParts) {
    const { calls } = parts
    this.#parts = parts
    calls.serve(FindRecords, asLeader(parts, findFailure, this.#findHere.bind(this)))
    calls.serve(RetryRecords, asLeader(parts, retryFailure, this.#retryHere.bind(this)))
  }

  /** Searches a partition of a queue's topic, of its inlet or of a group's dead letters. */
  async find(topic: TopicImage, index: number, what: Body<typeof sought>): Promise<FindResult> {
    const asked = { ...placeOf(this.#parts, topic, index), ...what }
    const result = await this.#parts.calls.toLeader(topic.name, index, FindRecords, asked, CALL_TIMEOUT_MS)
    return result ?? findFailure(NOT_LEADER_OR_FOLLOWER)
  }

  /** After a success, no later leader lets the records wait either. */
  async retry(topic: TopicImage, index: number, groupId: string, ids: string[]): Promise<RetryResult> {
    const asked = { ...placeOf(this.#parts, topic, index), groupId, ids }
    const result = await this.#parts.calls.toLeader(topic.name, index, RetryRecords, asked, CALL_TIMEOUT_MS)
    return result ?? retryFailure(NOT_LEADER_OR_FOLLOWER)
  }

  async #findHere(partition: Partition, asked: Body<typeof findRequest>): Promise<FindResult | number> {
    const { metadata, shares, search, delay } = this.#parts
    const cancelled = shares.cancelledIn(partition)
    const errorCode = cancelled.needsLoad ? await cancelled.load() : NONE
    if (errorCode !== NONE) return errorCode
    const isInlet = delayTargetOf(metadata.image.configs, partition.topic) !== null
    const found: { offset: number; due: number }[] = []
    const isComplete = await searchAllCommitted(this.#parts, partition, cancelled.leaderEpoch, async () => {
      const offsetOf = (bound: number) => (asked.isByTime ? offsetAt(partition, bound) : bound)
      const from = await offsetOf(asked.from)
      const range = { from, end: from === Infinity ? from : await offsetOf(asked.end) }
      return await search.find(partition, range, new Set([asked.id]), (_id, { offset, timestamp }, headers) => {
        if (found.push({ offset, due: isInlet ? storedDueTime(headers, timestamp) : 0 }) > MAX_FOUND + 1) found.shift()
      })
    })
    if (typeof isComplete === 'number') return isComplete
    const forwarder = isInlet ? delay.forwarders?.inletForwarder(asked.topicId, asked.index) : undefined
    // Only the forwarder's cursor tells a waiting record from one that was purged, or whose cancellation is forgotten.
    const knowsCursor = forwarder?.hasResumed && forwarder.leaderEpoch === cancelled.leaderEpoch
    if (isInlet && !knowsCursor && found.some(({ offset }) => !cancelled.has(offset)))
      return findFailure(REQUEST_TIMED_OUT)
    const records = found.slice(-MAX_FOUND).map(({ offset, due }) => ({
      offset,
      isCancelled: cancelled.has(offset),
      dueAtMs: due,
      isReleased: forwarder?.hasMoved({ offset, due }) ?? false,
    }))
    // A cancellation that is not saved could still be lost.
    if ((await cancelled.whenSaved) === false) return NOT_LEADER_OR_FOLLOWER
    return { errorCode: NONE, isComplete: isComplete && found.length <= MAX_FOUND, records }
  }

  async #retryHere(partition: Partition, asked: Body<typeof retryRequest>): Promise<RetryResult | number> {
    const { partitions, search } = this.#parts
    const share = await partitions.open(asked, asked.index)
    if (typeof share === 'number') return share
    const { records } = share
    if (records === null) return share.errorCode
    const idAt = new Map<number, string>()
    try {
      const errorCode = await whenAllCommitted(partition)
      if (errorCode !== NONE) return errorCode
      const isWanted = (from: number, end: number) => records.hasRetries(from, end)
      const range = { from: records.startOffset, end: records.nextOffset, isWanted }
      const onFound = (id: string, { offset }: { offset: number }) => void idAt.set(offset, id)
      const isComplete = asked.ids.length === 0 || (await search.find(partition, range, new Set(asked.ids), onFound))
      if (!isComplete) return REQUEST_TIMED_OUT
    } catch (error) {
      return searchFailure(this.#parts, partition, error)
    }
    if (share.records === null) return NOT_LEADER_OR_FOLLOWER
    share.followLogStart()
    const waitingCount = records.counts.waiting
    const offsets = records.endWaits(asked.ids.length === 0 ? null : [...idAt.keys()])
    const count = waitingCount - records.counts.waiting
    // This write also proves that this broker is the leader, so it is made even if nothing has changed.
    const saved = share.saveLocks(offsets)
    share.wake()
    const errorCode = await saved
    if (errorCode !== NONE) return errorCode
    return { errorCode, count, ids: [...new Set(offsets.flatMap((offset) => idAt.get(offset) ?? []))] }
  }
}
