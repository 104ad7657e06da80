// Restores of clusters as they run in production: on etcd, secured, with the REST service, and with nodes that start at
// the wrong time.

import t from 'tap'
import { loadForwarders } from '../../../broker/delivery/delay/delay.ts'
import { batchOf } from '../../harness/broker.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { createReplicated, KEY_PATH, masterKey, setConfig, writeFile } from '../../harness/nodes.ts'
import { bodies, QueueCluster } from '../../service/queues/queue-cluster.ts'
import { RestClient } from '../../service/rest-client.ts'
import { EAGER, TIERING, TieredCluster, TOPIC } from './harness.ts'

await loadForwarders()

const RESTORE = { 'milena.remote.restore': 'true' }
const { 'milena.encryption.key.file': _, ...WITHOUT_KEY } = TIERING
const IDS = [1, 2, 3]
const SECURED = {
  ...WITHOUT_KEY,
  listeners: 'PLAINTEXT://:9092,INTERNAL://:9094',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT',
  'inter.broker.listener.name': 'INTERNAL',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
  'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
  'sasl.mechanism.controller.protocol': 'SCRAM-SHA-512',
  'sasl.jaas.config': 'org.apache.kafka.common.security.scram.ScramLoginModule required username=admin password=pw;',
  'milena.scram.bootstrap.users': 'SCRAM-SHA-512=[name=admin,password=pw]',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin;User:ANONYMOUS',
  'default.replication.factor': '3',
  'offsets.topic.replication.factor': '3',
  'min.insync.replicas': '2',
}
const listenersOf = (id: number) => ({ listeners: `PLAINTEXT://node${id}:9092,INTERNAL://node${id}:9094` })

/** New machines and a new etcd, with the bucket of a lost cluster of three nodes. */
async function afterLossOfEtcd(): Promise<SimulatedCluster> {
  const lost = new SimulatedCluster(SECURED, undefined, { etcdMembers: 1 })
  await lost.simulation.complete(Promise.all(IDS.map((id) => lost.launch(id, listenersOf(id)))))
  const client = await lost.connect(1)
  await createReplicated(client, TOPIC, IDS, { 'remote.storage.enable': 'true', ...EAGER })
  await lost.simulation.run(1000)
  await client.produce(TOPIC, batchOf(['kept']))
  await lost.simulation.run(3000)
  const cluster = new SimulatedCluster(SECURED, undefined, { etcdMembers: 1 })
  cluster.simulation.nowMs = lost.simulation.nowMs
  for (const [key, bytes] of lost.simulation.bucket.objects) cluster.simulation.bucket.objects.set(key, bytes)
  return cluster
}

async function stateOf(cluster: SimulatedCluster) {
  await cluster.simulation.run(30_000)
  const { topics } = await (await cluster.connect(1)).request('Metadata', 12, { topics: [{ name: TOPIC }] })
  const { leaderId, isrNodes } = topics[0]!.partitions[0]!
  const { read } = await (await cluster.connect(leaderId)).fetch(TOPIC, 0, { maxWaitMs: 5000 })
  return { isr: isrNodes.toSorted(), values: read.map(({ value }) => Buffer.from(value!).toString()) }
}

/** As a supervisor does, it starts a node again that has refused to start. */
async function keepStarting(cluster: SimulatedCluster, id: number, properties: object): Promise<string[]> {
  const refusals: string[] = []
  while (refusals.length < 30) {
    try {
      await cluster.launch(id, { ...listenersOf(id), ...properties })
      return refusals
    } catch (error) {
      refusals.push(String(error))
      await new Promise<void>((resolve) => cluster.simulation.schedule(1000, resolve))
    }
  }
  throw new Error(`node ${id} does not start: ${refusals.at(-1)}`)
}

t.test('one node restores a secured cluster on etcd, although all are started at once', async (t) => {
  const cluster = await afterLossOfEtcd()
  await cluster.simulation.complete(Promise.all(IDS.map((id) => keepStarting(cluster, id, RESTORE))), 600_000)
  t.strictSame(await stateOf(cluster), { isr: IDS, values: ['kept'] })
})

