// The uploads of a tiered partition whose disks are damaged.

import t from 'tap'
import { IncompleteReplicas } from '../../../broker/replication/log-dirs/incomplete-replicas.ts'
import { buildAroundDamage, MIN_PATIENCE_MS } from '../../../broker/tiering/damage.ts'
import { electPreferredLeaders, preferLeader } from '../../../client/admin/reassignments.ts'
import { describeTopic } from '../../../client/admin/topics.ts'
import { batchOf } from '../../harness/broker.ts'
import { LATE_SCRUB, withConstants } from '../../harness/constants.ts'
import { asOperator, dropDamage, fileAt, HELD, PROPERTIES, problemOf, RELEASED, WAIT_MS } from './damage-settings.ts'
import { TieredCluster, TOPIC } from './harness.ts'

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

/** The uploads wait at `offset` for WAIT_MS, and then go on. The offsets up to `nextOffset` give an error. */
async function givesUp(t, cluster: TieredCluster, offset: number, nextOffset: number) {
  await cluster.run(WAIT_MS - 10_000)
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

/** Once the disk is empty, the bucket serves every record but those at the offsets `lost`. */
async function losesOnly(t, cluster: TieredCluster, lost: number[]) {
  await cluster.evicted()
  const missing: number[] = []
  for (const offset of cluster.written.keys()) {
    const { errorCode, read } = await (await cluster.client()).fetch(TOPIC, offset)
    if (errorCode !== 0) t.fail(`a fetch of ${offset} fails`)
    if (!read.some((record) => record.offset === offset)) missing.push(offset)
  }
  t.strictSame(missing, lost)
}

/** As `milena cluster elect --leader`. */
async function elect(cluster: TieredCluster, id: number) {
  await asOperator(cluster, async (client) => {
    const { partitions } = await describeTopic(client, TOPIC)
    await preferLeader(client, partitions, id)
    await electPreferredLeaders(client, partitions)
  })
  await cluster.run(20_000)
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
    using _ = withConstants(LATE_SCRUB)
    await givesUp(t, await damaged([...replicas], { 1: damage, 2: damage }), offset, nextOffset)
  })
}

t.test('damaged records are not given up while a replica that may have them is away', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await damaged([1, 2], { 1: flip }, { away: [2] })
  await cluster.run(WAIT_MS + 30_000)
  t.equal(cluster.manifest?.endOffset, 4)
  await cluster.restart(2, PROPERTIES)
  await losesNothing(t, cluster)
})

t.test('an operator ends the wait for a replica that stays away', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await damaged([1, 2], { 1: flip }, { away: [2] })
  await cluster.until(() => /may have them.* milena topics drop-damage events --partition 0$/.test(problemOf(cluster)))
  await t.rejects(elect(cluster, 2), /broker 2 is not an in-sync replica of events-0/)
  t.strictSame(await dropDamage(cluster), [[4, 5]])
  await losesOnly(t, cluster, [4])
})

for (const [name, damage, lost] of [
  ['an earlier batch', (disk) => disk.flipBit(fileAt(3), 500, 0), [4]],
  ['the whole segment', unlink, [4, 5]],
] as const) {
  t.test(`drop-damage hides no uploaded record when the damage spreads to ${name}`, async (t) => {
    using _ = withConstants(LATE_SCRUB)
    const cluster = await damaged([1], { 1: flip })
    await cluster.configure({ 'local.retention.ms': '-1' })
    await cluster.until(() => cluster.manifest?.endOffset === 4)
    await cluster.nodes.stop(1)
    damage(cluster.nodes.node(1).disk)
    await cluster.restart(1, PROPERTIES)
    await cluster.run(60_000)
    t.strictSame(await dropDamage(cluster), [[4, 4 + lost.length]])
    t.equal((await (await cluster.client()).fetch(TOPIC, 3)).read[0]?.offset, 3)
    await cluster.configure(RELEASED)
    await losesOnly(t, cluster, [...lost])
  })
}

t.test('uploads do not wait for a broker that is unregistered', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await damaged([1, 2], { 1: flip }, { away: [2] })
  await (await cluster.client(1)).request('UnregisterBroker', 0, { brokerId: 2 })
  await cluster.run(WAIT_MS + 30_000)
  t.equal(cluster.manifest?.endOffset, 9)
})

for (const position of [500, 1500]) {
  t.test(`uploads wait if another replica has all but the batch at position ${position}`, async (t) => {
    using _ = withConstants(LATE_SCRUB)
    const cluster = await damaged([1, 2], { 1: unlink, 2: (disk) => disk.flipBit(fileAt(3), position, 0) })
    await cluster.run(WAIT_MS + 30_000)
    await t.rejects(dropDamage(cluster), /broker 2 can still read .* elect --leader/)
    await elect(cluster, 2)
    await dropDamage(cluster)
    await losesOnly(t, cluster, [position === 500 ? 3 : 4])
  })
}

