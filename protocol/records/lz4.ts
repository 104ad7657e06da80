/**
 * LZ4 frames as Kafka's Lz4BlockInputStream reads them, around the package that decodes the blocks.
 *
 *   magic u32 LE | FLG | BD | content size u64? | HC | blocks | 0 u32 | content checksum u32?
 *   block: size u32 LE | data | checksum u32?
 *
 * Kafka verifies neither the content size nor the content checksum, and ignores what follows the first frame. The
 * package verifies both and has no limit on its output. So it is given the blocks in new frames ("parts") that have
 * neither field and whose output is bounded, unless the frame is such a part already.
 *
 * A frame is portable if both fields are right and nothing follows it, as librdkafka requires, and if its blocks keep
 * the end conditions of the block format, which the package does not check.
 */

import { lz4Package, type XxHash32, xxHashPackage } from './codec-packages.ts'
import { CorruptBatch } from './errors.ts'
import { freeCopy } from './free-copy.ts'
import type { OutputLimit } from './output-limit.ts'

const FRAME_MAGIC = 0x184d2204
const FLAGS = 4
const BLOCK_DESCRIPTOR = 5
const CONTENT_SIZE = 6
const SHORT_HEADER_SIZE = 7
const END_MARK_SIZE = 4
const CONTENT_CHECKSUM_SIZE = 4
const INDEPENDENT_BLOCKS_FLAG = 0x20
const BLOCK_CHECKSUM_FLAG = 0x10
const CONTENT_SIZE_FLAG = 0x08
const CONTENT_CHECKSUM_FLAG = 0x04
/** One of them announces a dictionary, which Kafka does not support. */
const RESERVED_FLAGS = 0x03
const RESERVED_DESCRIPTOR_BITS = 0x8f
const BLOCK_SIZE_MASK = 0x7fffffff
/** No byte of a block can stand for more than this many. */
const MAX_RATIO = 255
/** A part ends with the block that may bring its output to this size. */
const PART_SIZE = 1024 * 1024
/** The block descriptors for blocks of up to 64 KiB, 256 KiB, 1 MiB and 4 MiB. */
const DESCRIPTORS = [0x40, 0x50, 0x60, 0x70]
/** The end conditions of a block: its last match ends, and begins, at least this many bytes before its end. */
const LAST_LITERALS = 5
const LAST_MATCH_START = 12
/** LZ4 rarely compresses records better than this. */
const EXPECTED_RATIO = 4

/** The positions in a frame at which some consecutive blocks begin and end. */
interface Blocks {
  readonly start: number
  readonly end: number
}

export function* lz4Chunks(frame: Uint8Array, limit: OutputLimit): Generator<Uint8Array> {
  const { xxh32, Xxh32 } = xxHashPackage()
  const isChecked = limit.isPortable && (frame[FLAGS]! & CONTENT_CHECKSUM_FLAG) !== 0
  let hashOfParts: XxHash32 | null = null
  let checksum: number | null = null
  let size = 0
  for (const blocks of blocksOfParts(frame, limit)) {
    const plain = decode(frame, blocks)
    limit.addOutput(plain.length)
    limit.isPortable &&= keepEndConditions(frame, blocks)
    const isOnlyPart = size === 0 && blocks.end + END_MARK_SIZE + CONTENT_CHECKSUM_SIZE === frame.length
    if (isChecked && isOnlyPart) checksum = xxh32(plain)
    else if (isChecked) {
      hashOfParts ??= new Xxh32()
      hashOfParts.update(plain)
    }
    size += plain.length
    yield plain
  }
  if (isChecked) {
    checksum ??= (hashOfParts ?? new Xxh32()).digest()
    limit.isPortable &&= checksum === uint32(frame, frame.length - CONTENT_CHECKSUM_SIZE) >>> 0
  }
  if ((frame[FLAGS]! & CONTENT_SIZE_FLAG) !== 0) {
    limit.isPortable &&= uint32(frame, CONTENT_SIZE) === size && uint32(frame, CONTENT_SIZE + 4) === 0
  }
}

