import t, { type Test } from 'tap'
import type { Properties } from '../../../../broker/config/properties.ts'
import { ABSENT, catalogKind, put as putEntry, remove } from '../../../../broker/coordinator/catalog/entries.ts'
import { topicAnnotations } from '../../../../broker/metadata/controller-annotations.ts'
import { MILENA_FEATURE } from '../../../../broker/metadata/features.ts'
import { refusal as callRefusal, PrivateCalls } from '../../../../broker/network/peers/private-calls.ts'
import { KeyAnnotations } from '../../../../broker/security/encryption/key-annotations.ts'
import { DATA_KEYS } from '../../../../broker/security/encryption/key-store.ts'
import { ANNOTATE_DATA_KEY } from '../../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../../protocol/internal-topics.ts'
import { batchSize, computeCrc, viewOf } from '../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import * as at from '../../../../protocol/records/layout.ts'
import * as sealed from '../../../../protocol/records/sealed.ts'
import { REJECT } from '../../../../protocol/share-record-state.ts'
import { batchOf, type Client } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { createReplicated, KEY_PATH, masterKey, Nodes, setConfig, WITH_KEY, writeFile } from '../../../harness/nodes.ts'
import * as transactions from '../../../harness/transactional-client.ts'
import { seed } from '../../../host/implementations.ts'
import { batch, joined, prepareGroup, ShareMember } from '../../delivery/share/harness.ts'

const ENABLE = 'milena.encryption.enable'
const ENCRYPTED = { [ENABLE]: 'true' }
const NOW = 1_767_225_600_000
const { NONE, KAFKA_STORAGE_ERROR } = ErrorCode

const text = (bytes: Uint8Array | null) => (bytes === null ? null : Buffer.from(bytes).toString())
const valuesOf = async (client: Client, topic: string, offset = 0) =>
  (await client.fetch(topic, offset)).read.map(({ value }) => text(value))
const segmentOf = (topic: string, directory = '/data') => `${directory}/${topic}-0/${'0'.repeat(20)}.log`

/** Key, value and header all contain `word`. */
function marked(word: string, options = {}): Uint8Array {
  const headers = [{ key: `${word}-name`, value: Buffer.from(`${word}-header`) }]
  const records = [{ key: Buffer.from(`${word}-key`), value: Buffer.from(`${word}-value`), headers }]
  return buildBatch({ timestamp: NOW, records, ...options })
}

function keyVersions(stored: Uint8Array): number[] {
  const view = viewOf(stored)
  const found: number[] = []
  for (let position = 0; position < stored.length; position += batchSize(view, position)) {
    found.push(sealed.isSealed(view, position) ? view.getUint32(position + sealed.KEY_VERSION) : 0)
  }
  return found
}

function withChecksum(bytes: Uint8Array): Uint8Array {
  viewOf(bytes).setUint32(at.CRC, computeCrc(bytes, viewOf(bytes), 0))
  return bytes
}

/** As under Apache Kafka's controllers. */
function withoutAnnotations(t: Test): void {
  const original = Object.getOwnPropertyDescriptor(KeyAnnotations.prototype, 'areKept')!
  Object.defineProperty(KeyAnnotations.prototype, 'areKept', { get: () => false })
  t.teardown(() => Object.defineProperty(KeyAnnotations.prototype, 'areKept', original))
}

async function offsetAt(client: Client, name: string, timestamp: number) {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: BigInt(timestamp) }] }]
  const response = await client.request('ListOffsets', 7, { replicaId: -1, isolationLevel: 0, topics })
  const { errorCode, offset } = response.topics[0]!.partitions[0]!
  return [errorCode, Number(offset)]
}

t.test('no disk of a cluster holds a record in the clear, and a new leader serves them', async (t) => {
  const nodes = await Nodes.start(3, { ...WITH_KEY, 'milena.journal.after.syncs': '0' })
  const admin = await nodes.connect(1)
  const topicId = await createReplicated(admin, 'secret', [2, 3, 1], ENCRYPTED)
  await createReplicated(admin, 'open', [2, 3, 1])
  await nodes.simulation.run(100)
  const client = await nodes.connect(2)
  for (let round = 0; round < 10; round++) {
    t.equal((await client.produce('secret', marked('HIDDEN'))).errorCode, NONE)
    await client.produce('open', marked('VISIBLE'))
    await nodes.simulation.run(50)
  }
  await nodes.simulation.run(200) // The last batch reaches its segment when the deferred writes are flushed.
  for (const id of [1, 2, 3]) {
    t.strictSame(nodes.filesWith(id, 'HIDDEN'), [], `node ${id}`)
    t.match(nodes.filesWith(id, 'VISIBLE').join(), /journal/, 'the search covers the journal')
    t.strictSame(keyVersions(nodes.node(id).disk.bytes(segmentOf('secret'))), Array(10).fill(1))
  }
  nodes.node(2).crash()
  await nodes.simulation.runUntil(() => nodes.services(3).router.leaderOf('secret', 0) === 3)
  const successor = await nodes.connect(3)
  t.equal((await successor.produce('secret', marked('HIDDEN'))).errorCode, NONE)
  t.strictSame(await valuesOf(successor, 'secret'), Array(11).fill('HIDDEN-value'))

  // Node 2 registers as Apache Kafka would: without Milena's feature.
  const { controller, metadata, clusterId } = nodes.services(1)
  const known = metadata.image.brokers.get(2)!
  const features = known.features.filter(({ name }) => name !== MILENA_FEATURE.name)
  const registration = { brokerId: 2, clusterId, incarnationId: topicId, listeners: [], features }
  const rest = { rack: null, logDirs: known.logDirs, previousBrokerEpoch: -1n, isMigratingZkBroker: false }
  await nodes.simulation.run(10_000)
  const registered = await nodes.simulation.complete(
    controller.send('BrokerRegistration', { ...registration, ...rest }),
  )
  t.equal(registered.errorCode, NONE)
  await nodes.simulation.run(1_000)
  const refused = await successor.produce('secret', marked('HIDDEN'))
  t.match(refused, { errorCode: KAFKA_STORAGE_ERROR, errorMessage: /replica on broker 2 is not a Milena/ })
})

