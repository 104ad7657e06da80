// The calls between the leaders of a limited group's partitions (limiter.ts) and its authority (authority.ts). A key is
// its hash, as in ../share/order/key-index.ts.

import { array, bool, float64, int8, int16, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'

const V0 = versions(0, 0, { flexible: 0 })

const subscription = { groupId: string(), topicId: uuid() }

/** In `follows`: the report is complete by itself. */
export const FULL_REPORT = -1

const report = {
  ...subscription,
  partition: int32(),
  leaderEpoch: int32(),
  /** Grows with each report of a broker, so that one that was overtaken is ignored. */
  sequence: float64(),
  /** The sequence of the report to which this one adds. */
  follows: float64(),
  /** `Limits.signature`, as the sender has it. */
  signature: string(),
  /** In a full report, the key of each lock and permit that the partition has. Otherwise of each that it has ended. */
  keys: array(float64()),
  /** The grants with a job that may not have started yet. The jobs of all others have. */
  openGrants: array(float64()),
  /** In a full report: the jobs that an earlier leader or limiter has handed out start within this long, or never. */
  earlierStartsInMs: float64(),
  /** The grants that can have no more refunds. After a full report only the open ones can. */
  endedGrants: array(float64()),
  /** The permits that have started no job, by their places in their grants. */
  unused: array({ grantId: float64(), indexes: array(int32()) }),
  /** Each asks for one permit per key, to be added to its grant. */
  asks: array({ grantId: float64(), keys: array(float64()) }),
  /** More records wait than the asks are for. As after GROUP_FULL, PermitsChanged follows once there is room. */
  hasDemand: bool(),
  /** One of the asks is for a share consumer. */
  hasSessionAsk: bool(),
}
export type Report = Body<typeof report>

/** After KEY_FULL, the key is among `freedKeys` once it has room. */
export const VERDICT = { GRANTED: 0, GROUP_FULL: 1, KEY_FULL: 2 } as const

const answer = {
  /** After an error, the next report must be a full one. */
  errorCode: int16(),
  /** The authority does not know all locks and starts yet, and grants nothing. */
  isOpening: bool(),
  /** The permits that the limits of the whole group have left. */
  room: float64(),
  /** For the keys of all asks, in their order. */
  verdicts: array(int8()),
  freedKeys: array(float64()),
}
export type Answer = Body<typeof answer>
export const refusal = (errorCode: number): Answer => ({
  errorCode,
  isOpening: true,
  room: 0,
  verdicts: [],
  freedKeys: [],
})

export const ReportPermits = privateCall('ReportPermits', V0, report, answer)

/** Asks a partition's leader for a report, because the authority has news for it or needs its news. */
export const PermitsChanged = privateCall(
  'PermitsChanged',
  V0,
  { ...subscription, partition: int32(), room: answer.room },
  {},
)

const pressure = {
  /** Jobs have lately waited for a limit of the whole group. */
  isLimited: bool(),
  /** The keys whose jobs wait for a limit of the key. */
  limitedKeyCount: int32(),
}
export type Pressure = Body<typeof pressure>
export const DescribeLimits = privateCall('DescribeLimits', V0, subscription, pressure)
