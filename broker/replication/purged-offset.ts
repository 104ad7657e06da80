// The call by which a follower asks its leader how far tombstones and transaction markers may have been removed from
// the leader's log. gap-guard.ts acts on the response.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { type Infer, int16, int32, int64, uuid, versions } from '../../protocol/schema.ts'
import { directCall } from '../network/peers/private-calls.ts'

export const GetPurgedOffset = directCall(
  'GetPurgedOffset',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid(), index: int32(), leaderEpoch: int32() },
  { errorCode: int16(), purgedOffset: int64() },
)

export type PurgedOffsetRequest = Infer<typeof GetPurgedOffset.request>
export type PurgedOffsetResponse = Infer<typeof GetPurgedOffset.response>

/** Resolves to null if the broker does not respond, or does not know the call. */
export type PurgedOffsetAt = (brokerId: number, request: PurgedOffsetRequest) => Promise<PurgedOffsetResponse | null>

interface LedPartition {
  readonly log: { readonly purgedOffset: number }
  accessError(leaderEpoch: number): number
}

export function purgedOffsetOf(partition: LedPartition | undefined, leaderEpoch: number): PurgedOffsetResponse {
  const errorCode = partition?.accessError(leaderEpoch) ?? ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (partition === undefined || errorCode !== ErrorCode.NONE) return { errorCode, purgedOffset: -1n }
  return { errorCode, purgedOffset: BigInt(partition.log.purgedOffset) }
}
