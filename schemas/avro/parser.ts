// Reads an Avro schema from its JSON. The avsc package is not used, because it compiles every record type to code.

import { type Json, JsonNumber, type JsonObject, parseJson, printJson, sortedJson } from '../json.ts'
import { Place, quote } from '../place.ts'
import { mismatch, unquoted } from '../scalars.ts'
import { checkDefault } from './encoder.ts'
import {
  type AvroType,
  type Field,
  follow,
  type Link,
  type Named,
  type NamedType,
  nameOf,
  PRIMITIVES,
  type RecordType,
  type TypeOrLink,
} from './types.ts'

/** Avro's Java library allows all letters, although the specification allows only those of ASCII. */
const NAME = /^[\p{L}_][\p{L}\p{N}_]*$/u
/** Debezium and others derive namespaces from topic names, so registries hold namespaces with dashes and digits. */
const NAMESPACE = /^[\p{L}\p{N}_.$-]*$/u
const ORDERS: readonly Json[] = ['ascending', 'descending', 'ignore']
const DIALECT = { allowsComments: true }

export function parseAvro(text: string, references: ReadonlyMap<string, string>, stored: boolean): AvroType {
  const root = Place.start('invalid-schema')
  const referenced = new Map<string, NamedType>()
  // References come in any order, so their links are resolved when all of them have been read.
  const parsers = [...references].map(([name, source]) => {
    const parser = new Parser(referenced, 'reference')
    const place = root.at(`(reference ${name})`)
    parser.type(parseJson(source, place, DIALECT), '', place)
    for (const [fullName, type] of parser.defined) referenced.set(fullName, type)
    return parser
  })
  const main = new Parser(referenced, stored ? 'stored' : 'new')
  const type = main.type(parseJson(text, root, DIALECT), '', root)
  for (const parser of [...parsers, main]) for (const finish of parser.deferred) finish()
  if (stored) return follow(type)
  for (const check of main.checks) check()
  return follow(defineAtFirstUse(type, new Set(main.defined.values()), root))
}

/** Java's library lets a schema use a name before it defines it, but most clients could not read such a text. */
function defineAtFirstUse(declared: TypeOrLink, pending: Set<NamedType>, place: Place): TypeOrLink {
  const type = follow(declared)
  const visit = (inner: TypeOrLink) => defineAtFirstUse(inner, pending, place.at())
  if (type.kind === 'union') return { ...type, branches: type.branches.map(visit) }
  if ('element' in type) return { ...type, element: visit(type.element) }
  if ('fullName' in type && !pending.delete(type)) return { kind: 'link', target: type }
  if (type.kind === 'record') {
    for (const [name, field] of type.fields) type.fields.set(name, { ...field, type: visit(field.type) })
  }
  return type
}

type Origin = 'new' | 'stored' | 'reference'

class Parser {
  readonly defined = new Map<string, NamedType>()
  /** The work that needs all named types. */
  readonly deferred: (() => void)[] = []
  /** The checks of a new schema that need all links. */
  readonly checks: (() => void)[] = []
  readonly #referenced: ReadonlyMap<string, NamedType>
  readonly #isNew: boolean

  constructor(referenced: ReadonlyMap<string, NamedType>, origin: Origin) {
    this.#referenced = referenced
    this.#isNew = origin === 'new'
  }

  type(json: Json | undefined, namespace: string, place: Place): TypeOrLink {
    if (Array.isArray(json)) return this.#union(json, namespace, place)
    const attributes: JsonObject = json instanceof Map ? json : new Map()
    const kind = json instanceof Map ? json.get('type') : json
    if (typeof kind !== 'string') throw mismatch('the name of a type', kind, place)
    const primitive = PRIMITIVES.find((name) => name === kind)
    if (primitive !== undefined) return { kind: primitive, attributes }
    if (!(json instanceof Map)) return this.#link(kind, namespace, place)
    switch (kind) {
      case 'array':
      case 'map': {
        const key = kind === 'array' ? 'items' : 'values'
        return { kind, attributes, element: this.type(json.get(key), namespace, place.at(key)) }
      }
      case 'record':
      case 'error':
      case 'enum':
      case 'fixed': {
        const named = this.#named(json, namespace, place)
        const target = this.#isNew ? this.defined.get(named.fullName) : undefined
        if (target !== undefined && contentOf(target, place) === contentOf(named, place))
          return { kind: 'link', target }
        if (kind === 'enum') return this.#enum(named, place)
        return kind === 'fixed' ? this.#fixed(named, place) : this.#record(named, place)
      }
      default:
        return this.#link(kind, namespace, place)
    }
  }

  #link(name: string, namespace: string, place: Place): Link {
    const link: Link = { kind: 'link', target: undefined }
    const fullName = qualify(name, namespace, place)
    const find = (key: string) => this.defined.get(key) ?? this.#referenced.get(key)
    const resolve = () => {
      link.target = find(fullName) ?? find(name)
      if (link.target === undefined) throw place.error(`the type ${quote(name)} is not defined`)
    }
    if (this.#isNew && (find(fullName) ?? find(name)) !== undefined) resolve()
    else this.deferred.push(resolve)
    return link
  }

