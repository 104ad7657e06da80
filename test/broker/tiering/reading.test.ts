// What clients see of a topic whose older records are only in the bucket.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { FANOUT } from '../../../storage/remote/manifest.ts'
import { batchOf } from '../../harness/broker.ts'
import { createReplicated, setConfig } from '../../harness/nodes.ts'
import * as transactions from '../../harness/transactional-client.ts'
import { joined, prepareGroup } from '../delivery/share/harness.ts'
import {
  EAGER,
  EARLIEST,
  EARLIEST_LOCAL,
  EARLIEST_PENDING,
  LATEST_TIERED,
  MAX_TIMESTAMP,
  TieredCluster,
  TOPIC,
} from './harness.ts'

const NOW = 1_767_225_600_000

t.test('a consumer reads both tiers, and ListOffsets shows where each begins', async (t) => {
  const cluster = await TieredCluster.start()
  t.equal(await cluster.listOffset(LATEST_TIERED), -1)
  await cluster.tier(3, 1, 4)
  await cluster.configure({ 'milena.remote.max.delay.ms': '600000', 'local.retention.ms': '600000' })
  await cluster.produce(2)
  t.strictSame(await cluster.consume(), cluster.written)
  t.strictSame(await cluster.consume(5), cluster.written.slice(5))
  const offsets = []
  for (const spec of [EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING]) {
    offsets.push(await cluster.listOffset(spec))
  }
  t.strictSame(offsets, [0, 8, 7, 8])
  t.equal((await (await cluster.client()).fetch(TOPIC, 9)).logStartOffset, 0n)
})

t.test('closed segments are uploaded, and the active one only after the delay', async (t) => {
  const cluster = await TieredCluster.start({ 'segment.bytes': '1048576', 'milena.remote.max.delay.ms': '20000' })
  for (let count = 0; count < 5; count++) await cluster.produce(4, { size: 100_000 })
  await cluster.run(5000)
  t.equal(cluster.manifest?.endOffset, 16)
  await cluster.run(20_000)
  t.equal(cluster.manifest?.endOffset, 20)
  t.equal(await cluster.listOffset(EARLIEST_LOCAL), 0, 'local retention has not been reached')
})

t.test('KAFKA-20977: an uploaded segment of one record does not count as pending', async (t) => {
  const cluster = await TieredCluster.start({ 'segment.bytes': '1048576' })
  const status = () => [...cluster.nodes.services(1).replicas.tiers.partitions()][0]
  cluster.bucket.faults.refused = 1
  for (let count = 0; count < 2; count++) await cluster.produce(1, { size: 600_000 })
  await cluster.run(3000)
  t.match(status(), { pendingCount: 1, remoteSize: 0, problem: /503/ })
  cluster.bucket.faults.refused = 0
  await cluster.until(() => cluster.manifest?.endOffset === 1)
  t.match(status(), { pendingCount: 0, pendingSize: 0 })
})

t.test('KAFKA-15388: a read goes on across the gaps of a topic that was compacted before', async (t) => {
  const cluster = await TieredCluster.start()
  const client = await cluster.client()
  const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
  await client.createTopic('keyed', 1, compacted)
  for (const key of 'abbbbcc') {
    const records = [{ key: Buffer.from(key), value: Buffer.from(key), headers: [] }]
    await client.produce('keyed', batchOf([], { records, timestamp: cluster.nodes.node(1).wallClockMs() }))
    await cluster.run(10)
  }
  const { log } = cluster.nodes.services(1).replicas.partition('keyed', 0)!
  await cluster.until(() => log.segments.length < 5)
  const tiered = { 'cleanup.policy': 'delete', 'remote.storage.enable': 'true', ...EAGER }
  for (const [name, value] of Object.entries(tiered)) await setConfig(client, 'keyed', name, value)
  await cluster.until(() => log.logStartOffset === 7)
  const offsetsFrom = async (offset: number) => (await client.fetch('keyed', offset)).read.map((one) => one.offset)
  t.equal((await offsetsFrom(0))[0], 0)
  t.equal((await offsetsFrom(1))[0], 4)
})

