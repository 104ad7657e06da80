// A restore on etcd loses a node or its disk. It ends without an operator, and with all that it has acknowledged.

import t from 'tap'
import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import { callBackups, restoreTopic } from '../../../client/admin/backups.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { offsetRanges } from '../../../client/admin/offsets.ts'
import { listProblems } from '../../../client/admin/problems.ts'
import { createTopic, deleteTopic } from '../../../client/admin/topics.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { readRecords } from '../../../client/records/reader.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { batchOf } from '../../harness/broker.ts'
import { seed } from '../../host/implementations.ts'
import { ETCD_PROPERTIES } from '../../sim/cluster/etcd-faults.ts'
import { FaultyCluster } from '../../sim/faulty-cluster.ts'
import { EXPLAINED, NO_KEYS } from '../../sim/tiered/setting.ts'
import './restore-steps.ts'

const TOPIC = 'safe'
const SINGLE = 'single'
const GROUP = { id: 'readers', type: 'classic' } as const
const SAVED_OFFSET = 7n
const INDEXES = [0, 1, 2]
const VALUES = Array.from({ length: 100 }, (_, at) => `v${at}`)
const DELAY_MS = 20_000
const PROPERTIES = {
  'remote.log.storage.system.enable': 'true',
  'milena.remote.url': 'https://store/bucket',
  'milena.backup.enable': 'true',
  'milena.encryption.key': Buffer.alloc(32, 1).toString('base64'),
  'milena.journal.size': '4194304',
  'milena.auto.balance.delay.ms': String(DELAY_MS),
  'min.insync.replicas': '2',
  'milena.backup.interval.ms': '2000',
  // Each fetch copies one batch, so the catalog has its replicas long before the topic.
  'replica.fetch.max.bytes': '1',
}

function withClient<T>(cluster: FaultyCluster, use: (client: KafkaClient) => Promise<T>): Promise<T> {
  const client = new WireClient(cluster.clientHost, { bootstrap: cluster.bootstrap })
  return cluster.runUntilSettled(use(client).finally(() => client.close()))
}

const ask = (cluster: FaultyCluster, kind: string) => withClient(cluster, (client) => callBackups(client, kind))

const commit = (client: KafkaClient, offset: bigint) =>
  setGroupOffsets(client, GROUP, [{ topic: TOPIC, partition: 0, offset }])

const lost = new FaultyCluster({ ...PROPERTIES, ...ETCD_PROPERTIES }, seed, { etcdMembers: 1 })
await lost.startAll([1, 2, 3])
await withClient(lost, async (client) => {
  await createTopic(client, { name: TOPIC, partitions: INDEXES.length, replicationFactor: 3 })
  for (const value of VALUES) {
    const records = INDEXES.map((partition) => ({ partition, key: null, value: Buffer.from(value) }))
    await produceRecords(client, TOPIC, records)
  }
  await createTopic(client, { name: SINGLE, partitions: 1, replicationFactor: 1 })
  await produceRecords(client, SINGLE, [{ partition: 0, key: null, value: Buffer.from('only') }])
  await commit(client, SAVED_OFFSET)
})
await ask(lost, 'take')

const restoring = (nodeCount: number) => ({
  'milena.remote.restore': 'true',
  'milena.remote.restore.nodes': String(nodeCount),
})

function beginRestore(nodeCount: number, etcdMembers = 1, properties = {}): FaultyCluster {
  const all = { ...PROPERTIES, ...(etcdMembers > 0 && ETCD_PROPERTIES), ...properties }
  const cluster = new FaultyCluster(all, seed, { etcdMembers })
  const { simulation } = cluster
  simulation.nowMs = lost.simulation.nowMs + 3_600_000
  simulation.network.latencyMs = [20, 20]
  for (const [key, bytes] of lost.simulation.bucket.objects) simulation.bucket.objects.set(key, bytes)
  for (const id of [1, 2, 3])
    cluster.expectErrors(id, new RegExp(`${EXPLAINED.source}|${NO_KEYS.source}|the restore begins again`))
  cluster.beginStart(1, restoring(nodeCount))
  return cluster
}

async function restoreOnFirstNode(nodeCount: number): Promise<FaultyCluster> {
  const cluster = beginRestore(nodeCount)
  await cluster.startAll([1])
  return cluster
}

