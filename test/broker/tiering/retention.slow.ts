// When records leave the disk and the bucket, and when they must not.

import t from 'tap'
import { FANOUT } from '../../../storage/remote/manifest.ts'
import { createReplicated, Nodes } from '../../harness/nodes.ts'
import { EAGER, EARLIEST, EARLIEST_LOCAL, TieredCluster, TOPIC } from './harness.ts'

t.test('records stay on disk while the store fails, and an error is logged', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(1)
  cluster.bucket.faults.unanswered = 1
  await cluster.produce(3)
  await cluster.run(40_000)
  t.equal(await cluster.listOffset(EARLIEST_LOCAL), 1)
  t.match(cluster.nodes.log(1), /tiered storage: uploading has failed/)
  cluster.bucket.faults.unanswered = 0
  await cluster.evicted()
  t.strictSame(await cluster.consume(), cluster.written)
})

t.test('retention.ms deletes the oldest segments in the bucket, also within a page', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [1], { 'remote.log.manager.task.interval.ms': '50' })
  await cluster.tier(1, 1, 1)
  await cluster.run(10_000)
  await cluster.tier(...Array(FANOUT).fill(1))
  await cluster.configure({ 'retention.ms': '12000' })
  await cluster.until(() => cluster.keys.length === FANOUT + 1)
  t.equal(await cluster.listOffset(EARLIEST), 3)
  t.strictSame(await cluster.consume(3), cluster.written.slice(3))
  await t.rejects(cluster.consume(2), /OFFSET_OUT_OF_RANGE/)
  await cluster.until(() => cluster.keys.length === 0)
  t.equal(await cluster.listOffset(EARLIEST), cluster.written.length)
})

t.test('KAFKA-17062: failed uploads do not count towards retention.bytes, and are collected', async (t) => {
  const cluster = await TieredCluster.start({ ...EAGER, 'retention.bytes': '3500' })
  await cluster.produce(1, { size: 1000 })
  await cluster.evicted()
  const { put } = cluster.nodes.node(1).host.bucket!
  cluster.nodes.node(1).host.bucket!.put = async (key, parts) => {
    await put(key, key.endsWith('.segment') && cluster.keys.length < 5 ? [parts[0]!] : parts)
  }
  await cluster.produce(1, { size: 1000 })
  await cluster.evicted()
  t.equal(cluster.keys.length, 6, 'four uploads were cut short by the store')
  t.strictSame(await cluster.consume(), cluster.written)
  await cluster.until(() => cluster.keys.length === 2)
  for (let count = 0; count < 4; count++) {
    await cluster.produce(1, { size: 1000 })
    await cluster.evicted()
  }
  await cluster.run(2000)
  t.equal(await cluster.listOffset(EARLIEST), 2, 'three segments would be less than retention.bytes')
})

t.test('records that were never uploaded expire by the retention of both tiers', async (t) => {
  const cluster = await TieredCluster.start({ ...EAGER, 'retention.ms': '30000' })
  cluster.bucket.faults.refused = 1
  await cluster.produce(2)
  await cluster.run(25_000)
  t.strictSame(await cluster.consume(), cluster.written)
  await cluster.evicted()
  t.equal(await cluster.listOffset(EARLIEST), 2)
})

t.test('DeleteRecords moves the start of both tiers, without the store, and durably', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(3, 3)
  cluster.bucket.faults.refused = 1
  await cluster.produce(3)
  t.equal(await cluster.deleteRecords(4), 4)
  t.equal(await cluster.deleteRecords(1), 4)
  cluster.nodes.node(1).crash()
  await cluster.restart(1)
  await cluster.until(() => cluster.partition?.isLeader === true)
  t.equal(await cluster.listOffset(EARLIEST), 4)
  t.equal(await cluster.deleteRecords(7), 7)
  cluster.bucket.faults.refused = 0
  await cluster.evicted()
  t.strictSame(await cluster.consume(7), cluster.written.slice(7))
  await t.rejects(cluster.consume(6), /OFFSET_OUT_OF_RANGE/)
  await cluster.until(() => cluster.keys.length === 1)
})

