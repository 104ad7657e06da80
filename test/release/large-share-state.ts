// Apache Kafka serves the state of a queue group that has long locks, waiting retries, and more
// batches than one record of the default size holds. It ignores the locks and delays, and must lose nothing.
//
//   node --conditions=milena-source test/release/large-share-state.ts [coordinator] [directory]

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ACCEPT, RELEASE } from '../../protocol/share-record-state.ts'
import { batch, ShareMember } from '../broker/delivery/share/harness.ts'
import { reservePorts } from '../clients/brokers.ts'
import { logIn, serviceProperties } from '../clients/dms/session.ts'
import { Report } from '../clients/harness.ts'
import { startKafka, writeProperties } from '../clients/java/kafka.ts'
import type { Child } from '../harness/child.ts'
import { retried } from '../harness/until.ts'
import { build, CURRENT, serve } from './builds.ts'
import { Client } from './client.ts'

/** Every other one is accepted, so each is a state batch of 20 bytes. */
const RECORDS = 60_000
const PRODUCED_AT_ONCE = 1000
const SNAPSHOT_INTERVAL = 5
const HOUR_MS = 3_600_000
const GROUP = 32
const SETTINGS = [
  'offsets.topic.num.partitions=1',
  'share.coordinator.state.topic.num.partitions=1',
  `share.coordinator.snapshot.update.records.per.snapshot=${SNAPSHOT_INTERVAL}`,
  'share.coordinator.write.timeout.ms=60000',
  'broker.session.timeout.ms=20000',
]

const report = new Report('large-share-state')
await build(CURRENT)
const children: Child[] = []

async function start(args: readonly string[], folder: string): Promise<void> {
  children.push((await serve(CURRENT, args, folder)).child)
}

async function stopAll(): Promise<void> {
  for (const child of children.splice(0).reverse()) {
    child.kill('SIGTERM')
    await child.exited(180_000)
  }
}

/** A share consumer of partition 0, which knows the offsets that have not been accepted. */
class Consumer {
  readonly open = new Set(Array.from({ length: RECORDS }, (_, offset) => offset))
  readonly #groupId: string
  readonly #topicId: string
  #client: Client | null = null
  #member!: ShareMember
  #memberCount = 0

  constructor(groupId: string, topicId: string) {
    this.#groupId = groupId
    this.#topicId = topicId
  }

  /** Begins as a new member. The earlier one's connection is closed, which releases its records. */
  async connect(port: number): Promise<void> {
    this.#client?.close()
    const client = await retried(() => Client.connect(port))
    this.#client = client
    await client.findCoordinator(0)
    this.#member = new ShareMember(client, this.#groupId, `MilenaShareConsumer${++this.#memberCount}AA`)
    this.#member.assigned = [{ topicId: this.#topicId, partitions: [0] }]
  }

  /** Waits for records, and acknowledges each with its type; null keeps it locked. Resolves to their offsets. */
  async consume(maxRecords: number, typeOf: (offset: number) => number | null): Promise<number[]> {
    const acquired = await retried(async () => {
      const { acquired, response } = await this.#member.fetch({
        maxRecords,
        batchSize: maxRecords,
        shareAcquireMode: 1,
      })
      assert.ok(
        acquired.length > 0,
        `nothing comes: ${response.errorCode} ${response.responses[0]?.partitions[0]?.errorCode}`,
      )
      return acquired
    })
    const offsets = acquired.flatMap(({ first, last }) =>
      Array.from({ length: last - first + 1 }, (_, at) => first + at),
    )
    assert.deepEqual(
      offsets.filter((offset) => !this.open.has(offset)),
      [],
      'accepted records come again',
    )
    const batches = offsets.flatMap((offset) => (typeOf(offset) === null ? [] : batch(offset, offset, typeOf(offset)!)))
    if (batches.length > 0) assert.equal(await this.#member.acknowledge(this.#topicId, 0, batches), 0)
    for (const offset of offsets) if (typeOf(offset) === ACCEPT) this.open.delete(offset)
    return offsets
  }

  /** Accepts the records with odd offsets. */
  async fragment(otherType: number | null): Promise<void> {
    while (this.open.has(RECORDS - 1)) await this.consume(2000, (offset) => (offset % 2 === 1 ? ACCEPT : otherType))
  }

  /** The first records go one by one, so that snapshots are written while the state is large. */
  async drain(): Promise<void> {
    for (let count = 0; count < 3 * SNAPSHOT_INTERVAL; count++) await this.consume(1, () => ACCEPT)
    while (this.open.size > 0) await this.consume(2000, () => ACCEPT)
  }
}

