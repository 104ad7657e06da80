// The schema registry's REST API on one simulated node: shapes, error codes and limits.

import { hash } from 'node:crypto'
import t from 'tap'
import { Nodes } from '../../harness/nodes.ts'
import { REGISTRY, RegistryClient, record } from './client.ts'

const nodes = await Nodes.start(1, REGISTRY)
const registry = new RegistryClient(nodes)

t.test('reads and refused changes create no topic', async (t) => {
  t.strictSame(await registry.get('/subjects'), [])
  t.strictSame(await registry.get('/config'), { compatibilityLevel: 'BACKWARD' })
  t.strictSame(await registry.get('/mode'), { mode: 'READWRITE' })
  t.strictSame(await registry.get('/associations/resources/-/orders?resourceType=topic'), [])
  t.strictSame(await registry.get('/schemas/types/'), ['AVRO', 'JSON', 'PROTOBUF'])
  t.strictSame([await registry.get('/'), await registry.get('/contexts')], [{}, ['.']])
  t.equal(await registry.code('GET', '/schemas/ids/1'), 40403)
  t.equal(await registry.code('POST', '/subjects/a/versions', { schema: '{' }), 42201)
  t.equal(nodes.services(1).metadata.image.topics.byName('_schemas'), undefined)
})

t.test('an identical schema has one id in all subjects, and adds no version', async (t) => {
  const [first, second] = [record('Order', 'a'), record('Order', 'a', 'b')]
  t.strictSame(await registry.ok('POST', '/subjects/orders-value/versions', first), { id: 1 })
  t.equal(await registry.register('orders-value', second), 2)
  const spaced = { schema: JSON.stringify(JSON.parse(first.schema), null, 2), schemaType: 'AVRO', references: null }
  t.strictSame([await registry.register('orders-value', spaced), await registry.register('a%2Fb', spaced)], [1, 1])
  t.strictSame(await registry.get('/subjects'), ['a/b', 'orders-value'])
  t.strictSame(await registry.get('/subjects?subjectPrefix=:*:ord'), ['orders-value'])
  t.strictSame(await registry.get('/subjects?offset=1&limit=-1'), ['orders-value'])
  t.strictSame(await registry.get('/subjects/orders-value/versions'), [1, 2])
  const latest = { subject: 'orders-value', version: 2, id: 2, ...second }
  t.strictSame(await registry.get('/subjects/orders-value/versions/latest'), latest)
  t.strictSame(await registry.ok('POST', '/subjects/orders-value', second), latest)
  t.strictSame(await registry.get('/schemas?latestOnly=true&subjectPrefix=o'), [latest])
  t.strictSame(await registry.get('/schemas/ids/1'), first)
  t.strictSame(await registry.get('/schemas/ids/1?fetchMaxId=True'), { ...first, maxId: 2 })
  for (const path of ['/schemas/ids/1/schema', '/subjects/:.:orders-value/versions/1/schema']) {
    t.equal((await registry.call('GET', path)).text, first.schema)
  }
  t.strictSame(await registry.get('/schemas/ids/1/subjects'), ['a/b', 'orders-value'])
  t.strictSame(await registry.get('/schemas/ids/2/versions'), [{ subject: 'orders-value', version: 2 }])
  const newer = registry.with({ 'confluent-accept-unknown-properties': 'true' })
  const { guid } = await newer.ok('POST', '/subjects/orders-value/versions', second)
  t.strictSame(await registry.get(`/schemas/guids/${guid}`), { guid, ...second })
  t.strictSame(await registry.get(`/schemas/guids/${guid}/ids`), [{ context: '.', id: 2 }])
})

