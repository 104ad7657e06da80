// The producers of all logs stay within their limit, and an eviction neither duplicates a retry nor stops a producer.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { errorName } from '../../../protocol/error-codes.ts'
import { setBaseOffset, viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { RETRY_WINDOW_MS } from '../../../storage/limits/producer-limit.ts'
import { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../../storage/log/log-config.ts'

const MAX = 100
const CEILING = 125
const REFUSED = 'THROTTLING_QUOTA_EXCEEDED'
const SEARCHING = 'REQUEST_TIMED_OUT'

function start(config: Partial<LogConfig> = {}, maxProducerIds: number | null = MAX) {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const broker = {
    simulation,
    environment: createStorageEnvironment(node.host, { maxProducerIds }),
    now: () => node.host.clock.now(),
    count: () => broker.environment.producerLimit.count,
    open: (partition = 0, cleanShutdown = false) =>
      Log.open({
        environment: broker.environment,
        directory: `/data/topic-${partition}`,
        topic: 'topic',
        partition,
        config: { ...defaultLogConfig, ...config },
        cleanShutdown,
      }),
    restart(max = MAX) {
      broker.environment = createStorageEnvironment(node.host, { maxProducerIds: max })
    },
    batch: (id: number, baseSequence = 0, more = {}) =>
      buildBatch({
        records: [{ key: null, value: null }],
        timestamp: broker.now(),
        producerId: BigInt(id),
        producerEpoch: 0,
        baseSequence,
        ...more,
      }),
    /** One batch each from the producers `first` up to `end`. Returns the distinct outcomes. */
    flood: (log: Log, first: number, end: number) => [
      ...new Set(Array.from({ length: end - first }, (_, index) => send(log, broker.batch(first + index)))),
    ],
    /** Sends the batch until the leader has a result. */
    async deliver(log: Log, batch: Uint8Array) {
      if (send(log, batch) !== SEARCHING) return 'no search'
      await simulation.run(1000)
      return send(log, batch)
    },
  }
  return broker
}

function send(log: Log, batch: Uint8Array): string {
  const { errorCode, duplicate, baseOffset } = log.append(batch.slice(), 0, 'client')
  if (errorCode !== 0) return errorName(errorCode)
  return duplicate ? `duplicate of ${baseOffset}` : 'appended'
}

function replicate(log: Log, batch: Uint8Array): void {
  const copy = batch.slice()
  setBaseOffset(viewOf(copy), 0, log.logEndOffset)
  const { errorCode } = log.appendAsFollower(copy)
  if (errorCode !== 0) throw new Error(errorName(errorCode))
}

const knows = (log: Log, id: number) => log.producers.state.knows(id)

t.test('new producers are refused while all others may still retry, and known ones go on', async (t) => {
  const broker = start()
  const [log, other] = [broker.open(0), broker.open(1)]
  t.same(broker.flood(log, 0, MAX), ['appended'])
  await broker.simulation.run(RETRY_WINDOW_MS - 5000)
  t.same(broker.flood(log, MAX, 2 * MAX), [REFUSED])
  t.equal(broker.count(), MAX)
  t.equal(send(log, broker.batch(7, 1)), 'appended')
  t.equal(send(other, broker.batch(500)), 'appended', 'a log with few producers takes new ones')
  await broker.simulation.run(6000)
  t.equal(send(log, broker.batch(MAX, 1)), 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'no batch overtakes a refused one')
  t.same([send(log, broker.batch(MAX, 0)), send(log, broker.batch(MAX, 1))], ['appended', 'appended'])
})

t.test('the longest-idle producers of all logs go first, but none with an open transaction', async (t) => {
  const broker = start()
  const [log, other] = [broker.open(0), broker.open(1)]
  send(log, broker.batch(0, 0, { transactional: true }))
  broker.flood(log, 1, 10)
  await broker.simulation.run(20_000)
  broker.flood(other, 10, 20)
  await broker.simulation.run(20_000)
  broker.flood(log, 20, MAX)
  // Its records are old, but the producer is not idle.
  send(log, broker.batch(1, 1, { timestamp: 1000 }))
  await broker.simulation.run(RETRY_WINDOW_MS)
  t.same(broker.flood(log, MAX, MAX + 13), ['appended'])
  const evicted = Array.from({ length: MAX }, (_, id) => id).filter((id) => !knows(log, id) && !knows(other, id))
  t.same(evicted, [2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14])
  t.equal(log.producers.state.firstUnstableOffset(), 0)
})

for (const messageTimestampType of ['CreateTime', 'LogAppendTime'] as const) {
  t.test(
    `an evicted producer's retry is a duplicate, and its new batches are stored (${messageTimestampType})`,
    async (t) => {
      const broker = start({ messageTimestampType, segmentBytes: 2000 })
      const log = broker.open()
      broker.flood(log, 0, 50)
      // This producer's clock is ahead.
      const stored = [0, 1].map((sequence) => broker.batch(50, sequence, { timestamp: broker.now() + 30_000 }))
      const lost = broker.batch(50, 2)
      for (const batch of stored) send(log, batch)
      broker.flood(log, 51, MAX)
      await broker.simulation.run(RETRY_WINDOW_MS)
      t.same(broker.flood(log, MAX, 2 * MAX), ['appended'])
      t.notOk(knows(log, 50))

      t.equal(send(log, stored[0]!), SEARCHING)
      t.equal(send(log, lost), 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'no batch overtakes one that is searched for')
      await broker.simulation.run(1000)
      t.equal(send(log, stored[0]!), 'duplicate of 50')
      t.equal(await broker.deliver(log, stored[1]!), 'duplicate of 51')
      t.equal(await broker.deliver(log, lost), 'appended')
      t.equal(await broker.deliver(log, stored[1]!), 'duplicate of 51', 'also once the producer is known again')
      t.equal(send(log, broker.batch(3, 1)), 'appended', 'a quiet producer neither waits nor is refused')
      t.equal(
        await broker.deliver(log, broker.batch(4, 1, { timestamp: 1000 })),
        'appended',
        'nor lost if its records are old',
      )
    },
  )
}

t.test('a search that has found nothing does not count once the batch is stored', async (t) => {
  const broker = start()
  const log = broker.open()
  for (let id = 0; id < 2 * MAX; id++) replicate(log, broker.batch(id))
  t.equal(await broker.deliver(log, broker.batch(0, 1)), 'appended')
  const early = broker.batch(0, 3)
  t.equal(send(log, early), SEARCHING)
  await broker.simulation.run(1000)
  t.same([send(log, broker.batch(0, 2)), send(log, early)], ['appended', 'appended'])
  await broker.simulation.run(RETRY_WINDOW_MS)
  broker.flood(log, 2 * MAX, 3 * MAX)
  t.notOk(knows(log, 0))
  t.equal(await broker.deliver(log, early), 'duplicate of 202')
})

for (const role of ['follower', 'mirror'] as const) {
  t.test(`a ${role} takes every batch, stays below the ceiling, and recognises retries as a leader`, async (t) => {
    const broker = start()
    const log = broker.open()
    const batches = Array.from({ length: 10 * MAX }, (_, id) => broker.batch(id))
    let most = 0
    if (role === 'mirror') log.config = { ...log.config, mirror: { state: 'mirroring' } }
    for (const batch of batches) {
      if (role === 'follower') replicate(log, batch)
      else log.append(batch.slice(), 0, 'mirror')
      most = Math.max(most, broker.count())
    }
    log.config = { ...log.config, mirror: null }
    t.same([log.logEndOffset, most], [batches.length, CEILING])
    t.equal(await broker.deliver(log, batches[300]!), 'duplicate of 300')
    t.equal(send(log, batches[999]!), 'duplicate of 999')
  })
}

for (const isClean of [true, false]) {
  t.test(`a start with more than fits keeps the limit, from ${isClean ? 'snapshots' : 'a replay'}`, async (t) => {
    const broker = start({}, null)
    const retry = broker.batch(1)
    const logs = [0, 1, 2].map((partition) => broker.open(partition))
    for (const log of logs) {
      send(log, broker.batch(0, 0, { transactional: true }))
      broker.flood(log, 1, 10 * MAX)
    }
    await broker.simulation.run(1000)
    for (const log of logs) isClean ? log.close() : log.abandon()
    t.equal(broker.count(), 0, 'closed logs do not count')
    for (const round of ['first', 'second']) {
      broker.restart()
      const opened = [0, 1, 2].map((partition) => broker.open(partition, isClean || round === 'second'))
      for (const log of opened) {
        t.ok(log.producers.state.size <= MAX)
        t.equal(log.producers.state.firstUnstableOffset(), 0)
        t.equal(await broker.deliver(log, retry), 'duplicate of 1', `after the ${round} start`)
      }
      t.ok(broker.count() <= CEILING)
      for (const log of opened) log.close()
    }
  })
}

t.test('the count follows truncation and expiry, and evictions expire too', async (t) => {
  const broker = start()
  const log = broker.open()
  for (let id = 0; id < 2 * MAX; id++) replicate(log, broker.batch(id))
  await broker.simulation.run(1000)
  log.truncateTo(150)
  t.equal(broker.count(), log.producers.state.size)
  t.not(log.producers.state.evicted, null)
  for (const days of [1, 2]) log.producers.removeExpired(broker.now() + days * 86_400_000 + 1000)
  t.same([broker.count(), log.producers.state.evicted], [0, null])
})
