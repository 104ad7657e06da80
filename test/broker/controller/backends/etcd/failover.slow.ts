// The election of the controller in etcd, and a cluster whose etcd fails.

import t from 'tap'
import { etcdEndpoints } from '../../../../../broker/config/etcd.ts'
import { EtcdClient } from '../../../../../broker/controller/backends/etcd/client.ts'
import { LeaseBackoff } from '../../../../../broker/controller/backends/etcd/lease-backoff.ts'
import { fetchRequest } from '../../../../../broker/metadata/fetch-messages.ts'
import { sleep } from '../../../../../host/scheduling/sleep.ts'
import { simulate } from '../../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { Authority, pemProperties } from '../../../../harness/certificates.ts'
import { seed } from '../../../../host/implementations.ts'
import { createTopicsRequest, topicOf } from '../../harness.ts'
import { EtcdCluster, NODES } from './etcd-cluster.ts'
import { EtcdModel } from './model.ts'
import { etcdSuite } from './suite.ts'

const HOUR_MS = 3_600_000

t.test('the model passes the suite of a real etcd, with one member down', async (t) => {
  const simulation = simulate(seed)
  const etcd = new EtcdModel(simulation, 3)
  const { host } = simulation.node('client')
  const client = new EtcdClient(host, etcdEndpoints(etcd.endpoints.split(',')))
  await simulation.run(1)
  etcd.kill(['etcd1'])
  for (const [name, check] of Object.entries(etcdSuite)) {
    await t.resolves(simulation.complete(check({ client, sleep: (ms) => sleep(host.timers, ms) })), name)
  }
})

t.test(
  'a killed or stopped controller is replaced without waiting for its lease, with clocks an hour apart',
  async (t) => {
    const cluster = await EtcdCluster.withTopic()
    for (const id of NODES) cluster.node(id).clockSkewMs = (id - 2) * HOUR_MS
    for (const how of ['kill', 'stop', 'kill'] as const) {
      const previous = cluster.controllerId!
      if (how === 'kill') cluster.node(previous).kill()
      else await cluster.stop(previous)
      const next = await cluster.successorOf(previous, 300)
      await cluster.simulation.run(100)
      t.strictSame(
        (await cluster.describe(next)).brokers,
        NODES.filter((id) => id !== previous),
      )
      await cluster.write(how, next)
      await cluster.start(previous)
      await cluster.simulation.run(1000)
      t.equal(cluster.controllerId, next)
    }
    t.strictSame(await cluster.read(), ['first', 'kill', 'stop', 'kill'])
    await cluster.stopAll()
    t.strictSame(
      NODES.map((id) => cluster.logged(id, / ERROR |does not know that this broker stops/)),
      [0, 0, 0],
    )
  },
)

t.test('a frozen controller is replaced and fenced, and decides nothing when it wakes', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const frozen = cluster.controllerId!
  const client = await cluster.connect(frozen)
  cluster.node(frozen).pause()
  const next = await cluster.successorOf(frozen, 3000)
  await cluster.simulation.run(100)
  t.notOk((await cluster.describe(next)).brokers.includes(frozen))
  t.equal(await cluster.create('taken', next, 2), ErrorCode.NONE)
  // The deposed controller does not know the topic, and would both validate and create it.
  cluster.simulation.network.partition(`node${frozen}`, 'etcd1')
  const request = createTopicsRequest(topicOf('taken'))
  const validated = client.send('CreateTopics', 7, { ...request, validateOnly: true })
  const created = client.send('CreateTopics', 7, request)
  cluster.node(frozen).resume()
  await cluster.simulation.run(50)
  cluster.simulation.network.heal(`node${frozen}`, 'etcd1')
  for (const response of await cluster.simulation.complete(Promise.all([validated, created]))) {
    t.ok([ErrorCode.REQUEST_TIMED_OUT, ErrorCode.TOPIC_ALREADY_EXISTS].includes(response!.topics[0]!.errorCode as 7))
  }
  await cluster.simulation.run(1000)
  t.strictSame([cluster.controllerId, (await cluster.describe(frozen)).brokers], [next, NODES])
})

t.test('a controller that has only lost its lease is not fenced, also after a pause of the others', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const { standbys } = cluster
  for (const id of standbys) cluster.node(id).pause()
  await cluster.simulation.run(1400)
  cluster.simulation.network.partition(`node${cluster.controllerId}`, 'etcd1')
  const previous = cluster.controllerId!
  cluster.etcd.revokeLeases()
  for (const id of standbys) cluster.node(id).resume()
  await cluster.simulation.run(200)
  cluster.simulation.network.heal(`node${previous}`, 'etcd1')
  await cluster.simulation.run(3000)
  t.ok(standbys.includes(cluster.controllerId!))
  t.strictSame(
    NODES.map((id) => cluster.logged(id, /is fenced/)),
    [0, 0, 0],
  )
})