/** Resolves to the topic's id. */
async function fill(client: Client, topic: string): Promise<string> {
  const values = Array.from({ length: PRODUCED_AT_ONCE }, () => '0')
  await retried(() => client.produce(topic, values))
  for (let count = PRODUCED_AT_ONCE; count < RECORDS; count += PRODUCED_AT_ONCE) await client.produce(topic, values)
  const request = { topics: [{ name: topic }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: false }
  return (await client.ask('Metadata', 12, request)).topics[0]!.topicId
}

/** The current code leads the partition, and Kafka has the coordinators. */
async function withKafkasCoordinator(folder: string): Promise<void> {
  const port = await reservePorts(3)
  children.push(await startKafka(folder, port, port + 1, SETTINGS))
  const admin = await Client.connect(port)
  await admin.findCoordinator(0)
  await admin.ask('FindCoordinator', 6, { keyType: 2, coordinatorKeys: [`g:${'A'.repeat(22)}:0`] })
  const broker = ['node.id=2', 'process.roles=broker', `controller.quorum.bootstrap.servers=127.0.0.1:${port + 1}`]
  await start([...broker, `listeners=PLAINTEXT://127.0.0.1:${port + 2}`, `log.dirs=${folder}/second`], folder)
  const assignments = [{ partitionIndex: 0, brokerIds: [2] }]
  const topics = [{ name: 'q', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await admin.ask('CreateTopics', 7, { topics, timeoutMs: 60_000, validateOnly: false })
  await admin.setConfig(GROUP, 'g', 'milena.delivery.limit', '-1')
  await admin.setConfig(GROUP, 'g', 'share.record.lock.duration.ms', '60000')
  const partitions = [{ partitionIndex: 0, startOffset: 0n }]
  await admin.ask('AlterShareGroupOffsets', 0, { groupId: 'g', topics: [{ topicName: 'q', partitions }] })
  const consumer = new Consumer('g', await fill(await Client.connect(port + 2), 'q'))
  await consumer.connect(port + 2)
  await consumer.fragment(null)
  await consumer.connect(port + 2)
  await consumer.drain()
}

/** The current code leaves a directory, and Kafka serves the rest of its queue. */
async function handOver(folder: string): Promise<void> {
  const port = await reservePorts(3)
  const config = ['--config', writeProperties(folder, port, port + 1, SETTINGS)]
  const address = `127.0.0.1:${port + 2}`
  await start([...config, ...serviceProperties(address), 'milena.queues.partitions=1'], folder)
  const session = await logIn(address)
  const { path, topic } = await session.createQueue({ name: 'q', backoff: { initial_delay: HOUR_MS } })
  const groupId = await session.createGroup(path, { name: 'workers' })
  const consumer = new Consumer(groupId, await fill(await Client.connect(port), topic))
  const locked = await session.call(
    'GET',
    `${path}/groups/${groupId}/messages?lock_seconds=3600&time_wait=60`,
    undefined,
    'v2',
  )
  assert.equal(locked.length, 10)
  await consumer.connect(port)
  await consumer.fragment(RELEASE)
  const { partitions } = await session.call('GET', `${path}/groups/${groupId}/locks`, undefined, 'v2')
  assert.deepEqual([partitions[0].locked, partitions[0].waiting], [10, consumer.open.size - 10])
  await stopAll()
  children.push(await startKafka(folder, port, port + 1, SETTINGS))
  await consumer.connect(port)
  await consumer.drain()
}

const CASES = { coordinator: withKafkasCoordinator, directory: handOver }
for (const [name, run] of Object.entries(CASES)) {
  if (process.argv.length > 2 && !process.argv.includes(name)) continue
  const folder = mkdtempSync(join(tmpdir(), 'milena-share-state-'))
  const hasPassed = await report.check(`${name}: every open record comes, and no other`, () => run(folder))
  if (!hasPassed) for (const { lines } of children) process.stdout.write(`${lines.slice(-20).join('\n')}\n`)
  await stopAll()
  rmSync(folder, { recursive: true })
}
process.stdout.write(`large-share-state: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
