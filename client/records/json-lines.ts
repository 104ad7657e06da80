// The lossless form of a record as one line of JSON, which the command line and the console read and write:
//
//   {"milena":1,"topic":"t","partition":0,"offset":7,"timestamp":1798255200000,"key":null,"value":"text",
//    "headers":[{"key":"h","value":"AP8=","value_encoding":"base64"}]}
//
// Bytes that are text are a string; others are base64, and `key_encoding` or `value_encoding` says so. An integer that
// a double cannot hold is a string of digits, so that no JSON tool rounds it. "milena" is the version of the form, and
// tells such a line from a plain value.
//
// A record that was decoded keeps these members, and gains `value_decoded` and `value_schema_id`, or `value_error`, and
// the same for its key. They are ignored in input.

import { isUtf8 } from 'node:buffer'
import { isObject } from '../../protocol/json.ts'
import { forEachHeader } from '../../protocol/records/headers.ts'
import { invalidArgument } from '../errors.ts'
import type { Decoded, DecodedRecord } from '../payloads/decoder.ts'
import { BadJson, type JsonLimits, type ParsedJson, parseJson, type Shape } from './json-parse.ts'
import type { JsonSource } from './json-source.ts'
import { headerOf, type OutgoingRecord, type RecordHeader } from './record.ts'
import { hasControlCharacters, type TextSink, TextWriter, writeJsonString } from './text-writer.ts'

const MARK = '{"milena":1,'
const MARK_BYTES = Buffer.from(MARK)
const DECODED_MEMBERS = ['key', 'value'].flatMap((part) => [`${part}_decoded`, `${part}_schema_id`, `${part}_error`])
const RECORD_MEMBERS = ['milena', 'topic', 'partition', 'offset', 'timestamp', 'headers', ...DECODED_MEMBERS]
const PAIR_MEMBERS = ['key', 'key_encoding', 'value', 'value_encoding']
const MAX_INT64 = 2n ** 63n - 1n

export interface LineLimits {
  readonly maxDepth: number
  readonly maxHeaders: number
}

/** For a user's own files. They exceed what a batch of 1 MiB can hold. */
const FILE_LIMITS: LineLimits = { maxDepth: 1_000_000, maxHeaders: 1_000_000 }

/** Keys and values are not described, because they are taken as they were written. */
const undescribed = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, {}]))
const MEMBER_SHAPES = undescribed([...RECORD_MEMBERS, ...PAIR_MEMBERS])
const HEADER_SHAPE: Shape = { properties: undescribed(PAIR_MEMBERS) }

/** Whether a line begins as those of `formatRecord` do. */
export function isRecordLine(line: Uint8Array): boolean {
  return line[2] === MARK_BYTES[2] && MARK_BYTES.equals(line.subarray(0, MARK_BYTES.length))
}

/** One line, without its line feed. */
export function formatRecord(record: DecodedRecord): string {
  let line = ''
  const write = (text: string) => {
    line += text
  }
  writeRecord({ write }, record, Infinity)
  return line
}

/**
 * A line for each record, with its line feed. Unlike a string, the result can be as large as any record needs. A key or
 * value of more than `maxTextSize` bytes is base64.
 */
export function encodeRecords(records: readonly DecodedRecord[], maxTextSize = Infinity): Uint8Array {
  const writer = new TextWriter()
  for (const record of records) {
    writeRecord(writer, record, maxTextSize)
    writer.write('\n')
  }
  return writer.finish()
}

function writeRecord(sink: TextSink, record: DecodedRecord, maxTextSize: number): void {
  const isText = (bytes: Uint8Array) => bytes.length <= maxTextSize && isUtf8(bytes) && !hasControlCharacters(bytes)
  const { topic, partition, offset, timestamp, headers, encodedHeaders } = record
  const place = `"topic":${JSON.stringify(topic)},"partition":${partition},"offset":${integerText(offset)}`
  sink.write(`${MARK}${place},"timestamp":${integerText(timestamp)},`)
  writeMember(sink, 'key', record.key, isText)
  sink.write(',')
  writeMember(sink, 'value', record.value, isText)
  sink.write(',"headers":[')
  let opening = '{'
  const writeHeader = (key: Uint8Array | string, value: Uint8Array | null) => {
    sink.write(opening)
    if (typeof key === 'string') sink.write(`"key":${JSON.stringify(key)}`)
    else writeMember(sink, 'key', key, isUtf8)
    sink.write(',')
    writeMember(sink, 'value', value, isText)
    sink.write('}')
    opening = ',{'
  }
  if (encodedHeaders) forEachHeader(encodedHeaders, writeHeader)
  else for (const { key, keyBytes, value } of headers) writeHeader(keyBytes ?? key, value)
  sink.write(']')
  if (record.decoded?.key) sink.write(decodedMembers('key', record.decoded.key))
  if (record.decoded?.value) sink.write(decodedMembers('value', record.decoded.value))
  sink.write('}')
}

function decodedMembers(name: string, decoded: Decoded): string {
  if ('error' in decoded) return `,"${name}_error":${JSON.stringify(decoded.error)}`
  const { format, text, schema } = decoded
  const isNumber =
    format === 'double' ? Number.isFinite(+text) : format.startsWith('int') && Number.isSafeInteger(+text)
  const json = isNumber || format === 'json' || format === 'schema' ? text : JSON.stringify(text)
  return `,"${name}_decoded":${json}${schema ? `,"${name}_schema_id":${schema.id}` : ''}`
}

const integerText = (integer: bigint): string => (Number.isSafeInteger(Number(integer)) ? `${integer}` : `"${integer}"`)

