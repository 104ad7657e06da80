// The call by which a follower of a tiered partition learns whether the bucket has its records, before it restarts at
// its leader's first local offset. After an unclean election, the bucket may hold other records at those offsets.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchLeaderEpoch, viewOf } from '../../../protocol/records/batch.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { bool, float64, versions } from '../../../protocol/schema.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { ReadDone } from '../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import { LOG_POSITION } from '../../network/peers/log-ends.ts'
import { type Body, type PrivateCalls, privateCall, UNKNOWN_CALL } from '../../network/peers/private-calls.ts'

/** `lastCrc` is that of a last batch without a leader epoch. */
const POSITION = { ...LOG_POSITION, lastCrc: float64({ tag: 0 }) }

const CheckUploaded = privateCall('CheckUploaded', versions(0, 0, { flexible: 0 }), POSITION, {
  mayDrop: bool(),
  isBucketDown: bool(),
})

/**
 * Resolves to whether the log that ends there is known to be uploaded, or to have been deleted from the bucket.
 * Resolves to null while the leader or the bucket does not respond.
 */
export type IsUploaded = (leaderId: number, position: Body<typeof POSITION>) => Promise<boolean | null>

type LedLog = Pick<Log, 'remote' | 'logStartOffset' | 'epochForOffset'>

/** Serves the call, and returns the function that sends it. */
export function connectUploadCheck(
  calls: PrivateCalls,
  find: (topicId: string, index: number) => { readonly log: LedLog } | undefined,
): IsUploaded {
  calls.serve(CheckUploaded, ({ topicId, index, lastEpoch, lastCrc, endOffset }) => {
    const log = find(topicId, index)?.log
    if (!log?.remote) return { mayDrop: false, isBucketDown: false }
    const { remote } = log
    // Two logs that reach the same leader epoch are equal up to the end of the shorter one.
    if (endOffset <= remote.startOffset || (lastEpoch >= 0 && log.epochForOffset(log.logStartOffset) === lastEpoch))
      return { mayDrop: true, isBucketDown: false }
    const read = (done: ReadDone) => remote.read(endOffset - 1, 1, log.logStartOffset, true, done)
    return readOnce(read, (errorCode, slices) => {
      const batch = slices[0]
      const isSame =
        batch && (lastEpoch < 0 ? crc32c(batch) === lastCrc : batchLeaderEpoch(viewOf(batch), 0) === lastEpoch)
      const mayDrop = isSame || errorCode === ErrorCode.OFFSET_OUT_OF_RANGE
      return { mayDrop, isBucketDown: errorCode === ErrorCode.KAFKA_STORAGE_ERROR }
    })
  })
  return async (leaderId, position) => {
    const response = await calls.attempt(leaderId, CheckUploaded, position)
    if (response === UNKNOWN_CALL) return false
    return response === null || response.isBucketDown ? null : response.mayDrop
  }
}
