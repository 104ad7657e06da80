// The headers of a user's record. A header takes two bytes in a batch and some 200 as an object, and a batch of 16 KB
// may hold millions, so only a bounded number become objects. The others stay bytes, and are copied as bytes.

import { CorruptBatch } from './errors.ts'
import type { Header } from './log-record.ts'
import { putVarint, RecordReader, varintSize } from './varint.ts'

export interface Headers<Listed extends Header = Header> {
  readonly headers: readonly Listed[]
  /** Present if `headers` may not have everything: the count and all headers, as a batch holds them. */
  readonly encodedHeaders?: Uint8Array | null | undefined
}

const FIRST_LISTED = 1000
/** Milena adds its own headers at the end: labels, a delay, and the origin of a dead letter. */
const LAST_LISTED = 24
/** Even with a replacement character for each byte, such a name fits a string of the protocol. */
const MAX_LISTED_NAME_SIZE = 8192
export const MAX_LISTED_HEADERS = FIRST_LISTED + LAST_LISTED
/** About the bytes of heap that a listed header takes. */
export const HEADER_OBJECT_SIZE = 256
const NO_HEADERS: readonly never[] = []
const NONE_ENCODED = Uint8Array.of(0)
const MAX_COUNT_SIZE = 5
const DOT = 0x2e

/**
 * Reads past a record's headers, starting at their count. Lists the first 1,000 and the last 24, except those with a
 * name of more than 8 KiB. Throws CorruptBatch.
 */
export function listHeaders<Listed>(
  reader: RecordReader,
  toHeader: (name: Uint8Array, value: Uint8Array | null) => Listed,
): { readonly listed: readonly Listed[]; readonly isComplete: boolean } {
  const count = readHeaderCount(reader)
  if (count === 0) return { listed: NO_HEADERS, isComplete: true }
  const listed: Listed[] = []
  for (let index = 0; index < count; index++) {
    if (index >= FIRST_LISTED && index < count - LAST_LISTED) {
      skipHeader(reader)
      continue
    }
    const name = readName(reader)
    const value = reader.nullableBytes()
    if (name.length <= MAX_LISTED_NAME_SIZE) listed.push(toHeader(name, value))
  }
  return { listed, isComplete: listed.length === count }
}

/** Including those that are not listed. */
export function headerCountOf({ headers, encodedHeaders }: Headers): number {
  return encodedHeaders ? readerOf(encodedHeaders).varint() : headers.length
}

type Content = Headers & { readonly key: Uint8Array | null; readonly value: Uint8Array | null }

/** The bytes of a record's content, and of the objects for its headers. */
export const memorySizeOf = (record: Content): number =>
  contentSizeOf(record) + record.headers.length * HEADER_OBJECT_SIZE

/** The bytes of a record's key, value and headers. */
export function contentSizeOf(record: Content): number {
  let size = (record.key?.length ?? 0) + (record.value?.length ?? 0)
  if (record.encodedHeaders) return size + record.encodedHeaders.length
  for (const { key, value } of record.headers) size += key.length + (value?.length ?? 0)
  return size
}

export function forEachHeader(encoded: Uint8Array, visit: (name: Uint8Array, value: Uint8Array | null) => void): void {
  const reader = readerOf(encoded)
  for (let left = reader.varint(); left > 0; left--) visit(readName(reader), reader.nullableBytes())
}

/** The count and the headers, as a batch holds them. `keyBytes` stands in for a key that is not valid UTF-8. */
export function encodeHeaders(headers: readonly (Header & { readonly keyBytes?: Uint8Array })[]): Uint8Array {
  if (headers.length === 0) return NONE_ENCODED
  // This runs for each job that is sent, and flatMap would take most of its time.
  const fields: (Uint8Array | null)[] = []
  for (const { key, keyBytes, value } of headers) fields.push(keyBytes ?? Buffer.from(key), value)
  const fieldsSize = fields.reduce((sum, field) => sum + (field ? varintSize(field.length) + field.length : 1), 0)
  const bytes = Buffer.allocUnsafe(varintSize(headers.length) + fieldsSize)
  let position = putVarint(bytes, 0, headers.length)
  for (const field of fields) {
    position = putVarint(bytes, position, field?.length ?? -1)
    if (field !== null) bytes.set(field, position)
    position += field?.length ?? 0
  }
  return bytes
}

