import t from 'tap'
import { createReplicated } from '../../../../harness/nodes.ts'
import { EtcdCluster } from './etcd-cluster.ts'

t.test('a log that an earlier release has marked as tiered takes further records', async (t) => {
  const cluster = new EtcdCluster()
  await cluster.start(1)
  await createReplicated(await cluster.connect(1), 'before', [1])
  await cluster.stop(1)
  const { store } = cluster.etcd
  const [record, head] = ['/milena/default/cluster', '/milena/default/head']
  store.set(record, JSON.stringify({ ...JSON.parse(store.get(record)!), layout: 2 }))
  store.set(head, `${store.get(head)}:tiered`)
  await cluster.start(1)
  const client = await cluster.connect(1)
  await createReplicated(client, 'after', [1])
  const { topics } = await client.request('Metadata', 12, { topics: null, allowAutoTopicCreation: false })
  t.strictSame(topics.map(({ name }) => name).sort(), ['after', 'before'])
})
