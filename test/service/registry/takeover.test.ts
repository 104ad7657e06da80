// What another registry's topic can hold: contexts, aliases, GUIDs, contracts, and settings that are not supported.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { CatalogUnavailable } from '../../../broker/coordinator/catalog/entries.ts'
import { examineSchemas } from '../../../cli/doctor/schemas.ts'
import { SchemaWorker } from '../../../client/registry/schema-worker.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { parseSchema } from '../../../schemas/parse.ts'
import { digestOf } from '../../../schemas/topic-records.ts'
import { Nodes, setConfig } from '../../harness/nodes.ts'
import { foreignBatch, foreignVersion, REGISTRY, RegistryClient, record } from './client.ts'

await parseSchema({ type: 'PROTOBUF', text: 'message M {}' })

const config = (subject: string | null, members: object) => [{ keytype: 'CONFIG', subject, magic: 0 }, members] as const
const billOf = (type: unknown) => ({
  schema: JSON.stringify({ type: 'record', name: 'Bill', fields: [{ name: 'sum', type }] }),
})
const BILL = { references: [{ name: 'Money', subject: 'money', version: 1 }], ...billOf('Money') }

async function start(...records: Parameters<typeof foreignBatch>) {
  const nodes = await Nodes.start(1, REGISTRY)
  const kafka = await nodes.connect(1)
  await kafka.createTopic('_schemas', 1, { 'cleanup.policy': 'compact' })
  await kafka.produce('_schemas', foreignBatch(...records))
  const registry = new RegistryClient(nodes)
  const post = async (subject: string, body: object) =>
    (await registry.with({ 'confluent-client-version': 'any' }).call('POST', `/subjects/${subject}/versions`, body))
      .body
  return { nodes, kafka, registry, post }
}

t.test('each context has its own ids, references and settings', async (t) => {
  const { registry, post } = await start(
    foreignVersion('size', 1, 1, record('Size')),
    foreignVersion(':.west:money', 1, 1, record('Money', 'cents')),
    foreignVersion(':.east:money', 1, 1, record('Money', 'yen')),
    foreignVersion(':.west:bill', 1, 7, BILL),
    config(':.west:', { compatibilityLevel: 'NONE' }),
    config(':.__GLOBAL:', { compatibilityLevel: 'FULL' }),
    config(null, { compatibilityLevel: 'FORWARD' }),
  )
  t.strictSame(await registry.get('/contexts'), ['.', '.east', '.west'])
  t.strictSame(await registry.get('/schemas/ids/1?subject=any'), record('Size'))
  for (const path of ['/schemas/ids/1?subject=:.west:any', '/contexts/.west/schemas/ids/1']) {
    t.strictSame(await registry.get(path), record('Money', 'cents'))
  }
  t.equal(await registry.code('GET', '/schemas/ids/1?subject=:.north:size'), 40403)
  t.equal(await registry.code('GET', '/schemas/ids/1?subject=money'), 42205)
  t.equal(await registry.code('GET', '/schemas/ids/7'), 40403)
  t.equal((await registry.get('/schemas/ids/7?subject=bill')).references[0].subject, ':.west:money')
  t.strictSame(await registry.get('/contexts/.west/subjects'), [':.west:bill', ':.west:money'])
  t.strictSame(await registry.get('/subjects?subjectPrefix=:.:'), ['size'])
  const levels = []
  for (const name of [':.west:a', ':.east:a', 'a']) {
    levels.push((await registry.get(`/config/${name}?defaultToGlobal=true`)).compatibilityLevel)
  }
  t.strictSame(levels, ['NONE', 'FULL', 'FORWARD'])
  t.equal(await registry.code('DELETE', '/contexts/.west/subjects/money'), 42206)
  const [west, east] = [await post(':.west:bill', BILL), await post(':.east:bill', BILL)]
  t.strictSame([west.id, east.id, west.guid === east.guid], [7, 8, false])
  t.equal(east.references[0].subject, ':.east:money')
  t.equal(await registry.register(':.west:size', record('Size')), 9)
  await registry.ok('PUT', '/contexts/.west/mode', { mode: 'READONLY' })
  t.strictSame([(await post(':.west:a', record('A'))).error_code, (await post('a', record('A'))).id], [42205, 10])
})