const withoutRoom = (disk) => {
  unlink(disk)
  disk.fault = (_operation, path: string) => (path.endsWith('.cleaned') ? 'full' : null)
}

t.test('a leader whose disk has no room for the repair hands over to the sound replica', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  await losesNothing(t, await damaged([1, 2], { 1: withoutRoom }))
})

const LARGE = { perSegment: 12, size: 100_000 }
const spoil =
  (...batches: number[]) =>
  (disk) => {
    for (const batch of batches) disk.makeUnreadable(fileAt(12), batch * LARGE.size + 50_000)
  }

t.test('an unreadable sector costs only the records near it, without the scrub', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  await givesUp(t, await damaged([1], { 1: spoil(5) }, LARGE), 17, 19)
})

t.test('two unreadable sectors are repaired from another replica, without the scrub', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await damaged([1, 2], { 1: spoil(2, 8) }, LARGE)
  await losesNothing(t, cluster)
  t.equal(cluster.leaderId, 1)
})

t.test('an operator drops a sector that no replica can read', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await damaged([1, 2], { 1: spoil(5), 2: spoil(5) }, LARGE)
  await cluster.run(60_000)
  await cluster.nodes.stop(2)
  await dropDamage(cluster)
  await losesOnly(t, cluster, [17, 18])
})

t.test('a disk that refuses to read a whole segment for some minutes costs no record', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await damaged([1], { 1: (disk) => disk.makeUnreadable(fileAt(3), 0) })
  await cluster.run(WAIT_MS - 20_000)
  cluster.nodes.node(1).disk.file(fileAt(3)).unreadablePositions.length = 0
  await losesNothing(t, cluster)
})

t.test('a gap left by compaction before the damage does not stop the uploads', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  let nowMs = 0
  const context = {
    host: { clock: { monotonic: () => nowMs } },
    config: { get: () => 0 },
    repairs: { copiesOf: () => 'none', transactionsOpenAt: () => [] },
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
  using _ = withConstants(LATE_SCRUB)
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

t.test('a leader that can neither repair nor hand over keeps the records, and names the way out', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await damaged([1, 2], { 1: withoutRoom }, { away: [2] })
  // As under Kafka's controllers.
  t.capture(IncompleteReplicas.prototype, 'withdraw')
  await cluster.restart(2, PROPERTIES)
  await cluster.run(WAIT_MS + 30_000)
  t.equal(cluster.manifest?.endOffset, 3)
  t.match(problemOf(cluster), /offsets 3 to 5 .* another replica has them.* milena cluster elect .* --leader/)
  await elect(cluster, 2)
  await losesNothing(t, cluster)
})

t.test('an unreadable end of an uploaded segment does not keep it on disk, without the scrub', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await TieredCluster.start({ ...HELD, ...RELEASED, 'local.retention.ms': '-1' }, [1], PROPERTIES)
  for (let count = 1; count <= 6; count++) {
    await cluster.produce(1, { size: 1000 })
    if (count % 3 === 0) await cluster.run(2000)
  }
  await cluster.until(() => cluster.manifest?.endOffset === 6)
  await cluster.nodes.stop(1)
  cluster.nodes.node(1).disk.makeUnreadable(fileAt(0), 3000)
  await cluster.restart(1, PROPERTIES)
  await cluster.configure(RELEASED)
  await losesNothing(t, cluster)
})

t.test('damage in records that are not committed raises the alarm, whose advice frees the uploads', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await TieredCluster.start({ ...RELEASED, 'min.insync.replicas': '2' }, [1, 2], PROPERTIES)
  await cluster.tier(1)
  await cluster.nodes.stop(2)
  for (let count = 0; count < 3; count++) {
    await (await cluster.client()).produce(TOPIC, batchOf(['.'.repeat(1000)]), { acks: 1 })
    await cluster.run(2000)
  }
  await cluster.nodes.stop(1)
  cluster.nodes.node(1).disk.flipBit(fileAt(1), 1500, 0)
  for (const id of [1, 2]) await cluster.restart(id, PROPERTIES)
  await cluster.until(() => /followers cannot fetch past damage/.test(problemOf(cluster)), 2 * WAIT_MS)
  t.equal(cluster.manifest?.endOffset, cluster.partition!.highWatermark, 'only committed records are uploaded')
  await dropDamage(cluster)
  await cluster.until(() => cluster.manifest?.endOffset === 4 && problemOf(cluster) === '', 2 * WAIT_MS)
  await cluster.until(() => cluster.partition?.leader?.isr.members.length === 2)
})
