// A cluster that gains nodes ends with the replication of a new one.

import t from 'tap'
import { BROKER } from '../../../../broker/api/local-client/local-client.ts'
import { replicationDefaults } from '../../../../broker/config/local-cluster.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { setGroupOffsets } from '../../../../client/admin/group-offsets.ts'
import { startReassignments } from '../../../../client/admin/reassignments.ts'
import { createTopic } from '../../../../client/admin/topics.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { CATALOG_TOPIC, GROUP_TOPIC, SHARE_TOPIC, TRANSACTION_TOPIC } from '../../../../protocol/internal-topics.ts'
import { setConfig } from '../../../harness/nodes.ts'
import { bodies, QueueCluster } from '../../../service/queues/queue-cluster.ts'
import { Balanced, DELAY_MS, RATE } from './balanced.ts'

const MIN_ISR = 'min.insync.replicas'
const QUICK = { 'milena.auto.balance.delay.ms': '500', 'milena.queues.partitions': '1' }

/** `replicas/min.insync.replicas` of each topic, with ids left out of the names. */
function replicationOf({ nodes }: QueueCluster): Record<string, string> {
  const { metadata, config } = nodes.services(1)
  const rows = Array.from(metadata.image.topics.values(), ({ name, partitions }) => {
    const factors = new Set(partitions.map(({ isr }) => isr.length))
    return [name.replace(/-[0-9a-f-]{36,}/, ''), `${[...factors]}/${config.logConfigFor(name).minInsyncReplicas}`]
  })
  return Object.fromEntries(rows.sort())
}

async function withUsedQueue(nodeCount: number, properties = replicationDefaults(nodeCount)) {
  const cluster = await QueueCluster.start(nodeCount, { ...QUICK, ...properties })
  const queue = await cluster.createQueue({ redrive_policy: 'enable', max_consume_count: 3 })
  await cluster.ok('POST', `${queue.queue}/messages`, { messages: [{ body: 'now' }, { body: 'later', delay_time: 1 }] })
  await cluster.nodes.simulation.run(2000)
  const kafka = cluster.nodes.localClient(1).as(BROKER)
  await cluster.complete(kafka.send('FindCoordinator', { keyType: 1, coordinatorKeys: ['id'] }))
  await cluster.nodes.simulation.run(200)
  return { cluster, ...queue }
}

/** As `milena cluster --nodes 3` does with the directory of one node. */
async function grow(cluster: QueueCluster): Promise<void> {
  for (const id of [1, 2, 3]) await cluster.startNode(id, replicationDefaults(3))
  await cluster.nodes.simulation.run(4000)
}

t.test('a node with a queue that grows into three ends like three new nodes', async (t) => {
  const { cluster, group } = await withUsedQueue(1)
  t.strictSame(new Set(Object.values(replicationOf(cluster))), new Set(['1/1']))
  await grow(cluster)
  const grown = replicationOf(cluster)
  t.strictSame(grown, replicationOf((await withUsedQueue(3)).cluster))
  t.strictSame([Object.keys(grown).length, new Set(Object.values(grown))], [9, new Set(['3/2'])])
  t.strictSame(bodies(await cluster.receive(group)), ['now', 'later'])
})

t.test('without etcd, internal topics are replicated like a queue unless their property is set', async (t) => {
  const chosen = { 'transaction.state.log.replication.factor': '1' }
  const wanted = { k: '3/2', [SHARE_TOPIC]: '3/2', [GROUP_TOPIC]: '3/2', [TRANSACTION_TOPIC]: '1/1' }
  const { cluster: created } = await withUsedQueue(3, chosen)
  t.match(replicationOf(created), wanted)
  t.notMatch(created.nodes.log(1), /automatic move started.*topic=__share/, 'from their creation on')

  const { cluster: grown } = await withUsedQueue(1, chosen)
  for (const id of [2, 3]) await grown.startNode(id)
  await grown.nodes.simulation.run(4000)
  t.match(replicationOf(grown), wanted)
})

t.test("growth keeps what a user has chosen, and leaves a user's topics alone", async (t) => {
  const { cluster, topic } = await withUsedQueue(1)
  const kafka = () => cluster.nodes.localClient(1).as(BROKER)
  await cluster.complete(createTopic(kafka(), { name: 'own', configs: { [MIN_ISR]: '1' } }))
  t.equal(await setConfig(await cluster.nodes.connect(1), topic, MIN_ISR, '1'), ErrorCode.NONE)
  await grow(cluster)
  t.match(replicationOf(cluster), { k: '3/1', 'k.delayed': '3/1', 'dlq.g': '3/2', own: '1/1' })

  const client = await cluster.nodes.connect(1)
  await setConfig(client, SHARE_TOPIC, MIN_ISR, '1')
  const configs = [{ name: MIN_ISR, value: '1', configOperation: 0 }]
  const resources = [{ resourceType: RESOURCE.broker, resourceName: '', configs }]
  await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  await cluster.complete(startReassignments(kafka(), [{ topic: GROUP_TOPIC, partition: 0, from: [], to: [1, 2] }]))
  await cluster.nodes.simulation.run(3000)
  t.match(replicationOf(cluster), { [SHARE_TOPIC]: '3/1', [GROUP_TOPIC]: '2/1' })
  const codes = []
  for (const value of ['1', null, '3', '2']) codes.push(await setConfig(client, CATALOG_TOPIC, MIN_ISR, value))
  t.strictSame(codes, [...Array(3).fill(ErrorCode.TOPIC_AUTHORIZATION_FAILED), ErrorCode.NONE])
})

