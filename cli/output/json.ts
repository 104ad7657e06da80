// What `--json` prints.

import { escapeControlsInLines } from './escape.ts'

const { rawJSON, isRawJSON } = JSON as JSON & { rawJSON(text: string): unknown; isRawJSON(value: unknown): boolean }

/** A bigint becomes a number with all its digits, a Map an object, and a Set an array. */
export function toJson(data: unknown, indent = 0): string {
  const replace = (_key: string, value: unknown): unknown => {
    if (typeof value === 'bigint') return rawJSON(String(value))
    if (value instanceof Map) return Object.fromEntries(value)
    return value instanceof Set ? [...value] : value
  }
  return escapeControlsInLines(JSON.stringify(data ?? null, replace, indent))
}

/** Renames members from camelCase to snake_case at any depth. Keep users' own keys in a Map, whose keys stay. */
export function snakeCase(data: unknown): unknown {
  if (Array.isArray(data)) return data.map(snakeCase)
  if (data instanceof Map) return new Map([...data].map(([key, value]) => [key, snakeCase(value)]))
  if (typeof data !== 'object' || data === null || isRawJSON(data)) return data
  if (Object.getPrototypeOf(data) !== Object.prototype) return data
  const rename = (key: string) => key.replace(/(?<=[a-z0-9])[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [rename(key), snakeCase(value)]))
}
