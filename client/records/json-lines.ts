// The lossless form of a record as one line of JSON, which the command line and the console read and write:
//
//   {"milena":1,"topic":"t","partition":0,"offset":7,"timestamp":1798255200000,"key":null,"value":"text",
//    "headers":[{"key":"h","value":"AP8=","value_encoding":"base64"}]}
//
// Bytes that are text are a string; others are base64, and `key_encoding` or `value_encoding` says so. An integer that
// a double cannot hold is a string of digits, so that no JSON tool rounds it. "milena" is the version of the form, and
// tells such a line from a plain value.

import { JsonSource } from '../../broker/service/http/json-source.ts'
import { invalidArgument } from '../errors.ts'
import { type ConsumedRecord, headerOf, type OutgoingRecord, type RecordHeader, textOf } from './record.ts'

const MARK = '{"milena":1,'
const MARK_BYTES = Buffer.from(MARK)
const RECORD_MEMBERS = ['milena', 'topic', 'partition', 'offset', 'timestamp', 'headers']
const PAIR_MEMBERS = ['key', 'key_encoding', 'value', 'value_encoding']
const MAX_INT64 = 2n ** 63n - 1n
/** Valid UTF-8 with these is binary data, such as a big-endian integer. */
const NOT_TEXT = /[^\t\n\r -\uffff]/

/** Whether a line begins as those of `formatRecord` do. */
export function isRecordLine(line: Uint8Array): boolean {
  return line[2] === MARK_BYTES[2] && MARK_BYTES.equals(line.subarray(0, MARK_BYTES.length))
}

/** One line, without its line feed. */
export function formatRecord(record: ConsumedRecord): string {
  const { topic, partition, offset, timestamp, key, value } = record
  const headers = record.headers.map((header) => {
    const name = header.keyBytes ? bytesMember('key', header.keyBytes) : `"key":${JSON.stringify(header.key)}`
    return `{${name},${bytesMember('value', header.value)}}`
  })
  const place = `"topic":${JSON.stringify(topic)},"partition":${partition},"offset":${integerText(offset)}`
  const contents = `${bytesMember('key', key)},${bytesMember('value', value)},"headers":[${headers.join(',')}]`
  return `${MARK}${place},"timestamp":${integerText(timestamp)},${contents}}`
}

const integerText = (integer: bigint): string => (Number.isSafeInteger(Number(integer)) ? `${integer}` : `"${integer}"`)

function bytesMember(name: string, bytes: Uint8Array | null): string {
  if (bytes === null) return `"${name}":null`
  const text = textOf(bytes)
  if (text !== null && !NOT_TEXT.test(text)) return `"${name}":${JSON.stringify(text)}`
  return `"${name}":"${Buffer.from(bytes).toString('base64')}","${name}_encoding":"base64"`
}

/**
 * Reads what `formatRecord` writes, and what people write: only `value` is required, a key or value that is not a
 * string stands for its JSON text as written, and `headers` may be an object. Throws ClientError of the kind `invalid`.
 */
export function parseRecord(line: string): OutgoingRecord {
  let parsed: unknown
  try {
    parsed = JSON.parse(line)
  } catch (error) {
    throw invalidArgument(`not valid JSON: ${(error as Error).message}`)
  }
  if (!isObject(parsed)) throw invalidArgument('a record is a JSON object on one line, such as {"value":"hello"}')
  if (!('value' in parsed)) throw invalidArgument('a record needs the member "value"')
  refuseUnknown(parsed, [...RECORD_MEMBERS, ...PAIR_MEMBERS], 'a record')
  if ((parsed['milena'] ?? 1) !== 1) throw invalidArgument('"milena" names a later version of the record form than 1')
  const source = () => new JsonSource(line)
  return {
    key: bytesOf(parsed, 'key', source),
    value: bytesOf(parsed, 'value', source),
    headers: headersOf(parsed['headers'], () => source().member('headers')!),
    timestamp: timestampOf(parsed['timestamp'], () => source().member('timestamp')!),
    partition: partitionOf(parsed['partition']),
  }
}

type JsonObject = Readonly<Record<string, unknown>>
/** Lazy, because it scans the line again. */
type Source = () => JsonSource

const isObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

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
  const bytes = Buffer.from(String(value), 'base64')
  const unpadded = (text: string) => text.replace(/={1,2}$/, '')
  if (typeof value === 'string' && unpadded(bytes.toString('base64')) === unpadded(value)) return bytes
  throw invalidArgument(`"${name}" is not valid base64`)
}

function utf8Of(text: string): Uint8Array {
  if (!text.isWellFormed()) throw invalidArgument('a string has half of a surrogate pair, which UTF-8 cannot encode')
  return Buffer.from(text)
}

function headersOf(headers: unknown, source: Source): RecordHeader[] {
  if (headers === undefined || headers === null) return []
  if (isObject(headers)) {
    return [...source().members()].map(([key, { text }]) => {
      const value = headers[key]
      return headerOf(utf8Of(key), value === null ? null : utf8Of(typeof value === 'string' ? value : text))
    })
  }
  if (!Array.isArray(headers)) throw invalidArgument('"headers" must be a list, such as [{"key":"a","value":"b"}]')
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