t.test('a cluster on etcd reads its records after a power failure of all nodes', async (t) => {
  const cluster = new SimulatedCluster({ ...WITH_KEY, ...ENCRYPTED }, seed, { etcdMembers: 1 })
  const { simulation } = cluster
  const ids = [1, 2, 3]
  for (const id of ids) writeFile(cluster.node(id), KEY_PATH, masterKey(1))
  await simulation.complete(Promise.all(ids.map((id) => cluster.launch(id))))
  let client = await cluster.connect(2)
  await createReplicated(client, 'secret', [2, 3, 1])
  t.equal((await client.produce('secret', batchOf(['a']))).errorCode, NONE)
  for (const id of ids) cluster.node(id).crash()
  await simulation.complete(Promise.all(ids.map((id) => cluster.launch(id))))
  await simulation.run(5_000)
  const { topics } = await (await cluster.connect(1)).request('Metadata', 9, { topics: [{ name: 'secret' }] })
  client = await cluster.connect(topics[0]!.partitions[0]!.leaderId)
  t.equal((await client.produce('secret', batchOf(['b']))).errorCode, NONE)
  t.strictSame(await valuesOf(client, 'secret'), ['a', 'b'])
  for (const id of ids) t.strictSame(keyVersions(cluster.node(id).disk.bytes(segmentOf('secret'))), [1, 1])
})

t.test('clients get the bytes, limits, offsets and duplicates that a clear topic gives', async (t) => {
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
  let client = await nodes.connect(1)
  const size = { 'max.message.bytes': '20000' }
  await client.createTopic('secret', 1, size)
  await client.createTopic('open', 1, { ...size, [ENABLE]: 'false' })
  const times = [1, 5, 3].map((delta) => ({ key: null, value: Buffer.from('v'), timestamp: NOW + delta }))
  const largest = batchOf(['x'.repeat(19_928)])
  t.equal(largest.length, 20_000)
  const idempotent = { producerId: 7n, producerEpoch: 0, baseSequence: 0 }
  const batches = [
    ...at.CODECS.map((compression) => marked('HIDDEN', { compression })),
    buildBatch({ records: times }),
    largest,
    marked('HIDDEN', idempotent),
    marked('HIDDEN', idempotent),
  ]
  for (const bytes of batches) {
    const [secret, open] = [await client.produce('secret', bytes), await client.produce('open', bytes)]
    t.strictSame([secret.errorCode, secret.baseOffset], [NONE, open.baseOffset])
  }
  for (const isCold of [false, true]) {
    if (isCold) await nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
    client = await nodes.connect(1)
    t.strictSame(await offsetAt(client, 'secret', NOW + 2), [NONE, 6])
    t.strictSame(await offsetAt(client, 'secret', -3), [NONE, 6])
    for (const maxBytes of [1, 1 << 20]) {
      const [secret, open] = [
        await client.fetch('secret', 0, { maxBytes }),
        await client.fetch('open', 0, { maxBytes }),
      ]
      t.equal(Buffer.compare(secret.records!, open.records!), 0)
    }
    t.ok((await client.fetch('secret', 0, { maxBytes: 500 })).records!.length <= 500)
  }
  t.strictSame(nodes.filesWith(1, 'HIDDEN'), [segmentOf('open')])

  const stored = nodes.node(1).disk.bytes(segmentOf('secret'))
  const forged = stored.slice(0, batchSize(viewOf(stored), 0))
  const flagged = marked('FLAGGED')
  viewOf(flagged).setInt16(at.ATTRIBUTES, sealed.SEALED_FLAG)
  for (const topic of ['secret', 'open']) {
    t.match(await client.produce(topic, forged), { errorCode: ErrorCode.INVALID_RECORD, errorMessage: /sealed/ })
    const { baseOffset } = await client.produce(topic, withChecksum(flagged))
    t.strictSame(await valuesOf(client, topic, Number(baseOffset)), ['FLAGGED-value'], 'the bit alone means nothing')
  }
})