  #union(json: readonly Json[], namespace: string, place: Place): AvroType {
    const branches = json.map((branch, index) => this.type(branch, namespace, place.at(index)))
    if (branches.some(({ kind }) => kind === 'union')) throw place.error('a union cannot directly contain a union')
    const names = () => branches.map((branch) => nameOf(follow(branch)))
    this.checks.push(() => checkUnique(names(), 'branch', place))
    return { kind: 'union', branches }
  }

  #named(attributes: JsonObject, enclosing: string, place: Place): Named {
    const written = attributes.get('name')
    if (typeof written !== 'string') throw mismatch('a "name"', written, place)
    const declared = attributes.get('namespace')
    const fullName = qualify(written, typeof declared === 'string' ? declared : enclosing, place)
    const dot = fullName.lastIndexOf('.')
    const name = this.#name(fullName.slice(dot + 1), place)
    const namespace = fullName.slice(0, Math.max(dot, 0))
    if (this.#isNew && !NAMESPACE.test(namespace)) throw place.error(`${quote(namespace)} is not a valid namespace`)
    const aliases = strings(attributes.get('aliases') ?? [], place.at('aliases'))
    const fullAliases = new Set(aliases.map((alias) => qualify(alias, namespace, place)))
    return { attributes, fullName, name, namespace, aliases: fullAliases }
  }

  #name(json: Json | undefined, place: Place): string {
    if (typeof json !== 'string') throw mismatch('a "name"', json, place)
    if (this.#isNew && !NAME.test(json)) throw place.error(`${quote(json)} is not a valid name`)
    return json
  }

  #define<Type extends NamedType>(type: Type, place: Place): Type {
    if (PRIMITIVES.some((name) => name === type.fullName)) throw place.error(`${type.name} is a primitive type`)
    if (this.#isNew && this.defined.has(type.fullName)) throw place.error(`${quote(type.fullName)} is defined twice`)
    this.defined.set(type.fullName, type)
    return type
  }

  #record(named: Named, place: Place): RecordType {
    const record = this.#define<RecordType>({ kind: 'record', ...named, fields: new Map() }, place)
    const fields = named.attributes.get('fields')
    if (!Array.isArray(fields)) throw mismatch('an array as "fields"', fields, place)
    for (const json of fields) {
      const field = this.#field(json, named.namespace, place)
      if (record.fields.has(field.name)) throw place.error(`the field ${quote(field.name)} appears twice`)
      record.fields.set(field.name, field)
    }
    return record
  }

  #field(attributes: Json, namespace: string, record: Place): Field {
    if (!(attributes instanceof Map)) throw mismatch('an object as a field', attributes, record)
    const name = this.#name(attributes.get('name'), record)
    const place = record.at(name)
    const type = this.type(attributes.get('type'), namespace, place)
    const order = attributes.get('order') ?? 'ascending'
    if (this.#isNew && !ORDERS.includes(typeof order === 'string' ? order.toLowerCase() : order)) {
      throw mismatch('ascending, descending or ignore as "order"', order, place)
    }
    const written = attributes.get('default')
    const value =
      written !== undefined && (type.kind === 'float' || type.kind === 'double') ? unquoted(written) : written
    if (value !== undefined) this.checks.push(() => checkDefault(type, value, place.at('default')))
    const aliases = strings(attributes.get('aliases') ?? [], place.at('aliases'))
    return { attributes, name, type, aliases, default: value }
  }

  #enum(named: Named, place: Place): AvroType {
    const symbols = strings(named.attributes.get('symbols'), place.at('symbols'))
    for (const symbol of symbols) this.#name(symbol, place)
    checkUnique(symbols, 'symbol', place)
    const fallback = named.attributes.get('default')
    if (typeof fallback !== 'string') {
      named.attributes.delete('default')
    } else if (this.#isNew && !symbols.includes(fallback)) {
      throw mismatch('one of the symbols as "default"', fallback, place)
    }
    const indexes = new Map(symbols.map((symbol, index) => [symbol, index]))
    return this.#define({ kind: 'enum', ...named, symbols, indexes }, place)
  }

  #fixed(named: Named, place: Place): AvroType {
    const size = named.attributes.get('size')
    if (!(size instanceof JsonNumber) || !Number.isSafeInteger(size.value) || size.value < 0) {
      throw mismatch('a number of bytes as "size"', size, place)
    }
    return this.#define({ kind: 'fixed', ...named, size: size.value }, place)
  }
}

/** A type may be defined again with the same content. */
function contentOf({ attributes }: Named, place: Place): string {
  const members = [...attributes].filter(([key]) => key !== 'name' && key !== 'namespace' && key !== 'doc')
  const text = printJson(sortedJson(new Map(members)))
  place.spendOn(text)
  return text
}

function qualify(name: string, namespace: string, place: Place): string {
  const fullName = name.includes('.') || namespace === '' ? name.replace(/^\./, '') : `${namespace}.${name}`
  place.spendOn(fullName)
  return fullName
}

function strings(json: Json | undefined, place: Place): string[] {
  if (Array.isArray(json) && json.every((item) => typeof item === 'string')) return json
  throw mismatch('an array of strings', json, place)
}

function checkUnique(names: readonly string[], what: string, place: Place): void {
  const seen = new Set<string>()
  for (const name of names) {
    if (seen.has(name)) throw place.error(`the ${what} ${quote(name)} appears twice`)
    seen.add(name)
  }
}
