// A tiered view in a cluster that has no backups.

import t from 'tap'
import { loadMovers } from '../../../broker/delivery/delay/delay.ts'
import { RESTORE, restored } from './backup-steps.ts'
import { EAGER, TieredCluster, TOPIC } from './harness.ts'

await loadMovers()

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
