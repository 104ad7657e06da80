/**
 * The records inside batches, as objects for coordinators, the metadata log and tools. Keys and values are views of the
 * batch's memory (or of its decompressed records): copy what outlives it. Source: DefaultRecord, DefaultRecordBatch.
 */

import * as batch from './batch.ts'
import { decompress } from './compression.ts'
import { BatchCursor } from './cursor.ts'
import { CorruptBatch } from './errors.ts'
import { type Headers, listHeaders, readHeaderCount, readName, skipHeader } from './headers.ts'
import * as at from './layout.ts'
import { MAX_DECOMPRESSED_SIZE } from './layout.ts'
import { readLegacyRecords } from './legacy.ts'
import type { Header, LogRecord, VisitedRecord } from './log-record.ts'
import { RecordReader } from './varint.ts'

const NO_HEADERS: readonly Header[] = []
/** `ignoreBOM` keeps a byte order mark in a header's key: it is part of the name. */
const utf8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** The records of a batch of magic 2, decompressed; throws CorruptBatch beyond `maxSize` bytes. */
export function plainRecords(bytes: Uint8Array, view: DataView, position: number, maxSize: number): RecordReader {
  const codec = batch.batchCodec(view, position)
  if (codec === undefined) throw new CorruptBatch('a batch of an unknown compression type')
  const start = position + at.RECORDS
  const end = position + batch.batchSize(view, position)
  if (codec === 'none') return new RecordReader(bytes, start, end)
  // An empty batch, left by compaction, has nothing behind its header, not even an empty frame.
  if (start === end && batch.batchRecordCount(view, position) === 0) return new RecordReader(bytes, end, end)
  const plain = decompress(codec, bytes.subarray(start, end), maxSize)
  return new RecordReader(plain, 0, plain.length)
}

/** The records of a batch of magic 2, yet to be read, and what of its header they are read with. */
function openBatch(bytes: Uint8Array, view: DataView, position: number, maxSize: number) {
  return withHeader(plainRecords(bytes, view, position, maxSize), view, position)
}

function withHeader(reader: RecordReader, view: DataView, position: number) {
  const count = batch.batchRecordCount(view, position)
  checkCount(count, reader)
  return {
    reader,
    count,
    baseOffset: batch.batchBaseOffset(view, position),
    baseTimestamp: batch.batchBaseTimestamp(view, position),
    appendTime: batch.isLogAppendTime(view, position) ? batch.batchMaxTimestamp(view, position) : null,
  }
}

/** The records of the batch at `position`, of any magic, which must be whole. The checksum is not looked at. */
export function readBatch(
  bytes: Uint8Array,
  view: DataView,
  position: number,
  maxSize: number = MAX_DECOMPRESSED_SIZE,
): LogRecord[] {
  if (batch.batchMagic(view, position) < 2) return readLegacyRecords(bytes, view, position, maxSize)
  const { reader, count, ...times } = openBatch(bytes, view, position, maxSize)
  const records: LogRecord[] = []
  for (let index = 0; index < count; index++) {
    const end = recordEnd(reader)
    records.push({ ...readHead(reader, times), headers: readHeaders(reader) })
    checkEnd(reader, end)
  }
  if (reader.left !== 0) throw new CorruptBatch(`${reader.left} bytes after the last record of a batch`)
  return records
}

/**
 * Calls `visit` for each record of a batch of any magic, without its headers: a 13 KB batch may hold 60 million records
 * or headers. Throws CorruptBatch, possibly after some records were visited.
 */
export function visitRecords(
  bytes: Uint8Array,
  view: DataView,
  position: number,
  visit: (record: VisitedRecord) => void,
): void {
  if (batch.batchMagic(view, position) < 2) {
    for (const record of readLegacyRecords(bytes, view, position, MAX_DECOMPRESSED_SIZE)) visit(record)
    return
  }
  const { reader, count, ...times } = openBatch(bytes, view, position, MAX_DECOMPRESSED_SIZE)
  for (let index = 0; index < count; index++) {
    const end = recordEnd(reader)
    const record = readHead(reader, times)
    skipHeaders(reader)
    checkEnd(reader, end)
    visit(record)
  }
  if (reader.left !== 0) throw new CorruptBatch(`${reader.left} bytes after the last record of a batch`)
}

