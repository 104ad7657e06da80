// Several nodes share the download of a restore.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { ANY_REVISION, put } from '../../../broker/coordinator/catalog/entries.ts'
import { CHANGE_DOWNLOAD, epochSumOf } from '../../../broker/metadata/restore-progress.ts'
import { alterConfigs, topicResource } from '../../../client/admin/configs.ts'
import { startReassignments } from '../../../client/admin/reassignments.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { BACKUP, RESTORE } from './backup-steps.ts'
import { EAGER, TieredCluster, TOPIC } from './harness.ts'
import { adminOf, ask, imageOf, recordsOf, stallDownloads, untilServed } from './restore-steps.ts'

const WIDE = 'wide'
const INDEXES = [0, 1, 2, 3, 4, 5]
const SPREAD = { ...RESTORE, 'milena.remote.restore.nodes': '3' }
const ALL = [['0=v0'], ...INDEXES.map((index) => [`0=p${index}`])]

const lost = await TieredCluster.start(EAGER, [1, 2, 3], BACKUP)
await lost.tier(1)
const { simulation } = lost.nodes
await simulation.complete(createTopic(adminOf(lost), { name: WIDE, partitions: INDEXES.length, replicationFactor: 2 }))
const records = INDEXES.map((partition) => ({ partition, key: null, value: Buffer.from(`p${partition}`) }))
await simulation.complete(produceRecords(adminOf(lost), WIDE, records))
await ask(lost, 'take')

const wideOf = (cluster: TieredCluster) => imageOf(cluster).topics.byName(WIDE)!
const leadersOf = (cluster: TieredCluster) =>
  wideOf(cluster)
    .partitions.map(({ leader }) => leader)
    .sort()
const untilGrown = (cluster: TieredCluster) =>
  cluster.until(() => wideOf(cluster).partitions.every((one) => one.isr.length === 2 && one.leader === one.replicas[0]))

async function allRecordsOf(cluster: TieredCluster) {
  const all = [await recordsOf(cluster, TOPIC)]
  for (const index of INDEXES) all.push(await recordsOf(cluster, WIDE, index))
  return all
}

/** All nodes have their partitions, and cannot download them yet. */
async function stalled(properties: object) {
  const cluster = lost.afterDisaster()
  await cluster.restart(1, properties)
  const alone = await ask(cluster, 'progress')
  const resume = stallDownloads(cluster)
  for (const id of [2, 3]) await cluster.restart(id, BACKUP)
  await cluster.run(1500)
  return { cluster, resume, alone }
}

t.test('a restore that waits for nodes is listed with that reason', async (t) => {
  const cluster = lost.afterDisaster()
  await cluster.restart(1, SPREAD)
  await cluster.run(35_000)
  const problems = await cluster.nodes.simulation.complete(cluster.nodes.services(1).problems.ofNode())
  t.equal(problems.find(({ name }) => name === 'restore_waiting')?.detail, 'only 1 of 3 nodes have joined')
})

t.test("the catalog takes only the bucket's own entries until a second node has it", async (t) => {
  const cluster = lost.afterDisaster()
  await cluster.restart(1, SPREAD)
  const { catalog } = cluster.nodes.services(1)
  const write = () => cluster.nodes.simulation.complete(catalog.write([put({ name: 'note' }, 'a', 1, ANY_REVISION)]))
  await t.rejects(write(), /the restore waits for a second node/)
  t.ok(await ask(cluster, 'take'))
  await cluster.restart(2, BACKUP)
  t.ok(await write())
})

