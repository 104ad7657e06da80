// The bugs of kafkajs and librdkafka that the load clients allow for, provoked on Apache Kafka alone.
// If a test fails after an upgrade of its client, the bug may be fixed, and its allowance can go.
//
//   npm test -- test/clients/cluster/client-bugs.ts

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Partitioners } from 'kafkajs'
import t from 'tap'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { GROUP_TOPIC, TRANSACTION_TOPIC } from '../../../protocol/internal-topics.ts'
import { Child } from '../../harness/child.ts'
import { eventually, until } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { run, sleep } from '../harness.ts'
import { jars, toolJvm } from '../java/kafka.ts'
import { python } from '../python/suite.ts'
import { kafkajs } from './access.ts'
import { loopback } from './network.ts'
import { RequestProxy } from './request-proxy.ts'
import { Server } from './servers.ts'

const PREFERRED_ELECTION = 0
const GROUP_KEY = 0

const root = mkdtempSync(join(tmpdir(), 'milena-client-bugs-'))
const host = realHost({ logLevel: 'warn' })
const jvm = [...toolJvm, '-cp', `${await jars('broker')}/*`]
const controllerPort = await reservePorts(7)
const nodes = await Promise.all([startKafka(1), startKafka(2)])
const [one, two] = nodes

type Node = typeof one

t.teardown(async () => {
  for (const { admin } of nodes) admin.close()
  await Promise.all(nodes.map(({ server }) => server.kill()))
  rmSync(root, { recursive: true })
})

/** Node 1 is the controller too. Clients reach a node through its proxy; the test and the other node do not. */
async function startKafka(id: number) {
  const [directPort, clientPort, proxyPort] = [0, 2, 4].map((offset) => controllerPort + offset + id)
  const [directAddress, address] = [`127.0.0.1:${directPort}`, `127.0.0.1:${proxyPort}`]
  const controller = id === 1 ? `,CONTROLLER://127.0.0.1:${controllerPort}` : ''
  const properties = [
    `node.id=${id}`,
    `process.roles=${id === 1 ? 'broker,controller' : 'broker'}`,
    `controller.quorum.voters=1@127.0.0.1:${controllerPort}`,
    'controller.listener.names=CONTROLLER',
    'inter.broker.listener.name=DIRECT',
    'listener.security.protocol.map=CONTROLLER:PLAINTEXT,DIRECT:PLAINTEXT,CLIENT:PLAINTEXT',
    `listeners=DIRECT://${directAddress},CLIENT://127.0.0.1:${clientPort}${controller}`,
    `advertised.listeners=DIRECT://${directAddress},CLIENT://${address}`,
    `log.dirs=${join(root, `node${id}`)}`,
    'log.cleaner.dedupe.buffer.size=4000000',
    'auto.leader.rebalance.enable=false',
    'broker.session.timeout.ms=120000',
    'group.initial.rebalance.delay.ms=0',
    'offsets.topic.num.partitions=1',
    'offsets.topic.replication.factor=2',
    'transaction.state.log.num.partitions=1',
  ]
  const config = join(root, `node${id}.properties`)
  writeFileSync(config, `${properties.join('\n')}\n`)
  const format = ['format', '--cluster-id', 'MilenaPeerKafkaBrokerA', '--config', config]
  await run('java', [...jvm, 'kafka.tools.StorageTool', ...format])
  const command = ['java', ...jvm, '-Dlog4j2.level=INFO', 'kafka.Kafka', config]
  const server = new Server({ name: `node${id}`, root, machine: loopback, command, readyLine: /Kafka Server started/ })
  const proxy = new RequestProxy(clientPort!)
  await Promise.all([server.start(), proxy.listen(proxyPort!)])
  const admin = new PeerClient(host, { host: '127.0.0.1', port: directPort! }, 'test')
  return { id, address, directAddress, server, proxy, admin }
}

const replicasWith = (leader: Node) => [leader.id, leader === one ? two.id : one.id]

async function createTopic(name: string, leaders: readonly Node[]): Promise<void> {
  const assignments = leaders.map((leader, partitionIndex) => ({ partitionIndex, brokerIds: replicasWith(leader) }))
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await one.admin.send('CreateTopics', { topics, timeoutMs: 25_000, validateOnly: false })
  for (const [partition, leader] of leaders.entries()) {
    await eventually(`${name}-${partition} has its leader`, () => isLedBy(leader, name, partition))
  }
}

