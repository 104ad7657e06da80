// Whole brokers on simulated machines. Node 1 is the controller; the topic `a` has its replicas on nodes 2 and 3.

import t from 'tap'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { batchOf } from '../../harness/broker.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { createTopicsRequest, topicOf } from './harness.ts'

/** Sessions outlast every test, so that no fencing is due to a timeout. */
const LONG_SESSIONS = { 'broker.session.timeout.ms': '600000' }

async function start(properties: Record<string, string> = {}) {
  const cluster = await SimulatedCluster.start(3, { ...LONG_SESSIONS, ...properties })
  const client = await cluster.connect(1)
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 3] }]
  const topic = topicOf('a', { numPartitions: -1, replicationFactor: -1, assignments })
  await client.request('CreateTopics', 7, createTopicsRequest(topic))
  /** The leader and the sorted ISR, `afterMs` from now. */
  const roles = async (afterMs: number) => {
    await cluster.simulation.run(afterMs)
    const { topics } = await (await cluster.connect(1)).request('Metadata', 12, { topics: null })
    const { leaderId, isrNodes } = topics.find(({ name }) => name === 'a')!.partitions[0]!
    return [leaderId, isrNodes.toSorted()]
  }
  t.strictSame(await roles(3000), [2, [2, 3]])
  return { cluster, client, roles }
}

t.test('a killed leader is replaced at once, rejoins the ISR, and gets its partition back', async (t) => {
  const { cluster, roles } = await start({ 'leader.imbalance.check.interval.seconds': '20' })
  cluster.node(2).kill()
  t.strictSame(await roles(200), [3, [3]])
  await cluster.start(2)
  t.strictSame(await roles(2000), [3, [2, 3]])
  t.strictSame(await roles(20_000), [2, [2, 3]])
})

t.test('with auto.leader.rebalance.enable=false the successor stays the leader', async (t) => {
  const properties = { 'auto.leader.rebalance.enable': 'false', 'leader.imbalance.check.interval.seconds': '1' }
  const { cluster, roles } = await start(properties)
  await cluster.stop(2)
  t.strictSame(await roles(0), [3, [3]])
  await cluster.start(2)
  t.strictSame(await roles(5000), [3, [2, 3]])
  t.notMatch(cluster.logLines(1).join('\n'), /is fenced/)
})

t.test('a new controller fences a broker that died while none ran', async (t) => {
  const { cluster, roles } = await start()
  cluster.node(1).kill()
  cluster.node(2).kill()
  await cluster.start(1)
  t.strictSame(await roles(200), [3, [3]])
})

t.test('a process that restarts on its directory and port is admitted while its old session lasts', async (t) => {
  const { cluster, roles } = await start()
  cluster.node(1).kill()
  cluster.node(2).kill()
  const restarted = cluster.launch(2)
  await cluster.simulation.run(500)
  await cluster.start(1)
  await cluster.simulation.complete(restarted)
  t.strictSame(await roles(3000), [3, [2, 3]])
})

t.test('a broker whose advertised address refuses the controller is not fenced', async (t) => {
  const { cluster } = await start()
  await cluster.start(4, { 'advertised.listeners': 'PLAINTEXT://node4:9999' })
  await cluster.simulation.run(10_000)
  t.notMatch(cluster.logLines(1).join('\n'), /is fenced/)
})

t.test('enabling unclean elections gives a partition without a leader the replica that lags', async (t) => {
  const { cluster, client, roles } = await start()
  await cluster.stop(3)
  await (await cluster.connect(2)).produce('a', batchOf(['late']))
  await cluster.stop(2)
  await cluster.start(3)
  t.strictSame(await roles(2000), [-1, []])
  const configs = [{ name: 'unclean.leader.election.enable', configOperation: 0, value: 'true' }]
  const resources = [{ resourceType: RESOURCE.topic, resourceName: 'a', configs }]
  await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  t.strictSame(await roles(1000), [3, [3]])
})

t.test('a reassignment moves a partition to another broker', async (t) => {
  const { client, roles } = await start()
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, replicas: [1, 3] }] }]
  await client.request('AlterPartitionReassignments', 0, { timeoutMs: 1000, topics })
  t.strictSame(await roles(3000), [1, [1, 3]])
})

t.test('a last leader that returns with an empty directory follows the eligible replica', async (t) => {
  const { cluster, roles } = await start({ 'min.insync.replicas': '2' })
  await cluster.stop(3)
  cluster.node(2).kill()
  await cluster.simulation.run(200)
  await cluster.start(2, { 'log.dirs': '/empty' })
  t.strictSame(await roles(2000), [-1, []])
  await cluster.start(3)
  t.strictSame(await roles(3000), [3, [2, 3]])
})
