/**
 * gzip (RFC 1952) as java.util.zip.GZIPInputStream reads it, which is what Kafka's broker and Java client use.
 *
 *   member: 0x1f 0x8b 8 | flags | 6 bytes | extra? name? comment? header CRC? | deflate data | CRC-32 | size u32 LE
 *
 * Members may follow each other. Unlike zlib's gunzip, Java ignores reserved flags and bytes after the last member, so
 * the framing is parsed here and zlib only inflates. Only one member without either is portable: librdkafka stops
 * after the first, and so silently skips the records of the others.
 */

import * as zlib from 'node:zlib'
import { CorruptBatch } from './errors.ts'
import type { OutputLimit } from './output-limit.ts'
import { streamOptions, syncOptions, transformed } from './zlib-calls.ts'

const FIXED_HEADER_SIZE = 10
const TRAILER_SIZE = 8
const DEFLATE_METHOD = 8
const HEADER_CRC_FLAG = 0x02
const EXTRA_FLAG = 0x04
const NAME_FLAG = 0x08
const COMMENT_FLAG = 0x10
const RESERVED_FLAGS = 0xe0
const NO_MEMBER = -1

/** What zlib returns with the option `info`, which its types omit. */
interface Inflated {
  readonly buffer: Uint8Array
  /** `bytesWritten` counts the input that was consumed. */
  readonly engine: { readonly bytesWritten: number }
}

export function* gzipChunks(bytes: Uint8Array, limit: OutputLimit, chunkSize?: number): Generator<Uint8Array> {
  for (let start = firstMember(bytes); start !== NO_MEMBER;) {
    limit.addFrame()
    const options = { ...syncOptions(limit, chunkSize), info: true }
    const { buffer, engine } = zlib.inflateRawSync(bytes.subarray(start), options) as unknown as Inflated
    limit.addOutput(buffer.length)
    start = nextMember(bytes, start + engine.bytesWritten, zlib.crc32(buffer), buffer.length, limit)
    yield buffer
  }
}

export async function* gzipChunksInPool(bytes: Uint8Array, limit: OutputLimit): AsyncGenerator<Uint8Array> {
  for (let start = firstMember(bytes), index = 0; start !== NO_MEMBER; index++) {
    limit.addFrame()
    const stream = zlib.createInflateRaw(streamOptions(index))
    let crc = 0
    let size = 0
    for await (const chunk of transformed(stream, bytes.subarray(start), limit)) {
      crc = zlib.crc32(chunk, crc)
      size += chunk.length
      yield chunk
    }
    start = nextMember(bytes, start + stream.bytesWritten, crc, size, limit)
  }
}

function firstMember(bytes: Uint8Array): number {
  const start = deflateStart(bytes, 0)
  if (start === NO_MEMBER) throw new CorruptBatch('no gzip header')
  return start
}

/** Checks the trailer at `position`, and returns where the deflate data of the next member begins. */
function nextMember(bytes: Uint8Array, position: number, crc: number, size: number, limit: OutputLimit): number {
  if (bytes.length - position < TRAILER_SIZE) throw new CorruptBatch('a gzip member without its trailer')
  const storedCrc = uint16(bytes, position) + uint16(bytes, position + 2) * 0x10000
  const storedSize = uint16(bytes, position + 4) + uint16(bytes, position + 6) * 0x10000
  if (storedCrc !== crc || storedSize !== size) throw new CorruptBatch('a gzip member with a wrong checksum or size')
  const end = position + TRAILER_SIZE
  if (end < bytes.length || (bytes[3]! & RESERVED_FLAGS) !== 0) limit.isPortable = false
  // Java 17 ignores so few bytes even if they begin with a header, so Kafka may have stored them. Java 25 refuses them.
  return bytes.length - end > FIXED_HEADER_SIZE + TRAILER_SIZE ? deflateStart(bytes, end) : NO_MEMBER
}

/** The position after the header at `start`; NO_MEMBER if there is no whole, valid header. */
function deflateStart(bytes: Uint8Array, start: number): number {
  let position = start + FIXED_HEADER_SIZE
  if (position > bytes.length) return NO_MEMBER
  if (bytes[start] !== 0x1f || bytes[start + 1] !== 0x8b || bytes[start + 2] !== DEFLATE_METHOD) return NO_MEMBER
  const flags = bytes[start + 3]!
  if ((flags & EXTRA_FLAG) !== 0) position += 2 + uint16(bytes, position)
  for (const flag of [NAME_FLAG, COMMENT_FLAG]) {
    if ((flags & flag) === 0) continue
    position = bytes.indexOf(0, position) + 1
    if (position === 0) return NO_MEMBER
  }
  if ((flags & HEADER_CRC_FLAG) !== 0) {
    if (uint16(bytes, position) !== (zlib.crc32(bytes.subarray(start, position)) & 0xffff)) return NO_MEMBER
    position += 2
  }
  return position > bytes.length ? NO_MEMBER : position
}

/** Little-endian; bytes beyond the end count as 0. */
function uint16(bytes: Uint8Array, position: number): number {
  return (bytes[position] ?? 0) | ((bytes[position + 1] ?? 0) << 8)
}
