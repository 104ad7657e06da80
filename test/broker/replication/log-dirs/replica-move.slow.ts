// Partitions that move between log directories (KIP-113).

import t, { type Test } from 'tap'
import { Broker } from '../../../../broker/assembly/broker.ts'
import type { SimulatedNode } from '../../../../host/simulated/node.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { batchOf, Client, SimulatedBroker } from '../../../harness/broker.ts'
import { batch, move, offsets, placesOf, TWO } from '../../../harness/log-dirs.ts'

const encoder = new TextEncoder()

/** Of moves, in bytes a second. */
async function setRate(client: Client, value: string): Promise<number> {
  const configs = [{ name: 'replica.alter.log.dirs.io.max.bytes.per.second', configOperation: 0, value }]
  const resources = [{ resourceType: 4, resourceName: '1', configs }]
  const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  return responses[0]!.errorCode
}

/** A partition in one of two directories, with so many batches of a record of so many bytes; and the other one. */
async function withPartition(t: Test, count: number, size: number, acks = -1) {
  const world = await SimulatedBroker.start(t, TWO)
  const client = await world.connect()
  await client.createTopic('t')
  for (let index = 0; index < count; index++) await client.produce('t', batch('x'.repeat(size)), { acks })
  const [from] = await placesOf(client, 't')
  return { world, client, from, to: from === '/a' ? '/b' : '/a' }
}

t.test('a partition moves while it is written to, and loses nothing', async (t) => {
  const { world, client, from, to } = await withPartition(t, 50, 1000)
  t.equal(await move(client, 't', 0, to), ErrorCode.NONE)
  for (let index = 0; index < 50; index++) {
    const { errorCode, baseOffset } = await client.produce('t', batch('y'.repeat(1000)))
    t.equal(errorCode, ErrorCode.NONE)
    t.equal(Number(baseOffset), 50 + index)
  }
  await world.simulation.run(5000)
  t.same(await placesOf(client, 't'), [to])
  t.equal((await offsets(client, 't')).length, 100)
  t.notOk(world.node.host.disk.exists(`${from}/t-0`))
  world.node.crash()
  await world.restart()
  const again = await world.connect()
  t.same(await placesOf(again, 't'), [to])
  t.equal((await offsets(again, 't')).length, 100)
  t.equal(await move(again, 't', 0, to), ErrorCode.NONE, 'it is there already')
  t.equal(await move(again, 't', 0, '/c'), ErrorCode.LOG_DIR_NOT_FOUND)
  t.equal(await move(again, 'none', 0, '/a'), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
})

t.test('a move keeps to the rate that is set for it', async (t) => {
  const { world, client, from, to } = await withPartition(t, 50, 1000)
  t.equal(await setRate(client, 'fast'), ErrorCode.INVALID_REQUEST)
  t.equal(await setRate(client, '5000'), ErrorCode.NONE)
  t.equal(await move(client, 't', 0, to), ErrorCode.NONE)
  await world.simulation.run(5000)
  t.same(await placesOf(client, 't'), [from], 'half of it is copied')
  t.equal(await setRate(client, '1000000'), ErrorCode.NONE)
  await world.simulation.run(3000)
  t.same(await placesOf(client, 't'), [to])
  t.equal((await offsets(client, 't')).length, 50)
})

t.test('a move keeps to its rate with records that nobody has had synced', async (t) => {
  const { world, client, from, to } = await withPartition(t, 50, 1000, 1)
  t.equal(await setRate(client, '5000'), ErrorCode.NONE)
  t.equal(await move(client, 't', 0, to), ErrorCode.NONE)
  await world.simulation.run(5000)
  t.same(await placesOf(client, 't'), [from], 'half of it is copied')
  await world.simulation.run(10_000)
  t.same(await placesOf(client, 't'), [to])
})

t.test('a partition that has never been written to moves', async (t) => {
  const { world, client, from, to } = await withPartition(t, 0, 0)
  t.equal(await move(client, 't', 0, to), ErrorCode.NONE)
  await world.simulation.run(1000)
  t.same(await placesOf(client, 't'), [to])
  t.equal((await client.produce('t', batch('v'))).errorCode, ErrorCode.NONE)
  await world.stop()
  await world.restart()
  const again = await world.connect()
  t.same([from, ...(await placesOf(again, 't'))], [from, to])
  t.equal((await offsets(again, 't')).length, 1)
})

t.test('a partition whose records are all deleted moves, also when that happens meanwhile', async (t) => {
  for (const isMeanwhile of [false, true]) {
    const { world, client, from, to } = await withPartition(t, 50, 1000)
    await setRate(client, '5000')
    const deleteAll = async (): Promise<void> => {
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: -1n }] }]
      const response = await client.request('DeleteRecords', 2, { topics, timeoutMs: 1000 })
      t.match(response.topics[0]?.partitions, [{ errorCode: ErrorCode.NONE }])
    }
    if (!isMeanwhile) await deleteAll()
    t.equal(await move(client, 't', 0, to), ErrorCode.NONE)
    if (isMeanwhile) {
      await world.simulation.run(2000)
      t.same(await placesOf(client, 't'), [from])
      await deleteAll()
    }
    await world.simulation.run(20_000)
    t.same(await placesOf(client, 't'), [to], `deleted ${isMeanwhile ? 'meanwhile' : 'before'}`)
    const { errorCode, baseOffset } = await client.produce('t', batch('v'))
    t.same([errorCode, Number(baseOffset)], [ErrorCode.NONE, 50])
  }
})

