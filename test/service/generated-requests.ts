// Random requests for the operations of an OpenAPI document: mostly valid, so that they reach the handlers, with
// hostile values mixed in.

import type { SeededRandom } from '../../host/simulated/random.ts'

export interface Schema {
  readonly type?: string | readonly string[]
  readonly enum?: readonly unknown[]
  readonly const?: unknown
  readonly anyOf?: readonly Schema[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly minimum?: number
  readonly maximum?: number
  readonly minItems?: number
  readonly maxItems?: number
  readonly maxLength?: number
}

export interface Operation {
  readonly parameters: readonly {
    readonly name: string
    readonly in: string
    readonly required?: boolean
    readonly schema: Schema
  }[]
  readonly requestBody?: { readonly content: { readonly 'application/json': { readonly schema: Schema } } }
}

const HOSTILE_CHANCE = 0.08
const HOSTILE_TEXTS = ['', ' ', '__proto__', 'constructor', '\0', '\r\nx: y', '\ud800', '😀', '*', 'x'.repeat(2000)]
const HOSTILE_VALUES = [null, true, -1, 0.5, 2 ** 31, 2 ** 53, 1e300, [], {}, [[]], [null], ...HOSTILE_TEXTS]

export class RequestGenerator {
  readonly #random: SeededRandom
  readonly #known: (name: string, path: string) => string | undefined

  /** `known` gives an existing value for a parameter or a member, such as the id of a queue. */
  constructor(random: SeededRandom, known: (name: string, path: string) => string | undefined) {
    this.#random = random
    this.#known = known
  }

  generate(path: string, { parameters, requestBody }: Operation): { target: string; body: unknown } {
    const query = new URLSearchParams()
    let target = path
    for (const { name, in: place, schema } of parameters) {
      const value = this.#value(schema, name, path)
      if (place === 'path') target = target.replace(`{${name}}`, encodeURIComponent(String(value).toWellFormed()))
      else if (this.#random.chance(0.5)) for (const one of [value].flat()) query.append(name, String(one))
    }
    const body = requestBody && this.#value(requestBody.content['application/json'].schema, '', path)
    return { target: `${target}?${query}`, body }
  }

  #value(schema: Schema, name: string, path: string): unknown {
    const random = this.#random
    if (random.chance(HOSTILE_CHANCE)) return random.pick(HOSTILE_VALUES)
    if (schema.const !== undefined) return schema.const
    if (schema.enum !== undefined) return random.pick(schema.enum)
    if (schema.anyOf !== undefined) return this.#value(random.pick(schema.anyOf), name, path)
    const { properties = {}, required = [], items = {}, minimum = 0, maximum = 2 ** 53, minItems = 0 } = schema
    switch ([schema.type].flat()[0]) {
      case 'object': {
        const present = Object.entries(properties).filter(([member]) => required.includes(member) || random.chance(0.5))
        return Object.fromEntries(present.map(([member, inner]) => [member, this.#value(inner, member, path)]))
      }
      case 'array':
        return Array.from({ length: minItems + random.below(3) }, () => this.#value(items, name, path))
      case 'integer':
      case 'number':
        return random.pick([minimum, minimum, minimum + 1, maximum])
      case 'boolean':
        return random.chance(0.5)
      case 'string':
        return this.#known(name, path) ?? `text-${1000 + random.below(9000)}`
      default:
        return random.pick(HOSTILE_VALUES)
    }
  }
}
