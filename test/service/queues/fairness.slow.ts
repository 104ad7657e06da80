// Fair queues over REST, SQS and the Kafka wire.

import t from 'tap'
import { MAX_RANGES } from '../../../broker/delivery/share/order/key-index.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { joined } from '../../broker/delivery/share/harness.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { KEY_PATH, masterKey, setConfig, WITH_KEY } from '../../harness/nodes.ts'
import { SqsClient } from '../api/sqs/sqs-client.ts'
import { bodies, failure, QueueCluster } from './queue-cluster.ts'

const FAIR = { fair: true }
const ONE_PARTITION = { 'milena.queues.partitions': '1', 'milena.queues.max.per.project': '100' }
const cluster = await QueueCluster.start(1, ONE_PARTITION)

const times = (count: number, ...keys: string[]) => Array.from({ length: count }, (_, at) => keys[at % keys.length]!)

/** A message's body is its key. An empty one has none. */
function send(queue: string, keys: readonly string[], extra = {}, on = cluster) {
  return on.ok('POST', `${queue}/messages`, {
    messages: keys.map((body) => ({ body, key: body || undefined, ...extra })),
  })
}

async function produce(topic: string, keys: readonly string[], on = cluster, batchLength = 1000) {
  const client = await on.nodes.connect(1)
  for (let at = 0; at < keys.length; at += batchLength) {
    const records = keys.slice(at, at + batchLength).map((key) => {
      const headers = key === '' ? [] : [{ key: 'dms.key', value: Buffer.from(key) }]
      return { key: null, value: Buffer.from(`"${key}"`), headers }
    })
    await client.produce(topic, buildBatch({ timestamp: 0, records }))
  }
}

const receive = (group: string, count = 10, query = '', on = cluster) =>
  on.receive(group, `max_msgs=${count}&time_wait=1&${query}`)

/** One worker, which acknowledges each message before it asks for the next. */
async function work(group: string, count: number, on = cluster) {
  const seen: unknown[] = []
  while (seen.length < count) {
    const received = await receive(group, 1, '', on)
    if (received.length === 0) break
    seen.push(...bodies(received))
    await on.ack(group, received)
  }
  return seen
}

await t.test('a quiet key passes a backlog, also after a restart, and the response is filled', async (t) => {
  const { queue, group, topic } = await cluster.createQueue(FAIR)
  await produce(topic, times(100_000, 'noisy'))
  await send(queue, ['first'])
  const first = await receive(group, 10, 'lock_seconds=600')
  t.strictSame(bodies(first), [...times(9, 'noisy'), 'first'])
  await cluster.ack(group, first.slice(5))
  await send(queue, ['second'])
  await cluster.startNode(1)
  await cluster.nodes.simulation.run(3000)
  const offsets = (await receive(group, 3)).map(({ message_offset }) => message_offset)
  t.strictSame(offsets, [9, 10, 100_001], 'neither a locked nor an acknowledged message comes again')
  const { keys, complete } = await cluster.ok('GET', `${group}/keys`)
  const expected = [
    { key: 'noisy', backlog: 99_996, in_flight: 7 },
    { key: 'second', backlog: 1, in_flight: 1 },
  ]
  t.strictSame([keys, complete], [expected, true])
  t.match((await cluster.ok('GET', `${group}/locks`)).partitions[0], { locked: 8, returned: 0 })
  t.match(await cluster.counters(queue), [{ available: 99_997 }])
})

await t.test('a single worker alternates, and messages without a key share one', async (t) => {
  const { queue, group } = await cluster.createQueue(FAIR)
  await send(queue, times(5, ''))
  await send(queue, times(3, 'a'))
  t.strictSame(await work(group, 10), ['', 'a', '', 'a', '', 'a', '', ''])
})

await t.test('the setting can be changed, also through the config of the topic', async (t) => {
  const { queue, group, topic } = await cluster.createQueue({})
  const isFair = async () => (await cluster.ok('GET', queue)).fair
  await produce(topic, [...times(100, 'a'), ...times(100, 'b')])
  t.strictSame([await isFair(), await work(group, 2)], [false, ['a', 'a']])
  t.strictSame(failure(await cluster.call('GET', `${group}/keys`))[0], 400)
  await setConfig(await cluster.nodes.connect(1), topic, 'milena.fair.enable', 'true')
  await cluster.nodes.simulation.run(20_000)
  t.strictSame([await isFair(), await work(group, 2)], [true, ['a', 'b']])
  await cluster.ok('PATCH', queue, { fair: false })
  t.strictSame([await isFair(), await work(group, 2)], [false, ['a', 'a']])
  await cluster.ok('PATCH', queue, FAIR)
  t.strictSame([await isFair(), await work(group, 2)], [true, ['a', 'b']])
  t.equal((await cluster.call('POST', '/queues', { name: 'ordered', queue_mode: 'FIFO', ...FAIR })).status, 400)
})

await t.test("SQS's standard queues are fair by themselves, and no other queue that SQS uses", async (t) => {
  const sqs = await SqsClient.of(cluster)
  await cluster.createQueue({ name: 'of-rest' }, [{ name: 'sqs' }])
  const secondOf = async (queue: ReturnType<SqsClient['queue']>) => {
    for (const key of ['a', 'a', 'b']) await queue.send(key, { MessageGroupId: key })
    return (await queue.bodies({ MaxNumberOfMessages: 2 }))[1]
  }
  t.equal(await secondOf(await sqs.createQueue('standard')), 'b')
  t.equal(await secondOf(sqs.queue((await sqs.ok('GetQueueUrl', { QueueName: 'of-rest' })).QueueUrl)), 'a')
})

