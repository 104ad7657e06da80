// Dead letters that cannot be written (KIP-1191): they are retried, and hold their group's start offset back.

import { randomBytes } from 'node:crypto'
import t from 'tap'
import { SourceRecords } from '../../../../broker/delivery/share/dead-letters/source-records.ts'
import { UNKNOWN_CALL } from '../../../../broker/network/peers/private-calls.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ACCEPT, REJECT } from '../../../../protocol/share-record-state.ts'
import { batchOf, type Client, SimulatedBroker } from '../../../harness/broker.ts'
import { createReplicated, Nodes } from '../../../harness/nodes.ts'
import { batch, joined, prepareGroup } from './harness.ts'

const LETTERS = 'dlq.q'
const CREATES = { 'errors.deadletterqueue.auto.create.topics.enable': 'true' }
const ALLOWS = { 'errors.deadletterqueue.group.enable': 'true' }

interface Setting {
  readonly properties?: Record<string, string>
  /** Configs of the topic for dead letters, where there is one before. */
  readonly topic?: Record<string, string>
  readonly shareVersion?: number
  readonly letters: number
}

const SETTINGS: Readonly<Record<string, Setting>> = {
  'a topic that allows it takes them': { topic: ALLOWS, letters: 1 },
  'a topic that does not say that it allows it takes none': { topic: {}, letters: 0 },
  'a topic that is not there is not made unasked': { letters: 0 },
  'a topic whose name lacks the prefix takes none': {
    properties: { ...CREATES, 'errors.deadletterqueue.topic.name.prefix': 'other.' },
    letters: 0,
  },
  'before share.version 2 there are none': { properties: CREATES, shareVersion: 1, letters: 0 },
}