t.test('transactions, compaction and a move to another directory keep the records sealed', async (t) => {
  const properties = { ...WITH_KEY, 'log.dirs': '/data/a,/data/b', 'log.cleaner.backoff.ms': '500' }
  const nodes = await Nodes.start(1, properties)
  const client = await nodes.connect(1)
  await client.createTopic(transactions.TOPIC, 1, ENCRYPTED)
  await transactions.coordinatorOf(nodes, client, 1, 'any')
  for (const [id, isCommitted] of [
    ['kept', true],
    ['aborted', false],
  ] as const) {
    const identity = await transactions.init(nodes, client, id)
    t.equal(await transactions.produce(client, 12, identity, 0, `${id} HIDDEN`), NONE)
    await transactions.end(client, 5, identity, isCommitted)
    await transactions.complete(nodes, client, id)
  }
  t.strictSame(transactions.texts(await transactions.committed(client)), ['kept HIDDEN'])

  const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' }
  await client.createTopic('table', 1, { ...ENCRYPTED, ...compacted })
  const put = async (compression: at.Codec, ...pairs: string[]) => {
    const records = pairs.map((pair) => ({ key: Buffer.from(`HIDDEN ${pair[0]}`), value: Buffer.from(pair) }))
    await client.produce('table', buildBatch({ timestamp: nodes.node(1).wallClockMs(), records, compression }))
  }
  await put('none', 'a1', 'b1')
  await put('gzip', 'c1', 'd1')
  await put('none', 'a2', 'c2')
  await nodes.simulation.run(2_000)
  await put('none', 'e1')
  await nodes.simulation.run(3_000)
  t.strictSame(await valuesOf(client, 'table'), ['b1', 'd1', 'a2', 'c2'])

  const directoryOf = () => nodes.services(1).replicas.partition('table', 0)!.log.directory
  const path = directoryOf().startsWith('/data/a') ? '/data/b' : '/data/a'
  await client.request('AlterReplicaLogDirs', 2, { dirs: [{ path, topics: [{ name: 'table', partitions: [0] }] }] })
  await nodes.simulation.runUntil(() => directoryOf() === `${path}/table-0`)
  t.strictSame((await valuesOf(client, 'table')).slice(0, 4), ['b1', 'd1', 'a2', 'c2'])
  t.strictSame(nodes.filesWith(1, 'HIDDEN'), [])
})

t.test('share groups read an encrypted topic, and its dead letter topic becomes encrypted', async (t) => {
  const nodes = await Nodes.start(2)
  const client = await nodes.connect(1)
  const topicId = await createReplicated(client, 'q', [1], ENCRYPTED)
  await createReplicated(client, 'dlq.q', [2], { 'errors.deadletterqueue.group.enable': 'true' })
  const configs = { 'errors.deadletterqueue.topic.name': 'dlq.q', 'errors.deadletterqueue.copy.record.enable': 'true' }
  await prepareGroup(nodes, client, 'g', configs)
  await client.produce('q', marked('HIDDEN'))
  const coordinator = await nodes.connect(nodes.services(1).router.leaderOf('__consumer_offsets', 0))
  const member = await joined(nodes, coordinator, 'g', 'a', ['q'])
  await nodes.simulation.run(1_000)
  await nodes.simulation.complete(member.heartbeat())
  const reader = Object.assign(new ShareMember(client, 'g', 'a'), { assigned: member.assigned })
  const { records } = await nodes.simulation.complete(reader.fetch())
  t.strictSame(
    records.map(({ value }) => value),
    ['HIDDEN-value'],
  )
  await nodes.simulation.complete(reader.acknowledge(topicId, 0, [batch(0, 0, REJECT)]))
  await nodes.simulation.run(6_000)
  t.strictSame(await valuesOf(await nodes.connect(2), 'dlq.q'), ['HIDDEN-value'])
  t.strictSame([...nodes.filesWith(1, 'HIDDEN'), ...nodes.filesWith(2, 'HIDDEN')], [])
  t.equal(nodes.services(2).config.logConfigFor('dlq.q').isEncrypted, true)
})

t.test('what DeleteRecords leaves of a batch is sealed again', async (t) => {
  const nodes = await Nodes.start(1, { ...WITH_KEY, 'milena.erasure.delay.ms': '500', 'log.cleaner.backoff.ms': '100' })
  const client = await nodes.connect(1)
  await client.createTopic('secret', 1, ENCRYPTED)
  await client.produce('secret', batchOf(['deleted', 'HIDDEN']))
  const topics = [{ name: 'secret', partitions: [{ partitionIndex: 0, offset: 1n }] }]
  await client.request('DeleteRecords', 2, { topics, timeoutMs: 1000 })
  await nodes.simulation.run(1500)
  t.strictSame(keyVersions(nodes.node(1).disk.bytes(segmentOf('secret').replace('0.log', '1.log'))), [1])
  t.strictSame([await valuesOf(client, 'secret', 1), nodes.filesWith(1, 'HIDDEN')], [['HIDDEN'], []])
})

