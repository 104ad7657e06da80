// What is checked of a produced batch before it gets its offsets: first the header, then every record, decompressed
// if need be. The header's max timestamp is replaced by that of the records, since retention and searches by time rely
// on it. Source: LogValidator, UnifiedLog.analyzeAndValidateRecords, ProduceRequest.validateRecords.
//
// Each accept function returns the batch to append (under another codec, where the topic wants that), or an error.
// Records that Milena can decompress, and the Java client or librdkafka cannot, are compressed again with their codec.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import * as batch from '../../../protocol/records/batch.ts'
import {
  compress,
  compressInPool,
  decompress,
  decompressedChunks,
  isForPool,
  joinChunks,
  type NextTurn,
  scan,
  scanInPool,
} from '../../../protocol/records/compression.ts'
import { CorruptBatch, OversizeBatch } from '../../../protocol/records/errors.ts'
import { type Codec, RECORDS } from '../../../protocol/records/layout.ts'
import { hasLinkedBlocks } from '../../../protocol/records/lz4.ts'
import { withRecords } from '../../../protocol/records/recompress.ts'
import { type RecordRules, RecordValidator } from '../../../protocol/records/record-validator.ts'
import { type LogConfig, UNLIMITED } from '../log-config.ts'
import * as errors from './append-errors.ts'
import { type AppendResult, appendError } from './append-result.ts'

/**
 * Who appends. `client`: exactly one batch, everything is checked. `coordinator`: group, share and transaction
 * coordinators, trusted, may write control batches. `controller`: records of the metadata log, kept as they are.
 * `validated-client`: a batch that an accept function has returned; the log checks only its producer's state.
 * `mirror`: batches that another cluster has accepted, with their timestamps and without any check of their producers.
 */
export type AppendOrigin = 'client' | 'validated-client' | 'coordinator' | 'controller' | 'mirror'

export const isClient = (origin: AppendOrigin): boolean => origin === 'client' || origin === 'validated-client'

export type Acceptance = Uint8Array | AppendResult

/** A compressed batch from this size on is left to acceptInPool. */
const LARGE_COMPRESSED_SIZE = 64 * 1024
/** A smaller batch goes there too if its records exceed this size, which gzip inflates in about 3 ms. */
const LARGE_DECOMPRESSED_SIZE = 1024 * 1024
/** The same limit for a batch that is recompressed, which takes gzip about 2 ms at this size. */
const LARGE_RECOMPRESSED_SIZE = 64 * 1024

/** Validates on the calling thread, however long it takes. */
export function acceptProduced(bytes: Uint8Array, view: DataView, config: LogConfig, now: number): Acceptance {
  try {
    const maxSize = config.maxDecompressedBatchBytes
    return acceptWithin(bytes, view, config, now, maxSize, maxSize)
  } catch (error) {
    return errors.decodingError(error)
  }
}

/** As acceptProduced; null if the batch is large enough for acceptInPool. */
export function acceptIfSmall(bytes: Uint8Array, view: DataView, config: LogConfig, now: number): Acceptance | null {
  if (bytes.length < RECORDS) return acceptProduced(bytes, view, config, now)
  const target = targetCodec(view, config)
  if (target !== null && isForPool(target, bytes.length)) return null
  const isLarge = bytes.length >= LARGE_COMPRESSED_SIZE && codecOf(view) !== 'none'
  if (isLarge) return null
  try {
    return acceptWithin(bytes, view, config, now, LARGE_DECOMPRESSED_SIZE, LARGE_RECOMPRESSED_SIZE)
  } catch (error) {
    return error instanceof OversizeBatch ? null : errors.decodingError(error)
  }
}

/** As acceptProduced. The event loop validates one chunk at a time, and serves other clients in between. */
export async function acceptInPool(
  bytes: Uint8Array,
  view: DataView,
  config: LogConfig,
  now: number,
  nextTurn: NextTurn,
): Promise<Acceptance> {
  const error = headerError(bytes, view, config)
  if (error !== null) return error
  let target = targetCodec(view, config)
  const rules = rulesOf(view, config, now)
  const maxSize = config.maxDecompressedBatchBytes
  try {
    const sent = recordsOf(bytes, view)
    if (target === null) {
      const scanned = new RecordValidator(view, rules)
      const isPortable = await scanInPool(codecOf(view), sent, maxSize, scanned, nextTurn)
      if (isPortable) return finishRecords(bytes, view, scanned) ?? bytes
      target = codecOf(view)
    }
    const validator = new RecordValidator(view, rules)
    const chunks: Uint8Array[] = []
    for await (const chunk of decompressedChunks(codecOf(view), sent, maxSize, nextTurn)) {
      validator.write(chunk)
      chunks.push(chunk)
    }
    const faults = finishRecords(bytes, view, validator)
    if (faults !== null) return faults
    const records = await compressInPool(target, joinChunks(chunks), nextTurn, compressionLevel(target, config))
    return recompressed(bytes, target, records, config)
  } catch (cause) {
    return errors.decodingError(cause)
  }
}

