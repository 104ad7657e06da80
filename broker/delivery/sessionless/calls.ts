// The calls by which any node receives and acknowledges for a consumer that has no share session. Offsets and times are
// doubles, which are exact up to 2^53.

import { array, bool, bytes, float64, int8, int16, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'

const V0 = versions(0, 0, { flexible: 0 })

/** `groupId` is a share group, or a subscriber of a broadcast group (protocol/subscribers.ts). */
const subscription = { groupId: string(), topicId: uuid() }

const lock = {
  partition: int32(),
  offset: float64(),
  /** The same for the records of one call: see holders.ts. */
  memberId: string(),
  stateEpoch: int32(),
  leaderEpoch: int32(),
  /** On the leader's wall clock. */
  expiresAtMs: float64(),
}

const lockedRecord = {
  ...lock,
  deliveryCount: int16(),
  timestamp: float64(),
  key: bytes({ nullable: true }),
  value: bytes({ nullable: true }),
  headers: array({ key: string(), value: bytes({ nullable: true }) }),
  /** All headers as a batch holds them, if `headers` lacks any (protocol/records/headers.ts). */
  encodedHeaders: bytes({ tag: 0, nullable: true, default: null }),
  /** `value` is only the beginning of the record's. Set by ReceiveRecords alone. */
  isTruncated: bool({ tag: 1 }),
  /** On the wall clock. 0 unless the group is a queue group and its leader keeps this time. */
  firstDeliveredAtMs: float64({ tag: 2 }),
  /** The deliveries in a row before this one that had no outcome. Each may have crashed its consumer. */
  timeoutCount: int16({ tag: 3 }),
}

const acquired = { errorCode: int16(), records: array(lockedRecord) }

/** A lock on one record. It names everything that an acknowledgement needs, at any node. */
export type MessageLock = Body<typeof lock>
export type LockedRecord = Body<typeof lockedRecord>
export type Acquired = Body<typeof acquired>
export type Subscription = Body<typeof subscription>

/** Always true. Without it, a leader of release 0.8 refuses some dead letters. */
const caller = { readsEncodedHeaders: bool({ tag: 0 }) }

const acquireRequest = {
  ...subscription,
  partitions: array(int32()),
  maxRecords: int32(),
  maxPayloadSize: int32(),
  lockDurationMs: int32(),
  /** The leader first applies the metadata up to here, so that it has the group configs that the caller has. */
  metadataOffset: float64(),
  /** If nothing is acquired, this broker gets one RecordsAvailable call when that may have changed. */
  watcherId: int32(),
  /** Who asks, for people who look at the locks. May be empty. */
  holder: string(),
  ...caller,
  keepsExpiredLastAttempt: bool({ tag: 1 }),
  ignoresPause: bool({ tag: 2 }),
  confirmsStarts: bool({ tag: 3 }),
}
const acquireResponse = {
  ...acquired,
  /** The group's limits leave nothing for any partition. RecordsAvailable follows when they do. */
  isThrottled: bool({ tag: 0 }),
  /** Records wait for a limit, of the group or of their keys. */
  isLimited: bool({ tag: 1 }),
}
export type AcquireRequest = Body<typeof acquireRequest>
export type AcquireResponse = Body<typeof acquireResponse>
export const acquireError = (errorCode: number): AcquireResponse => ({
  errorCode,
  records: [],
  isThrottled: false,
  isLimited: false,
})
export const AcquireRecords = privateCall('AcquireRecords', V0, acquireRequest, acquireResponse)

/** Release 0.8 does not name the partition. */
const notification = { ...subscription, brokerId: int32(), partition: int32({ tag: 0, default: -1 }) }
export const RecordsAvailable = privateCall('RecordsAvailable', V0, notification, {})

const claimRequest = {
  ...subscription,
  partition: int32(),
  offsets: array(float64()),
  lockDurationMs: int32(),
  ...caller,
  /** The leader stops after the record that reaches this many bytes. Release 0.8 sends 0, which is no limit. */
  maxSize: int32({ tag: 1 }),
}
/** `unreadCount`: the leader has not looked at so many of the highest offsets. */
const claimed = { ...acquired, unreadCount: int32({ tag: 0 }) }
export type ClaimRequest = Body<typeof claimRequest>
export type Claimed = Body<typeof claimed>
export const ClaimRecords = privateCall('ClaimRecords', V0, claimRequest, claimed)

/**
 * What became of an entry of ChangeLocks. After UNAVAILABLE, the entry may or may not have been applied. EXPIRED
 * takes the place of INVALID for an entry with `followsRecord` whose record is still in the queue, or is becoming a
 * dead letter.
 */
export const OUTCOME = { CONFIRMED: 0, RELEASED: 1, INVALID: 2, UNAVAILABLE: 3, EXPIRED: 4 } as const

export const NOT_GIVEN = -1

export type Settlement = MessageLock & {
  /** Unless the group is FIFO, the entry applies also if another member has acquired the record since. */
  readonly followsRecord?: boolean | undefined
  /** The job has not started, so a rate limit does not count a renewal, and refunds a release. */
  readonly isUnstarted?: boolean | undefined
} /** `result` is as in results/format.ts, and goes to the partition `resultIndex` of the group's results. */ & (
    | { readonly status: 'success'; readonly result?: Uint8Array; readonly resultIndex?: number }
    /** In a queue group, `delayMs` replaces the back-off. */
    | { readonly status: 'fail'; readonly delayMs?: number | undefined; readonly reason?: string | undefined }
    /** The lock ends this long from now. */
    | { readonly status: 'renew'; readonly renewalMs: number; readonly progress?: string | undefined }
    /** The record becomes a dead letter. This and `release` are only for `acknowledgeEach`. */
    | { readonly status: 'reject'; readonly reason?: string | undefined }
    /** The record is available again, at once or after `delayMs`, and its delivery is not counted. */
    | { readonly status: 'release'; readonly delayMs?: number | undefined }
  )

/** A Settlement on the wire, with NOT_GIVEN for a duration that it lacks. Read its status with `statusOf`. */
const lockChange = {
  ...lock,
  isSuccess: bool(),
  renewalMs: int32(),
  delayMs: int32(),
  reason: string(),
  followsRecord: bool(),
  result: bytes({ tag: 0, nullable: true, default: null }),
  resultIndex: int32({ tag: 1 }),
  progress: string({ tag: 2 }),
  isUnstarted: bool({ tag: 3 }),
}
export type LockChange = Body<typeof lockChange>

export function statusOf(entry: LockChange): 'success' | 'fail' | 'renew' {
  if (entry.renewalMs !== NOT_GIVEN) return 'renew'
  return entry.isSuccess ? 'success' : 'fail'
}

/** Reads an entry of AcknowledgeRecords, which cannot renew. */
export function plainSettlement({ isSuccess, ...lock }: MessageLock & { readonly isSuccess: boolean }): Settlement {
  return { ...lock, status: isSuccess ? 'success' : 'fail' }
}

const changeRequest = {
  ...subscription,
  entries: array(lockChange),
  /** An earlier entry was not confirmed. Successes are then released, and their deliveries are not counted. */
  isStopped: bool(),
  /** If the first entry is invalid, no entry is applied. */
  needsValidFirst: bool(),
  /** No entry stops the ones after it. */
  isIndependent: bool(),
}
export type ChangeRequest = Body<typeof changeRequest>
/** A renewal that was applied has the outcome CONFIRMED. */
export const ChangeLocks = privateCall('ChangeLocks', V0, changeRequest, { outcomes: array(int8()) })
/** As ChangeLocks, but a failure makes a dead letter at once. */
export const RejectRecords = privateCall('RejectRecords', V0, changeRequest, { outcomes: array(int8()) })

const moveRequest = {
  ...subscription,
  partition: int32(),
  locks: array({ offset: float64(), memberId: string() }),
  /** The target, and the copies of the locked records. */
  topic: string(),
  index: int32(),
  batch: bytes(),
}
export type MoveRequest = Body<typeof moveRequest>
/** Appends the batch and acknowledges the records: both or neither. It needs their locks, so it can be repeated. */
export const MoveRecords = privateCall('MoveRecords', V0, moveRequest, {
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
})

const inFlight = {
  errorCode: int16(),
  startOffset: float64(),
  /** Records from here on were never delivered. */
  nextOffset: float64(),
  runs: array({
    firstOffset: float64(),
    lastOffset: float64(),
    /** As in protocol/share-record-state.ts. */
    state: int8(),
    deliveryCount: int16(),
    memberId: string(),
    /** 0 unless the run is acquired. */
    expiresAtMs: float64(),
    /** 0 unless the run is available and waits for its retry. */
    dueAtMs: float64({ tag: 0 }),
    /** The last reason that a holder gave. Only a response to a query has it. */
    reason: string({ tag: 1 }),
  }),
  /** As protocol/share-removals.ts encodes them. */
  removals: bytes({ tag: 0, nullable: true, default: null }),
  /** The group has a topic for results. The caller's metadata may not have it yet, unlike that of a leader. */
  hasResults: bool({ tag: 1 }),
  /** What the holder of the query's first offset has reported; empty if nothing. */
  progress: string({ tag: 2 }),
}
export type InFlight = Body<typeof inFlight>

/** Asks for some runs from `firstOffset` on, instead of all. */
const runQuery = {
  firstOffset: float64({ tag: 0 }),
  /** 0 without a query. */
  maxRuns: int32({ tag: 1 }),
  /** `running` or `retrying`, or empty for runs in any state. */
  listed: string({ tag: 2 }),
}
export type RunQuery = Body<typeof runQuery>
export const ALL_RUNS: RunQuery = { firstOffset: 0, maxRuns: 0, listed: '' }
const describeRequest = { ...subscription, partition: int32(), ...runQuery }
export type DescribeRequest = Body<typeof describeRequest>
export const DescribeInFlight = privateCall('DescribeInFlight', V0, describeRequest, inFlight)

const counts = {
  errorCode: int16(),
  /** Includes the records that were never delivered, also those that the group will skip. */
  available: float64(),
  /** Includes the records that are being acknowledged, or becoming dead letters. */
  locked: float64(),
  /** For their retry. */
  waiting: float64(),
  /** Some records are becoming dead letters, or are being moved. */
  isCopying: bool({ tag: 0 }),
  /** Since the group began. */
  expired: float64({ tag: 1, default: NOT_GIVEN }),
}
export type InFlightCounts = Body<typeof counts>
export const CountInFlight = privateCall('CountInFlight', V0, { ...subscription, partition: int32() }, counts)

export const ReadOldestWaiting = privateCall(
  'ReadOldestWaiting',
  V0,
  { ...subscription, partition: int32() },
  { errorCode: int16(), ageMs: float64() },
)

const confirmRequest = { ...subscription, partition: int32(), metadataOffset: float64() }
export type ConfirmRequest = Body<typeof confirmRequest>
/** Succeeds once no broker can deliver from the partition under group configs that are older than this metadata. */
export const ConfirmSettings = privateCall('ConfirmSettings', V0, confirmRequest, { errorCode: int16() })

export const MAX_LISTED_KEYS = 20

const keyBacklogs = {
  errorCode: int16(),
  /** `backlog` counts the records that are not completed. */
  keys: array({ key: bytes(), backlog: int32(), inFlight: int32() }),
  /** The look-ahead has reached the end of the log. */
  isComplete: bool(),
}
export type KeyBacklogs = Body<typeof keyBacklogs>
export const DescribeKeys = privateCall('DescribeKeys', V0, { ...subscription, partition: int32() }, keyBacklogs)

const exemptRequest = { ...subscription, partition: int32(), endOffset: float64() }
export type ExemptRequest = Body<typeof exemptRequest>
/** The records below `endOffset` are about to be purged, so the group must not count them as expired. */
export const ExemptRecords = privateCall('ExemptRecords', V0, exemptRequest, { errorCode: int16() })

/** The subscribers of a broadcast group whose state a broker has in memory. Only those can hold locks there. */
export const ListSubscribers = privateCall('ListSubscribers', V0, { groupId: string() }, { ids: array(string()) })

export const ReloadShareState = privateCall('ReloadShareState', V0, { ...subscription, partitions: array(int32()) }, {})

// The two calls that clients may send, with milena.client.leases.enable (handlers/share/client-locks.ts).

const receiveRequest = { ...subscription, maxRecords: int32(), lockDurationMs: int32() }
export type ReceiveRequest = Body<typeof receiveRequest>
/** Does not wait for records. With `maxRecords` 0 it only checks the client's permissions. */
export const ReceiveRecords = privateCall('ReceiveRecords', V0, receiveRequest, acquired)

const acknowledgeRequest = { ...subscription, entries: array({ ...lock, isSuccess: bool() }) }
export type AcknowledgeRequest = Body<typeof acknowledgeRequest>
/** Each entry is applied by itself, and has its own OUTCOME. */
export const AcknowledgeRecords = privateCall('AcknowledgeRecords', V0, acknowledgeRequest, {
  errorCode: int16(),
  outcomes: array(int8()),
})

export interface ReceiveOptions {
  readonly maxRecords: number
  /** For keys, values and headers together. A single larger record is returned alone. */
  readonly maxPayloadSize: number
  readonly lockDurationMs: number
  readonly waitMs: number
  /** Names the consumer to people who look at the locks. The next leader restores the locks of a named consumer. */
  readonly holder?: string
  /** A last attempt that outlasts its lock ends only at the group's next receive, and can succeed until then. */
  readonly keepsExpiredLastAttempt?: boolean
  /** For the broker's own work, such as moving the messages of a paused group. */
  readonly ignoresPause?: boolean
  /** The consumer renews or ends each lock soon after its job has started. A rate limit counts the start from then. */
  readonly confirmsStarts?: boolean | undefined
  /** Records that are acquired after the abort are given back. */
  readonly signal?: AbortSignal | undefined
}
