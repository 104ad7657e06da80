/**
 * What compaction leaves of a batch: the records that are kept, with their offsets, in a batch that keeps its base and
 * last offset, producer, sequence, codec and leader epoch. Source: MemoryRecords.filterTo, DefaultRecordBatch.
 *
 *   batch  [ a@10 | b@11 | a@12 | c@13 ]      kept whole: the same bytes
 *          [      | b@11 |      | c@13 ]      rewritten: key, value, headers as they were, base and last offset too
 *          [                           ]      empty: a header alone, for the producer's sequence or the log's end
 *
 * A batch with tombstones, or the marker of a transaction that has nothing left, gets a delete horizon the first time
 * it is met: its base timestamp becomes the time from which those may go (KAFKA-8522).
 */

import * as batch from './batch.ts'
import { buildBatch } from './builder.ts'
import { compress } from './compression.ts'
import { crc32c } from './crc32c.ts'
import { CorruptBatch } from './errors.ts'
import { freeCopy } from './free-copy.ts'
import * as at from './layout.ts'
import { CODECS, MAX_DECOMPRESSED_SIZE } from './layout.ts'
import { readLegacyRecords } from './legacy.ts'
import { plainRecords } from './record.ts'
import { putVarint, putVarlong, RecordReader, varintSize, varlongSize } from './varint.ts'

/** One record on a walk through a batch: its key is `bytes` from `keyStart` to `keyEnd`. */
export interface WalkedRecord {
  bytes: Uint8Array
  offset: number
  /** Below 0: there is no key. */
  keyStart: number
  keyEnd: number
  hasValue: boolean
}

/** The record is the same object at each call, so copy anything that must outlive the call. */
export type RecordVisitor = (record: WalkedRecord) => boolean

export interface FilterOptions {
  /** In ms, for a batch that needs a delete horizon and has none. With null, such records are kept forever. */
  readonly newDeleteHorizon: number | null
  /** The batch needs a horizon even without a tombstone, because it is a marker whose transaction is gone. */
  readonly wantsHorizon: boolean
  /** If no record is left, an empty batch is kept. */
  readonly keepsEmpty: boolean
}

/** `same`: the batch is unchanged. `nothing`: it is removed. Otherwise the new batch. */
export type Filtered = 'same' | 'nothing' | Uint8Array

const NO_TIMESTAMP = BigInt(at.NO_TIMESTAMP)
const NO_BYTES = new Uint8Array(0)
const walked: WalkedRecord = { bytes: NO_BYTES, offset: 0, keyStart: -1, keyEnd: -1, hasValue: false }

/** The start and end position of each kept record in the uncompressed bytes, as consecutive pairs. */
let kept: number[] = []

/** Calls `visit` for each record of a batch of magic 2; false: the walk ends. Throws CorruptBatch. */
export function walkBatch(bytes: Uint8Array, view: DataView, position: number, visit: RecordVisitor): boolean {
  if (batch.batchMagic(view, position) < 2) return walkLegacy(bytes, view, position, visit)
  const reader = plainRecords(bytes, view, position, MAX_DECOMPRESSED_SIZE)
  const baseOffset = batch.batchBaseOffset(view, position)
  for (let left = countOf(view, position, reader); left > 0; left--) {
    const end = readHead(reader, baseOffset)
    if (!visit(walked)) return false
    reader.position = end
  }
  if (reader.bytes !== bytes) freeCopy(reader.bytes)
  return true
}

function walkLegacy(bytes: Uint8Array, view: DataView, position: number, visit: RecordVisitor): boolean {
  for (const { offset, key, value } of readLegacyRecords(bytes, view, position, MAX_DECOMPRESSED_SIZE)) {
    walked.bytes = key ?? NO_BYTES
    walked.offset = offset
    walked.keyStart = key === null ? -1 : 0
    walked.keyEnd = key?.length ?? -1
    walked.hasValue = value !== null
    if (!visit(walked)) return false
  }
  return true
}

/** Throws CorruptBatch. */
export function filterBatch(
  bytes: Uint8Array,
  view: DataView,
  position: number,
  keeps: RecordVisitor,
  options: FilterOptions,
): Filtered {
  if (batch.batchMagic(view, position) < 2) return filterLegacy(bytes, view, position, keeps, options)
  const reader = plainRecords(bytes, view, position, MAX_DECOMPRESSED_SIZE)
  const baseOffset = batch.batchBaseOffset(view, position)
  const count = countOf(view, position, reader)
  let hasTombstone = false
  kept = []
  for (let left = count; left > 0; left--) {
    const start = reader.position
    const end = readHead(reader, baseOffset)
    if (keeps(walked)) {
      kept.push(start, end)
      hasTombstone ||= !walked.hasValue
    }
    reader.position = end
  }
  const needsHorizon = (hasTombstone || options.wantsHorizon) && !batch.hasDeleteHorizon(view, position)
  const newHorizon = needsHorizon ? options.newDeleteHorizon : null
  let filtered: Filtered = 'same'
  if (kept.length === 0) filtered = options.keepsEmpty ? emptied(bytes, view, position) : 'nothing'
  else if (kept.length < count * 2 || newHorizon !== null) {
    filtered = rewritten(bytes, view, position, reader.bytes, newHorizon)
  }
  if (reader.bytes !== bytes) freeCopy(reader.bytes)
  return filtered
}

