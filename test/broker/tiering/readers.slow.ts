// The broker's own readers of a tiered partition.

import t from 'tap'
import { SourceRecords } from '../../../broker/delivery/share/dead-letters/source-records.ts'
import { setConfig } from '../../harness/nodes.ts'
import { bodies, QueueCluster } from '../../service/queues/queue-cluster.ts'
import { TIERING, TieredCluster } from './harness.ts'

t.test('a former leader does not take the source of a dead letter for deleted', async (t) => {
  const cluster = await TieredCluster.start(undefined, [2, 3])
  await cluster.tier(2)
  const partition = cluster.partition!
  const sources = new SourceRecords(partition, [{ firstOffset: 0, lastOffset: 0 }])
  cluster.nodes.node(2).pause()
  await cluster.until(() => cluster.leaderId === 3)
  cluster.nodes.node(2).resume()
  await cluster.until(() => !partition.isLeader)
  await t.rejects(cluster.nodes.simulation.complete(sources.read(0)), /tiered storage/)
})

t.test('a group at the end of a queue does not wait for the store when its state is loaded', async (t) => {
  const { 'milena.encryption.key.file': _, ...withoutKey } = TIERING
  const cluster = await QueueCluster.start(1, withoutKey)
  const { nodes } = cluster
  const { queue, group, topic } = await cluster.createQueue({ queue_mode: 'FIFO', deduplication_window: 20 })
  const client = await nodes.connect(1)
  const configs = { 'remote.storage.enable': 'true', 'milena.remote.max.delay.ms': '0', 'local.retention.bytes': '0' }
  for (const [name, value] of Object.entries(configs)) t.equal(await setConfig(client, topic, name, value), 0)
  await cluster.send(queue, [1, 2])
  await nodes.simulation.runUntil(
    () => nodes.services(1).replicas.partition(topic, 0)!.log.logStartOffset === 2,
    60_000,
  )
  const first = await cluster.receive(group, 'time_wait=5')
  t.strictSame(bodies(first), [1, 2])
  await cluster.ack(group, first)
  await nodes.stop(1)
  nodes.simulation.bucket.faults.late = 1
  await cluster.startNode(1)
  await cluster.send(queue, [3])
  t.strictSame(bodies(await cluster.receive(group, 'time_wait=5')), [3])
})
