// The canonical text of an Avro schema. Its members come in the order in which Avro's Java library prints them, because
// that is what registries store. Unlike the specification's Parsing Canonical Form, it keeps every attribute.

import { type Json, JsonNumber, type JsonObject, printJson, sortedJson } from '../json.ts'
import { type AvroType, type Field, follow, type NamedType, type TypeOrLink } from './types.ts'

type Member = readonly [string, Json | undefined]

/** With `normalize`, custom attributes, aliases and the members of defaults are sorted. */
export function printAvro(root: AvroType, normalize: boolean): string {
  return printJson(avroJson(root, normalize))
}

/** The root, then each named type that it uses. These do not depend on where a type is declared. */
export function avroParts(root: AvroType): Json[] {
  const used = new Set<AvroType>([root])
  const parts: Json[] = []
  for (const type of used) parts.push(avroJson(type, true, used))
  return parts
}

/** With `used`, the named types below the root are added to it, and printed as their full names. */
function avroJson(root: AvroType, normalize: boolean, used?: Set<AvroType>): Json {
  const ordered = (json: Json) => (normalize ? sortedJson(json) : json)

  /** The standard members in their order, then the custom attributes, then the standard members in `last`. */
  function object(attributes: JsonObject, first: readonly Member[], last: readonly Member[] = []): JsonObject {
    const standard = new Set([...first, ...last].map(([key]) => key))
    const keys = [...attributes.keys()].filter((key) => !standard.has(key))
    const custom = (normalize ? keys.sort() : keys).map((key): Member => [key, ordered(attributes.get(key)!)])
    const result: JsonObject = new Map()
    for (const [key, value] of [...first, ...custom, ...last]) if (value !== undefined) result.set(key, value)
    return result
  }

  function aliases(names: readonly string[]): Member {
    return ['aliases', names.length === 0 ? undefined : normalize ? names.toSorted() : [...names]]
  }

  function field({ attributes, ...field }: Field, namespace: string): Json {
    const order = attributes.get('order')
    return object(attributes, [
      ['name', field.name],
      ['type', print(field.type, namespace)],
      ['doc', attributes.get('doc') ?? undefined],
      ['default', field.default === undefined ? undefined : ordered(field.default)],
      ['order', order === 'ascending' ? undefined : order],
      aliases(field.aliases),
    ])
  }

  function named(type: NamedType, enclosing: string, members: readonly Member[]): Json {
    const { attributes, namespace } = type
    const head: Member[] = [
      ['type', attributes.get('type')],
      ['name', type.name],
      ['namespace', namespace === enclosing ? undefined : namespace],
      ['doc', attributes.get('doc') ?? undefined],
    ]
    const names = [...type.aliases].map((alias) => relative(alias, namespace))
    return object(attributes, [...head, ...members], [aliases(names)])
  }

  function print(type: TypeOrLink, namespace: string): Json {
    const target = follow(type)
    if (used !== undefined && type !== root && 'fullName' in target) {
      used.add(target)
      return target.fullName
    }
    switch (type.kind) {
      case 'link':
        return type.target!.namespace === namespace ? type.target!.name : type.target!.fullName
      case 'union':
        return type.branches.map((branch) => print(branch, namespace))
      case 'record':
        return named(type, namespace, [['fields', [...type.fields.values()].map((one) => field(one, type.namespace))]])
      case 'enum':
        return named(type, namespace, [
          ['symbols', [...type.symbols]],
          ['default', type.attributes.get('default') ?? undefined],
        ])
      case 'fixed':
        return named(type, namespace, [['size', new JsonNumber(type.size)]])
      case 'array':
      case 'map':
        return object(type.attributes, [
          ['type', type.kind],
          [type.kind === 'array' ? 'items' : 'values', print(type.element, namespace)],
        ])
      default:
        return type.attributes.size <= 1 ? type.kind : object(type.attributes, [['type', type.kind]])
    }
  }

  return print(root, '')
}

/** An alias without a namespace needs a leading dot, or it would be read as part of the type's namespace. */
function relative(fullName: string, namespace: string): string {
  const dot = fullName.lastIndexOf('.')
  if (fullName.slice(0, Math.max(dot, 0)) === namespace) return fullName.slice(dot + 1)
  return dot === -1 ? `.${fullName}` : fullName
}
