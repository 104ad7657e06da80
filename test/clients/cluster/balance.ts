// Three voters with automatic balancing, under a KafkaJS producer. A fourth node joins and is filled; then the
// controller's node gets kill -9 and stays down. The run prints how fast its replicas were rebuilt.
//
//   node --conditions=milena-source test/clients/cluster/balance.ts [--megabytes 24] [--rate BYTES_PER_SECOND]

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { eventually, until } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { expect, Report, refuse, run, sleep } from '../harness.ts'
import { loopback } from './network.ts'
import { activeController, loopbackVoters, MilenaNode, untilInSync } from './servers.ts'

const TOPIC = 'balanced'
const PARTITION_COUNT = 8
const RECORD_SIZE = 500_000
const RATE = 'milena.auto.balance.bytes.per.second'

const { values } = parseArgs({
  options: { megabytes: { type: 'string', default: '24' }, rate: { type: 'string', default: '52428800' } },
})
const report = new Report('cluster-balance')
const root = mkdtempSync(join(tmpdir(), 'milena-balance-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const [voters, firstPort] = [await loopbackVoters(), await reservePorts(8)]
const properties = [
  'milena.auto.balance.enable=true',
  'milena.auto.balance.delay.ms=3000',
  `${RATE}=1024`,
  'log.segment.bytes=134217728',
]
const nodes = [0, 1, 2, 3].map((index) => {
  const ports = { port: firstPort + index, httpPort: firstPort + 4 + index }
  return new MilenaNode({ milena, root, id: index + 1, machine: loopback, ...ports, voters, properties })
})
let running = nodes.slice(0, 3)

const newKafka = () => new Kafka({ brokers: running.map(({ address }) => address), logLevel: logLevel.NOTHING })
const cli = (words: string) =>
  run(process.execPath, [...milena, ...words.split(' '), '--bootstrap', running[0]!.address])
const logs = () => nodes.map(({ logPath }) => readFileSync(logPath, 'utf8')).join('')

/** `partition offset key` of each acknowledged record. */
const acknowledged: string[] = []
let sentCount = 0

/** Writes until `isDone`. KafkaJS keeps asking a dead broker, so each failure is followed by a new client. */
async function produce(value: Buffer, pauseMs: number, isDone: () => boolean): Promise<void> {
  while (!isDone()) {
    const producer = newKafka().producer({ createPartitioner: Partitioners.DefaultPartitioner })
    try {
      for (await producer.connect(); !isDone(); await sleep(pauseMs)) {
        const [key, partition] = [String(sentCount), sentCount++ % PARTITION_COUNT]
        const [result] = await producer.send({ topic: TOPIC, acks: -1, messages: [{ partition, key, value }] })
        acknowledged.push(`${partition} ${result!.baseOffset} ${key}`)
      }
    } catch (error) {
      process.stdout.write(`# the producer connects again: ${error}\n`)
    }
    await producer.disconnect()
  }
}

async function partitions() {
  const admin = newKafka().admin()
  await admin.connect()
  const { topics } = await admin.fetchTopicMetadata({ topics: [TOPIC] }).finally(() => admin.disconnect())
  return topics[0]!.partitions
}

const bulkCount = Math.ceil((Number(values.megabytes) * 1e6) / RECORD_SIZE)
await Promise.all(running.map((node) => node.start()))
await untilInSync(running)
await cli(`topics create ${TOPIC} --partitions ${PARTITION_COUNT}`)
await produce(randomBytes(RECORD_SIZE), 0, () => acknowledged.length >= bulkCount)
let isStopped = false
const load = produce(Buffer.from('small'), 20, () => isStopped)

await report.check(
  'a new node gets its share of replicas and leaders, and the command line shows the moves',
  async () => {
    await nodes[3]!.start()
    running = nodes
    await eventually('a move is listed', async () => /^balanced .* balance$/m.test(await cli('cluster reassignments')))
    await cli(`configs set --cluster ${RATE}=${values.rate}`)
    await eventually('the nodes are even', async () => {
      const all = await partitions()
      const count = (id: number) => all.filter(({ replicas }) => replicas.includes(id)).length
      return nodes.every(({ id }) => count(id) === 6 && all.filter(({ leader }) => leader === id).length === 2)
    })
  },
)

await report.check("the replicas of the controller's node are rebuilt when it stays down", async () => {
  const lost = await activeController(nodes)
  running = nodes.filter((node) => node !== lost)
  await lost.kill()
  await until('the rebuild starts', () => /automatic move started .*reason=rebuild/.test(logs()))
  const startMs = performance.now()
  await eventually('three copies of each partition', async () => {
    return (await partitions()).every(({ replicas, isr }) => !replicas.includes(lost.id) && isr.length === 3)
  })
  const seconds = (performance.now() - startMs) / 1000
  const megabytes = (bulkCount * RECORD_SIZE * 6) / PARTITION_COUNT / 1e6
  process.stdout.write(
    `# rebuilt ${megabytes} MB in ${seconds.toFixed(1)} s: ${Math.round(megabytes / seconds)} MB/s\n`,
  )
  expect(await cli(`cluster unregister ${lost.id} --yes`), /Unregistered/)
})
isStopped = true
await load

await report.check('every acknowledged record is at its offset', async () => {
  const consumer = newKafka().consumer({ groupId: 'reader', maxWaitTimeInMs: 100 })
  const missing = new Set(acknowledged)
  try {
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message }) =>
        void missing.delete(`${partition} ${message.offset} ${message.key}`),
    })
    await until('all records are read', () => missing.size === 0, { limitMs: 120_000 })
  } finally {
    await consumer.disconnect()
  }
  assert.ok(acknowledged.length > bulkCount)
})
await Promise.all(nodes.map((node) => node.kill()))
await report.check('no process has ended by itself, and no assertion has failed', () => {
  assert.deepEqual(
    nodes.flatMap(({ unexpectedEnds }) => unexpectedEnds),
    [],
  )
  refuse(logs(), /assertion|TypeError|RangeError/i)
})
if (report.failed === 0) rmSync(root, { recursive: true })
process.stdout.write(`cluster-balance: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
