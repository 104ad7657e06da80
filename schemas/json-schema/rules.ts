// A JSON Schema in one form for all drafts from 4 to 2020-12, with its references resolved.

import { compareNumbers, decimalOf, isInteger } from '../decimal.ts'
import { describe, type Json, JsonNumber, kindOf, printJson } from '../json.ts'
import type { Place } from '../place.ts'

/** The type `number` is `integer` and `fraction`, so that no two of these overlap. */
export const VALUE_TYPES = ['null', 'boolean', 'string', 'integer', 'fraction', 'array', 'object'] as const
export type ValueType = (typeof VALUE_TYPES)[number]

/** The keywords that limit a count, with the type that they apply to. */
export const COUNTS = {
  minLength: 'string',
  maxLength: 'string',
  minItems: 'array',
  maxItems: 'array',
  minContains: 'array',
  maxContains: 'array',
  minProperties: 'object',
  maxProperties: 'object',
} as const
export type CountKeyword = keyof typeof COUNTS
export const COUNT_KEYWORDS = Object.keys(COUNTS).filter((name): name is CountKeyword => name in COUNTS)

/** The keywords whose value is one schema. */
export const SUBSCHEMAS = [
  'additionalProperties',
  'unevaluatedProperties',
  'propertyNames',
  'unevaluatedItems',
  'contains',
  'not',
  'if',
  'then',
  'else',
] as const

export interface Bound {
  /** 1 for a minimum, and -1 for a maximum. */
  readonly direction: 1 | -1
  readonly value: JsonNumber
  readonly isExclusive: boolean
}

/** A missing member sets no rule. */
export interface Rules extends Partial<Record<CountKeyword, number> & Record<(typeof SUBSCHEMAS)[number], Rules>> {
  /** Empty for the schema `false`. */
  types?: ReadonlySet<ValueType>
  /** Those of `enum` or `const`, by `keyOf`. */
  values?: ReadonlyMap<string, Json>
  bounds?: readonly Bound[]
  multipleOf?: JsonNumber
  pattern?: string
  uniqueItems?: boolean
  prefixItems?: readonly Rules[]
  /** For the items after the prefix. */
  items?: Rules
  properties?: ReadonlyMap<string, Rules>
  patternProperties?: ReadonlyMap<string, Rules>
  required?: ReadonlySet<string>
  /** By property, what the object must satisfy if it has that property. */
  dependencies?: readonly (readonly [string, Rules])[]
  /** Including the target of `$ref`. */
  allOf?: Rules[]
  anyOf?: readonly Rules[]
  oneOf?: readonly Rules[]
  hasDefault?: boolean
  /** A stored schema may have a `$ref` to a URL, which is never fetched. */
  unresolved?: string
}

export function typeOf(json: Json): ValueType {
  const kind = kindOf(json)
  if (kind !== 'number') return kind
  return json instanceof JsonNumber && isInteger(json) ? 'integer' : 'fraction'
}

export function typeNames(types: Iterable<ValueType>): string {
  const all = [...types]
  const named = all.filter((type) => type !== 'integer' || !all.includes('fraction'))
  return named.join(' or ').replace('fraction', 'number')
}

/** Equal values have equal keys: 1.0 equals 1, and the order of members does not count. */
export function keyOf(root: Json, place: Place): string {
  function canonical(json: Json): Json {
    place.spend(2)
    if (json instanceof JsonNumber) return canonicalNumber(json, place)
    if (Array.isArray(json)) return json.map(canonical)
    return json instanceof Map ? new Map([...json.keys()].sort().map((key) => [key, canonical(json.get(key)!)])) : json
  }
  const key = printJson(canonical(root))
  place.spendOn(key)
  return key
}

export function boundText({ direction, value, isExclusive }: Bound): string {
  const [inclusive, exclusive] = direction === 1 ? ['at least', 'more than'] : ['at most', 'less than']
  return `${isExclusive ? exclusive : inclusive} ${describe(value)}`
}

function canonicalNumber(json: JsonNumber, place: Place): JsonNumber {
  const short = new JsonNumber(json.value + 0)
  if (Number.isFinite(json.value) && compareNumbers(json, short, place) === 0) return short
  const exact = decimalOf(json.text)
  if (exact === undefined) return json
  return new JsonNumber(
    `${exact.sign < 0 ? '-' : ''}${exact.digits}${exact.exponent === 0 ? '' : `e${exact.exponent}`}`,
  )
}
