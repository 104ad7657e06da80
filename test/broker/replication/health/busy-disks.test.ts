// Disks that work through a long queue of fsyncs are busy, and not hung.

import t from 'tap'
import { batchOf } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { creatableTopic } from '../../../sim/placement.ts'

const PARTITIONS = 200

await t.test('a log that waits for the fsyncs of others makes no broker unhealthy', async (t) => {
  const cluster = await SimulatedCluster.start(3, { 'milena.journal.size': '0' })
  const client = await cluster.connect(2)
  const topics = [creatableTopic('t', PARTITIONS, () => [2, 3, 1])]
  await client.request('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  await cluster.simulation.run(2000)
  for (const id of [1, 2, 3]) cluster.node(id).disk.options.syncLatencyMs = [1200, 1500]
  const partitionData = Array.from({ length: PARTITIONS }, (_, index) => ({ index, records: batchOf(['x']) }))
  const startMs = cluster.simulation.nowMs
  const request = { acks: -1, timeoutMs: 60_000, topicData: [{ name: 't', partitionData }] }
  const { responses } = await client.request('Produce', 9, request)
  t.ok(cluster.simulation.nowMs - startMs > 8000, 'the queue is longer than the limit for a stall')
  t.same([...new Set(responses[0]!.partitionResponses.map(({ errorCode }) => errorCode))], [0])
  for (const id of [1, 2, 3]) t.notMatch(cluster.node(id).logger.lines().join('\n'), /this broker is unhealthy/)
})