t.test('what DeleteRecords took out of a batch stays deleted after a move and a kill', async (t) => {
  const { world, client, from, to } = await withPartition(t, 0, 0)
  await client.produce('t', batch('v', 10))
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 5n }] }]
  await client.request('DeleteRecords', 2, { topics, timeoutMs: 1000 })
  const starts = `${to}/log-start-offset-checkpoint`
  world.node.disk.fault = (operation, path) => (operation === 'sync' && path.startsWith(starts) ? 'failed' : null)
  await move(client, 't', 0, to)
  await world.simulation.run(2000)
  t.same(await placesOf(client, 't'), [from], 'it does not move while the other directory cannot note that')
  world.node.disk.fault = null
  await move(client, 't', 0, to)
  await world.simulation.run(2000)
  t.same(await placesOf(client, 't'), [to])
  world.node.kill()
  await world.restart()
  const again = await world.connect()
  t.equal((await again.fetch('t', 0)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  t.match(await again.fetch('t', 5), { errorCode: ErrorCode.NONE, logStartOffset: 5n })
})

t.test('compaction waits for a move: what was deleted while it was copied does not come back', async (t) => {
  const cleaner = { 'log.cleaner.backoff.ms': '10', 'log.cleaner.min.cleanable.ratio': '0.0' }
  const compacted = { 'log.cleanup.policy': 'compact', 'log.segment.bytes': '1048576' }
  const properties = { ...TWO, ...cleaner, ...compacted, 'log.cleaner.delete.retention.ms': '0' }
  const world = await SimulatedBroker.start(t, properties)
  const client = await world.connect()
  await setRate(client, '50000')
  const record = (key: string, value: Uint8Array | null): Uint8Array =>
    buildBatch({ timestamp: 1_767_225_600_000, records: [{ key: encoder.encode(key), value }] })
  await client.createTopic('t')
  await client.produce('t', record('deleted', encoder.encode('value')))
  for (let index = 0; index < 2; index++) await client.produce('t', record('other', new Uint8Array(400_000)))
  const [from] = await placesOf(client, 't')
  const to = from === '/a' ? '/b' : '/a'
  await move(client, 't', 0, to)
  await world.simulation.run(100)
  await client.produce('t', record('deleted', null))
  // Two rounds would take the tombstone away.
  for (let round = 0; round < 8; round++) {
    await client.produce('t', record('other', new Uint8Array(400_000)))
    await world.simulation.run(100)
  }
  await world.simulation.run(120_000)
  t.same(await placesOf(client, 't'), [to])
  const { read } = await client.fetch('t', 0)
  t.equal(read.findLast(({ key }) => key?.length === 'deleted'.length)?.value ?? null, null)
  t.match(world.logLines(), /log compacted log=.(a|b).t-0 .*recordsKept=[12] /, 'it has been compacted since')
})

