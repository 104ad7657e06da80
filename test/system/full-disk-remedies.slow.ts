// Every remedy that docs/guides/monitor.md gives for a full disk works, also after restarts and while another
// program takes each byte that is freed; /readyz reports the disk as full until then.

import t, { type Test } from 'tap'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import { HTTP_PORT, request } from '../broker/metrics/endpoints/scraper.ts'
import { batchOf, type Client, SimulatedBroker } from '../harness/broker.ts'

const MIB = 1024 * 1024
const FULL = [503, 'the disk is full: /data\n']
const READY = [200, 'ready\n']

async function start(t: Test, properties: Record<string, string> = {}): Promise<SimulatedBroker> {
  const world = await SimulatedBroker.start(t, {
    'milena.http.listeners': `http://broker:${HTTP_PORT}`,
    'log.segment.delete.delay.ms': '100',
    'milena.journal.size': '0',
    ...properties,
  })
  world.node.disk.options.capacity = 64 * MIB
  // An in-memory disk of unlimited size gets no reserve: the second start finds the capacity.
  await world.stop()
  await world.restart()
  await world.simulation.run(100)
  return world
}

/** As if another program had written until no byte was left. */
function fill({ node: { disk } }: SimulatedBroker): void {
  disk.options.capacity = disk.usedSize
}

async function readiness(world: SimulatedBroker): Promise<(number | string)[]> {
  const { status, body } = await request(world, 'GET', '/readyz')
  return [status, Buffer.concat(body).toString()]
}

async function write(client: Client, topic: string, partitions: number, batches: number, size: number): Promise<void> {
  for (let count = 0; count < batches; count++) {
    const { errorCode } = await client.produce(topic, batchOf(['x'.repeat(size)]), { index: count % partitions })
    if (errorCode !== ErrorCode.NONE) throw new Error(`produce has failed with ${errorCode}`)
  }
}

async function setConfig(client: Client, name: string, value: string): Promise<number[]> {
  const resource = { resourceType: 2, resourceName: 'large', configs: [{ name, configOperation: 0, value }] }
  const { responses } = await client.request('IncrementalAlterConfigs', 1, {
    resources: [resource],
    validateOnly: false,
  })
  return responses.map(({ errorCode }) => errorCode)
}

const remedies = {
  async 'deleting the topic'(client: Client) {
    const topics = [{ name: 'large', topicId: ZERO_UUID }]
    const { responses } = await client.request('DeleteTopics', 6, { topics, timeoutMs: 5000 })
    return responses.map(({ errorCode }) => errorCode)
  },
  async 'deleting its records'(client: Client, count: number) {
    const partitions = Array.from({ length: count }, (_, partitionIndex) => ({ partitionIndex, offset: -1n }))
    const { topics } = await client.request('DeleteRecords', 2, {
      topics: [{ name: 'large', partitions }],
      timeoutMs: 5000,
    })
    return [...new Set(topics[0]!.partitions.map(({ errorCode }) => errorCode))]
  },
  'shortening retention.ms': (client: Client) => setConfig(client, 'retention.ms', '1'),
  'lowering retention.bytes': (client: Client) => setConfig(client, 'retention.bytes', '0'),
}

