// What an operator is told about the holds of a topic.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { topicHolds } from '../../../client/admin/holds.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { EAGER, TieredCluster, TOPIC } from './harness.ts'

await loadOperatorCalls()

async function holdsIn({ nodes }: TieredCluster): Promise<string[]> {
  const client = new WireClient(nodes.simulation.node('client').host, { bootstrap: [{ host: 'node1', port: 9092 }] })
  const { holds, failures } = await nodes.simulation.complete(topicHolds(client, TOPIC, [1]))
  if (failures[0]) throw failures[0].error
  return holds.map(({ reason, fromOffset }) => `${reason} ${fromOffset}`)
}

t.test('records are held until they are uploaded', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(2)
  await cluster.configure({ 'milena.remote.max.delay.ms': '600000', 'local.retention.ms': '-1' })
  await cluster.produce(1)
  t.strictSame(await holdsIn(cluster), ['upload 2'])
  await cluster.configure(EAGER)
  await cluster.evicted()
  t.strictSame(await holdsIn(cluster), [])
})

t.test('holds of compaction are listed only for a compacted topic, and end one by one', async (t) => {
  const cluster = await TieredCluster.start({ 'remote.storage.enable': 'false' }, [1, 2])
  await cluster.produce(3)
  await cluster.nodes.stop(2)
  const [release] = [1, 2].map((compaction) => cluster.partition!.hold({ reason: 'backup', compaction }))
  t.strictSame(await holdsIn(cluster), [])
  await cluster.configure({ 'cleanup.policy': 'compact' })
  t.strictSame(await holdsIn(cluster), ['backup 1', 'replica 0'])
  release()
  await cluster.restart(2)
  await cluster.run(5000)
  t.strictSame(await holdsIn(cluster), ['backup 2'])
})

for (const isTiered of [false, true]) {
  t.test(
    `a listed hold keeps the expired records of a ${isTiered ? 'tiered' : 'local'} log until it ends`,
    async (t) => {
      const cluster = await TieredCluster.start(isTiered ? undefined : { 'remote.storage.enable': 'false' })
      const release = cluster.partition!.hold({ reason: 'backup', retention: 0 })
      await (isTiered ? cluster.tier(2) : cluster.produce(2))
      await cluster.configure({ 'retention.ms': '1000' })
      await cluster.run(40_000)
      t.strictSame(await holdsIn(cluster), ['backup 0'])
      release()
      await cluster.run(40_000)
      t.equal(cluster.partition!.log.earliestOffset, 2)
    },
  )
}
