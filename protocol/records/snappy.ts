/**
 * Snappy as Kafka has it: the block format, framed by the Java library ("xerial"); some clients write a bare block.
 *
 *   0x82 'SNAPPY' 0x00 | version i32 = 1 | compatible i32 = 1 | { size i32 | block }*
 *
 * As in the Java library, streams may follow each other, and up to three bytes after the last block are ignored.
 * Neither is portable, because librdkafka refuses both.
 * A block opens with its plain size as a varint, which is checked before the package allocates it.
 */

import { snappyPackage } from './codec-packages.ts'
import { CorruptBatch } from './errors.ts'
import type { OutputLimit } from './output-limit.ts'

const XERIAL_MAGIC = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0)
const XERIAL_HEADER_SIZE = 16
/** The Java library's block size. */
const BLOCK_SIZE = 32 * 1024
/** A copy of 64 bytes takes 3; no block can grow by more than this. */
const MAX_RATIO = 32
/** Without this option the output is external memory, whose fresh pages made compression three times slower. */
const COPY = { copyOutputData: true } as const
const COPY_BUFFER = { copyOutputData: true, asBuffer: true } as const

export function compressXerial(bytes: Uint8Array): Uint8Array {
  const snappy = snappyPackage()
  const blocks: Uint8Array[] = []
  let size = XERIAL_HEADER_SIZE
  for (let start = 0; start < bytes.length; start += BLOCK_SIZE) {
    const block = snappy.compressSync(bytes.subarray(start, start + BLOCK_SIZE), COPY)
    blocks.push(block)
    size += 4 + block.length
  }
  const framed = new Uint8Array(size)
  const view = new DataView(framed.buffer)
  framed.set(XERIAL_MAGIC)
  view.setInt32(8, 1)
  view.setInt32(12, 1)
  let position = XERIAL_HEADER_SIZE
  for (const block of blocks) {
    view.setInt32(position, block.length)
    framed.set(block, position + 4)
    position += 4 + block.length
  }
  return framed
}

export function* snappyChunks(bytes: Uint8Array, limit: OutputLimit): Generator<Uint8Array> {
  const snappy = snappyPackage()
  for (const block of blocksOf(bytes, limit)) yield snappy.uncompressSync(block, COPY_BUFFER)
}

/** The compressed blocks. Their stated sizes are counted against the limit. */
function blocksOf(bytes: Uint8Array, limit: OutputLimit): Uint8Array[] {
  if (!isXerialHeader(bytes, 0)) return [counted(bytes, limit)]
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const blocks: Uint8Array[] = []
  let position = 0
  while (bytes.length - position >= 4) {
    if (isXerialHeader(bytes, position)) {
      if (position > 0) limit.isPortable = false
      position += XERIAL_HEADER_SIZE
      continue
    }
    const size = view.getInt32(position)
    position += 4
    if (size < 0 || size > bytes.length - position) throw new CorruptBatch(`a snappy block of stated size ${size}`)
    blocks.push(counted(bytes.subarray(position, position + size), limit))
    position += size
  }
  if (position < bytes.length) limit.isPortable = false
  return blocks
}

function isXerialHeader(bytes: Uint8Array, position: number): boolean {
  if (bytes.length - position < XERIAL_HEADER_SIZE) return false
  return XERIAL_MAGIC.every((byte, index) => bytes[position + index] === byte)
}

function counted(block: Uint8Array, limit: OutputLimit): Uint8Array {
  const size = statedSize(block)
  if (size > block.length * MAX_RATIO) throw new CorruptBatch('a snappy block that states more than it can hold')
  limit.addFrame()
  limit.addOutput(size)
  return block
}

function statedSize(bytes: Uint8Array): number {
  let size = 0
  for (let index = 0; index < 5 && index < bytes.length; index++) {
    const byte = bytes[index]!
    size += (byte & 0x7f) * 2 ** (7 * index)
    if (byte < 0x80) return size
  }
  throw new CorruptBatch('a snappy block without its size')
}
