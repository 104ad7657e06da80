// The routes of docs/reference/rest-routes.md, from the /openapi.json of a simulated node.

import { Nodes } from '../../test/harness/nodes.ts'
import { RestClient, SERVICE } from '../../test/service/rest-client.ts'
import { code, plain, type Sections } from './markdown.ts'

interface Schema {
  readonly $ref?: string
  readonly type?: string
  readonly description?: string
  readonly const?: unknown
  readonly enum?: readonly unknown[]
  readonly default?: unknown
  readonly minimum?: number
  readonly maximum?: number
  readonly maxLength?: number
  readonly maxItems?: number
  readonly required?: readonly string[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
}

interface Operation {
  readonly operationId: string
  readonly tags: readonly string[]
  readonly summary: string
  readonly security: readonly object[]
  readonly 'x-access': string
  readonly 'x-aliases'?: readonly string[]
  readonly parameters: readonly { name: string; in: string; required: boolean; schema: Schema }[]
  readonly requestBody?: { readonly content: Readonly<Record<string, { schema: Schema }>> }
}

interface Document {
  readonly tags: readonly { name: string }[]
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
}

/** Fewer fields are explained again, which spares the reader a look-up. */
const MIN_REPEATED_FIELDS = 3
/** Nearly every route of instances has these two aliases, so the page names them once. */
const KAFKA_ALIAS = /^\/v2\/(kafka\/\{project_id\}|\{project_id\}\/kafka)\/instances/
const ALTERNATIVES = new Intl.ListFormat('en-GB', { type: 'disjunction' })

export async function restRouteSections(): Promise<Sections> {
  const { tags, paths } = await openApiDocument()
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ line: `${method.toUpperCase()} ${path}`, operation })),
  )
  const contents = tags.map(({ name }) => `[${name}](#${name.toLowerCase().replaceAll(' ', '-')})`).join(' · ')
  const explainedBy = new Map<string, string>()
  const sections = tags.map(({ name }) => {
    const tagged = routes.filter(({ operation }) => operation.tags.includes(name))
    return `## ${name}\n\n${tagged.map(({ line, operation }) => routeText(line, operation, explainedBy)).join('\n\n')}`
  })
  return { routes: [contents, ...sections].join('\n\n') }
}

/** The document with each reference to a schema replaced by that schema. */
async function openApiDocument(): Promise<Document> {
  const nodes = await Nodes.start(1, SERVICE)
  const { body } = await new RestClient(nodes).expect(200, 'GET', '/openapi.json')
  await nodes.stop(1)
  const resolved = (value: object): Document =>
    JSON.parse(JSON.stringify(value), (_key, inner: Schema | null) => {
      const [, name] = inner?.$ref?.split('#/components/schemas/') ?? []
      return name === undefined ? inner : resolved(body.components.schemas[name])
    })
  return resolved(body)
}

function routeText(line: string, operation: Operation, explainedBy: Map<string, string>): string {
  const { operationId, summary, security, parameters, requestBody } = operation
  const isSigned = operation['x-access'] === 'public' && security.length > 0
  const role = isSigned ? "an instance user's signature" : code(operation['x-access'])
  const parametersIn = (place: string) =>
    parameters.filter((one) => one.in === place).map(({ name, schema, required }) => fieldText(name, schema, required))
  const body = Object.entries(requestBody?.content ?? {}).flatMap(([mediaType, { schema }]) =>
    mediaType === 'application/json' ? fieldsOf(schema, '') : [code(mediaType)],
  )
  const details = {
    Headers: parametersIn('header'),
    Query: withoutRepeats(parametersIn('query'), operationId, explainedBy),
    Body: withoutRepeats(body, operationId, explainedBy),
    'Also at': (operation['x-aliases'] ?? []).filter((path) => !KAFKA_ALIAS.test(path)).map(code),
  }
  const lines = Object.entries(details)
    .filter(([, items]) => items.length > 0)
    .map(([label, items]) => `- ${label}: ${items.join(', ')}`)
  const head = `**${code(line)}** (${operationId})<br>\n${plain(summary)}. Role: ${role}.`
  return lines.length === 0 ? head : `${head}\n\n${lines.join('\n')}`
}

/** Fields that an earlier route has explained are only named. `explainedBy` has that route's id for each field. */
function withoutRepeats(fields: readonly string[], operationId: string, explainedBy: Map<string, string>): string[] {
  const repeated = [...Map.groupBy(fields, (field) => explainedBy.get(field))].filter(
    ([earlier, shared]) => earlier !== undefined && shared.length >= MIN_REPEATED_FIELDS,
  )
  const own = fields.filter((field) => !repeated.some(([, shared]) => shared.includes(field)))
  for (const field of own) if (!explainedBy.has(field)) explainedBy.set(field, operationId)
  const namesOf = (some: readonly string[]) => some.map((field) => field.split(' ', 1)[0]).join(', ')
  const parts = [own.join(', '), ...repeated.map(([earlier, shared]) => `as in ${earlier}: ${namesOf(shared)}`)]
  return fields.length === 0 ? [] : [parts.filter((part) => part !== '').join('; ')]
}

/** The fields of an object and of the objects within it, such as `messages[].body`. */
function fieldsOf({ items, anyOf = [], properties = {}, required = [] }: Schema, path: string): string[] {
  if (items !== undefined) return fieldsOf(items, `${path}[]`)
  const own = Object.entries(properties).flatMap(([key, schema]) => {
    const name = path === '' ? key : `${path}.${key}`
    return [fieldText(name, schema, required.includes(key)), ...fieldsOf(schema, name)]
  })
  return [...new Set([...own, ...anyOf.flatMap((one) => fieldsOf(one, path))])]
}

function fieldText(name: string, schema: Schema, isRequired: boolean): string {
  const notes = [
    typeText(schema),
    ...(schema.default === undefined ? [] : [`default ${code(String(schema.default))}`]),
    ...(schema.description === undefined ? [] : [plain(schema.description)]),
  ]
  return `${isRequired ? `**${code(name)}**` : code(name)} (${notes.join('; ')})`
}

function typeText(schema: Schema): string {
  const { type = 'any JSON', anyOf, items, minimum, maximum, maxLength, maxItems } = schema
  const values = schema.const === undefined ? schema.enum : [schema.const]
  if (values !== undefined) return ALTERNATIVES.format(values.map((value) => code(value === '' ? '""' : String(value))))
  if (anyOf !== undefined) return [...new Set(anyOf.map(typeText))].join(' or ')
  if (items !== undefined) return `array${maxItems === undefined ? '' : ` ≤ ${maxItems}`} of ${typeText(items)}`
  if (maxLength !== undefined) return `${type} ≤ ${maxLength}`
  if (minimum === undefined) return maximum === undefined ? type : `${type} ≤ ${maximum}`
  return maximum === undefined ? `${type} ≥ ${minimum}` : `${type}, ${minimum} to ${maximum}`
}