t.test('data keys and the master key rotate while the broker runs', async (t) => {
  const nodes = await Nodes.start(1)
  let client = await nodes.connect(1)
  const topicId = await client.createTopic('secret')
  const produce = (value: string) => client.produce('secret', batchOf([value]))
  await produce('clear')
  await setConfig(client, 'secret', ENABLE, 'true')
  await produce('first')
  const { secrets } = nodes.services(1).encryption
  const secret = await nodes.simulation.complete(secrets.seal('pässword', 'user/ada'))
  await setConfig(client, 'secret', 'milena.encryption.key.version', '2')
  await nodes.simulation.run(100)
  await produce('second')
  await setConfig(client, 'secret', 'milena.encryption.key.rotation.ms', '3600000')
  nodes.node(1).clockSkewMs += 3_600_000
  nodes.writeFile(1, KEY_PATH, `# rotated\n${masterKey(2)}\n${masterKey(1)}\n`)
  await nodes.simulation.run(6_000)
  await produce('third')
  t.match(nodes.log(1), /all data keys are wrapped by the current master key/)
  t.strictSame(keyVersions(nodes.node(1).disk.bytes(segmentOf('secret'))), [0, 1, 2, 3])

  nodes.writeFile(1, KEY_PATH, masterKey(2))
  await nodes.start(1)
  client = await nodes.connect(1)
  t.strictSame(await valuesOf(client, 'secret'), ['clear', 'first', 'second', 'third'])
  const { encryption, catalog } = nodes.services(1)
  t.equal(await nodes.simulation.complete(encryption.secrets.open(secret, 'user/ada')), 'pässword')
  await t.rejects(encryption.secrets.open(secret, 'user/bob'), /belongs elsewhere/)
  t.equal(catalog.get(DATA_KEYS, topicId)?.value.versions.length, 3)
  await client.request('DeleteTopics', 5, { topicNames: ['secret'], timeoutMs: 1_000 })
  await nodes.simulation.run(100)
  t.equal(catalog.get(DATA_KEYS, topicId), undefined, "a deleted topic's keys are removed")
})

t.test('a missing or wrong key gives an error and cuts nothing; a lost config does not end encryption', async (t) => {
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
  let client = await nodes.connect(1)
  await client.createTopic('secret')
  await client.createTopic('open', 1, { [ENABLE]: 'false' })
  await client.produce('secret', marked('HIDDEN'))
  const before = nodes.node(1).disk.bytes(segmentOf('secret')).slice()

  nodes.writeFile(1, KEY_PATH, masterKey(9))
  for (const [properties, errorMessage] of [
    [{}, /master key is missing/],
    [WITH_KEY, /wrong master key/],
  ] as const) {
    await nodes.start(1, properties)
    client = await nodes.connect(1)
    t.match(await client.produce('secret', marked('HIDDEN')), { errorCode: KAFKA_STORAGE_ERROR, errorMessage })
    t.equal((await client.fetch('secret', 0)).errorCode, KAFKA_STORAGE_ERROR)
    t.strictSame(await offsetAt(client, 'secret', 0), [KAFKA_STORAGE_ERROR, -1])
    t.equal((await client.produce('open', batchOf(['x']))).errorCode, NONE)
    t.match(nodes.log(1), errorMessage)
    t.strictSame(nodes.node(1).disk.bytes(segmentOf('secret')), before)
    if (properties !== WITH_KEY) await t.rejects(client.createTopic('new', 1, ENCRYPTED), /needs a master key/)
  }
  await client.createTopic('new', 1, ENCRYPTED)
  t.match(await client.produce('new', marked('HIDDEN')), { errorMessage: /wrong master key/ })

  nodes.writeFile(1, KEY_PATH, masterKey(1))
  await nodes.simulation.run(1_000)
  await setConfig(client, 'secret', ENABLE, 'false')
  t.equal((await client.produce('secret', marked('HIDDEN'))).errorCode, NONE)
  t.strictSame(await valuesOf(client, 'secret'), ['HIDDEN-value', 'HIDDEN-value'])
  t.strictSame(nodes.filesWith(1, 'HIDDEN'), [])
  t.notMatch(nodes.log(1), masterKey(1))
})

