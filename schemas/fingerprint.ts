// Hashes the parts of a parsed schema into its fingerprint. Fingerprints are never stored, so they may change.

import { hash } from 'node:crypto'
import { type Json, JsonNumber, printJson, sortedJson } from './json.ts'
import type { SchemaType } from './schema.ts'

/** The order of an object's members and the notation of a number do not count. */
export const fingerprintOf = (type: SchemaType, parts: Json[]): string =>
  hash('sha256', printJson(withPlainNumbers(sortedJson([type, parts]))), 'base64')

function withPlainNumbers(json: Json): Json {
  if (Array.isArray(json)) return json.map(withPlainNumbers)
  if (json instanceof Map) return new Map([...json].map(([name, member]) => [name, withPlainNumbers(member)]))
  // The digits are kept as text, because a double would merge large integers.
  const match = json instanceof JsonNumber && /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d{1,9}))?$/i.exec(json.text)
  if (!match) return json
  const [, sign, whole, fraction = '', exponent = '0'] = match
  const digits = (whole + fraction).replace(/^0+/, '')
  let end = digits.length
  while (digits[end - 1] === '0') end--
  const scale = Number(exponent) - fraction.length + digits.length - end
  return new JsonNumber(end === 0 ? `${sign}0` : `${sign}${digits.slice(0, end)}e${scale}`)
}
