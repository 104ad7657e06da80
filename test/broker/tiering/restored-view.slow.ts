// Views of a tiered topic in a cluster that has no backups.

import t from 'tap'
import { loadForwarders } from '../../../broker/delivery/delay/delay.ts'
import { RESTORE, restored } from './backup-steps.ts'
import { EAGER, TieredCluster, TOPIC } from './harness.ts'

await loadForwarders()

await t.test('a tiered view goes on where it was after a restore', async (t) => {
  const endOf = ({ nodes }: TieredCluster) => nodes.services(1).replicas.partition('view', 0)!.log.logEndOffset
  const lost = await TieredCluster.start()
  const configs = { ...EAGER, 'remote.storage.enable': 'true', 'milena.view.source': TOPIC }
  await (await lost.client()).createTopic('view', 1, configs)
  await lost.produce(3)
  await lost.run(10_000)
  t.equal(endOf(lost), 3)
  await lost.nodes.stop(1)
  const cluster = await restored(lost, RESTORE)
  await cluster.produce(1)
  await cluster.run(3000)
  t.equal(endOf(cluster), 4)
})

await t.test('a view whose records were not saved is filled again, once', async (t) => {
  const endsOf = ({ nodes }: TieredCluster) =>
    ['tiered', 'local'].map((name) => nodes.services(1).replicas.partition(name, 0)!.log.logEndOffset)
  const lost = await TieredCluster.start()
  const client = await lost.client()
  await client.createTopic('tiered', 1, { ...EAGER, 'remote.storage.enable': 'true', 'milena.view.source': TOPIC })
  await client.createTopic('local', 1, { 'milena.view.source': TOPIC })
  await lost.produce(3)
  await lost.run(10_000)
  await lost.nodes.stop(1)
  const cluster = await restored(lost, RESTORE)
  t.strictSame(endsOf(cluster), [3, 3])
  await cluster.nodes.stop(1)
  await cluster.restart(1)
  await cluster.run(3000)
  await cluster.produce(1)
  await cluster.run(3000)
  t.strictSame(endsOf(cluster), [4, 4])
})

await t.test('a partial point saves no records of a view without their position', async (t) => {
  const lost = await TieredCluster.start()
  const configs = { ...EAGER, 'remote.storage.enable': 'true', 'milena.view.source': TOPIC }
  await (await lost.client()).createTopic('view', 1, configs)
  await lost.produce(3)
  await lost.run(10_000)
  lost.bucket.refusesPut = (key) => key.includes('/packs/')
  await lost.produce(2)
  await lost.run(60_000)
  await lost.nodes.stop(1)
  const cluster = await restored(lost, RESTORE)
  await cluster.run(3000)
  const endOf = (name: string) => cluster.nodes.services(1).replicas.partition(name, 0)!.log.logEndOffset
  t.strictSame([endOf(TOPIC), endOf('view')], [5, 5])
})