t.test('a damaged catalog is not truncated, and only plain topics are served until it is restored', async (t) => {
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
  let client = await nodes.connect(1)
  await client.createTopic('secret')
  await client.produce('secret', batchOf(['a']))
  const restartWithFlippedBit = async (properties: Properties) => {
    await nodes.stop(1)
    nodes.node(1).disk.flipBit(segmentOf('__milena_catalog'), at.RECORDS + 30, 0)
    await nodes.start(1, properties)
    client = await nodes.connect(1)
  }
  await restartWithFlippedBit({})
  await client.createTopic('other')
  t.equal((await client.produce('other', marked('VISIBLE'))).errorCode, NONE)
  const refusal = { errorCode: KAFKA_STORAGE_ERROR, errorMessage: /no keys yet.*CORRUPT_MESSAGE/ }
  t.match(await client.produce('secret', marked('HIDDEN')), refusal)
  t.equal((await client.fetch('secret', 0)).errorCode, KAFKA_STORAGE_ERROR)
  await nodes.simulation.run(5_000)
  t.match(nodes.log(1), /catalog: it cannot be read/)
  await restartWithFlippedBit(WITH_KEY)
  t.strictSame(await valuesOf(client, 'secret'), ['a'])
})

t.test('a topic stays encrypted after a restart although its config and its data key are both lost', async (t) => {
  withoutAnnotations(t)
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
  let client = await nodes.connect(1)
  const names = ['first', 'second']
  await client.createTopic('open', 1, { [ENABLE]: 'false' })
  for (const name of names) {
    const topicId = await client.createTopic(name)
    t.equal((await client.produce(name, marked('HIDDEN'))).errorCode, NONE)
    const { catalog } = nodes.services(1)
    await nodes.simulation.complete(
      catalog.write([remove(DATA_KEYS, topicId, catalog.get(DATA_KEYS, topicId)!.revision)]),
    )
  }
  await nodes.simulation.run(2_000)
  nodes.node(1).crash()
  await nodes.start(1, { ...WITH_KEY, [ENABLE]: 'false' })
  client = await nodes.connect(1)
  for (const name of names) {
    const refusal = { errorCode: KAFKA_STORAGE_ERROR, errorMessage: /lost its data key/ }
    t.match(await client.produce(name, marked('HIDDEN')), refusal)
  }
  t.equal((await client.produce('open', marked('VISIBLE'))).errorCode, NONE)
  t.strictSame(nodes.filesWith(1, 'HIDDEN'), [])
})

t.test('a node that joins after a topic has lost its config and its key keeps the topic encrypted', async (t) => {
  withoutAnnotations(t)
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
  const { simulation } = nodes
  const client = await nodes.connect(1)
  const topicId = await client.createTopic('secret')
  await client.produce('secret', marked('HIDDEN'))
  const { catalog } = nodes.services(1)
  await simulation.complete(catalog.write([remove(DATA_KEYS, topicId, catalog.get(DATA_KEYS, topicId)!.revision)]))
  await nodes.stop(1)
  await nodes.start(1)

  nodes.writeFile(2, KEY_PATH, masterKey(1))
  await nodes.start(2)
  const topics = [{ name: 'secret', count: 2, assignments: [{ brokerIds: [2] }] }]
  await (await nodes.connect(1)).request('CreatePartitions', 3, { topics, timeoutMs: 10_000, validateOnly: false })
  await simulation.run(100)
  const produce = async () => (await nodes.connect(2)).produce('secret', marked('HIDDEN'), { index: 1 })
  const refusal = { errorCode: KAFKA_STORAGE_ERROR, errorMessage: /lost its data key/ }
  t.match(await produce(), refusal)

  await nodes.stop(2)
  t.ok(nodes.filesWith(2, topicId).includes('/data/milena-encrypted'), 'the new node lists the topic')
  nodes.node(2).host.disk.remove('/data/milena-encrypted')
  const refusedUntilMs = simulation.nowMs + 3_000
  const { receive } = PrivateCalls.prototype
  t.capture(PrivateCalls.prototype, 'receive', async function (this: PrivateCalls, request, listener) {
    const isRefused = request.callName === 'ListEncrypted' && simulation.nowMs < refusedUntilMs
    return isRefused ? callRefusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED) : receive.call(this, request, listener)
  })
  await nodes.start(2)
  await simulation.run(100)
  t.match(await produce(), refusal, 'an append waits until another node has sent its list')
  t.strictSame(nodes.filesWith(2, 'HIDDEN'), [])
})

t.test('a topic that never had a key is clear again once the default is taken back', async (t) => {
  const nodes = await Nodes.start(2, {})
  await createReplicated(await nodes.connect(1), 'open', [1])
  const produce = async () => (await (await nodes.connect(1)).produce('open', batchOf(['a']))).errorCode
  await nodes.start(2, { ...WITH_KEY, ...ENCRYPTED })
  await nodes.simulation.run(2_000)
  t.equal(await produce(), KAFKA_STORAGE_ERROR)
  for (const id of [2, 1]) await nodes.start(id, {})
  await nodes.simulation.run(15_000)
  t.equal(await produce(), NONE)
})

