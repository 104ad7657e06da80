// The brokers in a Metadata response while none is unfenced. librdkafka discards every broker that a response
// does not list, and its bootstrap servers too, so that an empty list disconnects it for ever.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { SimulatedBroker } from '../../../harness/broker.ts'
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

t.test('a broker that has been unregistered lists itself', async (t) => {
  const world = await SimulatedBroker.start(t, { 'broker.rack': 'east' })
  const client = await world.connect()
  await client.createTopic('orders')
  await client.request('UnregisterBroker', 0, { brokerId: 1 })

  const { brokers, topics } = await client.request('Metadata', 12, { topics: null })
  t.strictSame((await client.request('DescribeCluster', 2, { includeFencedBrokers: true })).brokers, [])
  t.match(topics, [{ name: 'orders', partitions: [{ leaderId: -1 }] }])
  t.strictSame(brokers, [{ nodeId: 1, host: 'broker', port: 9092, rack: 'east' }])
  await world.stop()
})

t.test('a listener that is not advertised lists no address, and the start warns of it', async (t) => {
  const world = await SimulatedBroker.start(t, {
    listeners: 'HIDDEN://broker:9092,PLAINTEXT://broker:9094',
    'advertised.listeners': 'PLAINTEXT://broker:9094',
    'listener.security.protocol.map': 'HIDDEN:PLAINTEXT,PLAINTEXT:PLAINTEXT',
  })
  const client = await world.connect()
  t.strictSame((await client.request('Metadata', 12, { topics: null })).brokers, [])
  t.match(world.logLines(), /WARN.*advertised.listeners lacks HIDDEN/i)
  t.notMatch(world.logLines(), /lacks PLAINTEXT/)
  await world.stop()
})