t.test('the first node is ready alone, although new topics get three replicas', async (t) => {
  const cluster = await afterLossOfEtcd()
  const properties = { ...RESTORE, 'milena.http.listeners': 'http://0.0.0.0:9644' }
  await cluster.simulation.complete(keepStarting(cluster, 1, properties), 600_000)
  await cluster.simulation.run(5000)
  const { body } = await cluster.simulation.complete(cluster.node(1).http.request(9644, 'GET', '/readyz'))
  t.equal(Buffer.concat(body).toString(), 'ready\n')
})

t.test('a node without the property that starts too early does not end the restore', async (t) => {
  const cluster = await afterLossOfEtcd()
  const first = keepStarting(cluster, 1, RESTORE)
  await cluster.simulation.run(2000)
  await cluster.simulation.complete(Promise.all([first, ...[2, 3].map((id) => keepStarting(cluster, id, {}))]), 600_000)
  t.strictSame(await stateOf(cluster), { isr: IDS, values: ['kept'] })
})

for (const [name, properties] of Object.entries({ with: TIERING, without: WITHOUT_KEY })) {
  t.test(`a queue goes on where its group was, ${name} a master key`, async (t) => {
    const [lost, cluster] = [new QueueCluster(properties), new QueueCluster(properties)]
    for (const { nodes } of [lost, cluster]) nodes.writeFile(1, KEY_PATH, masterKey(1))
    await lost.startNode(1)
    lost.admin = await RestClient.logIn(lost.nodes)
    const { queue, group, topic } = await lost.createQueue({ queue_mode: 'FIFO' })
    const client = await lost.nodes.connect(1)
    await setConfig(client, topic, 'remote.storage.enable', 'true')
    await setConfig(client, topic, 'milena.remote.max.delay.ms', '0')
    await lost.send(queue, [1, 2, 3])
    for (let count = 0; count < 2; count++) await lost.ack(group, await lost.receive(group, 'max_msgs=1'))
    await lost.nodes.simulation.run(5000)
    const { simulation } = cluster.nodes
    simulation.nowMs = lost.nodes.simulation.nowMs
    for (const [key, bytes] of lost.nodes.simulation.bucket.objects) simulation.bucket.objects.set(key, bytes)
    await cluster.startNode(1, RESTORE)
    cluster.admin = await RestClient.logIn(cluster.nodes)
    await cluster.send(queue, [4])
    const received = []
    for (let attempt = 0; attempt < 5 && !received.includes(4); attempt++) {
      const some = await cluster.receive(group, 'time_wait=5')
      if (some.length > 0) await cluster.ack(group, some)
      received.push(...bodies(some))
    }
    t.strictSame(received, [3, 4])
  })
}

t.test('the snapshot follows a rotation of the master key', async (t) => {
  const lost = await TieredCluster.start()
  await lost.tier(2)
  await lost.run(2000)
  lost.nodes.writeFile(1, KEY_PATH, `${masterKey(2)}\n${masterKey(1)}`)
  await lost.run(30_000)
  const cluster = lost.afterDisaster()
  writeFile(cluster.nodes.node(1), KEY_PATH, masterKey(2))
  await cluster.restart(1, RESTORE)
  await cluster.until(() => cluster.partition?.isLeader === true)
  t.strictSame(await cluster.consume(), lost.written)
})

t.test('a snapshot that arrives while the restore waits for silence is the one that counts', async (t) => {
  const lost = await TieredCluster.start()
  await lost.tier(2, 2)
  await lost.run(2000)
  const cluster = lost.afterDisaster()
  await lost.deleteRecords(2)
  await lost.until(() => lost.keys.length === 1)
  const { objects } = cluster.bucket
  const isMarker = (key: string) => key.startsWith('v1/owner/')
  const copy = (isCopied: (key: string) => boolean) => {
    for (const key of objects.keys()) if (isCopied(key)) objects.delete(key)
    for (const [key, bytes] of lost.bucket.objects) if (isCopied(key)) objects.set(key, bytes)
  }
  copy(isMarker)
  cluster.nodes.simulation.schedule(2000, () => copy((key) => !isMarker(key)))
  await cluster.restart(1, RESTORE)
  await cluster.until(() => cluster.partition?.isLeader === true)
  t.equal(cluster.manifest?.startOffset, 2)
})
