// The OpenAPI 3.1 document of a route table, and the route that serves it.

import * as Type from 'typebox'
import type { HttpResponse } from '../../host/http.ts'
import { jsonResponse } from './json-response.ts'
import { mapValues, NamedSchemas, objectAt, type Schema } from './openapi-schemas.ts'
import { type Route, route } from './route.ts'

/** What the document says beyond the rows. */
export interface ApiNames {
  /** By tag and id, the method and the path of an operation. */
  readonly operations: Readonly<Record<string, Readonly<Record<string, string>>>>
  /** By name, the place of a schema that operations share. */
  readonly shapes: Readonly<Record<string, string>>
  /** By operation id. */
  readonly byHandler: Readonly<Record<string, ByHandler>>
}

/** What a handler reads or writes by itself, so that its row does not show it. */
interface ByHandler {
  readonly header?: string
  readonly responseHeader?: string
  readonly body?: object
}

interface Operation {
  readonly row: Route
  readonly path: string
  /** null in the flat document, and for a route without a name. */
  readonly name: ({ readonly id: string; readonly tag: string } & ByHandler) | null
  readonly aliases: readonly string[]
}

const TEXT = { type: 'string' }

const asJson = (schema: object) => ({ 'application/json': { schema } })
const errorResponse = (description: string) => ({
  description,
  content: asJson({ $ref: '#/components/schemas/Error' }),
})
const retriableError = (description: string) => ({
  ...errorResponse(description),
  headers: { 'Retry-After': { description: 'Seconds', schema: { type: 'integer' } } },
})
const responseNamed = (name: string) => ({ $ref: `#/components/responses/${name}` })

const ErrorBody = Type.Object({
  error_code: Type.String({ description: 'Such as DMS.10240101 or KMS.0205' }),
  error_msg: Type.String(),
  code: Type.Optional(Type.Integer({ description: 'The number in error_code; not for identity and keys' })),
  message: Type.Optional(Type.String({ description: 'The same as error_msg; not for identity and keys' })),
  error: Type.Optional(Type.Object({}, { description: "For identity and keys, the error in their clients' form" })),
})

const COMPONENTS = {
  securitySchemes: {
    token: { type: 'apiKey', in: 'header', name: 'X-Auth-Token', description: 'From POST /v3/auth/tokens' },
    accessKey: { type: 'http', scheme: 'basic', description: "An access key's id and secret" },
    signature: {
      type: 'apiKey',
      in: 'header',
      name: 'Authorization',
      description: 'SDK-HMAC-SHA256 of each request, with X-Sdk-Date. Generated clients do not compute it',
    },
  },
  responses: {
    Unauthorized: errorResponse('The credentials are missing, wrong or expired'),
    Forbidden: errorResponse('A role, a policy or an ACL does not allow the call'),
    TooManyRequests: retriableError('The caller has reached a limit; try again later'),
    Unavailable: retriableError('The node cannot serve the call at present; try again later'),
    Error: errorResponse('Another error'),
  },
}

/** `routes`, and /openapi.json, which describes them and itself. */
export function withOpenApi(routes: readonly Route[], names: ApiNames): Route[] {
  const documents = new Map<boolean, HttpResponse>()
  const all: Route[] = [
    ...routes,
    route({
      method: 'GET',
      paths: ['/openapi.json'],
      summary: 'Describes this API',
      access: 'public',
      query: Type.Object({
        flat: Type.Optional(
          Type.Boolean({ description: 'Lists every path that is served, with its schemas in place' }),
        ),
      }),
      responses: { 200: Type.Object({}) },
      audit: null,
      handle: ({ query: { flat = false } }) => {
        if (!documents.has(flat)) documents.set(flat, flat ? flatDocument(all) : namedDocument(all, names))
        return documents.get(flat)!
      },
    }),
  ]
  return all
}

function flatDocument(routes: readonly Route[]): HttpResponse {
  const operations = routes.flatMap((row) => row.paths.map((path) => ({ row, path, name: null, aliases: [] })))
  return documentOf(operations, {}, [])
}

/** It leaves out the routes that only say that a feature is not supported. */
function namedDocument(routes: readonly Route[], names: ApiNames): HttpResponse {
  const byLine = new Map(
    Object.entries(names.operations).flatMap(([tag, ids]) =>
      Object.entries(ids).map(([id, line]) => [line, { id, tag, ...names.byHandler[id] }]),
    ),
  )
  const supported = routes.filter(({ responses }) => Object.keys(responses).length > 0)
  const operations = supported.flatMap((row) => operationsOf(row, byLine))
  const shapes = mapValues(names.shapes, (place) => shapeAt(operations, place))
  return documentOf(operations, shapes, Object.keys(names.operations))
}

