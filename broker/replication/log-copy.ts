// How an elected replica that does not lead yet learns where the logs of the other replicas end, and copies records
// from one of them. Fetch cannot do that: it reads a follower only up to its high watermark.

import { DiskError } from '../../host/disk.ts'
import { releaseAll } from '../../host/memory/slab.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { endOfGaps, NO_GAP } from '../../protocol/records/gaps.ts'
import { array, bool, bytes, float64, int16, int32, uuid, versions } from '../../protocol/schema.ts'
import { type Body, type PrivateCalls, privateCall } from '../network/peers/private-calls.ts'
import type { Follower } from './follower.ts'
import type { LogEnd } from './log-comparison.ts'
import type { Partition, ReadableLog } from './partition.ts'

const V0 = versions(0, 0, { flexible: 0 })
const MAX_READ_SIZE = 1024 * 1024
const READ_TIMEOUT_MS = 10_000
const NONE = -1

/** A partition, and where the asking replica's log ends. */
const position = { topicId: uuid(), index: int32(), lastEpoch: int32(), endOffset: float64() }
type Position = Body<typeof position>

const described = {
  errorCode: int16(),
  lastEpoch: int32(),
  endOffset: float64(),
  highWatermark: float64(),
  isSuperset: bool(),
  hasLoss: bool(),
}

/** The response has the partitions in the order of the request. */
export const DescribeLogEnds = privateCall('DescribeLogEnds', V0, { logs: array(position) }, { logs: array(described) })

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

const ReadLogEnd = privateCall('ReadLogEnd', V0, position, read)

/** Throws DiskError. */
export function endOf(log: ReadableLog): LogEnd {
  const endOffset = log.writtenEndOffset
  return { lastEpoch: endOffset > log.logStartOffset ? log.epochForOffset(endOffset - 1) : NONE, endOffset }
}

export function serveLogCopies(
  calls: PrivateCalls,
  find: (topicId: string, index: number) => Partition | undefined,
  hasLoss: (partition: Partition) => boolean,
): void {
  calls.serve(DescribeLogEnds, ({ logs }) => ({
    logs: logs.map((asked) => describe(find(asked.topicId, asked.index), asked, hasLoss)),
  }))
  calls.serve(ReadLogEnd, (asked) => readFrom(find(asked.topicId, asked.index)?.log, asked))
}

function describe(partition: Partition | undefined, asked: Position, hasLoss: (partition: Partition) => boolean) {
  const blank = { lastEpoch: NONE, endOffset: NONE, highWatermark: NONE, isSuperset: false, hasLoss: false }
  if (partition === undefined) return { ...blank, errorCode: ErrorCode.REPLICA_NOT_AVAILABLE }
  const { log, highWatermark } = partition
  try {
    const isSuperset = divergence(log, asked) === null
    return { errorCode: ErrorCode.NONE, ...endOf(log), highWatermark, isSuperset, hasLoss: hasLoss(partition) }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return { ...blank, errorCode: ErrorCode.KAFKA_STORAGE_ERROR }
  }
}

/** null if `log` holds the other log's last record. Throws DiskError. */
function divergence(log: ReadableLog, other: LogEnd): { epoch: number; endOffset: number } | null {
  if (other.lastEpoch === NONE || other.endOffset <= log.logStartOffset) return null
  const shared = log.endOffsetForEpoch(other.lastEpoch)
  return shared.epoch < other.lastEpoch || shared.endOffset < other.endOffset ? shared : null
}

async function readFrom(log: ReadableLog | undefined, asked: Position): Promise<Body<typeof read>> {
  const blank = {
    errorCode: ErrorCode.NONE,
    logStartOffset: log?.logStartOffset ?? NONE,
    purgedOffset: log?.purgedOffset ?? NONE,
    highWatermark: log?.highWatermark ?? NONE,
    divergingEpoch: NONE,
    divergingEndOffset: NONE,
    batches: new Uint8Array(0),
  }
  if (log === undefined) return { ...blank, errorCode: ErrorCode.REPLICA_NOT_AVAILABLE }
  try {
    const shared = divergence(log, asked)
    if (shared?.endOffset === NONE) return { ...blank, errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }
    if (shared !== null) return { ...blank, divergingEpoch: shared.epoch, divergingEndOffset: shared.endOffset }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return { ...blank, errorCode: ErrorCode.KAFKA_STORAGE_ERROR }
  }
  if (asked.endOffset < log.logStartOffset) return blank
  return await new Promise((resolve) => {
    log.readStored(asked.endOffset, MAX_READ_SIZE, log.writtenEndOffset, true, (errorCode, slices) => {
      resolve({ ...blank, errorCode, batches: Buffer.concat(slices) })
      releaseAll(slices)
    })
  })
}

export interface CopyFailure {
  readonly reason: string
  /** `damage`: the source has damage where it would have to be read. `source`: any other fault of the source. */
  readonly cause: 'damage' | 'source' | 'own disk'
}

function failure(reason: string, cause: CopyFailure['cause'] = 'source'): CopyFailure {
  return { reason, cause }
}

function failureOf(errorCode: number, reason = errorName(errorCode)): CopyFailure {
  return failure(reason, errorCode === ErrorCode.CORRUPT_MESSAGE ? 'damage' : 'source')
}

