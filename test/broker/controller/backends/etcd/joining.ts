// Which directories may join a cluster on etcd: the import of a single node, mistakes, and an etcd that was restored.
// On the simulated host.
//
//   node --conditions=milena-source test/broker/controller/backends/etcd/joining.ts

import assert from 'node:assert/strict'
import t from 'tap'
import { checkProperties } from '../../../../../broker/config/properties.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { writeFile } from '../../../../../storage/checkpoint.ts'
import * as transactions from '../../../../harness/transactional-client.ts'
import { EtcdCluster, NODES, WITHOUT_ETCD } from './etcd-cluster.ts'

// tap's default of 30 s for a whole file is too short on a busy machine.
t.setTimeout(600_000)

const RESTORE = 'milena.etcd.restore.offset'

async function singleNode(): Promise<EtcdCluster> {
  const cluster = new EtcdCluster()
  await cluster.start(1, WITHOUT_ETCD)
  await cluster.create('t', 1, 1)
  await cluster.write('first')
  return cluster
}

/** The offset that the refusal to start names. */
async function offsetOfCopy(cluster: EtcdCluster, id: number): Promise<number> {
  const refusal = await cluster.start(id).then(() => 'started', String)
  assert.match(refusal, /run milena metadata recover/)
  return Number(/copy of the metadata ends at offset (\d+)/.exec(refusal)?.[1])
}

t.test('a single node grows into a cluster, and its directory no longer starts alone', async (t) => {
  const cluster = await singleNode()
  const { clusterId } = cluster.brokers.get(1)!
  await cluster.stop(1)
  for (const id of NODES) t.equal((await cluster.start(id)).clusterId, clusterId)
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [...NODES] }] }]
  await (await cluster.connect(2)).request('AlterPartitionReassignments', 0, { timeoutMs: 1000, topics })
  await cluster.simulation.run(2000)
  await cluster.stop(1)
  await cluster.write('second', 2)
  t.strictSame(await cluster.read(3), ['first', 'second'])
  const message = /belongs to a cluster whose metadata is kept in etcd: .*milena cluster move-from-etcd/
  await t.rejects(cluster.start(1, WITHOUT_ETCD), { message })
})

