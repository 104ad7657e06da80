// Accepts only records that Avro's libraries for Java and Python, and fastavro, can read: with their conversions of
// logical types, and also with a reader's schema that skips fields. The decoder is more lenient, to show what it can.

import type { Json } from '../json.ts'
import type { Place } from '../place.ts'
import { bufferOf } from '../scalars.ts'
import { bytesFormOf, timeFormOf, UUID } from './logical-types.ts'
import { Reader } from './reader.ts'
import { type AvroType, follow, type TypeOrLink } from './types.ts'

const MAX_INT_SIZE = 5

const MS_PER_DAY = 86_400_000n
/** 0001-01-01 and 10000-01-01, in days since 1970. Python has no dates beyond them. */
const [FIRST_DAY, END_DAY] = [-719_162n, 2_932_897n]
/** Of a Python timedelta, for which fastavro takes a month as 30 days. */
const MAX_DURATION_DAYS = 999_999_999

const years = (unitsPerDay: bigint) =>
  ({ first: FIRST_DAY * unitsPerDay, end: END_DAY * unitsPerDay, what: 'the years 1 to 9999' }) as const
const day = (unitsPerDay: bigint) => ({ first: 0n, end: unitsPerDay, what: 'a day' }) as const

/** Every long is a valid count of nanoseconds. */
const TIME_RANGES = new Map<Json | undefined, { first: bigint; end: bigint; what: string }>([
  ['date', years(1n)],
  ['time-millis', day(MS_PER_DAY)],
  ['time-micros', day(MS_PER_DAY * 1000n)],
  ['timestamp-millis', years(MS_PER_DAY)],
  ['timestamp-micros', years(MS_PER_DAY * 1000n)],
  ['local-timestamp-millis', years(MS_PER_DAY)],
  ['local-timestamp-micros', years(MS_PER_DAY * 1000n)],
])

export function validateAvro(type: AvroType, body: Uint8Array, root: Place): void {
  // Confluent's serializers write a record that is nothing but bytes without its length.
  if (type.kind === 'bytes' && bytesFormOf(type) === undefined) return
  const validator = new Validator(bufferOf(body))
  validator.value(type, root)
  validator.end(root)
}

class Validator extends Reader {
  /** fastavro reads 200 levels too, but counts each union and each use of a name as one. */
  value(declared: TypeOrLink, outer: Place): void {
    const type = follow(declared)
    const place = declared.kind === 'link' ? outer.at() : outer
    switch (type.kind) {
      case 'null':
        return
      case 'boolean':
        this.boolean(place)
        return
      case 'int':
      case 'long': {
        const value = type.kind === 'int' ? this.int(place) : this.long(place)
        const range = timeFormOf(type) && TIME_RANGES.get(type.attributes.get('logicalType'))
        if (range && (value < range.first || value >= range.end)) throw place.error(`${value} is outside ${range.what}`)
        return
      }
      case 'float':
      case 'double':
        this.skip(type.kind === 'float' ? 4 : 8, place)
        return
      case 'string': {
        const text = this.string(place)
        if (type.attributes.get('logicalType') === 'uuid' && !UUID.test(text)) throw place.error('the text is no UUID')
        return
      }
      case 'bytes':
      case 'fixed': {
        const bytes = this.take(type.kind === 'fixed' ? type.size : this.int(place), place)
        checkBytes(type.kind, type.attributes.get('logicalType'), bytes, place)
        return
      }
      case 'enum':
        this.index(type.symbols.length, 'symbol', place)
        return
      case 'union':
        this.value(type.branches[this.index(type.branches.length, 'branch', place)]!, place.at())
        return
      case 'array':
        this.#blocks(place, (index) => this.value(type.element, place.at(index)))
        return
      case 'map':
        this.#blocks(place, () => this.value(type.element, place.at(this.string(place))))
        return
      case 'record':
        for (const { name, type: fieldType } of type.fields.values()) this.value(fieldType, place.at(name))
    }
  }

  /** Java's library reads no sixth byte, even if that adds nothing to the value. */
  override int(place: Place): number {
    const { sizeLeft } = this
    const value = super.int(place)
    if (sizeLeft - this.sizeLeft > MAX_INT_SIZE) throw place.error(`an int has more than ${MAX_INT_SIZE} bytes`)
    return value
  }

  /** A negative count is followed by the block's size in bytes, by which a reader skips the block. */
  #blocks(place: Place, checkItem: (index: number) => void): void {
    for (let index = 0, count = this.int(place); count !== 0; count = this.int(place)) {
      const size = count < 0 ? this.int(place) : null
      const { sizeLeft } = this
      for (let left = Math.abs(count); left > 0; left--) {
        place.retain(1) // An item may take no bytes, and readers hold it in memory all the same.
        checkItem(index++)
      }
      const taken = sizeLeft - this.sizeLeft
      if (size !== null && size !== taken) throw place.error(`a block of ${taken} bytes gives its size as ${size}`)
    }
  }
}

function checkBytes(kind: 'bytes' | 'fixed', logicalType: Json | undefined, bytes: Buffer, place: Place): void {
  if (logicalType === 'decimal' && kind === 'bytes' && bytes.length === 0) throw place.error('the decimal has no bytes')
  if (logicalType === 'big-decimal' && kind === 'bytes') {
    const inner = new Validator(bytes)
    checkBytes(kind, 'decimal', inner.take(inner.int(place), place), place)
    inner.int(place) // The scale.
    inner.end(place)
  }
  if (logicalType === 'duration' && kind === 'fixed' && bytes.length === 12) {
    const days = bytes.readUInt32LE(0) * 30 + bytes.readUInt32LE(4) + bytes.readUInt32LE(8) / Number(MS_PER_DAY)
    if (Math.floor(days) > MAX_DURATION_DAYS) throw place.error(`the duration exceeds ${MAX_DURATION_DAYS} days`)
  }
}