/**
 * Calls `visit` for each record from `fromOffset` on, until it returns false. `headers` is positioned at the record's
 * header count, and may be read during the call. Returns the size of the records after decompression, by which callers
 * bound their work. Throws CorruptBatch, possibly after some records were visited.
 */
export function walkRecords(
  bytes: Uint8Array,
  view: DataView,
  position: number,
  fromOffset: number,
  visit: (record: VisitedRecord, headers: RecordReader, headersSize: number) => boolean,
): number {
  if (batch.batchMagic(view, position) < 2) {
    for (const record of readLegacyRecords(bytes, view, position, MAX_DECOMPRESSED_SIZE)) {
      if (record.offset >= fromOffset && !visit(record, new RecordReader(new Uint8Array(1), 0, 1), 0)) break
    }
    return batch.batchSize(view, position)
  }
  const { reader, count, ...times } = openBatch(bytes, view, position, MAX_DECOMPRESSED_SIZE)
  const size = reader.left
  for (let index = 0; index < count; index++) {
    const end = recordEnd(reader)
    const start = reader.position++ // attributes: unused
    reader.varlong()
    if (times.baseOffset + reader.varint() >= fromOffset) {
      reader.position = start
      const record = readHead(reader, times)
      if (!visit(record, reader, end - reader.position)) break
    }
    reader.position = end
  }
  return size
}

/** The records in `plain`, which the caller has decompressed from the batch at `position`, without their headers. */
export function* eachRecord(view: DataView, position: number, plain: Uint8Array): Generator<VisitedRecord> {
  const { reader, count, ...times } = withHeader(new RecordReader(plain, 0, plain.length), view, position)
  for (let index = 0; index < count; index++) {
    const end = recordEnd(reader)
    const record = readHead(reader, times)
    if (reader.position >= end) throw new CorruptBatch('a record whose length does not match its fields')
    reader.position = end
    yield record
  }
}

/** A reader of users' records lets others have a turn once it has walked this many decompressed bytes. */
export const MAX_WALKED_SIZE = 4 * 1024 * 1024

/** A copy of the headers of a record that `walkRecords` visits, with their count. */
export const copyHeaders = (reader: RecordReader, headersSize: number): Uint8Array =>
  new Uint8Array(headersOf(reader, headersSize))

function headersOf({ bytes, position }: RecordReader, headersSize: number): Uint8Array {
  // Records of magic 0 and 1 have no header count.
  return headersSize === 0 ? new Uint8Array(1) : bytes.subarray(position, position + headersSize)
}

/** Copies a record that `walkRecords` visits. `encodedHeaders` is there unless `headers` has the same bytes. */
export function copyRecord(record: VisitedRecord, headers: RecordReader, headersSize: number): LogRecord & Headers {
  const { offset, timestamp, key, value } = record
  const encoded = pooledCopy(headersOf(headers, headersSize))
  const { listed, isComplete } = listHeaders(new RecordReader(encoded, 0, encoded.length), headerOf)
  const isExact = isComplete && !listed.some((header) => header.key.includes('\ufffd'))
  return {
    offset,
    timestamp,
    key: key && pooledCopy(key),
    value: value && pooledCopy(value),
    headers: listed,
    encodedHeaders: isExact ? null : encoded,
  }
}

/** A small copy comes from Node's pool, because memory of its own takes several times as long to allocate and free. */
function pooledCopy(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafe(bytes.length)
  copy.set(bytes)
  return copy
}

const headerOf = (name: Uint8Array, value: Uint8Array | null): Header => ({ key: utf8.decode(name), value })