/**
 * The records from `offset` on, as if their producer had sent them in a batch of their own. Unlike `filterBatch`, this
 * leaves no gap. The batch must be of magic 2, and span the offset. Throws CorruptBatch.
 */
export function batchFrom(bytes: Uint8Array, view: DataView, position: number, offset: number): Uint8Array {
  const reader = plainRecords(bytes, view, position, MAX_DECOMPRESSED_SIZE)
  const baseOffset = batch.batchBaseOffset(view, position)
  const shift = offset - baseOffset
  kept = []
  for (let left = countOf(view, position, reader); left > 0; left--) {
    const start = reader.position
    const end = readHead(reader, baseOffset)
    if (walked.offset >= offset) kept.push(start, end)
    reader.position = end
  }
  const header = new Uint8Array(bytes.subarray(position, position + at.RECORDS))
  const headerView = batch.viewOf(header)
  const sequence = batch.batchBaseSequence(view, position)
  batch.setBaseOffset(headerView, 0, offset)
  headerView.setInt32(at.LAST_OFFSET_DELTA, batch.batchLastOffsetDelta(view, position) - shift)
  if (sequence >= 0) headerView.setInt32(at.BASE_SEQUENCE, (sequence + shift) % 2 ** 31)
  const rest =
    kept.length === 0 ? emptied(header, headerView, 0) : rewritten(header, headerView, 0, reader.bytes, null, shift)
  if (reader.bytes !== bytes) freeCopy(reader.bytes)
  return rest
}

function countOf(view: DataView, position: number, reader: RecordReader): number {
  const count = batch.batchRecordCount(view, position)
  if (count < 0 || count * at.MIN_RECORD_SIZE > reader.left) {
    throw new CorruptBatch(`a batch of ${reader.left} bytes states ${count} records`)
  }
  return count
}

/** Fills `walked`; returns where the record ends. */
function readHead(reader: RecordReader, baseOffset: number): number {
  const length = reader.varint()
  if (length < at.MIN_RECORD_SIZE - 1 || length > reader.left) {
    throw new CorruptBatch(`a record of stated length ${length} with ${reader.left} bytes left`)
  }
  const end = reader.position + length
  reader.position++
  reader.varlong()
  walked.bytes = reader.bytes
  walked.offset = baseOffset + reader.varint()
  const keySize = reader.varint()
  walked.keyStart = keySize < 0 ? -1 : reader.position
  walked.keyEnd = reader.position + Math.max(0, keySize)
  if (walked.keyEnd > end) throw new CorruptBatch(`a key of ${keySize} bytes that ends beyond its record`)
  reader.position = walked.keyEnd
  walked.hasValue = reader.varint() >= 0
  return end
}