t.test('each node downloads its share, through a crash of each, and nothing is served before', async (t) => {
  const { cluster, resume, alone } = await stalled(SPREAD)
  t.match(alone.topics[0], { doneSize: 0, problem: 'only 1 of 3 nodes have joined' })
  t.strictSame(leadersOf(cluster), [1, 1, 2, 2, 3, 3])
  await t.rejects(ask(cluster, 'confirm'), /the restore has not ended/)
  const outdated = JSON.stringify({ topicId: wideOf(cluster).id, filledAt: epochSumOf(wideOf(cluster)) })
  for (const id of [1, 2, 3]) {
    cluster.nodes.node(id).crash()
    await cluster.restart(id, BACKUP)
  }
  await cluster.nodes.simulation.complete(
    alterConfigs(cluster.nodes.localClient(1).as(BROKER), topicResource(WIDE), { [CHANGE_DOWNLOAD]: outdated }),
  )
  for (const id of [1, 2, 3]) {
    t.match(await (await cluster.client(id)).fetch(WIDE, 0), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  }
  resume()
  await untilServed(cluster)
  await untilGrown(cluster)
  t.strictSame(await allRecordsOf(cluster), ALL)
  t.strictSame((await ask(cluster, 'take')).lacking, [])
})

t.test('the others take the share of a node that stays down', async (t) => {
  const { cluster, resume } = await stalled({ ...SPREAD, 'milena.auto.balance.delay.ms': '4000' })
  cluster.nodes.node(3).crash()
  resume()
  await cluster.until(() => leadersOf(cluster).every((id) => id === 1 || id === 2), 30_000)
  await cluster.restart(3, BACKUP)
  await untilServed(cluster)
  t.strictSame(await allRecordsOf(cluster), ALL)
})

t.test('a late download leaves the log of a replica that has become a follower', async (t) => {
  const cluster = lost.afterDisaster()
  const { nodes } = cluster
  for (const id of [1, 2]) await cluster.restart(id, SPREAD)
  const late = Promise.withResolvers<void>()
  const store = nodes.node(3).host.bucket!
  const { get } = store
  store.get = async (key, position, size) => {
    const bytes = await get(key, position, size)
    if (key.endsWith('.pack')) await late.promise
    return bytes
  }
  await cluster.restart(3, BACKUP)
  await cluster.run(1500)
  const admin = adminOf(cluster)
  const partition = wideOf(cluster).partitions.findIndex(({ leader }) => leader === 3)
  const moves = wideOf(cluster).partitions.flatMap(({ leader }, at) =>
    leader === 3 ? { topic: WIDE, partition: at, from: [3], to: [3, 1] } : [],
  )
  const unclean = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
  await nodes.simulation.complete(alterConfigs(admin, topicResource(WIDE), unclean))
  await nodes.simulation.complete(startReassignments(admin, moves))
  nodes.node(3).pause()
  await cluster.until(() => nodes.services(1).replicas.partition(WIDE, partition)?.isLeader === true)
  await nodes.simulation.complete(produceRecords(admin, WIDE, [{ partition, key: null, value: Buffer.from('new') }]))
  nodes.node(3).resume()
  await cluster.until(() => wideOf(cluster).partitions[partition]!.isr.includes(3))
  const replica = nodes.services(3).replicas.partition(WIDE, partition)!
  const { log } = replica
  late.resolve()
  await cluster.run(1000)
  t.strictSame([replica.log === log, replica.log.logEndOffset], [true, 2])
})

t.test('a restore goes on without nodes that never join', async (t) => {
  const cluster = lost.afterDisaster()
  await cluster.restart(1, { ...SPREAD, 'milena.auto.balance.delay.ms': '1000' })
  await untilServed(cluster)
  t.strictSame(await allRecordsOf(cluster), ALL)
})

t.test('after a restore on one node, the nodes that join get their share of the leaders', async (t) => {
  const cluster = lost.afterDisaster()
  for (const id of [1, 2, 3]) await cluster.restart(id, RESTORE)
  await untilGrown(cluster)
  const leaders = [...imageOf(cluster).topics.values()].flatMap(({ partitions }) =>
    partitions.map((one) => one.replicas[0]),
  )
  const counts = [1, 2, 3].map((id) => leaders.filter((leader) => leader === id).length)
  t.ok(Math.max(...counts) - Math.min(...counts) <= 1, `leaders by node: ${counts}`)
})