function acceptWithin(
  bytes: Uint8Array,
  view: DataView,
  config: LogConfig,
  now: number,
  maxScannedSize: number,
  maxRecompressedSize: number,
): Acceptance {
  const error = headerError(bytes, view, config)
  if (error !== null) return error
  const rules = rulesOf(view, config, now)
  let target = targetCodec(view, config)
  if (target === null) {
    const codec = codecOf(view)
    const scanned = new RecordValidator(view, rules)
    // For an uncompressed batch, the slice would be a large part of all that its append allocates.
    if (codec === 'none') scanned.write(bytes, RECORDS)
    const isPortable = codec === 'none' || scan(codec, recordsOf(bytes, view), maxScannedSize, scanned)
    if (isPortable) return finishRecords(bytes, view, scanned) ?? bytes
    target = codec
  }
  const validator = new RecordValidator(view, rules)
  const plain = decompress(codecOf(view), recordsOf(bytes, view), maxRecompressedSize)
  validator.write(plain)
  const faults = finishRecords(bytes, view, validator)
  if (faults !== null) return faults
  return recompressed(bytes, target, compress(target, plain, compressionLevel(target, config)), config)
}

function headerError(bytes: Uint8Array, view: DataView, config: LogConfig): AppendResult | null {
  if (bytes.length === 0) {
    return appendError(ErrorCode.INVALID_RECORD, 'there must be exactly one record batch per partition')
  }
  if (bytes.length >= RECORDS && batch.batchSize(view, 0) > config.maxMessageBytes) {
    return errors.messageSizeError(batch.batchSize(view, 0), config)
  }
  const fault = batch.producedBatchFault(bytes, view, 0, bytes.length)
  if (fault !== null) return errors.batchFaultError(fault)
  if (bytes.length > config.segmentBytes) return errors.segmentSizeError(bytes.length, config)
  if (config.messageTimestampType === 'LogAppendTime' && batch.isLogAppendTime(view, 0)) {
    return errors.timestampTypeError(batch.batchRecordCount(view, 0))
  }
  return null
}

function rulesOf(view: DataView, config: LogConfig, now: number): RecordRules {
  const isCreateTime = config.messageTimestampType === 'CreateTime'
  return {
    keysRequired: config.cleanupPolicy.includes('compact') && !config.isInlet,
    oldestTimestamp: isCreateTime ? now - config.messageTimestampBeforeMaxMs : -UNLIMITED,
    newestTimestamp: isCreateTime ? now + config.messageTimestampAfterMaxMs : UNLIMITED,
    maxRecordSize: codecOf(view) === 'none' ? UNLIMITED : config.maxDecompressedMessageBytes,
    check: config.checkRecord,
    now,
  }
}

/** headerError reports an unknown codec. */
function codecOf(view: DataView): Codec {
  return batch.batchCodec(view, 0) ?? 'none'
}

/** The records as they were sent. Throws CorruptBatch for a frame that Milena could decode and Java could not. */
function recordsOf(bytes: Uint8Array, view: DataView): Uint8Array {
  const records = bytes.subarray(RECORDS)
  if (codecOf(view) === 'lz4' && hasLinkedBlocks(records)) {
    throw new CorruptBatch('not an lz4 frame with independent blocks')
  }
  return records
}

/** Returns the error of the records, if any; otherwise makes the header agree with them. */
function finishRecords(bytes: Uint8Array, view: DataView, validator: RecordValidator): AppendResult | null {
  validator.end()
  if (validator.faults.length > 0) return errors.recordFaultsError(validator.faults)
  batch.correctMaxTimestamp(bytes, view, 0, validator.maxTimestampDelta)
  if (batch.isLogAppendTime(view, 0)) batch.clearLogAppendTime(bytes, view, 0)
  return null
}

/** The codec that the topic wants instead of the batch's; null when it may stay as it is. */
function targetCodec(view: DataView, config: LogConfig): Codec | null {
  const { compressionType } = config
  if (compressionType === 'producer' || compressionType === batch.batchCodec(view, 0)) return null
  return compressionType
}

function recompressed(bytes: Uint8Array, codec: Codec, records: Uint8Array, config: LogConfig): Acceptance {
  const size = RECORDS + records.length
  if (size > config.maxMessageBytes) return errors.messageSizeError(size, config)
  if (size > config.segmentBytes) return errors.segmentSizeError(size, config)
  return withRecords(bytes, 0, codec, records)
}

function compressionLevel(codec: Codec, config: LogConfig): number | undefined {
  if (codec === 'gzip' && config.compressionGzipLevel !== -1) return config.compressionGzipLevel
  if (codec === 'lz4') return config.compressionLz4Level
  if (codec === 'zstd') return config.compressionZstdLevel
  return undefined
}
