// Tiered partitions through changes of leader, lost disks, and other clusters at their bucket.

import t from 'tap'
import { batchOf } from '../../harness/broker.ts'
import { createReplicated } from '../../harness/nodes.ts'
import { EAGER, EARLIEST, TIERING, TieredCluster, TOPIC } from './harness.ts'

const leads = (cluster: TieredCluster, id: number) => () => cluster.leaderId === id && cluster.partition!.isLeader

t.test('KAFKA-20732: a new leader counts no segment twice, and goes on where the last one stopped', async (t) => {
  const limits = { 'retention.bytes': '4500', 'local.retention.ms': '-2' }
  const cluster = await TieredCluster.start({ ...EAGER, ...limits }, [2, 3])
  for (let count = 1; count <= 4; count++) {
    await cluster.produce(1, { size: 1000 })
    await cluster.until(() => cluster.manifest?.endOffset === count)
  }
  cluster.nodes.node(2).kill()
  await cluster.until(leads(cluster, 3))
  await cluster.run(5000)
  t.equal(await cluster.listOffset(EARLIEST), 0)
  await cluster.configure({ 'local.retention.ms': '1' })
  await cluster.tier(1)
  t.strictSame(await cluster.consume(), cluster.written)
  t.equal(cluster.keys.length, 5)
})

t.test('a replica that was away copies only the local records, and then serves all as the leader', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [2, 3])
  await cluster.tier(2)
  await cluster.nodes.stop(3)
  await cluster.tier(3, 3)
  await cluster.configure({ 'local.retention.ms': '600000' })
  await cluster.produce(2)
  const reads = cluster.bucket.counts.get
  await cluster.restart(3)
  await cluster.until(() => cluster.partition?.leader?.isr.members.length === 2)
  t.equal(cluster.nodes.services(3).replicas.partition(TOPIC, 0)?.log.logStartOffset, 8)
  t.ok(cluster.bucket.counts.get - reads <= 1, 'only an upload was verified')
  await cluster.nodes.stop(2)
  await cluster.until(leads(cluster, 3))
  t.strictSame(await cluster.consume(), cluster.written)
})

t.test('an unclean election loses nothing that is in the bucket', async (t) => {
  const cluster = await TieredCluster.start({ ...EAGER, 'unclean.leader.election.enable': 'true' }, [2, 3])
  await cluster.tier(2)
  await cluster.nodes.stop(3)
  await cluster.tier(3, 3)
  cluster.nodes.node(2).kill()
  await cluster.restart(3)
  await cluster.until(leads(cluster, 3), 600_000)
  await cluster.tier(2)
  t.strictSame(await cluster.consume(), cluster.written)
  await cluster.restart(2)
  await cluster.until(() => cluster.partition?.leader?.isr.members.length === 2)
  await cluster.nodes.stop(3)
  await cluster.until(leads(cluster, 2))
  t.strictSame(await cluster.consume(), cluster.written)
})

t.test('an elected replica sets aside its records whose offsets the bucket has from another leader', async (t) => {
  const cluster = await TieredCluster.start({ ...EAGER, 'unclean.leader.election.enable': 'true' }, [3, 2])
  const replace = async (oldId: number, newId: number) => {
    cluster.nodes.node(oldId).kill()
    await cluster.restart(newId)
    await cluster.until(leads(cluster, newId), 600_000)
  }
  await cluster.tier(2)
  await cluster.nodes.stop(2)
  await (await cluster.nodes.connect(3)).produce(TOPIC, batchOf(['only on node 3']))
  await replace(3, 2)
  await cluster.tier(3, 3)
  await replace(2, 3)
  const { disk } = cluster.nodes.node(3)
  const folder = `/data/${disk.names('/data').find((name) => name.endsWith('-stray'))}/records`
  t.ok(Buffer.concat(disk.names(folder).map((name) => disk.bytes(`${folder}/${name}`))).includes('only on node 3'))
})

t.test('a leader that is paused in an upload harms nothing when it resumes', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [2, 3])
  await cluster.tier(2)
  const store = cluster.nodes.node(2).host.bucket!
  const { put } = store
  store.put = (key, parts) => {
    if (key.endsWith('.segment')) cluster.nodes.node(2).pause()
    return put(key, parts)
  }
  await cluster.produce(2)
  await cluster.until(leads(cluster, 3))
  store.put = put
  await cluster.tier(3)
  cluster.nodes.node(2).resume()
  await cluster.run(65_000)
  t.strictSame(await cluster.consume(), cluster.written)
  t.strictSame(
    cluster.keys.map((key) => key.split('/').at(-1)),
    cluster.manifest?.extents.map(({ name }) => name),
  )
})

t.test('a second cluster neither writes to a bucket in use nor deletes from it', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(2, 2)
  const other = cluster.afterDisaster().nodes
  await other.start(1, TIERING)
  const client = await other.connect(1)
  await createReplicated(client, TOPIC, [1], { 'remote.storage.enable': 'true', ...EAGER })
  await other.simulation.run(2000)
  await client.produce(TOPIC, batchOf(['kept']))
  await other.simulation.run(70_000)
  t.match(other.log(1), /another cluster uses the bucket/)
  t.match(other.simulation.bucket.counts, { put: 0, delete: 0 })
  t.equal((await client.fetch(TOPIC, 0)).read.length, 1)
})

t.test('a cluster stops writing and deleting once another has taken its bucket over', async (t) => {
  const cluster = await TieredCluster.start()
  await cluster.tier(2, 2)
  cluster.bucket.objects.set('v1/owner/0000000000099999-ab', new Uint8Array(1))
  await cluster.run(15_000)
  const { put, delete: deletions } = cluster.bucket.counts
  await cluster.produce(1)
  await cluster.deleteRecords(2)
  await cluster.run(20_000)
  t.match(cluster.bucket.counts, { put, delete: deletions })
  t.match(cluster.nodes.log(1), /milena.remote.adopt=0000000000099999-ab/)
  await cluster.restart(1, { 'milena.remote.adopt': '0000000000099999-ab' })
  await cluster.until(() => cluster.manifest?.endOffset === 5)
  t.strictSame(await cluster.consume(2), cluster.written.slice(2))
})
