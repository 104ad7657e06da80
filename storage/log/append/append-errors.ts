// The error codes of batches that append-validator.ts refuses. Clients retry CORRUPT_MESSAGE, so it is only for what
// may have been damaged on the way: a batch whose checksum matches would be just as wrong the next time.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { BATCH_FAULTS, type BatchFault } from '../../../protocol/records/batch.ts'
import { CodecUnavailable, CorruptBatch, OversizeBatch } from '../../../protocol/records/errors.ts'
import { MAX_FAULTS, type RecordFault } from '../../../protocol/records/record-validator.ts'
import type { LogConfig } from '../log-config.ts'
import { type AppendResult, appendError } from './append-result.ts'

export function messageSizeError(size: number, config: LogConfig): AppendResult {
  const text = `a batch of ${size} bytes exceeds max.message.bytes ${config.maxMessageBytes}`
  return appendError(ErrorCode.MESSAGE_TOO_LARGE, text)
}

export function segmentSizeError(size: number, config: LogConfig): AppendResult {
  const text = `a batch of ${size} bytes exceeds segment.bytes ${config.segmentBytes}`
  return appendError(ErrorCode.RECORD_LIST_TOO_LARGE, text)
}

export function batchFaultError(fault: BatchFault): AppendResult {
  const { kind, text } = BATCH_FAULTS[fault]
  if (kind === 'corrupt') return appendError(ErrorCode.CORRUPT_MESSAGE, text)
  if (kind === 'codec') return appendError(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, text)
  if (kind === 'epoch') return appendError(ErrorCode.INVALID_PRODUCER_EPOCH, text)
  // Kafka returns this error for magic 0 and 1 too: Produce allows them only before v3.
  return appendError(ErrorCode.INVALID_RECORD, text)
}

/** Kafka blames every record, however many a header claims. */
export function timestampTypeError(recordCount: number): AppendResult {
  const message = 'only the log may set the timestamp type LogAppendTime'
  const errors = Array.from({ length: Math.min(recordCount, MAX_FAULTS) }, (_, batchIndex) => ({ batchIndex, message }))
  return appendError(ErrorCode.INVALID_TIMESTAMP, message, errors)
}

export function recordFaultsError(faults: readonly RecordFault[]): AppendResult {
  const errors = faults.map((fault) => ({ batchIndex: fault.index, message: fault.text }))
  if (faults.some((fault) => fault.kind === 'timestamp')) {
    const text = 'One or more records have been rejected due to invalid timestamp'
    return appendError(ErrorCode.INVALID_TIMESTAMP, text, errors)
  }
  // Many clients show only this message, and not those of single records.
  const text =
    faults.find((fault) => fault.kind === 'check')?.text ??
    `One or more records have been rejected due to ${errors.length} record errors in total`
  return appendError(ErrorCode.INVALID_RECORD, text, errors)
}

/** For what was thrown while records were decompressed, parsed or compressed. Any other error is a bug: rethrown. */
export function decodingError(error: unknown): AppendResult {
  if (error instanceof OversizeBatch) return appendError(ErrorCode.MESSAGE_TOO_LARGE, error.reason)
  if (error instanceof CorruptBatch) return appendError(ErrorCode.INVALID_RECORD, error.reason)
  if (!(error instanceof CodecUnavailable)) throw error
  const errorCode = error.isTemporary ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
  return appendError(errorCode, error.message)
}