await t.test("Kafka's share consumers get scattered records in one response", async (t) => {
  const { groupId, topic } = await cluster.createQueue(FAIR)
  await produce(topic, [...times(10_000, 'a'), 'b', ...times(10_000, 'a'), 'c'], cluster, 100)
  const member = await joined(cluster.nodes, await cluster.nodes.connect(1), groupId, 'm', [topic])
  const { records } = await cluster.complete(member.fetch({ maxRecords: 5 }))
  t.strictSame(
    records.map(({ offset, value }) => `${offset}${value}`),
    ['0"a"', '1"a"', '2"a"', '10000"b"', '20001"c"'],
  )
})

await t.test('retries, possible poison messages and delayed messages of a noisy key take their turn', async (t) => {
  const { queue, group, topic } = await cluster.createQueue(FAIR)
  await produce(topic, times(30, 'noisy'))
  const timeOutAll = async () => {
    for (let count = 0; count < 30;) count += (await receive(group, 10, 'lock_seconds=20')).length
    await cluster.nodes.simulation.run(21_000)
  }
  await timeOutAll()
  await send(queue, ['late'], { delay_time: 1000 })
  await cluster.nodes.simulation.run(3000)
  const two = await receive(group, 2, 'lock_seconds=0')
  t.strictSame(bodies(two), ['noisy', 'late'], 'before the retries')
  await cluster.ack(group, two.slice(1))
  await timeOutAll()
  await send(queue, times(2, 'quiet'))
  const seen = []
  for (let count = 0; count < 5; count++) seen.push(bodies(await receive(group, 1)).join())
  t.strictSame(seen.toSorted(), ['noisy', 'noisy', 'noisy', 'quiet', 'quiet'], 'among the possible poison messages')
})

await t.test('a look at the keys of an unused or a broadcast group is refused', async (t) => {
  const groups = [{ name: 'unused' }, { name: 'all', mode: 'broadcast' }]
  for (const group of (await cluster.createQueue({ ...FAIR, queue_mode: 'KAFKA_HA' }, groups)).groups) {
    t.equal((await cluster.call('GET', `${group}/keys`)).status, 400)
  }
})

await t.test('a group with labels counts only its own messages', async (t) => {
  const { queue, group } = await cluster.createQueue(FAIR, [{ name: 'eu', tags: ['eu'] }])
  await send(queue, times(4, 'a'), { tags: ['eu'] })
  await send(queue, times(4, 'b'), { tags: ['us'] })
  await send(queue, ['c'], { tags: ['eu'] })
  t.strictSame(bodies(await receive(group, 2, 'tag=eu')), ['a', 'c'])
})

await t.test('beyond the look-ahead delivery is by age, and a purge empties it', async (t) => {
  const { queue, group, topic } = await cluster.createQueue(FAIR)
  await produce(topic, times(MAX_RANGES + 3000, 'a', 'b'))
  await send(queue, ['c'])
  t.strictSame(bodies(await receive(group, 4)), ['a', 'b', 'a', 'b'])
  t.equal((await cluster.ok('GET', `${group}/keys`)).complete, false)
  await cluster.ok('POST', `${queue}/purge`, {})
  await send(queue, ['a', 'a', 'c'])
  t.strictSame(bodies(await receive(group, 2)), ['a', 'c'])
})

await t.test('each partition is asked first in turn, also by a worker of several queues', async (t) => {
  const three = await QueueCluster.start(3)
  const queues = [await three.createQueue(FAIR), await three.createQueue(FAIR), await three.createQueue(FAIR)]
  const quiet = ['b', 'c', 'd', 'e', 'f']
  for (const { queue } of queues) {
    for (let count = 0; count < 10; count++) await send(queue, times(10, 'noisy'), {}, three)
    await send(queue, quiet, {}, three)
  }
  const seen = queues.map((): unknown[] => [])
  for (let round = 0; round < 3; round++) {
    for (const [at, { group }] of queues.entries()) seen[at]!.push(...bodies(await receive(group, 10, '', three)))
  }
  for (const one of seen) t.strictSame(one.filter((key) => key !== 'noisy').sort(), quiet)
})

await t.test('a queue is fair while it is encrypted and in the bucket', async (t) => {
  const tiered = await QueueCluster.start(1, ONE_PARTITION)
  const { nodes } = tiered
  nodes.writeFile(1, KEY_PATH, masterKey(1))
  await tiered.startNode(1, { ...TIERING, ...WITH_KEY })
  const { queue, group, topic } = await tiered.createQueue({ ...FAIR, deduplication_window: 1 })
  const configs = {
    'milena.encryption.enable': 'true',
    'remote.storage.enable': 'true',
    'milena.remote.max.delay.ms': '0',
    'local.retention.bytes': '0',
  }
  const client = await nodes.connect(1)
  for (const [name, value] of Object.entries(configs)) await setConfig(client, topic, name, value)
  await produce(topic, times(20_000, 'noisy'), tiered)
  await send(queue, ['quiet'], {}, tiered)
  const { log } = nodes.services(1).replicas.partition(topic, 0)!
  await nodes.simulation.runUntil(() => log.logStartOffset === log.logEndOffset, 120_000)
  t.strictSame(await work(group, 3, tiered), ['noisy', 'quiet', 'noisy'])
  t.match(await tiered.ok('GET', `${group}/keys`), { keys: [{ key: 'noisy', backlog: 19_998 }] })
})