t.test("with a short session timeout, an idle controller's long polls do not count as silence", async (t) => {
  const cluster = await EtcdCluster.withTopic({
    'broker.session.timeout.ms': '500',
    'broker.heartbeat.interval.ms': '100',
  })
  for (let round = 0; round < 6; round++) {
    await cluster.simulation.run(21_000 + 90 * round)
    const previous = cluster.controllerId!
    cluster.simulation.network.partition(`node${previous}`, 'etcd1')
    cluster.etcd.revokeLeases()
    await cluster.simulation.run(200)
    cluster.simulation.network.heal(`node${previous}`, 'etcd1')
  }
  await cluster.simulation.run(2000)
  t.strictSame(
    NODES.map((id) => cluster.logged(id, /lost its lease as the controller/)),
    [0, 0, 0],
  )
})

t.test('a longer broker.session.timeout.ms also lets the controller stand still for longer', async (t) => {
  const cluster = new EtcdCluster({ 'broker.session.timeout.ms': '6000' })
  for (const id of [1, 2]) await cluster.start(id)
  cluster.node(1).pause()
  await cluster.simulation.run(5000)
  t.equal(cluster.controllerId, 1)
  t.equal(await cluster.successorOf(1, 2500), 2)
})

t.test('a controller that only etcd can reach steps down instead of fencing the others', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const [isolated, others] = [cluster.controllerId!, cluster.standbys]
  for (const id of others) cluster.simulation.network.partition(`node${isolated}`, `node${id}`)
  const next = await cluster.successorOf(isolated, 3000)
  await cluster.simulation.run(8000)
  t.strictSame([cluster.controllerId, (await cluster.describe(next)).brokers], [next, others])
  await cluster.write('second', next)
})

t.test('while etcd is down for two minutes, partitions are served and metadata changes are refused', async (t) => {
  const cluster = await EtcdCluster.withTopic({
    'broker.heartbeat.interval.ms': '1000',
    'replica.fetch.wait.max.ms': '9000',
  })
  cluster.etcd.kill()
  await cluster.simulation.run(120_000)
  await cluster.write('during')
  const newProducer = { transactionalId: null, transactionTimeoutMs: 0 }
  t.equal((await (await cluster.connect(2)).request('InitProducerId', 4, newProducer)).errorCode, ErrorCode.NONE)
  t.equal(await cluster.create('refused'), ErrorCode.REQUEST_TIMED_OUT)
  t.ok(cluster.logged(1, /etcd cannot be used.*etcd at http:\/\/etcd1:2379/) > 0)
  cluster.etcd.start()
  await cluster.successorOf(null, 3000)
  await cluster.simulation.run(3000)
  t.equal(await cluster.create('later'), ErrorCode.NONE)
  t.strictSame(await cluster.read(), ['first', 'during'])
  t.strictSame((await cluster.describe()).topics, ['later', 't'])
  t.strictSame(
    NODES.map((id) => cluster.logged(id, /is fenced/)),
    [0, 0, 0],
  )
})

t.test('a full etcd refuses metadata changes, and the log says what to do', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  cluster.etcd.store.isFull = true
  t.equal(await cluster.create('refused'), ErrorCode.REQUEST_TIMED_OUT)
  await cluster.write('during')
  await cluster.simulation.run(1000)
  t.equal(cluster.logged(2, /etcd cannot be used.*is full: run etcdctl compact, defrag and alarm disarm/), 1)
  cluster.etcd.store.isFull = false
  t.equal(await cluster.create('later'), ErrorCode.NONE)
  t.strictSame(await cluster.read(), ['first', 'during'])
  t.strictSame((await cluster.describe()).topics, ['later', 't'])
})

t.test('with unknown outcomes and revoked leases no topic is lost, and snapshots keep the log short', async (t) => {
  const cluster = await EtcdCluster.withTopic({ 'metadata.log.max.record.bytes.between.snapshots': '600' }, 3)
  const { etcd } = cluster
  etcd.unknownOutcomeChance = 0.2
  const acknowledged = ['t']
  for (let index = 0; index < 20; index++) {
    if (index % 5 === 0) etcd.revokeLeases()
    if ((await cluster.create(`t${index}`, 1 + (index % 3), 1)) === ErrorCode.NONE) acknowledged.push(`t${index}`)
  }
  etcd.unknownOutcomeChance = 0
  t.ok(acknowledged.length > 10)
  for (const id of NODES) cluster.node(id).crash()
  await cluster.startAll()
  const { topics } = await cluster.describe()
  t.strictSame(
    acknowledged.filter((name) => !topics.includes(name)),
    [],
  )
  t.strictSame(await cluster.read(), ['first'])
  t.ok(JSON.parse(etcd.store.get('/milena/default/snapshot')!).logStartOffset > 20)
  t.notOk(etcd.store.keys.some((key) => key.includes('/log/00000000000000000000/')))
})

