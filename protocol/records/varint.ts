/**
 * Zigzag varints as records hold them (KIP-98): small numbers of either sign in few bytes, seven bits per byte, low
 * first. Lengths and deltas are 32-bit; timestamp deltas are 64-bit and come out as numbers (see int64.ts for their
 * range).
 */

import { CorruptBatch } from './errors.ts'

/** Reads values in sequence, within the bounds of one batch's records. */
export class RecordReader {
  /** `skipBytes` has met a length below -1. Java reads that as null, and librdkafka cannot read it. */
  hasSkippedBadNull = false
  bytes: Uint8Array
  position: number
  readonly end: number

  constructor(bytes: Uint8Array, position: number, end: number) {
    this.bytes = bytes
    this.position = position
    this.end = end
  }

  get left(): number {
    return this.end - this.position
  }

  varint(): number {
    const { bytes, position } = this
    // Nearly all numbers in a record take one or two bytes.
    if (position + 1 < this.end) {
      const first = bytes[position]!
      if (first < 0x80) {
        this.position = position + 1
        return (first >> 1) ^ -(first & 1)
      }
      const second = bytes[position + 1]!
      if (second < 0x80) {
        this.position = position + 2
        return (((first & 0x7f) >> 1) | (second << 6)) ^ -(first & 1)
      }
    }
    return this.#anyVarint()
  }

  #anyVarint(): number {
    const { bytes, end } = this
    let raw = 0
    for (let shift = 0; shift < 35; shift += 7) {
      if (this.position >= end) throw new CorruptBatch('a record ends inside a number')
      const byte = bytes[this.position++]!
      raw |= (byte & 0x7f) << shift
      if (byte < 0x80) return (raw >>> 1) ^ -(raw & 1)
    }
    throw new CorruptBatch('a 32-bit number of more than five bytes')
  }

  varlong(): number {
    const { bytes, position } = this
    const isShort = position + 1 < this.end && (bytes[position]! & bytes[position + 1]!) < 0x80
    return isShort ? this.varint() : this.#anyVarlong()
  }

  exactVarlong(): bigint {
    const start = this.position
    const rounded = this.varlong()
    if (Number.isSafeInteger(rounded)) return BigInt(rounded)
    const groups = this.bytes.subarray(start, this.position)
    const zigzag = groups.reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n)
    return (zigzag >> 1n) ^ -(zigzag & 1n)
  }

  /** The sign is kept apart from the magnitude, which loses its lowest bits beyond 2^53. */
  #anyVarlong(): number {
    const { bytes, end } = this
    let isNegative = false
    let magnitude = 0
    let unit = 0.5
    for (let count = 0; count < 10; count++) {
      if (this.position >= end) throw new CorruptBatch('a record ends inside a number')
      const byte = bytes[this.position++]!
      if (count === 0) isNegative = (byte & 1) !== 0
      magnitude += (byte & (count === 0 ? 0x7e : count === 9 ? 0x01 : 0x7f)) * unit
      if (byte < 0x80) return isNegative ? -magnitude - 1 : magnitude
      unit *= 128
    }
    throw new CorruptBatch('a 64-bit number of more than ten bytes')
  }

  /** Any negative length is null, as in Kafka; the result is a view of the same memory. */
  nullableBytes(): Uint8Array | null {
    const length = this.varint()
    if (length < 0) return null
    if (length > this.left) throw new CorruptBatch(`a length of ${length} with ${this.left} bytes left`)
    const start = this.position
    this.position += length
    return this.bytes.subarray(start, this.position)
  }

  /** Steps over bytes; returns whether they were null. */
  skipBytes(): boolean {
    const length = this.varint()
    if (length < -1) this.hasSkippedBadNull = true
    if (length < 0) return true
    if (length > this.left) throw new CorruptBatch(`a length of ${length} with ${this.left} bytes left`)
    this.position += length
    return false
  }
}

/** What `shortVarint` returns for a longer number. It is below every number of two bytes. */
export const NOT_SHORT = -0x4000

/** The number at `position` if it takes one or two bytes, otherwise NOT_SHORT. The caller checks the bounds. */
export function shortVarint(bytes: Uint8Array, position: number): number {
  let raw = bytes[position]!
  if (raw >= 0x80) raw = (raw & 0x7f) | (bytes[position + 1]! << 7)
  return raw >= 0x4000 ? NOT_SHORT : (raw >> 1) ^ -(raw & 1)
}

/** The position after a number of one or two bytes. */
export function shortVarintEnd(bytes: Uint8Array, position: number): number {
  return position + 1 + (bytes[position]! >> 7)
}

export function varintSize(value: number): number {
  let raw = ((value << 1) ^ (value >> 31)) >>> 0
  let size = 1
  while (raw >= 0x80) {
    raw >>>= 7
    size++
  }
  return size
}

/** Beyond the safe integers the result lacks its lowest bit, which is the sign. */
const zigzagOf = (value: number): number => (value < 0 ? -2 * value - 1 : 2 * value)

function largeVarlong(value: number | bigint): number[] {
  const signed = BigInt.asIntN(64, BigInt(value))
  const groups: number[] = []
  let raw = (signed << 1n) ^ (signed >> 63n)
  for (; raw >= 0x80n; raw >>= 7n) groups.push(Number(raw & 0x7fn) | 0x80)
  return [...groups, Number(raw)]
}

export function varlongSize(value: number | bigint): number {
  let raw = zigzagOf(Number(value))
  if (raw > Number.MAX_SAFE_INTEGER) return largeVarlong(value).length
  let size = 1
  while (raw >= 0x80) {
    raw = Math.floor(raw / 128)
    size++
  }
  return size
}

/** Writes at `position`, returns the position after. */
export function putVarint(bytes: Uint8Array, position: number, value: number): number {
  let raw = ((value << 1) ^ (value >> 31)) >>> 0
  while (raw >= 0x80) {
    bytes[position++] = (raw & 0x7f) | 0x80
    raw >>>= 7
  }
  bytes[position++] = raw
  return position
}

export function putVarlong(bytes: Uint8Array, position: number, value: number | bigint): number {
  let raw = zigzagOf(Number(value))
  if (raw > Number.MAX_SAFE_INTEGER) {
    for (const group of largeVarlong(value)) bytes[position++] = group
    return position
  }
  while (raw >= 0x80) {
    bytes[position++] = (raw % 128) | 0x80
    raw = Math.floor(raw / 128)
  }
  bytes[position++] = raw
  return position
}
