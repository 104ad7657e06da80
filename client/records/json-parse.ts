// Parses JSON from users in bounded memory. JSON.parse turns three bytes, such as `{},`, into an object of
// some 60 bytes, so a text with many values is checked without building anything, and only the values that its schema
// describes are built.

import { scanJson } from './json-scan.ts'
import { countValues, JsonSource } from './json-source.ts'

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

export interface ParsedJson {
  readonly value: unknown
  readonly source: JsonSource
}

/** The message is a JsonFault. */
export class BadJson extends Error {}

/** Up to here JSON.parse builds everything, in about 100 KiB at most. */
const FEW_VALUES = 1000
/** Enough for a caller that refuses unknown members to name one. */
const MAX_UNKNOWN_MEMBERS = 16

/**
 * As JSON.parse, but of a text with many values only what `shape` describes is certain to be there. An array may end
 * with the item that exceeds `maxItems`, unknown members may be missing, and an array or an object of which the shape
 * says nothing may be incomplete; read those from `source`. Throws BadJson.
 */
export function parseJson(text: string, shape: Shape, { maxDepth, maxValues }: JsonLimits): ParsedJson {
  const scanned = scanJson(text, maxDepth)
  if (typeof scanned === 'string') throw new BadJson(scanned)
  const source = new JsonSource(text, scanned.closings)
  return { value: scanned.valueCount <= FEW_VALUES ? JSON.parse(text) : buildShape(source, shape, maxValues), source }
}

function buildShape(document: JsonSource, shape: Shape, maxValues: number): unknown {
  let left = maxValues
  const build = (source: JsonSource, { properties, patternProperties, items, ...rest }: Shape): unknown => {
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
    if (properties === undefined && patternProperties === undefined) return {}
    const [anyMember] = Object.values(patternProperties ?? {})
    const members: [string, unknown][] = []
    let unknownCount = 0
    for (const [name, member] of source.eachMember()) {
      const known = properties !== undefined && Object.hasOwn(properties, name) ? properties[name] : anyMember
      if (known !== undefined) members.push([name, build(member, known)])
      else if (++unknownCount <= MAX_UNKNOWN_MEMBERS) members.push([name, shallow(member)])
    }
    return Object.fromEntries(members)
  }
  return build(document, shape)
}

const shallow = (source: JsonSource): unknown => (source.isArray ? [] : source.isObject ? {} : JSON.parse(source.text))
