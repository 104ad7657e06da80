import t from 'tap'
import { SessionlessPartitions } from '../../../../broker/delivery/sessionless/sessionless-partitions.ts'
import { batchOf } from '../../../harness/broker.ts'
import { Nodes } from '../../../harness/nodes.ts'
import { prepareGroup } from '../share/harness.ts'

const PROPERTIES = { 'offsets.topic.num.partitions': '1', 'share.coordinator.state.topic.num.partitions': '1' }

await t.test('a broker that begins to watch while records are there is notified without new ones', async (t) => {
  const nodes = await Nodes.start(1, PROPERTIES)
  const { simulation } = nodes
  const services = nodes.services(1)
  const client = await nodes.connect(1)
  const subscription = { groupId: 'g', topicId: await client.createTopic('q') }
  await prepareGroup(nodes, client, 'g', {})
  const topics = [{ topicName: 'q', partitions: [{ partitionIndex: 0, startOffset: 0n }] }]
  await client.request('FindCoordinator', 6, { keyType: 2, coordinatorKeys: [`g:${subscription.topicId}:0`] })
  await simulation.run(500)
  await client.request('AlterShareGroupOffsets', 0, { groupId: 'g', topics })
  await client.produce('q', batchOf(['a', 'b']))
  const limits = { maxRecords: 1, maxPayloadSize: 1000, lockDurationMs: 30_000, waitMs: 5000 }
  t.equal((await simulation.complete(services.sessionless.receive(subscription, limits))).records.length, 1)
  const notified: number[] = []
  const partitions = new SessionlessPartitions({ ...services, notify: (brokerId) => notified.push(brokerId) })
  const share = await simulation.complete(partitions.open(subscription, 0))
  await simulation.run(2000)
  partitions.watch(share, 7)
  await simulation.run(10)
  t.strictSame(notified, [7])
})
