// JSON responses, which may contain fragments that are JSON text already.

import { TextWriter } from '../../client/records/text-writer.ts'
import type { HttpResponse } from '../../host/http.ts'

const JSON_HEADERS = {
  'Content-Type': 'application/json',
  'Cache-Control': 'no-store',
  'X-Content-Type-Options': 'nosniff',
}

/** Goes into a response unchanged. Its creator guarantees that the text is one valid JSON value. */
export class RawJson {
  /** Bytes are UTF-8. */
  readonly text: string | Uint8Array

  constructor(text: string | Uint8Array) {
    this.text = text
  }
}

/** `value` consists of plain objects, arrays, primitives, bigints and RawJson. Undefined members are left out. */
export function jsonResponse(status: number, value: unknown, headers?: HttpResponse['headers']): HttpResponse {
  return {
    status,
    headers: headers === undefined ? JSON_HEADERS : { ...JSON_HEADERS, ...headers },
    body: [jsonBytes(value)],
  }
}

export const NO_CONTENT: HttpResponse = { status: 204, headers: {}, body: [] }

/** Encodes a part of a response now, so that it takes no heap and retains no batch while other parts are read. */
export const encodedJson = (value: unknown): RawJson => new RawJson(jsonBytes(value))

export function jsonBytes(value: unknown): Uint8Array {
  const writer = new TextWriter()
  writeJson(writer, value)
  return writer.finish()
}

function writeJson(writer: TextWriter, value: unknown): void {
  if (typeof value === 'string') writer.write(quoted(value))
  else if (typeof value === 'bigint' || Number.isFinite(value)) writer.write(String(value))
  else if (typeof value !== 'object' || value === null) writer.write(JSON.stringify(value) ?? 'null')
  else if (value instanceof RawJson) writer.write(value.text)
  else if (Array.isArray(value)) {
    writer.write('[')
    for (let index = 0; index < value.length; index++) {
      if (index > 0) writer.write(',')
      writeJson(writer, value[index])
    }
    writer.write(']')
  } else {
    let isEmpty = true
    for (const name in value) {
      const member: unknown = value[name as keyof typeof value]
      if (member === undefined) continue
      writer.write(prefixesOf(name)[isEmpty ? 0 : 1])
      writeJson(writer, member)
      isEmpty = false
    }
    writer.write(isEmpty ? '{}' : '}')
  }
}

/** Users choose some names, such as those of attributes, so the cache bounds their number and their length. */
const MAX_CACHED_NAMES = 4096
const MAX_CACHED_NAME_LENGTH = 64
const prefixes = new Map<string, readonly [first: string, later: string]>()

/** What precedes the value of a member. A response repeats the same few names for each of its messages. */
function prefixesOf(name: string): readonly [first: string, later: string] {
  let found = prefixes.get(name)
  if (found !== undefined) return found
  found = [`{${quoted(name)}:`, `,${quoted(name)}:`]
  if (prefixes.size >= MAX_CACHED_NAMES) prefixes.clear()
  if (name.length <= MAX_CACHED_NAME_LENGTH) prefixes.set(name, found)
  return found
}

/** Names and ids need no escapes, and a call of JSON.stringify costs several times as much as this test. */
const quoted = (text: string): string => (/^[\w-]*$/.test(text) ? `"${text}"` : JSON.stringify(text))
