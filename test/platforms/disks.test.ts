// A whole broker on simulated disks that behave like those of macOS and Windows.

import { resolve } from 'node:path'
import t from 'tap'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { batchOf, type Client, SimulatedBroker } from '../harness/broker.ts'
import { move, placesOf, TWO } from '../harness/log-dirs.ts'
import { QUICK_CLEANUP } from './storage-checks.ts'

const MACOS = { ignoresCase: true }
const WINDOWS = { ignoresCase: true, hasWindowsRules: true }
const TWINS = ['Orders', 'orders', 'ORDERS']
/** These would meet the metadata log, a file of the journal, and devices. */
const AWKWARD = ['__CLUSTER_METADATA', '.MILENA-JOURNAL', 'con', 'con.orders', 'NUL.txt', 'dot.']

async function valuesOf(client: Client, topic: string, fromOffset = 0): Promise<string[]> {
  const values: string[] = []
  for (let offset = fromOffset; ;) {
    const { errorCode, read } = await client.fetch(topic, offset, { maxWaitMs: 1 })
    if (errorCode !== ErrorCode.NONE) throw new Error(`fetching ${topic} at ${offset} failed with ${errorCode}`)
    const records = read.filter((record) => record.offset >= offset)
    if (records.length === 0) return values
    values.push(...records.map(({ value }) => Buffer.from(value).toString()))
    offset = records.at(-1).offset + 1
  }
}

/** Each topic gets one record, which holds its name. */
async function fill(client: Client, topics: readonly string[]): Promise<void> {
  for (const topic of topics) await client.createTopic(topic)
  // In the other order, because a directory is created by the first write.
  for (const topic of topics.toReversed()) await client.produce(topic, batchOf([topic]))
}

async function checkFilled(t, client: Client, topics: readonly string[], when: string): Promise<void> {
  for (const topic of topics) t.same(await valuesOf(client, topic), [topic], `${topic} ${when}`)
}

const deleteTopic = (client: Client, topic: string) =>
  client.request('DeleteTopics', 5, { topicNames: [topic], timeoutMs: 10_000 })

for (const [platform, disk] of Object.entries({ macOS: MACOS, Windows: WINDOWS })) {
  t.test(`${platform}: topics whose names differ only in case keep their own records`, async (t) => {
    const world = await SimulatedBroker.start(t, QUICK_CLEANUP, disk)
    let client = await world.connect()
    await fill(client, [...TWINS, ...AWKWARD])
    let strays: string[] = []
    const directories = () =>
      world.node.disk.names('/data').filter((name) => /^(\d\+)?orders/i.test(name) && !strays.includes(name))
    t.same(directories(), ['1+orders-0', '2+ORDERS-0', 'Orders-0'])
    // Only a disk with an fsync of directories is sure to get through a power failure.
    if (disk === MACOS) world.node.crash()
    await world.restart()
    client = await world.connect()
    await checkFilled(t, client, [...TWINS, ...AWKWARD], 'after a crash')
    // A power failure may keep a segment and lose its topic id. The journal then fills a new folder.
    strays = world.node.disk.names('/data').filter((name) => name.endsWith('-stray'))
    for (const name of strays) t.notOk(world.node.disk.names(`/data/${name}`).includes('partition.metadata'), name)

    // Folders that the journal has made again may have other numbers.
    const freed = directories().find((name) => name.endsWith('Orders-0'))
    for (const topic of ['Orders', ...AWKWARD]) await deleteTopic(client, topic)
    await fill(client, ['oRDERS', 'Orders'])
    await world.simulation.run(2000)
    t.equal(directories().length, 4)
    t.ok(directories().includes(freed.replace('Orders', 'oRDERS')), 'the name of a deleted partition is free again')
    await world.stop()
    await world.restart()
    await checkFilled(t, await world.connect(), [...TWINS, 'oRDERS'], 'after deletions and a stop')
    t.notMatch(world.logLines(), /ERROR|stays on disk/)
    t.equal(world.logLines().split('set aside').length - 1, strays.length)
    t.equal(/may not survive a power failure/.test(world.logLines()), disk === WINDOWS)
  })

  t.test(`${platform}: a partition moves to a log directory that has its name in another case`, async (t) => {
    const world = await SimulatedBroker.start(t, TWO, disk)
    const client = await world.connect()
    const topics = [...TWINS, 'aux.log']
    await fill(client, topics)
    for (const path of ['/a', '/b']) {
      for (const topic of topics) t.equal(await move(client, topic, 0, path), ErrorCode.NONE)
      await world.simulation.run(3000)
      for (const topic of topics) t.same(await placesOf(client, topic), [resolve(path)])
    }
    await world.restart()
    await checkFilled(t, await world.connect(), topics, 'after moves and a kill')
    t.notMatch(world.logLines(), /ERROR|set aside|stays on disk/)
  })
}

