// The conditions of a search. They use no regular expressions, so their cost is linear in the size of a record. A key
// or a value that was decoded is compared in its decoded form.

import { type DecodedRecord, readableOf } from '../../client/payloads/decoder.ts'
import { isJson } from '../../client/records/json-scan.ts'
import { JsonSource } from '../../client/records/json-source.ts'
import { bufferOf } from '../../client/records/text-writer.ts'
import type { LogRecord } from '../../protocol/records/log-record.ts'
import { LABEL_HEADER } from '../../protocol/records/queue-headers.ts'
import { invalid } from '../errors.ts'
import type { Filter } from './request.ts'

type Content = Pick<LogRecord, 'key' | 'value' | 'headers'>
type Condition = (record: Content) => boolean

/** Each step scans the value again. */
const MAX_PATH_STEPS = 16
/** A larger or deeper value has no fields for a filter. */
const MAX_JSON_SIZE = 4 * 1024 * 1024
const MAX_JSON_DEPTH = 1000
/** Text is searched a piece at a time. Pieces overlap by more than the UTF-8 bytes of the longest term. */
const PIECE_SIZE = 256 * 1024
const PIECE_OVERLAP = 16 * 1024

/** Throws CommonError. */
export function matcherOf(filter: Filter = {}): (record: DecodedRecord) => boolean {
  const { text, key, header_name: name, header_value: value, label, json_path: path, json_value: wanted } = filter
  if (wanted !== undefined && path === undefined) throw invalid('A filter with json_value needs json_path.')
  const conditions: Condition[] = []
  if (key !== undefined) conditions.push(hasKey(key))
  if (name !== undefined || value !== undefined) conditions.push(hasHeader(name, value))
  if (label !== undefined) conditions.push(hasHeader(LABEL_HEADER, label))
  if (text !== undefined) conditions.push(hasText(text.toLowerCase()))
  if (path !== undefined) conditions.push(hasField(stepsOf(path), wanted))
  if (conditions.length === 0) return () => true
  return (record) => {
    const content = record.decoded === undefined ? record : decodedContent(record)
    return conditions.every((condition) => condition(content))
  }
}

/** A key that its schema makes a string is compared without its quotes. */
function decodedContent({ key, value, headers, decoded }: DecodedRecord): Content {
  const [ownKey, ownValue] = [readableOf(decoded?.key), readableOf(decoded?.value)]
  const isString = ownKey?.format === 'schema' && ownKey.text.startsWith('"')
  return {
    key: ownKey ? Buffer.from(isString ? JSON.parse(ownKey.text) : ownKey.text) : key,
    value: ownValue ? Buffer.from(ownValue.text) : value,
    headers,
  }
}

function hasKey(text: string): Condition {
  const wanted = Buffer.from(text)
  return ({ key }) => key !== null && wanted.equals(key)
}

function hasHeader(name: string | undefined, text: string | undefined): Condition {
  const wanted = text === undefined ? null : Buffer.from(text)
  const isWanted = (value: Uint8Array | null) => wanted === null || (value !== null && wanted.equals(value))
  return ({ headers }) => headers.some(({ key, value }) => (name === undefined || key === name) && isWanted(value))
}

function hasText(lowerCase: string): Condition {
  const isIn = (bytes: Uint8Array | null): boolean => {
    if (bytes === null) return false
    const buffer = bufferOf(bytes)
    for (let start = 0; start === 0 || start < buffer.length; start += PIECE_SIZE) {
      const piece = buffer.toString('utf8', start, start + PIECE_SIZE + PIECE_OVERLAP)
      if (piece.toLowerCase().includes(lowerCase)) return true
    }
    return false
  }
  return ({ key, value, headers }) =>
    isIn(value) ||
    isIn(key) ||
    headers.some((header) => header.key.toLowerCase().includes(lowerCase) || isIn(header.value))
}

/** Compares source text, because JSON.parse would make two large integers equal. */
function hasField(steps: readonly string[], wanted: string | undefined): Condition {
  return ({ value }) => {
    let field = jsonSourceOf(value)
    for (const step of steps) field = field?.isArray ? itemOf(field, Number(step)) : field?.member(step)
    if (field === undefined) return false
    if (wanted === undefined || field.text === wanted) return true
    return field.text.startsWith('"') && JSON.parse(field.text) === wanted
  }
}

function jsonSourceOf(value: Uint8Array | null): JsonSource | undefined {
  if (value === null || value.length > MAX_JSON_SIZE) return undefined
  const text = bufferOf(value).toString()
  return isJson(text, MAX_JSON_DEPTH) ? new JsonSource(text) : undefined
}

function itemOf(array: JsonSource, index: number): JsonSource | undefined {
  let left = index
  for (const item of array.eachItem()) if (left-- === 0) return item
  return undefined
}

/** Takes `a.b[0]` and `a.b.0`, also after `$`, and `["a.b"]` for a name with a dot or a bracket. */
function stepsOf(path: string): string[] {
  const rest = path.replace(/^\$(?=[.[])/, '')
  const matches = [...rest.matchAll(/\[(\d+)\]|\["([^"]*)"\]|(?:^|\.)([^.[\]]+)/gy)]
  const isWhole = matches.reduce((length, [text]) => length + text.length, 0) === rest.length
  if (!isWhole || matches.length === 0 || matches.length > MAX_PATH_STEPS) {
    throw invalid(`A JSON path has 1 to ${MAX_PATH_STEPS} steps, as in order.items[0].id or ["a.b"].c.`)
  }
  return matches.map(([, index, quoted, name]) => index ?? quoted ?? name!)
}