t.test('a cluster with one controller moves to etcd, the controller first', async (t) => {
  const cluster = new EtcdCluster()
  await cluster.start(1, { ...WITHOUT_ETCD, listeners: 'PLAINTEXT://node1:9092,CONTROLLER://node1:9093' })
  await cluster.start(2, { ...WITHOUT_ETCD, 'process.roles': 'broker', 'controller.quorum.voters': '1@node1:9093' })
  await cluster.create('t', 1, 2)
  await cluster.write('first')
  await cluster.stopAll()
  await t.rejects(cluster.start(2), /etcd has no cluster .* start that controller's node first/)
  for (const id of [1, 2]) await cluster.start(id)
  await cluster.write('second', 2)
  t.strictSame(await cluster.read(2), ['first', 'second'])
})

t.test('an import survives a power failure before and after each of its writes', async (t) => {
  for (const [step, isLost] of [
    ['snapshot-parts', false],
    ['cluster', true],
    ['cluster', false],
    ['leader', false],
  ] as const) {
    const cluster = await singleNode()
    const { store } = cluster.etcd
    cluster.node(1).crash()
    void cluster.launch(1)
    await cluster.simulation.runUntil(() => store.keys.some((key) => key.startsWith(`/milena/default/${step}`)))
    cluster.node(1).crash()
    if (isLost) store.restore()
    await t.rejects(cluster.start(1, WITHOUT_ETCD), /kept in etcd/)
    await cluster.start(1)
    t.strictSame(await cluster.read(), ['first'], step)
    t.equal(cluster.node(1).host.disk.exists('/data/__cluster_metadata-0'), false)
  }
})

t.test('a single node that cannot be imported stays a single node', async (t) => {
  const cluster = await singleNode()
  const { clusterId } = cluster.brokers.get(1)!
  await cluster.start(2)
  await t.rejects(cluster.start(1), /in etcd has cluster /)
  await cluster.start(3, { 'milena.cluster.name': 'twin', 'milena.cluster.id': clusterId })
  await t.rejects(cluster.start(1, { 'milena.cluster.name': 'twin' }), /has its own metadata log, and etcd has another/)
  await cluster.start(1, WITHOUT_ETCD)
  t.strictSame(await cluster.read(), ['first'])
})

t.test('an import that another node overtakes is refused, even if both have one cluster id', async (t) => {
  for (const crashes of [false, true]) {
    const cluster = await singleNode()
    const { clusterId } = cluster.brokers.get(1)!
    await cluster.stop(1)
    await cluster.start(2, { 'milena.cluster.id': clusterId })
    await cluster.stop(2)
    const { store } = cluster.etcd
    const others = store.backup()
    store.restore()
    const outcome = cluster.launch(1).then(() => 'started', String)
    await cluster.simulation.runUntil(() => store.keys.some((key) => key.includes('snapshot-parts')))
    store.restore(others)
    const message = /has its own metadata log, and etcd has another .*: to import it, /
    if (crashes) {
      cluster.node(1).crash()
      await t.rejects(cluster.start(1), message)
    } else t.match(await cluster.simulation.complete(outcome), message)
    await cluster.start(1, crashes ? { 'milena.cluster.name': 'unused' } : WITHOUT_ETCD)
    t.strictSame(await cluster.read(), ['first'])
  }
})

t.test('an imported node keeps its offsets and open transactions while it is alone', async (t) => {
  const cluster = await singleNode()
  let client = await cluster.connect(1)
  await client.createTopic(transactions.TOPIC)
  await transactions.coordinatorOf(cluster, client, 0, transactions.GROUP)
  await transactions.coordinatorOf(cluster, client, 1, 'any')
  const identity = await transactions.init(cluster, client, 'open')
  t.equal(await transactions.produce(client, 12, identity, 0, 'kept'), ErrorCode.NONE)
  t.equal(await transactions.commitOffset(client, 5, identity, 7n), ErrorCode.NONE)
  await cluster.stop(1)
  await cluster.start(1)
  await cluster.simulation.run(1000)
  client = await cluster.connect(1)
  await transactions.end(client, 5, identity, true)
  await transactions.complete(cluster, client, 'open')
  t.strictSame(transactions.texts(await transactions.committed(client)), ['kept'])
  t.match(await transactions.fetchOffset(client, true), { errorCode: ErrorCode.NONE, committedOffset: 7n })
})

t.test('a second node with one id, and a directory of another node or cluster, are refused', async (t) => {
  const cluster = await EtcdCluster.withTopic({ 'initial.broker.registration.timeout.ms': '3000' })
  const [controllerId, standby] = [cluster.controllerId!, cluster.standbys[0]!]
  for (const id of [controllerId, standby]) {
    const message = new RegExp(`node\\.id ${id} is in use by the broker at node${id}:9092`)
    await t.rejects(cluster.start(10 + id, { 'node.id': String(id) }), { name: 'ConfigError', message })
  }
  await cluster.stop(standby)
  await t.rejects(cluster.start(standby, { 'node.id': '7' }), new RegExp(`node.* ${standby}\\b.*\\b7`))
  const other = { 'milena.cluster.name': 'other' }
  await t.rejects(cluster.start(standby, other), /etcd has no cluster at \/milena\/other\//)
  await cluster.start(4, other)
  await t.rejects(cluster.start(standby, other), /belongs to cluster \S+, but \/milena\/other\/ in etcd has cluster/)
  await t.rejects(cluster.start(5, { 'milena.cluster.id': 'mine' }), /but CLUSTER_ID or milena\.cluster\.id is mine/)
  await cluster.start(standby)
  t.strictSame([cluster.controllerId, (await cluster.describe(standby)).brokers], [controllerId, NODES])
  t.strictSame(await cluster.read(), ['first'])
})

t.test('a node with a wiped disk copies its partitions again, even if it is the first to return', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const wiped = (await cluster.describe()).partition!.leaderId
  for (const id of NODES) cluster.node(id).crash()
  await cluster.start(wiped, { 'log.dirs': '/data/new' })
  t.equal(cluster.controllerId, wiped)
  t.not((await cluster.describe(wiped)).partition!.leaderId, wiped)
  const others = NODES.filter((id) => id !== wiped)
  await cluster.startAll(others)
  await cluster.simulation.run(2000)
  for (const id of others) await cluster.stop(id)
  t.strictSame(await cluster.read(wiped), ['first'])
})

t.test('a restored etcd is not followed, and the copy of a node brings back what it lacks', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const backup = cluster.etcd.store.backup()
  await cluster.stop(3)
  await cluster.create('newer', 1, 2)
  cluster.etcd.store.restore(backup)
  await cluster.write('during')
  await cluster.simulation.run(1000)
  for (const id of [1, 2]) t.equal(cluster.logged(id, /not followed any more.*so etcd was rolled back/), 1)
  for (const id of [1, 2]) cluster.node(id).kill()
  const [highest, lower] = [await offsetOfCopy(cluster, 1), await offsetOfCopy(cluster, 3)]
  t.ok(highest > lower)
  await t.rejects(cluster.start(1, { [RESTORE]: String(lower) }), /was rolled back/)
  await cluster.start(1, { [RESTORE]: String(highest) })
  await cluster.startAll([2, 3])
  t.strictSame(await cluster.read(), ['first', 'during'])
  await cluster.create('newest')
  await cluster.start(1, { [RESTORE]: String(highest) })
  await cluster.simulation.run(1000)
  t.strictSame((await cluster.describe(3)).topics, ['newer', 'newest', 't'], 'the property acts only once')
})

