// Which branch of a union a JSON value belongs to. A value is written bare if that leaves no doubt, and otherwise
// as `{"branch name": value}`, like in Avro's own JSON encoding. The decoder and the encoder both ask here.

import { type Json, type JsonKind, JsonNumber, kindOf } from '../json.ts'
import type { Place } from '../place.ts'
import { bytesFormOf, timeFormOf } from './logical-types.ts'
import { type AvroType, follow, nameOf, type UnionType } from './types.ts'

/** The branch that a value names, with the value inside. */
export function namedBranch(union: UnionType, json: Json, place: Place): [index: number, value: Json] | undefined {
  if (!(json instanceof Map) || json.size !== 1) return undefined
  place.spend(union.branches.length / 4)
  const index = union.branches.findIndex((branch) => json.has(nameOf(follow(branch))))
  return index === -1 ? undefined : [index, json.values().next().value!]
}

/** The indexes of the branches that a bare value may belong to. Those that take it as it is come first. */
export function possibleBranches(union: UnionType, json: Json, place: Place): number[] {
  place.spend(union.branches.length / 4)
  const kind = kindOf(json)
  const usual: number[] = []
  const unusual: number[] = []
  union.branches.forEach((branch, index) => {
    const [first, second] = kindsOf(follow(branch))
    if (first === kind) usual.push(index)
    else if (second === kind) unusual.push(index)
  })
  const cost = (index: number) => conversionCost(follow(union.branches[index]!), json)
  return (usual.length > 0 ? usual : unusual).sort((a, b) => cost(a) - cost(b))
}

/** 0 if a reader gets the very value. Text is not taken for base64 or a time while a string can hold it. */
function conversionCost({ kind }: AvroType, json: Json): number {
  if (typeof json === 'string') return kind === 'string' || kind === 'enum' ? 0 : 1
  if (!(json instanceof JsonNumber)) return 0
  const isLarge = Math.abs(json.value) > Number.MAX_SAFE_INTEGER
  if (kind === 'float') return isLarge || Math.fround(json.value) !== json.value ? 2 : 0
  return kind === 'double' && isLarge ? 1 : 0
}

/** The kind of JSON that a type is usually written as, and another one that it can be. */
function kindsOf(type: AvroType): readonly [JsonKind, JsonKind?] {
  switch (type.kind) {
    case 'null':
    case 'boolean':
    case 'array':
      return [type.kind]
    case 'int':
    case 'long':
    case 'float':
    case 'double':
      return timeFormOf(type) === undefined ? ['number', 'string'] : ['string', 'number']
    case 'record':
    case 'map':
      return ['object']
    default:
      return bytesFormOf(type) === undefined ? ['string'] : ['string', 'number']
  }
}
