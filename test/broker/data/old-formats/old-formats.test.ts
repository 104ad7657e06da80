// Producers and consumers of message formats 0 and 1.

import t, { type Test } from 'tap'
import { loadConverter } from '../../../../broker/data/old-formats/old-formats.ts'
import { loadForwarders } from '../../../../broker/delivery/delay/delay.ts'
import type { Host } from '../../../../host/host.ts'
import { sleep } from '../../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchCodec, viewOf } from '../../../../protocol/records/batch.ts'
import { readRecords } from '../../../../protocol/records/record.ts'
import { batchOf, type Client, SimulatedBroker } from '../../../harness/broker.ts'
import { createReplicated, Nodes, WITH_KEY } from '../../../harness/nodes.ts'
import * as transactions from '../../../harness/transactional-client.ts'
import { message, messageSet, OLD_CODECS } from '../../../protocol/records/old-messages.ts'
import * as tiering from '../../tiering/harness.ts'

await loadConverter()
await loadForwarders()

const { TOPIC } = transactions
const NOW = 1_767_225_600_000
const OLD = { version: 2 }

async function ready(t: Test, configs: Record<string, string> = {}, properties: Record<string, string> = {}) {
  const world = await SimulatedBroker.start(t, properties)
  const client = await world.connect()
  await client.createTopic(TOPIC, 2, configs)
  return { world, client }
}

const values = ({ records }: { records: Uint8Array | null }) =>
  readRecords(records!).map(({ value }) => Buffer.from(value!).toString())

function fetchOf(offsets: number[], partitionMaxBytes: number, maxWaitMs = 0) {
  const partitions = offsets.map((offset, partition) => ({ partition, fetchOffset: BigInt(offset), partitionMaxBytes }))
  return { maxWaitMs, minBytes: 1, maxBytes: 1 << 20, topics: [{ topic: TOPIC, partitions }] }
}

const fetchAll = async (client: Client, version: number, offsets: number[], maxSize: number) =>
  (await client.request('Fetch', version, fetchOf(offsets, maxSize))).responses[0]!.partitions

async function listOffsets(client: Client, timestamp: number, maxNumOffsets = 9, name = TOPIC) {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: BigInt(timestamp), maxNumOffsets }] }]
  const response = await client.request('ListOffsets', 0, { replicaId: -1, topics })
  return response.topics[0]!.partitions[0]!.oldStyleOffsets.map(Number)
}

function slowPool({ node }: SimulatedBroker, delayMs: number): void {
  const offload: Host['offload'] = (_inPool, inline) => sleep(node.host.timers, delayMs).then(inline)
  Object.assign(node.host, { offload })
}

t.test('the log keeps format 2 with the codec, and each version of Fetch gets its own format', async (t) => {
  const { client } = await ready(t)
  for (const codec of OLD_CODECS) {
    for (const [version, magic] of [0, 0, 1].entries()) {
      const set = messageSet(magic, codec, [message(magic, 'a'), message(magic, 'b', { timestamp: NOW })])
      const offset = Number((await client.produce(TOPIC, set, { version })).baseOffset)
      t.equal(batchCodec(viewOf((await client.fetch(TOPIC, offset)).records!), 0), codec)
      for (const [version, format] of [0, 0, 1, 1].entries()) {
        const fetched = await client.fetch(TOPIC, offset + 1, { version })
        t.same(
          [fetched.records![16], values(fetched), fetched.read[0]!.timestamp],
          [format, ['b'], magic && format ? NOW : -1],
        )
      }
    }
  }
})

t.test("a topic's rules apply to converted messages", async (t) => {
  const configs = {
    'cleanup.policy': 'compact',
    'max.message.bytes': '100000',
    'message.timestamp.type': 'LogAppendTime',
  }
  const { client } = await ready(t, configs)
  const errorOf = async (set: Uint8Array, version = 2) => (await client.produce(TOPIC, set, { version })).errorCode
  const keyed = (size: number) => message(0, new Uint8Array(size), { key: 'k' })
  t.equal(await errorOf(message(0, 'no key')), ErrorCode.INVALID_RECORD)
  t.equal(await errorOf(keyed(100_000)), ErrorCode.MESSAGE_TOO_LARGE)
  t.equal(await errorOf(messageSet(0, 'gzip', [keyed(33 << 20)])), ErrorCode.MESSAGE_TOO_LARGE)
  t.equal(await errorOf(keyed(1).fill(1, 27)), ErrorCode.CORRUPT_MESSAGE)
  t.equal(await errorOf(keyed(1), 3), ErrorCode.INVALID_RECORD)
  const { logAppendTimeMs } = await client.produce(TOPIC, keyed(1), OLD)
  const { read, records } = await client.fetch(TOPIC, 0, OLD)
  t.match(read, [{ offset: 0, timestamp: Number(logAppendTimeMs) }])
  t.equal(records![17], 8, 'the timestamp type is LogAppendTime')
})