t.test('a topic that has lost its data key gets no new one while it has records', async (t) => {
  const nodes = await Nodes.start(2)
  const { simulation } = nodes
  const name = transactions.TOPIC
  let client = await nodes.connect(1)
  const assignments = [1, 2].map((id, partitionIndex) => ({ partitionIndex, brokerIds: [id] }))
  const configs = [{ name: ENABLE, value: 'true' }]
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  const { topicId } = (await client.request('CreateTopics', 7, { topics, timeoutMs: 10_000 })).topics[0]!
  await client.produce(name, batchOf(['old']))
  // The log ends with a marker, which is never sealed.
  await transactions.coordinatorOf(nodes, client, 1, 'id')
  const coordinator = await nodes.connect(nodes.services(1).router.leaderOf('__transaction_state', 0))
  const identity = await transactions.init(nodes, coordinator, 'id')
  t.equal(await transactions.produce(client, 12, identity, 0, 'last'), NONE)
  await transactions.end(coordinator, 5, identity, true)
  await transactions.complete(nodes, coordinator, 'id')
  const keys = () => nodes.services(1).catalog.get(DATA_KEYS, topicId)
  const write = async (change: ReturnType<typeof remove>) => {
    await simulation.complete(nodes.services(1).catalog.write([change]))
    await simulation.run(2_000)
  }
  const { value, revision } = keys()!
  await write(remove(DATA_KEYS, topicId, revision))
  const refusal = { errorCode: KAFKA_STORAGE_ERROR, errorMessage: /lost its data key/ }
  const ofEmpty = await (await nodes.connect(2)).produce(name, batchOf(['new']), { index: 1 })
  t.match(ofEmpty, refusal, 'also at a node whose own partition is empty')
  await nodes.start(1)
  client = await nodes.connect(1)
  t.equal((await client.fetch(name, 0)).errorCode, KAFKA_STORAGE_ERROR)
  t.match(await client.produce(name, batchOf(['new'])), refusal)
  t.equal(keys(), undefined)

  await write(putEntry(DATA_KEYS, topicId, value, ABSENT))
  t.strictSame((await valuesOf(client, name)).slice(0, 2), ['old', 'last'])

  await write(remove(DATA_KEYS, topicId, keys()!.revision))
  const trimmed = [{ name, partitions: [{ partitionIndex: 0, offset: -1n }] }]
  await client.request('DeleteRecords', 2, { topics: trimmed, timeoutMs: 10_000 })
  t.equal((await client.produce(name, batchOf(['new']))).errorCode, NONE, 'once the records are given up')
})

t.test("a node that lacks the other nodes' settings stores nothing in the clear", async (t) => {
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
  await nodes.start(2, {})
  let client = await nodes.connect(2)
  await createReplicated(client, 'secret', [2])
  await createReplicated(client, 'open', [2], { [ENABLE]: 'false' })
  const refusal = { errorCode: KAFKA_STORAGE_ERROR, errorMessage: /master key is missing/ }
  t.match(await client.produce('secret', marked('HIDDEN')), refusal)
  t.equal((await client.produce('open', marked('VISIBLE'))).errorCode, NONE)

  nodes.writeFile(2, KEY_PATH, masterKey(1))
  await nodes.stop(2)
  await nodes.start(2, WITH_KEY)
  client = await nodes.connect(2)
  t.equal((await client.produce('secret', marked('HIDDEN'))).errorCode, NONE, 'the master key is enough')
  await nodes.simulation.run(200)
  t.strictSame(nodes.filesWith(2, 'HIDDEN'), [])
})

/** Nodes 1 and 2 are stopped. `secret` has lost its config, and has a record only on node 2. The catalog is damaged. */
async function withoutCatalog(beforeKey = async (_nodes: Nodes) => {}, afterKey = async (_nodes: Nodes) => {}) {
  const nodes = await Nodes.start(2, { ...WITH_KEY, ...ENCRYPTED })
  await beforeKey(nodes)
  const client = await nodes.connect(1)
  await createReplicated(client, 'open', [1], { [ENABLE]: 'false' })
  await createReplicated(client, 'secret', [2])
  const topics = [{ name: 'secret', count: 2, assignments: [{ brokerIds: [1] }] }]
  await client.request('CreatePartitions', 3, { topics, timeoutMs: 10_000, validateOnly: false })
  await nodes.simulation.run(100)
  await (await nodes.connect(2)).produce('secret', marked('HIDDEN'))
  await afterKey(nodes)
  await nodes.simulation.run(2_000)
  for (const id of [2, 1]) {
    await nodes.stop(id)
    nodes.node(id).disk.flipBit(segmentOf('__milena_catalog'), at.RECORDS + 10, 0)
  }
  for (const id of [1, 2]) await nodes.start(id)
  for (const id of [2, 1]) await nodes.stop(id)
  // Node 1 now knows as little as a node that was down when the key was made.
  nodes.node(1).host.disk.remove('/data/milena-encrypted')
  const produce = async (id: number, name: string, index = 0) =>
    (await nodes.connect(id)).produce(name, marked(name === 'open' ? 'VISIBLE' : 'HIDDEN'), { index })
  return { nodes, produce }
}

