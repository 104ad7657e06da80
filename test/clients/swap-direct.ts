// Milena is killed twice while it writes past the page cache, and Kafka must then serve every acknowledged record. The
// loads of the other swaps are too light for direct writes of segments.

import { strict as assert } from 'node:assert'
import { randomBytes } from 'node:crypto'
import { constants, readdirSync, readFileSync, realpathSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { until } from '../harness/until.ts'
import type { Report } from './harness.ts'
import { type BrokerName, SwapDirectory } from './swap-brokers.ts'

const TOPIC = 'direct'
/** By partition: one whose batches go through the journal, and one whose batches are written once. */
const VALUE_SIZES = [60_001, 300_001]
/** Enough for a roll of the second partition. */
const REQUESTS_PER_TURN = 60
const MAX_REQUESTS = 5000
const PATIENCE_MS = 120_000

export async function swapWithDirectIo(report: Report, dir: string, ports: readonly number[]): Promise<void> {
  const directory = new SwapDirectory(dir, ports, [
    'milena.direct.io.enable=true',
    'group.initial.rebalance.delay.ms=0',
  ])
  const kafka = new Kafka({
    brokers: [`127.0.0.1:${ports[0]}`],
    logLevel: logLevel.NOTHING,
    retry: { retries: 12, maxRetryTime: 1000 },
  })
  /** The checksum of each acknowledged value, by `partition@offset`. */
  const acknowledged = new Map<string, number>()

  for (const [turn, name] of (['Milena', 'Kafka', 'Milena', 'Kafka'] satisfies BrokerName[]).entries()) {
    const what = name === 'Milena' ? 'is killed during direct writes' : 'serves every acknowledged record'
    const hasPassed = await report.check(`direct I/O: ${turn + 1}. ${name} ${what}`, async () => {
      const broker = await directory.start(name)
      let writing: Promise<unknown> = Promise.resolve()
      try {
        // On a busy machine Kafka takes longer to listen than the client retries.
        await directory.connect().then((client) => client.close())
        if (name === 'Kafka') return await expectServed(kafka, acknowledged, `turn-${turn}`)
        if (turn === 0) await createTopic(kafka)
        const wantedCount = acknowledged.size + REQUESTS_PER_TURN * VALUE_SIZES.length
        writing = writeUntilFailure(kafka, acknowledged)
        await until('the records are acknowledged', () => acknowledged.size >= wantedCount, { limitMs: PATIENCE_MS })
        await until('both logs and the journal use O_DIRECT', () => directFiles(broker.pid).size === 3, {
          limitMs: PATIENCE_MS,
        })
      } finally {
        await broker.stop(name === 'Kafka')
        await writing
      }
    })
    if (!hasPassed) return
  }
}

async function createTopic(kafka: Kafka): Promise<void> {
  const admin = kafka.admin()
  const configEntries = [{ name: 'segment.bytes', value: '16000000' }]
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: VALUE_SIZES.length, configEntries }] })
  await admin.disconnect()
}

/** Resolves to the error that has ended the load, which the kill of the broker causes. */
async function writeUntilFailure(kafka: Kafka, acknowledged: Map<string, number>): Promise<unknown> {
  const producer = kafka.producer({ retry: { retries: 0 }, createPartitioner: Partitioners.DefaultPartitioner })
  try {
    await producer.connect()
    for (let count = 0; count < MAX_REQUESTS; count++) {
      const messages = VALUE_SIZES.map((size, partition) => ({ partition, value: randomBytes(size) }))
      for (const { partition, baseOffset } of await producer.send({ topic: TOPIC, acks: -1, messages })) {
        acknowledged.set(`${partition}@${baseOffset}`, crc32(messages[partition].value))
      }
    }
  } catch (error) {
    return error
  } finally {
    await producer.disconnect()
  }
}

async function expectServed(kafka: Kafka, acknowledged: Map<string, number>, groupId: string): Promise<void> {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 })
  const served = new Map<string, number>()
  await consumer.connect()
  try {
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message }) =>
        void served.set(`${partition}@${message.offset}`, crc32(message.value)),
    })
    await until('all records are read', () => [...acknowledged.keys()].every((key) => served.has(key)), {
      limitMs: PATIENCE_MS,
    })
  } finally {
    await consumer.disconnect()
  }
  assert.deepEqual(
    [...acknowledged].filter(([key, checksum]) => served.get(key) !== checksum),
    [],
  )
}

/** The logs and the journal of which the process has a file open with O_DIRECT. */
function directFiles(pid: number): Set<string> {
  const names = new Set<string>()
  for (const descriptor of readdirSync(`/proc/${pid}/fd`)) {
    try {
      const flags = /^flags:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/fdinfo/${descriptor}`, 'utf8'))[1]
      if ((Number.parseInt(flags, 8) & constants.O_DIRECT) === 0) continue
      const name = /\/(direct-\d(?=\/)|\.milena-journal)/.exec(realpathSync(`/proc/${pid}/fd/${descriptor}`))?.[1]
      if (name !== undefined) names.add(name)
    } catch (error) {
      // The process has closed the descriptor meanwhile.
      if (error.code !== 'ENOENT') throw error
    }
  }
  return names
}
