// A Milena process joins Apache Kafka's KRaft controllers as a broker, and serves topics: first alone, then
// replicating to and from a Kafka broker.
//
//   node --conditions=milena-source test/clients/join-kafka.ts [--port 19400] [--controllers 1|3]
//
// Uses the ports from --port to --port + 4. With three controllers, the active one is killed on the way.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { PeerClient } from '../../client/connection/peer-client.ts'
import { realHost } from '../../host/real/host.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { readRecords } from '../../protocol/records/record.ts'
import { Child } from '../harness/child.ts'
import { until } from '../harness/until.ts'
import { BrokerProcess } from './broker-process.ts'
import { run } from './harness.ts'
import { jars, toolJvm } from './java/kafka.ts'

const WAIT = { limitMs: 120_000, pollMs: 200 }
const CLUSTER_ID = 'MilenaPeerKafkaBrokerA'
const BROKER_ID = 10
const KAFKA_BROKER_ID = 11
const TOPIC_RESOURCE = 2
const BROKER_RESOURCE = 4

const { values } = parseArgs({
  options: { port: { type: 'string', default: '19400' }, controllers: { type: 'string', default: '3' } },
})
const port = Number(values.port)
const controllerIds = Array.from({ length: Number(values.controllers) }, (_, index) => index + 1)
const addressOf = (id: number) => `127.0.0.1:${port + id}`
const jvm = [...toolJvm, '-cp', `${await jars('broker')}/*`]
const root = mkdtempSync(join(tmpdir(), 'milena-join-'))
const kafkaNodes = new Map<number, Child>()
const keyFile = join(root, 'master.key')
writeFileSync(keyFile, randomBytes(32).toString('base64'))
const milena = new BrokerProcess(join(root, 'milena'), [
  `milena.encryption.key.file=${keyFile}`,
  `node.id=${BROKER_ID}`,
  'process.roles=broker',
  `controller.quorum.bootstrap.servers=${controllerIds.map(addressOf).join(',')}`,
])
milena.port = port
const host = realHost({ logLevel: 'warn' })
const client = new PeerClient(host, { host: '127.0.0.1', port }, 'join-kafka')
const kafkaClient = new PeerClient(host, { host: '127.0.0.1', port: port + 4 }, 'join-kafka')

async function startKafkaNode(id: number, own: readonly string[]): Promise<void> {
  const directory = join(root, `kafka${id}`)
  const config = join(directory, 'server.properties')
  const properties = [
    `node.id=${id}`,
    `controller.quorum.voters=${controllerIds.map((other) => `${other}@${addressOf(other)}`).join(',')}`,
    'controller.listener.names=CONTROLLER',
    `log.dirs=${join(directory, 'data')}`,
    ...own,
  ]
  mkdirSync(directory)
  writeFileSync(config, `${properties.join('\n')}\n`)
  await run('java', [...jvm, 'kafka.tools.StorageTool', 'format', '--cluster-id', CLUSTER_ID, '--config', config])
  kafkaNodes.set(id, new Child('java', [...jvm, 'kafka.Kafka', config]))
}

function startController(id: number): Promise<void> {
  // Frequent snapshots, so that the restarted broker is sent one.
  const snapshots = 'metadata.log.max.record.bytes.between.snapshots=1000'
  return startKafkaNode(id, ['process.roles=controller', `listeners=CONTROLLER://${addressOf(id)}`, snapshots])
}

/** Waits until the broker behind `at` sees this leader and ISR for the topic's partition. */
function untilState(at: PeerClient, name: string, leader: number, isr: readonly number[]): Promise<unknown> {
  return until(
    `${name} to have leader ${leader} and ISR ${isr}`,
    async () => {
      const { topics } = await at.send('Metadata', { topics: [{ name }], allowAutoTopicCreation: false })
      const partition = topics[0]?.partitions[0]
      return partition?.leaderId === leader && String(partition.isrNodes.toSorted()) === String(isr)
    },
    WAIT,
  )
}

function untilRecords(leader: PeerClient, name: string, expected: readonly string[]): Promise<unknown> {
  return until(
    `${name} to have ${expected}`,
    async () => String(await consume(name, leader)) === String(expected),
    WAIT,
  )
}