/** Timestamps are relative to the base timestamp, which changes; what follows the offset is copied as it is. */
function rewritten(
  bytes: Uint8Array,
  view: DataView,
  position: number,
  plain: Uint8Array,
  newHorizon: number | null,
  baseOffsetShift = 0,
): Uint8Array {
  const reader = new RecordReader(plain, 0, plain.length)
  // Some producers send nanoseconds, which a number would round.
  const oldBase = view.getBigInt64(position + at.BASE_TIMESTAMP)
  const appendTime = batch.isLogAppendTime(view, position) ? view.getBigInt64(position + at.MAX_TIMESTAMP) : null
  const hasHorizon = batch.hasDeleteHorizon(view, position)
  let base = newHorizon !== null ? BigInt(Math.floor(newHorizon)) : hasHorizon ? oldBase : null
  let maxTimestamp = NO_TIMESTAMP
  let keptSize = 0
  for (let index = 0; index < kept.length; index += 2) keptSize += kept[index + 1]! - kept[index]!
  let target = new Uint8Array(at.RECORDS + keptSize + 32)
  let next = at.RECORDS
  for (let index = 0; index < kept.length; index += 2) {
    const end = kept[index + 1]!
    reader.position = kept[index]!
    reader.varint()
    reader.position++
    const createTime = BigInt.asIntN(64, oldBase + reader.exactVarlong())
    const timestamp = appendTime ?? createTime
    base ??= timestamp
    if (timestamp > maxTimestamp) maxTimestamp = timestamp
    const delta = timestamp - base
    const offsetDelta = reader.varint() - baseOffsetShift
    const restSize = end - reader.position
    const size = 1 + varlongSize(delta) + varintSize(offsetDelta) + restSize
    if (next + varintSize(size) + size > target.length) target = grown(target, next + varintSize(size) + size)
    next = putVarint(target, next, size)
    target[next++] = 0
    next = putVarlong(target, next, delta)
    next = putVarint(target, next, offsetDelta)
    target.set(plain.subarray(reader.position, end), next)
    next += restSize
  }
  const codec = batch.batchCodec(view, position) ?? 'none'
  const records = compress(codec, target.subarray(at.RECORDS, next))
  const changed = codec === 'none' ? target.subarray(0, next) : new Uint8Array(at.RECORDS + records.length)
  if (codec !== 'none') {
    changed.set(records, at.RECORDS)
    freeCopy(records)
    freeCopy(target)
  }
  const attributes = batch.batchAttributes(view, position) & at.KNOWN_ATTRIBUTES
  writeHeader(changed, bytes, position, {
    attributes: newHorizon === null ? attributes : attributes | at.DELETE_HORIZON_FLAG,
    baseTimestamp: base ?? NO_TIMESTAMP,
    maxTimestamp: appendTime ?? maxTimestamp,
    count: kept.length / 2,
  })
  return changed
}

function grown(bytes: Uint8Array<ArrayBuffer>, size: number): Uint8Array<ArrayBuffer> {
  const larger = new Uint8Array(Math.max(size, bytes.length + (bytes.length >> 1)))
  larger.set(bytes)
  return larger
}

/** An empty batch that keeps the producer fields and the offset range. */
function emptied(bytes: Uint8Array, view: DataView, position: number): Uint8Array {
  const changed = new Uint8Array(at.RECORDS)
  const flags = at.LOG_APPEND_TIME_FLAG | at.TRANSACTIONAL_FLAG | at.CONTROL_FLAG
  writeHeader(changed, bytes, position, {
    attributes: batch.batchAttributes(view, position) & flags,
    baseTimestamp: NO_TIMESTAMP,
    maxTimestamp: view.getBigInt64(position + at.MAX_TIMESTAMP),
    count: 0,
  })
  return changed
}

function writeHeader(
  changed: Uint8Array,
  bytes: Uint8Array,
  position: number,
  header: { attributes: number; baseTimestamp: bigint; maxTimestamp: bigint; count: number },
): void {
  changed.set(bytes.subarray(position, position + at.RECORDS))
  const view = batch.viewOf(changed)
  view.setInt32(at.BATCH_LENGTH, changed.length - at.LOG_OVERHEAD)
  view.setInt16(at.ATTRIBUTES, header.attributes)
  view.setBigInt64(at.BASE_TIMESTAMP, header.baseTimestamp)
  view.setBigInt64(at.MAX_TIMESTAMP, header.maxTimestamp)
  view.setInt32(at.RECORD_COUNT, header.count)
  view.setUint32(at.CRC, crc32c(changed, at.ATTRIBUTES))
}

/** Legacy messages become a batch of magic 2, as in Kafka's cleaner. They never leave an empty batch. */
function filterLegacy(
  bytes: Uint8Array,
  view: DataView,
  position: number,
  keeps: RecordVisitor,
  options: FilterOptions,
): Filtered {
  const records = readLegacyRecords(bytes, view, position, MAX_DECOMPRESSED_SIZE).filter((record) => {
    walked.bytes = record.key ?? NO_BYTES
    walked.offset = record.offset
    walked.keyStart = record.key === null ? -1 : 0
    walked.keyEnd = record.key?.length ?? -1
    walked.hasValue = record.value !== null
    return keeps(walked)
  })
  if (records.length === 0) return 'nothing'
  const attributes = view.getInt8(position + at.LEGACY_ATTRIBUTES)
  const isAppendTime = batch.batchMagic(view, position) === 1 && (attributes & at.LOG_APPEND_TIME_FLAG) !== 0
  const hasTombstone = records.some(({ value }) => value === null)
  return buildBatch({
    baseOffset: records[0]!.offset,
    compression: CODECS[attributes & at.COMPRESSION_MASK] ?? 'none',
    ...(isAppendTime ? { logAppendTime: records[0]!.timestamp } : {}),
    ...(hasTombstone && options.newDeleteHorizon !== null ? { deleteHorizon: options.newDeleteHorizon } : {}),
    records,
  })
}
