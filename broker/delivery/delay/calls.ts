// The calls of forwarders and their counters to other nodes.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { array, bool, bytes, float64, int16, int32, int64, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'

const V0 = versions(0, 0, { flexible: 0 })

/** The batch is not stored, and needs an intent with a new `targetOffset`. */
export const INTENT_LAPSED = ErrorCode.OFFSET_OUT_OF_RANGE

/**
 * Appends a forwarder's batch unless the log has it, and waits for the commit. The caller repeats it from `next`, until
 * that is SEARCH_ENDED.
 */
export const AppendMoved = privateCall(
  'AppendMoved',
  versions(1, 1, { flexible: 1 }),
  { topicId: uuid(), index: int32(), batch: bytes(), targetOffset: float64(), from: float64() },
  { errorCode: int16(), next: float64() },
)

/** No later batch comes to lie below the returned offset. */
export const ReadTargetEnd = privateCall(
  'ReadTargetEnd',
  V0,
  { topicId: uuid(), index: int32() },
  { errorCode: int16(), offset: float64() },
)

/** Drops an inlet's records below `endOffset`. The caller repeats it until it succeeds, which means that is durable. */
export const DiscardWaiting = privateCall(
  'DiscardWaiting',
  V0,
  { inletId: uuid(), index: int32(), endOffset: int64() },
  { errorCode: int16() },
)

export const CountWaiting = privateCall(
  'CountWaiting',
  V0,
  { inletId: uuid(), partitions: array(int32()), bucketMinutes: int32() },
  { count: int64(), isExact: bool(), buckets: array({ startMs: int64(), count: int64() }) },
)

const waitingKeys = {
  errorCode: int16(),
  /** For each key, when the last of its waiting records is due; 0 if it has none. */
  dueTimes: array(float64()),
  /** On the leader's wall clock, as the due times are. */
  nowMs: float64(),
  isLeased: bool(),
  /** Until the last lease of any sender ends. */
  leasedForMs: int32(),
}
export type WaitingKeysResult = Body<typeof waitingKeys>

export function waitingKeysResult(errorCode: number): WaitingKeysResult {
  return { errorCode, dueTimes: [], nowMs: 0, isLeased: false, leasedForMs: 0 }
}

/** This call and the next are for partition 0 of an inlet: see send-order.ts. */
export const ReadWaitingKeys = privateCall(
  'ReadWaitingKeys',
  V0,
  { inletId: uuid(), keyHashes: array(float64()), wantsLease: bool() },
  waitingKeys,
)

export const ReadLeaderEpoch = privateCall(
  'ReadInletEpoch',
  V0,
  { topicId: uuid(), index: int32({ tag: 0 }) },
  { leaderEpoch: int32() },
)