t.test('a disk that respects case has the names of Kafka, and opens those of a disk that ignores it', async (t) => {
  const world = await SimulatedBroker.start(t)
  await fill(await world.connect(), [...TWINS, 'con.orders'])
  await world.stop()
  const names = world.node.disk.names('/data').filter((name) => /orders/i.test(name))
  t.same(names, ['ORDERS-0', 'Orders-0', 'con.orders-0', 'orders-0'])
  world.node.host.disk.rename('/data/orders-0', '/data/1+orders-0')
  await world.restart()
  await checkFilled(t, await world.connect(), TWINS, 'in a copied directory')
  await world.stop()
  world.node.host.disk.makeDirectory('/data/orders-0')
  await t.rejects(world.restart(), /data\/orders-0.* holds the same partition as .*data\/1\+orders-0/)
})

t.test('a partition whose numbered name would be too long is unavailable, and leaves its twin alone', async (t) => {
  const world = await SimulatedBroker.start(t, {}, MACOS)
  const client = await world.connect()
  const [first, second] = ['a', 'A'].map((letter) => letter.repeat(249))
  await client.createTopic(first, 1001)
  await client.createTopic(second, 1001)
  await world.simulation.run(1000)
  t.equal((await client.produce(first, batchOf(['kept']), { index: 1000 })).errorCode, ErrorCode.NONE)
  t.equal((await client.produce(second, batchOf(['x']), { index: 999 })).errorCode, ErrorCode.NONE)
  t.equal((await client.produce(second, batchOf(['x']), { index: 1000 })).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  t.match(world.logLines(), /the name is too long for a disk that ignores case/)
  await deleteTopic(client, second)
  t.equal((await client.fetch(first, 0, { index: 1000 })).read.length, 1)
})

t.test('Windows: retention and compaction remove segments', async (t) => {
  const world = await SimulatedBroker.start(t, QUICK_CLEANUP, WINDOWS)
  const client = await world.connect()
  await client.createTopic('expiring', 1, { 'retention.ms': '1000', 'segment.ms': '100' })
  const compacting = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01' }
  await client.createTopic('compacted', 1, { ...compacting, 'segment.ms': '100' })
  for (let round = 0; round < 5; round++) {
    const records = [{ key: Buffer.from('key'), value: Buffer.from(String(round)) }]
    for (const topic of ['expiring', 'compacted']) {
      await client.produce(topic, buildBatch({ timestamp: world.node.wallClockMs(), records }))
    }
    await world.simulation.run(200)
  }
  await world.simulation.run(5000)
  await world.restart()
  const again = await world.connect()
  t.equal((await again.fetch('expiring', 5)).logStartOffset, 5n)
  t.same(await valuesOf(again, 'compacted'), ['3', '4'])
  t.notMatch(world.node.disk.names('/data/compacted-0').join(), /deleted|cleaned|swap/)
  t.notMatch(world.logLines(), /ERROR|failed|could not|stays on disk/)
})

t.test('Windows: deleting a topic that is being written to leaves the log directory online', async (t) => {
  const slowFsync = { ...WINDOWS, syncLatencyMs: [200, 200] }
  const world = await SimulatedBroker.start(t, { ...QUICK_CLEANUP, 'milena.journal.size': '0' }, slowFsync)
  const client = await world.connect()
  await fill(client, ['kept'])
  await client.createTopic('busy')
  const producer = await world.connect()
  const topicData = [{ name: 'busy', partitionData: [{ index: 0, records: batchOf(['x']) }] }]
  // In the thread pool, this fsync would begin after that of the deletion's metadata record, and outlast it.
  const deleted = client.send('DeleteTopics', 5, { topicNames: ['busy'], timeoutMs: 10_000 })
  await world.simulation.run(100)
  void producer.send('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData })
  t.equal((await world.simulation.complete(deleted)).responses[0].errorCode, ErrorCode.NONE)
  await checkFilled(t, client, ['kept'], 'is still served')
  t.notMatch(world.logLines(), /ERROR/)
})
