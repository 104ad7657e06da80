// The topic `_schemas`: taking it over, handing it back, compaction, and another registry that writes to it.

import t from 'tap'
import { Nodes } from '../../harness/nodes.ts'
import { foreignBatch, foreignVersion, REGISTRY, RegistryClient, record, topicRecords } from './client.ts'

const PROPERTIES = { ...REGISTRY, 'log.cleaner.backoff.ms': '100' }
const schemaKey = (subject: string, version: number) =>
  `{"keytype":"SCHEMA","subject":"${subject}","version":${version},"magic":1}`

/** Other writers and deletions reach the topic only if an operator allows that, or if Kafka leads it. */
const UNPROTECTED = { 'cleanup.policy': 'compact', 'milena.registry.protection': 'off' }

async function start(configs: Record<string, string> = UNPROTECTED) {
  const nodes = await Nodes.start(1, PROPERTIES)
  const kafka = await nodes.connect(1)
  await kafka.createTopic('_schemas', 1, configs)
  return { nodes, kafka, registry: new RegistryClient(nodes) }
}

t.test("another registry's topic is served with its ids, and written in its format", async (t) => {
  const { nodes, kafka, registry } = await start()
  const oldKey = '{"subject":"old","version":1,"magic":1,"keytype":"SCHEMA"}'
  const spaced = JSON.stringify(JSON.parse(record('Old').schema), null, 1)
  const old = { subject: 'old', version: 1, id: 21, schema: spaced, deleted: false, schemaTags: ['kept'] }
  const batch = foreignBatch(
    [{ keytype: 'NOOP', magic: 0 }, null],
    [oldKey, old],
    foreignVersion('soft', 1, 22, record('Soft')),
    [
      { keytype: 'DELETE_SUBJECT', subject: 'soft', magic: 0 },
      { subject: 'soft', version: 1 },
    ],
    foreignVersion('hard', 1, 30, record('Hard')),
    [schemaKey('hard', 1), null],
    foreignVersion(':.team:old', 1, 21, record('InContext')),
    [
      { keytype: 'CONFIG', magic: 0 },
      { compatibilityLevel: 'FULL', validateFields: true },
    ],
    [{ keytype: 'ASSOC', magic: 0 }, {}],
    ['not JSON', 'at all'],
    foreignVersion('bad', 1, 40, { schema: 7 }),
  )
  await kafka.produce('_schemas', batch)
  t.strictSame(await registry.get('/subjects?deleted=true'), [':.team:old', 'old', 'soft'])
  t.strictSame(await registry.get('/schemas/ids/21'), { schema: spaced })
  t.strictSame(await registry.get('/schemas/ids/22'), record('Soft'))
  t.equal(await registry.register('old', record('Old')), 21)
  t.match(nodes.log(1), /an unknown type is skipped.*malformed record is skipped/s)

  t.equal(await registry.register('new', record('New')), 31)
  await registry.ok('PUT', '/config', { compatibility: 'NONE' })
  await registry.ok('DELETE', '/subjects/old/versions/1')
  await registry.ok('DELETE', '/subjects/old/versions/1?permanent=true')
  t.strictSame(await topicRecords(kafka, 11), [
    [schemaKey('new', 1), JSON.stringify({ subject: 'new', version: 1, id: 31, ...record('New'), deleted: false })],
    ['{"keytype":"CONFIG","subject":null,"magic":0}', '{"compatibilityLevel":"NONE","validateFields":true}'],
    [schemaKey('old', 1), JSON.stringify({ ...old, deleted: true })],
    ['{"keytype":"NOOP","subject":"_milena_highest_id","magic":0}', '{"version":1,"highestId":31}'],
    [oldKey, null],
    [schemaKey('old', 1), null],
  ])
})

t.test('a schema of an unknown format keeps its id and its version', async (t) => {
  const { kafka, registry } = await start()
  await kafka.produce('_schemas', foreignBatch(foreignVersion('a', 1, 7, { schemaType: 'XML', schema: '<a/>' })))
  t.equal(await registry.register('a', record('A')), 8)
  t.strictSame(await registry.get('/subjects/a/versions'), [2])
})

