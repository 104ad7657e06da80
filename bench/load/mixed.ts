// What a broker is like some minutes into an ordinary day: topics with retention and compacted ones, transactions,
// groups whose members come and go, topics that are made and deleted, all at once, at a pace that leaves the broker
// time. By kafkajs. What matters is the memory: each of these leaves something else behind.

import { setTimeout as sleep } from 'node:timers/promises'
import { CompressionTypes, Kafka, logLevel, type Message } from 'kafkajs'
import { cpuSeconds, residentSize } from '../sampler.ts'
import type { Figures } from '../statistics.ts'
import type { Subject } from './broker.ts'

const small = { 'segment.bytes': '1048576', 'file.delete.delay.ms': '1000' }
const retained = { ...small, 'retention.bytes': '4194304' }
const compacted = { ...small, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.1', 'segment.ms': '10000' }
const retainedCount = 20
const compactedCount = 5
const keyCount = 2000
const perSend = 50
const value = Buffer.alloc(1000, 'x')
const restMs = 15_000

/** What makes retention, compaction and expiry come within the minutes of a run. */
export const impatient = [
  'log.retention.check.interval.ms=5000',
  'log.cleaner.backoff.ms=5000',
  'offsets.retention.check.interval.ms=10000',
]

export async function mixed({ bootstrap, pid }: Subject, minutes: number): Promise<Figures> {
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  await admin.connect()
  // kafkajs's wait for leaders fails if Kafka's metadata does not have the topic yet. The producers retry instead.
  await admin.createTopics({
    waitForLeaders: false,
    topics: [
      ...Array.from({ length: retainedCount }, (_, index) => topic(`retained-${index}`, 4, retained)),
      ...Array.from({ length: compactedCount }, (_, index) => topic(`compacted-${index}`, 2, compacted)),
    ],
  })
  const endsAt = performance.now() + minutes * 60_000
  const isOver = () => performance.now() >= endsAt
  const cpu = cpuSeconds(pid)
  let records = 0

  const producing = async (pauseMs: number, next: () => { topic: string; messages: Message[] }) => {
    const producer = kafka.producer()
    await producer.connect()
    for (let turn = 0; !isOver(); turn++) {
      const compression = turn % 2 === 0 ? CompressionTypes.GZIP : CompressionTypes.None
      await producer.send({ ...next(), compression })
      records += perSend
      await sleep(pauseMs)
    }
    await producer.disconnect()
  }
  const transacting = async () => {
    for (let turn = 0; !isOver(); turn++) {
      const producer = kafka.producer({ transactionalId: `mixed-${turn}`, maxInFlightRequests: 1, idempotent: true })
      await producer.connect()
      for (let count = 0; count < 20 && !isOver(); count++) {
        const transaction = await producer.transaction()
        await transaction.send({ topic: any('retained', retainedCount), messages: [{ value }] })
        if (count % 5 === 0) await transaction.abort()
        else await transaction.commit()
      }
      await producer.disconnect()
    }
  }
  const consuming = async (index: number) => {
    for (let turn = 0; !isOver(); turn++) {
      const consumer = kafka.consumer({ groupId: `mixed-${index}-${turn}`, maxWaitTimeInMs: 500 })
      await consumer.connect()
      const topics = [`retained-${index}`, `retained-${index + 5}`, `compacted-${index}`]
      await consumer.subscribe({ topics, fromBeginning: turn % 3 === 0 })
      await consumer.run({ eachBatch: async () => {} })
      await sleep(10_000)
      await consumer.disconnect()
    }
  }
  const creating = async () => {
    for (let turn = 0; !isOver(); turn++) {
      await admin.createTopics({ waitForLeaders: false, topics: [topic(`brief-${turn}`, 5, {})] })
      await admin.deleteTopics({ topics: [`brief-${turn}`] })
      await sleep(500)
    }
  }
  const keyed = () => ({ key: String(Math.floor(Math.random() * keyCount)), value })
  await Promise.all([
    producing(20, () => ({ topic: any('retained', retainedCount), messages: many(() => ({ value })) })),
    producing(40, () => ({ topic: any('compacted', compactedCount), messages: many(keyed) })),
    transacting(),
    creating(),
    ...[0, 1, 2, 3].map(consuming),
  ])
  const perRecord = ((cpuSeconds(pid) - cpu) * 1e6) / records
  await admin.disconnect()
  await sleep(restMs)
  return {
    'peak MB': residentSize(pid, 'VmHWM') / 1e6,
    'rest MB': residentSize(pid) / 1e6,
    'CPU µs/record': perRecord,
    records,
  }
}

function topic(name: string, numPartitions: number, settings: Readonly<Record<string, string>>) {
  return {
    topic: name,
    numPartitions,
    configEntries: Object.entries(settings).map(([name, value]) => ({ name, value })),
  }
}

const any = (kind: string, count: number) => `${kind}-${Math.floor(Math.random() * count)}`
const many = (message: () => Message) => Array.from({ length: perSend }, message)
