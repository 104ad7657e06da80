// A record as `kcat -J` prints it. Headers are a flat list of names and values:
//
//   {"topic":"t","partition":0,"offset":7,"tstype":"create","ts":1798255200000,"broker":1,
//    "headers":["a","b"],"key":"k","payload":"text"}
//
// kcat escapes only quotes, backslashes and control characters, so the line of a binary record is not UTF-8. Read as
// ISO-8859-1, each character of such a line is one byte of the record.

import { isUtf8 } from 'node:buffer'
import { invalidArgument } from '../../client/errors.ts'
import { isJson } from '../../client/records/json-scan.ts'
import { JsonSource } from '../../client/records/json-source.ts'
import { headerOf, type OutgoingRecord, type RecordHeader } from '../../client/records/record.ts'

const IGNORED = ['topic', 'offset', 'tstype', 'broker', 'key_schema_id', 'value_schema_id']
const MEMBERS = [...IGNORED, 'partition', 'ts', 'headers', 'key', 'payload']
const MAX_DEPTH = 1000
const MAX_INT64 = 2n ** 63n - 1n

/** null unless the line is an object with `payload` instead of `value`. Throws ClientError of the kind `invalid`. */
export function kcatRecord(line: Buffer): OutgoingRecord | null {
  if (!line.includes('"payload"')) return null
  const encoding = isUtf8(line) ? 'utf8' : 'latin1'
  const text = line.toString(encoding)
  if (!isJson(text, MAX_DEPTH)) return null
  const members = new JsonSource(text).members()
  if (!members.has('payload') || members.has('value')) return null
  // This refuses `payload_error` too, with which kcat prints null for what it could not decode.
  const unknown = [...members.keys()].find((name) => !MEMBERS.includes(name))
  if (unknown !== undefined)
    throw invalidArgument(`a record of kcat has no member ${JSON.stringify(unknown.slice(0, 40))}`)

  const bytesOf = (source: JsonSource | undefined): Buffer | null => {
    if (source === undefined || source.text === 'null') return null
    const string: string = source.text.startsWith('"') ? JSON.parse(source.text) : source.text
    const bytes = Buffer.from(string, encoding)
    if (bytes.toString(encoding) !== string) throw invalidArgument('a string has an escape that kcat does not write')
    return bytes
  }
  const partition = integerOf(members, 'partition')
  return {
    key: bytesOf(members.get('key')),
    value: bytesOf(members.get('payload')),
    headers: headersOf(members.get('headers'), bytesOf),
    timestamp: integerOf(members, 'ts'),
    partition: partition === undefined || partition < 0n ? undefined : Number(partition),
  }
}

function integerOf(members: ReadonlyMap<string, JsonSource>, name: string): bigint | undefined {
  const text = members.get(name)?.text ?? 'null'
  if (text === 'null') return undefined
  if (/^(-1|\d{1,19})$/.test(text) && BigInt(text) <= MAX_INT64) return BigInt(text)
  throw invalidArgument(`"${name}" must be a whole number from -1`)
}

function headersOf(list: JsonSource | undefined, bytesOf: (source: JsonSource) => Buffer | null): RecordHeader[] {
  if (list === undefined) return []
  const items = list.items().map(bytesOf)
  const headers: RecordHeader[] = []
  for (let index = 0; index + 1 < items.length; index += 2) {
    const name = items[index]
    if (name) headers.push(headerOf(name, items[index + 1] ?? null))
  }
  if (list.isArray && headers.length * 2 === items.length) return headers
  throw invalidArgument('kcat\'s "headers" are a list of names and values, such as ["a","b"]')
}
