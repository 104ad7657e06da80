// The primitive values of Avro's binary encoding, for the decoder and the validator.

import type { Place } from '../place.ts'
import { textToJson } from '../scalars.ts'

export class Reader {
  protected readonly bytes: Buffer
  #position = 0

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }

  get sizeLeft(): number {
    return this.bytes.length - this.#position
  }

  end(place: Place): void {
    if (this.sizeLeft > 0) throw place.error(`${this.sizeLeft} bytes are left after the value`)
  }

  boolean(place: Place): boolean {
    const byte = this.bytes[this.skip(1, place)]!
    if (byte > 1) throw place.error(`the byte ${byte} is not a boolean`)
    return byte === 1
  }

  index(count: number, what: string, place: Place): number {
    const index = this.int(place)
    if (index < 0 || index >= count) throw place.error(`there is no ${what} with the index ${index}`)
    return index
  }

  string(place: Place): string {
    return textToJson(this.take(this.int(place), place), place)
  }

  int(place: Place): number {
    const value = this.long(place)
    if (typeof value !== 'number' || value !== (value | 0)) throw place.error(`${value} is too large for an int`)
    return value
  }

  /** A zigzag varint. Up to seven bytes fit a number exactly. */
  long(place: Place): number | bigint {
    let low = 0
    for (let scale = 1; scale < 2 ** 49; scale *= 128) {
      const byte = this.bytes[this.skip(1, place)]!
      low += (byte & 127) * scale
      if (byte < 128) return low % 2 === 0 ? low / 2 : -(low + 1) / 2
    }
    let value = BigInt(low)
    for (let shift = 49n; shift < 64n; shift += 7n) {
      const byte = this.bytes[this.skip(1, place)]!
      value |= BigInt(byte & 127) << shift
      if (byte < 128 && value >> 64n === 0n) return (value >> 1n) ^ -(value & 1n)
    }
    throw place.error('a number has more than 64 bits')
  }

  take(size: number, place: Place): Buffer {
    if (size < 0) throw place.error(`the length ${size} is negative`)
    place.spend(2)
    return this.bytes.subarray(this.skip(size, place), this.#position)
  }

  /** Returns the position of the skipped bytes. */
  skip(size: number, place: Place): number {
    if (size > this.sizeLeft) throw place.error('the record ends too early')
    this.#position += size
    return this.#position - size
  }
}
