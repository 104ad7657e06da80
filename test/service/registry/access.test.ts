// Logins, ACLs and audit records of the schema registry, at its own listener and at the service's.

import '../../../broker/security/sasl/sasl.ts'
import '../../../broker/security/sasl/jwt-validator.ts'
import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { type AclEntry, createAcls } from '../../../client/admin/acls.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { deleteScramUser, setScramPassword } from '../../../client/admin/scram.ts'
import { SchemaWorker } from '../../../client/registry/schema-worker.ts'
import { Authority, pemProperties } from '../../harness/certificates.ts'
import { Nodes } from '../../harness/nodes.ts'
import { plainListener } from '../../harness/sasl-client.ts'
import { ADMIN_PASSWORD, RestClient, SERVICE } from '../rest-client.ts'
import { REGISTRY, RegistryClient, record } from './client.ts'

const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin',
}
const SASL = {
  ...plainListener('writer', 'reader', 'nobody'),
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
}

const nodes = await Nodes.start(1, { ...REGISTRY, ...SERVICE, ...SASL, ...AUTHORIZER })
const kafka = nodes.localClient(1).as(BROKER)
const stranger = new RegistryClient(nodes)
const [writer, reader, nobody] = [stranger.as('writer'), stranger.as('reader'), stranger.as('nobody')]
const admin = stranger.as('admin', ADMIN_PASSWORD)
const rest = await RestClient.logIn(nodes)

function allow(user: string, operation: AclEntry['operation'], resourceName: string) {
  const resource = { resourceType: 'topic', patternType: 'literal', resourceName } as const
  const entry = { principal: `User:${user}`, permission: 'allow', host: '*', operation, ...resource } as const
  return nodes.simulation.complete(createAcls(kafka, [entry]))
}

t.test('with an authorizer, every request needs a login', async (t) => {
  const { status, headers } = await stranger.call('GET', '/schemas/types')
  t.strictSame([status, headers['WWW-Authenticate']?.split(' ')[0]], [401, 'Basic'])
  const id = await admin.register('secret-value', record('Secret'))
  for (const authorization of ['', 'Basic', 'Basic !', 'Bearer wrong', 'Digest x']) {
    t.equal(await stranger.with({ authorization }).code('GET', `/schemas/ids/${id}`), 401, authorization)
  }
  t.equal(await stranger.as('writer', 'wrong').code('GET', '/subjects'), 401)
  t.strictSame(await stranger.with({ authorization: `Bearer ${rest.token}` }).get('/subjects'), ['secret-value'])
})

t.test('a subject has the ACLs of its topic, also in lists and by id', async (t) => {
  await allow('writer', 'write', 'orders')
  await allow('reader', 'read', 'orders')
  const id = await writer.register('orders-value', record('Order'))
  t.strictSame(await reader.get(`/schemas/ids/${id}`), record('Order'))
  for (const call of ['POST /import/check', 'PUT /import/highest-id', 'POST /import/subjects/orders-value/versions']) {
    t.equal(await writer.code(...call.split(' '), { ...record('A'), size: 1, id: 900, version: 9 }), 40301, call)
  }
  t.strictSame(await reader.get('/subjects'), ['orders-value'])
  t.strictSame([await nobody.get('/subjects'), await nobody.get('/schemas')], [[], []])
  t.equal(await nobody.code('GET', `/schemas/ids/${id}`), 40403)
  await admin.register('secret-key', record('Order'))
  const named = await reader.with({ 'confluent-client-version': 'any' }).get(`/schemas/ids/${id}?subject=secret-key`)
  t.equal(named.subject, undefined)
  t.equal(await writer.code('POST', '/subjects/orders-value/versions?force=true', record('Order', 'x!')), 40301)
  t.strictSame(await reader.get(`/schemas/ids/${id}/subjects`), ['orders-value'])
  const refused: [RegistryClient, string, string, unknown?][] = [
    [nobody, 'GET', '/subjects/orders-value/versions/1'],
    [nobody, 'GET', '/subjects/absent/versions/1'],
    [nobody, 'GET', '/subjects/orders-value/metadata'],
    [nobody, 'GET', '/config/orders-value'],
    [nobody, 'POST', '/subjects/orders-value', record('Order')],
    [nobody, 'POST', '/compatibility/subjects/orders-value/versions', record('Order')],
    [reader, 'POST', '/subjects/orders-value/versions', record('Order', 'a')],
    [writer, 'POST', '/subjects/Order/versions', record('Order')],
    [writer, 'DELETE', '/subjects/orders-value'],
    [writer, 'DELETE', '/subjects/orders-value/versions/1'],
    [writer, 'PUT', '/config/orders-value', { compatibility: 'NONE' }],
    [writer, 'PUT', '/mode', { mode: 'READONLY' }],
    [writer, 'DELETE', '/config'],
  ]
  for (const [client, ...request] of refused) t.equal(await client.code(...request), 40301, request[1])
  await allow('writer', 'alterConfigs', 'orders')
  await writer.ok('PUT', '/mode/orders-key', { mode: 'IMPORT' })
  t.equal(await writer.code('POST', '/subjects/orders-key/versions', { ...record('K'), id: 2 ** 31 - 1 }), 40301)
  await writer.ok('DELETE', '/mode/orders-key')
})