function writeMember(sink: TextSink, name: string, bytes: Uint8Array | null, isText: (bytes: Uint8Array) => boolean) {
  sink.write(`"${name}":`)
  if (bytes === null) return sink.write('null')
  const encoding = isText(bytes) ? 'utf8' : 'base64'
  writeJsonString(sink, bytes, encoding)
  if (encoding === 'base64') sink.write(`,"${name}_encoding":"base64"`)
}

/**
 * Reads what `formatRecord` writes, and what people write: only `value` is required, a key or value that is not a
 * string stands for its JSON text as written, and `headers` may be an object. Throws ClientError of the kind `invalid`.
 */
export function parseRecord(line: string, { maxDepth, maxHeaders }: LineLimits = FILE_LIMITS): OutgoingRecord {
  const shape: Shape = { properties: { ...MEMBER_SHAPES, headers: { items: HEADER_SHAPE, maxItems: maxHeaders } } }
  // A header is an object and its members. One header more than the limit is built, and the record's own members.
  const limits: JsonLimits = { maxDepth, maxValues: (maxHeaders + 10) * (1 + PAIR_MEMBERS.length) }
  let json: ParsedJson
  try {
    json = parseJson(line, shape, limits)
  } catch (error) {
    throw error instanceof BadJson ? invalidArgument(error.message) : error
  }
  const { value: parsed } = json
  if (!isObject(parsed)) throw invalidArgument('a record is a JSON object on one line, such as {"value":"hello"}')
  if (!('value' in parsed)) throw invalidArgument('a record needs the member "value"')
  refuseUnknown(parsed, [...RECORD_MEMBERS, ...PAIR_MEMBERS], 'a record')
  const form = parsed['milena'] ?? 1
  if (form !== 1) {
    const isLater = typeof form === 'number' && form > 1
    throw invalidArgument(
      `"milena" ${isLater ? 'names a later version of the record form than' : 'must be the number'} 1`,
    )
  }
  const source = () => json.source
  return {
    key: bytesOf(parsed, 'key', source),
    value: bytesOf(parsed, 'value', source),
    headers: headersOf(parsed['headers'], maxHeaders, () => source().member('headers')!),
    timestamp: timestampOf(parsed['timestamp'], () => source().member('timestamp')!),
    partition: partitionOf(parsed['partition']),
  }
}

type JsonObject = Readonly<Record<string, unknown>>
/** Lazy, because it scans the line again. */
type Source = () => JsonSource

/** A misspelt member would otherwise be dropped in silence. */
function refuseUnknown(object: JsonObject, known: readonly string[], what: string): void {
  const unknown = Object.keys(object).find((name) => !known.includes(name))
  if (unknown !== undefined) throw invalidArgument(`${what} has no member ${JSON.stringify(unknown.slice(0, 40))}`)
}

function bytesOf(object: JsonObject, name: 'key' | 'value', source: Source): Uint8Array | null {
  const value = object[name] ?? null
  const encoding = object[`${name}_encoding`] ?? 'utf8'
  if (encoding !== 'utf8' && encoding !== 'base64') throw invalidArgument(`"${name}_encoding" must be base64 or utf8`)
  if (value === null) return null
  if (encoding === 'utf8') return utf8Of(typeof value === 'string' ? value : source().member(name)!.text)
  // Node's decoder skips what is not base64.
  const bytes = Buffer.from(typeof value === 'string' ? value : '', 'base64')
  const unpadded = (text: string) => text.replace(/={1,2}$/, '')
  if (typeof value === 'string' && unpadded(bytes.toString('base64')) === unpadded(value)) return bytes
  throw invalidArgument(`"${name}" is not valid base64`)
}

function utf8Of(text: string): Uint8Array {
  if (!text.isWellFormed()) throw invalidArgument('a string has half of a surrogate pair, which UTF-8 cannot encode')
  return Buffer.from(text)
}

function headersOf(headers: unknown, maxCount: number, source: Source): RecordHeader[] {
  if (headers === undefined || headers === null) return []
  const tooMany = () => invalidArgument(`a record has at most ${maxCount} headers`)
  if (isObject(headers)) {
    const members: [string, JsonSource][] = []
    for (const member of source().eachMember()) if (members.push(member) > maxCount) throw tooMany()
    return Array.from(new Map(members), ([key, { text }]) =>
      headerOf(utf8Of(key), text === 'null' ? null : utf8Of(text.startsWith('"') ? JSON.parse(text) : text)),
    )
  }
  if (!Array.isArray(headers)) throw invalidArgument('"headers" must be a list, such as [{"key":"a","value":"b"}]')
  if (headers.length > maxCount) throw tooMany()
  let items: JsonSource[] | undefined
  return headers.map((header: unknown, index) => {
    if (!isObject(header) || typeof header['key'] !== 'string') throw invalidArgument('a header needs a "key" string')
    refuseUnknown(header, PAIR_MEMBERS, 'a header')
    const item = () => {
      items ??= source().items()
      return items[index]!
    }
    return headerOf(bytesOf(header, 'key', item)!, bytesOf(header, 'value', item))
  })
}

function timestampOf(value: unknown, source: Source): bigint | undefined {
  if (value === undefined || value === null) return undefined
  const text = typeof value === 'string' || Number.isSafeInteger(value) ? String(value) : source().text
  if (/^(-1|\d{1,19})$/.test(text) && BigInt(text) <= MAX_INT64) return BigInt(text)
  throw invalidArgument('"timestamp" must be whole milliseconds since the Unix epoch, or -1')
}

function partitionOf(value: unknown): number | undefined {
  if (value === undefined || value === null) return undefined
  if (typeof value === 'number' && Number.isInteger(value) && value >= 0) return value
  throw invalidArgument('"partition" must be a whole number from 0')
}
