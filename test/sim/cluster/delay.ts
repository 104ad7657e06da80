// An idempotent producer writes delayed records to an inlet, and a view selects some of them from the topic. Each
// acknowledged record reaches the topic once and not early, and the view holds exactly the matching ones, in order.

import { strict as assert } from 'node:assert'
import { loadForwarders } from '../../../broker/delivery/delay/delay.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { LogRecord } from '../../../protocol/records/log-record.ts'
import { DELIVER_AT_HEADER, LABEL_HEADER } from '../../../protocol/records/queue-headers.ts'
import { LastingConsumer } from '../consumer.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { fetchedRecords } from '../fetched.ts'
import type { FetchedPartition } from '../partition-reader.ts'
import { creatableTopic, rotatingPlacement } from '../placement.ts'
import { LastingProducer } from '../producer.ts'
import { hasHadWrongClock } from './clock-faults.ts'
import { drainProducer } from './records.ts'
import { clientSetting, type Stage, type StartWorkload, type Workload } from './workload.ts'

const [TOPIC, INLET, VIEW] = ['jobs', 'jobs.delayed', 'even']
/** The long ones keep the inlet's start from moving, so that it is compacted. */
const DELAYS_MS = [0, 0, 5, 50, 500, 3000]

await loadForwarders()

const isEven = (value: string): boolean => Number.parseInt(value.split(':')[1]!, 10) % 2 === 0
const textOf = ({ value }: LogRecord): string => Buffer.from(value ?? []).toString()

export const startDelay: StartWorkload = Object.assign(start, {
  properties: { 'log.cleaner.backoff.ms': '200', 'log.roll.ms': '300' },
})

async function start(stage: Stage): Promise<Workload> {
  const { cluster } = stage
  const random = cluster.simulation.random.fork()
  await create(stage, TOPIC, { 'milena.delay.enable': 'true' })
  // Other leaders than the source's, so that moves cross the network.
  const placement = rotatingPlacement(cluster.nodeIds, random.below(4), 3)
  await create({ ...stage, placement }, VIEW, { 'milena.view.source': TOPIC, 'milena.view.labels': 'even' })
  const dueTimes = new Map<string, number>()
  const headersOf = (value: string) => {
    if (!dueTimes.has(value)) dueTimes.set(value, cluster.clientHost.clock.now() + random.pick(DELAYS_MS))
    return [
      { key: DELIVER_AT_HEADER, value: Buffer.from(String(dueTimes.get(value))) },
      { key: LABEL_HEADER, value: Buffer.from(isEven(value) ? 'even' : 'odd') },
    ]
  }
  const writes = { topic: INLET, partition: 0, isIdempotent: true, sizes: [1, 100], random, headersOf }
  const producer = new LastingProducer({ ...clientSetting(stage, 'producer'), ...writes })
  const consumer = new TimingConsumer(stage)
  const viewer = new LastingConsumer({ ...clientSetting(stage, 'viewer'), topic: VIEW, partition: 0 })
  const clients = [producer, consumer, viewer]
  for (const client of clients) client.start()
  // The audit needs all topics to exist, and __milena_moves does from the first release on.
  await cluster.runUntil(() => viewer.seen.length > 0)
  const sent = () => producer.acknowledged.flatMap(({ values }) => values)
  return {
    eventsPerOperation: 400,
    check() {
      for (const { fault } of clients) if (fault !== null) throw fault
    },
    keptOffset: (topic) => (topic === INLET ? sent().length : 0),
    async drain() {
      await drainProducer(stage, producer)
      const [count, evenCount] = [sent().length, sent().filter(isEven).length]
      await cluster.runUntil(() => consumer.seen.length >= count && viewer.seen.length >= evenCount)
      for (const client of clients) client.stop()
    },
    verify(logs) {
      const released = fetchedRecords(logs.get(`${TOPIC}-0`))
      const values = released.map(textOf)
      assert.deepEqual(values.toSorted(), sent().toSorted(), 'each acknowledged record is released once')
      assert.deepEqual(consumer.seen, values, 'the consumer has seen what the topic holds')
      assert.deepEqual(fetchedRecords(logs.get(`${VIEW}-0`)).map(textOf), values.filter(isEven), 'the view is exact')
      assert.deepEqual(earlyRecords(cluster, released, consumer, dueTimes), [], 'no record is released early')
      return { released: values.length }
    },
  }
}

/** Notes the true time at which it first had each record. */
class TimingConsumer extends LastingConsumer {
  readonly arrivalTimes: number[] = []

  constructor(stage: Stage) {
    super({ ...clientSetting(stage, 'consumer'), topic: TOPIC, partition: 0 })
  }

  protected override take(fetched: FetchedPartition): void {
    super.take(fetched)
    while (this.arrivalTimes.length < this.seen.length) this.arrivalTimes.push(this.host.clock.now())
  }
}

/** Due times are compared with the true time. While all clocks show it, a record's timestamp is the closer measure. */
function earlyRecords(
  cluster: FaultyCluster,
  released: readonly LogRecord[],
  { arrivalTimes }: TimingConsumer,
  dueTimes: ReadonlyMap<string, number>,
): string[] {
  const times = hasHadWrongClock(cluster) ? arrivalTimes : released.map(({ timestamp }) => timestamp)
  return released.filter((record, index) => times[index]! < dueTimes.get(textOf(record))!).map(textOf)
}

async function create({ cluster, placement }: Stage, name: string, values: Record<string, string>): Promise<void> {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value }))
  const client = await cluster.connect(1)
  const topics = [{ ...creatableTopic(name, 1, placement), configs }]
  const response = await client.request('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
  client.close()
  assert.equal(response.topics[0]?.errorCode, ErrorCode.NONE, `${name} is created`)
}