t.test('KAFKA-14915, KAFKA-19462: one fetch serves all its cold partitions, within its size limit', async (t) => {
  const cluster = await TieredCluster.start()
  const client = await cluster.client()
  await client.createTopic('wide', 4, { 'remote.storage.enable': 'true', ...EAGER })
  await cluster.run(500)
  for (let index = 0; index < 4; index++) await client.produce('wide', batchOf(['x'.repeat(1000)]), { index })
  const logs = [0, 1, 2, 3].map((index) => cluster.nodes.services(1).replicas.partition('wide', index)!.log)
  await cluster.until(() => logs.every(({ logStartOffset }) => logStartOffset === 1))
  const served = async (maxBytes: number) => {
    const partitions = logs.map((_, partition) => ({ partition, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }))
    const limits = { maxWaitMs: 500, minBytes: 1, maxBytes, isolationLevel: 0, sessionEpoch: -1, rackId: '' }
    const request = { ...limits, topics: [{ topic: 'wide', partitions }], forgottenTopicsData: [] }
    const { responses } = await client.request('Fetch', 11, request)
    return responses[0]!.partitions.filter(({ records }) => records!.length > 0).length
  }
  await served(1 << 20)
  await cluster.run(100)
  t.strictSame([await served(1 << 20), await served(2500), await served(1)], [4, 2, 1])
})

t.test('a cold read behind a page takes three requests, also after a restart', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [1], { 'remote.log.manager.task.interval.ms': '20' })
  await cluster.tier(...Array(FANOUT + 2).fill(2))
  t.strictSame(
    cluster.manifest?.extents.map(({ level }) => level),
    [1, 0, 0],
  )
  await cluster.restart(1)
  await cluster.until(() => cluster.partition?.isLeader === true)
  const before = cluster.bucket.counts.get
  const { read } = await (await cluster.client()).fetch(TOPIC, 11, { maxWaitMs: 0 })
  t.equal(read.at(-1)?.offset, 11)
  t.ok(cluster.bucket.counts.get - before <= 3 + 1, 'and the first request of the read-ahead')
  t.strictSame(await cluster.consume(), cluster.written)
})

t.test('searches by time cover both tiers, and skip deleted records', async (t) => {
  const cluster = await TieredCluster.start()
  for (const age of [9000, 1000, 5000]) {
    await cluster.produce(2, { timestamp: NOW - age })
    await cluster.evicted()
  }
  await cluster.configure({ 'local.retention.ms': '600000' })
  await cluster.produce(2, { timestamp: NOW - 3000 })
  t.equal(await cluster.listOffset(0), 0)
  t.equal(await cluster.listOffset(NOW - 5000), 2)
  t.equal(await cluster.listOffset(NOW), -1)
  t.equal(await cluster.listOffset(MAX_TIMESTAMP), 2)
  await cluster.deleteRecords(3)
  t.equal(await cluster.listOffset(0), 3)
  t.equal(await cluster.listOffset(MAX_TIMESTAMP), 3)
  await cluster.deleteRecords(4)
  t.equal(await cluster.listOffset(NOW - 4000), 6)
  t.equal(await cluster.listOffset(MAX_TIMESTAMP), 6)
})

t.test('read_committed learns of an abort whose marker is in a later segment', async (t) => {
  const cluster = await TieredCluster.start()
  const world = { simulation: cluster.nodes.simulation }
  const client = await cluster.client()
  const configs = { 'remote.storage.enable': 'true', 'segment.bytes': '1048576', ...EAGER }
  await createReplicated(client, transactions.TOPIC, [1], configs)
  await transactions.coordinatorOf(world, client, 1, 'a')
  const identity = await transactions.init(world, client, 'a')
  t.equal(await transactions.produce(client, 12, identity, 0, 'aborted'), ErrorCode.NONE)
  for (let count = 0; count < 20; count++) await client.produce(transactions.TOPIC, batchOf(['x'.repeat(1_000_000)]))
  await cluster.run(3000)
  const { log } = cluster.nodes.services(1).replicas.partition(transactions.TOPIC, 0)!
  t.equal(log.remote?.endOffset, 0, 'an open transaction is not uploaded')
  await transactions.end(client, 5, identity, false)
  await cluster.until(() => log.logStartOffset === 22)
  const { abortedTransactions, read } = await client.fetch(transactions.TOPIC, 0, { isolationLevel: 1 })
  t.equal(read[0]?.offset, 0)
  t.strictSame(abortedTransactions, [{ producerId: identity.producerId, firstOffset: 0n }])
})

