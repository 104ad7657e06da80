// `milena metadata recover`, and the starts that restore the metadata by themselves, on the simulated host.

import t from 'tap'
import { type RecoveryOptions, recoverMetadata } from '../../../../broker/assembly/recover-metadata.ts'
import { METADATA_POSITION } from '../../../../broker/controller/backends/metadata-copy.ts'
import { readFile, writeFile } from '../../../../storage/checkpoint.ts'
import { batchOf } from '../../../harness/broker.ts'
import { createReplicated } from '../../../harness/nodes.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { EtcdCluster, NODES } from './etcd/etcd-cluster.ts'

t.setTimeout(600_000)

const COPY = '/data/milena-metadata-copy'
const LOG = '/data/__cluster_metadata-0'
const NO_JOURNAL = { 'milena.journal.size': '0' }
const EMPTY = { 'log.dirs': '/empty' }

/** Runs the command on a node, which it kills first. */
async function recover(cluster: EtcdCluster, id: number, options: RecoveryOptions = {}, properties = {}) {
  const etcd = cluster.etcd && { 'milena.etcd.endpoints': cluster.etcd.endpoints }
  const all = { 'node.id': String(id), 'log.dirs': '/data', ...etcd, ...properties }
  return (await cluster.simulation.complete(recoverMetadata(cluster.node(id).restart(), all, options)))[0]!
}

const relations = ({ sources }) => Object.fromEntries(sources.map(({ name, relation }) => [name, relation]))
const names = (cluster: EtcdCluster, id: number, path = '/data') =>
  cluster
    .node(id)
    .host.disk.list(path)
    .map(({ name }) => name)

async function killAll(cluster: EtcdCluster): Promise<void> {
  await cluster.simulation.run(1500)
  for (const id of cluster.brokers.keys()) cluster.node(id).kill()
}

async function newProducerId(cluster: EtcdCluster): Promise<bigint> {
  const request = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1n, producerEpoch: -1 }
  return (await (await cluster.connect(1)).request('InitProducerId', 4, request)).producerId
}

async function withReplicas(replicas: number[], configs = {}): Promise<EtcdCluster> {
  const cluster = new EtcdCluster()
  await cluster.startAll()
  await createReplicated(await cluster.connect(1), 't', replicas, configs)
  await cluster.write('first')
  return cluster
}

/** All nodes are down, and etcd lacks the topic `newer`. */
async function withOldEtcd(properties = {}): Promise<EtcdCluster> {
  const cluster = await EtcdCluster.withTopic({ ...NO_JOURNAL, ...properties })
  const backup = cluster.etcd.store.backup()
  await cluster.create('newer')
  await killAll(cluster)
  cluster.etcd.store.restore(backup)
  return cluster
}

t.test('the longer log of an empty node is refused, also behind snapshots, and loses in a recovery', async (t) => {
  const cluster = await withOldEtcd({ 'metadata.log.max.record.bytes.between.snapshots': '1' })
  await cluster.start(1, EMPTY)
  await cluster.simulation.run(10_000)
  for (let count = 0; count < 40; count++) await cluster.create(`forked${count}`, 1, 1)
  t.ok(JSON.parse(cluster.etcd.store.get('/milena/default/snapshot')!).logStartOffset > 40)
  await t.rejects(recover(cluster, 2), /no copy was found of node 3: .* --without 3/)
  for (const id of [2, 3]) await t.rejects(cluster.start(id), /run milena metadata recover/)
  await killAll(cluster)
  const head = cluster.etcd.store.get('/milena/default/head')
  const planned = await recover(cluster, 2, { isDryRun: true })
  t.strictSame(relations(planned), { log: 'forked', 2: 'taken', 3: 'included' })
  t.match(planned.sources[0]!.differences.join(), /has the topic forked0,.*lacks the topic newer/)
  t.equal(cluster.etcd.store.get('/milena/default/head'), head)
  const { keptIn } = await recover(cluster, 2)
  const repeated = await recover(cluster, 2, { copyPaths: [keptIn!] })
  t.strictSame([repeated.isNeeded, relations(repeated)[keptIn!]], [false, 'given up'])
  await cluster.start(1, EMPTY)
  await cluster.startAll([2, 3])
  t.strictSame(await cluster.read(), ['first'])
  t.strictSame((await cluster.describe()).topics, ['newer', 't'])
  t.notMatch(cluster.etcd.store.keys.join(), /copies|copy-parts/)
})

