// How an elected replica that does not lead yet follows another replica, until it has that one's records.

import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { BEFORE_EPOCHS } from '../network/peers/log-ends.ts'
import type { PrivateCalls } from '../network/peers/private-calls.ts'
import { fetchEpochHistory } from './epoch-history.ts'
import type { OtherLog } from './log-comparison.ts'
import { ReadLogEnd } from './log-ends.ts'
import type { Partition } from './partition.ts'

const READ_TIMEOUT_MS = 10_000
const NONE = -1

export interface CopyFailure {
  readonly reason: string
  /** `damage`: the source has damage where it would have to be read. `source`: any other fault of the source. */
  readonly cause: 'damage' | 'source' | 'own disk'
}

const UNWRITABLE: CopyFailure = { reason: 'the log cannot be written', cause: 'own disk' }

function failureOf(errorCode: number, reason = errorName(errorCode)): CopyFailure {
  return { reason, cause: errorCode === ErrorCode.CORRUPT_MESSAGE ? 'damage' : 'source' }
}

/**
 * Makes the log equal to the source's, and fsyncs it. Resolves to null once it is, or when the partition has taken a
 * role meanwhile. Rejects with DiskError.
 */
export async function catchUp(calls: PrivateCalls, partition: Partition, source: OtherLog) {
  const { topicId, index } = partition
  const read = (lastEpoch: number, endOffset: number) =>
    calls.toBroker(source.brokerId, ReadLogEnd, { topicId, index, lastEpoch, endOffset }, READ_TIMEOUT_MS)
  let purgedOffset = Number.POSITIVE_INFINITY
  const follower = partition.beginCatchUp(source.brokerId, async () => {
    const epochs = await fetchEpochHistory(source.lastEpoch, async (epoch) => {
      const response = await read(epoch, Number.MAX_SAFE_INTEGER)
      if (response?.errorCode !== ErrorCode.NONE) return null
      return { epoch: response.divergingEpoch, endOffset: response.divergingEndOffset }
    })
    return epochs && { epochs, endOffset: source.endOffset, purgedOffset }
  })
  // Messages of the old formats are cut only where the source's first epoch begins. Unlike a follower's cut to its high
  // watermark, that loses nothing if the source then turns out to be damaged.
  for (let isOld = follower.hasUnverifiableEnd && source.lastEpoch >= 0; ; isOld = false) {
    const isSettled = await new Promise<boolean>((resolve) => follower.whenSettled(resolve))
    if (isSettled && follower.isCopyComplete) await follower.finishCopy()
    if (follower.hasEnded) return null
    if (!isSettled) return UNWRITABLE
    const { fetchOffset, isCopying } = follower
    const lastEpoch = fetchOffset > follower.logStartOffset ? follower.lastFetchedEpoch : NONE
    const response = await read(isOld ? BEFORE_EPOCHS : lastEpoch, fetchOffset)
    if (follower.hasEnded) return null
    if (response === null) return failureOf(ErrorCode.REQUEST_TIMED_OUT)
    const { errorCode, logStartOffset, highWatermark, divergingEpoch, divergingEndOffset, batches } = response
    purgedOffset = response.purgedOffset
    if (errorCode !== ErrorCode.NONE) return failureOf(errorCode)
    if (divergingEndOffset !== NONE) await follower.cutAt(follower.commonEnd(divergingEpoch, divergingEndOffset))
    else if (fetchOffset < logStartOffset) await follower.restartAt(logStartOffset)
    else if (fetchOffset >= source.endOffset) {
      follower.followOffsets(highWatermark, logStartOffset)
      return null
    } else if (follower.needsCopy(batches)) await follower.beginCopy('as needed')
    else if (batches.length > 0) {
      // The log keeps the bytes, and those of a response are reused.
      const { errorCode, errorMessage } = follower.append(new Uint8Array(batches))
      if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR) return UNWRITABLE
      if (errorCode !== ErrorCode.NONE) return failureOf(errorCode, errorMessage ?? undefined)
    }
    const hasAdvanced = follower.fetchOffset !== fetchOffset || follower.isCopying !== isCopying
    if (!hasAdvanced) return failureOf(ErrorCode.UNKNOWN_SERVER_ERROR, 'the copy does not advance')
  }
}
