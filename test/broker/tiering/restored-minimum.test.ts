// A restore keeps the min.insync.replicas that a user has chosen, and does not turn a default into such a choice.

import t from 'tap'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { KEY_PATH, masterKey } from '../../harness/nodes.ts'
import { BACKUP, configureCluster, RESTORE } from './backup-steps.ts'
import { TieredCluster, TOPIC } from './harness.ts'
import { adminOf, ask, beginRestore, imageOf, untilServed } from './restore-steps.ts'

const MIN_ISR = 'min.insync.replicas'
const PLAIN = { 'remote.storage.enable': 'false' }

const create = (cluster: TieredCluster, name: string, replicationFactor: number, configs = {}) =>
  cluster.nodes.simulation.complete(createTopic(adminOf(cluster), { name, replicationFactor, configs }))

/** The number of replicas, and the minimum. */
function shapesOf(cluster: TieredCluster, ...names: string[]): string[] {
  const { config } = cluster.nodes.services(1)
  const factorOf = (name: string) => imageOf(cluster).topics.partition(name, 0)!.replicas.length
  return names.map((name) => `${factorOf(name)}/${config.logConfigFor(name).minInsyncReplicas}`)
}

async function restoredOnThree(lost: TieredCluster): Promise<TieredCluster> {
  await lost.run(1000)
  await ask(lost, 'take')
  const cluster = lost.afterDisaster()
  for (const id of [1, 2, 3]) await cluster.restart(id, RESTORE)
  await untilServed(cluster)
  await cluster.run(10_000)
  return cluster
}

t.test("a restored cluster's defaults still follow the number of replicas", async (t) => {
  const lost = await TieredCluster.start(PLAIN, [1, 2, 3], BACKUP)
  await create(lost, 'pair', 2)
  await create(lost, 'loose', 3, { [MIN_ISR]: '1' })
  const cluster = await restoredOnThree(lost)
  await create(cluster, 'new', 2)
  t.strictSame(shapesOf(cluster, TOPIC, 'pair', 'loose', 'new'), ['3/2', '2/1', '3/1', '2/1'])
})

t.test('a restored cluster keeps the minimum of 1 that a user has chosen', async (t) => {
  const lost = await TieredCluster.start(PLAIN, [1, 2, 3], BACKUP)
  await configureCluster(lost, { [MIN_ISR]: '1' })
  t.strictSame(shapesOf(await restoredOnThree(lost), TOPIC), ['3/1'])
})

for (const [whose, minimum] of Object.entries({ nobody: 2, cluster: 1, topic: 1 })) {
  t.test(`a topic that had a minimum of 1, chosen for ${whose}, comes back with ${minimum}`, async (t) => {
    const cluster = await TieredCluster.start(PLAIN, [1], BACKUP)
    const change = (type: 'broker' | 'topic', name: string, value: string) =>
      cluster.nodes.simulation.complete(alterConfigs(adminOf(cluster), { type, name }, { [MIN_ISR]: value }))
    if (whose === 'cluster') await change('broker', '', '1')
    if (whose === 'topic') await change('topic', TOPIC, '1')
    await cluster.produce(1)
    const { id: point } = await ask(cluster, 'take')
    for (const id of [2, 3]) {
      cluster.nodes.writeFile(id, KEY_PATH, masterKey(1))
      await cluster.restart(id, BACKUP)
    }
    if (whose === 'cluster') await change('broker', '', '2')
    await cluster.run(10_000)
    await beginRestore(cluster, 'copy', { point })
    await untilServed(cluster)
    t.equal(cluster.nodes.services(1).config.logConfigFor('copy').minInsyncReplicas, minimum)
  })
}
