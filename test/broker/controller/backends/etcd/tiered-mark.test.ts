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
  const { services } = await cluster.start(1)
  await createReplicated(await cluster.connect(1), 'after', [1])
  t.ok(['before', 'after'].every((name) => services.metadata.image.topics.byName(name)))
})
