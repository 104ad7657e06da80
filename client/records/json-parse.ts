// Checks and parses JSON from users in bounded memory. JSON.parse turns three bytes, such as `{},`, into an object of
// some 60 bytes, so a text with many values is checked without building anything, and only the values that its schema
// describes are built.

import { tryJson } from '../../protocol/json.ts'
import { countValues, isNestedDeeperThan, JsonSource } from './json-source.ts'

/** The keywords of JSON Schema that decide what is built. */
export interface Shape {
  readonly properties?: Readonly<Record<string, Shape>>
  readonly patternProperties?: Readonly<Record<string, Shape>>
  readonly items?: Shape
  readonly maxItems?: number
  readonly anyOf?: unknown
  readonly allOf?: unknown
}

export interface JsonLimits {
  readonly maxDepth: number
  /** The limit for the number of values that are built. */
  readonly maxValues: number
}

/** The message completes "The text is …", as in "not valid JSON at position 7". It never quotes the text. */
export class BadJson extends Error {}

/** Up to here JSON.parse builds everything, in about 100 KiB at most. */
const FEW_VALUES = 1000
/** Enough for a caller that refuses unknown members to name one. */
const MAX_UNKNOWN_MEMBERS = 16

/**
 * As JSON.parse, but of a text with many values only what `shape` describes is certain to be there. An array may end
 * with the item that exceeds `maxItems`, unknown members may be missing, and an array or an object of which the shape
 * says nothing may be incomplete; read those from a JsonSource. Throws BadJson.
 */
export function parseJson(text: string, shape: Shape, { maxDepth, maxValues }: JsonLimits): unknown {
  if (isNestedDeeperThan(text, maxDepth)) throw new BadJson(`nested more than ${maxDepth} levels deep`)
  if (countValues(text, FEW_VALUES) <= FEW_VALUES) return parseWhole(text)
  const position = faultPosition(text)
  if (position !== null) throw new BadJson(`not valid JSON at position ${position}`)
  let left = maxValues
  const build = (source: JsonSource, { properties = {}, patternProperties = {}, items, ...rest }: Shape): unknown => {
    const isWhole = rest.anyOf !== undefined || rest.allOf !== undefined || !(source.isArray || source.isObject)
    left -= isWhole ? countValues(source.text, left) : 1
    if (left < 0) throw new BadJson(`too large, with more than ${maxValues} values`)
    if (isWhole) return JSON.parse(source.text)
    if (source.isArray) {
      const built: unknown[] = []
      if (items === undefined) return built
      for (const item of source.eachItem()) if (built.push(build(item, items)) > (rest.maxItems ?? Infinity)) break
      return built
    }
    const [anyMember] = Object.values(patternProperties)
    const members: [string, unknown][] = []
    let unknownCount = 0
    for (const [name, member] of source.eachMember()) {
      const known = Object.hasOwn(properties, name) ? properties[name] : anyMember
      if (known !== undefined) members.push([name, build(member, known)])
      else if (++unknownCount <= MAX_UNKNOWN_MEMBERS) members.push([name, shallow(member)])
    }
    return Object.fromEntries(members)
  }
  return build(new JsonSource(text), shape)
}

const shallow = (source: JsonSource): unknown => (source.isArray ? [] : source.isObject ? {} : JSON.parse(source.text))

function parseWhole(text: string): unknown {
  const value: unknown = tryJson(text)
  if (value === undefined) throw new BadJson(`not valid JSON at position ${faultPosition(text)}`)
  return value
}

/** Whether JSON.parse would accept the text, and it is nested at most `maxDepth` deep. Builds nothing. */
export const isJson = (text: string, maxDepth: number): boolean =>
  !isNestedDeeperThan(text, maxDepth) && faultPosition(text) === null

const NUMBER_OR_WORD = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y
/** Characters that stand for themselves in a string: all from the space on, except the quote and the backslash. */
const PLAIN = /[ !#-[\]-\uffff]+/y
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y
const [TAB, LINE_FEED, RETURN, SPACE] = [0x09, 0x0a, 0x0d, 0x20]
const [QUOTE, COMMA, COLON, BACKSLASH, OPEN_ARRAY, OPEN_OBJECT] = [0x22, 0x2c, 0x3a, 0x5c, 0x5b, 0x7b]
/** In ASCII, each closing bracket follows its opening one at this distance. */
const TO_CLOSING = 2

/** Where the text stops following the grammar of RFC 8259; null if it is one JSON value. */
function faultPosition(text: string): number | null {
  /** The brackets that are open, the innermost last. */
  const open: number[] = []
  let innermost = 0
  for (let at = skipSpace(text, 0); ; at = skipSpace(text, at + 1)) {
    if (innermost === OPEN_OBJECT) {
      const nameEnd = stringEnd(text, at)
      if (nameEnd === at) return at
      at = skipSpace(text, nameEnd)
      if (text.charCodeAt(at) !== COLON) return at
      at = skipSpace(text, at + 1)
    }
    const first = text.charCodeAt(at)
    let end: number
    if (first === OPEN_ARRAY || first === OPEN_OBJECT) {
      end = skipSpace(text, at + 1) + 1
      if (text.charCodeAt(end - 1) !== first + TO_CLOSING) {
        open.push(innermost)
        innermost = first
        continue
      }
    } else end = first === QUOTE ? stringEnd(text, at) : matchEnd(NUMBER_OR_WORD, text, at)
    if (end === at) return at
    at = skipSpace(text, end)
    while (innermost !== 0 && text.charCodeAt(at) === innermost + TO_CLOSING) {
      innermost = open.pop()!
      at = skipSpace(text, at + 1)
    }
    if (innermost === 0) return at === text.length ? null : at
    if (text.charCodeAt(at) !== COMMA) return at
  }
}

function skipSpace(text: string, start: number): number {
  let at = start
  for (; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code !== SPACE && code !== LINE_FEED && code !== RETURN && code !== TAB) break
  }
  return at
}

/** The index after the string that opens at `start`, or `start` if no valid one does. */
function stringEnd(text: string, start: number): number {
  if (text.charCodeAt(start) !== QUOTE) return start
  for (let at = start + 1; at < text.length;) {
    const code = text.charCodeAt(at)
    if (code === QUOTE) return at + 1
    const next = matchEnd(code === BACKSLASH ? ESCAPE : PLAIN, text, at)
    if (next === at) break
    at = next
  }
  return start
}

/** `start` if the sticky pattern does not match there. */
function matchEnd(pattern: RegExp, text: string, start: number): number {
  pattern.lastIndex = start
  return pattern.test(text) ? pattern.lastIndex : start
}
