// The format strings of `milena consume --format`. The fields are kcat's, with rpk's %v and %d.

import { InvalidArgumentError } from 'commander'
import { type DecodedRecord, readableOf } from '../../client/payloads/decoder.ts'
import { looksBinary, type Part } from '../../client/payloads/formats.ts'
import { type ConsumedRecord, textOf } from '../../client/records/record.ts'
import { encodeHeaders, forEachHeader } from '../../protocol/records/headers.ts'
import { escapeControls } from '../output/escape.ts'

type Field = (record: DecodedRecord) => Uint8Array | string | number | bigint | null
export type Format = readonly (Uint8Array | Field)[]

const [COMMA, EQUALS, NULL] = [Buffer.from(','), Buffer.from('='), Buffer.from('NULL')]

/** Once records are decoded, the output is text, so what stays binary is written in hex. */
const content =
  (part: Part): Field =>
  ({ decoded, [part]: bytes }) =>
    decoded === undefined || bytes === null ? bytes : (readableOf(decoded[part])?.text ?? textOrHex(bytes))

function textOrHex(bytes: Uint8Array): string {
  const text = textOf(bytes)
  return text === null || looksBinary(text) ? `0x${Buffer.from(bytes).toString('hex')}` : text
}

const FIELDS: Readonly<Record<string, Field>> = {
  s: content('value'),
  v: content('value'),
  k: content('key'),
  S: ({ value }) => value?.length ?? -1,
  K: ({ key }) => key?.length ?? -1,
  t: ({ topic }) => topic,
  p: ({ partition }) => partition,
  o: ({ offset }) => offset,
  T: ({ timestamp }) => timestamp,
  d: ({ timestamp }) => (timestamp < 0n ? null : (new Date(Number(timestamp)).toJSON() ?? timestamp)),
  h: headersField,
  '%': () => '%',
}

/** All headers, also those beyond the record's list. */
function headersField({ headers, encodedHeaders }: ConsumedRecord): Uint8Array {
  const encoded = encodedHeaders ?? encodeHeaders(headers)
  // A header without a value grows the most, from two bytes to six.
  const field = Buffer.allocUnsafe(3 * encoded.length)
  let size = 0
  const put = (bytes: Uint8Array) => {
    field.set(bytes, size)
    size += bytes.length
  }
  forEachHeader(encoded, (name, value) => {
    if (size > 0) put(COMMA)
    put(name)
    put(EQUALS)
    put(value ?? NULL)
  })
  return field.subarray(0, size)
}

export const FORMAT_HELP =
  '%s value, %k key, %h headers, %t topic, %p partition, %o offset, %T timestamp, %d date, %S and %K sizes, \\n, \\t'

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', 0: '\0', '\\': '\\' }

/** Replaces \n, \r, \t, \0, \\ and \xNN. */
export function unescaped(text: string): Buffer {
  const pieces = text.split(/(\\x[\da-fA-F]{2}|\\[nrt0\\])/).map((piece, index) => {
    if (index % 2 === 0) return Buffer.from(piece)
    return piece[1] === 'x' ? Buffer.from(piece.slice(2), 'hex') : Buffer.from(ESCAPES[piece[1]!]!)
  })
  return Buffer.concat(pieces)
}

export function parseFormat(text: string): Format {
  if (!text.includes('%')) throw new InvalidArgumentError(`It has no field. Use ${FORMAT_HELP}; for JSON use --json.`)
  return text.split(/(%.?)/s).map((piece, index) => {
    const part = index % 2 === 0 ? unescaped(piece) : FIELDS[piece.slice(1)]
    if (part === undefined) throw new InvalidArgumentError(`${piece} is not a field. Use ${FORMAT_HELP}.`)
    return part
  })
}

export const hasKey = (format: Format): boolean => format.includes(FIELDS['k']!)

/** Fields that are not decoded keep their bytes, except on a terminal. */
export function applyFormat(format: Format, records: readonly DecodedRecord[], isTerminal: boolean): Uint8Array {
  const bytesOf = (field: ReturnType<Field>): Uint8Array => {
    if (field instanceof Uint8Array && !isTerminal) return field
    const text = field instanceof Uint8Array ? textOrHex(field) : String(field ?? '')
    return Buffer.from(isTerminal ? escapeControls(text) : text)
  }
  return Buffer.concat(
    records.flatMap((record) => format.map((part) => (typeof part === 'function' ? bytesOf(part(record)) : part))),
  )
}