for (const [name, { properties = {}, topic, shareVersion, letters }] of Object.entries(SETTINGS)) {
  t.test(name, async (t) => {
    const world = await SimulatedBroker.start(t, { 'share.coordinator.state.topic.num.partitions': '2', ...properties })
    const client = await world.connect()
    const topicId = await client.createTopic('q')
    if (topic !== undefined) await client.createTopic(LETTERS, 1, topic)
    await prepareGroup(world, client, 'g', { 'errors.deadletterqueue.topic.name': LETTERS })
    if (shareVersion !== undefined) await lower(client, shareVersion)
    await client.produce('q', batchOf(['bad', 'good']))
    const member = await joined(world, await world.connect(), 'g', 'a', ['q'])
    t.equal((await world.simulation.complete(member.fetch())).records.length, 2)
    const acknowledged = member.acknowledge(topicId, 0, [batch(0, 0, REJECT), batch(1, 1, ACCEPT)])
    t.equal(await world.simulation.complete(acknowledged), ErrorCode.NONE)
    await world.simulation.run(5_000)
    const described = await client.request('DescribeShareGroupOffsets', 1, { groups: [{ groupId: 'g', topics: null }] })
    // A record whose dead letter cannot be written stays, and counts as lag.
    const isHeld = letters === 0 && shareVersion === undefined
    t.equal(described.groups[0]?.topics[0]?.partitions[0]?.lag, isHeld ? 1n : 0n)
    const { errorCode, read } = await client.fetch(LETTERS, 0)
    t.equal(read.length, letters)
    const isThere = topic !== undefined
    t.equal(errorCode, isThere ? ErrorCode.NONE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    for (const { key, value } of read) t.same([key, value], [null, null], 'without its content, unless that is wanted')
    await world.stop()
  })
}

t.test('a dead letter that cannot be written is kept across a crash, and written once the topic exists', async (t) => {
  const world = await SimulatedBroker.start(t, { 'share.coordinator.state.topic.num.partitions': '2' })
  const before = await world.connect()
  const topicId = await before.createTopic('q')
  await prepareGroup(world, before, 'g', { 'errors.deadletterqueue.topic.name': LETTERS })
  await before.produce('q', batchOf(['bad']))
  const member = await joined(world, before, 'g', 'a', ['q'])
  await world.simulation.complete(member.fetch())
  await world.simulation.complete(member.acknowledge(topicId, 0, [batch(0, 0, REJECT)]))
  await world.simulation.run(120_000)
  t.match(world.logLines(), /dead letters cannot be written; retrying/)
  world.node.crash()
  await world.restart()
  const client = await world.connect()
  await world.simulation.run(100)
  const next = await joined(world, client, 'g', 'b', ['q'])
  t.equal((await world.simulation.complete(next.fetch())).records.length, 0)
  await client.createTopic(LETTERS, 1, ALLOWS)
  await world.simulation.run(15_000)
  t.equal((await client.fetch(LETTERS, 0)).read.length, 1)
  await world.stop()
})

for (const isDeleted of [false, true]) {
  const fact = isDeleted ? 'says that DeleteRecords has taken its content' : 'keeps its content from compaction'
  t.test(`a waiting dead letter ${fact}`, async (t) => {
    const cluster = await Nodes.start(1, { 'log.cleaner.backoff.ms': '500' })
    const { simulation } = cluster
    const client = await cluster.connect(1)
    const compacted = { 'cleanup.policy': 'compact,delete', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0' }
    const topicId = await client.createTopic('q', 1, compacted)
    const configs = {
      'errors.deadletterqueue.topic.name': LETTERS,
      'errors.deadletterqueue.copy.record.enable': 'true',
    }
    await prepareGroup(cluster, client, 'g', configs)
    const { problems, producer, replicas, shares } = cluster.services(1)
    const produce = (value: string) =>
      simulation.complete(producer.send('q', 0, [{ key: Buffer.from('k'), value: Buffer.from(value) }]))
    await produce('bad')
    const member = await joined(cluster, client, 'g', 'a', ['q'])
    await simulation.complete(member.fetch())
    await simulation.complete(member.acknowledge(topicId, 0, [batch(0, 0, REJECT)]))
    for (const value of ['newer', 'newest']) {
      await simulation.run(1000)
      await produce(value)
    }
    if (isDeleted) replicas.partition('q', 0)!.deleteRecordsBefore(2)
    await simulation.run(30_000)
    t.equal((await simulation.complete(member.fetch())).records.length > 0, true, 'the group goes on')
    await simulation.run(5000)
    const [blocked] = await simulation.complete(problems.ofNode())
    t.match(blocked, { name: 'dead_letters_blocked', subject: { id: 'q' }, count: 1, detail: LETTERS })
    await client.createTopic(LETTERS, 1, ALLOWS)
    await simulation.run(30_000)
    const letters = (await client.fetch(LETTERS, 0)).read.map(({ value, headers }) => [
      value && Buffer.from(value).toString(),
      headers.some(({ key }) => key === '__dlq.errors.content.lost'),
    ])
    t.strictSame([letters, shares.emptyLetterCount], isDeleted ? [[[null, true]], 1] : [[['bad', false]], 0])
    if (!isDeleted) t.match(cluster.log(1), /log compacted/)
  })
}

for (const copies of [false, true]) {
  t.test(`retention passes a waiting dead letter that ${copies ? 'has lost' : 'needs no'} content`, async (t) => {
    const cluster = await Nodes.start(1, { 'log.retention.check.interval.ms': '1000' })
    const { simulation } = cluster
    const client = await cluster.connect(1)
    const topicId = await client.createTopic('q', 1, { 'retention.ms': '30000' })
    await prepareGroup(cluster, client, 'g', {
      'errors.deadletterqueue.topic.name': LETTERS,
      'errors.deadletterqueue.copy.record.enable': String(copies),
    })
    const { producer, replicas } = cluster.services(1)
    const produce = () => simulation.complete(producer.send('q', 0, [{ key: null, value: Buffer.from('job') }]))
    await produce()
    const member = await joined(cluster, client, 'g', 'a', ['q'])
    await simulation.complete(member.fetch())
    await simulation.complete(member.acknowledge(topicId, 0, [batch(0, 0, REJECT)]))
    await produce()
    const partition = replicas.partition('q', 0)!
    if (copies) partition.deleteRecordsBefore(1)
    await simulation.run(60_000)
    t.equal(partition.log.logStartOffset, 2)
    await client.createTopic(LETTERS, 1, ALLOWS)
    await simulation.run(15_000)
    t.equal((await client.fetch(LETTERS, 0)).read.length, 1)
  })
}

t.test('records that are rejected one by one are read together', async (t) => {
  const world = await SimulatedBroker.start(t, { 'share.coordinator.state.topic.num.partitions': '2' })
  const client = await world.connect()
  const topicId = await client.createTopic('q')
  await client.createTopic(LETTERS, 1, ALLOWS)
  const configs = {
    'errors.deadletterqueue.topic.name': LETTERS,
    'errors.deadletterqueue.copy.record.enable': 'true',
  }
  await prepareGroup(world, client, 'g', configs)
  const values = Array.from({ length: 100 }, (_, index) => `v${index}`)
  await client.produce('q', batchOf(values.slice(0, 50)))
  await client.produce('q', batchOf(values.slice(50)))
  // Nothing of it is in memory any more.
  world.node.kill()
  await world.restart()
  const again = await world.connect()
  await prepareGroup(world, again, 'g', configs)
  const member = await joined(world, again, 'g', 'a', ['q'])
  t.equal((await world.simulation.complete(member.fetch())).records.length, 100)
  let reads = 0
  world.node.disk.fault = (operation, path) => {
    if (operation === 'read' && path.startsWith('/data/q-0/')) reads++
    return null
  }
  const types = values.map((_, index) => (index % 2 === 0 ? ACCEPT : REJECT))
  const acknowledged = member.acknowledge(topicId, 0, [batch(0, 99, ...types)])
  t.equal(await world.simulation.complete(acknowledged), ErrorCode.NONE)
  await world.simulation.run(5_000)
  const { read } = await again.fetch(LETTERS, 0)
  t.same(
    read.map(({ value }) => Buffer.from(value ?? []).toString()),
    values.filter((_, index) => index % 2 === 1),
  )
  t.ok(reads < 10, `${reads} reads for 50 letters`)
  await world.stop()
})

async function lower(client: Client, level: number): Promise<void> {
  const featureUpdates = [{ feature: 'share.version', maxVersionLevel: level, upgradeType: 2 }]
  const { errorCode } = await client.request('UpdateFeatures', 2, { featureUpdates, validateOnly: false })
  if (errorCode !== ErrorCode.NONE) throw new Error(`share.version ${level}: ${errorCode}`)
}

async function withLetters(t: Parameters<typeof SimulatedBroker.start>[0], configs: Record<string, string> = {}) {
  const world = await SimulatedBroker.start(t, { 'share.coordinator.state.topic.num.partitions': '2' })
  const client = await world.connect()
  const topicId = await client.createTopic('q', 1, { 'max.message.bytes': '4000000' })
  await client.createTopic(LETTERS, 1, ALLOWS)
  await prepareGroup(world, client, 'g', { 'errors.deadletterqueue.topic.name': LETTERS, ...configs })
  return { world, client, topicId }
}

t.test('a dead letter that is too large even compressed is stored whole, and its group goes on', async (t) => {
  const { world, client, topicId } = await withLetters(t, { 'errors.deadletterqueue.copy.record.enable': 'True' })
  const values = [randomBytes(1_500_000).toString('base64'), 'b', 'c']
  for (const value of values) await client.produce('q', batchOf([value]))
  const member = await joined(world, await world.connect(), 'g', 'a', ['q'])
  for (let count = 0; count < 3;) count += (await world.simulation.complete(member.fetch())).records.length
  t.equal(await world.simulation.complete(member.acknowledge(topicId, 0, [batch(0, 2, REJECT)])), ErrorCode.NONE)
  await world.simulation.run(5_000)
  const [large] = (await client.fetch(LETTERS, 0)).read
  t.ok(Buffer.from(large!.value!).toString() === values[0])
  t.strictSame(
    (await client.fetch(LETTERS, 1)).read.map(({ value }) => Buffer.from(value!).toString()),
    ['b', 'c'],
  )
  const described = await client.request('DescribeShareGroupOffsets', 1, { groups: [{ groupId: 'g', topics: null }] })
  t.match(described.groups[0]?.topics[0]?.partitions, [{ lag: 0n }])
  const refused = await client.produce(LETTERS, batchOf([values[0]!]))
  t.equal(refused.errorCode, ErrorCode.MESSAGE_TOO_LARGE, 'the limit still holds for clients')
  await world.stop()
})

const LIMITED = {
  'exceeds segment.bytes': { configs: { 'segment.bytes': '1048576' }, isLikeKafka: false },
  'is stored in a larger form': { configs: { 'segment.bytes': '1048576', 'compression.type': 'uncompressed' } },
  'goes to a leader that keeps to max.message.bytes': { configs: {}, isLikeKafka: true },
  'goes to a leader that keeps to max.decompressed.message.bytes': {
    configs: { 'max.decompressed.message.bytes': '100000' },
    isLikeKafka: true,
  },
}

for (const [name, { configs, isLikeKafka }] of Object.entries(LIMITED)) {
  t.test(`a dead letter that ${name} makes room for itself`, async (t) => {
    const cluster = await Nodes.start(1, {})
    const { simulation } = cluster
    const controller = await cluster.connect(1)
    const group = { 'errors.deadletterqueue.topic.name': LETTERS, 'milena.delivery.limit': '1' }
    await prepareGroup(cluster, controller, 'g', group)
    await createReplicated(controller, LETTERS, [1], { ...ALLOWS, ...configs })
    await cluster.start(2, {})
    const topicId = await createReplicated(controller, 'q', [2], { 'max.message.bytes': '4000000' })
    if (isLikeKafka) {
      const calls = cluster.services(2).privateCalls
      const attempt = calls.attempt.bind(calls)
      calls.attempt = async (id, call, ...rest) =>
        call.name === 'IssueTicket' ? UNKNOWN_CALL : attempt(id, call, ...rest)
    }
    const client = await cluster.connect(2)
    await simulation.run(500)
    const value = randomBytes(1_100_000).toString('base64')
    await client.produce('q', batchOf([value]))
    const partitions = [{ partitionIndex: 0, startOffset: 0n }]
    await controller.request('AlterShareGroupOffsets', 0, { groupId: 'g', topics: [{ topicName: 'q', partitions }] })
    const limits = { maxRecords: 1, maxPayloadSize: 1, lockDurationMs: 0, waitMs: 5000 }
    await simulation.complete(cluster.services(2).sessionless.receive({ groupId: 'g', topicId }, limits))
    await simulation.run(5_000)
    const { read } = await controller.fetch(LETTERS, 0)
    t.strictSame(
      read.map((record) => Buffer.from(record.value!).toString() === value),
      [true],
    )
    const described = await controller.request('DescribeShareGroupOffsets', 1, {
      groups: [{ groupId: 'g', topics: null }],
    })
    t.match(described.groups[0]?.topics[0]?.partitions, [{ lag: 0n }], 'the record is archived')
    t.match(cluster.log(2), /size limits were raised/)
  })
}

t.test('after a read has failed, the records before it are not taken for deleted', async (t) => {
  const read = (from, _size, _end, _needsOne, done) =>
    from === 0 ? done(ErrorCode.NONE, [batchOf(['a'])], 0, 1) : done(ErrorCode.KAFKA_STORAGE_ERROR, [], 0, from)
  const log = { earliestOffset: 0, highWatermark: 2, read }
  const sources = new SourceRecords({ log } as never, [{ firstOffset: 0, lastOffset: 1 }])
  await sources.read(0)
  await t.rejects(sources.read(1), /cannot be read/)
  // The retry of a batch of dead letters begins again with its first record.
  if (!sources.has(0)) await sources.read(0)
  t.equal(Buffer.from(sources.get(0)?.value ?? []).toString(), 'a')
})

t.test('what is rejected with the last words of a group is a dead letter once', async (t) => {
  const { world, client, topicId } = await withLetters(t)
  await client.produce('q', batchOf(['bad', 'good']))
  const member = await joined(world, await world.connect(), 'g', 'a', ['q'])
  await world.simulation.complete(member.fetch())
  const last = member.acknowledge(topicId, 0, [batch(0, 0, REJECT), batch(1, 1, ACCEPT)], { epoch: -1 })
  t.equal(await world.simulation.complete(last), ErrorCode.NONE)
  await world.simulation.run(5_000)
  const described = await client.request('DescribeShareGroupOffsets', 1, { groups: [{ groupId: 'g', topics: null }] })
  t.match(described.groups[0]?.topics[0]?.partitions, [{ lag: 0n }])
  const other = await joined(world, await world.connect(), 'g', 'b', ['q'])
  await world.simulation.complete(other.fetch())
  await world.simulation.run(5_000)
  t.equal((await client.fetch(LETTERS, 0)).read.length, 1)
  await world.stop()
})
