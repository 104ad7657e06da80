// Queues whose topics are tiered.

import t from 'tap'
import { TIERING } from '../../broker/tiering/harness.ts'
import { setConfig } from '../../harness/nodes.ts'
import { failure, QueueCluster } from './queue-cluster.ts'

const { 'milena.encryption.key.file': _, ...PROPERTIES } = TIERING

async function tieredQueue(configs: Record<string, string>, properties = {}) {
  const cluster = await QueueCluster.start(1, { ...PROPERTIES, ...properties })
  const { queue, topic } = await cluster.createQueue({ queue_mode: 'FIFO', deduplication_window: 20 })
  const client = await cluster.nodes.connect(1)
  const all = { 'remote.storage.enable': 'true', 'milena.remote.max.delay.ms': '0', ...configs }
  for (const [name, value] of Object.entries(all)) await setConfig(client, topic, name, value)
  const log = () => cluster.nodes.services(1).replicas.partition(topic, 0)!.log
  return { cluster, simulation: cluster.nodes.simulation, queue, log }
}

for (const limit of ['local.retention.ms', 'local.retention.bytes']) {
  t.test(`a new leader finds duplicates without the store, whatever ${limit} is`, async (t) => {
    const { cluster, simulation, queue, log } = await tieredQueue({ [limit]: '0' })
    const isDuplicate = async (id: string) => {
      const body = { messages: [{ body: id, deduplication_id: id }], return_id: true }
      return (await cluster.ok('POST', `${queue}/messages`, body)).messages[0].duplicate === true
    }
    await isDuplicate('old')
    await simulation.runUntil(() => log().logStartOffset === 1, 60_000)
    await isDuplicate('recent')
    await simulation.run(3000)
    t.equal(log().remote?.endOffset, 2)
    simulation.bucket.faults.refused = 1
    await cluster.startNode(1)
    t.strictSame([await isDuplicate('recent'), await isDuplicate('old')], [true, false])
  })
}

t.test("a project's quota counts each message once, in whichever tiers it is", async (t) => {
  const quota = { 'milena.queues.max.bytes.per.project': '250000' }
  const { cluster, simulation, queue, log } = await tieredQueue({ 'local.retention.ms': '0' }, quota)
  const send = async () => {
    const response = await cluster.call('POST', `${queue}/messages`, { messages: [{ body: 'x'.repeat(100_000) }] })
    await simulation.run(2000)
    return failure(response)
  }
  for (let count = 0; count < 3; count++) t.equal((await send())[0], 201)
  await simulation.runUntil(() => log().size === 0, 60_000)
  await simulation.run(2000)
  t.strictSame(await send(), [400, 10240020])
})

t.test('a receive waits for a slow store without asking its partitions again and again', async (t) => {
  const cluster = await QueueCluster.start(1, PROPERTIES)
  const { nodes } = cluster
  const { simulation } = nodes
  const { queue, group, topic } = await cluster.createQueue({ queue_mode: 'NORMAL' })
  const client = await nodes.connect(1)
  const configs = { 'remote.storage.enable': 'true', 'milena.remote.max.delay.ms': '0', 'local.retention.bytes': '0' }
  for (const [name, value] of Object.entries(configs)) await setConfig(client, topic, name, value)
  for (let body = 0; body < 12; body++) await cluster.send(queue, [body])
  const logs = [0, 1, 2].map((index) => nodes.services(1).replicas.partition(topic, index)!.log)
  await simulation.runUntil(() => logs.every((log) => log.logStartOffset === log.logEndOffset))
  simulation.bucket.faults.latencyMs = [1000, 1000]
  simulation.maxEventCount = simulation.eventCount + 1000
  t.not((await cluster.receive(group, 'time_wait=5')).length, 0)
})