t.test('an alias stands for its target, and changes no stored reference', async (t) => {
  const { registry, post } = await start(
    foreignVersion('size', 1, 1, record('Size')),
    foreignVersion(':.west:cash', 1, 1, record('Money')),
    config('money', { alias: ':.west:cash' }),
  )
  t.strictSame(await registry.get('/schemas/ids/1?subject=money'), record('Money'))
  t.match(await post('money', record('Money', 'a')), { subject: ':.west:cash', version: 2 })
  t.equal((await post('bill', BILL)).references[0].subject, ':.west:cash')
  await registry.ok('PUT', '/config/:.west:cash', { alias: ':.:size' })
  t.equal((await registry.get('/subjects/:.west:cash/versions/latest')).subject, 'size')
  t.equal((await registry.get('/subjects/:.west:cash/versions/1')).subject, ':.west:cash')
  await registry.ok('PUT', '/config/money', { alias: '' })
  t.equal(await registry.code('GET', '/subjects/money/versions'), 40401)
})

t.test("a GUID equals Confluent's, and one that an earlier release gave stays", async (t) => {
  const metadata = { tags: { b: ['y', 'x'], a: ['z'] }, properties: { 9: 'é', 10: 'b' }, sensitive: ['9'] }
  const ruleSet = { domainRules: [{ name: 'r', type: 'CEL', params: { k: 'v' }, expr: 'true', disabled: true }] }
  const { kafka, registry, post } = await start(
    foreignVersion('money', 1, 1, record('Money')),
    foreignVersion('bill', 1, 2, { ...BILL, metadata, ruleSet }),
  )
  // Confluent's Java client has computed this one.
  t.strictSame(await registry.get('/schemas/guids/fd3db99d-1270-090d-be78-6b560e2c0ef3/ids'), [{ context: '.', id: 2 }])
  const [key, value] = foreignVersion('old', 1, 3, BILL).map((one) => Buffer.from(JSON.stringify(one)))
  const writer = { producerId: 2n ** 52n + 2n, producerEpoch: 0, baseSequence: 0, timestamp: 1_767_225_600_000 }
  await kafka.produce('_schemas', buildBatch({ ...writer, records: [{ key, value }] }))
  t.equal((await post('old', BILL)).guid, digestOf({ schemaType: 'AVRO', ...BILL }, ''))
})

t.test('a schema is found in any form, and each version is parsed once', async (t) => {
  const versions = Array.from({ length: 30 }, (_, n) => foreignVersion('money', n + 1, n + 1, record('Money', `f${n}`)))
  const { registry } = await start(...versions)
  const id = await registry.register('bill', BILL)
  t.equal(await registry.register('bill', billOf(JSON.parse(record('Money', 'f0').schema))), id)
  await registry.register('money', record('Money', 'a'))
  const tasks = t.capture(SchemaWorker.prototype, 'runSome', SchemaWorker.prototype.runSome)
  await registry.ok('POST', '/subjects/money/versions?normalize=true', record('Money', 'b'))
  t.ok(tasks().length < 10)

  const event = (body: string) => ({
    schemaType: 'PROTOBUF',
    schema: `syntax = "proto3"; message E { ${body} message Paid {} }`,
  })
  const entry = event(
    'repeated MEntry m = 1; message MEntry { option map_entry = true; bool key = 1; bool value = 2; }',
  )
  await registry.register('event', event('map<bool, bool> m = 1;'))
  await registry.ok('PUT', '/config/event', { normalize: true })
  t.match((await registry.call('POST', '/subjects/event', entry)).body, { error_code: 40403, message: 'other indexes' })
  t.equal(await registry.code('POST', '/subjects/event?normalize=true', entry), 200)
  const descriptor = { ...entry, schema: (await parseSchema({ type: 'PROTOBUF', text: entry.schema })).serialized() }
  t.equal(await registry.code('POST', '/subjects/event?normalize=true', descriptor), 40403)
  t.equal(await registry.register('event', descriptor), await registry.register('event', entry))
  await registry.register('event', event('map<bool, bool> m = 1; bool added = 2;'))
})