t.test('a GUID is the MD5 of a plain schema, unless another format has that text', async (t) => {
  const newer = registry.with({ 'confluent-client-version': 'any' })
  const guids = []
  for (const schemaType of ['AVRO', 'JSON']) {
    const schema = '{"type":"array","items":{"type":"string","title":"a"}}'
    const { guid } = await newer.ok('POST', `/subjects/z-${schemaType}/versions`, { schema, schemaType })
    t.equal((await registry.get(`/schemas/guids/${guid}`)).schemaType ?? 'AVRO', schemaType)
    guids.push(guid.replaceAll('-', '') === hash('md5', schema))
  }
  t.strictSame(guids, [true, false])
})

t.test('each mistake has its code', async (t) => {
  const valid = record('Order')
  const cases: [number, string, string, unknown?][] = [
    [40401, 'GET', '/subjects/none/versions/1'],
    [40401, 'POST', '/subjects/none', valid],
    [40401, 'DELETE', '/config/none'],
    [40402, 'GET', '/subjects/orders-value/versions/9'],
    [40402, 'POST', '/compatibility/subjects/orders-value/versions/9', valid],
    [40403, 'POST', '/subjects/orders-value', valid],
    [40403, 'GET', '/schemas/guids/none'],
    [40408, 'GET', '/config/orders-value'],
    [40409, 'GET', '/mode/orders-value'],
    [404, 'GET', '/schemas/ids/one'],
    [404, 'GET', '/exporters'],
    [405, 'PUT', '/subjects'],
    [400, 'POST', '/subjects/x/versions', '{'],
    [400, 'GET', '/subjects?deleted=perhaps'],
    [422, 'POST', '/subjects/x/versions', { schema: 1 }],
    [413, 'POST', '/subjects/x/versions', { schema: ' '.repeat(4 << 20) }],
    [42201, 'POST', '/subjects/x/versions', {}],
    [42201, 'POST', '/subjects/x/versions', { schema: `${' '.repeat(1 << 20)}"int"` }],
    [42201, 'POST', '/subjects/x/versions', { ...valid, schemaType: 'XML' }],
    [42201, 'POST', '/subjects/x/versions', { ...valid, version: 2 }],
    [42202, 'GET', '/subjects/orders-value/versions/0'],
    [42203, 'PUT', '/config', { compatibility: 'SIDEWAYS' }],
    [42204, 'PUT', '/mode', {}],
    [42205, 'POST', '/subjects/x/versions', { ...valid, id: 7 }],
    [42205, 'PUT', '/config', { alias: 'orders-value' }],
    [42208, 'POST', '/subjects/a%00/versions', valid],
    [42208, 'POST', '/subjects/:.team::.:a/versions', valid],
  ]
  for (const [code, ...request] of cases) t.equal(await registry.code(...request), code, request.slice(0, 2).join(' '))
  t.equal(await registry.with({ accept: 'text/*' }).code('GET', '/subjects'), 406)
  t.equal(await registry.with({ 'content-type': 'text/plain' }).code('PUT', '/mode', { mode: 'READONLY' }), 415)
  const { headers } = await registry.with({ accept: 'text/html, application/json' }).call('GET', '/schemas/ids/1')
  t.equal(headers['Content-Type'], 'application/json')
})

t.test('each level compares the right versions in the right direction, and names the field', async (t) => {
  // Version 1 has the field x without a default, and version 2 has none. The candidates are checked after those.
  const candidates = [record('R'), record('R', 'x!'), record('R', 'x')]
  const expected = {
    NONE: [true, true, true],
    BACKWARD: [true, false, true],
    BACKWARD_TRANSITIVE: [true, false, true],
    FORWARD: [true, true, true],
    FORWARD_TRANSITIVE: [false, true, true],
    FULL: [true, false, true],
    FULL_TRANSITIVE: [false, false, true],
  }
  await registry.register('levels', record('R', 'x!'))
  await registry.register('levels', record('R'))
  for (const [compatibility, verdicts] of Object.entries(expected)) {
    t.strictSame(await registry.ok('PUT', '/config/levels', { compatibility }), { compatibility })
    const actual = []
    for (const one of candidates) actual.push(await registry.ok('POST', '/compatibility/subjects/levels/versions', one))
    t.strictSame(
      actual,
      verdicts.map((is_compatible) => ({ is_compatible })),
      compatibility,
    )
  }
  const breaking = record('R', 'price!')
  const { messages } = await registry.ok('POST', '/compatibility/subjects/levels/versions/2?verbose=true', breaking)
  t.match(messages.join(), /cannot read data of version 2: .*price/)
  const { body } = await registry.call('POST', '/subjects/levels/versions', breaking)
  t.match(body, { error_code: 409, message: /incompatible.*price/ })
  t.strictSame(await registry.ok('DELETE', '/config/levels'), { compatibilityLevel: 'FULL_TRANSITIVE' })
  t.strictSame(await registry.get('/config/levels?defaultToGlobal=true'), { compatibilityLevel: 'BACKWARD' })
})