async function write(cluster: FaultyCluster): Promise<number> {
  return (await (await cluster.connect(1)).produce(TOPIC, batchOf(['new']))).errorCode
}

/** Until node 1 has the only copy of a downloaded partition, and no longer the only copy of the catalog. */
async function untilCopying(cluster: FaultyCluster): Promise<void> {
  for (let left = 600; left > 0; left--) {
    await cluster.simulation.run(100)
    const partitions = await cluster.partitions()
    const isCopied = ({ topic, replicas, isr }) => topic === TOPIC && replicas.length > 1 && String(isr) === '1'
    if (partitions.find(({ topic }) => topic === CATALOG_TOPIC)!.isr.length === 3 && partitions.some(isCopied)) return
  }
  throw new Error('the catalog is not replicated before the topic')
}

async function untilRestored(cluster: FaultyCluster): Promise<void> {
  let topics = []
  for (let left = 30; left > 0; left--) {
    await cluster.simulation.run(5000)
    topics = (await ask(cluster, 'progress')).topics
    if (topics.length === 0) return
  }
  throw new Error(`the restore does not end: ${JSON.stringify(topics)}`)
}

function valuesOf(cluster: FaultyCluster, partition: number, topic = TOPIC): Promise<string[]> {
  const records = (client: KafkaClient) => readRecords(client, topic, { partitions: [partition] })
  return withClient(cluster, (client) => Array.fromAsync(records(client), ({ value }) => String(Buffer.from(value!))))
}

const LOSSES: Record<string, (cluster: FaultyCluster) => unknown> = {
  'dies for good': (cluster) => cluster.takeDown(1, 'crash'),
  'that receives a copy dies for good': (cluster) => cluster.takeDown(2, 'crash'),
  'loses its disk': (cluster) => {
    cluster.wipe(1)
    return cluster.startAll()
  },
  restarts: (cluster) => {
    cluster.takeDown(1, 'crash')
    return cluster.startAll()
  },
}

for (const nodeCount of [1, 3]) {
  for (const [name, lose] of Object.entries(LOSSES)) {
    t.test(`a restore by ${nodeCount} of 3 nodes ends by itself if a node ${name} during the copying`, async (t) => {
      const cluster = await restoreOnFirstNode(nodeCount)
      await cluster.startAll([2, 3])
      await untilCopying(cluster)
      await lose(cluster)
      await untilRestored(cluster)
      for (const index of INDEXES) t.strictSame(await valuesOf(cluster, index), VALUES)
      await ask(cluster, 'confirm')
    })
  }
}

/** Resolves to whether node 1 acknowledges the commit. */
function tryCommit(cluster: FaultyCluster, offset: bigint): Promise<boolean> {
  const isRefusal = (error: unknown) => (error instanceof ClientError ? false : Promise.reject(error))
  return withClient(cluster, (client) => commit(client, offset).then(() => true, isRefusal))
}

const untilLogged = (cluster: FaultyCluster, message: string) =>
  cluster.runUntil(() => cluster.countLogged(message) > 0)

/** Each runs a restore up to a moment at which only node 1 has the internal topics. */
const MOMENTS: Record<string, (cluster: FaultyCluster, nodeCount: number) => Promise<unknown>> = {
  'before it has written anything': (cluster) =>
    untilLogged(cluster, 'this node is the controller').then(() => cluster.simulation.run(400)),
  'as it takes the bucket over': (cluster) => cluster.runUntil(() => cluster.simulation.bucket.counts.put > 0),
  'before it has written the offsets': (cluster) =>
    cluster.runUntil(() => cluster.countLogged('this node is the controller') > 1),
  'while it serves alone': (cluster) => cluster.startAll([1]),
  async 'as the others begin to copy'(cluster, nodeCount) {
    await cluster.startAll([1])
    for (const id of [2, 3]) cluster.beginStart(id, restoring(nodeCount))
    await untilLogged(cluster, 'automatic move started')
  },
}