t.test('an etcd that is lost altogether is filled from the copy of a node', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  await cluster.stopAll()
  cluster.etcd.store.restore()
  const offsets = []
  for (const id of NODES) offsets.push(await offsetOfCopy(cluster, id))
  const newest = 1 + offsets.indexOf(Math.max(...offsets))
  await cluster.start(newest, { [RESTORE]: String(Math.max(...offsets)) })
  await cluster.startAll(NODES.filter((id) => id !== newest))
  t.strictSame(await cluster.read(), ['first'])
})

t.test('an empty node creates no second cluster beside the running nodes of an emptied etcd', async (t) => {
  for (const isWaiting of [false, true]) {
    const cluster = await EtcdCluster.withTopic()
    const { clusterId } = cluster.brokers.get(1)!
    const { network } = cluster.simulation
    await cluster.simulation.run(1500)
    const ends = [...NODES, 4].map((id) => network.block(`node${id}`, { host: 'etcd1', port: 2379 }))
    let starting = isWaiting ? cluster.launch(4) : undefined
    await cluster.simulation.run(1000)
    cluster.etcd.store.restore()
    for (const end of ends) end()
    await cluster.simulation.run(1000)
    starting ??= cluster.launch(4)
    await cluster.simulation.run(10_000)
    t.equal(cluster.etcd.store.get('/milena/default/cluster'), undefined)
    for (const id of NODES) cluster.node(id).kill()
    await cluster.start(1, { [RESTORE]: String(await offsetOfCopy(cluster, 1)) })
    t.equal((await cluster.simulation.complete(starting)).clusterId, clusterId)
  }
})

t.test('a restored log that has grown again to the same offset and epoch is refused', async (t) => {
  const cluster = new EtcdCluster()
  const { store } = cluster.etcd
  await cluster.start(1)
  await cluster.start(2)
  const backup = store.backup()
  const grow = async (name: string) => {
    await cluster.start(1)
    await cluster.simulation.run(3000)
    await cluster.create(name, 1, 1)
    return store.get('/milena/default/head')!.split(':').slice(0, 2)
  }
  cluster.node(1).kill()
  cluster.node(2).kill()
  const first = await grow('one')
  await cluster.simulation.run(2000)
  cluster.node(1).kill()
  store.restore(backup)
  const { disk } = cluster.node(1).restart()
  disk.rename('/data/milena-metadata-copy', '/data/aside')
  disk.remove('/data/milena-metadata-position')
  t.strictSame(await grow('two'), first)
  cluster.node(1).kill()
  cluster.node(1).restart().disk.rename('/data/aside', '/data/milena-metadata-copy')
  await t.rejects(
    cluster.start(1),
    /the controller's metadata log lacks committed offset \d+ of epoch 2: .* milena metadata recover/,
  )
})

