// Extreme requests for an operation of the OpenAPI document. Each is an ordinary request in which one place, which the
// schema names or not, is as large as the request allows.

import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { Operation, Schema } from '../generated-requests.ts'

/** Leaves room for the other headers in the 16 KiB of a request's head. */
const MAX_TARGET_SIZE = 14_000
/** Marks the extreme place in a body, until the room that is left for it is known. */
const HOLE = '"\0"'
const UNKNOWN: Schema = {}

/** An existing value for a parameter or a member, such as the id of a queue. */
export type Known = (name: string, path: string) => string | undefined

/** As many items as fit into `size` characters. */
function listOf(size: number, item: (index: number) => string): string {
  const items: string[] = []
  for (let left = size - 2, next = item(0); next.length < left; next = item(items.length)) {
    items.push(next)
    left -= next.length + 1
  }
  return items.join(',')
}

const repeated = (size: number, unit: string) => unit.repeat(Math.max(0, Math.floor(size / Buffer.byteLength(unit))))

/** JSON of almost `size` bytes that does not depend on a schema. */
export const FILLERS: readonly ((size: number) => string)[] = [
  (size) => `[${repeated(size - 3, '{},')}0]`,
  (size) => `[${repeated(size - 3, '[],')}0]`,
  (size) => `[${repeated(size - 3, '0,')}0]`,
  (size) => `{${listOf(size, (index) => `"${index.toString(36)}":{}`)}}`,
  (size) => `{${listOf(size, (index) => `"${index.toString(36)}":""`)}}`,
  (size) => repeated(size / 2, '[') + repeated(size / 2, ']'),
  (size) => `[${repeated(size - 3, `${'['.repeat(50)}${']'.repeat(50)},`)}0]`,
  (size) => repeated(size, '9'),
]
const TEXT_UNITS = ['x', '9', 'a.', 'a-', ' ', '€', '~', ',', '\\u0000', '\\"']

export class ExtremeRequests {
  readonly #random: SeededRandom
  readonly #known: Known
  readonly #path: string
  readonly #operation: Operation

  constructor(random: SeededRandom, known: Known, path: string, operation: Operation) {
    this.#random = random
    this.#known = known
    this.#path = path
    this.#operation = operation
  }

  get #schema(): Schema | undefined {
    return this.#operation.requestBody?.content['application/json']?.schema
  }

  /** With `extreme`, the parameter of that name is as large, or repeated as often, as its schema or a URL allows. */
  target(extreme?: string): string {
    let target = this.#path
    let query = ''
    for (const { name, in: place, required, schema } of this.#operation.parameters) {
      const ordinary = encodeURIComponent(String([JSON.parse(this.#ordinary(schema, name))].flat()[0]))
      const long = repeated(MAX_TARGET_SIZE, encodeURIComponent(JSON.parse(`"${this.#random.pick(TEXT_UNITS)}"`)))
      if (place === 'path') target = target.replace(`{${name}}`, name === extreme ? long : ordinary)
      else if (place !== 'query') continue
      else if (name !== extreme) query += required || this.#known(name, this.#path) ? `${name}=${ordinary}&` : ''
      else if (schema.type === 'integer' && name !== 'time_wait') query += `${name}=${this.#largest(schema)}&`
      else query += this.#random.chance(0.5) ? `${name}=${long}&` : repeated(MAX_TARGET_SIZE, `${name}=${ordinary}&`)
    }
    return `${target}?${query}`
  }

  ordinaryBody(): string | undefined {
    return this.#schema && this.#ordinary(this.#schema, '')
  }

  /** One body for each place of the schema, in random order. Each is built when it is called. */
  bodies(maxSize: number): (() => string)[] {
    const places = this.#schema === undefined ? [] : this.#places(this.#schema, '')
    const keyed = places.map((place) => ({ place, key: this.#random.below(2 ** 30) }))
    return keyed
      .sort((a, b) => a.key - b.key)
      .map(({ place: { text, schema, name } }) => () => {
        const extreme = this.#extreme(schema, name, maxSize - Buffer.byteLength(text))
        return text.replace(HOLE, () => extreme)
      })
  }

  /** Values for `schema` that have a HOLE, and the schema of the hole. */
  #places(schema: Schema, name: string): { text: string; schema: Schema; name: string }[] {
    const inner = Object.entries({ ...schema.properties, ...(schema.properties && { unknown: UNKNOWN }) }).flatMap(
      ([member, own]) =>
        this.#places(own, member).map((place) => ({ ...place, text: this.#object(schema, { [member]: place.text }) })),
    )
    const items = schema.items ? this.#places(schema.items, name) : []
    const choices = (schema.anyOf ?? []).flatMap((choice) => this.#places(choice, name))
    const wrapped = items.map((place) => ({ ...place, text: `[${place.text}]` }))
    return [{ text: HOLE, schema, name }, ...inner, ...wrapped, ...choices]
  }

  /** Mostly of the right type, so that it reaches the handler unless the schema has a limit. */
  #extreme(schema: Schema, name: string, size: number): string {
    const random = this.#random
    const { items, maxItems } = schema
    const type = [schema.type].flat()[0]
    if ((type === 'integer' || type === 'number') && random.chance(0.8)) return String(this.#largest(schema))
    if (schema.maxLength !== undefined && random.chance(0.5))
      return `"${random.pick(TEXT_UNITS).repeat(schema.maxLength)}"`
    if (random.chance(0.2) || (type !== 'string' && items === undefined)) return random.pick(FILLERS)(size)
    if (items === undefined) return `"${repeated(size - 2, random.pick(TEXT_UNITS))}"`
    const areDistinct = random.chance(0.5)
    const list = listOf(size, (index) => this.#ordinary(items, name, areDistinct ? index : 0))
    return maxItems !== undefined && random.chance(0.5)
      ? JSON.stringify(JSON.parse(`[${list}]`).slice(0, maxItems))
      : `[${list}]`
  }

  #largest({ maximum }: Schema): number {
    return maximum ?? this.#random.pick([2 ** 31 - 1, Number.MAX_SAFE_INTEGER])
  }

  #object({ properties = {}, required = [] }: Schema, own: Readonly<Record<string, string>>, index = 0): string {
    const members = Object.fromEntries(required.map((name) => [name, this.#ordinary(properties[name]!, name, index)]))
    return `{${Object.entries({ ...members, ...own }).map(([name, text]) => `"${name}":${text}`)}}`
  }

  /** The least valid value. An `index` above 0 makes it differ from the others. */
  #ordinary(schema: Schema, name: string, index = 0): string {
    const fixed = schema.const ?? schema.enum?.[0]
    if (fixed !== undefined) return JSON.stringify(fixed)
    if (schema.anyOf !== undefined) return this.#ordinary(schema.anyOf[0]!, name, index)
    switch ([schema.type].flat()[0]) {
      case 'object':
        return this.#object(schema, {}, index)
      case 'array':
        return `[${this.#ordinary(schema.items ?? UNKNOWN, name, index)}]`
      case 'integer':
      case 'number':
        return String(Math.max(0, schema.minimum ?? 0) + index)
      case 'boolean':
        return 'false'
      default:
        return JSON.stringify((index === 0 ? this.#known(name, this.#path) : undefined) ?? `text${index}`)
    }
  }
}
