// The call by which a follower of release e62d87cf asks its leader how far tombstones and transaction markers may have
// been removed from the leader's log. Without a response, such a follower would empty its log.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { type Infer, int16, int32, int64, uuid, versions } from '../../protocol/schema.ts'
import { directCall } from '../network/peers/private-calls.ts'

export const GetPurgedOffset = directCall(
  'GetPurgedOffset',
  versions(0, 0, { flexible: 0 }),
  { topicId: uuid(), index: int32(), leaderEpoch: int32() },
  { errorCode: int16(), purgedOffset: int64() },
)

type PurgedOffsetResponse = Infer<typeof GetPurgedOffset.response>

interface LedPartition {
  readonly log: { readonly purgedOffset: number }
  accessError(leaderEpoch: number): number
}

export function purgedOffsetOf(partition: LedPartition | undefined, leaderEpoch: number): PurgedOffsetResponse {
  const errorCode = partition?.accessError(leaderEpoch) ?? ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (partition === undefined || errorCode !== ErrorCode.NONE) return { errorCode, purgedOffset: -1n }
  return { errorCode, purgedOffset: BigInt(partition.log.purgedOffset) }
}
