import t from 'tap'
import { Broker } from '../../../../broker/assembly/broker.ts'
import { PeerClient } from '../../../../client/connection/peer-client.ts'
import { realHost } from '../../../../host/real/host.ts'

// On a real clock, because simulated time stands still while a request is handled.
t.test("a client quota does not throttle a broker's heartbeats", async (t) => {
  const broker = await Broker.start({ properties: { listeners: 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0' } })
  t.teardown(() => broker.stop())
  const admin = new PeerClient(realHost(), broker.listeners[0]!.address, 'admin')
  const { nodes } = await admin.send('DescribeQuorum', {
    topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
  })
  const peer = new PeerClient(realHost(), nodes[0]!.listeners[0]!, 'peer')
  const heartbeat = { brokerId: 2, currentMetadataOffset: 0n, wantFence: true, wantShutDown: false }
  await peer.send('BrokerHeartbeat', heartbeat)
  const entity = [{ entityType: 'client-id', entityName: 'peer' }]
  const ops = [{ key: 'request_percentage', value: 1e-9, remove: false }]
  await admin.send('AlterClientQuotas', { entries: [{ entity, ops }], validateOnly: false })
  t.equal((await peer.send('BrokerHeartbeat', heartbeat)).throttleTimeMs, 0)
  const describe = { includeClusterAuthorizedOperations: false, endpointType: 2 }
  t.equal((await peer.send('DescribeCluster', describe)).throttleTimeMs, 1000, 'other requests are throttled')
  for (const client of [admin, peer]) client.close()
})