for (const [at, [moment, reach]] of Object.entries(MOMENTS).entries()) {
  for (const isGone of [true, false]) {
    const nodeCount = (at + Number(isGone) + seed) % 2 === 0 ? 1 : 3
    const loss = isGone ? 'dies for good' : 'loses its disk'
    t.test(`a restore by ${nodeCount} of 3 nodes ends by itself if the first ${loss} ${moment}`, async (t) => {
      const cluster = beginRestore(nodeCount)
      await reach(cluster, nodeCount)
      cluster.wipe(1)
      const ids = isGone ? [2, 3] : [1, 2, 3]
      for (const id of ids) cluster.beginStart(id, restoring(nodeCount))
      await cluster.runUntil(() => ids.every((id) => cluster.stateOf(id) === 'running'), 120_000)
      await untilRestored(cluster)
      for (const index of INDEXES) t.strictSame(await valuesOf(cluster, index), VALUES)
      t.strictSame(await valuesOf(cluster, 0, SINGLE), ['only'])
      t.match(await withClient(cluster, (client) => groupOffsets(client, GROUP)), [{ offset: SAVED_OFFSET }])
      t.ok(await tryCommit(cluster, 8n))
      t.strictSame((await ask(cluster, 'take')).lacking, [])
      await ask(cluster, 'confirm')
    })
  }
}

for (const [moment, reach] of Object.entries(MOMENTS).slice(0, 3)) {
  t.test(`the start of the first node ends if its disk fails ${moment}, and the others restore`, async (t) => {
    const cluster = beginRestore(3)
    await reach(cluster, 3)
    cluster.expectErrors(1, /./)
    cluster.node(1).disk.fault = (operation) => (operation === 'write' ? 'failed' : null)
    await cluster.runUntil(() => cluster.stateOf(1) === 'down', 120_000)
    for (const id of [2, 3]) cluster.beginStart(id, restoring(3))
    await cluster.runUntil(() => [2, 3].every((id) => cluster.stateOf(id) === 'running'), 120_000)
    await untilRestored(cluster)
    for (const index of INDEXES) t.strictSame(await valuesOf(cluster, index), VALUES)
  })
}

t.test(
  'the first node acknowledges no write to an internal topic alone, nor to one with a single replica',
  async (t) => {
    const cluster = await restoreOnFirstNode(1)
    const client = await cluster.connect(1)
    t.equal((await client.produce(SINGLE, batchOf(['new']))).errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
    await client.produce(SINGLE, batchOf(['unsafe']), { acks: 1 })
    t.strictSame(await valuesOf(cluster, 0, SINGLE), ['only'])
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset: 8n, committedMetadata: '' }] }]
    const request = { groupId: GROUP.id, generationIdOrMemberEpoch: -1, memberId: '', topics }
    const response = await client.request('OffsetCommit', 8, request)
    t.equal(response.topics[0].partitions[0].errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
    await cluster.startAll([2])
    t.strictSame(await valuesOf(cluster, 0, SINGLE), ['only', 'unsafe'])
    t.ok(await tryCommit(cluster, 8n))
  },
)

t.test(
  'a first node that was only paused stops when it finds its restore taken over, and can join again',
  async (t) => {
    const cluster = await restoreOnFirstNode(1)
    await withClient(cluster, (client) => deleteTopic(client, SINGLE))
    cluster.refusals = new Map()
    for (const id of [2, 3]) cluster.beginStart(id)
    await cluster.simulation.run(3000)
    cluster.node(1).pause()
    await cluster.runUntil(() => [2, 3].every((id) => cluster.stateOf(id) === 'running'), 120_000)
    cluster.node(1).resume()
    await cluster.runUntil(() => cluster.stateOf(1) === 'down')
    t.match(cluster.refusals.get(1), /the restore begins again.*start this node again/)
    await cluster.startAll()
    await untilRestored(cluster)
    t.strictSame(await valuesOf(cluster, 0), VALUES)
    t.notOk(
      (await cluster.partitions()).some(({ topic }) => topic === SINGLE),
      'a deleted topic stays deleted',
    )
  },
)

t.test('without etcd, the first node repeats the restore if only its metadata is left', async (t) => {
  const cluster = beginRestore(3, 0, { 'metadata.log.dir': '/metadata' })
  await MOMENTS['as the others begin to copy']!(cluster, 3)
  cluster.wipe(1)
  await cluster.startAll()
  await untilRestored(cluster)
  t.strictSame(await valuesOf(cluster, 0), VALUES)
  t.match(await withClient(cluster, (client) => groupOffsets(client, GROUP)), [{ offset: SAVED_OFFSET }])
})