t.test('a text whose indexes are not those of its producer is replaced by the descriptor', async (t) => {
  const event = (map: string) => `syntax = "proto3"; message E { ${map} message Paid { int32 sum = 1; } }`
  const entry = 'repeated MEntry m = 1; message MEntry { option map_entry = true; bool key = 1; bool value = 2; }'
  const descriptor = (await parseSchema({ type: 'PROTOBUF', text: event(entry) })).serialized()
  const stored = { schemaType: 'PROTOBUF', schema: event('map<bool, bool> m = 1;') }
  const { registry } = await start(foreignVersion('event', 1, 7, stored))
  // A Paid as a producer with the descriptor writes it, with the indexes 0 and 1.
  const decode = async () => {
    const text = (await registry.get('/schemas/ids/7')).schema
    return (await parseSchema({ type: 'PROTOBUF', text })).decode(Buffer.from('0400020805', 'hex'))
  }
  t.notMatch(await decode().catch(String), 'E.Paid')
  for (const query of ['', '?permanent=true']) await registry.ok('DELETE', `/subjects/event/versions/1${query}`)
  await registry.ok('PUT', '/mode/event?force=true', { mode: 'IMPORT' })
  await registry.register('event', { schemaType: 'PROTOBUF', schema: descriptor, id: 7, version: 1 })
  await registry.ok('DELETE', '/mode/event')
  t.equal(await decode(), '{"@type":"E.Paid","sum":5}')
})

t.test('a new version gets the contract of its config, and is compared within its group', async (t) => {
  const [own, forced] = [{ name: 'own', type: 'CEL' }, { name: 'encrypt' }]
  const { post } = await start(
    config('a', {
      compatibilityGroup: 'major',
      defaultMetadata: { properties: { major: '1', 'confluent:version': '0' } },
      overrideRuleSet: { domainRules: [forced] },
    }),
  )
  await post('a', record('A'))
  const second = await post('a', { ruleSet: { domainRules: [own] } })
  t.strictSame(
    [second.schema, second.metadata, second.ruleSet],
    [record('A').schema, { properties: { major: '1', 'confluent:version': '2' } }, { domainRules: [own, forced] }],
  )
  t.equal((await post('a', { ruleSet: { domainRules: [{ disabled: false, kind: 'TRANSFORM', ...own }] } })).version, 2)
  t.equal((await post('a', { ...record('A'), metadata: { properties: { 'confluent:version': '1' } } })).version, 1)
  t.equal((await post('a', record('A', 'x!'))).error_code, 409)
  t.equal((await post('a', { ...record('A', 'x!'), metadata: { properties: { major: '2' } } })).version, 3)
})

t.test('the versions without the property form a group', async (t) => {
  const { post } = await start(config('a', { compatibilityGroup: 'major' }))
  const send = (type: string, properties: object) => post('a', { ...billOf(type), metadata: { properties } })
  await send('int', { owner: 'shop' })
  await send('string', { major: '2' })
  t.equal((await send('bytes', { owner: 'shop' })).error_code, 409)
  t.equal((await send('long', { owner: 'shop' })).version, 3)
})

t.test('force, recursive, aliases and ruleType have their effects, and rule sets are checked', async (t) => {
  const { registry, post } = await start(foreignVersion('a', 4, 1, record('A')), config('other', { alias: 'a' }))
  const newer = registry.with({ 'confluent-client-version': 'any' })
  for (const query of ['&fetchMaxId=true', '']) {
    t.has(await newer.get(`/schemas/ids/1?subject=a${query}`), { subject: 'a', version: 4, ts: 1_767_225_600_000 })
  }
  t.strictSame(Object.keys(await newer.get('/schemas/ids/1')), ['guid', 'ts', 'schema'])
  t.match(await registry.get('/v1/metadata/version'), { version: /^\d+\.\d+\.\d+$/ })
  t.has(await registry.get('/schemas?subjectPrefix=oth&aliases=true'), [{ subject: 'a', aliases: ['other'] }])
  t.equal(await registry.code('POST', '/subjects/a/versions?force=true', record('A', 'x!')), 200)

  const rule = { name: 'r', type: 'CEL' }
  const mistakes = [
    { name: '1' },
    { type: null },
    { kind: 'X' },
    { mode: 'UPGRADE' },
    { mode: 'READ', onFailure: 'A,B' },
  ]
  for (const domainRules of ['text', [rule, rule], ...mistakes.map((one) => [{ ...rule, ...one }])]) {
    t.equal((await post('b', { ...record('B'), ruleSet: { domainRules } })).error_code, 42210)
  }
  t.equal(await registry.code('PUT', '/config', { defaultRuleSet: { migrationRules: [rule] } }), 42210)
  await post('b', { ...record('B'), ruleSet: { domainRules: [rule] } })
  t.has(await registry.get('/schemas?ruleType=CEL'), [{ subject: 'b' }])

  for (const name of ['c', ':.west:c']) await registry.ok('PUT', `/mode/${name}`, { mode: 'IMPORT' })
  const unsorted = { schemaType: 'JSON', schema: '{"type":"string","title":"a"}' }
  await registry.ok('POST', '/subjects/c/versions?normalize=true', { ...unsorted, id: 50 })
  t.strictSame(await registry.get('/schemas/ids/50'), unsorted)
  await registry.ok('DELETE', '/mode?recursive=true')
  t.strictSame([await registry.code('GET', '/mode/c'), await registry.code('GET', '/mode/:.west:c')], [40409, 200])
})