export interface CopyOptions {
  readonly endOffset: number
  /** Whether a restart would know of the unfinished copy. Until then the log must not change. */
  readonly isRecorded: () => boolean
  /** The follower keeps records that it should have discarded, because the source's copies of them are damaged. */
  readonly onMixed: () => void
  /** The records from `offset` on are about to be cut for good, and the source has committed none in their place. */
  readonly onCut: (offset: number) => void
}

/**
 * Makes the follower's log equal to that of its source, up to `endOffset`, and fsyncs it. Resolves to null once it is,
 * or when the follower has ended. Rejects with DiskError.
 */
export async function copyLog(
  calls: PrivateCalls,
  follower: Follower,
  { endOffset, isRecorded, onMixed, onCut }: CopyOptions,
): Promise<CopyFailure | null> {
  const { topicId, index, leaderId: sourceId } = follower
  let mayCrossGaps = follower.fetchOffset === follower.logStartOffset
  for (;;) {
    const isSettled = await new Promise<boolean>((resolve) => follower.whenSettled(resolve))
    if (follower.hasEnded) return null
    if (!isSettled) return failure('the log cannot be written', 'own disk')
    const { fetchOffset } = follower
    const lastEpoch = fetchOffset > follower.logStartOffset ? follower.lastFetchedEpoch : NONE
    const asked = { topicId, index, lastEpoch, endOffset: fetchOffset }
    const response = await calls.toBroker(sourceId, ReadLogEnd, asked, READ_TIMEOUT_MS)
    if (follower.hasEnded) return null
    if (response === null) return failure('no response')
    const { errorCode, logStartOffset, highWatermark, divergingEpoch, divergingEndOffset, batches } = response
    if (errorCode !== ErrorCode.NONE) return failureOf(errorCode)
    if (!isRecorded()) return failure('the list of incomplete logs cannot be written', 'own disk')
    // The log may hold records whose tombstones the source has removed: see gap-guard.ts.
    const gapsEnd = endOfGaps(batches, fetchOffset)
    const mayMissTombstones = gapsEnd !== NO_GAP && fetchOffset < response.purgedOffset && !mayCrossGaps
    if (divergingEndOffset !== NONE) {
      const commonEnd = follower.commonEnd(divergingEpoch, divergingEndOffset)
      const point = follower.truncationPoint(commonEnd)
      const unreadable = point < commonEnd ? await checkSource(calls, follower, logStartOffset, commonEnd) : null
      if (follower.hasEnded) return null
      // Compaction may have removed records in favour of those above `commonEnd`. To lose them by a truncation is worth
      // it only if the source has committed others there.
      if (unreadable?.cause === 'damage' && highWatermark > commonEnd) onMixed()
      else if (unreadable !== null) return unreadable
      if (highWatermark <= commonEnd) onCut(commonEnd)
      await follower.truncateTo(unreadable === null ? point : commonEnd)
    } else if (fetchOffset < logStartOffset || mayMissTombstones) {
      mayCrossGaps = true
      const unreadable = await checkSource(calls, follower, logStartOffset, fetchOffset)
      if (follower.hasEnded) return null
      if (unreadable?.cause === 'damage') {
        onMixed()
        continue
      }
      if (unreadable !== null) return unreadable
      await follower.restartAt(logStartOffset)
      if (follower.fetchOffset === logStartOffset) continue
    } else if (fetchOffset >= endOffset) {
      follower.followOffsets(highWatermark, logStartOffset)
      return null
    } else if (batches.length > 0) {
      if (gapsEnd !== NO_GAP) follower.notePurged(gapsEnd)
      // The log keeps the bytes, and those of a response are reused.
      const { errorCode, errorMessage } = follower.append(new Uint8Array(batches))
      if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR) return failure('the log cannot be written', 'own disk')
      if (errorCode !== ErrorCode.NONE) return failureOf(errorCode, errorMessage ?? undefined)
    }
    if (follower.fetchOffset === fetchOffset) return failure('the copy does not advance')
  }
}

/** Reads the source's batches in a range, before the follower discards its own. null: all are sound. */
async function checkSource(
  calls: PrivateCalls,
  follower: Follower,
  fromOffset: number,
  endOffset: number,
): Promise<CopyFailure | null> {
  const { topicId, index, leaderId: sourceId } = follower
  const cursor = new BatchCursor()
  for (let offset = fromOffset; offset < endOffset && !follower.hasEnded; ) {
    const asked = { topicId, index, lastEpoch: NONE, endOffset: offset }
    const response = await calls.toBroker(sourceId, ReadLogEnd, asked, READ_TIMEOUT_MS)
    if (response === null) return failure('no response')
    const { errorCode, batches } = response
    if (errorCode !== ErrorCode.NONE) return failureOf(errorCode)
    cursor.reset(batches, viewOf(batches), 0, batches.length)
    for (; offset < endOffset && cursor.next(); offset = cursor.lastOffset + 1) {
      if (!cursor.verifyCrc()) return failure(`the batch at offset ${offset} is damaged`, 'damage')
    }
    if (offset <= asked.endOffset) return failure('the copy does not advance')
  }
  return null
}
