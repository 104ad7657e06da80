// How an elected replica that does not lead yet follows another replica, until it has that one's records.

import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { endsBeforeEpochs, epochOnWire } from '../../network/peers/log-ends.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { Follower, Step } from '../follower/follower.ts'
import { fetchEpochHistory } from '../offsets/epoch-history.ts'
import type { Partition } from '../partition.ts'
import type { OtherLog } from './log-comparison.ts'
import { type LogEndRead, ReadLogEnd } from './log-ends.ts'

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
  const follower = partition.beginCatchUp(source.brokerId, async (_, oldestEpoch) => {
    const endOf = async (epoch: number) => {
      const response = await read(epochOnWire(epoch), Number.MAX_SAFE_INTEGER)
      if (response?.errorCode !== ErrorCode.NONE) return null
      return { epoch: response.divergingEpoch, endOffset: response.divergingEndOffset }
    }
    const epochs = await fetchEpochHistory(partition.log.config.mirror, source.lastEpoch, endOf, oldestEpoch)
    return epochs && { epochs, endOffset: source.endOffset, purgedOffset }
  })
  for (;;) {
    const isSettled = await new Promise<boolean>((resolve) => follower.whenSettled(resolve))
    if (follower.hasEnded) return null
    if (!isSettled) return UNWRITABLE
    const { fetchOffset, progress, comparedEndOffset } = follower
    if (comparedEndOffset !== null && keepsOwnEnd(partition, source, comparedEndOffset)) {
      follower.followOffsets(Math.min(source.highWatermark, comparedEndOffset), 0)
      return null
    }
    let step = follower.prepare()
    if (step === null) {
      const response = await read(fetchOffset > follower.logStartOffset ? follower.lastFetchedEpoch : NONE, fetchOffset)
      if (follower.hasEnded) return null
      if (response === null) return failureOf(ErrorCode.REQUEST_TIMED_OUT)
      purgedOffset = response.purgedOffset
      step = take(follower, response)
      if (step === null && fetchOffset >= source.endOffset && follower.progress === progress) return null
    }
    if (step !== null && 'run' in step) await step.run()
    else if (step?.kind === 'refusal' && step.errorCode === ErrorCode.KAFKA_STORAGE_ERROR) return UNWRITABLE
    else if (step !== null) return failureOf(step.errorCode, step.reason)
    if (follower.progress === progress) return failureOf(ErrorCode.UNKNOWN_SERVER_ERROR, 'the copy does not advance')
  }
}

function take(follower: Follower, response: LogEndRead): Step | null {
  const { errorCode, logStartOffset, divergingEpoch: epoch, divergingEndOffset: endOffset } = response
  const divergence = endOffset === NONE ? null : { epoch, endOffset }
  if (errorCode === ErrorCode.NONE && divergence === null && follower.fetchOffset < logStartOffset) {
    return follower.takeRange(logStartOffset, Number.POSITIVE_INFINITY)
  }
  // The log keeps the bytes, and those of a response are reused.
  const batches = new Uint8Array(response.batches)
  // The source may have restarted with a high watermark below what it has compacted.
  return follower.take({ ...response, divergence, batches, uncompactedOffset: Number.POSITIVE_INFINITY })
}

/** The old formats have no epoch that shows which log is later, so this log gives way only to committed records. */
function keepsOwnEnd({ log }: Partition, source: OtherLog, sharedEndOffset: number): boolean {
  const hasCommittedOthers = source.highWatermark > Math.max(sharedEndOffset, log.highWatermark)
  return endsBeforeEpochs(source) && sharedEndOffset < log.logEndOffset && !hasCommittedOthers
}
