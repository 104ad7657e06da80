// A cluster comes back from its bucket after the loss of every node.

import { gunzipSync } from 'node:zlib'
import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { catalogKind, put } from '../../../broker/coordinator/catalog/entries.ts'
import { credentialsOf } from '../../../broker/metadata/keyed-records.ts'
import { alterTopicConfigs } from '../../../client/admin/configs.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { readRecords } from '../../../client/records/reader.ts'
import { highestIdRecord } from '../../../schemas/topic-records.ts'
import { createReplicated, masterKey } from '../../harness/nodes.ts'
import { EAGER, EARLIEST_LOCAL, TieredCluster, TOPIC } from './harness.ts'

const ACCESS_KEYS = catalogKind<string>('access-key')
const RESTORE = { 'milena.remote.restore': 'true' }
const WITHOUT_KEY = { 'milena.encryption.key.file': undefined }
const GROUPS = [
  { id: 'readers', type: 'classic' },
  { id: 'workers', type: 'share' },
] as const

/** Three records are tiered, and two more are only on disk. The second group is set past the third. */
async function filled(configs = {}, replicas = [1], properties = {}) {
  const cluster = await TieredCluster.start({ ...EAGER, ...configs }, replicas, properties)
  const { simulation } = cluster.nodes
  await cluster.tier(1, 2)
  const client = await cluster.client(1)
  await client.createTopic('plain')
  const credential = { name: 'ada', mechanism: 1, iterations: 4096, salt: Buffer.from('salt') }
  const upsertions = [{ ...credential, saltedPassword: Buffer.alloc(32, 7) }]
  await client.request('AlterUserScramCredentials', 0, { deletions: [], upsertions })
  await simulation.complete(cluster.nodes.services(1).catalog.write([put(ACCESS_KEYS, 'id', 'top-secret', -1)]))
  const admin = cluster.nodes.localClient(1).as(BROKER)
  for (const [index, group] of GROUPS.entries()) {
    const offsets = [{ topic: TOPIC, partition: 0, offset: BigInt(2 + 2 * index) }]
    await simulation.complete(setGroupOffsets(admin, group, offsets))
  }
  await cluster.run(2000)
  await cluster.configure({ 'milena.remote.max.delay.ms': '600000', 'local.retention.ms': '600000' })
  await cluster.produce(2)
  await cluster.run(2000)
  return cluster
}

async function offsetsOf({ nodes }: TieredCluster) {
  const admin = nodes.localClient(1).as(BROKER)
  const all = await nodes.simulation.complete(Promise.all(GROUPS.map((group) => groupOffsets(admin, group))))
  return all.map(([first]) => first?.offset)
}

function schemasOf({ nodes }: TieredCluster) {
  const read = async () => {
    const pairs = []
    for await (const { key, value } of readRecords(nodes.localClient(1).as(BROKER), '_schemas')) {
      pairs.push(`${Buffer.from(key!)}=${value && Buffer.from(value)}`)
    }
    return pairs
  }
  return nodes.simulation.complete(read())
}

/** The object, and the contents of each frame in it that is compressed but not encrypted. */
function* contentsOf(bytes: Buffer): Generator<Buffer> {
  yield bytes
  const gzipStart = Buffer.from('1f8b080000000000', 'hex')
  for (let at = bytes.indexOf(gzipStart); at >= 0; at = bytes.indexOf(gzipStart, at + 1)) {
    yield gunzipSync(bytes.subarray(at, at + bytes.readUInt32BE(at - 4)))
  }
}

const hasInBucket = ({ bucket }: TieredCluster, text: string) =>
  bucket.objects.values().some((bytes) => contentsOf(Buffer.from(bytes)).some((one) => one.includes(text)))