t.test('a move that a crash cuts off begins anew', async (t) => {
  const { world, client, to } = await withPartition(t, 40, 100_000)
  await move(client, 't', 0, to)
  await world.simulation.run(5)
  const { results } = await client.request('DescribeLogDirs', 4, { topics: null })
  const future = results.find(({ logDir }) => logDir === to)?.topics.flatMap(({ partitions }) => partitions)
  t.match(
    future?.find(({ isFutureKey }) => isFutureKey),
    { partitionIndex: 0 },
  )
  world.node.kill()
  await world.restart()
  await world.simulation.run(20_000)
  const again = await world.connect()
  t.same(await placesOf(again, 't'), [to])
  t.equal((await offsets(again, 't')).length, 40)
})

t.test('a copy whose move was decided is the partition, when what was copied is gone (KAFKA-16082)', async (t) => {
  const { world, from } = await withPartition(t, 5, 1000)
  await world.simulation.run(2000)
  await world.stop()
  // As Kafka leaves it, which tells the controller first and renames then.
  world.node.host.disk.rename(`${from}/t-0`, `${from}/t-0.${'0123456789abcdef'.repeat(2)}-future`)
  await world.restart()
  const client = await world.connect()
  t.equal((await offsets(client, 't')).length, 5)
  t.same(await placesOf(client, 't'), [from])
  await world.stop()
})

t.test('a copy that is given up is none that Kafka would go on with', async (t) => {
  const { world, client, from, to } = await withPartition(t, 40, 100_000)
  const copies = () =>
    [from!, to!].flatMap((path) => world.node.host.disk.list(path).filter(({ name }) => name.endsWith('-future')))
  await move(client, 't', 0, to)
  await world.simulation.run(5)
  t.equal(copies().length, 1)
  t.equal(await move(client, 't', 0, from!), ErrorCode.NONE)
  t.same(copies(), [])
  await move(client, 't', 0, to)
  await world.simulation.run(5)
  world.node.kill()
  await world.restart()
  t.ok(copies().length <= 1, 'a second one would keep Kafka from starting')
})

t.test('settings that change during a move count after it', async (t) => {
  const { world, client, from, to } = await withPartition(t, 10, 1000)
  await setRate(client, '5000')
  await move(client, 't', 0, to)
  await world.simulation.run(500)
  t.same(await placesOf(client, 't'), [from])
  const configs = [{ name: 'max.message.bytes', configOperation: 0, value: '500' }]
  const resources = [{ resourceType: 2, resourceName: 't', configs }]
  await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  t.equal((await client.produce('t', batch('x'.repeat(1000)))).errorCode, ErrorCode.MESSAGE_TOO_LARGE)
  await world.simulation.run(5000)
  t.same(await placesOf(client, 't'), [to])
  t.equal((await client.produce('t', batch('x'.repeat(1000)))).errorCode, ErrorCode.MESSAGE_TOO_LARGE)
})

const seedCount = Number(process.env['SEEDS'] ?? 6)

/** All of it but the metadata log's. */
function failDirectory(node: SimulatedNode, failing: string): void {
  node.disk.fault = (operation, path) => (operation === failing && path.startsWith('/b/') ? 'failed' : null)
}