const NO_KEYS = { errorCode: KAFKA_STORAGE_ERROR, errorMessage: /catalog is unavailable/ }

t.test('a lone node without the catalog tells plain topics from encrypted ones by the metadata', async (t) => {
  const { nodes, produce } = await withoutCatalog()
  await nodes.start(1)
  t.equal((await produce(1, 'open')).errorCode, NONE)
  t.match(await produce(1, 'secret', 1), NO_KEYS)
  t.strictSame(nodes.filesWith(1, 'HIDDEN'), [])
  const { id } = nodes.services(1).metadata.image.topics.byName('open')!
  const forged = await setConfig(await nodes.connect(1), 'open', ANNOTATE_DATA_KEY, id)
  t.equal(forged, ErrorCode.INVALID_CONFIG, 'no client can add the annotation')
})

const UNKNOWN = { errorCode: KAFKA_STORAGE_ERROR, errorMessage: /unknown whether the topic is encrypted/ }

t.test(
  'without the catalog and the annotations, a topic that no node lists is not taken for a plain one',
  async (t) => {
    withoutAnnotations(t)
    const { nodes, produce } = await withoutCatalog()
    nodes.node(2).host.disk.remove('/data/milena-encrypted')
    for (const id of [1, 2]) await nodes.start(id)
    t.match([await produce(1, 'secret', 1), await produce(2, 'secret')], [UNKNOWN, UNKNOWN])
  },
)

t.test('the annotations are not trusted if the keys were made without them', async (t) => {
  const { add } = KeyAnnotations.prototype
  KeyAnnotations.prototype.add = async () => 'unsupported'
  const { nodes, produce } = await withoutCatalog().finally(() => Object.assign(KeyAnnotations.prototype, { add }))
  await nodes.start(1)
  t.match(await produce(1, 'secret', 1), UNKNOWN)
})

async function restartSecond(nodes: Nodes) {
  await nodes.stop(2)
  await nodes.start(2, { ...WITH_KEY, ...ENCRYPTED })
}

t.test('a catalog without keys completes the annotations, also if the controller is on another node', async (t) => {
  const nodes = await Nodes.start(2)
  const { catalog, metadata } = nodes.services(1)
  withoutAnnotations(t)
  await nodes.simulation.complete(catalog.write([putEntry(catalogKind('thing'), 'a', 1, ABSENT)]))
  const topics = [{ name: CATALOG_TOPIC, partitions: [{ partitionIndex: 0, replicas: [2] }] }]
  await (await nodes.connect(1)).request('AlterPartitionReassignments', 0, { timeoutMs: 10_000, topics })
  await nodes.simulation.run(2000)
  t.notOk(catalog.isLeader)
  Object.defineProperty(KeyAnnotations.prototype, 'areKept', { get: () => true })
  await restartSecond(nodes)
  await nodes.simulation.run(2000)
  t.ok(topicAnnotations(metadata.image.configs, CATALOG_TOPIC).areKeysNoted)
})

t.test('a cluster without encryption appends while the catalog cannot be read', async (t) => {
  const nodes = await Nodes.start(1, {})
  for (const key of ['a', 'b']) {
    await nodes.simulation.complete(nodes.services(1).catalog.write([putEntry(catalogKind('thing'), key, 1, ABSENT)]))
  }
  await nodes.start(2, {})
  await createReplicated(await nodes.connect(1), 'open', [2])
  await nodes.stop(2)
  await nodes.stop(1)
  nodes.node(1).disk.flipBit(segmentOf('__milena_catalog'), at.RECORDS + 10, 0)
  for (const id of [1, 2]) await nodes.start(id, {})
  t.equal((await (await nodes.connect(2)).produce('open', batchOf(['a']))).errorCode, NONE)
  t.equal(nodes.services(2).catalog.isLoaded, false)
})

t.test('under an authorizer, a node gets its keys from the leader of the catalog', async (t) => {
  const authorizer = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
  const nodes = await Nodes.start(2, { ...WITH_KEY, ...authorizer, 'allow.everyone.if.no.acl.found': 'true' })
  for (const id of [1, 2]) {
    const client = await nodes.connect(id)
    await createReplicated(client, `secret${id}`, [id], ENCRYPTED)
    await nodes.simulation.run(100)
    t.equal((await client.produce(`secret${id}`, marked('HIDDEN'))).errorCode, NONE)
    t.strictSame(nodes.filesWith(id, 'HIDDEN'), [])
  }
})

t.test('a topic for an export can leave the default encryption until it has a record', async (t) => {
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
  const client = await nodes.connect(1)
  await client.createTopic('export')
  await client.fetch('export', 0)
  await setConfig(client, 'export', ENABLE, 'false')
  t.equal((await client.produce('export', marked('VISIBLE'))).errorCode, NONE)
  t.strictSame(keyVersions(nodes.node(1).disk.bytes(segmentOf('export'))), [0])
})