t.test('an empty node on an old or an empty etcd is not ready once a sound node has objected', async (t) => {
  for (const isEmptied of [false, true]) {
    const cluster = await withOldEtcd({ 'milena.http.listeners': 'http://0.0.0.0:9644' })
    const readyz = async () => {
      await cluster.simulation.run(15_000)
      const { body } = await cluster.simulation.complete(cluster.node(1).http.request(9644, 'GET', '/readyz'))
      return Buffer.concat(body).toString()
    }
    if (isEmptied) cluster.etcd.store.restore()
    await cluster.start(1, EMPTY)
    t.notMatch(await readyz(), /lost metadata/)
    await t.rejects(cluster.start(2), /run milena metadata recover/)
    t.match(await readyz(), /broker 2 says that etcd has lost metadata/)
  }
})

t.test('a node that starts alone applies its retention only when a second node has joined', async (t) => {
  const cluster = await withReplicas([1], { 'retention.ms': '1000' })
  await killAll(cluster)
  await cluster.start(1, { 'log.retention.check.interval.ms': '1000' })
  await cluster.simulation.run(60_000)
  t.strictSame(await cluster.read(), ['first'])
  await cluster.start(2)
  await cluster.simulation.run(10_000)
  t.equal((await (await cluster.connect(1)).fetch('t', 1)).logStartOffset, 1n)
})

t.test('a node that starts alone deletes at its storage limit only when a second node has joined', async (t) => {
  const cluster = await withReplicas([1])
  const startOffset = async () => (await (await cluster.connect(1)).fetch('t', 2)).logStartOffset
  await cluster.write('x'.repeat(100_000))
  await killAll(cluster)
  await cluster.start(1, { 'milena.limit.storage.bytes': '65536', 'milena.limit.storage.policy': 'delete' })
  await cluster.simulation.run(30_000)
  t.equal(await startOffset(), 0n)
  await cluster.start(2)
  await cluster.simulation.run(10_000)
  t.equal(await startOffset(), 2n)
})

t.test('the restore property takes the original history, even on the node with the highest offset', async (t) => {
  const cluster = await withOldEtcd()
  await cluster.start(1, EMPTY)
  await killAll(cluster)
  cluster.etcd.store.restore()
  for (const id of [2, 3]) await t.rejects(cluster.start(id), /etcd has no cluster/)
  const [, offset] = /ends at offset (\d+)/.exec(await cluster.start(1, EMPTY).then(String, String))!
  await cluster.start(1, { ...EMPTY, 'milena.etcd.restore.offset': offset })
  t.strictSame((await cluster.describe()).topics, ['newer', 't'])
})

t.test('running nodes offer their copies, and the command works on an empty node', async (t) => {
  const cluster = await EtcdCluster.withTopic(NO_JOURNAL)
  cluster.etcd.store.restore()
  await cluster.simulation.run(3000)
  t.match(await recover(cluster, 4), { isNeeded: true, missingIds: { length: 0 }, keptIn: null })
  await cluster.write('during')
  await cluster.startAll()
  t.strictSame(await cluster.read(), ['first', 'during'])
  for (const id of NODES) t.equal(cluster.logged(id, /unclean leader election/), 0)
})

t.test('a recovered partition waits for its third replica, because the minimum may be out of date', async (t) => {
  const cluster = await withOldEtcd()
  await recover(cluster, 1, { withoutIds: [2, 3] })
  await cluster.startAll([1, 2])
  await cluster.simulation.run(330_000)
  t.equal((await cluster.describe()).partition!.leaderId, -1)
  await cluster.start(3)
  await cluster.write('second')
  t.strictSame(await cluster.read(), ['first', 'second'])
})

