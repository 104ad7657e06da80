// The routes' schemas as generators of clients need them: shared shapes by name, and nothing left to a wrong default.

const MAX_INT32 = 2 ** 31 - 1

/** The keywords of JSON Schema that this file follows. */
export interface Schema {
  readonly type?: unknown
  readonly enum?: readonly unknown[]
  readonly maximum?: number
  readonly properties?: Readonly<Record<string, Schema>>
  readonly patternProperties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema | boolean
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
}

export const mapValues = <From, To>(record: Readonly<Record<string, From>>, map: (value: From) => To) =>
  Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value)]))

/** The object at the end of `members`. It looks through arrays, and through unions such as that with null. */
export function objectAt(schema: Schema | undefined, members: readonly string[]): Schema | undefined {
  if (schema?.items !== undefined) return objectAt(schema.items, members)
  if (schema?.anyOf !== undefined) return schema.anyOf.flatMap((one) => objectAt(one, members) ?? [])[0]
  if (schema?.properties === undefined) return undefined
  const [first, ...rest] = members
  return first === undefined ? schema : objectAt(schema.properties[first], rest)
}

/** Generators need the values of an enumeration to have one type. */
function withTypedEnums(schema: Schema): Schema {
  const { enum: values, ...rest } = schema
  if (values === undefined || schema.type !== undefined) return schema
  const byType = Map.groupBy(values, (value) => (value === null ? 'null' : typeof value))
  const anyOf = Array.from(byType, ([type, same]) => ({ type, enum: same }))
  return anyOf.length === 1 ? { ...rest, ...anyOf[0] } : { ...rest, anyOf }
}

export class NamedSchemas {
  readonly #shapes: Readonly<Record<string, Schema>>
  /** By JSON text, because TypeBox copies a schema to make it optional. */
  readonly #names: ReadonlyMap<string, string>

  constructor(shapes: Readonly<Record<string, Schema>>) {
    this.#shapes = shapes
    this.#names = new Map(Object.entries(shapes).map(([name, shape]) => [JSON.stringify(shape), name]))
  }

  get definitions(): Record<string, object> {
    return mapValues(this.#shapes, (shape) => this.#define(shape))
  }

  /** A reference if the shape has a name; otherwise its definition. */
  use(schema: Schema): object {
    const name = schema.properties && this.#names.get(JSON.stringify(schema))
    return name === undefined ? this.#define(schema) : { $ref: `#/components/schemas/${name}` }
  }

  #define(given: Schema): object {
    const { patternProperties, ...schema } = withTypedEnums(given)
    const { type, maximum = Number.POSITIVE_INFINITY, properties, items, anyOf } = schema
    const { '^.*$': anyMember, ...patterns } = patternProperties ?? {}
    const use = (inner: Schema) => this.use(inner)
    return {
      ...schema,
      // Java's and Go's generators make 32 bits of an integer without a format, which times and offsets exceed.
      ...(type === 'integer' && maximum > MAX_INT32 && { format: 'int64' }),
      // Several generators take an object without members for one that must be empty.
      ...(properties && Object.keys(properties).length === 0 && { additionalProperties: true }),
      ...(properties && { properties: mapValues(properties, use) }),
      // Few generators read patternProperties, with which TypeBox writes a map.
      ...(anyMember && { additionalProperties: use(anyMember) }),
      ...(Object.keys(patterns).length > 0 && { patternProperties: patterns }),
      ...(items && { items: use(items) }),
      ...(anyOf && { anyOf: anyOf.map(use) }),
    }
  }
}
