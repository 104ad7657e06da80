// Three real brokers with three replicas under kafkajs, while one after another is killed or stopped, the controller's
// included. Every acknowledged record must be at its offset, and the replicas' files must be equal.
//
//   node --conditions=milena-source test/clients/cluster-kill9.ts --rounds 12 [--seed N]

import { strict as assert } from 'node:assert'
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { SeededRandom } from '../../host/simulated/random.ts'
import { BrokerProcess } from './broker-process.ts'

const TOPIC = 'replicated'
const PARTITIONS = 6
const NODES = 3

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '12' }, seed: { type: 'string', default: '1' } },
})
const print = (line: string) => process.stdout.write(`${line}\n`)
const random = new SeededRandom(Number(values.seed))
const root = mkdtempSync(join(tmpdir(), 'milena-cluster-'))

async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer())
  for (const server of servers) await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  for (const server of servers) await new Promise((resolve) => server.close(resolve))
  return ports
}

async function until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  for (let attempt = 0; !(await isDone()); attempt++) {
    assert.ok(attempt < 1200, `${what}, within two minutes`)
    await sleep(100)
  }
}

const [controllerPort, ...ports] = await freePorts(NODES + 1)
const brokers = ports.map((port, index) => {
  const listeners = `listeners=PLAINTEXT://127.0.0.1:${port}`
  const role =
    index === 0
      ? [`${listeners},CONTROLLER://127.0.0.1:${controllerPort}`]
      : [listeners, 'process.roles=broker', `controller.quorum.bootstrap.servers=127.0.0.1:${controllerPort}`]
  const replicated = ['offsets.topic.replication.factor=3', 'offsets.topic.num.partitions=3']
  return new BrokerProcess(join(root, `node${index + 1}`), [`node.id=${index + 1}`, ...role, ...replicated])
})
const kafka = new Kafka({
  brokers: ports.map((port) => `127.0.0.1:${port}`),
  logLevel: logLevel.NOTHING,
  retry: { initialRetryTime: 20, maxRetryTime: 50, retries: 3 },
})
const admin = kafka.admin({ retry: { retries: 20 } })

/** By partition and offset. */
const acknowledged = Array.from({ length: PARTITIONS }, () => new Map<number, string>())
const lastAcknowledgedMs = acknowledged.map(() => 0)
let longestGapMs = 0
let failedSends = 0
let isProducing = true

async function produce(partition: number): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  for (let count = 0; isProducing; count++) {
    const value = `${partition}:${count}:${'x'.repeat(random.pick([1, 1000, 20_000]))}`
    try {
      const [result] = await producer.send({ topic: TOPIC, acks: -1, messages: [{ partition, value }] })
      const offset = Number(result!.baseOffset)
      assert.ok(!acknowledged[partition]!.has(offset), `offset ${offset} of ${partition} is acknowledged once`)
      acknowledged[partition]!.set(offset, value)
      const now = performance.now()
      longestGapMs = Math.max(longestGapMs, now - (lastAcknowledgedMs[partition] || now))
      lastAcknowledgedMs[partition] = now
    } catch (error) {
      if (error instanceof assert.AssertionError) throw error
      failedSends++
      // kafkajs keeps asking a dead broker for metadata until it connects anew.
      await producer.disconnect()
      await producer.connect().catch(() => failedSends++)
    }
    await sleep(5)
  }
  await producer.disconnect()
}

async function isInSync(): Promise<boolean> {
  const metadata = await admin.fetchTopicMetadata({ topics: [TOPIC] }).catch(() => null)
  return metadata?.topics[0]?.partitions.every(({ isr }) => isr.length === NODES) ?? false
}

function allAcknowledgeAgain(): Promise<void> {
  const sinceMs = performance.now() + 100
  return until('every partition acknowledges again', () => lastAcknowledgedMs.every((ms) => ms > sinceMs))
}

async function verifyByConsumer(): Promise<number> {
  const consumer = kafka.consumer({ groupId: 'verify', retry: { retries: 20 } })
  const read = acknowledged.map(() => new Map<number, string>())
  await consumer.connect()
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      read[partition]!.set(Number(message.offset), String(message.value))
    },
  })
  const lastOffsets = acknowledged.map((offsets) => [...offsets.keys()].at(-1)!)
  await until('all is read', () => lastOffsets.every((offset, partition) => read[partition]!.has(offset)))
  await consumer.disconnect()
  for (const [partition, offsets] of acknowledged.entries()) {
    for (const [offset, value] of offsets) {
      assert.ok(read[partition]!.get(offset) === value, `offset ${offset} of ${partition} is what was acknowledged`)
    }
  }
  return acknowledged.reduce((sum, { size }) => sum + size, 0)
}

function logBytes(node: number, partition: number): Buffer {
  const files = globSync(join(root, `node${node}`, `${TOPIC}-${partition}`, '*.log')).sort()
  return Buffer.concat(files.map((file) => readFileSync(file)))
}

try {
  print(`seed ${values.seed}`)
  await Promise.all(brokers.map((broker) => broker.start()))
  await admin.connect()
  await until('all have registered', async () => (await admin.describeCluster()).brokers.length === NODES)
  const configEntries = [{ name: 'min.insync.replicas', value: '2' }]
  await admin.createTopics({
    waitForLeaders: false,
    topics: [{ topic: TOPIC, numPartitions: PARTITIONS, replicationFactor: NODES, configEntries }],
  })
  await until('all replicas are in sync', isInSync)
  const producers = Promise.all(acknowledged.map((_, partition) => produce(partition)))
  await allAcknowledgeAgain()
  for (let round = 0; round < Number(values.rounds); round++) {
    const index = (round + 1) % NODES
    const signal = round % (2 * NODES) < NODES ? 'SIGKILL' : 'SIGTERM'
    await sleep(random.between(100, 600))
    longestGapMs = 0
    await brokers[index]!.kill(signal)
    // No leader can change while the only controller is down.
    if (index !== 0) await allAcknowledgeAgain()
    await brokers[index]!.start()
    await allAcknowledgeAgain()
    const gapMs = Math.round(longestGapMs)
    await until('all replicas are in sync', isInSync)
    print(`${signal} to node ${index + 1}${index === 0 ? ' (controller)' : ''}: longest gap ${gapMs} ms`)
  }
  isProducing = false
  await producers
  const records = await verifyByConsumer()
  const areEqual = (partition: number) =>
    [2, 3].every((node) => logBytes(node, partition).equals(logBytes(1, partition)))
  await until('the replicas are equal', () => acknowledged.every((_, partition) => areEqual(partition)))
  await admin.disconnect()
  print(`${records} acknowledged records are in place on three equal replicas; ${failedSends} sends failed`)
} finally {
  await Promise.all(brokers.map((broker) => broker.kill('SIGKILL')))
  rmSync(root, { recursive: true, force: true })
}
process.exit()