t.test('requests with acks=0 keep their order, also if the producer disconnects at once', async (t) => {
  const { world, client } = await ready(t)
  slowPool(world, 20)
  const producer = await world.connect()
  const large = 'a'.repeat(100_000)
  for (const records of [messageSet(1, 'gzip', [message(1, large)]), message(1, 'b'), batchOf(['c'])]) {
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    void producer.send('Produce', 2, { acks: 0, timeoutMs: 0, topicData })
  }
  await world.simulation.run(5)
  producer.close()
  await world.simulation.run(500)
  t.same(values(await client.fetch(TOPIC, 0)), [large, 'b', 'c'])
})

t.test('the size limit of each partition applies to messages, not to batches', async (t) => {
  const { client } = await ready(t)
  const large = 'x'.repeat(500)
  for (const index of [0, 1]) await client.produce(TOPIC, batchOf(['a', 'b', large]), { index })
  for (const version of [0, 3]) t.same((await fetchAll(client, version, [0, 1], 100)).map(values), [['a', 'b'], ['b']])
  t.same(
    (await fetchAll(client, 2, [2, 2], 100)).map(({ records }) => records!.length),
    [100, 100],
    'cut short before v3',
  )
  t.same((await fetchAll(client, 3, [2, 2], 100)).map(values), [[large], []])
})

t.test("the broker's limit on a response starves no partition", async (t) => {
  const { client } = await ready(t, {}, { 'fetch.max.bytes': '1024' })
  for (const index of [0, 1]) await client.produce(TOPIC, batchOf(['x'.repeat(2000)]), { index })
  const served = new Set<string>()
  for (let count = 0; count < 40; count++) {
    served.add((await fetchAll(client, 2, [0, 0], 9000)).map((partition) => values(partition).length).join())
  }
  t.same([...served].sort(), ['0,1', '1,0'])
})

t.test('a consumer gets past a run of markers, and waits behind the last one', async (t) => {
  const { world, client } = await transactions.ready(t, {}, [])
  const mark = () => transactions.writeMarker(client, { transactionalId: '', producerId: 5n, producerEpoch: 0 })
  for (let count = 0; count < 40; count++) await mark()
  t.equal((await client.produce(TOPIC, batchOf(['a']))).baseOffset, 40n)
  await client.produce(TOPIC, batchOf(['other']), { index: 1 })
  t.same(values(await client.fetch(TOPIC, 0, { ...OLD, maxBytes: 100, maxWaitMs: 0 })), ['a'])
  await fetchAll(client, 2, [1, 0], 100)
  t.same((await fetchAll(client, 2, [1, 0], 100)).map(values), [['a'], ['other']], 'also beside a busy partition')
  await mark()
  const waiting = (await world.connect()).send('Fetch', 2, fetchOf([41], 100, 5000))
  await world.simulation.run(1000)
  await client.produce(TOPIC, batchOf(['b']))
  t.same((await world.simulation.complete(waiting))!.responses[0]!.partitions.map(values), [['b']])
})

