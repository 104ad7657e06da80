// The operator's call that names the open transactions which have added offsets for a group. Kafka's OffsetFetch only
// says that there is one.

import { array, int32, int64, string } from '../../schema.ts'
import { call } from './operator-call.ts'

/** Any broker but the group's coordinator lists none. */
export const DescribePendingOffsets = call(
  'DescribePendingOffsets',
  { groupId: string() },
  { offsets: array({ topic: string(), partition: int32(), offset: int64(), producerId: int64(), timestamp: int64() }) },
)
