// The brokers in a Metadata response while all of them are fenced. librdkafka discards every broker that a response
// does not list, and its bootstrap servers too, so that an empty list disconnects it for ever.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { seed } from '../../../host/implementations.ts'

async function connectOnceListening(cluster: SimulatedCluster) {
  for (let attempt = 0; attempt < 1000; attempt++) {
    const client = await cluster.connect(1).catch(() => null)
    if (client !== null) return client
  }
  throw new Error('node 1 does not listen')
}

t.test('a broker that is not yet unfenced lists itself, and leads nothing', async (t) => {
  const cluster = new SimulatedCluster({}, seed, { etcdMembers: 1 })
  await cluster.start(1)
  await (await cluster.connect(1)).createTopic('orders')
  cluster.node(1).crash()
  const starting = cluster.launch(1)
  const client = await connectOnceListening(cluster)

  const early = await client.request('Metadata', 12, { topics: null })
  t.match(early.topics, [{ name: 'orders', partitions: [{ errorCode: ErrorCode.LEADER_NOT_AVAILABLE, leaderId: -1 }] }])
  t.strictSame(early.brokers, [{ nodeId: 1, host: 'node1', port: 9092, rack: null }])
  t.equal(early.controllerId, 1)

  await cluster.simulation.complete(starting)
  const later = await client.request('Metadata', 12, { topics: null })
  t.match(later.topics, [{ name: 'orders', partitions: [{ errorCode: ErrorCode.NONE, leaderId: 1 }] }])
  t.strictSame(later.brokers, early.brokers)
})