t.test('topics, keys, users and offsets come back, and the replicas grow again as nodes join', async (t) => {
  const properties = { 'offsets.topic.replication.factor': '3' }
  const lost = await filled({ 'milena.encryption.enable': 'true' }, [1, 2, 3], properties)
  t.notOk(hasInBucket(lost, 'top-secret') || hasInBucket(lost, 'readers'))
  const cluster = lost.afterDisaster()
  await cluster.restart(1, { ...properties, ...RESTORE })
  await cluster.until(() => cluster.partition?.isLeader === true)
  const { metadata, catalog } = cluster.nodes.services(1)
  t.equal(await cluster.listOffset(EARLIEST_LOCAL), 3, 'no record was downloaded')
  t.strictSame(await offsetsOf(cluster), [2n, 3n])
  t.equal(credentialsOf(metadata.image)[0]?.name, 'ada')
  t.equal(catalog.get(ACCESS_KEYS, 'id')?.value, 'top-secret')
  t.match(cluster.nodes.log(1), /restored without their records topics=plain\b/)
  cluster.written.length = 3
  await cluster.produce(2)
  for (const id of [2, 3]) await cluster.restart(id, { ...properties, ...RESTORE })
  await cluster.until(() => cluster.partition?.leader?.isr.members.length === 3)
  await cluster.configure(EAGER)
  await cluster.evicted()
  t.strictSame(await cluster.consume(), cluster.written)
})

t.test('without a master key, secrets stay out of the bucket, and the restore says so', async (t) => {
  const lost = await filled({}, [1], WITHOUT_KEY)
  t.notOk(hasInBucket(lost, 'top-secret'))
  const cluster = lost.afterDisaster()
  await t.rejects(cluster.restart(1, RESTORE), /is not encrypted, but this node has a master key/)
  await cluster.restart(1, { ...WITHOUT_KEY, ...RESTORE })
  await cluster.until(() => cluster.partition?.isLeader === true)
  t.strictSame(await cluster.consume(), lost.written.slice(0, 3))
  t.match(cluster.nodes.log(1), /the snapshot has left these out topic-records=1 access-key=1/)
})

t.test("the registry's topic comes back, and skips the ids that may have been issued since", async (t) => {
  const lost = await TieredCluster.start(EAGER, [1, 2, 3])
  await lost.tier(1)
  const admin = lost.nodes.localClient(1).as(BROKER)
  const write = async (...pairs: [string, string | null][]) => {
    const records = pairs.map(([key, value]) => ({ key: Buffer.from(key), value: value ? Buffer.from(value) : null }))
    await lost.nodes.simulation.complete(produceRecords(admin, '_schemas', records))
    await lost.run(2000)
  }
  const configs = { 'cleanup.policy': 'compact', 'min.insync.replicas': '2' }
  await lost.nodes.simulation.complete(
    createTopic(admin, { name: '_schemas', partitions: 1, replicationFactor: 3, configs }),
  )
  await write(['a', 'first'], ['b', 'deleted'], ['large', 'x'.repeat(5000)], ['c', 'kept'])
  await lost.nodes.simulation.complete(
    alterTopicConfigs(admin, new Map([['_schemas', { 'max.message.bytes': '999' }]])),
  )
  await write(['b', null], ['a', 'second'], [highestIdRecord(7).key, highestIdRecord(7).value])

  const cluster = lost.afterDisaster()
  await cluster.restart(1, RESTORE)
  const ids = [7, 1_000_007].map(highestIdRecord).map(({ key, value }) => `${key}=${value}`)
  t.strictSame(await schemasOf(cluster), [
    'a=first',
    'b=deleted',
    `large=${'x'.repeat(5000)}`,
    'c=kept',
    'b=null',
    'a=second',
    ...ids,
  ])
  t.notMatch(cluster.nodes.log(1), /restored without their records/)
})