t.test('only the inter-broker or the controller listener takes requests for the controller', async (t) => {
  const protocols = 'PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT'
  const heartbeat = { brokerId: 9, brokerEpoch: 1n, currentMetadataOffset: 1n, wantFence: false, wantShutDown: false }
  const listenersOf = (id: number, name: string) => `PLAINTEXT://node${id}:9092,${name}://node${id}:9093`
  const cluster = new EtcdCluster({ 'listener.security.protocol.map': protocols })
  const ask = async (port: number) => (await cluster.connect(1, 'test', port)).request('BrokerHeartbeat', 0, heartbeat)
  await cluster.start(1, { listeners: listenersOf(1, 'OUTSIDE') })
  t.equal((await ask(9092)).errorCode, ErrorCode.BROKER_ID_NOT_REGISTERED)
  t.equal((await ask(9093)).errorCode, ErrorCode.NOT_CONTROLLER)
  for (const id of [1, 2]) await cluster.start(id, { listeners: listenersOf(id, 'CONTROLLER') })
  await t.rejects(ask(9092), /the connection was closed/)
  t.equal(await cluster.create('two', 2, 2), ErrorCode.NONE)
})

t.test('on the shared listener the metadata log is for brokers only', async (t) => {
  const cluster = new EtcdCluster({
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  })
  await cluster.start(1)
  const fetcher = { nodeId: 2, clusterId: null, leaderEpoch: 1, maxBytes: 1000 }
  const request = fetchRequest(fetcher, { endOffset: 0, epoch: 0 }, -1, 0)
  const { errorCode, responses } = await (await cluster.connect(1)).request('Fetch', 18, request)
  t.strictSame([errorCode, responses], [ErrorCode.CLUSTER_AUTHORIZATION_FAILED, []])
})

t.test('nodes with TLS between them fail over, and their probes cause no warnings', async (t) => {
  const credentials = new Authority().issue('CN=node', { hosts: NODES.map((id) => `node${id}`) })
  const cluster = new EtcdCluster({ 'listener.security.protocol.map': 'PLAINTEXT:SSL', ...pemProperties(credentials) })
  await cluster.startAll()
  await cluster.simulation.run(11_000)
  t.strictSame(
    NODES.flatMap((id) => cluster.logLines(id).filter((line) => !line.includes(' INFO '))),
    [],
  )
  const previous = cluster.controllerId!
  cluster.node(previous).kill()
  await cluster.successorOf(previous, 300)
  await t.resolves(cluster.start(previous))
})

t.test('DescribeQuorum shows the controller as the leader and the others as observers', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const client = await cluster.connect(cluster.standbys[0]!)
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const described = await client.request('DescribeQuorum', 2, { topics })
  const { leaderId, observers } = described.topics[0]!.partitions[0]!
  t.strictSame([leaderId, observers.map(({ replicaId }) => replicaId)], [cluster.controllerId, cluster.standbys])
  const featureUpdates = [{ feature: 'kraft.version', maxVersionLevel: 1, upgradeType: 1 }]
  t.match((await client.request('UpdateFeatures', 2, { timeoutMs: 1000, featureUpdates })).errorMessage, /in etcd/)
  featureUpdates.push({ feature: 'metadata.version', maxVersionLevel: 33, upgradeType: 1 })
  t.equal((await client.request('UpdateFeatures', 2, { timeoutMs: 1000, featureUpdates })).errorCode, ErrorCode.NONE)
})

await t.test('the lease grows only after repeated short tenures, and for two minutes', async (t) => {
  const backoff = new LeaseBackoff()
  const afterTenure = (sinceMs: number, untilMs: number) => {
    backoff.onLost(sinceMs, untilMs)
    return backoff.leaseMs(2000, untilMs)
  }
  const leases = [afterTenure(0, 5000), afterTenure(10_000, 40_000), afterTenure(45_000, 50_000)]
  t.strictSame([...leases, afterTenure(55_000, 60_000)], [2000, 2000, 8000, 16_000])
  t.equal(backoff.leaseMs(30_000, 60_000), 30_000)
  t.equal(backoff.leaseMs(2000, 175_000), 2000)
})
