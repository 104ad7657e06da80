// Batches that a faulty or unusual client might send. Their headers and checksums are sound; their records or their
// compression frames are not what Kafka's own client writes. The conformance run sends them to Apache Kafka too.

import { deflateSync, gzipSync, constants as zlibConstants, zstdCompressSync } from 'node:zlib'
import { computeCrc, viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { lz4Package } from '../../../protocol/records/codec-packages.ts'
import { compress } from '../../../protocol/records/compression.ts'
import * as at from '../../../protocol/records/layout.ts'
import { repairLz4Header } from '../../../protocol/records/lz4.ts'
import { putVarlong } from '../../../protocol/records/varint.ts'

export const BASE_TIME = 1_700_000_000_000

type Bytes = Uint8Array | readonly number[]

const join = (...parts: Bytes[]): Buffer => Buffer.concat(parts.map((part) => Uint8Array.from(part)))

function varint(value: number): Uint8Array {
  const bytes = new Uint8Array(10)
  return bytes.subarray(0, putVarlong(bytes, 0, value))
}

const sized = (text: string): Buffer => join(varint(text.length), Buffer.from(text))

interface Fields {
  readonly attributes?: Bytes
  readonly time?: Bytes
  readonly offset?: Bytes
  readonly key?: Bytes
  readonly value?: Bytes
  readonly headers?: Bytes
  /** Added to the record's true length. */
  readonly lengthError?: number
}

function record(index: number, fields: Fields = {}): Buffer {
  const { attributes = [0], time = varint(index), offset = varint(index), lengthError = 0 } = fields
  const { key = sized(`key ${index}`), value = sized('value'), headers = [0] } = fields
  const body = join(attributes, time, offset, key, value, headers)
  return join(varint(body.length + lengthError), body)
}

/** Three records; the second has the given fields. */
const three = (second: Fields = {}): Buffer => join(record(0), record(1, second), record(2))

export interface Content {
  readonly records: Uint8Array
  /** What the header states; by default 3 records and BASE_TIME + 2. */
  readonly count?: number
  readonly maxTimestamp?: number
  readonly baseTimestamp?: number
}

/** A batch whose `records` are already compressed with `codec`. */
export function batchAround(codec: at.Codec, content: Content): Uint8Array {
  const { records, count = 3, maxTimestamp = BASE_TIME + 2, baseTimestamp = BASE_TIME } = content
  const header = buildBatch({ records: [{ key: null, value: null }] }).subarray(0, at.RECORDS)
  const bytes = new Uint8Array(join(header, records))
  const view = viewOf(bytes)
  view.setInt32(at.BATCH_LENGTH, bytes.length - at.LOG_OVERHEAD)
  view.setInt16(at.ATTRIBUTES, at.CODECS.indexOf(codec))
  view.setInt32(at.LAST_OFFSET_DELTA, count - 1)
  view.setBigInt64(at.BASE_TIMESTAMP, BigInt(baseTimestamp))
  view.setBigInt64(at.MAX_TIMESTAMP, BigInt(maxTimestamp))
  view.setInt32(at.RECORD_COUNT, count)
  view.setUint32(at.CRC, computeCrc(bytes, view, 0))
  return bytes
}

export const compressedBatch = (codec: at.Codec, content: Content): Uint8Array =>
  batchAround(codec, { ...content, records: compress(codec, content.records) })

const withOffsets = (...deltas: number[]): Buffer =>
  join(...deltas.map((delta, index) => record(index, { offset: varint(delta) })))

/** Uncompressed records that the broker must refuse. */
export const MALFORMED_RECORDS: Readonly<Record<string, Content>> = {
  'fewer records than counted': { records: three(), count: 4 },
  'far fewer records than counted': { records: three(), count: 1_000_000 },
  'more records than counted': { records: three(), count: 2 },
  'a count of zero': { records: three(), count: 0 },
  'no records': { records: join() },
  'a byte after the last record': { records: join(three(), [0]) },
  'a truncated last record': { records: three().subarray(0, -3) },
  'a record length that is too large': { records: three({ lengthError: 1 }) },
  'a record length that is too small': { records: three({ lengthError: -1 }) },
  'a record length of zero': { records: join(record(0), [0], record(2)) },
  'a negative record length': { records: three({ lengthError: -100 }) },
  'a record length of six bytes': { records: join(record(0), [0x80, 0x80, 0x80, 0x80, 0x80, 1], record(2)) },
  'padding in a record': { records: three({ headers: [0, 0] }) },
  'a key beyond its record': { records: three({ key: varint(1000) }) },
  'a value beyond its record': { records: three({ value: varint(2 ** 31 - 1) }) },
  'a key length of -2': { records: three({ key: varint(-2) }) },
  'a value length of -2': { records: three({ value: varint(-2) }) },
  'a header value length of -2': { records: three({ headers: join(varint(1), sized('a'), varint(-2)) }) },
  'a negative header count': { records: three({ headers: varint(-1) }) },
  'more headers counted than present': { records: three({ headers: join(varint(2), sized('a'), sized('b')) }) },
  'a huge header count': { records: three({ headers: varint(2 ** 31 - 1) }) },
  'a null header key': { records: three({ headers: join(varint(1), varint(-1), sized('b')) }) },
  'a header value beyond its record': { records: three({ headers: join(varint(1), sized('a'), varint(9)) }) },
  'an offset delta of six bytes': { records: three({ offset: [0x82, 0x80, 0x80, 0x80, 0x80, 0] }) },
  'a timestamp delta of eleven bytes': { records: three({ time: [...Array(10).fill(0x80), 0] }) },
}

/** Uncompressed records that the broker accepts. */
export const UNUSUAL_RECORDS: Readonly<Record<string, Content>> = {
  'ordinary records': { records: three() },
  'record attributes': { records: three({ attributes: [0x7f] }) },
  'a header key that is not UTF-8': { records: three({ headers: join(varint(1), varint(1), [0xff], sized('b')) }) },
  'a padded varint': { records: three({ offset: [0x82, 0x80, 0] }) },
  'a max timestamp that is too low': { records: three({ time: varint(50) }) },
  'a max timestamp that is too high': { records: three(), maxTimestamp: BASE_TIME + 99 },
  'a max timestamp far ahead': { records: three(), maxTimestamp: 2 * BASE_TIME },
  'a max timestamp of -1': { records: three(), maxTimestamp: -1 },
  'a timestamp delta of five bytes': { records: three({ time: varint(2 ** 33) }), maxTimestamp: -1 },
  'a negative timestamp delta': { records: three({ time: varint(-5) }) },
  'timestamps before 1970': { records: three(), baseTimestamp: -5000 },
}

/** Refused. Kafka stores these if they are not compressed, and its consumers then see wrong offsets. */
export const MISNUMBERED_RECORDS: Readonly<Record<string, Content>> = {
  'offset deltas that are all zero': { records: withOffsets(0, 0, 0) },
  'offset deltas from one': { records: withOffsets(1, 2, 3) },
  'offset deltas with a gap': { records: withOffsets(0, 1, 500) },
  'offset deltas in reverse': { records: withOffsets(2, 1, 0) },
  'a negative offset delta': { records: withOffsets(0, -1, 2) },
}

/** One record is 400 days ahead of the clock, and the header does not say so. */
export const hiddenFutureRecord = (now: number): Content => ({
  records: three({ time: varint(now - BASE_TIME + 400 * 86_400_000) }),
})

function flipped(bytes: Uint8Array, position: number, mask = 1): Uint8Array {
  const copy = Uint8Array.from(bytes)
  copy[position < 0 ? copy.length + position : position]! ^= mask
  return copy
}

const plain = three()
const [head, tail] = [plain.subarray(0, 20), plain.subarray(20)]
const JUNK = Buffer.from('these bytes are no frame')
const uint32 = (value: number): number[] => [0, 8, 16, 24].map((shift) => (value >>> shift) & 0xff)
const SKIPPABLE_FRAME = join(uint32(0x184d2a50), uint32(2), [1, 2])

const gzip = compress('gzip', plain)
const snappy = compress('snappy', plain)
const lz4 = compress('lz4', plain)
const zstd = compress('zstd', plain)
const lz4Checksummed = lz4Package().compressFrameSync(plain, { contentChecksum: true })
const lz4BlockChecksummed = lz4Package().compressFrameSync(plain, { blockChecksums: true })
const zstdChecksummed = zstdCompressSync(plain, { params: { [zlibConstants.ZSTD_c_checksumFlag]: 1 } })

const lz4Block = (bytes: Uint8Array): Buffer => join(uint32(0x80000000 + bytes.length), bytes)
const lz4Header = (...descriptor: number[]): Uint8Array => repairLz4Header(join(uint32(0x184d2204), descriptor, [0]))
const lz4Frame = (...descriptor: number[]): Buffer => join(lz4Header(...descriptor), lz4Block(plain), uint32(0))

/** One raw block, in a frame whose window is 2^windowLog bytes. */
const zstdFrame = (windowLog: number): Buffer =>
  join(uint32(0xfd2fb528), [0, (windowLog - 10) << 3], uint32((plain.length << 3) | 1).slice(0, 3), plain)

type Frames = Readonly<Record<string, readonly [at.Codec, Uint8Array]>>

/** The three ordinary records in frames that are malformed, or that Kafka's Java client cannot read. */
export const UNREADABLE_FRAMES: Frames = {
  'gzip: no bytes': ['gzip', join()],
  'gzip: not compressed': ['gzip', plain],
  'gzip: half a member': ['gzip', gzip.subarray(0, gzip.length >> 1)],
  'gzip: no trailer': ['gzip', gzip.subarray(0, -8)],
  'gzip: a wrong checksum': ['gzip', flipped(gzip, -8)],
  'gzip: a wrong size': ['gzip', flipped(gzip, -4)],
  'gzip: most of a second member': ['gzip', join(gzip, gzip.subarray(0, -10))],
  'gzip: a zlib stream': ['gzip', deflateSync(plain)],
  'snappy: no bytes': ['snappy', join()],
  'snappy: not compressed': ['snappy', plain],
  'snappy: a truncated block': ['snappy', snappy.subarray(0, -3)],
  'snappy: bytes after the stream': ['snappy', join(snappy, JUNK)],
  'snappy: bytes after a bare block': ['snappy', join(snappy.subarray(20), JUNK)],
  'snappy: a block of no bytes': ['snappy', join(snappy, uint32(0))],
  'snappy: the framing format': ['snappy', join([0xff, 6, 0, 0], Buffer.from('sNaPpY'), snappy.subarray(20))],
  'lz4: no bytes': ['lz4', join()],
  'lz4: not compressed': ['lz4', plain],
  'lz4: no end mark': ['lz4', lz4.subarray(0, -4)],
  'lz4: a truncated block': ['lz4', lz4.subarray(0, -8)],
  'lz4: linked blocks': ['lz4', lz4Frame(0x40, 0x40)],
  'lz4: a reserved flag': ['lz4', lz4Frame(0x62, 0x40)],
  'lz4: a reserved block size bit': ['lz4', lz4Frame(0x60, 0x41)],
  'lz4: a block size of 16 KiB': ['lz4', join(flipped(lz4Frame(0x60, 0x40), 5, 0x70))],
  'lz4: a dictionary': ['lz4', lz4Frame(0x61, 0x40)],
  'lz4: a wrong header checksum': ['lz4', flipped(lz4, 6)],
  'lz4: a wrong block checksum': ['lz4', flipped(lz4BlockChecksummed, -5)],
  'lz4: a missing content checksum': ['lz4', lz4Checksummed.subarray(0, -4)],
  'lz4: records split over two frames': ['lz4', join(compress('lz4', head), compress('lz4', tail))],
  'lz4: a skippable frame first': ['lz4', join(SKIPPABLE_FRAME, lz4)],
  'zstd: no bytes': ['zstd', join()],
  'zstd: not compressed': ['zstd', plain],
  'zstd: half a frame': ['zstd', zstd.subarray(0, zstd.length >> 1)],
  'zstd: a wrong checksum': ['zstd', flipped(zstdChecksummed, -1)],
  'zstd: a missing checksum': ['zstd', zstdChecksummed.subarray(0, -4)],
  'zstd: bytes after the frame': ['zstd', join(zstd, JUNK)],
  'zstd: a truncated second frame': ['zstd', join(zstd, zstd.subarray(0, 8))],
  'zstd: a window of 256 MiB': ['zstd', zstdFrame(28)],
}

/** The three ordinary records in frames that Java 17 reads, and Java 25 does not. Kafka's data may contain them. */
export const FORMERLY_READABLE_FRAMES: Frames = {
  'gzip: 14 bytes of a second member': ['gzip', join(gzip, gzip.subarray(0, 14))],
}

/** The three ordinary records in frames that Kafka's Java client reads. */
export const READABLE_FRAMES: Frames = {
  'gzip: two members': ['gzip', join(gzipSync(head), gzipSync(tail))],
  'gzip: bytes after the member': ['gzip', join(gzip, JUNK)],
  'gzip: zeros after the member': ['gzip', join(gzip, Buffer.alloc(30))],
  'gzip: one byte after the member': ['gzip', join(gzip, [0x1f])],
  'gzip: a magic number after the member': ['gzip', join(gzip, [0x1f, 0x8b], JUNK)],
  'gzip: a file name': ['gzip', join(flipped(gzip, 3, 8).subarray(0, 10), [0x61, 0], gzip.subarray(10))],
  'gzip: a reserved flag': ['gzip', flipped(gzip, 3, 0x80)],
  'snappy: version 0': ['snappy', flipped(snappy, 11)],
  'snappy: a bare block': ['snappy', snappy.subarray(20)],
  'snappy: two streams': ['snappy', join(compress('snappy', head), compress('snappy', tail))],
  'snappy: version 3': ['snappy', flipped(snappy, 11, 2)],
  'snappy: two bytes after the stream': ['snappy', join(snappy, [0, 0])],
  'snappy: an empty block': ['snappy', join(snappy.subarray(0, 16), [0, 0, 0, 1, 0], snappy.subarray(16))],
  'lz4: two blocks': ['lz4', join(lz4Header(0x60, 0x40), lz4Block(head), lz4Block(tail), uint32(0))],
  'lz4: a content checksum': ['lz4', lz4Checksummed],
  'lz4: a wrong content checksum': ['lz4', flipped(lz4Checksummed, -1)],
  'lz4: block checksums': ['lz4', lz4BlockChecksummed],
  'lz4: a content size': ['lz4', lz4Frame(0x68, 0x40, plain.length, 0, 0, 0, 0, 0, 0, 0)],
  'lz4: a wrong content size': ['lz4', lz4Frame(0x68, 0x40, 1, 0, 0, 0, 0, 0, 0, 0)],
  'lz4: an end mark with the raw bit': ['lz4', flipped(lz4, -1, 0x80)],
  'lz4: bytes after the frame': ['lz4', join(lz4, JUNK)],
  'lz4: a second frame': ['lz4', join(lz4, lz4)],
  'zstd: two frames': ['zstd', join(compress('zstd', head), compress('zstd', tail))],
  'zstd: 1,500 empty frames first': ['zstd', join(...Array(1500).fill(compress('zstd', join())), zstd)],
  'zstd: a skippable frame first': ['zstd', join(SKIPPABLE_FRAME, zstd)],
  'zstd: a skippable frame last': ['zstd', join(zstd, SKIPPABLE_FRAME)],
  'zstd: a checksum': ['zstd', zstdChecksummed],
  'zstd: a window of 128 MiB': ['zstd', zstdFrame(27)],
}
