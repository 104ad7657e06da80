// The uploads of a tiered partition whose disks are damaged.

import t from 'tap'
import { buildAroundDamage, MIN_PATIENCE_MS } from '../../../broker/tiering/damage.ts'
import { batchOf } from '../../harness/broker.ts'
import { createReplicated } from '../../harness/nodes.ts'
import * as transactions from '../../harness/transactional-client.ts'
import { EAGER, TieredCluster, TOPIC } from './harness.ts'

const HELD = { 'remote.log.copy.disable': 'true', 'retention.ms': '-1', 'segment.ms': '1000' }
const RELEASED = { ...EAGER, 'remote.log.copy.disable': 'false' }
const WAIT_MS = MIN_PATIENCE_MS + 60_000
const PROPERTIES = {
  'milena.scrub.enable': 'false',
  'milena.remote.damage.wait.ms': String(WAIT_MS),
  'remote.log.manager.task.retry.backoff.max.ms': '4000',
  // Fewer idle requests make the minutes of waiting cheap.
  'log.retention.check.interval.ms': '4000',
  'replica.fetch.wait.max.ms': '4000',
  'broker.heartbeat.interval.ms': '4000',
  'broker.session.timeout.ms': '12000',
  'remote.log.manager.task.interval.ms': '4000',
}
const fileAt = (offset: number, suffix = 'log') => `/data/${TOPIC}-0/${String(offset).padStart(20, '0')}.${suffix}`

/**
 * Three segments of `perSegment` batches each, none of them uploaded. `damages` are done to the stopped nodes, by
 * node id. Node 1 leads, and the nodes in `away` stay stopped.
 */
async function damaged(replicas: number[], damages, { away = [] as number[], perSegment = 3, size = 1000 } = {}) {
  const cluster = await TieredCluster.start(HELD, replicas, PROPERTIES)
  for (let count = 1; count <= 3 * perSegment; count++) {
    await cluster.produce(1, { size })
    if (count % perSegment === 0) await cluster.run(2000)
  }
  for (const id of replicas.toReversed()) await cluster.nodes.stop(id)
  for (const id of replicas) damages[id]?.(cluster.nodes.node(id).disk)
  for (const id of replicas) if (!away.includes(id)) await cluster.restart(id, PROPERTIES)
  await cluster.until(() => cluster.partition?.leader?.isr.members.length === replicas.length - away.length)
  await cluster.configure(RELEASED)
  return cluster
}

/** The uploads wait at `offset` for `waitMs`, and then go on. The offsets up to `nextOffset` give an error. */
async function givesUp(t, cluster: TieredCluster, waitMs: number, offset: number, nextOffset: number) {
  await cluster.run(waitMs - 10_000)
  t.equal(cluster.manifest?.endOffset, offset, 'the records are not given up early, though the upload delay is 0')
  await cluster.evicted()
  await t.rejects(cluster.consume(), new RegExp(`fetch of ${offset}: CORRUPT_MESSAGE`))
  await t.rejects(cluster.consume(nextOffset - 1), new RegExp(`fetch of ${nextOffset - 1}: CORRUPT_MESSAGE`))
  t.ok((await cluster.consume(nextOffset)).join() === cluster.written.slice(nextOffset).join(), 'the rest is read')
  t.match(cluster.nodes.log(1), new RegExp(`left out of the bucket .*=${offset} lastOffset=${nextOffset - 1}`))
}

async function losesNothing(t, cluster: TieredCluster) {
  await cluster.evicted()
  t.ok((await cluster.consume()).join() === cluster.written.join(), 'every record is read')
}

const flip = (disk) => disk.flipBit(fileAt(3), 1500, 0)
const unlink = (disk) => disk.unlink(fileAt(3))
const DAMAGES = [
  ['a damaged batch', [1], flip, 4, 5],
  ['a damaged batch', [1, 2], flip, 4, 5],
  ['a missing segment', [1, 2], unlink, 3, 6],
  ['a damaged first batch', [1], (disk) => disk.flipBit(fileAt(0), 500, 0), 0, 1],
] as const
for (const [name, replicas, damage, offset, nextOffset] of DAMAGES) {
  t.test(`uploads go on after ${name} in all of ${replicas.length} replicas, which stays an error`, async (t) => {
    await givesUp(t, await damaged([...replicas], { 1: damage, 2: damage }), MIN_PATIENCE_MS, offset, nextOffset)
  })
}

t.test('damaged records are not given up while a replica that may have them is away for a while', async (t) => {
  const cluster = await damaged([1, 2], { 1: flip }, { away: [2] })
  await cluster.run(WAIT_MS - 20_000)
  t.equal(cluster.manifest?.endOffset, 4)
  await cluster.restart(2, PROPERTIES)
  await losesNothing(t, cluster)
})

t.test('uploads wait for a replica that stays away only for milena.remote.damage.wait.ms', async (t) => {
  await givesUp(t, await damaged([1, 2], { 1: flip }, { away: [2] }), WAIT_MS, 4, 5)
})

t.test('uploads do not wait for a broker that is unregistered', async (t) => {
  const cluster = await damaged([1, 2], { 1: flip }, { away: [2] })
  await (await cluster.client(1)).request('UnregisterBroker', 0, { brokerId: 2 })
  await cluster.run(MIN_PATIENCE_MS + 30_000)
  t.equal(cluster.manifest?.endOffset, 9)
})