t.test('validateNewSchemas=false admits an invalid default', async (t) => {
  const { post } = await start(config('lax', { validateNewSchemas: false }))
  const invalid = { schema: record('A', 'a').schema.replace(':0', ':null') }
  t.strictSame([(await post('strict', invalid)).error_code, (await post('lax', invalid)).id], [42201, 1])
})

t.test('what is not supported is refused by name, and the doctor lists it', async (t) => {
  const association = { subject: 'frozen', resourceName: 'orders', associationType: 'value', frozen: true }
  const { nodes, registry, post } = await start(
    foreignVersion('xml', 1, 1, { schemaType: 'XSD', schema: '<a/>' }),
    foreignVersion('logical', 1, 2, record('A')),
    foreignVersion('tagged', 1, 3, { schema: '{"type":"int","confluent:tags":["PII"]}' }),
    config('logical', { compatibilityPolicy: 'LOGICAL' }),
    config('checked', { validateFields: true, validateRules: true }),
    [{ keytype: 'MODE', subject: 'sent', magic: 0 }, { mode: 'FORWARD' }],
    [{ keytype: 'ASSOC', magic: 0 }, association],
    [{ keytype: 'FUTURE', magic: 0 }, {}],
  )
  for (const [subject, more, name] of [
    ['logical', {}, 'LOGICAL'],
    ['checked', { ruleSet: { domainRules: [{ name: 'a', type: 'CEL' }] } }, 'validateRules'],
    ['checked', { metadata: { properties: { 'confluent:reserved': 'a' } } }, 'validateFields'],
    ['sent', {}, 'FORWARD'],
    ['frozen', {}, 'association'],
    ['tagged', { schemaTagsToAdd: [{ tags: ['PII'] }] }, 'schemaTagsToAdd'],
    ['tagged', { propagateSchemaTags: true }, 'propagateSchemaTags'],
  ] as const) {
    t.match((await post(subject, { ...record('A', 'a'), ...more })).message, name)
  }
  for (const path of ['/schemas/ids/1', '/subjects/xml/versions/latest'])
    t.match((await registry.call('GET', path)).text, 'XSD')
  const path = '/associations/resources/-/orders?associationType='
  t.strictSame([await registry.get(`${path}value`), await registry.get(`${path}key`)], [[association], []])
  const findings = await nodes.simulation.complete(examineSchemas(nodes.localClient(1).as(BROKER), 1))
  t.match(
    findings.map(({ message }) => message),
    [/XSD.*: xml/, /Policy.*: logical/, /validateFields/, /validateRules/, /FORWARD.*: sent/, /: frozen/, /FUTURE/],
  )
})

t.test('the ids of a deleted topic are not issued again after a restart', async (t) => {
  const { nodes, kafka, registry } = await start(foreignVersion(':.west:a', 1, 5000, record('A')))
  await registry.get('/subjects')
  await nodes.simulation.run(1000)
  const deleteTopic = async (client) => {
    await setConfig(client, '_schemas', 'milena.registry.protection', 'off')
    await client.request('DeleteTopics', 5, { topicNames: ['_schemas'], timeoutMs: 10_000 })
  }
  await deleteTopic(kafka)
  await nodes.start(1, REGISTRY)
  t.equal(await registry.register(':.west:b', record('B')), 6001)
  nodes.services(1).catalog.write = () => Promise.reject(new CatalogUnavailable('too few replicas'))
  await deleteTopic(await nodes.connect(1))
  t.equal(await registry.register('c', record('C')), 7001, 'nor while the catalog cannot be written')
  t.match(nodes.log(1), 'not yet protected')
})