function keepEndConditions(frame: Uint8Array, { start, end }: Blocks): boolean {
  const checksumSize = (frame[FLAGS]! & BLOCK_CHECKSUM_FLAG) !== 0 ? 4 : 0
  for (let position = start; position < end;) {
    const header = uint32(frame, position)
    const blockEnd = position + 4 + (header & BLOCK_SIZE_MASK)
    const isRaw = header < 0
    if (!isRaw && !measureBlock(frame, position + 4, blockEnd).keepsEndConditions) return false
    position = blockEnd + checksumSize
  }
  return true
}

/**
 * The package clears a buffer of the block size that a frame declares. Go clients declare 4 MiB for every batch, and
 * clearing that takes five times as long as decoding 16 KiB. So smaller sizes are declared first. The package refuses
 * a block that does not fit.
 */
function decode(frame: Uint8Array, blocks: Blocks): Uint8Array {
  const lz4 = lz4Package()
  const decodeAs = (descriptor: number): Uint8Array => {
    const bytes = part(frame, blocks, descriptor)
    const plain = lz4.decompressFrameSync(bytes)
    if (bytes !== frame) freeCopy(bytes)
    return plain
  }
  const declared = frame[BLOCK_DESCRIPTOR]!
  const expectedSize = EXPECTED_RATIO * (blocks.end - blocks.start)
  for (const descriptor of DESCRIPTORS) {
    if (descriptor >= declared || blockMaxSizeOf(descriptor) < expectedSize) continue
    try {
      return decodeAs(descriptor)
    } catch {
      // A block is larger or damaged. The attempt with the declared size reports damage.
    }
  }
  return decodeAs(declared)
}

const blockMaxSizeOf = (descriptor: number): number => 1 << (8 + 2 * (descriptor >> 4))

/** One frame with the blocks of `frames`, which the package has made of consecutive pieces, the largest first. */
export function joinLz4Frames(frames: readonly Uint8Array[]): Uint8Array {
  const first = frames[0]!
  const blocks = frames.map((frame) => frame.subarray(SHORT_HEADER_SIZE, -END_MARK_SIZE))
  return Buffer.concat([first.subarray(0, SHORT_HEADER_SIZE), ...blocks, first.subarray(-END_MARK_SIZE)])
}

/** Whether blocks may refer to earlier blocks. That is valid LZ4, but Kafka's Java client cannot read it. */
export function hasLinkedBlocks(frame: Uint8Array): boolean {
  return frame.length > FLAGS && (frame[FLAGS]! & INDEPENDENT_BLOCKS_FLAG) === 0
}

function* blocksOfParts(frame: Uint8Array, limit: OutputLimit): Generator<Blocks> {
  let position = headerSizeOf(frame)
  if (frame[position - 1] !== headerChecksum(frame, position)) throw new CorruptBatch('a wrong lz4 header checksum')
  const flags = frame[FLAGS]!
  const descriptor = frame[BLOCK_DESCRIPTOR]!
  if ((flags & RESERVED_FLAGS) !== 0 || (descriptor & RESERVED_DESCRIPTOR_BITS) !== 0) {
    throw new CorruptBatch('an lz4 frame with a dictionary or reserved bits')
  }
  const blockMaxSize = blockMaxSizeOf(descriptor)
  const isLinked = hasLinkedBlocks(frame)
  let partStart = position
  let partOutputSize = 0
  for (;;) {
    if (position + 4 > frame.length) throw new CorruptBatch('an lz4 frame without its end mark')
    const size = uint32(frame, position) & BLOCK_SIZE_MASK
    if (size === 0) break
    const isRaw = uint32(frame, position) < 0
    const start = position + 4
    position = start + size + ((flags & BLOCK_CHECKSUM_FLAG) !== 0 ? 4 : 0)
    if (position > frame.length) throw new CorruptBatch('an lz4 block that ends beyond its frame')
    if (size > blockMaxSize) throw new CorruptBatch('an lz4 block larger than its frame allows')
    // The package takes a block without output for the end of the frame, and would not look at the rest.
    if (size === 1 && !isRaw) throw new CorruptBatch('an lz4 block without data')
    if (isRaw) partOutputSize += size
    else if (isLinked) partOutputSize += measureBlock(frame, start, start + size).size
    else partOutputSize += Math.min(blockMaxSize, size * MAX_RATIO)
    // Linked blocks cannot be decoded apart.
    if (isLinked && partOutputSize > limit.left) throw limit.exceeded()
    if (isLinked || partOutputSize < PART_SIZE) continue
    yield { start: partStart, end: position }
    partStart = position
    partOutputSize = 0
  }
  const end = position + END_MARK_SIZE + ((flags & CONTENT_CHECKSUM_FLAG) !== 0 ? CONTENT_CHECKSUM_SIZE : 0)
  if (end > frame.length) throw new CorruptBatch('an lz4 frame without its content checksum')
  if (end < frame.length || uint32(frame, position) !== 0) limit.isPortable = false
  if (position > partStart) yield { start: partStart, end: position }
}