/** Asks for an offset, because a broker's metadata names a new leader before its replica has changed its role. */
async function isLedBy(leader: Node, name: string, partitionIndex: number): Promise<boolean> {
  const topics = [{ name, partitions: [{ partitionIndex, timestamp: -1n }] }]
  for (const node of nodes) {
    const response = await node.admin.send('ListOffsets', { replicaId: -1, topics })
    const expected = node === leader ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (response.topics[0]?.partitions[0]?.errorCode !== expected) return false
  }
  return true
}

/** Moves the leadership of partition 0 by a preferred election. */
async function elect(leader: Node, name: string): Promise<void> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: replicasWith(leader) }] }]
  await one.admin.send('AlterPartitionReassignments', { topics })
  await eventually(`node ${leader.id} leads ${name}-0`, async () => {
    const topicPartitions = [{ topic: name, partitions: [0] }]
    await one.admin.send('ElectLeaders', { electionType: PREFERRED_ELECTION, topicPartitions })
    return isLedBy(leader, name, 0)
  })
}

async function stored(topic: string, partition: number): Promise<string[]> {
  const output = await run('kcat', ['-b', one.directAddress, '-C', '-e', '-q', '-t', topic, '-p', String(partition)])
  return output.split('\n')
}

await t.test("kafkajs delivers a committed record again if the former leader's response comes late", async (t) => {
  const topic = 'kafkajs'
  await createTopic(topic, [one])
  await run('kcat', ['-b', one.directAddress, '-P', '-t', topic], { input: 'record\n' })
  const events: string[] = []
  const delayed = one.proxy.intercept(
    (request) => request.readInt16BE(4) === apis.Fetch.key,
    async (forward) => {
      const response = await forward()
      await elect(two, topic)
      // kafkajs does discard a response that comes while it processes another broker's batch of the partition.
      await until('the record has come from the new leader', () => events.includes('processed'))
      return response
    },
  )
  // The short age of the metadata stands for whatever else makes the consumer refresh it, such as a lost connection.
  const client = kafkajs({ addresses: [one.address] }, { requestTimeout: 300_000 })
  const consumer = client.consumer({ groupId: topic, metadataMaxAge: 500, maxWaitTimeInMs: 500 })
  t.teardown(() => consumer.disconnect())
  consumer.on(consumer.events.GROUP_JOIN, () => events.push('joined'))
  consumer.on(consumer.events.END_BATCH_PROCESS, () => events.push('processed'))
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    autoCommit: false,
    eachBatch: async ({ batch }) => {
      events.push(`read ${batch.messages.map(({ offset }) => offset)}`)
      await consumer.commitOffsets([{ topic, partition: 0, offset: '1' }])
    },
  })
  await delayed
  await until('a second batch is processed', () => events.length >= 5, { limitMs: 60_000 })
  t.strictSame(events, ['joined', 'read 0', 'processed', 'read 0', 'processed'])
  t.strictSame(await stored(topic, 0), ['record'])
})

await t.test("kafkajs writes a record twice if another broker's part of the send fails first", async (t) => {
  const topic = 'kafkajs-send'
  const requestTimeout = 10_000
  await createTopic(topic, [one, two])
  const options = { idempotent: true, createPartitioner: Partitioners.DefaultPartitioner }
  const producer = kafkajs({ addresses: [one.address] }, { requestTimeout }).producer(options)
  t.teardown(() => producer.disconnect())
  const timedOut = new Promise((resolve) => producer.on(producer.events.REQUEST_TIMEOUT, resolve))
  const retried = Promise.withResolvers<void>()
  const holdResponse = ({ proxy }: Node, value: string, release: () => Promise<unknown>) =>
    proxy.intercept(
      (request) => request.includes(value),
      async (forward) => (await Promise.all([forward(), release()]))[0],
    )
  // kafkajs has one request in flight for each broker. The earlier one makes the bystander's timeout end later.
  const held = [
    holdResponse(two, 'earlier', () => sleep(requestTimeout / 2)),
    holdResponse(two, 'bystander', () => retried.promise),
    holdResponse(one, 'late', () => timedOut).then(() => holdResponse(one, 'late', async () => retried.resolve())),
  ]
  await producer.connect()
  const send = (...messages: { partition: number; value: string }[]) => producer.send({ topic, messages })
  await send({ partition: 0, value: 'opening' }, { partition: 1, value: 'opening' })
  await Promise.all([
    send({ partition: 1, value: 'earlier' }),
    send({ partition: 0, value: 'late' }, { partition: 1, value: 'bystander' }),
    ...held,
  ])
  t.strictSame(await Promise.all([stored(topic, 0), stored(topic, 1)]), [
    ['opening', 'late'],
    ['opening', 'earlier', 'bystander', 'bystander'],
  ])
})

