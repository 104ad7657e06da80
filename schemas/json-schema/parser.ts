// Reads a JSON Schema. A `$ref` is looked up in the schema and its references, and nowhere else.

import { type Json, JsonNumber, type JsonObject, parseJson } from '../json.ts'
import { type Place, quote } from '../place.ts'
import { mismatch } from '../scalars.ts'
import { type Bound, COUNT_KEYWORDS, keyOf, type Rules, SUBSCHEMAS, VALUE_TYPES, type ValueType } from './rules.ts'

/** Relative references need a base to be resolved against. */
const BASE = 'schema://registry/'
const STEPS_PER_SCHEMA = 10
const STEPS_PER_URL = 20
/** Other registries have the drafts' own schemas built in. Here they stand for any object or boolean. */
const META_SCHEMA = /^https?:\/\/json-schema\.org\/draft(-0\d|\/20\d\d-\d\d)\/(schema|meta\/[\w-]+)$/
/** The keywords that hold a schema or a list of them, and those that hold schemas by name. */
const HOLDERS = new Set([...SUBSCHEMAS, 'items', 'prefixItems', 'additionalItems', 'allOf', 'anyOf', 'oneOf'])
const NAMED_HOLDERS = /^(definitions|\$defs|properties|patternProperties|dependencies|dependentSchemas)$/
/** Before draft 2019-09, these names are free to hold anything. */
const RECENT_KEYWORDS = /^(prefixItems|unevaluated|dependent|m..Contains|\$dynamicRef|\$recursiveRef)/

/** What a subschema inherits from the schemas around it. */
interface Scope {
  readonly base: string
  /** Since draft 2019-09, the keywords next to a `$ref` count. A schema that names no draft is read as draft 7. */
  readonly isRecent: boolean
  /** If not set, a keyword with a value of the wrong type is ignored. */
  readonly isNew: boolean
}

interface Resource {
  readonly json: Json
  readonly scope: Scope
}

export const parseDocument = (text: string, place: Place): Json => parseJson(text, place, { allowsNonFinite: true })

export function parseRules(json: Json, references: ReadonlyMap<string, string>, stored: boolean, root: Place) {
  const parser = new Parser()
  for (const [name, text] of references) {
    const place = root.at(`(reference ${name})`)
    parser.document(parseDocument(text, place), name, false, place)
  }
  const rules = parser.document(json, undefined, !stored, root)
  // The list grows, because the target of a reference may be under a keyword that has not been read.
  for (const resolve of parser.deferred) resolve()
  return { rules, hasPatterns: parser.hasPatterns }
}

class Parser {
  hasPatterns = false
  readonly deferred: (() => void)[] = []
  /** By URL, with a fragment for an anchor, and by the name of a reference. */
  readonly #resources = new Map<string, Resource>()
  readonly #parsed = new Map<JsonObject, Rules>()
  readonly #located = new Map<Json, { readonly scope: Scope; readonly place: Place }>()

  document(json: Json, name: string | undefined, isNew: boolean, place: Place): Rules {
    if (!(json instanceof Map) && typeof json !== 'boolean') throw mismatch('an object or a boolean', json, place)
    const draft = json instanceof Map ? json.get('$schema') : undefined
    const isRecent = typeof draft === 'string' && /\/draft\/20\d\d-/.test(draft)
    const scope = { base: urlOf(name ?? '', BASE, place) ?? BASE, isRecent, isNew }
    for (const key of [scope.base, name ?? BASE]) this.#resources.set(key, { json, scope })
    return this.#schema(json, scope, place)
  }

  /** Finds the names of a schema and its subschemas. A definition is read only if it is used, so it may be invalid. */
  #locate(json: Json, outer: Scope, place: Place): void {
    if (Array.isArray(json)) for (const [index, item] of json.entries()) this.#locate(item, outer, place.at(index))
    if (!(json instanceof Map) || this.#located.has(json)) return
    const scope = this.#identify(json, outer, place)
    this.#located.set(json, { scope, place })
    for (const [keyword, value] of json) {
      if (HOLDERS.has(keyword)) this.#locate(value, scope, place.at(keyword))
      if (!(value instanceof Map) || !NAMED_HOLDERS.test(keyword)) continue
      for (const [name, one] of value) this.#locate(one, scope, place.at(keyword).at(name))
    }
  }