/** A frame of the blocks, with the given block descriptor. */
function part(frame: Uint8Array, { start, end }: Blocks, descriptor: number): Uint8Array {
  const flags = frame[FLAGS]! & ~(CONTENT_SIZE_FLAG | CONTENT_CHECKSUM_FLAG)
  const isWhole = start === SHORT_HEADER_SIZE && end + END_MARK_SIZE === frame.length && uint32(frame, end) === 0
  if (isWhole && flags === frame[FLAGS] && descriptor === frame[BLOCK_DESCRIPTOR]) return frame
  const bytes = Buffer.allocUnsafe(SHORT_HEADER_SIZE + end - start + END_MARK_SIZE)
  bytes.writeUInt32LE(FRAME_MAGIC)
  bytes[FLAGS] = flags
  bytes[BLOCK_DESCRIPTOR] = descriptor
  bytes[SHORT_HEADER_SIZE - 1] = headerChecksum(bytes, SHORT_HEADER_SIZE)
  bytes.set(frame.subarray(start, end), SHORT_HEADER_SIZE)
  bytes.writeUInt32LE(0, bytes.length - END_MARK_SIZE)
  return bytes
}

/** Throws CorruptBatch unless the frame begins with a whole header of a known version. */
function headerSizeOf(frame: Uint8Array): number {
  if (frame.length < SHORT_HEADER_SIZE || uint32(frame, 0) !== FRAME_MAGIC) throw new CorruptBatch('not an lz4 frame')
  const flags = frame[FLAGS]!
  const descriptor = frame[BLOCK_DESCRIPTOR]!
  if (flags >> 6 !== 1 || descriptor >> 4 < 4) throw new CorruptBatch('an lz4 frame of an unknown version')
  const headerSize = SHORT_HEADER_SIZE + ((flags & CONTENT_SIZE_FLAG) !== 0 ? 8 : 0)
  if (frame.length < headerSize) throw new CorruptBatch('an lz4 frame that ends inside its header')
  return headerSize
}

function headerChecksum(frame: Uint8Array, headerSize: number): number {
  return (xxHashPackage().xxh32(frame.subarray(FLAGS, headerSize - 1)) >>> 8) & 0xff
}

function uint32(bytes: Uint8Array, position: number): number {
  return bytes[position]! | (bytes[position + 1]! << 8) | (bytes[position + 2]! << 16) | (bytes[position + 3]! << 24)
}

/** Adds up the sequences of a block (literals, then a match) without copying any. */
function measureBlock(bytes: Uint8Array, position: number, end: number) {
  let size = 0
  let literals = 0
  let match = 0
  const extended = (nibble: number) => {
    let length = nibble
    if (nibble !== 15) return length
    let byte = 255
    while (byte === 255 && position < end) {
      byte = bytes[position++]!
      length += byte
    }
    return length
  }
  while (position < end) {
    const token = bytes[position++]!
    literals = extended(token >> 4)
    position += literals
    size += literals
    if (position >= end) break
    position += 2 // match distance
    match = extended(token & 15) + 4
    size += match
    literals = 0
  }
  const endsEarly = literals < LAST_LITERALS || match + literals < LAST_MATCH_START
  return { size, keepsEndConditions: match === 0 || !endsEarly }
}

/** The same frame with a correct header checksum. For magic 0, Kafka computed it over the magic too (KAFKA-3160). */
export function repairLz4Header(frame: Uint8Array): Uint8Array {
  const headerSize = headerSizeOf(frame)
  const repaired = new Uint8Array(frame)
  repaired[headerSize - 1] = headerChecksum(frame, headerSize)
  return repaired
}