async function replicateWithKafka(): Promise<void> {
  const both = [BROKER_ID, KAFKA_BROKER_ID]
  await step('sees a Kafka broker join', async () => {
    await startKafkaNode(KAFKA_BROKER_ID, [
      'process.roles=broker',
      `listeners=PLAINTEXT://${addressOf(4)}`,
      'log.cleaner.dedupe.buffer.size=4000000',
    ])
    await until('two brokers', async () => (await client.send('Metadata', { topics: [] })).brokers.length === 2, WAIT)
  })
  await step('leads, and Kafka follows', async () => {
    const assignments = [{ partitionIndex: 0, brokerIds: both }]
    const topics = [{ name: 'r', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
    await client.send('CreateTopics', { topics, timeoutMs: 25_000, validateOnly: false })
    await produce('r', 'one')
    await untilState(client, 'r', BROKER_ID, both)
  })
  await step('hands the partition to Kafka at a stop', async () => {
    await milena.kill('SIGTERM')
    await untilState(kafkaClient, 'r', KAFKA_BROKER_ID, [KAFKA_BROKER_ID])
    await untilRecords(kafkaClient, 'r', ['one'])
    await produce('r', 'two', kafkaClient)
  })
  await step('follows Kafka, and joins the ISR', async () => {
    await milena.start()
    await untilState(kafkaClient, 'r', KAFKA_BROKER_ID, both)
    await produce('r', 'three', kafkaClient)
  })
  await step('takes over when Kafka is killed', async () => {
    await kill(kafkaNodes.get(KAFKA_BROKER_ID)!)
    await untilState(client, 'r', BROKER_ID, [BROKER_ID])
    await untilRecords(client, 'r', ['one', 'two', 'three'])
    await produce('r', 'four')
  })
  await step('adds the restarted Kafka to the ISR', async () => {
    const config = join(root, `kafka${KAFKA_BROKER_ID}`, 'server.properties')
    kafkaNodes.set(KAFKA_BROKER_ID, new Child('java', [...jvm, 'kafka.Kafka', config]))
    await untilState(client, 'r', BROKER_ID, both)
    await produce('r', 'five')
  })
}

/** Kafka's controllers store no milena.* topic config, but they do store a broker's default. */
async function encryptBesideKafka(): Promise<void> {
  await step('encrypts a topic of its own', async () => {
    const configs = [{ name: 'milena.encryption.enable', configOperation: 0, value: 'true' }]
    const resources = [{ resourceType: BROKER_RESOURCE, resourceName: '', configs }]
    await client.send('IncrementalAlterConfigs', { resources, validateOnly: false })
    const assignments = [{ partitionIndex: 0, brokerIds: [BROKER_ID] }]
    const topics = [{ name: 'e', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
    await client.send('CreateTopics', { topics, timeoutMs: 25_000, validateOnly: false })
    await produce('e', 'confidential')
    assert.deepEqual(await consume('e'), ['confidential'])
    assert.ok(!readFileSync(join(root, 'milena', 'e-0', `${'0'.repeat(20)}.log`)).includes('confidential'))
  })
  await step('refuses to encrypt a partition that has a replica on Kafka', () =>
    assert.rejects(produce('r', 'six'), { actual: ErrorCode.KAFKA_STORAGE_ERROR }),
  )
}

function kill(controller: Child): Promise<number> {
  controller.kill('SIGKILL')
  return controller.exited()
}

/** The topic is in the very next Metadata response. */
async function createTopic(name: string): Promise<void> {
  const topic = { name, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] }
  const created = await client.send('CreateTopics', { topics: [topic], timeoutMs: 25_000, validateOnly: false })
  assert.equal(created.topics[0]?.errorCode, ErrorCode.NONE, created.topics[0]?.errorMessage ?? name)
  const described = await client.send('Metadata', { topics: [{ name }], allowAutoTopicCreation: false })
  assert.deepEqual(
    described.topics[0]?.partitions.map(({ leaderId }) => leaderId),
    [BROKER_ID, BROKER_ID],
  )
  assert.deepEqual([described.clusterId, described.controllerId], [CLUSTER_ID, BROKER_ID])
}

async function produce(name: string, value: string, leader = client): Promise<void> {
  const records = buildBatch({ timestamp: Date.now(), records: [{ key: null, value: Buffer.from(value) }] })
  const request = { acks: -1, timeoutMs: 10_000, topicData: [{ name, partitionData: [{ index: 0, records }] }] }
  const { responses } = await leader.send('Produce', request, { maxVersion: 12 })
  assert.equal(responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
}

async function consume(topic: string, leader = client): Promise<string[]> {
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }]
  const request = { maxWaitMs: 0, minBytes: 1, isolationLevel: 0, topics: [{ topic, partitions }] }
  const { responses } = await leader.send('Fetch', request, { maxVersion: 12 })
  const records = readRecords(responses[0]?.partitions[0]?.records ?? new Uint8Array())
  return records.map(({ value }) => Buffer.from(value ?? []).toString())
}

async function changeConfig(resourceType: number, resourceName: string, name: string, value: string): Promise<void> {
  const resources = [{ resourceType, resourceName, configs: [{ name, configOperation: 0, value }] }]
  const { responses } = await client.send('IncrementalAlterConfigs', { resources, validateOnly: false })
  assert.equal(responses[0]?.errorCode, ErrorCode.NONE, responses[0]?.errorMessage ?? name)
  const asked = [{ resourceType, resourceName, configurationKeys: [name] }]
  const request = { resources: asked, includeSynonyms: false, includeDocumentation: false }
  assert.equal((await client.send('DescribeConfigs', request)).results[0]?.configs[0]?.value, value)
}

async function activeController(): Promise<number> {
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const quorum = (await client.send('DescribeQuorum', { topics })).topics[0]!.partitions[0]!
  assert.deepEqual(
    quorum.observers.map(({ replicaId }) => replicaId),
    [BROKER_ID],
  )
  return quorum.leaderId
}

async function findGroupCoordinator(): Promise<number | undefined> {
  for (let attempt = 0; attempt < 50; attempt++) {
    const { coordinators } = await client.send('FindCoordinator', { keyType: 0, coordinatorKeys: ['group'] })
    if (coordinators[0]?.errorCode === ErrorCode.NONE) return coordinators[0].nodeId
    await sleep(200)
  }
  return undefined
}

async function step(name: string, work: () => Promise<unknown>): Promise<void> {
  const startedAt = performance.now()
  await work()
  process.stdout.write(`ok ${name} (${Math.round(performance.now() - startedAt)} ms)\n`)
}

const watchdog = setTimeout(() => void milena.kill('SIGKILL'), 240_000)
try {
  await step('waits for the controllers, and joins', () =>
    Promise.all([milena.start(), ...controllerIds.map(startController)]),
  )
  await step('creates a topic', () => createTopic('a'))
  await step('takes a record', () => produce('a', 'one'))
  await step("changes a topic's config", () => changeConfig(TOPIC_RESOURCE, 'a', 'retention.ms', '7777777'))
  await step('changes its own config', () =>
    changeConfig(BROKER_RESOURCE, `${BROKER_ID}`, 'log.cleaner.backoff.ms', '77'),
  )
  await step('gets producer ids', async () => {
    const response = await client.send('InitProducerId', { transactionalId: null, transactionTimeoutMs: 0 })
    assert.equal(response.errorCode, ErrorCode.NONE)
  })
  await step('creates an internal topic', async () => assert.equal(await findGroupCoordinator(), BROKER_ID))
  const first = await activeController()
  if (controllerIds.length > 1) {
    await step('follows a failover of the controller', async () => {
      await kill(kafkaNodes.get(first)!)
      await produce('a', 'two')
      assert.notEqual(await activeController(), first)
      await createTopic('b')
    })
  }
  const before = await consume('a')
  assert.deepEqual(before, controllerIds.length > 1 ? ['one', 'two'] : ['one'])
  await step('stops', () => milena.kill('SIGTERM'))
  await step('starts again', () => milena.start())
  await step('has its records', async () => assert.deepEqual(await consume('a'), before))
  await step('deletes a topic at an old version', async () => {
    const { responses } = await client.send('DeleteTopics', { topicNames: ['a'], timeoutMs: 10_000 }, { maxVersion: 1 })
    assert.equal(responses[0]?.errorCode, ErrorCode.NONE)
    const { topics } = await client.send('Metadata', { topics: [{ name: 'a' }], allowAutoTopicCreation: false })
    assert.equal(topics[0]?.errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })
  await replicateWithKafka()
  await encryptBesideKafka()
} finally {
  clearTimeout(watchdog)
  client.close()
  kafkaClient.close()
  await milena.kill('SIGKILL')
  await Promise.all([...kafkaNodes.values()].map(kill))
  rmSync(root, { recursive: true, force: true })
}