t.test('a newer copy is given up only if the operator says so, and is kept', async (t) => {
  for (const isWaived of [true, false]) {
    const cluster = await EtcdCluster.withTopic(NO_JOURNAL)
    await cluster.stop(1)
    await cluster.create('newer', 2, 2)
    await killAll(cluster)
    cluster.etcd.store.restore()
    if (isWaived) await recover(cluster, 1, { withoutIds: [2, 3] })
    else {
      const [, offset] = /ends at offset (\d+)/.exec(await cluster.start(1).then(String, String))!
      await cluster.start(1, { 'milena.etcd.restore.offset': offset })
      for (const id of [2, 3]) await t.rejects(cluster.start(id), /run milena metadata recover/)
      await recover(cluster, 1)
    }
    await cluster.startAll()
    t.strictSame(await cluster.read(), ['first'])
    t.strictSame((await cluster.describe()).topics, isWaived ? ['t'] : ['newer', 't'])
    t.equal(names(cluster, 2).join().includes('milena-metadata-replaced-'), isWaived)
  }
})

t.test('without copies, old metadata elects no stale replica and repeats no producer id, however often', async (t) => {
  const cluster = await EtcdCluster.withTopic(NO_JOURNAL)
  const backup = cluster.etcd.store.backup()
  const staleId = (await cluster.describe()).partition!.leaderId
  const others = NODES.filter((id) => id !== staleId)
  const written = ['first']
  for (const value of ['second', 'third']) {
    await cluster.start(1)
    const usedId = await newProducerId(cluster)
    await cluster.stop(staleId)
    await cluster.write(value, others[0])
    written.push(value)
    await killAll(cluster)
    cluster.etcd.store.restore(backup)
    for (const id of NODES) cluster.node(id).restart().disk.remove(COPY)
    await cluster.start(staleId)
    await cluster.simulation.run(30_000)
    t.equal((await cluster.describe(staleId)).partition!.leaderId, -1)
    await cluster.startAll(others)
    t.strictSame(await cluster.read(), written)
    t.ok((await newProducerId(cluster)) > usedId + 1_000_000n)
  }
})

for (const fork of ['on the snapshot', 'unknown to the command', 'on its own restore']) {
  t.test(`a stale node that has served a fork sets its replica aside: ${fork}`, async (t) => {
    const cluster = await withReplicas([1, 2, 3], { 'unclean.leader.election.enable': 'true' })
    await killAll(cluster)
    const backup = cluster.etcd.store.backup()
    await cluster.startAll([2, 3])
    await cluster.simulation.run(10_000)
    await cluster.write('true', 2)
    await killAll(cluster)
    cluster.etcd.store.restore(backup)
    if (fork === 'on its own restore') await recover(cluster, 1, { from: 'log' })
    await cluster.start(1)
    const client = await cluster.connect(1)
    await client.request('ElectLeaders', 2, { electionType: 1, topicPartitions: null, timeoutMs: 5000 })
    await cluster.simulation.run(10_000)
    t.equal((await client.produce('t', batchOf(['forked', 'too']), { acks: 1 })).errorCode, 0)
    await killAll(cluster)
    const withoutIds = fork === 'unknown to the command' ? [1] : []
    if (withoutIds.length > 0) cluster.etcd.store.restore()
    for (const id of [2, 3]) await t.rejects(cluster.start(id), /run milena metadata recover/)
    await recover(cluster, 2, { withoutIds })
    await cluster.start(1)
    await cluster.startAll()
    await cluster.simulation.run(10_000)
    for (const id of [2, 3]) await cluster.stop(id)
    t.strictSame(await cluster.read(1), ['first', 'true'])
    t.match(names(cluster, 1).join(), /t-0\.\w+-stray/)
  })
}