t.test("a deleted topic's objects go, and those of a new topic with its name stay", async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(2, 2)
  const client = await cluster.client()
  const [lateKey, lateBytes] = [cluster.keys[0]!, cluster.bucket.objects.get(cluster.keys[0]!)!]
  await client.request('DeleteTopics', 5, { topicNames: [TOPIC], timeoutMs: 10_000 })
  const newId = await createReplicated(client, TOPIC, [1], { 'remote.storage.enable': 'true', ...EAGER })
  await cluster.until(() => cluster.partition?.isLeader === true)
  cluster.written.length = 0
  await cluster.produce(1)
  await cluster.evicted()
  await cluster.until(() => cluster.keys.length === 0 && cluster.manifest === undefined)
  cluster.bucket.objects.set(lateKey, lateBytes)
  await cluster.until(() => cluster.keys.length === 0)
  t.equal([...cluster.bucket.objects.keys()].filter((key) => key.includes(newId)).length, 1)
  t.strictSame(await cluster.consume(), ['v0'])
})

t.test('tiering is turned off only with remote.log.delete.on.disable, and can be turned on again', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(2)
  await cluster.configure({ 'local.retention.ms': '-2' })
  await cluster.produce(2)
  await cluster.until(() => cluster.manifest?.endOffset === 4)
  t.match(await cluster.configure({ 'remote.storage.enable': 'false' }), /invalid to disable remote storage/)
  t.equal(await cluster.configure({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }), null)
  await cluster.until(() => cluster.keys.length === 0)
  t.equal(await cluster.listOffset(EARLIEST), 2)
  t.equal(await cluster.configure({ 'remote.storage.enable': 'true', 'local.retention.ms': '1' }), null)
  await cluster.evicted()
  await cluster.run(65_000)
  t.strictSame(await cluster.consume(2), cluster.written.slice(2))
})

t.test('remote.log.copy.disable stops uploads and keeps reads', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(2)
  t.match(await cluster.configure({ 'remote.log.copy.disable': 'true' }), /must be set to the identical value/)
  t.equal(await cluster.configure({ 'remote.log.copy.disable': 'true', 'local.retention.ms': '-2' }), null)
  await cluster.produce(2)
  await cluster.run(5000)
  t.equal(cluster.manifest?.endOffset, 2)
  t.strictSame(await cluster.consume(), cluster.written)
})

t.test('configs that cannot work are refused', async (t) => {
  const cluster = await TieredCluster.start()
  t.match(await cluster.configure({ 'cleanup.policy': 'compact' }), /only supports topics with cleanup.policy=delete/)
  t.match(await cluster.configure({ 'retention.ms': '5', 'local.retention.ms': '6' }), /must not be more than/)
  t.match(await cluster.configure({ 'retention.bytes': '5', 'local.retention.bytes': '-1' }), /must not be -1/)
  await t.rejects(cluster.restart(1, { 'remote.log.storage.system.enable': 'false' }), /events in tiered storage/)
  const nodes = await Nodes.start(1)
  await nodes.start(2, { 'remote.log.storage.system.enable': 'true', 'milena.remote.url': 'https://store/bucket' })
  const creation = createReplicated(await nodes.connect(2), TOPIC, [2], { 'remote.storage.enable': 'true' })
  await t.rejects(creation, /It is off on broker 1/)
})

t.test('a timestamp in the future keeps a record in the bucket, but not on the disk', async (t) => {
  const cluster = await TieredCluster.start({ ...EAGER, 'local.retention.ms': '10000', 'retention.ms': '15000' })
  await cluster.run(20_000)
  await cluster.produce(1, { timestamp: cluster.nodes.node(1).wallClockMs() + 3_000_000 })
  await cluster.run(8000)
  t.equal(await cluster.listOffset(EARLIEST_LOCAL), 0)
  await cluster.run(12_000)
  t.equal(await cluster.listOffset(EARLIEST_LOCAL), 1)
  t.strictSame(await cluster.consume(), cluster.written)
})