t.test('neither a context nor an alias gives a right', async (t) => {
  const id = await admin.register(':.west:secret-value', record('Hidden'))
  await writer.register(':.east:orders-value', record('Order'))
  t.strictSame(await reader.get('/contexts'), ['.', '.east'])
  await allow('writer', 'all', 'mine')
  await admin.ok('PUT', '/config/mine', { alias: ':.west:secret-value' })
  await admin.ok('PUT', '/config/theirs', { alias: 'orders-value' })
  for (const subject of ['mine', 'secret-value', ':.west:orders-value']) {
    t.equal(await writer.code('GET', `/schemas/ids/${id}?subject=${subject}`), 40403)
  }
  const referring = { schema: '"Hidden"', references: [{ name: 'Hidden', subject: 'mine', version: 1 }] }
  const refused: [string, string, unknown?][] = [
    ['GET', '/contexts/.west/subjects/secret-value/versions/1'],
    ['GET', '/subjects/mine/versions'],
    ['GET', '/subjects/mine/versions/1'],
    ['GET', '/subjects/mine/metadata'],
    ['GET', '/subjects/theirs/versions/1'],
    ['POST', '/subjects/mine', record('Hidden')],
    ['POST', '/subjects/mine/versions', record('Hidden')],
    ['POST', '/compatibility/subjects/mine/versions', record('Hidden')],
    ['POST', '/subjects/mine-key/versions', referring],
    ['DELETE', '/subjects/mine'],
    ['DELETE', '/subjects/mine/versions/1'],
    ['PUT', '/config/mine-key', { alias: 'secret-value' }],
    ['PUT', '/config/:.east:', { compatibility: 'NONE' }],
  ]
  for (const request of refused) t.equal(await writer.code(...request), 40301, request[1])
  for (const subject of ['mine', ':.east:orders-value']) await admin.ok('DELETE', `/subjects/${subject}`)
})

t.test('whoever may read a schema may read its references, and no other version', async (t) => {
  await admin.register('money', record('Money'))
  await admin.register('money', record('Money', 'cents'))
  const schema = JSON.stringify({ type: 'record', name: 'Key', fields: [{ name: 'sum', type: 'Money' }] })
  const key = { schema, references: [{ name: 'Money', subject: 'money', version: 1 }] }
  t.equal(await writer.code('POST', '/subjects/orders-key/versions', key), 40301)
  await allow('writer', 'describe', 'money')
  await writer.register('orders-key', key)
  t.equal((await reader.get('/subjects/money/versions/1')).schema, record('Money').schema)
  t.equal(await reader.code('GET', '/subjects/money/versions/2'), 40301)
})

t.test('changes, denials and failed logins are audited, and a repeated registration is not', async (t) => {
  await writer.register('orders-value', record('Order'))
  await nodes.simulation.run(1000)
  const eventsOf = async (query: string) => (await rest.expect(200, 'GET', `/milena/v1/audit/events?${query}`)).text
  const registered = await eventsOf('user=writer&operation=RegisterSchema&outcome=success')
  t.strictSame(registered.match(/"name":"orders-\w+"/g), ['"name":"orders-key"', '"name":"orders-value"'])
  t.match(await eventsOf('user=nobody&outcome=denied'), '"orders"')
  t.match(await eventsOf(''), 'the token is not valid')
})

t.test("work on a schema counts against its sender's share of the worker", async (t) => {
  const jobs = t.capture(SchemaWorker.prototype, 'runSome', SchemaWorker.prototype.runSome)
  await reader.ok('POST', '/compatibility/subjects/orders-value/versions', record('Order', 'note'))
  t.strictSame([...new Set(jobs().map(({ args: [, user] }) => user))], ['User:reader'])
})