  #schema(json: Json, outer: Scope, usedAt: Place): Rules {
    if (!(json instanceof Map)) {
      if (typeof json !== 'boolean' && outer.isNew) throw mismatch('a schema', json, usedAt)
      return json === false ? { types: new Set() } : {}
    }
    const known = this.#parsed.get(json)
    if (known !== undefined) return known
    this.#locate(json, outer, usedAt)
    const { scope, place } = this.#located.get(json)!
    place.spend(STEPS_PER_SCHEMA)
    const keywords = new Keywords(json, scope, place, (one, inner) => this.#schema(one, scope, inner))
    const target = keywords.string('$ref') ?? keywords.string('$dynamicRef') ?? keywords.string('$recursiveRef')
    const rules: Rules = target === undefined || scope.isRecent ? rulesOf(keywords) : {}
    if (json.has('default')) rules.hasDefault = true
    this.hasPatterns ||= rules.pattern !== undefined || rules.patternProperties !== undefined
    this.#parsed.set(json, rules)
    if (target !== undefined) {
      this.deferred.push(() => {
        rules.allOf = [...(rules.allOf ?? []), this.#resolve(target, scope, place)]
      })
    }
    return rules
  }

  /** Registers the names that a schema gives itself. Draft 4 calls `$id` `id`. */
  #identify(json: JsonObject, outer: Scope, place: Place): Scope {
    const id = json.get('$id') ?? json.get('id')
    const [base = outer.base, fragment] = (typeof id === 'string' && urlOf(id, outer.base, place)?.split('#')) || []
    const scope = base === outer.base ? outer : { ...outer, base }
    if (scope !== outer) this.#resources.set(base, { json, scope: outer })
    for (const anchor of [fragment, json.get('$anchor'), json.get('$dynamicAnchor')]) {
      if (typeof anchor !== 'string' || anchor === '') continue
      place.spendOn(base)
      this.#resources.set(`${base}#${anchor}`, { json, scope: outer })
    }
    return scope
  }

  #resolve(target: string, scope: Scope, place: Place): Rules {
    const [name = '', fragment = ''] = target.split('#')
    const base = name === '' ? scope.base : urlOf(name, scope.base, place)
    place.spendOn(scope.base)
    const document = this.#resources.get(base ?? name) ?? this.#resources.get(name)
    const own = document?.json instanceof Map ? this.#identify(document.json, document.scope, place) : document?.scope
    const isPointer = fragment === '' || fragment.startsWith('/')
    const json = isPointer ? follow(document?.json, fragment) : this.#resources.get(`${own?.base}#${fragment}`)?.json
    if (json !== undefined) return this.#schema(json, own!, place)
    if (META_SCHEMA.test(base ?? name)) return fragment === '' ? { types: new Set(['boolean', 'object']) } : {}
    if (!scope.isNew) return { unresolved: target }
    throw place.error(`the $ref ${quote(target)} is neither in the schema nor in its references`)
  }
}

function urlOf(reference: string, base: string, place: Place): string | undefined {
  place.spend(STEPS_PER_URL + (reference.length + base.length) / 8)
  return URL.parse(reference, base)?.href
}

/** Follows a JSON Pointer (RFC 6901) from a URL's fragment. */
function follow(root: Json | undefined, pointer: string): Json | undefined {
  let json = root
  for (const part of pointer.split('/').slice(1)) {
    const bytes = (escapes: string) => Buffer.from(escapes.replaceAll('%', ''), 'hex').toString()
    const key = part
      .replace(/(?:%[\da-f]{2}){1,4}/gi, bytes)
      .replaceAll('~1', '/')
      .replaceAll('~0', '~')
    json = json instanceof Map ? json.get(key) : Array.isArray(json) ? json[Number(key)] : undefined
  }
  return json
}

function rulesOf(keywords: Keywords): Rules {
  const { json } = keywords
  const isTuple = Array.isArray(json.get('items'))
  const all: Rules = {
    types: typesOf(keywords),
    values: valuesOf(keywords),
    bounds: boundsOf(keywords),
    multipleOf: keywords.number('multipleOf', 'a number other than 0', (value) => value !== 0),
    pattern: keywords.string('pattern'),
    uniqueItems: keywords.get('uniqueItems', 'true or false', (value) => typeof value === 'boolean'),
    prefixItems: keywords.schemas(isTuple ? 'items' : 'prefixItems'),
    items: keywords.schema(isTuple ? 'additionalItems' : 'items'),
    properties: keywords.schemasByName('properties'),
    patternProperties: keywords.schemasByName('patternProperties'),
    required: json.has('required') ? new Set(keywords.get('required', 'an array of strings', isStrings)) : undefined,
    dependencies: dependenciesOf(keywords),
    allOf: keywords.schemas('allOf'),
    anyOf: keywords.schemas('anyOf'),
    oneOf: keywords.schemas('oneOf'),
  }
  const rules: Rules = Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined))
  for (const name of SUBSCHEMAS) if (json.has(name)) rules[name] = keywords.schema(name)
  for (const name of COUNT_KEYWORDS) {
    if (json.has(name)) rules[name] = keywords.number(name, 'a count', Number.isInteger)?.value
  }
  if (rules.contains !== undefined) rules.minContains ??= 1
  return rules
}

