// How a broker-only node joins and leaves a cluster, and what keeps it out.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { METADATA_TOPIC_ID } from '../../../../protocol/internal-topics.ts'
import { batchOf } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { createTopicsRequest, topicOf } from '../harness.ts'

async function liveBrokers(cluster: SimulatedCluster): Promise<string[]> {
  const { brokers } = await (await cluster.connect(1)).request('Metadata', 12, { topics: [] })
  return brokers.map(({ nodeId, host }) => `${nodeId}@${host}`).sort()
}

t.test('a broker waits for an absent controller, takes its cluster id, and keeps no metadata log', async (t) => {
  const cluster = new SimulatedCluster()
  const starting = cluster.launch(2, { 'controller.quorum.bootstrap.servers': 'node2:9999,node1:9093' })
  await cluster.simulation.run(10_000)
  t.equal(cluster.logLines(2).filter((line) => line.includes('waiting for a controller')).length, 1)
  const { clusterId } = await cluster.start(1)
  t.equal((await cluster.simulation.complete(starting)).clusterId, clusterId)
  t.equal(cluster.node(2).host.disk.exists('/data/__cluster_metadata-0'), false)
})

t.test('a signal ends the wait', async (t) => {
  const cluster = new SimulatedCluster()
  const abort = new AbortController()
  const starting = cluster.launch(2, {}, abort.signal)
  await cluster.simulation.run(1_000)
  abort.abort(new Error('enough'))
  await t.rejects(cluster.simulation.complete(starting), /enough/)
  t.equal(cluster.node(2).host.disk.exists('/data/meta.properties'), false)
})

t.test('a controller is found by controller.quorum.voters', async (t) => {
  const cluster = await SimulatedCluster.start(1)
  await cluster.start(2, {
    'controller.quorum.bootstrap.servers': undefined,
    'controller.quorum.voters': '1@node1:9093',
  })
  await cluster.simulation.run(100)
  t.strictSame(await liveBrokers(cluster), ['1@node1', '2@node2'])
})

t.test('a clean stop leaves the cluster at once, and a crashed broker comes back', async (t) => {
  const cluster = await SimulatedCluster.start(3)
  await cluster.stop(2)
  cluster.node(3).crash()
  await cluster.start(3)
  await cluster.simulation.run(100)
  t.strictSame(await liveBrokers(cluster), ['1@node1', '3@node3'])
})

t.test('a second node with the id of a live one is refused, and the first stays', async (t) => {
  const cluster = await SimulatedCluster.start(2)
  const twin = cluster.start(3, { 'node.id': '2', 'initial.broker.registration.timeout.ms': '12000' })
  await t.rejects(twin, { name: 'ConfigError', message: /node\.id 2 is in use by the broker at node2:9092/ })
  t.strictSame(await liveBrokers(cluster), ['1@node1', '2@node2'])
})

t.test('a broker stops when its id was taken over while it was cut off', async (t) => {
  const cluster = await SimulatedCluster.start(2)
  cluster.simulation.network.partition('node1', 'node2')
  await cluster.start(3, { 'node.id': '2' })
  cluster.simulation.network.heal('node1', 'node2')
  const failure = await cluster.simulation.complete(cluster.brokers.get(2)!.failure)
  t.match(failure.message, /node\.id 2 is in use by the broker at node3:9092/)
  await t.rejects(cluster.connect(2))
  t.strictSame(await liveBrokers(cluster), ['1@node1', '2@node3'])
})

t.test('a directory of another cluster or node is refused', async (t) => {
  const cluster = await SimulatedCluster.start(1)
  await cluster.start(2, { 'process.roles': 'broker,controller', 'controller.quorum.bootstrap.servers': undefined })
  await cluster.stop(2)
  await t.rejects(cluster.start(2), /belongs to cluster \S+, but the controllers are those of cluster/)
  await t.rejects(cluster.start(2, { 'node.id': '7' }), /belongs to node 2, not 7/)
  await t.resolves(cluster.start(2, { 'process.roles': 'broker,controller' }), 'it is still a single node')
})

t.test("a broker-only node's directory does not start as a single node, even without partitions", async (t) => {
  const cluster = await SimulatedCluster.start(2)
  cluster.node(2).crash()
  await t.rejects(cluster.start(2, { 'process.roles': 'broker,controller' }), /start it with process\.roles=broker/)
})

t.test('settings that cannot work are refused', async (t) => {
  const cluster = new SimulatedCluster()
  const cases: [Record<string, string>, RegExp][] = [
    [{ 'controller.quorum.bootstrap.servers': 'node1' }, /'node1' is not HOST:PORT/],
    [{ 'controller.quorum.voters': '2@node1:9093' }, /node\.id 2 belongs to the controller/],
    [{ listeners: 'PLAINTEXT://node2:9092,CONTROLLER://node2:9093' }, /has the controller listener CONTROLLER/],
    [{ 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:TLS' }, /TLS is none of PLAINTEXT/],
  ]
  for (const [properties, message] of cases) await t.rejects(cluster.start(2, properties), message)
})

t.test('a broker that is behind the start of the log loads a snapshot, and acts on the difference', async (t) => {
  const cluster = await SimulatedCluster.start(2, {
    'metadata.log.max.record.bytes.between.snapshots': '200',
    // Topics cannot be placed on a fenced broker.
    'broker.session.timeout.ms': '9000',
  })
  const [controller, broker] = [await cluster.connect(1), await cluster.connect(2)]
  const onBroker = { numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds: [2] }] }
  const create = (name: string) => controller.request('CreateTopics', 7, createTopicsRequest(topicOf(name, onBroker)))
  await create('gone')
  await cluster.simulation.run(100)
  await broker.produce('gone', batchOf(['a']))
  t.ok(cluster.node(2).host.disk.exists('/data/gone-0'))
  cluster.simulation.network.partition('node1', 'node2')
  await controller.request('DeleteTopics', 5, { topicNames: ['gone'], timeoutMs: 1000 })
  const names = Array.from({ length: 10 }, (_, index) => `t${index}`)
  for (const name of names) {
    await create(name)
    await cluster.simulation.run(500)
  }
  cluster.simulation.network.heal('node1', 'node2')
  await cluster.simulation.run(10_000)
  const { topics } = await broker.request('Metadata', 12, { topics: null })
  t.strictSame(topics.map(({ name }) => name).sort(), names)
  t.equal((await broker.produce('t0', batchOf(['a']))).errorCode, ErrorCode.NONE)
  t.strictSame(
    ['gone-0', 't0-0'].map((name) => cluster.node(2).host.disk.exists(`/data/${name}`)),
    [false, true],
  )
})

