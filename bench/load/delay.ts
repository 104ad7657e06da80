// Delayed records on one partition: how late a consumer gets them, and what memory they take while they wait.

import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { DELAY_HEADER, DELIVER_AT_HEADER } from '../../protocol/records/queue-headers.ts'
import { readRecords } from '../../protocol/records/record.ts'
import { cpuSeconds, residentSize } from '../sampler.ts'
import { type Figures, quantile } from '../statistics.ts'
import { Admin } from './admin.ts'
import type { BrokerProcess } from './broker.ts'

const TOPIC = 'jobs'
const INLET = 'jobs.delayed'
const PLAIN = 'plain'
const BURST_SIZE = 100_000_000
const VALUE_SIZE = 100
/** About 16 KiB, the default batch size of Kafka's producer. */
const BATCH_RECORDS = 120
const PRODUCERS = 8
const HOUR_MS = 3_600_000
/** A prime above any count, so that multiplying by it permutes the records. */
const SHUFFLE = 100_000_007

/** Records are produced in another order than they are due, so each release reads another batch. */
export async function delayLateness(broker: BrokerProcess, count: number, perSecond: number, seconds: number) {
  const admin = await prepare(broker)
  const firstDue = Date.now() + 8000 + count / 50
  await load(broker, count, (from, size) =>
    batchOf(DELIVER_AT_HEADER, size, (index) => {
      const rank = ((from + index) * (SHUFFLE % count)) % count
      return Math.ceil(firstDue + (rank * 1000) / perSecond)
    }),
  )
  let offset = await awaitIndexed(admin, 1)
  if (Date.now() > firstDue) throw new Error('the first record was due before all were produced')
  await sleep(firstDue - Date.now() - 100)
  const cpuBefore = cpuSeconds(broker.pid)
  const lateness: number[] = []
  while (lateness.length < Math.min(count, perSecond * seconds)) {
    const records = await fetch(admin, offset)
    const now = Date.now()
    for (const { value } of records) lateness.push(now - Number(Buffer.from(value!).toString()))
    offset += records.length
  }
  admin.close()
  lateness.sort((a, b) => a - b)
  if (lateness[0]! < 0) throw new Error(`a record came ${-lateness[0]!} ms early`)
  return {
    'lateness p50 ms': quantile(lateness, 0.5),
    'lateness p99 ms': quantile(lateness, 0.99),
    'lateness max ms': lateness.at(-1)!,
    'CPU µs per record': ((cpuSeconds(broker.pid) - cpuBefore) * 1e6) / lateness.length,
  }
}

/** Any burst of records fills the tail cache, so the figure beyond that is taken after one to a plain topic. */
export async function delayMemory(broker: BrokerProcess, count: number, settleMs: number): Promise<Figures> {
  const admin = await prepare(broker)
  const before = residentSize(broker.pid)
  const batchFor = (size: number) => batchOf(DELAY_HEADER, size, (index) => HOUR_MS * (1 + (index % 160)))
  const full = batchFor(8 * BATCH_RECORDS)
  await admin.topic(PLAIN, 1)
  for (let size = 0; size < BURST_SIZE; size += full.length) await produce(admin, full, PLAIN)
  const afterBurst = residentSize(broker.pid)
  const startedAt = performance.now()
  await load(broker, count, (_from, size) => (size === 8 * BATCH_RECORDS ? full : batchFor(size)), 8 * BATCH_RECORDS)
  await awaitIndexed(admin, 1)
  const loadSeconds = (performance.now() - startedAt) / 1000
  await sleep(settleMs)
  admin.close()
  return {
    'added MB': (residentSize(broker.pid) - before) / 1e6,
    'added beyond a plain burst MB': (residentSize(broker.pid) - afterBurst) / 1e6,
    'peak added MB': (residentSize(broker.pid, 'VmHWM') - before) / 1e6,
    'produced and indexed per s': count / loadSeconds,
  }
}

async function prepare({ bootstrap }: BrokerProcess): Promise<Admin> {
  const admin = new Admin(bootstrap)
  await admin.topic(TOPIC, 1, { 'milena.delay.enable': 'true' })
  await admin.awaitLeaders(INLET, 1)
  await awaitIndexed(admin, 0)
  return admin
}

/** A record without a delay is released when all before it are indexed. Returns the topic's next offset. */
async function awaitIndexed(admin: Admin, offset: number): Promise<number> {
  await produce(
    admin,
    batchOf(DELAY_HEADER, 1, () => 0),
  )
  while ((await fetch(admin, offset)).length === 0);
  return offset + 1
}

type MakeBatch = (from: number, size: number) => Uint8Array

async function load({ bootstrap }: BrokerProcess, count: number, make: MakeBatch, batchRecords = BATCH_RECORDS) {
  let next = 0
  const producers = Array.from({ length: PRODUCERS }, async () => {
    const admin = new Admin(bootstrap)
    while (next < count) {
      const from = next
      next = Math.min(count, from + batchRecords)
      await produce(admin, make(from, next - from))
    }
    admin.close()
  })
  await Promise.all(producers)
}

/** A record's value repeats its header's number. */
function batchOf(header: string, size: number, numberOf: (index: number) => number): Uint8Array {
  const records = Array.from({ length: size }, (_, index) => {
    const text = String(numberOf(index))
    const headers = [{ key: header, value: Buffer.from(text) }]
    return { key: null, value: Buffer.from(text.padEnd(VALUE_SIZE)), headers }
  })
  return buildBatch({ timestamp: Date.now(), records })
}

async function produce(admin: Admin, records: Uint8Array, name = INLET): Promise<void> {
  const topicData = [{ name, partitionData: [{ index: 0, records }] }]
  const { responses } = await admin.ask('Produce', 9, { acks: 1, timeoutMs: 30_000, topicData })
  const { errorCode } = responses[0]!.partitionResponses[0]!
  if (errorCode !== ErrorCode.NONE) throw new Error(`Produce: ${errorName(errorCode)}`)
}

async function fetch(admin: Admin, offset: number) {
  const partitions = [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 1 << 20 }]
  const request = {
    maxWaitMs: 1000,
    minBytes: 1,
    isolationLevel: 0,
    maxBytes: 1 << 20,
    topics: [{ topic: TOPIC, partitions }],
  }
  const { errorCode, records } = (await admin.ask('Fetch', 11, request)).responses[0]!.partitions[0]!
  if (errorCode !== ErrorCode.NONE) throw new Error(`Fetch: ${errorName(errorCode)}`)
  return readRecords(records ?? new Uint8Array())
}
