// The calls of de-duplication: from the sending node to a partition's leader, and from there to other logs.

import { array, bool, bytes, float64, int16, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'

const V0 = versions(0, 0, { flexible: 0 })

/** How long a leader waits for its index, and for a commit. */
export const WAIT_MS = 5_000
export const CALL_TIMEOUT_MS = 3 * WAIT_MS

const MESSAGE = {
  fingerprint: string(),
  /** The message goes to the inlet, and its headers have the delay. */
  isDelayed: bool(),
  key: bytes({ nullable: true }),
  value: bytes({ nullable: true }),
  encodedHeaders: bytes(),
  /**
   * A part is some messages of one request that are appended together. They have this fingerprint in common and take
   * one id, which the message at `place` 0 stores. Empty for a message that is alone.
   */
  part: string({ tag: 0 }),
  place: int32({ tag: 1 }),
  /** As in REQUEST_TAG_HEADER. Only with one can the message replace a cancelled one, of another request. */
  requestTag: int32({ tag: 2 }),
  /** No attempt to send the message was made before this time. 0: unknown. */
  requestedAtMs: float64({ tag: 3 }),
  /** The partition of the message's priority, or -1 for the one that decides. */
  partition: int32({ tag: 4, default: -1 }),
}
export type UniqueMessage = Body<typeof MESSAGE>

/** For a duplicate, the id and the offset are those of the first message. In a part, the offset is that of place 0. */
const OUTCOME = {
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
  isDuplicate: bool(),
  messageId: string(),
  offset: float64(),
}
export type Outcome = Body<typeof OUTCOME>

export const failed = (errorCode: number, errorMessage: string | null = null): Outcome => ({
  errorCode,
  errorMessage,
  isDuplicate: false,
  messageId: '',
  offset: -1,
})

const TARGET = {
  topicId: uuid(),
  index: int32(),
  /** The project whose share of the memory the ids take. */
  owner: string(),
  secret: string(),
  windowMs: int32(),
  /** The ids that were sent up to this time have expired under an earlier window. */
  expiredUntilMs: float64(),
}
export type Target = Body<typeof TARGET>

/** Stores the messages whose fingerprints are new. Repeating the call is harmless. */
export const AppendUnique = privateCall(
  'AppendUnique',
  V0,
  { ...TARGET, messages: array(MESSAGE) },
  { outcomes: array(OUTCOME) },
)

/** Tells the leader of a queue's partition that the messages with these signed ids are cancelled. */
export const FreeIds = privateCall(
  'FreeIds',
  V0,
  { topicId: uuid(), index: int32(), signedIds: array(string()) },
  { errorCode: int16() },
)

/** Names an inlet's partition, or one of a high or low priority. The calls' names on the wire are older than those. */
const SESSION = { topicId: uuid(), index: int32(), sessionId: string() }
export type LogSession = Body<typeof SESSION>

/** Ends the log's previous session, and returns the range of its offsets from `sinceMs` on, all committed. */
export const OpenSession = privateCall(
  'OpenInlet',
  V0,
  { ...SESSION, targetLeaderEpoch: int32(), sinceMs: float64() },
  { errorCode: int16(), from: float64(), end: float64() },
)

const STORED_SIGNED_ID = {
  text: string(),
  offset: float64(),
  /** The message's id is a UUID of version 7. */
  hasTimedId: bool({ tag: 0 }),
  requestTag: int32({ tag: 1 }),
  isCancelled: bool({ tag: 2 }),
}
export type StoredSignedId = Body<typeof STORED_SIGNED_ID>

export const ReadSessionIds = privateCall(
  'ReadInletStamps',
  V0,
  { ...SESSION, from: float64(), end: float64() },
  {
    errorCode: int16(),
    next: float64(),
    signedIds: array(STORED_SIGNED_ID),
  },
)

/** `isRefused`: the batch is certainly not in the log. */
export const AppendInSession = privateCall(
  'AppendToInlet',
  V0,
  { ...SESSION, batch: bytes() },
  { errorCode: int16(), errorMessage: string({ nullable: true }), isRefused: bool(), baseOffset: float64() },
)
