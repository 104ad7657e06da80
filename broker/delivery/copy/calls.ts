// The calls by which a share partition's leader copies a batch to another partition once, and their idempotency token.
// The names of the calls on the wire say "ticket" for it.

import { bool, bytes, float64, int16, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import { privateCall } from '../../network/peers/private-calls.ts'

const V0 = versions(0, 0, { flexible: 0 })

/** The right to append one batch. It also says how to find that batch later. */
export interface CopyToken {
  readonly topicId: string
  readonly index: number
  readonly leaderEpoch: number
  readonly producerId: bigint
  readonly sequence: number
  /** The batch lies at or after this offset. */
  readonly offset: number
}

/** The form in calls and in the share state. It begins with its version. */
export const formatToken = ({ topicId, index, leaderEpoch, producerId, sequence, offset }: CopyToken): string =>
  [1, topicId, index, leaderEpoch, producerId, sequence, offset].join(':')

/** null for another version. */
export function parseToken(text: string): CopyToken | null {
  if (!/^1:[\w-]+(:\d{1,19}){5}$/.test(text)) return null
  const [, topicId = '', index, leaderEpoch, producerId = '', sequence, offset] = text.split(':')
  const place = { topicId, index: Number(index), leaderEpoch: Number(leaderEpoch), offset: Number(offset) }
  return { ...place, producerId: BigInt(producerId), sequence: Number(sequence) }
}

export interface CopyResult {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const copyResult = (errorCode: number): CopyResult => ({ errorCode, errorMessage: null })

export const IssueToken = privateCall(
  'IssueTicket',
  V0,
  { topicId: uuid(), index: int32() },
  { errorCode: int16(), token: string() },
)

/** Succeeds once the batch is committed. With `isOversized`, the topic's limits on messages do not apply. */
export const AppendCopy = privateCall(
  'AppendCopy',
  V0,
  { token: string(), batch: bytes(), isOversized: bool() },
  { errorCode: int16(), errorMessage: string({ nullable: true }) },
)

export const SEARCH_ENDED = -1

/** Makes a token unusable, and looks for its batch. The caller repeats it from `next`, until that is SEARCH_ENDED. */
export const CloseToken = privateCall(
  'CloseTicket',
  V0,
  { token: string(), from: float64() },
  { errorCode: int16(), isStored: bool(), next: float64() },
)
