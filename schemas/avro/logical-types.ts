// The readable forms of Avro's logical types. An unknown or invalid logical type is ignored, as the specification asks.

import { scaledInteger } from '../decimal.ts'
import { type Json, JsonNumber } from '../json.ts'
import type { Place } from '../place.ts'
import { mismatch, numberText, timeOf, timeToText } from '../scalars.ts'
import type { AvroType } from './types.ts'

export interface TimeForm {
  readonly kind: 'int' | 'long'
  readonly example: string
  /** Undefined if the value is out of the form's range. Such a value stays a number. */
  print(value: bigint, place: Place): string | undefined
  parse(text: string, place: Place): bigint | undefined
}

const SECONDS_PER_DAY = 86_400n

const date: TimeForm = {
  kind: 'int',
  example: '2024-05-17',
  print: (days, place) => timeToText(days * SECONDS_PER_DAY, 0, place)?.slice(0, 10),
  parse(text, place) {
    const seconds = timeOf(`${text}T00:00:00Z`, 0, place)
    return seconds === undefined ? undefined : seconds / SECONDS_PER_DAY
  },
}

const timeOfDay = (kind: 'int' | 'long', digits: number): TimeForm => ({
  kind,
  example: '09:30:00.000',
  print: (value, place) => timeToText(value, digits, place)?.split('1970-01-01T')[1],
  parse: (text, place) => timeOf(`1970-01-01T${text}Z`, digits, place),
})

const timestamp = (digits: number, zone: 'Z' | ''): TimeForm => ({
  kind: 'long',
  example: `2024-05-17T09:30:00.000${zone}`,
  print: (value, place) => timeToText(value, digits, place)?.concat(zone),
  parse: (text, place) => timeOf(zone === '' ? `${text}Z` : text, digits, place),
})

const TIME_FORMS = new Map<Json | undefined, TimeForm>([
  ['date', date],
  ['time-millis', timeOfDay('int', 3)],
  ['time-micros', timeOfDay('long', 6)],
  ['timestamp-millis', timestamp(3, 'Z')],
  ['timestamp-micros', timestamp(6, 'Z')],
  ['timestamp-nanos', timestamp(9, 'Z')],
  ['local-timestamp-millis', timestamp(3, '')],
  ['local-timestamp-micros', timestamp(6, '')],
  ['local-timestamp-nanos', timestamp(9, '')],
])

export function timeFormOf(type: AvroType): TimeForm | undefined {
  const form = type.kind === 'union' ? undefined : TIME_FORMS.get(type.attributes.get('logicalType'))
  return form?.kind === type.kind ? form : undefined
}

export interface BytesForm {
  print(bytes: Buffer, place: Place): string
  parse(json: Json, place: Place): Buffer
}

/** PostgreSQL's largest declared precision. Converting a number to decimal takes more than linear time. */
const MAX_PRECISION = 1000
const MAX_DECIMAL_SIZE = 512

export const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i

const uuid: BytesForm = {
  print: (bytes) => bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
  parse(json, place) {
    if (typeof json !== 'string' || !UUID.test(json)) {
      throw mismatch('a UUID', json, place)
    }
    return Buffer.from(json.replaceAll('-', ''), 'hex')
  },
}

const decimal = (precision: number, scale: number, fixedSize: number | undefined): BytesForm => ({
  print(bytes, place) {
    if (bytes.length > MAX_DECIMAL_SIZE) throw place.error(`the decimal has more than ${MAX_DECIMAL_SIZE} bytes`)
    place.spend(5 + bytes.length + scale / 10)
    place.retain(scale / 64) // A single byte can stand for a long row of zeros.
    const unscaled = BigInt.asIntN(bytes.length * 8, BigInt(`0x0${bytes.toString('hex')}`))
    const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0')
    const point = digits.length - scale
    return `${unscaled < 0n ? '-' : ''}${digits.slice(0, point)}${scale > 0 ? '.' : ''}${digits.slice(point)}`
  },
  parse(json, place) {
    const unfit = () => mismatch(`a decimal of at most ${precision} digits, ${scale} after the point`, json, place)
    const unscaled = scaledInteger(numberText(json, place), scale, precision)
    place.spend(5 + precision / 20)
    if (unscaled === undefined) throw unfit()
    const needed = ((unscaled < 0n ? ~unscaled : unscaled).toString(2).length >> 3) + 1
    const size = fixedSize ?? needed
    if (needed > size) throw unfit()
    const hex = BigInt.asUintN(size * 8, unscaled).toString(16)
    return Buffer.from(hex.padStart(size * 2, '0'), 'hex')
  },
})

export function bytesFormOf(type: AvroType): BytesForm | undefined {
  if (type.kind !== 'bytes' && type.kind !== 'fixed') return undefined
  const size = type.kind === 'fixed' ? type.size : undefined
  const name = type.attributes.get('logicalType')
  if (name === 'uuid' && size === 16) return uuid
  if (name !== 'decimal' || (size ?? 0) > MAX_DECIMAL_SIZE) return undefined
  const precision = countOf(type.attributes.get('precision'))
  const scale = countOf(type.attributes.get('scale') ?? new JsonNumber(0))
  return precision > 0 && precision <= MAX_PRECISION && scale <= precision ? decimal(precision, scale, size) : undefined
}

function countOf(json: Json | undefined): number {
  return json instanceof JsonNumber && Number.isInteger(json.value) && json.value >= 0 ? json.value : Number.NaN
}
