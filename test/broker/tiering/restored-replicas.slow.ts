// A restored partition takes writes with acks=all only once it has enough replicas, and the restore lasts until then.

import t from 'tap'
import { alterConfigs, topicResource } from '../../../client/admin/configs.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { batchOf } from '../../harness/broker.ts'
import { withConstants } from '../../harness/constants.ts'
import { BACKUP, RESTORE } from './backup-steps.ts'
import { EAGER, TieredCluster } from './harness.ts'
import { adminOf, ask, beginRestore, imageOf, recordsOf, untilServed } from './restore-steps.ts'

const SAFE = 'safe'
const INDEXES = [0, 1, 2, 3, 4, 5]
/** With this limit, the balancer would need minutes for each partition. */
const SLOW = { 'milena.auto.balance.bytes.per.second': '1024' }

const lost = await TieredCluster.start(EAGER, [1, 2, 3], { ...BACKUP, ...SLOW })
const configs = { 'min.insync.replicas': '2' }
await lost.nodes.simulation.complete(
  createTopic(adminOf(lost), { name: SAFE, partitions: INDEXES.length, replicationFactor: 3, configs }),
)
const records = INDEXES.map((partition) => ({ partition, key: null, value: Buffer.from('old'.padEnd(100_000, '.')) }))
await lost.nodes.simulation.complete(produceRecords(adminOf(lost), SAFE, records))
await ask(lost, 'take')

const partitionsOf = (cluster: TieredCluster, topic = SAFE) => imageOf(cluster).topics.byName(topic)!.partitions

/** Resolves to the error code of a write with acks=all to the first partition. */
async function write(cluster: TieredCluster, topic = SAFE): Promise<number> {
  const client = await cluster.client(partitionsOf(cluster, topic)[0]!.leader)
  return (await client.produce(topic, batchOf(['new']))).errorCode
}

async function awaitingOf(cluster: TieredCluster, topic = SAFE): Promise<number | undefined> {
  return (await ask(cluster, 'progress')).topics.find(({ name }) => name === topic)?.partitionsAwaitingReplicas
}

/** Resolves to the most partitions that were being copied at once. */
async function untilReplicated(cluster: TieredCluster, topic = SAFE): Promise<number> {
  let most = 0
  await cluster.until(() => {
    const partitions = partitionsOf(cluster, topic)
    most = Math.max(most, partitions.filter(({ addingReplicas }) => addingReplicas.length > 0).length)
    return partitions.every(({ isr }) => isr.length === 3)
  }, 30_000)
  await cluster.run(1000)
  return most
}

async function restoredOn(ids: number[], properties = {}) {
  const cluster = lost.afterDisaster()
  for (const id of ids) await cluster.restart(id, { ...RESTORE, ...SLOW, ...properties })
  await untilServed(cluster)
  await cluster.run(100)
  return cluster
}

for (const nodeCount of ['1', '3']) {
  t.test(
    `writes and the confirmation wait for the replicas, after a download by ${nodeCount} of 3 nodes`,
    async (t) => {
      using _ = withConstants({ maxAutomaticMoves: 1 })
      const cluster = await restoredOn([1, 2, 3], { 'milena.remote.restore.nodes': nodeCount })
      t.equal(await write(cluster), ErrorCode.NOT_ENOUGH_REPLICAS)
      // If the restore expects further nodes, they have copied the catalog when their start ends.
      if (nodeCount === '3') t.ok(partitionsOf(cluster, CATALOG_TOPIC)[0]!.isr.length >= 2)
      else t.equal(cluster.nodes.services(1).replicas.partition(CATALOG_TOPIC, 0)!.leader!.isBelowMinIsr, true)
      t.strictSame(await recordsOf(cluster, SAFE), ['0=old'])
      t.equal(await awaitingOf(cluster), INDEXES.length)
      await t.rejects(ask(cluster, 'confirm'), /the restore has not ended/)
      t.equal(await untilReplicated(cluster), INDEXES.length)
      t.strictSame(await ask(cluster, 'progress'), { topics: [], leftMs: 0, gaps: [] })
      t.equal(await write(cluster), ErrorCode.NONE)
      await ask(cluster, 'confirm')
    },
  )
}

t.test('one node takes writes and says so, and after the confirmation new nodes stop no writes', async (t) => {
  using _ = withConstants({ maxAutomaticMoves: 1 })
  const cluster = await restoredOn([1])
  const { topics, shortage } = await ask(cluster, 'progress')
  // The others are the catalog, and a topic that has the cluster's default.
  t.strictSame([topics, shortage], [[], { nodeCount: 1, topicCount: 3, belowMinIsrCount: 3 }])
  t.equal(await write(cluster), ErrorCode.NONE)
  await ask(cluster, 'confirm')
  await cluster.restart(2, BACKUP)
  t.equal(await write(cluster), ErrorCode.NONE)
  await cluster.run(10_000)
  t.ok(
    partitionsOf(cluster).some(({ replicas }) => replicas.length === 1),
    "the balancer's limits apply again",
  )
})

t.test('a node that is down is waited for, until it is unregistered', async (t) => {
  const cluster = await restoredOn([1, 2])
  const { simulation } = cluster.nodes
  cluster.nodes.node(2).crash()
  await cluster.run(35_000)
  t.equal(await write(cluster), ErrorCode.NOT_ENOUGH_REPLICAS)
  const problems = await simulation.complete(cluster.nodes.services(1).problems.ofNode())
  t.match(problems.find(({ name }) => name === 'restore_waiting')?.detail, /needs replicas on 2 nodes, but only 1/)
  await (await cluster.client(1)).produce(SAFE, batchOf(['one']), { acks: 1 })
  t.strictSame(await recordsOf(cluster, SAFE), ['0=old'], 'nothing is committed on one disk')
  await simulation.complete(adminOf(cluster).send('UnregisterBroker', { brokerId: 2 }))
  await cluster.run(100)
  t.strictSame(await recordsOf(cluster, SAFE), ['0=old', '1=one'])
  t.equal(await write(cluster), ErrorCode.NONE)
})

t.test('a lower min.insync.replicas ends the wait', async (t) => {
  const cluster = await restoredOn([1, 2])
  await cluster.nodes.simulation.complete(
    alterConfigs(adminOf(cluster), topicResource(SAFE), { 'min.insync.replicas': '1' }),
  )
  t.strictSame([await awaitingOf(cluster), await write(cluster)], [undefined, ErrorCode.NONE])
})

t.test('a single topic waits for its replicas too, and so does its confirmation', async (t) => {
  await beginRestore(lost, 'copy', { topic: SAFE })
  await untilServed(lost)
  await lost.run(100)
  t.equal(await write(lost, 'copy'), ErrorCode.NOT_ENOUGH_REPLICAS)
  await ask(lost, 'confirm')
  t.equal(await awaitingOf(lost, 'copy'), INDEXES.length)
  t.equal(await untilReplicated(lost, 'copy'), INDEXES.length)
  t.strictSame([await awaitingOf(lost, 'copy'), await write(lost, 'copy')], [undefined, ErrorCode.NONE])
})