for (const [name, remedy] of Object.entries(remedies)) {
  for (const [partitions, ending] of [
    [1, 'none'],
    [1, 'stop'],
    [3, 'crash'],
    [150, 'kill'],
  ] as const) {
    t.test(`${name} frees a full disk: ${partitions} partitions, restarts by ${ending}`, async (t) => {
      const world = await start(t)
      let client = await world.connect()
      await client.createTopic('kept')
      await client.createTopic('large', partitions)
      await write(client, 'kept', 1, 1, 10)
      await write(client, 'large', partitions, 150, 30_000)
      fill(world)
      for (let restarts = 0; ending !== 'none' && restarts < 3; restarts++) {
        if (ending === 'stop') await world.stop()
        else world.node[ending]()
        fill(world)
        await world.restart()
        client = await world.connect()
        fill(world)
      }
      t.strictSame(await readiness(world), FULL)
      t.equal((await client.produce('kept', batchOf(['x'.repeat(100_000)]))).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
      t.equal((await client.fetch('large', 0, { maxBytes: 1 })).read.length, 1)

      const before = world.node.disk.usedSize
      t.strictSame(await remedy(client, partitions), [ErrorCode.NONE])
      await world.simulation.run(20_000)
      t.ok(before - world.node.disk.usedSize > 3 * MIB, 'the records are gone')
      t.strictSame(await readiness(world), READY)
      t.equal((await client.produce('kept', batchOf(['x']))).baseOffset, 1n)

      world.node.crash()
      // A crash can bring back files whose removal was not synced.
      world.node.disk.options.capacity = 64 * MIB
      await world.restart()
      client = await world.connect()
      t.equal((await client.fetch('kept', 0)).read.length, 2)
      if (name === 'deleting the topic') return
      t.equal((await client.produce('large', batchOf(['x']))).baseOffset, BigInt(150 / partitions), 'offsets go on')
    })
  }
}

t.test('a segment whose indexes are larger than what the reserve gives can be deleted', async (t) => {
  const world = await start(t)
  const client = await world.connect()
  await client.createTopic('large', 1, { 'index.interval.bytes': '0' })
  const batch = batchOf(['x'])
  for (let count = 0; count < 80; count++) {
    const partitionData = Array.from({ length: 1000 }, () => ({ index: 0, records: batch }))
    await client.request('Produce', 9, { acks: 1, timeoutMs: 1000, topicData: [{ name: 'large', partitionData }] })
  }
  fill(world)
  await setConfig(client, 'retention.ms', '1')
  await world.simulation.run(10_000)
  t.match(
    world.logLines(),
    /segments deleted log=\/data\/large-0 reason="?retention.ms=1"? segments=1 firstOffset=0 lastOffset=79999/,
  )
  t.strictSame(await readiness(world), READY)
})

t.test('a log directory without the metadata log has a reserve of its own', async (t) => {
  const world = await start(t, { 'log.dirs': '/data,/second' })
  const client = await world.connect()
  await client.createTopic('large', 2)
  await write(client, 'large', 2, 10, 500_000)
  const second = world.node.disk.file('/second/.milena-reserve')
  // Its file system has only the room that its own reserve gives up.
  world.node.disk.fault = (operation, path) =>
    operation === 'write' && path.startsWith('/second/') && second.size === MIB ? 'full' : null
  t.strictSame(await remedies['deleting its records'](client, 2), [ErrorCode.NONE])
  t.strictSame(await readiness(world), [503, 'the disk is full: /second\n'])
})

t.test('a start needs no reserve while the metadata log has room in its last block', async (t) => {
  const world = await start(t)
  await (await world.connect()).createTopic('large')
  world.node.kill()
  world.node.restart().disk.remove('/data/.milena-reserve')
  world.node.disk.fault = (operation, path) => (operation === 'write' && !path.endsWith('.log') ? 'full' : null)
  await world.restart()
  t.match(world.logLines(), /quorum-state is not updated/)
  t.strictSame(await remedies['deleting the topic'](await world.connect()), [ErrorCode.NONE])
  world.node.kill()
  world.node.disk.fault = null
  await world.restart()
  t.match(Buffer.from(world.node.disk.bytes('/data/__cluster_metadata-0/quorum-state')).toString(), /"leaderEpoch":4,/)
})

t.test('the journal does not grow into the space that a deletion frees', async (t) => {
  const world = await start(t, { 'milena.journal.size': `${64 * MIB}`, 'milena.journal.after.syncs': '1' })
  world.node.disk.options.capacity = 12 * MIB
  const client = await world.connect()
  await client.createTopic('small')
  await write(client, 'small', 1, 50, 10)
  await world.simulation.run(10_000)
  t.ok(world.node.host.disk.space('/data').freeSize > 8 * MIB)
  t.strictSame(await readiness(world), READY)
})

t.test('a file system without inodes is full, and its existing segments take appends', async (t) => {
  const world = await start(t)
  const client = await world.connect()
  await client.createTopic('large', 1, { 'retention.ms': '1' })
  await write(client, 'large', 1, 1, 10)
  world.node.disk.options.isOutOfInodes = true
  for (let count = 0; count < 20; count++) {
    await world.simulation.run(500)
    await write(client, 'large', 1, 1, 10)
  }
  t.strictSame(await readiness(world), FULL)
  world.node.disk.options.isOutOfInodes = false
  t.strictSame(await readiness(world), READY)
})

t.test('an exceeded quota, which the free space does not show, is reported while writes fail', async (t) => {
  const world = await start(t)
  const client = await world.connect()
  await client.createTopic('large')
  world.node.disk.fault = (operation, path) => (operation === 'write' && path.includes('large') ? 'full' : null)
  await client.produce('large', batchOf(['x']))
  t.strictSame(await readiness(world), FULL)
  world.node.disk.fault = null
  await world.simulation.run(5000)
  t.strictSame(await readiness(world), READY)
})

t.test('a partition whose fsync found no space is reported until its topic is deleted', async (t) => {
  const world = await start(t)
  const client = await world.connect()
  await client.createTopic('large')
  world.node.disk.fault = (operation, path) => (operation === 'sync' && /large.*log$/.test(path) ? 'full' : null)
  t.not((await client.produce('large', batchOf(['x']))).errorCode, ErrorCode.NONE)
  world.node.disk.fault = null
  await world.simulation.run(5000)
  t.strictSame(await readiness(world), [503, 'logs are offline until a restart, as an fsync found no space: 1\n'])
  t.strictSame(await remedies['deleting the topic'](client), [ErrorCode.NONE])
  await world.simulation.run(100)
  t.strictSame(await readiness(world), READY)
})

t.test('each deletion of segments is logged once, with its reason', async (t) => {
  const world = await start(t, { 'log.retention.check.interval.ms': '1000', 'log.initial.task.delay.ms': '1000' })
  const client = await world.connect()
  await client.createTopic('large', 1, { 'segment.bytes': `${MIB}` })
  await write(client, 'large', 1, 5, 600_000)
  const partitions = [{ partitionIndex: 0, offset: 2n }]
  await client.request('DeleteRecords', 2, { topics: [{ name: 'large', partitions }], timeoutMs: 5000 })
  await world.simulation.run(3000)
  await setConfig(client, 'retention.bytes', '1100000')
  await world.simulation.run(3000)
  await setConfig(client, 'retention.ms', '1')
  await world.simulation.run(3000)
  t.strictSame(
    world
      .logLines()
      .replaceAll('"', '')
      .match(/(?<=segments deleted ).*lastOffset=\d+/g),
    [
      'log=/data/large-0 reason=DeleteRecords segments=2 firstOffset=0 lastOffset=1',
      'log=/data/large-0 reason=retention.bytes=1100000 segments=1 firstOffset=2 lastOffset=2',
      'log=/data/large-0 reason=retention.ms=1 segments=1 firstOffset=3 lastOffset=3',
      // The active segment goes in the next pass, once its roll is synced.
      'log=/data/large-0 reason=retention.ms=1 segments=1 firstOffset=4 lastOffset=4',
    ],
  )
})
