// Tells an elected replica that does not lead yet where this broker's log ends, and serves it the records that it
// lacks. Fetch cannot do that: it reads a follower only up to its high watermark.

import { DiskError } from '../../../host/disk.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { bytes, float64, int16, int32, versions } from '../../../protocol/schema.ts'
import type { ReadDone } from '../../../storage/log/read/log-reader.ts'
import { readOnce } from '../../../storage/log/read/read-once.ts'
import {
  DescribeLogEnds,
  endsBeforeEpochs,
  epochOnWire,
  LOG_POSITION,
  type LogEnd,
} from '../../network/peers/log-ends.ts'
import { type Body, type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'
import type { Partition, ReadableLog } from '../partition.ts'

const MAX_READ_SIZE = 1024 * 1024
const NONE = -1
/** A missing log is described as the empty one that would replace it. */
export const MISSING = {
  errorCode: ErrorCode.NONE,
  lastEpoch: NONE,
  endOffset: 0,
  highWatermark: 0,
  isSuperset: false,
  hasLoss: true,
  isDistrusted: false,
}

type LossesOf = (partition: Partition) => { hasLoss: boolean; isDistrusted: boolean }
type Position = Body<typeof LOG_POSITION>

const read = {
  errorCode: int16(),
  logStartOffset: float64(),
  /** Compaction may have removed tombstones and transaction markers below it. */
  purgedOffset: float64(),
  highWatermark: float64(),
  /** As in Fetch: if the logs diverge, the last epoch that they may share and its end. Otherwise -1. */
  divergingEpoch: int32(),
  divergingEndOffset: float64(),
  batches: bytes(),
}

export type LogEndRead = Body<typeof read>

export const ReadLogEnd = privateCall('ReadLogEnd', versions(0, 0, { flexible: 0 }), LOG_POSITION, read)

/** Throws DiskError. */
export function endOf(log: ReadableLog): LogEnd {
  const endOffset = log.writtenEndOffset
  if (endOffset <= log.logStartOffset) return { lastEpoch: NONE, endOffset }
  return { lastEpoch: epochOnWire(log.epochForOffset(endOffset - 1)), endOffset }
}

export function serveLogEnds(
  calls: PrivateCalls,
  find: (topicId: string, index: number) => Partition | undefined,
  lossesOf: LossesOf,
  isMissing: (topicId: string, index: number) => boolean,
): void {
  calls.serve(DescribeLogEnds, ({ logs }) => ({
    logs: logs.map((asked) =>
      isMissing(asked.topicId, asked.index) ? MISSING : describe(find(asked.topicId, asked.index), asked, lossesOf),
    ),
  }))
  calls.serve(ReadLogEnd, (asked) => readFrom(find(asked.topicId, asked.index)?.log, asked))
}

function describe(partition: Partition | undefined, asked: Position, lossesOf: LossesOf) {
  const blank = {
    lastEpoch: NONE,
    endOffset: NONE,
    highWatermark: NONE,
    isSuperset: false,
    hasLoss: false,
    isDistrusted: false,
  }
  if (partition === undefined) return { ...blank, errorCode: ErrorCode.REPLICA_NOT_AVAILABLE }
  const { log, highWatermark } = partition
  try {
    const isSuperset = divergence(log, asked) === null
    return { errorCode: ErrorCode.NONE, ...endOf(log), highWatermark, isSuperset, ...lossesOf(partition) }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return { ...blank, errorCode: ErrorCode.KAFKA_STORAGE_ERROR }
  }
}

/** null if `log` holds the other log's last record. Throws DiskError. */
export function divergence(log: ReadableLog, other: LogEnd): { epoch: number; endOffset: number } | null {
  if (other.lastEpoch === NONE || other.endOffset <= log.logStartOffset) return null
  const shared = log.endOffsetForEpoch(other.lastEpoch)
  // If neither log has a leader epoch, no divergence can be detected.
  if (endsBeforeEpochs(other) && shared.endOffset === NONE) return null
  return shared.epoch < other.lastEpoch || shared.endOffset < other.endOffset ? shared : null
}

async function readFrom(log: ReadableLog | undefined, asked: Position): Promise<LogEndRead> {
  const blank = {
    errorCode: ErrorCode.NONE,
    logStartOffset: log?.logStartOffset ?? NONE,
    purgedOffset: NONE,
    highWatermark: log?.highWatermark ?? NONE,
    divergingEpoch: NONE,
    divergingEndOffset: NONE,
    batches: new Uint8Array(0),
  }
  if (log === undefined) return { ...blank, errorCode: ErrorCode.REPLICA_NOT_AVAILABLE }
  try {
    blank.purgedOffset = log.purgedOffset
    const shared = divergence(log, asked)
    if (shared?.endOffset === NONE) return { ...blank, errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }
    if (shared !== null) return { ...blank, divergingEpoch: shared.epoch, divergingEndOffset: shared.endOffset }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return { ...blank, errorCode: ErrorCode.KAFKA_STORAGE_ERROR }
  }
  if (asked.endOffset < log.logStartOffset) return blank
  const start = (done: ReadDone) => log.readStored(asked.endOffset, MAX_READ_SIZE, log.writtenEndOffset, true, done)
  return await readOnce(start, (errorCode, slices) => ({ ...blank, errorCode, batches: Buffer.concat(slices) }))
}