/**
 * Node 1 refuses a batch of partition 0 while node 2 leads, and leads again when the next one arrives, which is thus
 * out of order. librdkafka raises its epoch for all partitions. Partition 1 has stored a batch whose response is lost,
 * and does not recognize its retry under the new epoch. Resolves to the values in both partitions.
 */
async function produceAcrossElections(maxInFlight: number): Promise<string[][]> {
  const topic = `librdkafka-${maxInFlight}`
  await createTopic(topic, [one, two])
  const progress = { isStored: false, isRefused: false }
  const hasRaisedEpoch = () => producer.lines.some((line) => line.includes('skipped sequence numbers'))
  const program = ['-u', join(import.meta.dirname, 'pipelined.py'), one.address, topic, String(maxInFlight)]
  const lost = two.proxy.intercept(
    (request) => request.includes('bystander'),
    async (forward) => {
      await forward()
      progress.isStored = true
      await until('the refusals have arrived', () => (maxInFlight === 1 ? progress.isRefused : hasRaisedEpoch()))
      return null
    },
  )
  const refused = one.proxy.intercept(
    (request) => request.includes('refused'),
    async (forward) => {
      await until('partition 1 has stored its batch', () => progress.isStored)
      await elect(two, topic)
      const response = await forward()
      await elect(one, topic)
      progress.isRefused = true
      return response
    },
  )
  const producer = new Child(await python(), program)
  await Promise.all([lost, refused, producer.exited()])
  return Promise.all([stored(topic, 0), stored(topic, 1)])
}

await t.test('librdkafka writes a record twice if a broker becomes the leader between two requests', async (t) => {
  t.strictSame(await produceAcrossElections(5), [
    ['opening', 'refused', 'pipelined'],
    ['opening', 'bystander', 'bystander'],
  ])
})

await t.test('with one request in flight, librdkafka writes each record once through the same faults', async (t) => {
  t.strictSame(await produceAcrossElections(1), [
    ['opening', 'refused', 'pipelined'],
    ['opening', 'bystander'],
  ])
})

// This test comes last, because it stops node 2.
await t.test("librdkafka hangs in a transaction after its group's coordinator has left the cluster", async (t) => {
  const topic = 'librdkafka-leaving'
  const timeoutSeconds = 20
  await createTopic(topic, [one])
  await createTopic(TRANSACTION_TOPIC, [one])
  await one.admin.send('FindCoordinator', { keyType: GROUP_KEY, coordinatorKeys: [topic] })
  await eventually('node 2 coordinates the groups', () => elect(two, GROUP_TOPIC).then(() => true))
  const [interpreter, program] = [await python(), join(import.meta.dirname, 'leaving.py')]
  const start = (maxIdleMs: number) =>
    new Child(interpreter, ['-u', program, one.address, topic, String(maxIdleMs), String(timeoutSeconds)])
  // Only a connection that opens or closes makes librdkafka look for another coordinator.
  const [usual, closing] = [start(0), start(5000)]
  t.teardown(() => Promise.all([usual.stop('SIGKILL'), closing.stop('SIGKILL')]))
  const stepsOf = ({ output }: Child) => output.match(/(?<=^step: ).*/gm) ?? []
  await Promise.all([usual.printed(/^step: committed/), closing.printed(/^step: committed/)])
  await two.server.kill('SIGTERM')
  await closing.exited()
  await until('the second transaction has begun', () => stepsOf(usual).length >= 3)
  await sleep(1.5 * timeoutSeconds * 1000)
  t.strictSame(stepsOf(closing), ['sending', 'committed', 'sending', 'committed'], closing.output)
  t.strictSame([usual.running, stepsOf(usual)], [true, ['sending', 'committed', 'sending']], usual.output)
})
