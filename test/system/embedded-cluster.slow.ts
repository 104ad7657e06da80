// Cluster.start as an application's test uses it, with a real client.

import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { Queue } from 'milena/jobs'
import t from 'tap'
import { Cluster, type ClusterOptions } from '../../broker/index.ts'
import { eventually } from '../harness/until.ts'

const WAIT = { pollMs: 20 }
const topic = 'letters'

t.test('acknowledged records survive a crash and a stop of every node', async (t) => {
  const cluster = await Cluster.start({ nodes: 3 })
  t.teardown(() => cluster.stop())
  const { addresses } = cluster
  const retry = { initialRetryTime: 20, maxRetryTime: 100, retries: 10 }
  const kafka = new Kafka({ brokers: addresses, logLevel: logLevel.NOTHING, retry })
  // A new client each time, because kafkajs keeps asking a dead broker for metadata.
  const partitionState = async () => {
    const admin = kafka.admin()
    await admin.connect()
    const { topics } = await admin.fetchTopicMetadata({ topics: [topic] }).finally(() => admin.disconnect())
    return topics[0]!.partitions[0]!
  }
  const untilIsr = (size: number) =>
    eventually(
      'the ISR has its size',
      () => partitionState().then((state) => state.isr.length === size && state.leader > 0 && state),
      WAIT,
    )
  const sent: string[] = []
  const send = async (value: string) => {
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    await producer.send({ topic, acks: -1, messages: [{ value }] }).finally(() => producer.disconnect())
    sent.push(value)
  }

  await send('first')
  for (const end of ['crashNode', 'stopNode'] as const) {
    for (const id of [1, 2, 3]) {
      await untilIsr(3)
      await cluster[end](id)
      t.not((await untilIsr(2)).leader, id, `${end}(${id})`)
      await send(`${end} ${id}`)
      await cluster.restartNode(id)
    }
  }
  await Promise.all([1, 2, 3].map((id) => cluster.crashNode(id)))
  await Promise.all([1, 2, 3].map((id) => cluster.restartNode(id)))
  t.strictSame(cluster.addresses, addresses)
  await untilIsr(3)

  const read: string[] = []
  const consumer = kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 50 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void read.push(String(message.value)) })
  await eventually('the last record is read', async () => read.includes(sent.at(-1)!), WAIT)
  await consumer.disconnect()
  // A producer that is not idempotent may write a record twice.
  t.strictSame([...new Set(read)], sent)

  await t.rejects(cluster.crashNode(4), { name: 'ConfigError', message: /no node 4: the ids are 1 to 3/ })
  await cluster.stop()
  await t.rejects(cluster.restartNode(1), { name: 'ConfigError', message: /is stopped/ })
})

t.test('the library for jobs goes on while any one node is down', async (t) => {
  await using cluster = await Cluster.start({ jobs: true })
  const connection = cluster.jobsConnection
  t.strictSame(connection.urls.split(','), cluster.serviceUrls)
  await using queue = new Queue('mail', { connection })
  await queue.create()
  for (const id of [3, 1]) {
    await queue.send(id, { delayMs: 30 * 86_400_000 })
    await cluster.stopNode(id)
    await queue.send(id)
    await cluster.restartNode(id)
  }
  await eventually('all jobs are counted', async () => (await queue.counts()).delayed === 2, WAIT)
  t.has(await queue.counts(), { delayed: 2, waiting: 2 })
  t.strictSame(cluster.jobsConnection, connection)
})

t.test('wrong options are refused', async (t) => {
  const cases: [unknown, RegExp][] = [
    [3, /takes an object/],
    [{ nodes: 0 }, /from 1 to 32/],
    [{ nodes: '3' }, /whole number/],
    [{ jobs: 'yes' }, /jobs must be true or false/],
    [{ brokers: 3 }, /^Unknown option brokers/],
    [{ properties: { 'log.dirs': 'data', 'node.id': 1 } }, /sets node\.id, log\.dirs for each node/],
    [{ properties: { 'num.partitions': 'many' } }, /num\.partitions/],
    [{ properties: { listeners: 'nine' } }, /NAME:\/\/HOST:PORT/],
  ]
  for (const [options, message] of cases) {
    await t.rejects(Cluster.start(options as ClusterOptions), { name: 'ConfigError', message })
  }
})
