// How long the oldest record that waits for a worker has been in its partition, at the leader.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { scan } from '../delay/source-log.ts'
import type { Subscription } from './calls.ts'
import type { LeaderContext } from './leader-context.ts'

/** After this many reads of records that the group will skip, the last one's age stands in as an upper bound. */
const MAX_READS = 8

/** The age is 0 if no record is available. */
export async function oldestWaiting({ host, partitions }: LeaderContext, of: Subscription, index: number) {
  const share = await partitions.open(of, index)
  if (typeof share === 'number') return { errorCode: share, ageMs: 0 }
  const { records, readableEnd, partition, settings } = share
  if (records === null) return { errorCode: share.errorCode, ageMs: 0 }
  share.followLogStart()
  let [next, timestamp, isFound] = [0, 0, false]
  try {
    for (let reads = 0; reads < MAX_READS && !isFound; reads++) {
      const from = records.availableFrom(next)
      if (from >= readableEnd) return { errorCode: ErrorCode.NONE, ageMs: 0 }
      next = await scan(partition, from, readableEnd, (record, headers) => {
        timestamp = record.timestamp
        isFound = records.availableFrom(record.offset) === record.offset && settings.filter.accepts(headers)
        return !isFound
      })
    }
  } catch (error) {
    const fields = { topic: partition.topic, partition: index, error: String(error) }
    host.logger.warn('share: the oldest waiting record cannot be read', fields)
    return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, ageMs: 0 }
  }
  return { errorCode: ErrorCode.NONE, ageMs: timestamp === 0 ? 0 : Math.max(0, host.clock.now() - timestamp) }
}