for (const nodeCount of [1, 3]) {
  t.test(`a healthy restore by ${nodeCount} of 3 nodes lists only that it is not confirmed`, async (t) => {
    const cluster = await restoreOnFirstNode(nodeCount)
    const { faults } = cluster.simulation.bucket
    const problemsOf = () => withClient(cluster, (client) => listProblems(client, [1, 2, 3]))
    faults.latencyMs = [1000, 1000]
    await cluster.startAll([2, 3])
    const names = new Set<string>()
    do {
      await cluster.simulation.run(1000)
      for (const { name } of (await problemsOf()).kinds) names.add(name)
    } while ((await ask(cluster, 'progress')).topics.length > 0 && names.size < 2)
    t.strictSame([...names], ['restore_unconfirmed'])
    await ask(cluster, 'confirm')
    await cluster.simulation.run(2000)
    t.strictSame((await problemsOf()).kinds, [])
  })
}

t.test('the first node acknowledges nothing alone, until no other has joined for a while', async (t) => {
  const cluster = await restoreOnFirstNode(1)
  t.strictSame(await valuesOf(cluster, 0), VALUES, 'it serves the restored records meanwhile')
  t.equal(await write(cluster), ErrorCode.NOT_ENOUGH_REPLICAS)
  const { topics } = await ask(cluster, 'progress')
  t.match(topics.find(({ name }) => name === TOPIC).problem, /needs replicas on 2 nodes, but only 1/)
  await cluster.simulation.run(DELAY_MS + 1000)
  t.equal(await write(cluster), ErrorCode.NONE)
})

t.test('a node whose settings ask for one replica waits for no other', async (t) => {
  const cluster = beginRestore(1, 1, replicationDefaults(1))
  await cluster.startAll([1])
  t.equal(await write(cluster), ErrorCode.NONE)
})

t.test('the confirmation ends the wait for a second node', async (t) => {
  const cluster = await restoreOnFirstNode(1)
  await ask(cluster, 'confirm')
  await cluster.simulation.run(1000)
  t.equal(await write(cluster), ErrorCode.NONE)
})

t.test('a restore goes on with the third node if the second dies for good as it begins to copy', async (t) => {
  const cluster = beginRestore(1)
  await MOMENTS['as the others begin to copy']!(cluster, 1)
  cluster.takeDown(2, 'crash')
  await untilRestored(cluster)
  t.strictSame(await valuesOf(cluster, 0), VALUES)
  t.ok(await tryCommit(cluster, 8n))
})

t.test('the wait for a second node also ends if that node has joined, and has died before it had a copy', async (t) => {
  const cluster = await restoreOnFirstNode(1)
  cluster.beginStart(2)
  await untilLogged(cluster, 'automatic move started')
  cluster.takeDown(2, 'crash')
  await cluster.simulation.run(2 * DELAY_MS)
  t.equal((await (await cluster.connect(1)).produce(SINGLE, batchOf(['new']))).errorCode, ErrorCode.NONE)
})

t.test('a skipped topic whose only copy is lost is empty again, and goes on at its old end', async (t) => {
  const cluster = beginRestore(1, 1, { 'milena.remote.restore.skip': TOPIC })
  await cluster.startAll([1])
  await cluster.startAll([2, 3])
  cluster.takeDown(1, 'crash')
  await untilRestored(cluster)
  const partitions = INDEXES.map((partition) => ({ topic: TOPIC, partition }))
  const ranges = await withClient(cluster, (client) => offsetRanges(client, partitions))
  const end = BigInt(VALUES.length)
  for (const range of ranges) t.match(range, { start: end, end })
  await ask(cluster, 'confirm')
})

t.test('a topic that is restored alone takes writes after a while if the only other node has died', async (t) => {
  const cluster = new FaultyCluster({ ...PROPERTIES, 'min.insync.replicas': '1' }, seed)
  await cluster.startAll([1, 2])
  await withClient(cluster, (client) => createTopic(client, { name: SINGLE, partitions: 1, replicationFactor: 2 }))
  await ask(cluster, 'take')
  cluster.takeDown(2, 'crash')
  await cluster.simulation.run(DELAY_MS)
  const request = { topic: SINGLE, name: TOPIC, point: null, acceptsGaps: false, validateOnly: false }
  await withClient(cluster, (client) => restoreTopic(client, request))
  await cluster.simulation.run(2 * DELAY_MS)
  t.equal(await write(cluster), ErrorCode.NONE)
})
