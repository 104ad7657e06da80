// The OpenAPI 3.1 document of a route table, and the route that serves it.

import type { HttpResponse } from '../../../host/http.ts'
import { jsonResponse } from './json-response.ts'
import { type Route, route } from './route.ts'

const asJson = (schema: object) => ({ 'application/json': { schema } })

const COMPONENTS = {
  securitySchemes: {
    token: { type: 'apiKey', in: 'header', name: 'X-Auth-Token', description: 'From POST /v3/auth/tokens' },
    signature: { type: 'apiKey', in: 'header', name: 'Authorization', description: 'SDK-HMAC-SHA256' },
  },
  responses: {
    Error: {
      description: 'An error',
      content: asJson({
        type: 'object',
        required: ['error_code', 'error_msg'],
        properties: { error_code: { type: 'string' }, error_msg: { type: 'string' } },
      }),
    },
  },
}

/** `routes`, and /openapi.json, which describes them and itself. */
export function withOpenApi(routes: readonly Route[]): Route[] {
  let response: HttpResponse | undefined
  const all: Route[] = [
    ...routes,
    route({
      method: 'GET',
      paths: ['/openapi.json'],
      summary: 'Describes this API',
      access: 'public',
      responses: { 200: 'application/json' },
      audit: null,
      handle: () => (response ??= jsonResponse(200, documentOf(all))),
    }),
  ]
  return all
}

function documentOf(routes: readonly Route[]) {
  const paths: Record<string, object> = {}
  for (const row of routes) {
    for (const path of row.paths.map((one) => one.replace(/\*$/, '{*}'))) {
      paths[path] = { ...paths[path], [row.method.toLowerCase()]: operationOf(row, path) }
    }
  }
  return { openapi: '3.1.0', info: { title: 'Milena REST API', version: '1' }, paths, components: COMPONENTS }
}

function operationOf(row: Route, path: string) {
  const { summary, access, params, query, body, responses, audit, isAuditedByHandler = false } = row
  const inPath = Array.from(path.matchAll(/\{([\w*]+)\}/g), ([, name = '']) => ({
    name,
    in: 'path',
    required: true,
    schema: params?.properties[name] ?? { type: 'string' },
  }))
  const required: readonly string[] = query?.required ?? []
  const inQuery = Object.entries(query?.properties ?? {}).map(([name, schema]) => ({
    name,
    in: 'query',
    required: required.includes(name),
    schema,
  }))
  const successes = Object.entries(responses).map(([status, content]) => [
    status,
    {
      description: 'Success',
      ...(content !== null && { content: typeof content === 'string' ? { [content]: {} } : asJson(content) }),
    },
  ])
  return {
    summary,
    security: access === 'public' ? [] : [{ token: [] }, { signature: [] }],
    'x-access': access,
    'x-audited': audit !== null || isAuditedByHandler,
    parameters: [...inPath, ...inQuery],
    requestBody: body && { required: true, content: asJson(body) },
    responses: { ...Object.fromEntries(successes), default: { $ref: '#/components/responses/Error' } },
  }
}