t.test('normalization chooses the stored text, by the query or by the config', async (t) => {
  const [one, sorted] = ['{"type":"int","b":1,"a":2}', '{"type":"int","a":2,"b":1}'].map((schema) => ({ schema }))
  t.equal(await registry.register('plain', one!), await registry.register('plain', sorted!))
  const { id } = await registry.ok('POST', '/subjects/asked/versions?normalize=true', one)
  t.strictSame(await registry.get(`/schemas/ids/${id}`), sorted)
  await registry.ok('PUT', '/config/normal', { normalize: true })
  t.equal(await registry.register('normal', one!), id)
})

t.test('a soft deletion keeps the id, and a permanent one never frees it', async (t) => {
  const [first, second] = [record('Gone'), record('Gone', 'a')]
  const ids = [await registry.register('gone', first), await registry.register('gone', second)]
  await registry.ok('PUT', '/config/gone', { compatibility: 'FULL' })
  t.equal(await registry.code('DELETE', '/subjects/gone/versions/1?permanent=true'), 40407)
  t.equal(await registry.ok('DELETE', '/subjects/gone/versions/1'), 1)
  t.equal(await registry.code('DELETE', '/subjects/gone/versions/1'), 40406)
  t.equal(await registry.code('GET', '/subjects/gone/versions/1'), 40402)
  t.equal((await registry.get('/subjects/gone/versions/1?deleted=true')).id, ids[0])
  t.strictSame(await registry.get(`/schemas/ids/${ids[0]}`), first)
  t.equal(await registry.code('DELETE', '/subjects/gone?permanent=true'), 40405)
  t.strictSame(await registry.ok('DELETE', '/subjects/gone'), [2])
  t.strictSame(
    [await registry.code('DELETE', '/subjects/gone'), await registry.code('GET', '/config/gone')],
    [40404, 40408],
  )
  t.strictSame(await registry.get('/subjects?deletedOnly=true'), ['gone'])
  t.equal(await registry.register('gone', first), ids[0])
  t.strictSame(await registry.get('/subjects/gone/versions'), [3])
  await registry.ok('DELETE', '/subjects/gone')
  t.strictSame(await registry.ok('DELETE', '/subjects/gone?permanent=true'), [1, 2, 3])
  t.equal(await registry.code('GET', `/schemas/ids/${ids[1]}`), 40403)
  t.equal(await registry.register('gone', second), ids[1]! + 1)
})

t.test('a version cannot be deleted while a schema needs it', async (t) => {
  await registry.register('money', record('Money', 'cents'))
  const schema = JSON.stringify({ type: 'record', name: 'Bill', fields: [{ name: 'sum', type: 'Money' }] })
  const reference = { name: 'Money', subject: 'money', version: 1 }
  for (const references of [[], [{ ...reference, version: 2 }]]) {
    t.equal(await registry.code('POST', '/subjects/bills/versions', { schema, references }), 42201)
  }
  const id = await registry.register('bills', { schema, references: [{ ...reference, version: -1 }] })
  t.strictSame(await registry.get(`/schemas/ids/${id}`), { references: [reference], schema })
  t.strictSame(await registry.get('/subjects/money/versions/1/referencedby'), [id])
  t.equal(await registry.code('DELETE', '/subjects/money'), 42206)
  await registry.ok('DELETE', '/subjects/bills')
  await registry.ok('DELETE', '/subjects/money')
  t.equal(await registry.code('POST', '/subjects/bills/versions', { schema, references: [reference] }), 42201)
  t.equal(await registry.code('DELETE', '/subjects/money?permanent=true'), 42206)
})

