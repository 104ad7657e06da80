// Checks and parses JSON from users in bounded memory. JSON.parse turns three bytes, such as `{},`, into an object of
// some 60 bytes, so a text with many values is checked without building anything, and only the values that its schema
// describes are built.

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
  /** Of the values that are built. */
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
  try {
    return JSON.parse(text)
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    // V8's message may quote the text, and with it a password.
    throw new BadJson(`not valid JSON at position ${faultPosition(text)}`)
  }
}

/** Whether JSON.parse would accept the text, and it is nested at most `maxDepth` deep. Builds nothing. */
export const isJson = (text: string, maxDepth: number): boolean =>
  !isNestedDeeperThan(text, maxDepth) && faultPosition(text) === null

const NUMBER_OR_WORD = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y
/** What a string may contain unescaped: everything from the space on, except the quote and the backslash. */
const PLAIN = /[ !#-[\]-\uffff]*/y
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y

/** Where the text stops following the grammar of RFC 8259; null if it is one JSON value. */
function faultPosition(text: string): number | null {
  /** The closing brackets that are due, the innermost last. */
  const open: string[] = []
  let at = 0
  const match = (pattern: RegExp): boolean => {
    pattern.lastIndex = at
    if (!pattern.test(text)) return false
    at = pattern.lastIndex
    return true
  }
  const peek = (): string | undefined => {
    while (text[at] === ' ' || text[at] === '\n' || text[at] === '\r' || text[at] === '\t') at++
    return text[at]
  }
  const take = (character: string): boolean => peek() === character && ++at > 0
  const string = (): boolean => {
    if (!take('"')) return false
    do match(PLAIN)
    while (text[at] === '\\' && match(ESCAPE))
    return text[at] === '"' && ++at > 0
  }
  for (;;) {
    if (open.at(-1) === '}' && !(string() && take(':'))) return at
    const first = peek()
    if (first === '[' || first === '{') {
      at++
      const closing = first === '[' ? ']' : '}'
      if (!take(closing)) {
        open.push(closing)
        continue
      }
    } else if (!(first === '"' ? string() : match(NUMBER_OR_WORD))) return at
    while (open.length > 0 && take(open.at(-1)!)) open.pop()
    if (open.length === 0) return peek() === undefined ? null : at
    if (!take(',')) return at
  }
}
