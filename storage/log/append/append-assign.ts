// The steps of an append that iterate over its batches: checking the producer, assigning offsets and the epoch in
// place, checking the order of a leader's batches, and updating the indexes, epochs and producer state.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import * as batch from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import type { ProducerState } from '../../producers/producer-state.ts'
import type { Segment } from '../../segment/segment.ts'
import type { LeaderEpochCache } from '../epochs/leader-epoch-cache.ts'
import { type AppendResult, appendError, appended } from './append-result.ts'
import { type AppendOrigin, isClient } from './append-validator.ts'

/** Shared by all logs: no call that uses the cursor starts inside another. */
const cursor = new BatchCursor()

/**
 * Returns an error, the offsets of a duplicate, or null if the append may proceed. The first batch has a producer id.
 */
export function producerResponse(
  producers: ProducerState,
  bytes: Uint8Array,
  view: DataView,
  origin: AppendOrigin,
): AppendResult | null {
  const verdict = batch.isControl(view, 0)
    ? producers.checkMarker(bytes, view, 0)
    : producers.check(view, 0, isClient(origin))
  if (verdict.errorCode !== ErrorCode.NONE) return appendError(verdict.errorCode, verdict.errorMessage ?? '')
  if (!verdict.isDuplicate) return null
  // As in Kafka, the response carries the timestamp of the first copy, whoever set it.
  return appended(verdict.baseOffset, verdict.lastOffset, verdict.timestamp, true)
}

/**
 * Assigns consecutive offsets from `baseOffset` on, and returns the last. Anything but batches of magic 2 is a bug in
 * the caller.
 */
export function assignOffsets(
  bytes: Uint8Array,
  view: DataView,
  baseOffset: number,
  leaderEpoch: number,
  logAppendTimeMs: number,
): number {
  let next = baseOffset
  cursor.reset(bytes, view, 0, bytes.length)
  while (cursor.next()) {
    const { position } = cursor
    if (batch.statedBaseOffset(view, position) === null) throw new Error(`assertion: no base offset to set at ${next}`)
    batch.setBaseOffset(view, position, next)
    batch.setLeaderEpoch(view, position, leaderEpoch)
    if (logAppendTimeMs >= 0) batch.setLogAppendTime(bytes, view, position, logAppendTimeMs)
    next += batch.batchLastOffsetDelta(view, position) + 1
  }
  if (cursor.fault !== null || next === baseOffset) {
    throw new Error(`assertion: ${bytes.length} bytes appended at ${baseOffset} are not batches: ${cursor.fault}`)
  }
  return next - 1
}

/** Updates the indexes, epochs and producer state for each batch in `bytes`, which lie at `start` in the segment. */
export function noteBatches(
  bytes: Uint8Array,
  view: DataView,
  segment: Segment,
  start: number,
  epochs: LeaderEpochCache,
  producers: ProducerState,
  indexIntervalBytes: number,
): void {
  cursor.reset(bytes, view, 0, bytes.length)
  while (cursor.next()) {
    const { position } = cursor
    segment.note(start + position, cursor.size, cursor.lastOffset, cursor.maxTimestamp, indexIntervalBytes)
    const epoch = batch.batchLeaderEpoch(view, position)
    if (epoch > epochs.latestEpoch) epochs.assign(epoch, cursor.baseOffset)
    const aborted = producers.apply(bytes, view, position)
    if (aborted !== null) segment.indexes.transactions.append(aborted)
  }
}

/**
 * Checks that a leader's batches, of any magic, are valid and not below `logEndOffset`. Returns their offsets or an
 * error.
 */
export function followerOffsets(bytes: Uint8Array, view: DataView, logEndOffset: number): AppendResult {
  const corrupt = (text: string): AppendResult => appendError(ErrorCode.CORRUPT_MESSAGE, text)
  let baseOffset = -1
  let next = logEndOffset
  cursor.reset(bytes, view, 0, bytes.length)
  while (cursor.next()) {
    const fault = cursor.validate()
    if (fault !== null) return corrupt(batch.BATCH_FAULTS[fault].text)
    const offset = offsetAt(cursor)
    const { lastOffset } = cursor
    if (offset === null) return corrupt('a compressed message that cannot be read')
    if (offset < next) {
      return appendError(
        ErrorCode.OFFSET_OUT_OF_RANGE,
        `batch ${offset}–${lastOffset} is below the log end offset ${next}`,
      )
    }
    if (baseOffset < 0) baseOffset = offset
    next = lastOffset + 1
  }
  if (cursor.fault !== null) return corrupt(`no whole batch at position ${cursor.position}: ${cursor.fault}`)
  return appended(baseOffset, baseOffset < 0 ? -1 : next - 1, -1, false)
}

/** The base offset of the batch at a cursor; null for a compressed message of an old format that cannot be read. */
export function offsetAt(at: { readonly baseOffset: number }): number | null {
  try {
    return at.baseOffset
  } catch (error) {
    if (error instanceof CorruptBatch) return null
    throw error
  }
}