t.test('min.insync.replicas is raised only when the new replicas are in sync', async (t) => {
  const slow = { 'milena.auto.balance.bytes.per.second': 1024 }
  const cluster = await Balanced.with(1, slow, { etcdMembers: 1 })
  const name = `k-${'0'.repeat(32)}-00000000-0000-4000-8000-000000000000`
  await cluster.runUntilSettled(createTopic(cluster.client, { name, configs: { [MIN_ISR]: '1' } }))
  await cluster.fill(name)
  await cluster.startAll([2, 3])
  await cluster.reaches(() => cluster.moving(), [`${name}-0>2,3`])
  await cluster.fill(name)
  t.strictSame(await cluster.configs(name), { [MIN_ISR]: '1' })
  cluster.takeDown(3, 'kill')
  await cluster.configure('', { 'milena.auto.balance.bytes.per.second': '1000000000' })
  await cluster.reaches(() => cluster.replicas(name), [[1, 2]])
  t.strictSame(await cluster.configs(name), { [MIN_ISR]: '1' })
  await cluster.startAll([3])
  await cluster.reaches(() => cluster.configs(name), { [MIN_ISR]: '2' })
  t.strictSame(await cluster.replicas(name), [[1, 2, 3]])
})

t.test("an instance's topics get what was ordered, although its first broker has the old properties", async (t) => {
  const asInstance = {
    'milena.operator.listener': 'PLAINTEXT',
    ...replicationDefaults(1),
    'transaction.state.log.num.partitions': 1,
  }
  const cluster = await Balanced.with(1, asInstance, { etcdMembers: 1 })
  const annotations = JSON.stringify({ replication: { ordered: 3, effective: 1 } })
  await cluster.create('ordered', [[1]], { 'milena.annotations': annotations })
  await cluster.configure('ordered', { [MIN_ISR]: '1' })
  await cluster.create('plain', [[1]])
  await cluster.runUntilSettled(cluster.client.send('FindCoordinator', { keyType: 1, coordinatorKeys: ['id'] }))
  await cluster.startAll([2])
  await cluster.simulation.run(2 * DELAY_MS)
  const factors = async () => {
    const partitions = await cluster.partitions()
    return ['ordered', 'plain', '__transaction_state'].map(
      (name) => partitions.find((one) => one.topic === name)?.isr.length,
    )
  }
  t.strictSame(await factors(), [1, 1, 2])
  await cluster.startAll([3])
  await cluster.reaches(factors, [3, 1, 3])
  for (const name of ['ordered', '__transaction_state']) {
    await cluster.reaches(() => cluster.configs(name, [MIN_ISR]), { [MIN_ISR]: '2' })
  }
})

t.test('on etcd, the offsets topic needs two replicas in sync only once it has three', async (t) => {
  const properties = { 'offsets.topic.replication.factor': 2, 'offsets.topic.num.partitions': 1, [MIN_ISR]: 1 }
  const cluster = await Balanced.with(2, properties, { etcdMembers: 1 })
  await cluster.create('t', [[1, 2]])
  const offsets = [{ topic: 't', partition: 0, offset: 1n }]
  await cluster.runUntilSettled(setGroupOffsets(cluster.client, { id: 'g', type: 'consumer' }, offsets))
  const minimum = async () => (await cluster.configs(GROUP_TOPIC))[MIN_ISR] ?? '1'
  t.equal(await minimum(), '1')
  await cluster.startAll([3])
  await cluster.reassign(GROUP_TOPIC, [[1, 2, 3]])
  await t.resolves(cluster.reaches(minimum, '2'))
})

await t.test('pairs whose growth is still queued outlive a power failure and the loss of a node', async (t) => {
  const partitions = 14
  const cluster = await Balanced.with(2, { [RATE]: 1024 })
  await cluster.runUntilSettled(createTopic(cluster.client, { name: 't', partitions, configs: { [MIN_ISR]: '2' } }))
  await cluster.simulation.run(500)
  for (let index = 0; index < partitions; index++) await cluster.fill('t', index)
  await cluster.startAll([3])
  await cluster.simulation.run(10_000)
  const sizes = (await cluster.replicas('t')).map(({ length }) => length)
  t.strictSame(new Set(sizes), new Set([2, 3]), 'some moves have begun, and others are queued')
  cluster.cutPower()
  await cluster.startAll([1, 3])
  await cluster.configure('', { [RATE]: '50000000' })
  const isrs = async () => (await cluster.describe('t')).map(({ isr }) => isr.toSorted())
  await cluster.reaches(isrs, Array(partitions).fill([1, 3]), 120_000)
  t.equal(cluster.countLogged('unclean leader election'), 0)
})
