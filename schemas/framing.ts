// The prefix by which Confluent's serializers name a record's schema.
//
//   ┌───┬────────────────────────┬──────┐
//   │ 0 │ schema id: int32, big  │ body │
//   └───┴────────────────────────┴──────┘
//
// The byte 1 and a GUID of 16 bytes may stand in its place. A Protobuf body begins with message indexes.

import { MAX_DEPTH } from './limits.ts'

const PREFIX_SIZE = 5
const GUID_PREFIX_SIZE = 17

/** An id, or a GUID. */
export type SchemaId = number | string

export const prefixSizeOf = (id: SchemaId): number => (typeof id === 'number' ? PREFIX_SIZE : GUID_PREFIX_SIZE)

/** Reads a prefix that lies between two positions. Returns undefined if there is none. */
export function schemaIdAt(bytes: Uint8Array, start: number, end: number): SchemaId | undefined {
  if (end - start >= GUID_PREFIX_SIZE && bytes[start] === 1) {
    const hex = Buffer.from(bytes.buffer, bytes.byteOffset + start + 1, GUID_PREFIX_SIZE - 1).toString('hex')
    return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  }
  if (end - start < PREFIX_SIZE || bytes[start] !== 0) return undefined
  const id = (bytes[start + 1]! << 24) | (bytes[start + 2]! << 16) | (bytes[start + 3]! << 8) | bytes[start + 4]!
  return id < 0 ? undefined : id
}

/**
 * The path to a Protobuf record's message: a count and as many indexes, all zigzag varints. A count of 0 stands for
 * [0]. Returns undefined if the path is incomplete or has a negative number.
 */
export function messageIndexesAt(bytes: Uint8Array, start: number, limit: number) {
  let end = start
  const next = (): number => {
    for (let zigzag = 0, scale = 1; end < limit && scale < 2 ** 35; scale *= 128) {
      const byte = bytes[end++]!
      zigzag += (byte & 127) * scale
      if (byte < 128) return zigzag % 2 === 0 ? zigzag / 2 : -1
    }
    return -1
  }
  const count = next()
  if (count < 0 || count > MAX_DEPTH) return undefined
  const indexes = count === 0 ? [0] : Array.from({ length: count }, next)
  return indexes.includes(-1) ? undefined : { indexes, end }
}

/** Returns undefined if the record has no such prefix. */
export function unframe(record: Uint8Array): { id: number; body: Uint8Array } | undefined {
  const id = schemaIdAt(record, 0, record.length)
  return typeof id === 'number' ? { id, body: record.subarray(PREFIX_SIZE) } : undefined
}

export function frame(id: number, body: Uint8Array): Buffer {
  const record = Buffer.alloc(PREFIX_SIZE + body.length)
  record.writeInt32BE(id, 1)
  record.set(body, PREFIX_SIZE)
  return record
}
