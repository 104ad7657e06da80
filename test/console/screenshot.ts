// Makes the guide's picture of the overview, from a real broker under 80 seconds of made-up traffic.
//
//   node test/console/screenshot.ts docs/console.png
//
// `pngquant --force --ext .png docs/console.png` then makes the file smaller.

import { setTimeout as sleep } from 'node:timers/promises'
import { setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { Producer } from '../../client/records/producer.ts'
import { startBroker } from './broker.ts'
import { launchChromium, Visitor } from './visitor.ts'

const DURATION_MS = 80_000
const TICK_MS = 250
/** `rate` is the mean number of records in a tick. The group reads `pace` times that many. */
const TOPICS = [
  { name: 'clickstream', rate: 310, group: 'sessionizer', pace: 0.95 },
  { name: 'orders', rate: 90, group: 'fulfilment', pace: 1 },
  { name: 'payments', rate: 55, group: 'fraud-scoring', pace: 0.9 },
  { name: 'inventory.updates', rate: 12, group: 'search-indexer', pace: 0 },
]

const FETCH = {
  maxWaitMs: 0,
  minBytes: 0,
  maxBytes: 1 << 24,
  isolationLevel: 0,
  sessionId: 0,
  sessionEpoch: -1,
  forgottenTopicsData: [],
  rackId: '',
}

const path = process.argv[2]
if (path === undefined) throw new Error('usage: node test/console/screenshot.ts FILE.png')
const broker = await startBroker()
const { kafka, admin } = broker
let isTaken = false

async function load({ name: topic, rate, group, pace }: (typeof TOPICS)[number], phase: number) {
  await createTopic(kafka, { name: topic, partitions: 6 })
  const producer = await Producer.open(kafka, topic)
  const value = Buffer.alloc(200 + phase * 150, 'x')
  let [produced, consumed, fetched] = [0, 0, 0n]
  for (let lastMs = Date.now(); !isTaken;) {
    // By the clock, so that the curves stay smooth on a busy machine.
    const ticks = (Date.now() - lastMs) / TICK_MS
    lastMs = Date.now()
    const tick = performance.now() / TICK_MS
    const count = Math.round(ticks * rate * (1 + 0.25 * Math.sin(tick / 37 + phase) + 0.1 * Math.sin(tick / 9)))
    for (let index = 0; index < count; index++) await producer.send({ partition: 0, value })
    await producer.flush()
    produced += count
    consumed = Math.min(produced, consumed + Math.round(ticks * rate * pace))
    if (pace > 0) {
      const partitions = [{ partition: 0, fetchOffset: fetched, partitionMaxBytes: count * value.length }]
      await kafka.send('Fetch', { ...FETCH, topics: [{ topic, partitions }] }, { maxVersion: 12 })
      fetched = BigInt(consumed)
    }
    await setGroupOffsets(kafka, { id: group, type: 'classic' }, [{ topic, partition: 0, offset: BigInt(consumed) }])
    await sleep(TICK_MS - (Date.now() % TICK_MS))
  }
}

async function failMessages(): Promise<void> {
  for (const name of ['thumbnails', 'webhooks']) await admin.createQueue({ name })
  const queue = await admin.createQueue({ name: 'emails', redrive_policy: 'enable', max_consume_count: 1 })
  const group = `${queue.path}/groups/${await admin.createGroup(queue.path, { name: 'senders' })}`
  await admin.call('POST', `${queue.path}/messages`, { messages: Array(7).fill({ body: 'Welcome!' }) })
  for (let failed = 0; failed < 7;) {
    const received: { handler: string }[] = await admin.call('GET', `${group}/messages?time_wait=30&max_msgs=10`)
    await admin.call('POST', `${group}/ack`, { message: received.map(({ handler }) => ({ handler, status: 'fail' })) })
    failed += received.length
  }
}

try {
  const browser = await launchChromium()
  const visitor = await Visitor.arrive(browser, broker.url)
  const loads = Promise.all(TOPICS.map((topic, index) => load(topic, index)))
  await sleep(3000)
  await visitor.logIn('admin', '/')
  await Promise.all([sleep(5000).then(failMessages), sleep(DURATION_MS)])
  await visitor.page.setViewportSize({ width: 1360, height: 920 })
  await visitor.sees('Messages are waiting for a group')
  await visitor.page.screenshot({ path })
  isTaken = true
  await browser.close()
  await loads
} finally {
  await broker.stop()
}
