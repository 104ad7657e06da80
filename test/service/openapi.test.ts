// /openapi.json as a generator of clients reads it. test/clients/dms runs a validator and a real generator.

import t from 'tap'
import { OPERATIONS, SHAPES } from '../../service/api/operation-names.ts'
import { Nodes } from '../harness/nodes.ts'
import { RestClient, SERVICE } from './rest-client.ts'

const TABLE = 'service/api/operation-names.ts'

const nodes = await Nodes.start(1, SERVICE)
const anybody = new RestClient(nodes)
await RestClient.logIn(nodes)
const named = await anybody.expect(200, 'GET', '/openapi.json')
const flat = await anybody.expect(200, 'GET', '/openapi.json?flat=true')

const operationsOf = ({ body }: typeof named) =>
  Object.entries<Record<string, typeof body>>(body.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, one]) => ({ ...one, method: method.toUpperCase(), path })),
  )
const lineOf = ({ method, path }: { method: string; path: string }) => `${method} ${path}`
const operations = operationsOf(named)
const operation = (id: string) => operations.find(({ operationId }) => operationId === id)
const reference = (name: string) => ({ $ref: `#/components/schemas/${name}` })

t.test('every route has an id and a tag, and every id has one route', async (t) => {
  const unnamed = operations.filter(({ operationId }) => operationId === undefined)
  t.strictSame(
    unnamed.map((one) => `Add "someId: '${lineOf(one)}'" under a tag of OPERATIONS in ${TABLE}`),
    [],
  )
  const rows = Object.values(OPERATIONS).flatMap((ids) => Object.entries(ids))
  t.strictSame(
    rows.filter(([id, line]) => !/^[a-z][A-Za-z\d]+$/.test(id) || lineOf(operation(id) ?? {}) !== line),
    [],
    `each id in ${TABLE} is in camel case, occurs once, and names a path that is served`,
  )
})

t.test('an alias is listed with its operation, and the flat document has every path', async (t) => {
  t.strictSame(operation('sendMessages')['x-aliases'], ['/v1.0/{project_id}/queues/{queue_id}/messages'])
  const listed = operations.flatMap(({ method, path, 'x-aliases': aliases = [] }) =>
    [path, ...aliases].map((one) => `${method} ${one}`),
  )
  const supported = operationsOf(flat).filter(({ responses }) =>
    Object.keys(responses).some((one) => /^[23]/.test(one)),
  )
  t.strictSame(listed.sort(), supported.map(lineOf).sort())
  t.notMatch(JSON.stringify(flat.body.paths), '#/components/schemas/')
})

t.test('shared shapes are named, and each name is used', async (t) => {
  const { schemas } = named.body.components
  const responseOf = (id: string) => operation(id).responses[200].content['application/json'].schema
  t.strictSame(responseOf('getQueue'), reference('Queue'))
  t.strictSame(responseOf('listQueues').properties.queues.items, reference('Queue'))
  t.strictSame(responseOf('receiveMessages').items, reference('ReceivedMessage'))
  const { user, project } = schemas.Token.properties
  t.strictSame([user, project], [reference('NamedResource'), reference('NamedResource')])
  const used = new Set(Array.from(named.text.matchAll(/"#\/components\/schemas\/(\w+)"/g), ([, name]) => name))
  t.strictSame([...used].sort(), [...Object.keys(SHAPES), 'Error'].sort(), `no two SHAPES in ${TABLE} are equal`)
  t.strictSame(schemas.ReceivedMessage.properties.timestamp, { type: 'integer', format: 'int64' })
  t.equal(schemas.Message.properties.attributes.additionalProperties, true)
})

t.test('headers, bodies and signatures that a handler reads itself are described', async (t) => {
  for (const id of ['logIn', 'finishSingleSignOn']) {
    t.strictSame(Object.keys(operation(id).responses[201].headers), ['X-Subject-Token'])
  }
  t.match(operation('revokeToken').parameters, [{ name: 'X-Subject-Token', in: 'header', required: true }])
  t.strictSame(Object.keys(operation('importMessages').requestBody.content), ['application/octet-stream'])
  t.strictSame(operation('sendAsInstanceUser').security, [{ signature: [] }])
  t.strictSame(operation('logIn').security, [])
})
