// Work on the bucket that goes on after its sender has been replaced or lost.

import t from 'tap'
import { OWNER_PREFIX } from '../../../broker/tiering/ownership.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { EAGER, TieredCluster } from './harness.ts'

const RESTORE = { 'milena.remote.restore': 'true' }

t.test('a late marker of the lost cluster does not block a restore that was interrupted', async (t) => {
  const lost = await TieredCluster.start()
  await lost.tier(2)
  await lost.run(2000)
  const cluster = lost.afterDisaster()
  const { objects, counts } = cluster.bucket
  const last = [...objects.keys()].findLast((key) => key.startsWith(OWNER_PREFIX))!
  const sequence = String(Number.parseInt(last.slice(OWNER_PREFIX.length), 10) + 1).padStart(16, '0')
  void cluster.nodes.launch(1, { ...cluster.properties, ...RESTORE })
  await cluster.until(() => counts.put > 0)
  cluster.nodes.node(1).crash()
  objects.set(`${OWNER_PREFIX}${sequence}-ffffffffffffffff`, objects.get(last)!)
  await cluster.restart(1, RESTORE)
  await cluster.until(() => cluster.partition?.isLeader === true)
  await cluster.tier(1)
  t.strictSame(await cluster.consume(), cluster.written)
})

t.test('a backup coordinator that was replaced does not write its outdated state as the newest snapshot', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [1, 2, 3])
  await cluster.tier(2, 2)
  const ids = [1, 2, 3]
  const backupCoordinatorId = ids.find((id) => cluster.nodes.services(id).catalog.isLeader)!
  const { catalog } = cluster.nodes.services(backupCoordinatorId)
  const { kinds, sync } = catalog
  const held = Promise.withResolvers<void>()
  let isHeld = false
  // The backup coordinator has noted the state once it has listed the kinds. Its next step waits.
  catalog.kinds = () => {
    catalog.kinds = kinds
    catalog.sync = () => {
      catalog.sync = sync
      isHeld = true
      return held.promise.then(() => catalog.sync())
    }
    return catalog.kinds()
  }
  await cluster.until(() => isHeld)
  const partitions = [{ partitionIndex: 0, replicas: ids.filter((id) => id !== backupCoordinatorId) }]
  const move = { timeoutMs: 10_000, topics: [{ name: CATALOG_TOPIC, partitions }] }
  await (await cluster.client(1)).request('AlterPartitionReassignments', 0, move)
  await cluster.until(() => !catalog.isLeader)
  await cluster.deleteRecords(2)
  await cluster.until(() => cluster.keys.length === 1)
  await cluster.run(2000)
  const store = cluster.nodes.node(backupCoordinatorId).host.bucket!
  const { put } = store
  const keys: string[] = []
  store.put = (key, parts) => {
    keys.push(key)
    return put(key, parts)
  }
  held.resolve()
  await cluster.run(5000)
  t.strictSame(
    keys.filter((key) => !key.startsWith(OWNER_PREFIX)),
    [],
  )
})

t.test('a backup coordinator that is replaced while it renews the claim reports no failure', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [1, 2, 3])
  await cluster.tier(2)
  const ids = [1, 2, 3]
  const backupCoordinatorId = ids.find((id) => cluster.nodes.services(id).catalog.isLeader)!
  const store = cluster.nodes.node(backupCoordinatorId).host.bucket!
  const { put } = store
  const held = Promise.withResolvers<void>()
  let isHeld = false
  store.put = async (key, parts) => {
    await put(key, parts)
    if (!key.startsWith(OWNER_PREFIX)) return
    isHeld = true
    await held.promise
  }
  await cluster.until(() => isHeld)
  const partitions = [{ partitionIndex: 0, replicas: ids.filter((id) => id !== backupCoordinatorId) }]
  const move = { timeoutMs: 10_000, topics: [{ name: CATALOG_TOPIC, partitions }] }
  await (await cluster.client(1)).request('AlterPartitionReassignments', 0, move)
  await cluster.run(1000)
  held.resolve()
  await cluster.tier(2)
  await cluster.run(2000)
  t.notMatch(cluster.nodes.log(backupCoordinatorId), /maintenance has failed/)
})