t.test('a new version inherits the rules that its client leaves out', async (t) => {
  const ruleSet = { domainRules: [{ name: 'encrypt', type: 'ENCRYPT', kind: 'TRANSFORM' }] }
  const id = await registry.register('ruled', { ...record('Ruled'), ruleSet })
  t.equal(await registry.register('ruled', { ...record('Ruled'), metadata: {}, ruleSet: { domainRules: [] } }), id)
  const next = await registry.register('ruled', record('Ruled', 'a'))
  t.strictSame((await registry.get(`/schemas/ids/${next}`)).ruleSet, ruleSet)
  t.not(await registry.register('unruled', record('Ruled')), id)
})

t.test('a version is found by the properties of its metadata', async (t) => {
  const register = (field: string, major: string) =>
    registry.register('tagged', { ...record('Tagged', field), metadata: { properties: { major, note: '' } } })
  const [, second, third] = [await register('a', '1'), await register('b', '1'), await register('c', '2')]
  const path = '/subjects/tagged/metadata?key=note&value=&key=major&value='
  t.strictSame([(await registry.get(`${path}1`)).id, (await registry.get(`${path}2`)).id], [second, third])
  await registry.ok('DELETE', '/subjects/tagged/versions/3')
  t.equal(await registry.code('GET', `${path}2`), 40403)
  t.equal((await registry.get(`${path}2&deleted=true`)).id, third)
})

t.test('metadata is either refused for its depth, or stored', async (t) => {
  const codes = []
  for (const depth of [62, 63, 64, 65]) {
    const metadata = JSON.parse(`${'{"a":'.repeat(depth)}1${'}'.repeat(depth)}`)
    const code = await registry.code('POST', `/subjects/deep${depth}/versions`, { ...record('Deep'), metadata })
    t.equal(await registry.code('GET', `/subjects/deep${depth}/versions/1`), code === 200 ? 200 : 40401)
    codes.push(code)
  }
  t.strictSame(codes, [200, 200, 400, 400])
})

t.test('read-only refuses changes, and an import keeps ids and versions', async (t) => {
  await registry.ok('PUT', '/mode', { mode: 'READONLY' })
  t.equal(await registry.register('orders-value', record('Order', 'a')), 1)
  t.equal(await registry.code('POST', '/subjects/new/versions', record('New')), 42205)
  t.equal(await registry.code('DELETE', '/subjects/orders-value'), 42205)
  t.equal(await registry.code('PUT', '/config', { compatibility: 'NONE' }), 42205)
  t.equal(await registry.code('PUT', '/mode', { mode: 'IMPORT' }), 42205)
  await registry.ok('PUT', '/mode/moved', { mode: 'IMPORT' })
  const moved = { ...record('Moved', 'a!'), id: 500, version: 7 }
  t.strictSame([await registry.register('moved', moved), await registry.register('moved', moved)], [500, 500])
  t.equal(await registry.register('moved', { ...record('Moved', 'b!'), id: 400, version: 3 }), 400)
  t.strictSame(await registry.get('/subjects/moved/versions'), [3, 7])
  for (const clash of [{ id: 1, version: 8 }, { id: 501, version: 7 }, {}]) {
    t.equal(await registry.code('POST', '/subjects/moved/versions', { ...record('Other'), ...clash }), 42205)
  }
  t.strictSame(await registry.ok('DELETE', '/mode/moved'), { mode: 'IMPORT' })
  await registry.ok('PUT', '/mode', { mode: 'READWRITE' })
  t.equal(await registry.register('new', record('New')), 501)
})