for (const isRestored of [false, true]) {
  const fork = isRestored ? 'also if it was restored later' : 'also if the sound replica was out of sync'
  t.test(`the logs of a fork on most nodes lose the election: ${fork}`, async (t) => {
    const cluster = await withReplicas([1, 2, 3], { 'unclean.leader.election.enable': 'true' })
    await killAll(cluster)
    const backup = cluster.etcd.store.backup()
    const disks = [1, 2].map((id) => {
      const disk = new StoppedDisk(cluster.node(id))
      return new Map(disk.files('/data').map((path) => [path, disk.read(path)]))
    })
    await cluster.startAll()
    await cluster.simulation.run(10_000)
    await cluster.write('true')
    if (!isRestored) await cluster.stop(3)
    await killAll(cluster)
    cluster.etcd.store.restore(backup)
    for (const [index, files] of disks.entries()) new StoppedDisk(cluster.node(index + 1)).restore(files)
    for (let count = 0; count < 3; count++) {
      await cluster.startAll([1, 2])
      await cluster.simulation.run(10_000)
      const leader = await cluster.connect((await cluster.describe()).partition!.leaderId)
      t.equal((await leader.produce('t', batchOf(['forked']))).errorCode, 0)
      await killAll(cluster)
    }
    if (isRestored) await recover(cluster, 1, { from: 'log' })
    await recover(cluster, 3, { from: '3' })
    await cluster.startAll()
    await cluster.simulation.run(10_000)
    t.strictSame(await cluster.read(), ['first', 'true'])
  })
}

/** All nodes are down. Node 1 has taken records on an old etcd, and lacks the record `true`. */
async function withFork(t): Promise<EtcdCluster> {
  const cluster = await withReplicas([1, 2, 3], { 'unclean.leader.election.enable': 'true' })
  await killAll(cluster)
  const backup = cluster.etcd.store.backup()
  await cluster.startAll([2, 3])
  await cluster.simulation.run(10_000)
  await cluster.write('true', 2)
  await killAll(cluster)
  cluster.etcd.store.restore(backup)
  await cluster.start(1)
  await cluster.simulation.run(10_000)
  t.equal((await (await cluster.connect(1)).produce('t', batchOf(['forked', 'too']), { acks: 1 })).errorCode, 0)
  await killAll(cluster)
  await cluster.simulation.run(10_000)
  return cluster
}

t.test('the log of a fork loses the election although its metadata is all that is left', async (t) => {
  const cluster = await withFork(t)
  for (const id of [2, 3]) cluster.node(id).restart().disk.remove(COPY)
  await t.rejects(recover(cluster, 3), /no copy was found/)
  t.strictSame((await recover(cluster, 2, { withoutIds: [1] })).forkedIds, [1])
  await cluster.startAll()
  await cluster.simulation.run(10_000)
  t.strictSame(await cluster.read(), ['first', 'true'])
})

t.test('the log of a fork loses the election although its node has not recorded any metadata', async (t) => {
  const cluster = await withFork(t)
  const { disk } = cluster.node(1).restart()
  for (const path of [COPY, `/data/${METADATA_POSITION}`]) disk.remove(path)
  t.strictSame((await recover(cluster, 2, { from: '2', withoutIds: [1, 3] })).forkedIds, [1])
  await cluster.startAll()
  await cluster.simulation.run(10_000)
  t.equal(cluster.logged(1, /replicas that have served other metadata/), 1)
  t.strictSame(await cluster.read(), ['first', 'true'])
})

/** Node 1 has stopped before the snapshot to which etcd returns. */
async function withStaleNode(minIsr = '2'): Promise<EtcdCluster> {
  const cluster = await withReplicas([1, 3], { 'min.insync.replicas': minIsr })
  await cluster.stop(1)
  await cluster.simulation.run(3000)
  const backup = cluster.etcd.store.backup()
  await cluster.create('newer', 2, 2)
  await killAll(cluster)
  cluster.etcd.store.restore(backup)
  await cluster.simulation.run(10_000)
  return cluster
}

t.test('a replica that has run on a fork is elected if it is the last one', async (t) => {
  const cluster = await withStaleNode()
  await cluster.start(1)
  await killAll(cluster)
  t.strictSame((await recover(cluster, 2, { withoutIds: [3] })).forkedIds, [1])
  await cluster.startAll([1, 2])
  await cluster.start(3, EMPTY)
  t.strictSame(await cluster.read(), ['first'])
})

t.test('a recovered partition waits for the absent disk of its only in-sync replica', async (t) => {
  const cluster = await withStaleNode('1')
  await recover(cluster, 2, { withoutIds: [1, 3] })
  await cluster.startAll([1, 2])
  await cluster.start(3, EMPTY)
  await cluster.simulation.run(10_000)
  t.equal((await cluster.describe()).partition!.leaderId, -1)
  await cluster.start(3)
  t.strictSame(await cluster.read(), ['first'])
})