for (const position of [500, 1500]) {
  t.test(`uploads wait longer if another replica has all but the batch at position ${position}`, async (t) => {
    const cluster = await damaged([1, 2], { 1: unlink, 2: (disk) => disk.flipBit(fileAt(3), position, 0) })
    await givesUp(t, cluster, WAIT_MS, 3, 6)
  })
}

t.test('a leader whose disk has no room for the repair hands over to the sound replica', async (t) => {
  const withoutRoom = (disk) => {
    unlink(disk)
    disk.fault = (_operation, path: string) => (path.endsWith('.cleaned') ? 'full' : null)
  }
  await losesNothing(t, await damaged([1, 2], { 1: withoutRoom }))
})

const LARGE = { perSegment: 12, size: 100_000 }
const spoil =
  (...batches: number[]) =>
  (disk) => {
    for (const batch of batches) disk.makeUnreadable(fileAt(12), batch * LARGE.size + 50_000)
  }

t.test('an unreadable sector costs only the records near it, without the scrub', async (t) => {
  await givesUp(t, await damaged([1], { 1: spoil(5) }, LARGE), MIN_PATIENCE_MS, 17, 19)
})

t.test('two unreadable sectors are repaired from another replica, without the scrub', async (t) => {
  const cluster = await damaged([1, 2], { 1: spoil(2, 8) }, LARGE)
  await losesNothing(t, cluster)
  t.equal(cluster.leaderId, 1)
})

t.test('uploads go on after a sector that no replica can read', async (t) => {
  await givesUp(t, await damaged([1, 2], { 1: spoil(5), 2: spoil(5) }, LARGE), WAIT_MS, 17, 19)
})

t.test('a disk that refuses to read a whole segment for some minutes costs no record', async (t) => {
  const cluster = await damaged([1], { 1: (disk) => disk.makeUnreadable(fileAt(3), 0) })
  await cluster.run(WAIT_MS - 20_000)
  cluster.nodes.node(1).disk.file(fileAt(3)).unreadablePositions.length = 0
  await losesNothing(t, cluster)
})

t.test('a transaction is uploaded although the search for its marker meets an unreadable sector', async (t) => {
  const cluster = await TieredCluster.start(HELD, [1], PROPERTIES)
  const { nodes } = cluster
  const { TOPIC: topic } = transactions
  const client = await cluster.client(1)
  await createReplicated(client, topic, [1], { ...EAGER, 'remote.storage.enable': 'true', 'segment.ms': '1000' })
  await transactions.coordinatorOf(nodes, client, 1, 'a')
  const producer = await transactions.init(nodes, client, 'a')
  await transactions.produce(client, 12, producer, 0, 'open')
  const timestamp = nodes.node(1).wallClockMs() + 60_000
  for (let count = 0; count < 6; count++) await client.produce(topic, batchOf(['.'.repeat(LARGE.size)], { timestamp }))
  await nodes.stop(1)
  nodes.node(1).disk.makeUnreadable(fileAt(1).replace(TOPIC, topic), 2.5 * LARGE.size)
  await cluster.restart(1, PROPERTIES)
  const restarted = await cluster.client(1)
  await transactions.coordinatorOf(nodes, restarted, 1, 'a')
  await cluster.run(1000)
  await transactions.end(restarted, 5, producer, true)
  await t.resolves(cluster.until(() => nodes.services(1).replicas.partition(topic, 0)?.log.remote?.endOffset === 3))
})

t.test('a gap left by compaction before the damage does not stop the uploads', async (t) => {
  let nowMs = 0
  const context = {
    host: { clock: { monotonic: () => nowMs } },
    config: { topicConfigs() {}, topicValues: () => ({ 'milena.remote.max.delay.ms': 0 }), get: () => -1 },
    repairs: { copiesOf: () => 'none' },
  }
  const log = { segments: [], damage: [{ damage: { offset: 3, nextOffset: 4 } }] }
  const partition = { log }
  const upload = (onRead = () => {}) =>
    buildAroundDamage(context, partition, { baseOffset: 2, limitOffset: 9 }, async (baseOffset, limitOffset) => {
      onRead()
      if (limitOffset === 4) throw new Error('damaged')
      return limitOffset === 3 ? null : { baseOffset }
    })
  await t.rejects(upload(), /damaged/)
  nowMs = MIN_PATIENCE_MS
  const replaceSegment = () => void Object.assign(log, { segments: [] })
  t.equal(await upload(replaceSegment), null, 'a read that a repair has cut short is not taken for a gap')
  t.strictSame(await upload(), { baseOffset: 4 })
})

t.test('a transaction index that cannot be read is rebuilt, without the scrub', async (t) => {
  const cluster = await TieredCluster.start(HELD, [1], PROPERTIES)
  await cluster.produce(1)
  await cluster.run(2000)
  await cluster.produce(1)
  await cluster.nodes.stop(1)
  const node = cluster.nodes.node(1)
  cluster.nodes.writeFile(1, fileAt(0, 'txnindex'), 'x'.repeat(34))
  node.disk.makeUnreadable(fileAt(0, 'txnindex'), 0)
  await cluster.restart(1, PROPERTIES)
  await cluster.configure(RELEASED)
  await losesNothing(t, cluster)
})
