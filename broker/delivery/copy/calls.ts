// The calls by which a share partition's leader copies a batch to another partition once. Their names on the
// wire say "ticket" for the idempotency token (protocol/copy-token.ts).

import { bool, bytes, float64, int16, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import { privateCall } from '../../network/peers/private-calls.ts'

const V0 = versions(0, 0, { flexible: 0 })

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
