// What a topic with schema validation accepts and refuses, on one simulated node.

import { hash } from 'node:crypto'
import t from 'tap'
import { loadConverter } from '../../../broker/data/old-formats/old-formats.ts'
import { loadForwarders } from '../../../broker/delivery/delay/delay.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CODECS } from '../../../protocol/records/layout.ts'
import { DELAY_HEADER } from '../../../protocol/records/queue-headers.ts'
import { RegistryState } from '../../../service/registry/state.ts'
import { Nodes, setConfig } from '../../harness/nodes.ts'
import * as transactions from '../../harness/transactional-client.ts'
import { message, messageSet, OLD_CODECS } from '../../protocol/records/old-messages.ts'
import { foreignBatch, foreignVersion, REGISTRY, RegistryClient, record } from './client.ts'
import { batch, CONTENT, framed, IDS, indexesOf, text } from './validated.ts'

await loadConverter()
await loadForwarders()

const { NONE, INVALID_RECORD } = ErrorCode
const nodes = await Nodes.start(1, REGISTRY)
const registry = new RegistryClient(nodes)
const client = await nodes.connect(1)
const foreignId = await registry.register('other-value', record('Other', 'x'))

/** Resolves to the id of the schema. */
async function topicWith(name: string, configs, schema = record('R', name.replaceAll('-', '_'))) {
  await client.createTopic(name, 1, configs)
  return await registry.register(`${name}-value`, schema)
}
const send = (topic: string, records, options = {}) => client.produce(topic, batch(records, options))
const codeOf = async (topic: string, ...records) => (await send(topic, records)).errorCode
const faultOf = async (topic: string, ...records) => (await send(topic, records)).errorMessage

t.test('a batch is refused whole, with the index and the reason of each bad record, in every codec', async (t) => {
  const id = await topicWith('ids', IDS)
  for (const compression of CODECS) {
    // The larger batch is validated in the thread pool.
    for (const good of [framed(id), framed(id, Buffer.alloc(200_000))]) {
      const filler = compression === 'none' ? [] : Array(8).fill(good)
      const records = [good, text('plain'), null, framed(foreignId), framed(999), Buffer.alloc(0), ...filler]
      const refused = await send('ids', records, { compression })
      t.strictSame([refused.errorCode, indexesOf(refused)], [INVALID_RECORD, [1, 3, 4, 5]], compression)
      t.match(
        refused.recordErrors.map((one) => one.batchIndexErrorMessage),
        [/value does not begin with a schema id/, /not in the subject ids-value/, /999, which the registry/, /begin/],
      )
      t.equal((await send('ids', [good, null, ...filler], { compression })).errorCode, NONE)
    }
  }
  const { read } = await client.fetch('ids', 0, { maxBytes: 8 << 20 })
  t.ok(read.every(({ value }) => value === null || value[4] === id))
})

t.test("keys are checked on their own, also under Redpanda's names, and a null key passes", async (t) => {
  const valueId = await topicWith('keys', { 'redpanda.key.schema.id.validation': 'true' })
  const keyId = await registry.register('keys-key', { schema: '"int"' })
  const value = text('plain')
  t.equal(await codeOf('keys', { key: framed(keyId), value }, { key: null, value }), NONE)
  t.match(await faultOf('keys', { key: framed(valueId), value }), /the key names .* subject keys-key/)
  t.equal(await codeOf('keys', { key: text('k'), value: null }), INVALID_RECORD)
})

