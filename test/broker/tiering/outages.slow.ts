// Tiered partitions while the store or the catalog is away, and afterwards.

import t from 'tap'
import { Catalog } from '../../../broker/coordinator/catalog/catalog.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { EAGER, TieredCluster, TOPIC } from './harness.ts'

const MIB = 1024 * 1024

/** Resolves to the size of what was acknowledged before the first refusal. */
async function fill(cluster: TieredCluster, maxCount: number): Promise<number> {
  const client = await cluster.client()
  const timestamp = cluster.nodes.node(1).wallClockMs()
  let count = 0
  for (; count < maxCount; count++) {
    const { errorCode } = await client.produce(TOPIC, batchOf(['x'.repeat(MIB / 2)], { timestamp }), { acks: 1 })
    if (errorCode !== ErrorCode.NONE) break
    await cluster.run(200)
  }
  return (count * MIB) / 2
}

for (const replicas of [[1], [1, 2, 3]]) {
  t.test(`${replicas.length} disks that an outage of the store has filled are freed when it returns`, async (t) => {
    const properties = { 'offsets.topic.replication.factor': String(replicas.length) }
    const cluster = await TieredCluster.start({ ...EAGER, 'segment.bytes': String(MIB) }, replicas, properties)
    const disks = replicas.map((id) => cluster.nodes.node(id).disk)
    for (const id of replicas) {
      await cluster.nodes.stop(id)
      cluster.nodes.node(id).disk.options.capacity = 20 * MIB
      await cluster.restart(id, properties)
    }
    await cluster.until(() => cluster.partition?.leader?.isr.members.length === replicas.length)
    await cluster.tier(2)
    cluster.bucket.faults.refused = 1
    await fill(cluster, 40)
    for (const disk of disks) disk.options.capacity = disk.usedSize
    await cluster.run(20_000)
    const { highWatermark } = cluster.partition!
    t.ok(highWatermark > 10)
    cluster.bucket.faults.refused = 0
    await cluster.until(() => (cluster.partition?.log.logStartOffset ?? 0) >= highWatermark - 1)
    await cluster.run(20_000)
    t.equal(await fill(cluster, 1), MIB / 2)
    t.equal((await (await cluster.client()).fetch(TOPIC, 2)).read[0]?.offset, 2)
  })
}

t.test('a follower that transactions have filled is freed, although the end of the log is not committed', async (t) => {
  const properties = { 'transaction.partition.verification.enable': 'false', 'replica.lag.time.max.ms': '4000' }
  const configs = { ...EAGER, 'segment.bytes': String(MIB), 'min.insync.replicas': '2' }
  const cluster = await TieredCluster.start(configs, [1, 2], properties)
  await cluster.nodes.stop(2)
  cluster.nodes.node(2).disk.options.capacity = 10 * MIB
  await cluster.restart(2, properties)
  await cluster.until(() => cluster.partition?.leader?.isr.members.length === 2)
  await cluster.tier(2)
  cluster.bucket.faults.refused = 1
  const client = await cluster.client()
  const producer = { producerId: 7n, producerEpoch: 0 }
  const records = batchOf(['x'], { ...producer, transactional: true, baseSequence: 0 })
  const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
  await client.request('Produce', 9, { transactionalId: 'a', acks: -1, timeoutMs: 10_000, topicData })
  const topics = [{ name: TOPIC, partitionIndexes: [0] }]
  await client.request('WriteTxnMarkers', 1, {
    markers: [{ ...producer, transactionResult: true, topics, coordinatorEpoch: 0 }],
  })
  await fill(cluster, 22)
  const { highWatermark, logEndOffset } = cluster.partition!.log
  t.ok(highWatermark < logEndOffset)
  for (const id of [2, 1]) await cluster.nodes.stop(id)
  for (const id of [1, 2]) await cluster.restart(id, properties)
  cluster.bucket.faults.refused = 0
  await t.resolves(cluster.until(() => cluster.partition?.highWatermark === logEndOffset, 60_000))
})

t.test('a storage limit that deletes refuses producers while the records cannot be uploaded', async (t) => {
  const limit = { 'milena.limit.storage.bytes': String(4 * MIB), 'milena.limit.storage.policy': 'delete' }
  const configs = { ...EAGER, 'segment.bytes': String(MIB), 'local.retention.ms': '-2' }
  const cluster = await TieredCluster.start(configs, [1], limit)
  cluster.bucket.faults.refused = 1
  t.ok((await fill(cluster, 20)) <= 5 * MIB)
  cluster.bucket.faults.refused = 0
  await cluster.run(40_000)
  t.equal(await fill(cluster, 1), MIB / 2)
  t.equal((await (await cluster.client()).fetch(TOPIC, 0)).read[0]?.offset, 0)
})

t.test('restarted partitions share their reads of the catalog, and lead although it takes no writes', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [1, 2, 3])
  const assignments = Array.from({ length: 60 }, (_, partitionIndex) => ({ partitionIndex, brokerIds: [1] }))
  const configs = [{ name: 'remote.storage.enable', value: 'true' }]
  const topics = [{ name: 'wide', numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await (await cluster.client(1)).request('CreateTopics', 7, { topics, timeoutMs: 10_000 })
  // Node 1 leads the catalog from here on. A take-over during the stops would leave an uncommitted write in it.
  for (const id of [3, 2]) await cluster.nodes.stop(id)
  for (const id of [2, 3]) await cluster.restart(id)
  await cluster.run(5000)
  for (const id of [3, 2, 1]) await cluster.nodes.stop(id)
  const syncs = t.capture(Catalog.prototype, 'sync', Catalog.prototype.sync)
  await cluster.restart(1)
  const { replicas } = cluster.nodes.services(1)
  const isLed = () => assignments.every(({ partitionIndex }) => replicas.partition('wide', partitionIndex)?.isLeader)
  await t.resolves(cluster.until(isLed, 10_000))
  t.ok(syncs().length < 30)
})

t.test('the marker is renewed while the collector goes through many partitions of a slow store', async (t) => {
  const cluster = await TieredCluster.start()
  cluster.bucket.faults.latencyMs = [100, 100]
  await (await cluster.client()).createTopic('wide', 60, { 'remote.storage.enable': 'true' })
  const newest = () => [...cluster.bucket.objects.keys()].findLast((key) => key.startsWith('v1/owner/'))
  for (let count = 0; count < 4; count++) {
    const before = newest()
    await cluster.run(4000)
    t.not(newest(), before, 'a restore would take a cluster that is silent for so long for dead')
  }
})
