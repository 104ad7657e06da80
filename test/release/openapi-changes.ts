// The changes between two OpenAPI documents that would break a client of the older one. Both must list every path, with
// their schemas in place. A request may only become more liberal, and a response may only gain fields.

import type { Json } from '../clients/instances/service.ts'

const LOWER_LIMITS = ['minimum', 'minLength', 'minItems']
const UPPER_LIMITS = ['maximum', 'maxLength', 'maxItems', 'maxProperties']

export function breakingChanges(older: Json, newer: Json): string[] {
  return Object.entries<Json>(older.paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) => {
      const successor = newer.paths[path]?.[method]
      const changes = successor === undefined ? ['is gone'] : [...operationChanges(operation, successor)]
      return changes.map((change) => `${method.toUpperCase()} ${path}: ${change}`)
    }),
  )
}

const schemaOf = (part: Json): Json => part?.content?.['application/json']?.schema

function parametersOf({ parameters }: Json): Json {
  return {
    properties: Object.fromEntries(parameters.map(({ name, schema }: Json) => [name, schema])),
    required: parameters.flatMap((one: Json) => (one.required && one.in !== 'header' ? one.name : [])),
  }
}

function* operationChanges(older: Json, newer: Json): Iterable<string> {
  if (older['x-access'] !== newer['x-access']) yield `needs ${newer['x-access']}, not ${older['x-access']}`
  yield* requestChanges(parametersOf(older), parametersOf(newer), 'parameters')
  const body = schemaOf(older.requestBody)
  if (body !== undefined) yield* requestChanges(body, schemaOf(newer.requestBody), 'body')
  for (const [status, response] of Object.entries(older.responses)) {
    if (newer.responses[status] === undefined) yield `the status ${status} is gone`
    else if (schemaOf(response)) yield* responseChanges(schemaOf(response), schemaOf(newer.responses[status]), status)
  }
}

type Compare = (older: Json, newer: Json, at: string) => Iterable<string>

/** null unless the schema is a choice between others. */
function typesOf(schema: Json): Json[] | null {
  return schema.anyOf ?? (Array.isArray(schema.type) ? schema.type.map((type: string) => ({ ...schema, type })) : null)
}

/** An enumeration means the same whether or not it states the type of its values. */
function variantsOf(schema: Json): Json[] {
  const exactly = (one: Json) => ({ const: one, type: one === null ? 'null' : typeof one })
  return typesOf(schema) ?? schema.enum?.map(exactly) ?? [schema]
}

const fits = (changes: Iterable<string>): boolean => [...changes].length === 0

function* memberChanges(older: Json, newer: Json, at: string, compare: Compare): Iterable<string> {
  for (const [name, schema] of Object.entries(older.properties ?? {})) {
    yield* compare(schema, newer.properties?.[name], `${at}.${name}`)
  }
  if (older.items !== undefined) yield* compare(older.items, newer.items, `${at}[]`)
}

function* requestChanges(older: Json, newer: Json, at: string): Iterable<string> {
  if (newer === undefined) return yield `${at} is gone`
  if ([older, newer].some((schema) => variantsOf(schema)[0] !== schema)) {
    const isAccepted = (variant: Json) => variantsOf(newer).some((other) => fits(requestChanges(variant, other, at)))
    if (!variantsOf(older).every(isAccepted)) yield `${at} accepts fewer values`
    return
  }
  for (const keyword of ['type', 'const', 'pattern']) {
    if (newer[keyword] !== undefined && newer[keyword] !== older[keyword]) yield `${at} has another ${keyword}`
  }
  for (const limit of LOWER_LIMITS) if (newer[limit] > (older[limit] ?? -Infinity)) yield `${at} has a higher ${limit}`
  for (const limit of UPPER_LIMITS) if (newer[limit] < (older[limit] ?? Infinity)) yield `${at} has a lower ${limit}`
  for (const name of newer.required ?? []) if (!older.required?.includes(name)) yield `${at}.${name} is required`
  yield* memberChanges(older, newer, at, requestChanges)
}

function* responseChanges(older: Json, newer: Json, at: string): Iterable<string> {
  if (newer === undefined) return yield `${at} is gone`
  if (typesOf(older) !== null || typesOf(newer) !== null) {
    const isKnown = (variant: Json) =>
      (typesOf(older) ?? [older]).some((one: Json) => fits(responseChanges(one, variant, at)))
    if (!(typesOf(newer) ?? [newer]).every(isKnown)) yield `${at} has a new type`
    return
  }
  if (older.type !== undefined && newer.type !== older.type) yield `${at} has another type`
  for (const name of older.required ?? []) if (!newer.required?.includes(name)) yield `${at}.${name} is optional`
  yield* memberChanges(older, newer, at, responseChanges)
}