t.test('a stale node waits for the recovery once another node has refused the log', async (t) => {
  const cluster = await withStaleNode()
  const head = cluster.etcd.store.get('/milena/default/head')
  await t.rejects(cluster.start(2), /etcd was rolled back/)
  const starting = cluster.launch(1)
  await cluster.simulation.run(10_000)
  t.equal(cluster.etcd.store.get('/milena/default/head'), head)
  await t.rejects(recover(cluster, 3, {}, { 'milena.cluster.name': 'typo' }), /and not from .milena.typo/)
  t.notMatch(cluster.etcd.store.keys.join(), /typo/)
  await recover(cluster, 3)
  await cluster.simulation.complete(starting)
  t.strictSame((await cluster.describe()).topics, ['newer', 't'])
})

t.test('an uncommitted record of a higher leader epoch does not replace a committed one', async (t) => {
  const cluster = await withReplicas([1, 2, 3], { 'min.insync.replicas': '2' })
  for (const id of [3, 2, 1]) await cluster.stop(id)
  for (const [index, value] of ['committed', 'uncommitted'].entries()) {
    await cluster.start(index + 1)
    await cluster.simulation.run(5000)
    t.equal((await (await cluster.connect(index + 1)).produce('t', batchOf([value]), { acks: 1 })).errorCode, 0)
    await cluster.stop(index + 1)
  }
  await cluster.startAll([1, 3])
  await cluster.simulation.run(3000)
  t.strictSame(await cluster.read(), ['first', 'committed'])
  await killAll(cluster)
  cluster.etcd.store.restore()
  await recover(cluster, 1, { withoutIds: [2, 3] })
  await cluster.startAll()
  await cluster.simulation.run(3000)
  t.strictSame(await cluster.read(), ['first', 'committed'])
})

t.test('a partition that has moved since old metadata does not begin again on its former broker', async (t) => {
  const cluster = await withReplicas([1])
  const backup = cluster.etcd.store.backup()
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [2] }] }]
  await (await cluster.connect(1)).request('AlterPartitionReassignments', 0, { timeoutMs: 1000, topics })
  await cluster.simulation.run(3000)
  await killAll(cluster)
  cluster.etcd.store.restore(backup)
  for (const id of NODES) cluster.node(id).restart().disk.remove(COPY)
  for (let count = 0; count < 2; count++) await cluster.startAll()
  await cluster.simulation.run(10_000)
  t.equal((await cluster.describe()).partition!.leaderId, -1)
  t.match(names(cluster, 2).join(), /t-0\.\w+-stray/)
})

t.test('one returning node does not outvote new disks that have served new topics', async (t) => {
  const cluster = await withOldEtcd()
  for (const id of [1, 2]) await cluster.start(id, EMPTY)
  await cluster.create('served', 1, 2)
  await cluster.simulation.run(3000)
  await t.rejects(recover(cluster, 3), /different histories.*--from log or --from 3/)
  await recover(cluster, 3, { from: 'log' })
  await cluster.start(3)
  t.strictSame((await cluster.describe(3)).topics, ['served', 't'])
  // In the history that was taken, the lost disks were the last ones in sync.
  await (await cluster.connect(3)).request('ElectLeaders', 2, {
    electionType: 1,
    topicPartitions: null,
    timeoutMs: 5000,
  })
  t.strictSame(await cluster.read(3), ['first'])
})

t.test('a cluster that an empty node has created is replaced only by its id, and not while it runs', async (t) => {
  const cluster = await withOldEtcd()
  cluster.etcd.store.restore()
  const { clusterId } = await cluster.start(4)
  await t.rejects(cluster.start(1), /in etcd has cluster/)
  t.notMatch(cluster.etcd.store.keys.join(), /copies/)
  const options = { replacedClusterId: clusterId }
  await t.rejects(recover(cluster, 1, options), /stop that node/)
  await cluster.stop(4)
  await t.rejects(recover(cluster, 1), /add --replace/)
  for (const id of [1, 2]) await t.rejects(recover(cluster, id, options), /no copy was found/)
  t.ok((await recover(cluster, 3, options)).keptIn)
  await cluster.startAll()
  t.strictSame(await cluster.read(), ['first'])
})