t.test("snapshots go on with the last schemas while the registry's topic has no leader", async (t) => {
  const lost = await TieredCluster.start(EAGER, [1, 2, 3], { 'offsets.topic.replication.factor': '3' })
  await lost.tier(1)
  await createReplicated(await lost.nodes.connect(1), '_schemas', [3], { 'cleanup.policy': 'compact' })
  const records = [{ key: Buffer.from('a'), value: Buffer.from('first') }]
  await lost.nodes.simulation.complete(produceRecords(lost.nodes.localClient(1).as(BROKER), '_schemas', records))
  await lost.run(2000)
  lost.nodes.node(3).crash()
  await lost.run(20_000)
  await lost.tier(1)
  await lost.run(10_000)
  t.match(lost.nodes.log(1) + lost.nodes.log(2), /restore points lack .*_schemas-0/)

  const cluster = lost.afterDisaster()
  await cluster.restart(1, RESTORE)
  await cluster.until(() => cluster.partition?.isLeader === true)
  t.strictSame(await cluster.consume(), lost.written)
  t.equal((await schemasOf(cluster))[0], 'a=first')
})

t.test('a restore that cannot work stops the start, and changes nothing in the bucket', async (t) => {
  const lost = await filled()
  const cluster = lost.afterDisaster()
  cluster.nodes.writeFile(1, '/keys', masterKey(2))
  await t.rejects(cluster.restart(1, RESTORE), /master key/)
  cluster.nodes.writeFile(1, '/keys', masterKey(1))
  const renewal = () => cluster.bucket.objects.set('v1/owner/0000000000099999-ab', Buffer.from('{}'))
  cluster.nodes.simulation.schedule(2000, renewal)
  await t.rejects(cluster.restart(1, RESTORE), /still uses the bucket/)
  cluster.bucket.objects.clear()
  await t.rejects(cluster.restart(1, RESTORE), /has no usable snapshot/)
  t.match(cluster.bucket.counts, { put: 0, delete: 0 })
})

t.test('a restore goes on after a crash at any point', async (t) => {
  const lost = await filled()
  const cluster = lost.afterDisaster()
  const { simulation } = cluster.nodes
  let crashCount = 0
  for (let isDone = false, lifeMs = 3900; !isDone && crashCount < 100; lifeMs += 15) {
    const starting = cluster.nodes.launch(1, { ...cluster.properties, ...RESTORE })
    void starting.then(() => {
      isDone = true
    })
    const hasClaimed = cluster.bucket.counts.put > 0
    await simulation.run(hasClaimed ? (lifeMs - 3900) / 3 : lifeMs)
    if (isDone) break
    cluster.nodes.node(1).crash()
    crashCount++
  }
  t.ok(crashCount > 3 && crashCount < 100, `${crashCount} crashes`)
  await cluster.until(() => cluster.partition?.isLeader === true)
  t.strictSame(await cluster.consume(), lost.written.slice(0, 3))
  t.strictSame(await offsetsOf(cluster), [2n, 3n])
})

t.test('a second restore, before the replicas have grown again, still knows how many there were', async (t) => {
  let cluster = await TieredCluster.start(EAGER, [1, 2, 3])
  for (let count = 0; count < 2; count++) {
    await cluster.tier(1)
    await cluster.run(2000)
    cluster = cluster.afterDisaster()
    await cluster.restart(1, RESTORE)
    await cluster.until(() => cluster.partition?.isLeader === true)
  }
  for (const id of [2, 3]) await cluster.restart(id)
  await cluster.until(() => cluster.partition?.leader?.isr.members.length === 3)
  t.strictSame(await cluster.consume(), cluster.written)
})

t.test('a group comes back whose offsets do not fit into one batch', async (t) => {
  const lost = await filled()
  const group = { id: 'g'.repeat(30_000), type: 'classic' } as const
  const offsets = Array.from({ length: 40 }, (_, partition) => ({ topic: 'wide', partition, offset: 0n }))
  const asBroker = ({ nodes }: TieredCluster) => nodes.localClient(1).as(BROKER)
  await lost.configure(EAGER)
  await (await lost.client()).createTopic('wide', offsets.length)
  for (const one of offsets) await lost.nodes.simulation.complete(setGroupOffsets(asBroker(lost), group, [one]))
  await lost.run(2000)
  const cluster = lost.afterDisaster()
  await cluster.restart(1, RESTORE)
  t.equal((await cluster.nodes.simulation.complete(groupOffsets(asBroker(cluster), group))).length, offsets.length)
})