t.test('the last header with an id or a GUID counts instead of the prefix', async (t) => {
  const id = await topicWith('headers', CONTENT)
  const { schema } = await registry.get(`/schemas/ids/${id}`)
  const byGuid = Buffer.from(`01${hash('md5', schema)}`, 'hex')
  const withHeaders = (value, ...headers) => ({
    value,
    headers: headers.map((one) => ({ key: '__value_schema_id', value: one })),
  })
  const body = Buffer.of(2)
  t.equal(await codeOf('headers', withHeaders(body, byGuid), withHeaders(body, framed(id, []))), NONE)
  t.equal(await codeOf('headers', Buffer.concat([byGuid, body]), withHeaders(framed(id), null)), NONE)
  t.match(await faultOf('headers', withHeaders(framed(id), byGuid, framed(foreignId, []))), /not in the subject/)
  t.match(await faultOf('headers', withHeaders(framed(id), Buffer.alloc(0))), /header __value_schema_id does not/)
  t.match(await faultOf('headers', withHeaders(Buffer.alloc(0), framed(id))), /is malformed/)
  t.match(await faultOf('headers', withHeaders(body, Buffer.alloc(17, 1))), /which the registry does not have/)
  t.match(await faultOf('headers', withHeaders(framed(id), byGuid)), /bytes are left/)
})

t.test("the other strategies use the record's name, the title, or the message that the indexes name", async (t) => {
  const proto = 'syntax = "proto3"; package shop; message A { message Inner {} } message B {}'
  const strategies = [
    ['', { 'confluent.value.subject.name.strategy': 'io.confluent.kafka.serializers.subject.RecordNameStrategy' }],
    ['both-', { 'redpanda.value.subject.name.strategy': 'TopicRecordNameStrategy' }],
  ]
  for (const [prefix, configs] of strategies) {
    const topic = prefix === '' ? 'named' : 'both'
    const byTopic = await topicWith(topic, { ...IDS, ...configs })
    const avro = await registry.register(`${prefix}shop.Order`, record('shop.Order', topic))
    const json = await registry.register(`${prefix}User`, { schemaType: 'JSON', schema: '{"title":"User"}' })
    const protobuf = await registry.register(`${prefix}shop.B`, { schemaType: 'PROTOBUF', schema: proto })
    await registry.register(`${prefix}shop.A.Inner`, { schemaType: 'PROTOBUF', schema: proto })
    const good = [framed(avro), framed(json), framed(protobuf, [2, 2]), framed(protobuf, [4, 0, 0])]
    const bad = [framed(byTopic), framed(protobuf, [0]), framed(protobuf, [2, 8]), framed(protobuf, [])]
    t.strictSame(indexesOf(await send(topic, [...good, ...bad])), [4, 5, 6, 7])
    t.equal(await codeOf(topic, ...good), NONE)
  }
})

t.test('an alias counts, and a deleted version or one in another context does not', async (t) => {
  await client.createTopic('alias', 1, IDS)
  await registry.ok('PUT', '/config/alias-value', { alias: 'other-value' })
  t.equal(await codeOf('alias', framed(foreignId)), NONE)
  const id = await topicWith('deleted', IDS)
  const elsewhere = await registry.register(':.west:deleted-value', record('West', 'x'))
  t.equal(await codeOf('deleted', framed(elsewhere)), INVALID_RECORD)
  const stored = batch([framed(id)], { producerId: 5n, producerEpoch: 0, baseSequence: 0 })
  t.equal((await client.produce('deleted', stored)).errorCode, NONE)
  await registry.ok('DELETE', '/subjects/deleted-value')
  await nodes.simulation.run(2000)
  t.match(await faultOf('deleted', framed(id)), /or is deleted/)
  t.match(await client.produce('deleted', stored), { errorCode: NONE, baseOffset: 0n }, 'a retry is a duplicate')
})