t.test('a damaged log in etcd is kept and replaced', async (t) => {
  for (const part of ['/log/', '/head']) {
    const cluster = await withOldEtcd()
    cluster.etcd.store.set(cluster.etcd.store.keys.find((key) => key.includes(part))!, 'rot')
    t.match(await recover(cluster, 1, { withoutIds: [2, 3] }), { fault: /is damaged/, keptIn: /\.jsonl$/ })
    await cluster.startAll()
    t.strictSame(await cluster.read(), ['first'])
  }
})

t.test("a wiped controller is recovered from its brokers' copies", async (t) => {
  const cluster = await EtcdCluster.withTopic(NO_JOURNAL, 0)
  await cluster.stop(2)
  await cluster.create('newer', 1, 2)
  await killAll(cluster)
  const { disk } = cluster.node(1).restart()
  for (const id of [2, 3]) writeFile(disk, `/copy${id}`, cluster.node(id).disk.bytes(COPY))
  await t.rejects(recover(cluster, 2), /belongs to a broker/)
  await t.rejects(recover(cluster, 1, {}, EMPTY), /no copy of the metadata was found/)
  await t.rejects(recover(cluster, 1, { copyPaths: ['/data/meta.properties'] }, EMPTY), /is neither an intact copy/)
  await t.rejects(recover(cluster, 1, { copyPaths: ['/copy2'] }, EMPTY), /no copy was found of node 3/)
  const copyPaths = ['/copy2', '/copy3']
  await recover(cluster, 1, { copyPaths, isDryRun: true }, EMPTY)
  t.notOk(cluster.node(1).host.disk.exists('/empty'))
  t.strictSame(relations(await recover(cluster, 1, { copyPaths }, EMPTY)), { '/copy2': 'included', '/copy3': 'taken' })
  await cluster.start(1, EMPTY)
  await cluster.startAll([2, 3])
  t.strictSame(await cluster.read(), ['first'])
  t.strictSame((await cluster.describe()).topics, ['newer', 't'])
})

async function stoppedSingleNode() {
  const cluster = new EtcdCluster(NO_JOURNAL, 0)
  const segment = `${LOG}/${'0'.repeat(20)}.log`
  await cluster.start(1)
  const old = cluster.node(1).disk.bytes(segment).slice()
  await cluster.create('t', 1, 1)
  await cluster.write('first')
  await cluster.stop(1)
  return { cluster, segment, old }
}

t.test('a single node whose log was rolled back restores it from its own copy', async (t) => {
  const { cluster, segment, old } = await stoppedSingleNode()
  writeFile(cluster.node(1).restart().disk, segment, old)
  for (let count = 0; count < 2; count++) await cluster.start(1)
  t.strictSame(await cluster.read(), ['first'])
  t.equal(cluster.logged(1, /the metadata is restored/), 1)
})

t.test('the recovery of a damaged log survives a power failure at each step, and keeps that log', async (t) => {
  let isInterrupted = true
  for (let step = 0; step < 200 && isInterrupted; step++) {
    const { cluster, segment } = await stoppedSingleNode()
    const node = cluster.node(1)
    node.disk.flipBit(segment, 300, 1)
    const damaged = Buffer.from(node.disk.bytes(segment))
    let left = step
    const review = async () => {
      node.disk.fault = () => (left-- > 0 ? null : 'failed')
    }
    await recover(cluster, 1, { review }).catch((error) => t.equal(error.name, 'ConfigError'))
    isInterrupted = left < 0
    node.disk.fault = null
    node.crash()
    await recover(cluster, 1)
    await cluster.start(1)
    t.strictSame(await cluster.read(), ['first'])
    const aside = names(cluster, 1, LOG).find((name) => name.startsWith('replaced-'))
    t.ok(damaged.equals(readFile(node.host.disk, segment.replace(LOG, `${LOG}/${aside}`))!))
  }
  t.notOk(isInterrupted)
})