t.test('a web page can neither change the registry nor, on loopback, read it', async (t) => {
  await nodes.start(1, { 'milena.registry.listeners': 'http://127.0.0.1:8081,http://node1:8082' })
  const rebound = registry.with({ host: 'shop.example:8081' })
  t.equal(await rebound.code('GET', '/schemas/ids/1'), 40301)
  for (const origin of ['https://shop.example', 'http://127.0.0.1:8081', 'null']) {
    t.equal(await registry.with({ host: '127.0.0.1:8081', origin }).code('DELETE', '/subjects/new'), 40301)
  }
  for (const host of ['localhost:8081', '[::1]:8081', 'host.docker.internal:8081']) {
    t.equal(await registry.with({ host }).code('GET', '/schemas/ids/1'), 200)
  }
})

t.test("a registry at an address that nobody has chosen serves no public name but its node's", async (t) => {
  const codes = () =>
    Array.fromAsync(['shop.example:8081', 'MQ.example.:8081', 'kafka', 'kafka.shop.svc', '10.0.0.7:8081'], (host) =>
      registry.with({ host }).code('GET', '/schemas/types'),
    )
  const listeners = {
    listeners: 'PLAINTEXT://node1:9092,OUTSIDE://node1:9094,CONTROLLER://node1:9093',
    'advertised.listeners': 'PLAINTEXT://node1:9092,OUTSIDE://mq.example:9094',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
  }
  await nodes.start(1, { ...REGISTRY, ...listeners, 'milena.registry.listeners.optional': 'true' })
  t.strictSame(await codes(), [40301, 200, 200, 200, 200])
  await nodes.start(1, REGISTRY)
  t.strictSame(await codes(), [200, 200, 200, 200, 200])
})

t.test('a full registry takes nothing new, and can be emptied', async (t) => {
  await nodes.start(1, { ...REGISTRY, 'milena.registry.topic': 'small', 'milena.registry.max.bytes': '3000' })
  for (const name of ['A', 'B']) await registry.register(name, record(name))
  t.equal(await registry.code('POST', '/subjects/C/versions', record('C')), 42209)
  t.equal(await registry.code('PUT', '/config/C', { compatibility: 'NONE' }), 42209)
  for (const query of ['', '?permanent=true']) await registry.ok('DELETE', `/subjects/A${query}`)
  t.equal(await registry.register('C', record('C')), 3)
})

t.test('a registry takes an eighth of the heap, unless its limit is set', async (t) => {
  for (const [properties, expected] of [
    [{}, /The registry is full at 3000 bytes/],
    [{ 'milena.registry.max.bytes': '5000' }, /The registry is full at 5000 bytes/],
  ] as const) {
    const small = new Nodes()
    const heap = { maxSize: () => 2 ** 30, oldSize: () => 0, collect: () => {} }
    Object.assign(small.node(1).host, { heap })
    await small.start(1, { ...REGISTRY, ...properties })
    const client = new RegistryClient(small)
    await client.register('A', record('A'))
    // A quarter of so small a heap is there for the limits.
    heap.maxSize = () => 96_000
    const registerAll = async () => {
      for (const name of 'BCDEFGH') await client.register(name, record(name))
    }
    await t.rejects(registerAll(), expected)
  }
})

t.test('only a registration that changes something counts for the limit of changes', async (t) => {
  const limited = await Nodes.start(1, { ...REGISTRY, 'milena.service.max.changes.per.hour': '1' })
  const codes = []
  for (const name of 'AAABCA') {
    codes.push(await new RegistryClient(limited).code('POST', `/subjects/${name}/versions`, record(name)))
  }
  t.strictSame(codes, [200, 200, 200, 200, 429, 200])
})