t.test('content has to decode in each format, with references', async (t) => {
  await registry.register('money', record('Money', 'cents'))
  const bill = { type: 'record', name: 'Bill', fields: [{ name: 'sum', type: 'Money' }] }
  const references = [{ name: 'Money', subject: 'money', version: 1 }]
  const avro = await topicWith('avro', CONTENT, { schema: JSON.stringify(bill), references })
  const refused = await send('avro', [framed(avro), null, framed(avro, [128]), framed(avro, [2, 2]), framed(avro)])
  t.strictSame([refused.errorCode, indexesOf(refused)], [INVALID_RECORD, [2, 3]])
  t.match(refused.errorMessage, /\$\.sum\.cents: the record ends too early/)

  const schema = 'syntax = "proto2"; message M { required int32 a = 1; }'
  const proto = await topicWith('proto', CONTENT, { schemaType: 'PROTOBUF', schema })
  t.equal(await codeOf('proto', framed(proto, [0, 8, 1]), framed(proto, [0, 8, 1, 16, 1])), NONE)
  t.match(await faultOf('proto', framed(proto, [0])), /\$\.a: the required field is missing/)
  t.match(await faultOf('proto', framed(proto, [2, 2, 8, 1])), /no message with the indexes \[1\]/)

  const json = await topicWith('json', CONTENT, { schemaType: 'JSON', schema: '{"properties":{"a":{"minimum":1}}}' })
  const jsonFault = (value: string) => faultOf('json', framed(json, text(value)))
  t.equal(await jsonFault('{"a":1}'), null)
  t.match(await jsonFault('{"a":0}'), /\$\.a: expected/)
  t.match(await jsonFault('{"a":0,"a":1}'), /cannot be read/)
  t.match(await jsonFault('{"a":1'), /not JSON/)
  t.match(await jsonFault('['.repeat(10_000)), /deeper than 200/)
})

t.test('the content of a large batch is checked to its last record, up to a limit on its size', async (t) => {
  const id = await topicWith('large', CONTENT, { schema: '"string"' })
  const good = framed(id, [0xd0, 0x0f, ...Buffer.alloc(1000, 'a')])
  const gzip = { compression: 'gzip' }
  t.strictSame(indexesOf(await send('large', [...Array(3000).fill(good), framed(id, [4])], gzip)), [3000])
  t.equal((await send('large', Array(3000).fill(good), gzip)).errorCode, NONE)
  t.equal((await send('large', Array(34_000).fill(good), gzip)).errorCode, ErrorCode.MESSAGE_TOO_LARGE)
})

t.test('messages of the old formats are checked', async (t) => {
  const id = await topicWith('old', CONTENT)
  for (const codec of OLD_CODECS) {
    const codes = []
    for (const value of [framed(id), text('plain'), framed(id, [])]) {
      codes.push((await client.produce('old', messageSet(1, codec, [message(1, value)]), { version: 2 })).errorCode)
    }
    t.strictSame(codes.map(Boolean), [false, true, true], codec)
  }
  t.equal((await client.fetch('old', 0)).read.length, OLD_CODECS.length)
})

t.test('a transaction goes on after a refusal', async (t) => {
  const id = await topicWith(transactions.TOPIC, CONTENT)
  await transactions.coordinatorOf(nodes, client, 1, 'writer')
  const identity = await transactions.init(nodes, client, 'writer')
  await transactions.add(client, 3, identity, 0)
  t.equal(await transactions.produce(client, 9, identity, 0, 'plain'), INVALID_RECORD)
  t.equal(await transactions.produce(client, 9, identity, 0, framed(id).toString()), NONE)
  await transactions.end(client, 3, identity, true)
  await transactions.complete(nodes, client, 'writer')
  // The last record is the transaction's marker.
  t.strictSame((await transactions.committed(client)).slice(0, -1), [framed(id).toString()])
})

t.test("a delayed record is checked at the inlet, by its topic's subject and present configs", async (t) => {
  const id = await topicWith('later', { 'milena.delay.enable': 'true' })
  const delayed = (value) => ({ value, headers: [{ key: DELAY_HEADER, value: text('100') }] })
  t.equal(await setConfig(client, 'later', 'milena.value.content.validation', 'true'), NONE)
  t.match(await faultOf('later.delayed', delayed(framed(foreignId))), /subject later-value/)
  t.equal(await codeOf('later.delayed', delayed(framed(id, []))), INVALID_RECORD)
  t.match(await faultOf('later', delayed(framed(id))), /must be produced to later.delayed/)
  t.equal(await codeOf('later.delayed', delayed(framed(id))), NONE)
  await nodes.simulation.run(2000)
  t.equal((await client.fetch('later', 0)).read.length, 1)
  t.equal(await setConfig(client, 'later', 'milena.value.content.validation', null), NONE)
  t.equal(await codeOf('later.delayed', delayed(text('plain'))), NONE)
})