/** The records of all batches between two positions; a batch cut short is a CorruptBatch, as is a wrong checksum. */
export function readRecords(
  bytes: Uint8Array,
  start = 0,
  end: number = bytes.length,
  maxSize: number = MAX_DECOMPRESSED_SIZE,
): LogRecord[] {
  const view = batch.viewOf(bytes)
  const cursor = new BatchCursor()
  const records: LogRecord[] = []
  cursor.reset(bytes, view, start, end)
  while (cursor.next()) {
    if (!cursor.verifyCrc())
      throw new CorruptBatch(`a batch at position ${cursor.position} whose checksum does not match`)
    for (const record of readBatch(bytes, view, cursor.position, maxSize)) records.push(record)
  }
  if (cursor.fault !== null) throw new CorruptBatch(`no whole batch at position ${cursor.position}: ${cursor.fault}`)
  return records
}

/**
 * Finds the first record that `isWanted` accepts, without allocating records: a 20 KB batch may hold millions. Returns
 * null if there is none or the batch cannot be read.
 */
export function findRecord(
  bytes: Uint8Array,
  view: DataView,
  position: number,
  isWanted: (offset: number, timestamp: number) => boolean,
): Pick<LogRecord, 'offset' | 'timestamp'> | null {
  try {
    if (batch.batchMagic(view, position) < 2) {
      const records = readLegacyRecords(bytes, view, position, MAX_DECOMPRESSED_SIZE)
      return records.find(({ offset, timestamp }) => isWanted(offset, timestamp)) ?? null
    }
    const opened = openBatch(bytes, view, position, MAX_DECOMPRESSED_SIZE)
    const { reader, count, baseOffset, baseTimestamp, appendTime } = opened
    for (let index = 0; index < count; index++) {
      const end = recordEnd(reader)
      reader.position++ // attributes: unused
      const timestampDelta = reader.varlong()
      const timestamp = appendTime ?? baseTimestamp + timestampDelta
      const offset = baseOffset + reader.varint()
      if (isWanted(offset, timestamp)) return { offset, timestamp }
      reader.position = end
    }
    return null
  } catch (error) {
    if (error instanceof CorruptBatch) return null
    throw error
  }
}

function checkCount(count: number, reader: RecordReader): void {
  if (count >= 0 && count * at.MIN_RECORD_SIZE <= reader.left) return
  throw new CorruptBatch(`a batch of ${reader.left} bytes states ${count} records`)
}

/** What offsets and timestamps in a batch are relative to. */
interface BatchTimes {
  readonly baseOffset: number
  readonly baseTimestamp: number
  readonly appendTime: number | null
}

function readHead(reader: RecordReader, { baseOffset, baseTimestamp, appendTime }: BatchTimes): VisitedRecord {
  reader.position++ // attributes: unused
  const timestampDelta = reader.varlong()
  const offset = baseOffset + reader.varint()
  const key = reader.nullableBytes()
  const value = reader.nullableBytes()
  return { offset, timestamp: appendTime ?? baseTimestamp + timestampDelta, key, value }
}

function checkEnd(reader: RecordReader, end: number): void {
  if (reader.position !== end) throw new CorruptBatch('a record whose length does not match its fields')
}

export function skipHeaders(reader: RecordReader): void {
  for (let left = readHeaderCount(reader); left > 0; left--) skipHeader(reader)
}

function readHeaders(reader: RecordReader): readonly Header[] {
  const count = readHeaderCount(reader)
  if (count === 0) return NO_HEADERS
  return Array.from({ length: count }, () => headerOf(readName(reader), reader.nullableBytes()))
}

/** Reads a record's length, and returns the position after the record. */
export function recordEnd(reader: RecordReader): number {
  const length = reader.varint()
  if (length < at.MIN_RECORD_SIZE - 1 || length > reader.left) {
    throw new CorruptBatch(`a record of stated length ${length} with ${reader.left} bytes left`)
  }
  return reader.position + length
}
