// The formats that need no schema.

import { invalidArgument } from '../errors.ts'
import { isJson } from '../records/json-scan.ts'
import { textOf } from '../records/record.ts'
import { bufferOf } from '../records/text-writer.ts'
import type { PlainFormat } from './formats.ts'

/** A reason continues a sentence that begins with "the key" or "the value". */
interface Codec {
  /** Returns a reason as `{ error }`, because whole topics can be in the wrong format, and throwing is slow. */
  decode(bytes: Buffer): string | { readonly error: string }
  /** null if the text is not what `expected` describes. */
  encode(text: string): Uint8Array | null
  readonly expected: string
}

const MAX_JSON_DEPTH = 1000
const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i
const DECIMAL = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i

const wrongSize = ({ length }: Buffer, noun: string, size: number) => ({
  error: `has ${length} byte${length === 1 ? '' : 's'}, and ${noun} has ${size}`,
})

function integer(size: 2 | 4 | 8): Codec {
  const limit = 2n ** BigInt(8 * size - 1)
  return {
    expected: `a whole number from ${-limit} to ${limit - 1n}`,
    decode(bytes) {
      if (bytes.length !== size) return wrongSize(bytes, `a ${8 * size}-bit integer`, size)
      return String(size === 8 ? bytes.readBigInt64BE() : bytes.readIntBE(0, size))
    },
    encode(text) {
      const number = /^[+-]?\d{1,19}$/.test(text) ? BigInt(text) : limit
      if (number < -limit || number >= limit) return null
      const bytes = Buffer.alloc(8)
      bytes.writeBigInt64BE(number)
      return bytes.subarray(8 - size)
    },
  }
}

export const uuidOf = (bytes: Uint8Array): string =>
  bufferOf(bytes)
    .toString('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')

/** Valid JSON has line breaks only between its tokens. */
export const onOneLine = (json: string): string => json.replace(/[\r\n][ \t]*/g, '')

const CODECS: Readonly<Record<PlainFormat, Codec>> = {
  text: {
    expected: 'text',
    decode: (bytes) => (bytes.includes(0) ? null : textOf(bytes)) ?? { error: 'is not text in UTF-8' },
    encode: (text) => Buffer.from(text),
  },
  json: {
    expected: 'valid JSON',
    decode(bytes) {
      const text = textOf(bytes)
      return text !== null && isJson(text, MAX_JSON_DEPTH) ? onOneLine(text) : { error: 'is not JSON' }
    },
    encode: (text) => (isJson(text, MAX_JSON_DEPTH) ? Buffer.from(text) : null),
  },
  hex: {
    expected: 'pairs of hex digits',
    decode: (bytes) => bytes.toString('hex'),
    encode(text) {
      const digits = text.replace(/^0x|\s/g, '')
      return digits.length % 2 === 1 || /[^\da-f]/i.test(digits) ? null : Buffer.from(digits, 'hex')
    },
  },
  int16: integer(2),
  int32: integer(4),
  int64: integer(8),
  double: {
    expected: 'a number',
    decode(bytes) {
      if (bytes.length !== 8) return wrongSize(bytes, 'a double', 8)
      return Object.is(bytes.readDoubleBE(), -0) ? '-0' : String(bytes.readDoubleBE())
    },
    encode(text) {
      const isNumber = /^(NaN|-?Infinity)$/.test(text) || (DECIMAL.test(text) && Number.isFinite(Number(text)))
      if (!isNumber) return null
      const bytes = Buffer.alloc(8)
      bytes.writeDoubleBE(Number(text))
      return bytes
    },
  },
  uuid: {
    expected: 'a UUID, such as 123e4567-e89b-12d3-a456-426614174000',
    decode(bytes) {
      // Kafka's UUIDSerializer writes the text.
      if (bytes.length === 36 && UUID.test(bytes.toString('latin1'))) return bytes.toString('latin1')
      return bytes.length === 16 ? uuidOf(bytes) : wrongSize(bytes, 'a UUID', 16)
    },
    encode: (text) => (UUID.test(text) ? Buffer.from(text.replaceAll('-', ''), 'hex') : null),
  },
}

export const decodePlain = (format: PlainFormat, bytes: Uint8Array) => CODECS[format].decode(bufferOf(bytes))

/** `noun` begins the message. Throws ClientError of the kind `invalid`. */
export function encodePlain(format: PlainFormat, text: string, noun: string): Uint8Array {
  const bytes = CODECS[format].encode(format === 'text' || format === 'json' ? text : text.trim())
  if (bytes === null) throw invalidArgument(`${noun} is not ${CODECS[format].expected}`)
  return bytes
}
