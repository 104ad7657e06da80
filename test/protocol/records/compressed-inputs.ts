// Random input for the decoders: what compressors write, blocks at the edges of their formats, and damage to both.

import * as zlib from 'node:zlib'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { lz4Package, snappyPackage } from '../../../protocol/records/codec-packages.ts'
import { compress } from '../../../protocol/records/compression.ts'
import { repairLz4Header } from '../../../protocol/records/lz4.ts'

const INDEPENDENT = 0x60
const LINKED = 0x40
const UP_TO_64_KIB = 0x40

function littleEndian(value: number, size: number): number[] {
  return Array.from({ length: size }, (_, index) => (value >>> (8 * index)) & 0xff)
}

/** `blocks` are compressed ones, or `{ raw }`. */
export function lz4Frame(blocks, flags = INDEPENDENT, descriptor = UP_TO_64_KIB): Uint8Array {
  const framed = blocks.flatMap((block) =>
    block.raw
      ? [...littleEndian(block.raw.length | 0x80000000, 4), ...block.raw]
      : [...littleEndian(block.length, 4), ...block],
  )
  return repairLz4Header(Uint8Array.from([4, 0x22, 0x4d, 0x18, flags, descriptor, 0, ...framed, 0, 0, 0, 0]))
}

const lengthBytes = (length: number) =>
  length < 15 ? [] : [...Array(Math.floor((length - 15) / 255)).fill(255), (length - 15) % 255]

/** Without a distance, it is the last sequence of its block. */
export function lz4Sequence(literals: readonly number[], distance?: number, length = 4): number[] {
  const token = (Math.min(15, literals.length) << 4) | Math.min(15, length - 4)
  const match = distance === undefined ? [] : [...littleEndian(distance, 2), ...lengthBytes(length - 4)]
  return [token, ...lengthBytes(literals.length), ...literals, ...match]
}

const varint = (value: number): number[] => (value < 128 ? [value] : [(value & 127) | 128, ...varint(value >>> 7)])