t.test('a damaged copy is replaced; a damaged log or a newer layout is refused', async (t) => {
  const cluster = new EtcdCluster()
  const { store } = cluster.etcd
  await cluster.start(1)
  await cluster.stop(1)
  writeFile(cluster.node(1).host.disk, '/data/milena-metadata-copy', 'not a copy')
  await cluster.start(1)
  t.equal(cluster.logged(1, /the copy of the metadata is damaged/), 1)
  await cluster.stop(1)
  const backup = store.backup()
  store.set(store.keys.find((key) => key.includes('/log/'))!, 'rot')
  const abort = new AbortController()
  const starting = cluster.launch(1, {}, abort.signal)
  await cluster.simulation.runUntil(() => cluster.logged(1, /log\/0+\/ in etcd is missing or fails its checksum/) > 0)
  abort.abort(new Error('enough'))
  await t.rejects(cluster.simulation.complete(starting), /enough/)
  store.restore(backup)
  store.set('/milena/default/cluster', '{"layout":3}')
  const message = /has layout version 3, and this release knows 2: upgrade this node/
  for (const id of [1, 2]) await t.rejects(cluster.start(id), { name: 'ConfigError', message })
})

t.test('an append and a snapshot that need several parts reach the next controller', async (t) => {
  const cluster = new EtcdCluster({ 'metadata.log.max.record.bytes.between.snapshots': '1000' })
  await cluster.start(1)
  // The writes of the start end first, so that the large append is what triggers the next snapshot.
  await cluster.simulation.run(1000)
  const entries = Array.from({ length: 300 }, (_, index) => ({
    entity: [{ entityType: 'client-id', entityName: String(index).padStart(2000, 'x') }],
    ops: [{ key: 'producer_byte_rate', value: 1000, remove: false }],
  }))
  await (await cluster.connect(1)).request('AlterClientQuotas', 1, { entries, validateOnly: false })
  await cluster.simulation.run(1000)
  const secondParts = cluster.etcd.store.keys.filter((key) => /\/0+1$/.test(key))
  t.strictSame(
    secondParts.map((key) => key.split('/')[3]),
    ['log', 'snapshot-parts'],
  )
  cluster.node(1).crash()
  await cluster.start(2)
  const described = await (await cluster.connect(2)).request('DescribeClientQuotas', 1, {
    components: [],
    strict: false,
  })
  t.equal(described.entries?.length, entries.length)
})

t.test('internal topics wait for three nodes, and need two replicas in sync', async (t) => {
  const cluster = new EtcdCluster({
    'transaction.state.log.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
  })
  await cluster.start(1)
  const client = await cluster.connect(1)
  const keys = ['group', 'transaction', 'group:AAAAAAAAAAAAAAAAAAAAAg:0']
  const findAll = async () => {
    const codes = []
    for (const [keyType, key] of keys.entries()) {
      const { coordinators } = await client.request('FindCoordinator', 6, { keyType, coordinatorKeys: [key] })
      codes.push(coordinators[0]!.errorCode)
    }
    return codes
  }
  t.strictSame(
    await findAll(),
    keys.map(() => ErrorCode.COORDINATOR_NOT_AVAILABLE),
  )
  await cluster.simulation.run(10_000)
  t.equal(cluster.logged(1, /replication\.factor=3 is above the number of brokers \(1\)/), 3)
  await cluster.startAll([2, 3])
  await findAll()
  await cluster.simulation.run(100)
  const resources = ['__consumer_offsets', '__transaction_state', '__share_group_state'].map((resourceName) => ({
    resourceType: 2,
    resourceName,
    configurationKeys: ['min.insync.replicas'],
  }))
  const { results } = await client.request('DescribeConfigs', 4, { resources })
  t.strictSame(
    results.map(({ configs }) => configs[0]?.value),
    ['2', '2', '2'],
  )
})

t.test('properties that are wrong stop the start', async (t) => {
  const endpoints = (value: string) => ({ 'milena.etcd.endpoints': value })
  const valid = endpoints('http://a:2379, http://[::1]:2379/')
  t.strictSame(checkProperties(valid), { errors: [], warnings: [] })
  const mistakes: [Record<string, string>, RegExp][] = [
    [endpoints('a:2379'), /'a:2379' is not http:\/\/HOST:PORT/],
    [endpoints('http://a:99999'), /is not http/],
    [endpoints('http://me:secret@a:2379'), /^milena\.etcd\.endpoints takes no login: set \S+ and \S+$/],
    [endpoints('https://a:2379,http://b:2379'), /http:\/\/b:2379 is not https/],
    [{ ...valid, 'milena.cluster.name': 'a/b' }, /Must be 1 to 100/],
    [{ ...valid, 'milena.etcd.user': 'me' }, /must be set together/],
  ]
  for (const [properties, message] of mistakes) t.match(checkProperties(properties).errors.join('\n'), message)
})
