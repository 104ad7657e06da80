// JSON without the losses of JSON.parse: a number keeps its digits, and an object is a Map, which keeps the order of
// its members and gives `__proto__` no meaning. Reading and writing count against the budget.

import { MAX_JSON_SIZE, maxDecodedSize } from './limits.ts'
import { Place, quote, shorten } from './place.ts'
import { SchemaError } from './schema.ts'

export class JsonNumber {
  readonly text: string
  readonly value: number

  constructor(text: string | number) {
    this.text = Object.is(text, -0) ? '-0.0' : String(text)
    this.value = Number(text)
  }
}

export type JsonObject = Map<string, Json>
export type Json = null | boolean | string | JsonNumber | Json[] | JsonObject
export type JsonKind = 'null' | 'boolean' | 'string' | 'number' | 'array' | 'object'

/** An empty Map takes about as much memory as this many further values. */
const VALUES_PER_OBJECT = 2

export function newObject(place: Place): JsonObject {
  place.spend(2 * VALUES_PER_OBJECT)
  place.retain(VALUES_PER_OBJECT)
  return new Map()
}

export function kindOf(json: Json): JsonKind {
  if (json === null) return 'null'
  if (typeof json === 'string') return 'string'
  if (typeof json === 'boolean') return 'boolean'
  if (json instanceof JsonNumber) return 'number'
  return Array.isArray(json) ? 'array' : 'object'
}

/** A value as an error message names it. */
export function describe(json: Json | undefined): string {
  if (json === undefined) return 'nothing'
  if (typeof json === 'string') return quote(json)
  if (json instanceof JsonNumber) return shorten(json.text)
  return json === null || typeof json === 'boolean' ? String(json) : `an ${kindOf(json)}`
}

const SPACE = /[ \t\r\n]+/y
const SPACE_OR_COMMENT = /[ \t\r\n]+|\/\/[^\r\n]*|\/\*[\s\S]*?\*\//y
const SCALAR = /null|true|false|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const SCALAR_OR_NON_FINITE = new RegExp(`${SCALAR.source}|NaN|-?Infinity`, 'y')

interface Dialect {
  /** Avro's Java library reads schemas with comments. */
  readonly allowsComments?: boolean
  /** Confluent's library reads JSON Schemas with a bare NaN or Infinity, which Python writes. */
  readonly allowsNonFinite?: boolean
  /** In a value to encode, one of two members with the same name would be lost. */
  readonly refusesDuplicates?: boolean
}

export function parseJson(text: string, root: Place, dialect: Dialect = {}): Json {
  const space = dialect.allowsComments ? SPACE_OR_COMMENT : SPACE
  const scalar = dialect.allowsNonFinite ? SCALAR_OR_NON_FINITE : SCALAR
  checkJsonSize(text.length)
  let position = 0

  const expected = (what: string, place: Place) => place.error(`not JSON: expected ${what} at position ${position}`)

  function peek(): string | undefined {
    if (text.charCodeAt(position) <= 32 || text[position] === '/') {
      for (space.lastIndex = position; space.test(text);) position = space.lastIndex
    }
    return text[position]
  }

  function take(character: string): boolean {
    const found = peek() === character
    if (found) position++
    return found
  }

  function string(place: Place): string {
    if (peek() !== '"') throw expected('a string', place)
    let end = position + 1
    while (end < text.length && text[end] !== '"') end += text[end] === '\\' ? 2 : 1
    let result: string
    try {
      result = JSON.parse(text.slice(position, end + 1))
    } catch {
      throw expected('a complete string with valid escapes', place)
    }
    position = end + 1
    return result
  }

  function array(place: Place): Json[] {
    const items: Json[] = []
    if (take(']')) return items
    do items.push(value(place.at(items.length)))
    while (take(','))
    if (!take(']')) throw expected('"," or "]"', place)
    return items
  }

  function object(place: Place): JsonObject {
    const members = newObject(place)
    if (take('}')) return members
    do {
      const key = string(place)
      if (!take(':')) throw expected('":"', place)
      if (dialect.refusesDuplicates && members.has(key)) throw place.at(key).error('the member appears twice')
      members.set(key, value(place.at(key)))
    } while (take(','))
    if (!take('}')) throw expected('"," or "}"', place)
    return members
  }

  function value(place: Place): Json {
    place.retain(1)
    if (peek() === '"') return string(place)
    if (take('[')) return array(place)
    if (take('{')) return object(place)
    scalar.lastIndex = position
    const token = scalar.exec(text)?.[0]
    if (token === undefined) throw expected('a value', place)
    position += token.length
    if (token === 'null') return null
    return token === 'true' || token === 'false' ? token === 'true' : new JsonNumber(token)
  }

  const result = value(root)
  if (peek() !== undefined) throw expected('the end of the text', root)
  return result
}

/** Many short strings take several times the memory of their joined text. */
const MAX_PARTS = 4096

/** Compact text. */
export function printJson(root: Json, maxSize = MAX_JSON_SIZE): string {
  const parts: string[] = []
  let text = ''
  let size = 0
  function add(part: string): void {
    size += part.length
    checkJsonSize(size, maxSize)
    if (parts.push(part) === MAX_PARTS) text += parts.splice(0).join('')
  }
  function print(json: Json): void {
    if (json instanceof Map) {
      let before = '{'
      for (const [key, member] of json) {
        add(`${before}${JSON.stringify(key)}:`)
        print(member)
        before = ','
      }
      add(json.size === 0 ? '{}' : '}')
    } else if (Array.isArray(json)) {
      json.forEach((item, index) => {
        add(index === 0 ? '[' : ',')
        print(item)
      })
      add(json.length === 0 ? '[]' : ']')
    } else {
      add(json instanceof JsonNumber ? json.text : JSON.stringify(json))
    }
  }
  print(root)
  return text + parts.join('')
}

/** A copy in which the members of every object are in order of name. */
export function sortedJson(json: Json): Json {
  if (Array.isArray(json)) return json.map(sortedJson)
  if (!(json instanceof Map)) return json
  return new Map([...json.keys()].sort().map((key) => [key, sortedJson(json.get(key)!)]))
}

export function checkJsonSize(size: number, maxSize = MAX_JSON_SIZE): void {
  if (size > maxSize) throw new SchemaError('limit', `The value is larger than ${maxSize} characters.`)
}

/** Runs a format's decoder within the limits for a record of this size. */
export function decodeRecord(body: Uint8Array, decode: (root: Place) => Json): string {
  checkJsonSize(body.length)
  return printJson(decode(Place.start('invalid-data', body.length)), maxDecodedSize(body.length))
}

/** Runs a format's validator within the limits for a record of this size. */
export function validateRecord(body: Uint8Array, validate: (root: Place) => unknown): void {
  checkJsonSize(body.length)
  validate(Place.start('invalid-data', body.length))
}

/** Runs a format's encoder within the limits for a text of this size. */
export function encodeRecord(text: string, encode: (json: Json, root: Place) => Uint8Array): Uint8Array {
  const root = Place.start('invalid-data', text.length)
  return encode(parseJson(text, root, { refusesDuplicates: true }), root)
}