t.test("a SCRAM user's password works until it is deleted", async (t) => {
  await nodes.simulation.complete(setScramPassword(kafka, 'carol', 'carol-secret'))
  t.equal(await stranger.as('carol').code('GET', '/subjects'), 200)
  await nodes.simulation.complete(deleteScramUser(kafka, 'carol'))
  t.equal(await stranger.as('carol').code('GET', '/subjects'), 401)
})

t.test('concurrent guesses are limited, and do not end a connection that has logged in', async (t) => {
  const from = (port: number) => ({ host: '10.0.0.9', port })
  t.equal((await reader.call('GET', '/subjects', undefined, from(1))).status, 200)
  const guess = (index: number) =>
    stranger.as('reader', `${index}`).send('GET', '/subjects', undefined, from(9 + index))
  const responses = await nodes.simulation.complete(Promise.all([0, 1, 2, 3, 4, 5, 6].map(guess)))
  t.match(responses.map(({ status }) => status).join(), /^(401,){4,5}429(,429)+$/)
  t.equal((await reader.call('GET', '/subjects', undefined, from(2))).status, 429)
  t.equal((await reader.call('GET', '/subjects', undefined, from(1))).status, 200)
})

t.test("the service's users need a role on the domain, at both listeners", async (t) => {
  const path = '/milena/v1/registry/subjects/orders-value/versions'
  const ada = await rest.addUser('ada', 'full')
  const byPassword = stranger.as('ada', 'password of ada')
  await allow('ada', 'all', 'orders')
  t.equal((await new RestClient(nodes).call('GET', path)).status, 401)
  t.strictSame(
    [(await ada.call('GET', path)).body.error_code, await byPassword.code('GET', '/subjects')],
    [40301, 40301],
  )
  await rest.expect(204, 'PUT', `/v3/domains/default/users/${ada.userId}/roles/read-only`)
  t.strictSame(await byPassword.get('/subjects'), [], "the Kafka login's ACLs need a link")
  await rest.link('ada')
  t.strictSame((await ada.expect(200, 'GET', path)).body, [1])
  t.strictSame(await byPassword.get('/subjects'), ['orders-key', 'orders-value'])
  await ada.expect(403, 'POST', path, record('Order', 'a'))
  await rest.expect(200, 'POST', path, record('Order', 'a'))
  await rest.expect(200, 'PATCH', `/v3/users/${ada.userId}`, { user: { enabled: false } })
  t.equal(await byPassword.code('GET', '/subjects'), 401)
})

t.test("the registry fails closed, and does not accept the brokers' own logins", async (t) => {
  const codesWith = async (properties: Record<string, string>) => {
    const registry = new RegistryClient(await Nodes.start(1, { ...REGISTRY, ...properties }))
    return [await registry.code('GET', '/subjects'), await registry.as('writer').code('GET', '/subjects')]
  }
  t.strictSame(await codesWith({}), [200, 200])
  t.strictSame(await codesWith(AUTHORIZER), [401, 401])
  t.strictSame(await codesWith(SASL), [401, 200])
  t.strictSame(await codesWith({ ...SASL, 'milena.registry.anonymous.enable': 'true' }), [200, 200])
  const internal = {
    ...SASL,
    listeners: 'PLAINTEXT://node1:9092,OUTSIDE://node1:9094,CONTROLLER://node1:9093',
    'listener.security.protocol.map': `${SASL['listener.security.protocol.map']},OUTSIDE:PLAINTEXT`,
  }
  t.strictSame(await codesWith(internal), [401, 401])
  t.strictSame(await codesWith({ ...internal, 'milena.registry.sasl.listener': 'plaintext' }), [401, 200])
  await t.rejects(codesWith({ ...internal, 'milena.registry.sasl.listener': 'OUTSIDE' }), /no SASL listener/)
})

t.test('the registry closes when a listener begins to ask for certificates', async (t) => {
  const own = await Nodes.start(1, {
    ...REGISTRY,
    ...pemProperties(new Authority().issue('CN=broker')),
    listeners: 'PLAINTEXT://node1:9092,SSL://node1:9094,CONTROLLER://node1:9093',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
  })
  const registry = new RegistryClient(own)
  const path = `/schemas/ids/${await registry.register('a', record('A'))}`
  t.equal(await registry.code('GET', path), 200)
  const changes = { 'listener.name.ssl.ssl.client.auth': 'required' }
  await own.simulation.complete(alterConfigs(own.localClient(1).as(BROKER), { type: 'broker', name: '1' }, changes))
  await own.simulation.run(500)
  t.strictSame([await registry.code('GET', path), await registry.code('GET', '/subjects')], [401, 401])
})