t.test('no id is issued while schemas lie in another partition', async (t) => {
  const nodes = await Nodes.start(1, PROPERTIES)
  const [kafka, registry] = [await nodes.connect(1), new RegistryClient(nodes)]
  await kafka.createTopic('_schemas', 3, UNPROTECTED)
  t.equal(await registry.register('a', record('A')), 1)
  const records = foreignBatch(foreignVersion('restored', 1, 2, record('Restored')))
  const topicData = [{ name: '_schemas', partitionData: [{ index: 2, records }] }]
  await kafka.request('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData })
  const { body } = await registry.call('POST', '/subjects/b/versions', record('B'))
  t.match(body, { error_code: 42205, message: 'Partition 2 of _schemas has records' })
})

t.test('a topic with retention is made compacted before the first write', async (t) => {
  const { nodes, registry } = await start({})
  await registry.get('/subjects')
  t.match(nodes.log(1), 'retention can delete schemas')
  await registry.register('a', record('A'))
  t.strictSame(nodes.services(1).config.logConfigFor('_schemas').cleanupPolicy, ['compact'])
})

t.test('compaction frees no id, and hides no deletion from an idle node', async (t) => {
  const eager = { 'segment.ms': '1000', 'delete.retention.ms': '100', 'min.cleanable.dirty.ratio': '0' }
  const { nodes, kafka, registry } = await start({ 'cleanup.policy': 'compact', ...eager })
  await nodes.start(2, PROPERTIES)
  const idle = new RegistryClient(nodes, 2)
  const id = await registry.register('a', record('A'))
  t.strictSame(await idle.get('/subjects'), ['a'])
  for (const query of ['', '?permanent=true']) await registry.ok('DELETE', `/subjects/a${query}`)
  const hasSchema = async () => (await topicRecords(kafka)).some(([key]) => key.includes('"SCHEMA"'))
  for (let round = 0; round < 20 && (await hasSchema()); round++) {
    await nodes.simulation.run(2000)
    await registry.ok('PUT', '/config', { normalize: round % 2 === 0 })
  }
  t.equal(await hasSchema(), false)
  t.strictSame(await idle.get('/subjects?deleted=true'), [])
  await nodes.start(2, PROPERTIES)
  t.equal(await idle.register('b', record('B')), id + 1)
})

t.test('a write that another registry has overtaken is undone and repeated', async (t) => {
  const { nodes, kafka, registry } = await start()
  const local = nodes.localClient(1)
  const send = local.toBroker.bind(local)
  /** The other registry's batch is appended after the plan, just before this node's. */
  const overtake = (batch: Uint8Array) => {
    local.toBroker = async (...request) => {
      if (request[2] === 'Produce') {
        local.toBroker = send
        const topicData = [{ name: '_schemas', partitionData: [{ index: 0, records: batch }] }]
        await kafka.send('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData })
      }
      return send(...request)
    }
  }
  overtake(foreignBatch(foreignVersion('theirs', 1, 1, record('Theirs'))))
  t.equal(await registry.register('ours', record('Ours')), 2)
  overtake(foreignBatch(foreignVersion('ours', 2, 3, record('Ours', 'theirs'))))
  t.equal(await registry.register('ours', record('Ours', 'ours')), 4)
  overtake(foreignBatch([{ keytype: 'NOOP', magic: 0 }, null]))
  t.equal(await registry.register('third', record('Third')), 5)
  await nodes.start(1, PROPERTIES)
  t.strictSame(await registry.get('/schemas?deleted=true'), [
    { subject: 'ours', version: 1, id: 2, ...record('Ours') },
    { subject: 'ours', version: 2, id: 3, ...record('Ours', 'theirs') },
    { subject: 'ours', version: 3, id: 4, ...record('Ours', 'ours') },
    { subject: 'theirs', version: 1, id: 1, ...record('Theirs') },
    { subject: 'third', version: 1, id: 5, ...record('Third') },
  ])
})

t.test('an id that another registry issues again is reported, and no longer given to producers', async (t) => {
  const { nodes, kafka, registry } = await start()
  const id = await registry.register('ours', record('Ours'))
  await kafka.produce('_schemas', foreignBatch(foreignVersion('theirs', 1, id, record('Theirs'))))
  t.equal(await registry.register('ours', record('Ours')), id + 1)
  t.strictSame(await registry.get(`/schemas/ids/${id}`), record('Theirs'))
  t.match(nodes.log(1), 'an id has two schemas')
})

t.test('a topic that is replaced during a write frees no id, and takes further writes', async (t) => {
  const { nodes, kafka, registry } = await start()
  await registry.register('a', record('A'))
  const local = nodes.localClient(1)
  const send = local.toBroker.bind(local)
  local.toBroker = async (...request) => {
    if (request[2] !== 'Produce') return send(...request)
    local.toBroker = send
    await kafka.send('DeleteTopics', 5, { topicNames: ['_schemas'], timeoutMs: 10_000 })
    const configs = Object.entries(UNPROTECTED).map(([name, value]) => ({ name, value }))
    const topics = [{ name: '_schemas', numPartitions: 1, replicationFactor: 1, assignments: [], configs }]
    await kafka.send('CreateTopics', 7, { topics, timeoutMs: 10_000 })
    return null
  }
  t.strictSame([await registry.register('b', record('B')), await registry.register('c', record('C'))], [1001, 1002])
  t.match(nodes.log(1), 'the topic has been deleted')
  await kafka.request('DeleteTopics', 5, { topicNames: ['_schemas'], timeoutMs: 10_000 })
  t.equal(await registry.register('d', record('D')), 2001)
})

t.test('without a leader, known schemas are served and unknown ones are not denied', async (t) => {
  const { nodes, registry } = await start()
  await nodes.start(2, PROPERTIES)
  const other = new RegistryClient(nodes, 2)
  const id = await other.register('a', record('A'))
  t.strictSame(await registry.get(`/schemas/ids/${id}`), record('A'))
  nodes.node(1).kill()
  await nodes.simulation.run(2000)
  t.strictSame(await other.get(`/schemas/ids/${id}`), record('A'))
  t.equal(await other.register('a', record('A')), id)
  t.equal((await other.get('/subjects/a/versions/latest')).id, id)
  t.equal(await other.code('GET', `/schemas/ids/${id + 1}`), 50001)
  t.equal(await other.code('POST', '/subjects/b/versions', record('B')), 50001)
})