function operationsOf(row: Route, byLine: ReadonlyMap<string, Operation['name']>): Operation[] {
  const nameOf = (path: string) => byLine.get(`${row.method} ${path}`) ?? null
  const named = row.paths.filter((path) => nameOf(path) !== null)
  const paths = named.length > 0 ? named : row.paths.slice(0, 1)
  const aliases = row.paths.filter((path) => !paths.includes(path))
  return paths.map((path, at) => ({ row, path, name: nameOf(path), aliases: at === 0 ? aliases : [] }))
}

function shapeAt(operations: readonly Operation[], place: string): Schema {
  const [id, part, ...members] = place.split('.')
  const row = operations.find(({ name }) => name?.id === id)?.row
  const root = part === 'body' ? row?.body : Object.values(row?.responses ?? {})[0]
  const shape = objectAt(typeof root === 'object' && root !== null ? root : undefined, members)
  if (shape === undefined) throw new Error(`operation-names.ts names a shape at ${place}, where there is no object`)
  return shape
}

function documentOf(operations: readonly Operation[], shapes: Record<string, Schema>, tags: readonly string[]) {
  const schemas = new NamedSchemas({ ...shapes, Error: ErrorBody })
  const paths: Record<string, object> = {}
  for (const operation of operations) {
    const path = operation.path.replace(/\*$/, '{*}')
    paths[path] = { ...paths[path], [operation.row.method.toLowerCase()]: describe({ ...operation, path }, schemas) }
  }
  return jsonResponse(200, {
    openapi: '3.1.0',
    info: { title: 'Milena REST API', version: '1' },
    tags: tags.map((name) => ({ name })),
    paths,
    components: { ...COMPONENTS, schemas: schemas.definitions },
  })
}

function describe({ row, path, name, aliases }: Operation, schemas: NamedSchemas) {
  const { summary, access, body, audit, isAuditedByHandler = false } = row
  const { header, responseHeader, body: rawBody } = name ?? {}
  const contentOf = (content: Schema | string) =>
    typeof content === 'string' ? { [content]: { schema: TEXT } } : asJson(schemas.use(content))
  const content = body === undefined ? rawBody : contentOf(body)
  const successes = mapValues(row.responses, (success) => ({
    description: 'Success',
    ...(responseHeader && { headers: { [responseHeader]: { required: true, schema: TEXT } } }),
    ...(success !== null && { content: contentOf(success) }),
  }))
  const security = securityOf(row)
  return {
    ...(name !== null && { operationId: name.id, tags: [name.tag] }),
    summary,
    security,
    'x-access': access,
    'x-audited': audit !== null || isAuditedByHandler,
    ...(aliases.length > 0 && { 'x-aliases': aliases }),
    parameters: [
      ...parametersOf(row, path, schemas),
      ...(header === undefined ? [] : [{ name: header, in: 'header', required: true, schema: TEXT }]),
    ],
    requestBody: content && { required: true, content },
    responses: {
      ...successes,
      ...(security.length > 0 && { 401: responseNamed('Unauthorized'), 403: responseNamed('Forbidden') }),
      429: responseNamed('TooManyRequests'),
      503: responseNamed('Unavailable'),
      default: responseNamed('Error'),
    },
  }
}

/** A public route that authenticates by itself takes the signature of an instance's user. */
function securityOf({ access, authenticate }: Route): object[] {
  if (access !== 'public') return [{ token: [] }, { signature: [] }, { accessKey: [] }]
  return authenticate === undefined ? [] : [{ signature: [] }]
}

function parametersOf({ params, query }: Route, path: string, schemas: NamedSchemas): object[] {
  const inPath = Array.from(path.matchAll(/\{([\w*]+)\}/g), ([, name = '']) => ({
    name,
    in: 'path',
    required: true,
    schema: schemas.use(params?.properties[name] ?? TEXT),
  }))
  const required: readonly string[] = query?.required ?? []
  const inQuery = Object.entries(query?.properties ?? {}).map(([name, schema]) => ({
    name,
    in: 'query',
    required: required.includes(name),
    schema: schemas.use(schema),
  }))
  return [...inPath, ...inQuery]
}