export class CompressedInputs {
  readonly #random: SeededRandom

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
  }

  below(limit: number): number {
    return limit < 1 ? 0 : this.#random.below(Math.floor(limit))
  }

  oneOf<Item>(...items: Item[]): Item {
    return this.#random.pick(items)
  }

  /** Half of the inputs are damaged. */
  next(codec: 'gzip' | 'snappy' | 'lz4' | 'zstd'): Uint8Array {
    const parts = Array.from({ length: this.oneOf(1, 1, 1, 2, 3) }, () => this[codec]())
    let bytes = Buffer.concat(parts)
    for (let count = this.oneOf(0, 0, 0, 1, 1, 3); count > 0; count--) bytes = this.#damaged(bytes)
    return bytes
  }

  gzip(): Uint8Array {
    const dictionary = this.below(20) === 0 ? this.#plain() : undefined
    const plain = dictionary ?? this.#plain()
    const member = zlib.gzipSync(plain, { level: this.oneOf(0, 1, 6), strategy: this.below(5) })
    if (!dictionary?.length) return member
    // Its matches reach before the start of the output.
    return Buffer.concat([member.subarray(0, 10), zlib.deflateRawSync(plain, { dictionary }), member.subarray(-8)])
  }

  zstd(): Uint8Array {
    if (this.below(10) === 0) return Uint8Array.of(0x50 + this.below(16), 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7)
    const { ZSTD_c_checksumFlag, ZSTD_c_contentSizeFlag, ZSTD_c_windowLog } = zlib.constants
    const params = {
      [ZSTD_c_checksumFlag]: this.below(2),
      [ZSTD_c_contentSizeFlag]: this.below(2),
      [ZSTD_c_windowLog]: this.oneOf(10, 12, 16, 17),
    }
    const frame = zlib.zstdCompressSync(this.#plain(), { params })
    const hasWindowByte = (frame[4]! & 0x20) === 0
    if (hasWindowByte && this.below(3) === 0) frame[5] = this.below(160)
    return frame
  }

  lz4(): Uint8Array {
    if (this.below(2) === 0) {
      const options = { contentChecksum: this.below(2) === 0, blockChecksums: this.below(5) === 0 }
      const frame = lz4Package().compressFrameSync(this.#plain(), options)
      return repairLz4Header(frame.with(5, this.oneOf(frame[5], 0x40, 0x70)))
    }
    const block = () => (this.below(5) === 0 ? { raw: this.#noise(1 + this.below(40)) } : this.#lz4Block())
    const blocks = Array.from({ length: this.oneOf(1, 1, 2, 3) }, block)
    return lz4Frame(blocks, this.below(8) === 0 ? LINKED : INDEPENDENT)
  }

  snappy(): Uint8Array {
    if (this.below(2) === 0) return this.#snappyBlock()
    const plain = this.#plain()
    return this.below(3) > 0 ? compress('snappy', plain) : snappyPackage().compressSync(plain, { copyOutputData: true })
  }

  #lz4Block(): number[] {
    const block = []
    let size = 0
    for (let count = this.below(6); count > 0; count--) {
      const literals = this.#noise(this.#length())
      size += literals.length
      // The last choice fills the block to its declared size, or to one byte more.
      const length = Math.max(4, this.below(40) > 0 ? 4 + this.#length() : 65_536 - size + this.below(2))
      block.push(...lz4Sequence(literals, this.#distance(size), length))
      size += length
    }
    return this.below(20) === 0 ? block : [...block, ...lz4Sequence(this.#noise(this.oneOf(0, 0, 1, 5, 20)))]
  }

  #snappyBlock(): Uint8Array {
    const block = []
    let size = 0
    for (let count = this.below(8); count > 0; count--) {
      const kind = size === 0 ? 0 : this.oneOf(0, 0, 0, 1, 1, 2, 2, 3)
      const length = kind === 0 ? 1 + this.#length() : kind === 1 ? 4 + this.below(8) : 1 + this.below(64)
      const distance = this.#distance(size)
      if (kind === 0) {
        const lengthSize = this.oneOf(length <= 60 ? 0 : 2, length <= 256 ? 1 : 2, this.oneOf(2, 3, 4))
        block.push((lengthSize === 0 ? length - 1 : 59 + lengthSize) << 2, ...littleEndian(length - 1, lengthSize))
        block.push(...this.#noise(length))
      } else if (kind === 1) block.push((((distance >> 8) & 7) << 5) | ((length - 4) << 2) | 1, distance & 0xff)
      else block.push(((length - 1) << 2) | kind, ...littleEndian(distance, kind === 2 ? 2 : 4))
      size += length
    }
    return Uint8Array.from([...varint(Math.max(0, size + (this.below(10) === 0 ? this.oneOf(-1, 1) : 0))), ...block])
  }

  #length(): number {
    return this.oneOf(this.below(4), this.below(20), this.below(70), 265 + this.below(10))
  }

  /** Mostly within the `size` bytes of output so far. */
  #distance(size: number): number {
    if (this.below(15) === 0) return this.oneOf(0, size + 1, size + this.below(100))
    return Math.min(size, this.oneOf(size, 1 + this.below(17), 1 + this.below(size)))
  }

  #noise(size: number): number[] {
    return Array.from({ length: size }, () => this.below(256))
  }

  /** Noise and repetitions. A few are about as large as the reused buffer. */
  #plain(): Uint8Array {
    const large = this.oneOf(65_536, 300_000, 1024 * 1024, 1024 * 1024 + 16, 2_500_000) + this.oneOf(-1, 0, 0, 1)
    const size = this.below(40) === 0 ? large : this.oneOf(this.below(40), this.below(2000), 1024, this.below(20_000))
    const plain = Buffer.alloc(size)
    for (let end = 0; end < size;) {
      const start = end
      end = Math.min(size, start + 1 + this.below(this.oneOf(8, 40, size / 8)))
      const from = this.below(start)
      if (this.below(2) === 0) plain.copy(plain, start, from, from + end - start)
      else plain.fill(Uint8Array.from(this.#noise(1 + this.below(24))), start, end)
    }
    return plain
  }

  #damaged(bytes: Buffer): Buffer {
    const position = this.below(this.oneOf(bytes.length, bytes.length, Math.min(24, bytes.length)))
    const kind = this.below(6)
    if (kind === 0) return bytes.subarray(0, this.oneOf(position, Math.max(0, bytes.length - 1 - this.below(9))))
    if (kind === 1) return Buffer.concat([bytes, bytes.subarray(position)])
    if (kind === 2) bytes.copy(bytes, this.below(bytes.length), position, position + this.below(16))
    else if (kind === 3) bytes[position] = this.oneOf(0, 255, this.below(256))
    else bytes[position] ^= 1 << this.below(8)
    return bytes
  }
}