/** A copy of encoded headers without the `removed` names, and with `added` at the end. See `isNextHeader` for names. */
export function editHeaders(
  encoded: Uint8Array,
  removed: readonly Uint8Array[],
  added: readonly Header[] = [],
): Uint8Array {
  if (encoded.length === NONE_ENCODED.length) return encodeHeaders(added)
  const tail = encodeHeaders(added).subarray(varintSize(added.length))
  const bytes = Buffer.allocUnsafe(MAX_COUNT_SIZE + encoded.length + tail.length)
  bytes.set(encoded, MAX_COUNT_SIZE)
  const reader = new RecordReader(bytes, MAX_COUNT_SIZE, MAX_COUNT_SIZE + encoded.length)
  let left = reader.varint()
  let count = left + added.length
  let end = MAX_COUNT_SIZE
  /** The headers from here to the reader's position are kept, and have yet to be moved to `end`. */
  let keptFrom = reader.position
  const moveKept = (): void => {
    bytes.copyWithin(end, keptFrom, reader.position)
    end += reader.position - keptFrom
  }
  const isNext = (name: Uint8Array) => isNextHeader(reader, name)
  for (; left > 0; left--) {
    const isRemoved = removed.some(isNext)
    if (isRemoved) moveKept()
    skipHeader(reader)
    if (!isRemoved) continue
    keptFrom = reader.position
    count--
  }
  moveKept()
  bytes.set(tail, end)
  const start = MAX_COUNT_SIZE - varintSize(count)
  putVarint(bytes, start, count)
  return bytes.subarray(start, end + tail.length)
}

/**
 * Whether the header at the reader's position has this name; one that ends with a dot is a prefix. The reader stays
 * where it is, and nothing is allocated.
 */
export function isNextHeader(reader: RecordReader, name: Uint8Array): boolean {
  const { bytes, position } = reader
  const size = reader.varint()
  const start = reader.position
  reader.position = position
  if (size !== name.length && (size < name.length || name[name.length - 1] !== DOT)) return false
  for (let index = 0; index < name.length; index++) if (bytes[start + index] !== name[index]) return false
  return true
}

/** Reads past the header at the reader's position, and returns its value. */
export function readHeaderValue(reader: RecordReader): Uint8Array | null {
  reader.skipBytes()
  return reader.nullableBytes()
}

export function skipHeader(reader: RecordReader): void {
  if (reader.skipBytes()) throw new CorruptBatch('a header without a key')
  reader.skipBytes()
}

export function readHeaderCount(reader: RecordReader): number {
  const count = reader.varint()
  if (count < 0 || count * 2 > reader.left) throw new CorruptBatch(`a record states ${count} headers`)
  return count
}

export function readName(reader: RecordReader): Uint8Array {
  const name = reader.nullableBytes()
  if (name === null) throw new CorruptBatch('a header without a key')
  return name
}

const readerOf = (encoded: Uint8Array): RecordReader => new RecordReader(encoded, 0, encoded.length)

/** The value of the last header with this name. The reader is at the record's header count, and stays there. */
export function readLastHeader(reader: RecordReader, name: Uint8Array): Uint8Array | null {
  const { position } = reader
  let value: Uint8Array | null = null
  for (let left = reader.varint(); left > 0; left--) {
    if (isNextHeader(reader, name)) value = readHeaderValue(reader)
    else skipHeader(reader)
  }
  reader.position = position
  return value
}
