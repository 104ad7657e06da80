// What `--json` prints.

import { JsonSource } from '../../client/records/json-source.ts'
import { escapeControlsInLines } from './escape.ts'

const { rawJSON, isRawJSON } = JSON as JSON & { rawJSON(text: string): unknown; isRawJSON(value: unknown): boolean }

/** JSON.stringify never escapes a slash, so this text occurs in its output only where it was put. */
const PLACE_OF_SOURCE = '"\\/"'

/** A bigint becomes a number with all its digits, a Map an object, a Set an array, and a JsonSource its text. */
export function toJson(data: unknown, indent = 0): string {
  const sources: JsonSource[] = []
  const replace = (_key: string, value: unknown): unknown => {
    if (typeof value === 'bigint') return rawJSON(String(value))
    if (value instanceof Map) return Object.fromEntries(value)
    if (!(value instanceof JsonSource)) return value instanceof Set ? [...value] : value
    sources.push(value)
    return rawJSON(PLACE_OF_SOURCE)
  }
  const pieces = JSON.stringify(data ?? null, replace, indent).split(PLACE_OF_SOURCE)
  return escapeControlsInLines(pieces.map((piece, index) => piece + inOneLine(sources[index]?.text ?? '')).join(''))
}

/** Drops the line breaks and the indentation of JSON text. Its strings can have neither. */
export const inOneLine = (json: string): string => json.replace(/[\r\n][ \t\r\n]*/g, '')

/** Renames members from camelCase to snake_case at any depth. Keep users' own keys in a Map, whose keys stay. */
export function snakeCase(data: unknown): unknown {
  if (Array.isArray(data)) return data.map(snakeCase)
  if (data instanceof Map) return new Map([...data].map(([key, value]) => [key, snakeCase(value)]))
  if (typeof data !== 'object' || data === null || isRawJSON(data)) return data
  if (Object.getPrototypeOf(data) !== Object.prototype) return data
  const rename = (key: string) => key.replace(/(?<=[a-z0-9])[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [rename(key), snakeCase(value)]))
}