t.test('moves, crashes and failing disks at any moment lose nothing that was acknowledged', async (t) => {
  for (let seed = 1; seed <= seedCount; seed++) {
    const simulation = simulate(seed)
    const { random } = simulation
    const node = simulation.node('broker')
    const journal = { 'milena.journal.size': random.pick(['0', '65536']), 'milena.journal.after.syncs': '0' }
    const properties = { ...TWO, ...journal, listeners: 'PLAINTEXT://broker:9092' }
    let broker = await simulation.complete(Broker.start({ host: node.host, properties }))
    const connect = async (): Promise<Client> => {
      const { host } = simulation.node('client')
      const connection = await simulation.complete(host.network.connect({ host: 'broker', port: 9092 }))
      return new Client(simulation, connection, 'test')
    }
    let client = await connect()
    await client.createTopic('t')
    const acknowledged = new Map<number, string>()
    for (let life = 0; life < 5; life++) {
      let hasFailedSyncs = false
      for (let step = random.between(1, 30); step > 0; step--) {
        if (random.chance(0.02)) {
          const failing = random.pick(['write', 'sync'])
          failDirectory(node, failing)
          hasFailedSyncs ||= failing === 'sync'
        }
        if (random.chance(0.3)) await move(client, 't', 0, random.pick(['/a', '/b']))
        const value = `${seed}-${life}-${step}`.padEnd(random.pick([10, 10, 1000, 50_000]), '.')
        const { errorCode, baseOffset } = await client.produce('t', batch(value))
        if (errorCode === ErrorCode.NONE) acknowledged.set(Number(baseOffset), value)
        if (random.chance(0.5)) await simulation.run(random.pick([1, 5, 20]))
      }
      await simulation.run(random.pick([0, 1, 3, 10, 30]))
      if (random.chance(0.2)) await simulation.complete(broker.stop())
      else if (random.chance(0.5)) node.kill()
      else node.crash()
      // Until a reboot, the page cache hides what a failed fsync has lost.
      if (hasFailedSyncs) node.crash()
      node.disk.fault = null
      broker = await simulation.complete(Broker.start({ host: node.restart(), properties }))
      client = await connect()
      const found = new Map<number, string>()
      for (let next = 0; ;) {
        const { read } = await client.fetch('t', next)
        if (read.length === 0) break
        for (const { offset, value } of read) found.set(offset, new TextDecoder().decode(value ?? undefined))
        next = (read.at(-1)?.offset ?? next) + 1
      }
      for (const [offset, value] of acknowledged) {
        if (found.get(offset) === value) continue
        t.fail(
          `seed ${seed}, life ${life}: the record at ${offset} is ${found.get(offset)?.slice(0, 20)}, not ${value}`,
        )
        return
      }
    }
    await simulation.complete(broker.stop())
  }
  t.pass(`${seedCount} seeds`)
})

t.test('moves that are behind a low rate go on at once when it is raised', async (t) => {
  const world = await SimulatedBroker.start(t, TWO)
  const client = await world.connect()
  const names = Array.from({ length: 100 }, (_, index) => `t${index}`)
  for (const name of names) {
    await client.createTopic(name)
    await client.produce(name, batch('x'.repeat(5000)), { acks: -1 })
  }
  t.equal(await setRate(client, '1000'), ErrorCode.NONE)
  const targets: (string | undefined)[] = []
  for (const name of names) {
    const [from] = await placesOf(client, name)
    targets.push(from === '/a' ? '/b' : '/a')
    t.equal(await move(client, name, 0, targets.at(-1)!), ErrorCode.NONE)
  }
  await world.simulation.run(1000)
  t.equal(await setRate(client, '1000000000'), ErrorCode.NONE)
  await world.simulation.run(5000)
  const places = await Promise.all(names.map((name) => placesOf(client, name)))
  t.same(places.flat(), targets)
})

await t.test('after a move, the retry of a batch that has been deleted is still a duplicate', async (t) => {
  const world = await SimulatedBroker.start(t, TWO)
  const client = await world.connect()
  await client.createTopic('t')
  const numbered = (baseSequence) => batchOf(['a'], { producerId: 7n, producerEpoch: 0, baseSequence })
  for (const sequence of [0, 1, 2]) await client.produce('t', numbered(sequence))
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 3n }] }]
  await client.request('DeleteRecords', 2, { topics, timeoutMs: 10_000 })
  const to = (await placesOf(client, 't'))[0] === '/a' ? '/b' : '/a'
  await move(client, 't', 0, to)
  await world.simulation.run(2000)
  t.strictSame(await placesOf(client, 't'), [to])
  const { errorCode, baseOffset } = await client.produce('t', numbered(2))
  t.strictSame([errorCode, Number(baseOffset)], [ErrorCode.NONE, 2])
})