t.test('settings that cannot work stop the start', async (t) => {
  const start = (properties: Record<string, string>, key = 'too short') => {
    const nodes = new Nodes()
    nodes.writeFile(1, KEY_PATH, key)
    return nodes.start(1, properties)
  }
  await t.rejects(start(ENCRYPTED), /needs milena.encryption.key.file/)
  await t.rejects(start(WITH_KEY), /line 1 of \/keys is not 32 bytes in base64/)
  await t.rejects(start(WITH_KEY, '\n'), /holds no key/)
  await t.rejects(start({ 'milena.encryption.key.file': '/none' }), /key.file cannot be read/)
  await t.rejects(start({ 'milena.encryption.transit.url': 'http://vault' }), /needs .*token.file/)
})

t.test('a batch that was changed on disk, or has a later format, is refused and stays', async (t) => {
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
  const changes = [
    [sealed.CIPHERTEXT, ErrorCode.CORRUPT_MESSAGE],
    [at.MAX_TIMESTAMP + 7, ErrorCode.CORRUPT_MESSAGE],
    [sealed.FORMAT, KAFKA_STORAGE_ERROR],
  ] as const
  let client = await nodes.connect(1)
  for (const [position] of changes) {
    await client.createTopic(`t${position}`)
    for (const value of ['a', 'b']) await client.produce(`t${position}`, batchOf([value]))
  }
  await nodes.stop(1)
  for (const [position] of changes) {
    const file = nodes.node(1).host.disk.open(segmentOf(`t${position}`), 'write')
    const second = new Uint8Array(file.size() / 2)
    file.readSync(second, second.length)
    second[position]! += 1
    file.writeSync([withChecksum(second)], second.length)
    file.close()
  }
  await nodes.start(1)
  client = await nodes.connect(1)
  for (const [position, errorCode] of changes) {
    t.strictSame(await valuesOf(client, `t${position}`), ['a'])
    await nodes.simulation.run(61_000)
    t.match(await client.fetch(`t${position}`, 1), { errorCode })
  }
  t.match(nodes.log(1), /sealed in format 2, and this release reads format 1/)
})

t.test('a flipped bit in a sealed batch is reported as damage, and never delivered', async (t) => {
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED, 'log.index.interval.bytes': '1' })
  const producer = await nodes.connect(1)
  await producer.createTopic('t')
  for (const value of ['a', 'b', 'c', 'd']) await producer.produce('t', batchOf([value]))
  await nodes.stop(1)
  nodes.node(1).disk.flipBit(segmentOf('t'), sealed.CIPHERTEXT, 0)
  await nodes.start(1)
  const client = await nodes.connect(1)
  t.match(await client.fetch('t', 0), { errorCode: ErrorCode.CORRUPT_MESSAGE })
  t.match(nodes.log(1), /a checksum does not match/)
  t.strictSame(await valuesOf(client, 't', 1), ['b', 'c', 'd'])
})

t.test('the master key moves from a file to a transit service, whose outage only delays', async (t) => {
  const nodes = await Nodes.start(1, { ...WITH_KEY, ...ENCRYPTED })
  let client = await nodes.connect(1)
  await client.createTopic('secret')
  await client.produce('secret', batchOf(['a']))
  const plaintexts: string[] = []
  let isSealed = false
  nodes.sendHttp = async ({ url, headers, body }) => {
    const reply = (status: number, json: object) => ({ status, body: Buffer.from(JSON.stringify(json)) })
    if (isSealed) return reply(503, { errors: ['Vault is sealed'] })
    if (headers['X-Vault-Token'] !== 'TOKEN') return reply(403, { errors: ['permission denied'] })
    const { plaintext, ciphertext } = JSON.parse(body!)
    if (url === 'http://vault/v1/transit/encrypt/milena') {
      return reply(200, { data: { ciphertext: `vault:v1:${plaintexts.push(plaintext) - 1}` } })
    }
    return reply(200, { data: { plaintext: plaintexts[Number(ciphertext.split(':')[2])] } })
  }
  nodes.writeFile(1, '/token', 'TOKEN\n')
  const transit = { 'milena.encryption.transit.url': 'http://vault/', 'milena.encryption.transit.token.file': '/token' }
  await nodes.start(1, { ...WITH_KEY, ...transit })
  await nodes.simulation.run(1_000)
  isSealed = true
  await nodes.start(1, transit)
  client = await nodes.connect(1)
  t.match(await client.produce('secret', batchOf(['b'])), { errorMessage: /status 503, Vault is sealed/ })
  isSealed = false
  await nodes.simulation.run(1_000)
  t.equal((await client.produce('secret', batchOf(['b']))).errorCode, NONE)
  t.strictSame(await valuesOf(client, 'secret'), ['a', 'b'])
  t.notMatch(nodes.log(1), 'TOKEN')
})