function typesOf(keywords: Keywords): Set<ValueType> | undefined {
  const isType = (name: Json) => name === 'number' || (name !== 'fraction' && VALUE_TYPES.some((type) => type === name))
  const listed = (value: Json) => (Array.isArray(value) ? value : [value])
  const written = keywords.get('type', 'names of types', (value): value is Json => listed(value).every(isType))
  if (written === undefined) return undefined
  const names = listed(written).flatMap((name) => (name === 'number' ? ['integer', 'fraction'] : [name]))
  return new Set(VALUE_TYPES.filter((type) => names.includes(type)))
}

function valuesOf(keywords: Keywords): Map<string, Json> | undefined {
  const keyed = (values: readonly Json[]) => values.map((value) => [keyOf(value, keywords.place), value] as const)
  const listed = keywords.get('enum', 'an array', (value) => Array.isArray(value))
  const values = listed && new Map(keyed(listed))
  const constant = keywords.json.get('const')
  return constant === undefined ? values : new Map(keyed([constant]).filter(([key]) => values?.has(key) ?? true))
}

/** In draft 4, `exclusiveMinimum` is a boolean that changes `minimum`. */
function boundsOf(keywords: Keywords): Bound[] | undefined {
  const bounds: Bound[] = []
  for (const [direction, plain, exclusive] of [
    [1, 'minimum', 'exclusiveMinimum'],
    [-1, 'maximum', 'exclusiveMaximum'],
  ] as const) {
    const flag = keywords.json.get(exclusive)
    const value = keywords.number(plain)
    if (value !== undefined) bounds.push({ direction, value, isExclusive: flag === true })
    const limit = typeof flag === 'boolean' ? undefined : keywords.number(exclusive)
    if (limit !== undefined) bounds.push({ direction, value: limit, isExclusive: true })
  }
  return bounds.length === 0 ? undefined : bounds
}

function dependenciesOf(keywords: Keywords): [string, Rules][] | undefined {
  const dependencies = ['dependencies', 'dependentRequired', 'dependentSchemas'].flatMap((keyword) =>
    [...(keywords.object(keyword) ?? [])].map(([name, value]): [string, Rules] => [
      name,
      isStrings(value) ? { required: new Set(value) } : keywords.parse(value, keywords.place.at(keyword).at(name)),
    ]),
  )
  return dependencies.length === 0 ? undefined : dependencies
}

function isStrings(json: Json): json is string[] {
  return Array.isArray(json) && json.every((item) => typeof item === 'string')
}

/** The keywords of one schema, each read as the type that it must have. */
class Keywords {
  readonly json: JsonObject
  readonly place: Place
  readonly parse: (json: Json, place: Place) => Rules
  readonly #scope: Scope

  constructor(json: JsonObject, scope: Scope, place: Place, parse: Keywords['parse']) {
    this.json = json
    this.place = place
    this.parse = parse
    this.#scope = scope
  }

  get<Value extends Json>(name: string, expected: string, fits: (json: Json) => json is Value): Value | undefined {
    const value = this.json.get(name)
    if (value === undefined || fits(value)) return value
    // Draft 3 has `"required": true` on a property. It is common in old schemas, and later drafts give it no meaning.
    const isFree =
      name === 'required' ? typeof value === 'boolean' : !this.#scope.isRecent && RECENT_KEYWORDS.test(name)
    if (this.#scope.isNew && !isFree) throw mismatch(expected, value, this.place.at(name))
    return undefined
  }

  string(name: string): string | undefined {
    return this.get(name, 'a string', (json) => typeof json === 'string')
  }

  number(name: string, expected = 'a number', fits = (_: number) => true): JsonNumber | undefined {
    return this.get(name, expected, (json): json is JsonNumber => json instanceof JsonNumber && fits(json.value))
  }

  object(name: string): JsonObject | undefined {
    return this.get(name, 'an object', (json) => json instanceof Map)
  }

  schema(name: string): Rules | undefined {
    const json = this.get(name, 'a schema', (one) => one instanceof Map || typeof one === 'boolean')
    return json === undefined ? undefined : this.parse(json, this.place.at(name))
  }

  schemas(name: string): Rules[] | undefined {
    const list = this.get(name, 'an array of schemas', (json) => Array.isArray(json))
    return list?.map((json, index) => this.parse(json, this.place.at(name).at(index)))
  }

  schemasByName(name: string): Map<string, Rules> | undefined {
    const members = this.object(name)
    return members && new Map([...members].map(([key, json]) => [key, this.parse(json, this.place.at(name).at(key))]))
  }
}
