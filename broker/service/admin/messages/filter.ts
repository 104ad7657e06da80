// The conditions of a search. They use no regular expressions, so their cost is linear in the size of a record.

import type { LogRecord } from '../../../../protocol/records/log-record.ts'
import { JsonSource } from '../../http/json-source.ts'
import { invalid } from '../invalid.ts'
import { labelsOf, lenientText } from './present.ts'
import type { Filter } from './schemas.ts'

type Content = Pick<LogRecord, 'key' | 'value' | 'headers'>
type Condition = (record: Content) => boolean

/** Each step scans the value again. */
const MAX_PATH_STEPS = 16

/** Throws ApiFailure. */
export function matcherOf(filter: Filter = {}): Condition {
  const { text, key, header_name: name, header_value: value, label, json_path: path, json_value: wanted } = filter
  if (wanted !== undefined && path === undefined) throw invalid('A filter with json_value needs json_path.')
  const conditions: Condition[] = []
  if (key !== undefined) conditions.push(hasKey(key))
  if (name !== undefined || value !== undefined) conditions.push(hasHeader(name, value))
  if (label !== undefined) conditions.push(({ headers }) => labelsOf(headers).includes(label))
  if (text !== undefined) conditions.push(hasText(text.toLowerCase()))
  if (path !== undefined) conditions.push(hasField(stepsOf(path), wanted))
  return (record) => conditions.every((condition) => condition(record))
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
  const isIn = (bytes: Uint8Array | null) => bytes !== null && lenientText(bytes).toLowerCase().includes(lowerCase)
  return ({ key, value, headers }) =>
    isIn(value) ||
    isIn(key) ||
    headers.some((header) => header.key.toLowerCase().includes(lowerCase) || isIn(header.value))
}

/** Compares source text, because JSON.parse would make two large integers equal. */
function hasField(steps: readonly string[], wanted: string | undefined): Condition {
  return ({ value }) => {
    let field = value === null ? undefined : jsonSourceOf(lenientText(value))
    for (const step of steps) field = field?.text.startsWith('[') ? field.items()[Number(step)] : field?.member(step)
    if (field === undefined) return false
    if (wanted === undefined || field.text === wanted) return true
    return field.text.startsWith('"') && JSON.parse(field.text) === wanted
  }
}

function jsonSourceOf(text: string): JsonSource | undefined {
  // Most values that are not JSON are recognized without the cost of an exception.
  if (!/^\s*[[{]/.test(text)) return undefined
  try {
    JSON.parse(text)
    return new JsonSource(text)
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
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