t.test('a topic can name the context of its subjects', async (t) => {
  const context = 'confluent.schema.validation.context.name'
  const id = await topicWith('placed', { ...IDS, [context]: 'default' })
  const westId = await registry.register(':.west:placed-value', record('West'))
  t.strictSame([await codeOf('placed', framed(id)), await codeOf('placed', framed(westId))], [NONE, INVALID_RECORD])
  t.equal(await setConfig(client, 'placed', context, '.west'), NONE)
  t.equal(await codeOf('placed', framed(westId)), NONE)
  t.match(await faultOf('placed', framed(id)), /subject :.west:placed-value/)
  t.equal(await setConfig(client, 'placed', context, 'a:b'), ErrorCode.INVALID_CONFIG)
})

t.test('a topic whose name ends like that of a queue group is validated', async (t) => {
  const topic = 'catalog-550e8400-e29b-41d4-a716-446655440000'
  await client.createTopic(topic, 1, IDS)
  t.equal(await codeOf(topic, text('plain')), INVALID_RECORD)
})

t.test('the schema of an id is looked up once, however many subjects share it or have deleted it', async (t) => {
  const shared = (subject: string, deleted: boolean) => foreignVersion(subject, 1, 5000, { ...record('S'), deleted })
  const others = Array.from({ length: 2000 }, (_, index) => shared(`old-${index}-value`, index % 2 === 0))
  await setConfig(client, '_schemas', 'milena.registry.protection', 'off')
  await client.produce('_schemas', foreignBatch(...others, shared('shared-value', false)))
  await client.createTopic('shared', 1, IDS)
  t.equal(await codeOf('shared', framed(5000)), NONE)
  const lookUps = t.capture(RegistryState.prototype, 'schemaOf', RegistryState.prototype.schemaOf)
  t.equal(await codeOf('shared', framed(5000)), NONE)
  t.equal(lookUps().length, 1)
})

t.test('the configs are refused where they cannot work, and are listed only where they are set', async (t) => {
  const refuses = (name: string, configs, reason: RegExp) => t.rejects(client.createTopic(name, 1, configs), reason)
  const strategy = 'confluent.value.subject.name.strategy'
  await refuses('a', { [strategy]: 'com.shop.Own' }, /must be one of/)
  await refuses(
    'a',
    { [strategy]: 'RecordNameStrategy', 'redpanda.value.subject.name.strategy': 'TopicNameStrategy' },
    /differ/,
  )
  await refuses('a', { ...IDS, 'errors.deadletterqueue.group.enable': 'true' }, /every dead letter/)
  await refuses('a', { ...IDS, 'milena.view.source': 'ids' }, /cannot be set on a view/)
  await refuses(`k-${'0'.repeat(32)}-00000000-0000-0000-0000-000000000000`, CONTENT, /of a queue/)
  for (const topic of ['_schemas', '__transaction_state', 'later.delayed']) {
    t.equal(await setConfig(client, topic, 'confluent.key.schema.validation', 'true'), ErrorCode.INVALID_CONFIG, topic)
  }
  const resources = [{ resourceType: 2, resourceName: 'ids', configurationKeys: null }]
  const { results } = await client.request('DescribeConfigs', 4, { resources })
  const names = results[0].configs.map(({ name }) => name).filter((name) => /validation|strategy/.test(name))
  t.strictSame(names, Object.keys(IDS))
})