t.test('a share group receives from the bucket', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(2, 3)
  const world = { simulation: cluster.nodes.simulation }
  const client = await cluster.client()
  await prepareGroup(world, client, 'g')
  const member = await joined(world, client, 'g', 'm', [TOPIC])
  const received = []
  for (let attempt = 0; attempt < 20 && received.length < 5; attempt++) {
    await world.simulation.complete(member.heartbeat())
    received.push(...(await world.simulation.complete(member.fetch())).records.map(({ value }) => value))
  }
  t.strictSame(received, cluster.written)
})

t.test('an encrypted topic is read from the bucket, which has no clear text', async (t) => {
  const cluster = await TieredCluster.start({ ...EAGER, 'milena.encryption.enable': 'true' })
  await cluster.produce(3, { size: 40 })
  await cluster.evicted()
  t.strictSame(await cluster.consume(), cluster.written)
  t.equal(await cluster.listOffset(0), 0)
  t.notOk([...cluster.bucket.objects.values()].some((bytes) => Buffer.from(bytes).includes('v1......')))
})

t.test('a store that does not respond delays neither producers nor the other partitions of a fetch', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(3)
  const client = await cluster.client()
  await client.createTopic('plain')
  await client.produce('plain', batchOf(['fresh']))
  cluster.bucket.faults.late = 1
  const { simulation } = cluster.nodes
  const startMs = simulation.nowMs
  await cluster.produce(1)
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }]
  const topics = [TOPIC, 'plain'].map((topic) => ({ topic, partitions }))
  const limits = { maxWaitMs: 500, minBytes: 1, maxBytes: 1 << 20, isolationLevel: 0, sessionEpoch: -1 }
  const { responses } = await client.request('Fetch', 11, { ...limits, topics, forgottenTopicsData: [], rackId: '' })
  t.strictSame(
    responses.map(({ partitions: [one] }) => [one!.errorCode, one!.records!.length > 0]),
    [
      [ErrorCode.NONE, false],
      [ErrorCode.NONE, true],
    ],
  )
  t.ok(simulation.nowMs - startMs < 100)
  const waited = await client.fetch(TOPIC, 0, { maxWaitMs: 20_000 })
  t.equal(waited.errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  cluster.bucket.faults.late = 0
  await cluster.run(2000)
  t.strictSame(await cluster.consume(), cluster.written)
})

const DAMAGES = {
  missing: () => undefined,
  'cut short': (bytes: Uint8Array) => bytes.slice(0, -1),
  'changed in its head': (bytes: Uint8Array) => bytes.with(30, bytes[30]! ^ 1),
  'changed in its batches': (bytes: Uint8Array) => bytes.with(-70, bytes.at(-70)! ^ 1),
}
for (const [name, damage] of Object.entries(DAMAGES)) {
  t.test(`an object that is ${name} gives an error, and no gap`, async (t) => {
    const cluster = await TieredCluster.start()
    await cluster.tier(2, 2, 2)
    const key = cluster.keys[1]!
    const damaged = damage(cluster.bucket.objects.get(key)!)
    if (damaged === undefined) cluster.bucket.objects.delete(key)
    else cluster.bucket.objects.set(key, damaged)
    await t.rejects(cluster.consume(), /fetch of 2: CORRUPT_MESSAGE/)
    t.strictSame(await cluster.consume(4), cluster.written.slice(4))
    t.match(cluster.nodes.log(1), /tiered storage: reading has failed/)
  })
}