t.test('zstd, and a topic that forbids the conversion, give errors', async (t) => {
  const { client } = await ready(t)
  await client.produce(TOPIC, batchOf(['a']))
  await client.produce(TOPIC, batchOf(['b'], { compression: 'zstd' }))
  t.same(values(await client.fetch(TOPIC, 0, OLD)), ['a'])
  t.equal((await client.fetch(TOPIC, 1, OLD)).errorCode, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
  await client.createTopic('new', 1, { 'message.downconversion.enable': 'false' })
  t.equal((await client.fetch('new', 0, OLD)).errorCode, ErrorCode.UNSUPPORTED_VERSION)
})

t.test('the time and the bytes of a conversion count towards quotas, and the consumer goes on', async (t) => {
  for (const [key, value] of Object.entries({ request_percentage: 1, consumer_byte_rate: 5000 })) {
    const { world, client } = await ready(t)
    slowPool(world, 500)
    const compression = key === 'request_percentage' ? 'gzip' : 'none'
    await client.produce(TOPIC, batchOf(Array(1000).fill('a'), { compression }))
    const entity = [{ entityType: 'client-id', entityName: 'old' }]
    await client.request('AlterClientQuotas', 1, { entries: [{ entity, ops: [{ key, value, remove: false }] }] })
    await world.simulation.run(100)
    const consumer = await world.connect('old')
    let outcomes = ''
    for (let count = 0; count < 20; count++) {
      const { throttleTimeMs } = await consumer.request('Fetch', 2, fetchOf([0], 1 << 20))
      outcomes += throttleTimeMs > 0 ? 'throttled ' : 'served '
    }
    t.match(outcomes, /^served (throttled )+served/, key)
  }
})

t.test('ACLs apply, also to a fetch that is waiting when its right ends', async (t) => {
  const { world, client } = await ready(
    t,
    {},
    {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    },
  )
  await client.produce(TOPIC, batchOf(['a']))
  const waiting = (await world.connect()).send('Fetch', 2, { ...fetchOf([0], 9000, 5000), minBytes: 9000 })
  await world.simulation.run(100)
  const resource = { resourceType: 2, resourceName: TOPIC, resourcePatternType: 3 }
  const denial = { ...resource, principal: 'User:*', host: '*', operation: 2, permissionType: 2 }
  await client.request('CreateAcls', 2, { creations: [denial] })
  const denied = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
  const partition = (await world.simulation.complete(waiting))!.responses[0]!.partitions[0]!
  t.same([partition.errorCode, values(partition)], [denied.errorCode, []])
  t.match(await client.fetch(TOPIC, 0, OLD), { ...denied, read: { length: 0 } })
  t.match(await client.produce(TOPIC, message(1, 'b'), OLD), denied)
})

t.test('a view is read but not written, and an inlet refuses messages, which lack its header', async (t) => {
  const { world, client } = await ready(t, { 'milena.delay.enable': 'true' })
  await client.createTopic('view', 2, { 'milena.view.source': TOPIC })
  await client.produce(TOPIC, message(0, 'a'), OLD)
  await world.simulation.run(2000)
  for (const topic of ['view', `${TOPIC}.delayed`]) {
    const { errorCode } = await client.produce(topic, message(0, 'b'), OLD)
    t.not(errorCode, ErrorCode.NONE)
    t.equal(errorCode, (await client.produce(topic, batchOf(['b']))).errorCode)
  }
  t.same(values(await client.fetch('view', 0, OLD)), ['a'])
})

t.test('min.compaction.lag.ms protects messages without a timestamp', async (t) => {
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '1000', 'min.compaction.lag.ms': '120000' }
  const { world, client } = await ready(t, configs)
  await client.produce(TOPIC, Buffer.concat(['a', 'b'].map((value) => message(0, value, { key: 'k' }))), OLD)
  await world.simulation.run(2000)
  await client.produce(TOPIC, message(0, 'c', { key: 'other' }), OLD)
  for (const first of ['a', 'b']) {
    await world.simulation.run(100_000)
    t.equal(values(await client.fetch(TOPIC, 0, OLD))[0], first)
  }
})

t.test('an encrypted topic takes and returns messages', async (t) => {
  const nodes = await Nodes.start(1, WITH_KEY)
  const client = await nodes.connect(1)
  await createReplicated(client, TOPIC, [1], { 'milena.encryption.enable': 'true' })
  t.equal((await client.produce(TOPIC, message(1, 'secret'), OLD)).errorCode, ErrorCode.NONE)
  t.same(values(await client.fetch(TOPIC, 0, OLD)), ['secret'])
})

t.test('records that are only in the bucket are listed and converted', async (t) => {
  const cluster = await tiering.TieredCluster.start()
  await cluster.tier(3)
  const client = await cluster.client()
  t.same(await listOffsets(client, -1, 9, tiering.TOPIC), [3, 0])
  const { read, records } = await client.fetch(tiering.TOPIC, 1, { ...OLD, maxWaitMs: 5000 })
  t.same([records![16], read.map(({ offset }) => offset)], [1, [1, 2]])
})

t.test('ListOffsets 0 lists the end and the starts of segments, and skips no later record', async (t) => {
  for (const magic of [0, 1]) {
    const { world, client } = await ready(t, { 'segment.bytes': '1048576' })
    t.same([await listOffsets(client, -1), await listOffsets(client, -2)], [[0], [0]])
    const times: number[] = []
    for (let count = 0; count < 3; count++) {
      times.push(world.node.host.clock.now())
      await client.produce(TOPIC, message(magic, new Uint8Array(600_000), { timestamp: times[count]! }), OLD)
      await world.simulation.run(1000)
    }
    t.same(await listOffsets(client, -1), [3, 2, 1, 0])
    t.same(await listOffsets(client, -1, 1), [3])
    t.same(await listOffsets(client, -1, -1), [])
    t.same(await listOffsets(client, -2), [0])
    t.same(await listOffsets(client, times[1]!), [1, 0])
  }
})