t.test('/readyz says what a start waits for', async (t) => {
  const cluster = new SimulatedCluster()
  const starting = cluster.launch(2, { 'milena.http.listeners': 'http://node2:9644' })
  await cluster.simulation.run(60_000)
  const probe = () => cluster.simulation.complete(cluster.node(2).http.request(9644, 'GET', '/readyz'))
  const { status, body } = await probe()
  t.equal(status, 503)
  t.match(Buffer.concat(body).toString(), /^starting\nwaiting for a controller: node1:9093: .+\n$/)
  await cluster.start(1)
  await cluster.simulation.complete(starting)
  t.equal((await probe()).status, 200)
})

t.test('the controller checks the cluster id, epoch and position of a metadata fetch', async (t) => {
  const cluster = await SimulatedCluster.start(1)
  await cluster.stop(1)
  await cluster.start(1)
  const client = await cluster.connect(1, 'test', 9093)
  const fetch = (fields: object, clusterId: string | null = null) => {
    const position = { currentLeaderEpoch: 2, fetchOffset: 1n, lastFetchedEpoch: 1, ...fields }
    const topics = [{ topicId: METADATA_TOPIC_ID, partitions: [{ partition: 0, partitionMaxBytes: 1, ...position }] }]
    return client.request('Fetch', 18, { clusterId, maxWaitMs: 0, minBytes: 1, isolationLevel: 0, topics })
  }
  const partition = async (fields: object) => (await fetch(fields)).responses[0]!.partitions[0]!
  t.equal((await fetch({}, 'another')).errorCode, ErrorCode.INCONSISTENT_CLUSTER_ID)
  t.match(await partition({ currentLeaderEpoch: 1 }), {
    errorCode: ErrorCode.FENCED_LEADER_EPOCH,
    currentLeader: { leaderId: 1, leaderEpoch: 2 },
  })
  t.equal((await partition({ currentLeaderEpoch: 3 })).errorCode, ErrorCode.UNKNOWN_LEADER_EPOCH)
  t.equal((await partition({ fetchOffset: -1n })).errorCode, ErrorCode.INVALID_REQUEST)
  t.equal((await partition({ fetchOffset: 1000n })).divergingEpoch.epoch, 1)
  t.equal((await partition({})).divergingEpoch.epoch, -1)
})

t.test('a controller with a lower epoch is not followed', async (t) => {
  const cluster = await SimulatedCluster.start(1)
  const { clusterId } = cluster.brokers.get(1)!
  await cluster.stop(1)
  await cluster.start(1)
  await cluster.start(2)
  const client = await cluster.connect(2)
  await client.createTopic('t')
  cluster.node(1).crash()
  await t.rejects(cluster.start(1, { 'log.dirs': '/wiped', 'milena.cluster.id': clusterId }), /replaced or rolled back/)
  await cluster.simulation.run(40_000)
  t.match(cluster.logLines(2).join('\n'), /the controller is not followed .*was rolled back/)
  t.strictSame(
    (await client.request('Metadata', 12, { topics: null })).topics.map(({ name }) => name),
    ['t'],
  )
})

t.test('a broker serves during its controlled shutdown, which ends without a controller too', async (t) => {
  const cluster = await SimulatedCluster.start(2)
  cluster.simulation.network.partition('node1', 'node2')
  const stopping = cluster.brokers.get(2)!.stop()
  await cluster.simulation.run(1_000)
  t.equal((await (await cluster.connect(2)).request('Metadata', 12, { topics: [] })).brokers.length, 2)
  await cluster.simulation.complete(stopping)
  await t.rejects(cluster.connect(2))
  t.match(cluster.logLines(2).join('\n'), /the controller does not know that this broker stops/)
})

t.test('a broker stays fenced while it recovers its logs', async (t) => {
  const cluster = await SimulatedCluster.start(2)
  const client = await cluster.connect(2)
  await client.createTopic('t', 2)
  for (const index of [0, 1]) await client.produce('t', batchOf(['a']), { index, acks: 1 })
  cluster.node(2).kill()
  await cluster.simulation.run(20_000)
  cluster.node(2).disk.options.syncLatencyMs = [30_000, 30_000]
  const starting = cluster.launch(2)
  await cluster.simulation.run(15_000)
  t.strictSame(await liveBrokers(cluster), ['1@node1'])
  await cluster.simulation.complete(starting)
  await cluster.simulation.run(100)
  t.strictSame(await liveBrokers(cluster), ['1@node1', '2@node2'])
})
