// Replicas that return with less than they had. Node 1 is the controller, and node 2 leads at first.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchSize, viewOf } from '../../../protocol/records/batch.ts'
import { LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import { batchOf } from '../../harness/broker.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import { HTTP_PORT } from '../metrics/endpoints/scraper.ts'
import { UNCLEAN } from './compacted.ts'
import { Replicated } from './replicated.ts'

const FOLDER = '/data/t-0'
const SEGMENT = `${FOLDER}/00000000000000000000.log`
const EPOCHS = `${FOLDER}/leader-epoch-checkpoint`
const RECOVERY_POINTS = '/data/recovery-point-offset-checkpoint'
const HIGH_WATERMARKS = '/data/replication-offset-checkpoint'
const VALUES = Array.from({ length: 6 }, (_, index) => `value ${index}`)
const WAIT_MS = 30_000
/** No checkpoint is written during a test, and no journal has a second copy. */
const PROPERTIES = {
  'replica.high.watermark.checkpoint.interval.ms': '3600000',
  'log.flush.offset.checkpoint.interval.ms': '3600000',
  'milena.journal.size': '0',
}

function create(configs: Record<string, string> = {}) {
  return Replicated.with([2, 3], { 'min.insync.replicas': '2', ...configs }, PROPERTIES)
}

async function produce(cluster: Replicated, values: readonly string[]): Promise<void> {
  const client = await cluster.connect((await cluster.state()).leaderId)
  for (const value of values) {
    const { errorCode } = await client.produce(
      't',
      batchOf([], { records: [{ key: Buffer.from(value), value: Buffer.from(value), headers: [] }] }),
    )
    if (errorCode !== ErrorCode.NONE) throw new Error(`${value} is refused with error ${errorCode}`)
  }
}

async function stop(cluster: Replicated, id: number): Promise<void> {
  cluster.takeDown(id, 'stop')
  await cluster.runUntil(() => cluster.stateOf(id) === 'down')
}

/** Node 2 is the last leader. */
async function stopBoth(cluster: Replicated): Promise<StoppedDisk> {
  for (const id of [3, 2]) await stop(cluster, id)
  return new StoppedDisk(cluster.node(2))
}

/** Both replicas lose power, and node 2 is the last leader. */
async function blackout(cluster: Replicated): Promise<StoppedDisk> {
  cluster.takeDown(3, 'crash')
  await cluster.until(({ isr }) => isr.length === 1)
  cluster.takeDown(2, 'crash')
  await cluster.until(({ leaderId }) => leaderId < 0)
  return new StoppedDisk(cluster.node(2))
}

/** Waits for a full ISR, and returns the values of both replicas. */
async function settled(cluster: Replicated): Promise<string[][]> {
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.simulation.run(1000)
  return [await cluster.valuesAt(2), await cluster.valuesAt(3)]
}

function positionOf(bytes: Uint8Array, batchIndex: number): number {
  let position = 0
  for (let left = batchIndex; left > 0; left--) position += batchSize(viewOf(bytes), position)
  return position
}

/** Adds to one byte of a batch. */
function raise(disk: StoppedDisk, batchIndex: number, byte: number, amount = 1): void {
  const bytes = disk.read(SEGMENT)
  const position = positionOf(bytes, batchIndex) + byte
  disk.write(SEGMENT, bytes.with(position, bytes[position]! + amount))
}

function replaceText(disk: StoppedDisk, path: string, from: string | RegExp, to: string): void {
  const text = Buffer.from(disk.read(path)).toString()
  if (text.replace(from, to) === text) throw new Error(`${path} has no ${from}: ${text}`)
  disk.write(path, text.replace(from, to))
}

const fetchError = async (cluster: Replicated, id: number) =>
  (await (await cluster.connect(id)).fetch('t', 0)).errorCode

const LOSSES: Record<string, (disk: StoppedDisk) => void> = {
  'a damaged batch': (disk) => raise(disk, 3, 65),
  'a segment that ends at a batch boundary': (disk) => {
    disk.write(SEGMENT, disk.read(SEGMENT).subarray(0, positionOf(disk.read(SEGMENT), 4)))
  },
  'no folder': (disk) => disk.remove(FOLDER),
  'a raised base offset in the last batch': (disk) => raise(disk, 5, 7, 2),
  'a raised leader epoch in the last batch': (disk) => raise(disk, 5, LEADER_EPOCH + 1),
  'a raised leader epoch in an earlier batch': (disk) => raise(disk, 2, LEADER_EPOCH + 1),
  'a negative leader epoch': (disk) => raise(disk, 2, LEADER_EPOCH, 128),
}

for (const [what, lose] of Object.entries(LOSSES)) {
  await t.test(`after a blackout the last leader returns with ${what}, and nothing is lost`, async (t) => {
    const cluster = await create({ 'cleanup.policy': 'compact' })
    await produce(cluster, VALUES)
    const disk = await blackout(cluster)
    const before = disk.read(SEGMENT)
    lose(disk)
    await cluster.startAll([2])
    t.strictSame(await settled(cluster), [VALUES, VALUES])
    for (const id of [2, 3]) t.strictSame(cluster.node(id).disk.bytes(SEGMENT), before)
  })
}

await t.test('with min.insync.replicas=1, a cut log waits for a replica that starts later', async (t) => {
  const cluster = await create({ 'min.insync.replicas': '1' })
  await produce(cluster, VALUES)
  raise(await blackout(cluster), 3, 65)
  await cluster.startAll([2])
  await cluster.simulation.run(8000)
  t.equal(await fetchError(cluster, 2), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  t.strictSame(await settled(cluster), [VALUES, VALUES])
})

await t.test('a directory from a backup gets the later records before it leads', async (t) => {
  const cluster = await create()
  await produce(cluster, VALUES.slice(0, 2))
  await stopBoth(cluster)
  const backup = StoppedDisk.copyOf(cluster, 2)
  await cluster.startAll([2])
  await settled(cluster)
  await produce(cluster, VALUES.slice(2))
  const disk = await blackout(cluster)
  disk.restore(backup)
  await cluster.startAll([2])
  await stop(cluster, 2)
  t.strictSame(await settled(cluster), [VALUES, VALUES], 'a clean stop in between does not make it trusted')
})

await t.test(
  'a replica that is known to have had everything is waited for until an operator ends the wait',
  async (t) => {
    const cluster = await create()
    await produce(cluster, VALUES)
    await blackout(cluster)
    await cluster.startAll([2])
    await cluster.simulation.run(WAIT_MS)
    t.equal((await cluster.state()).leaderId, -1)
    await cluster.endWait()
    await cluster.simulation.run(3000)
    t.equal(cluster.countLogged(UNCLEAN), 1)
    await cluster.reassign([2, 1])
    await cluster.until(({ isr }) => isr.length === 2)
    await cluster.simulation.run(1000)
    for (const id of [2, 1]) t.strictSame(await cluster.valuesAt(id), VALUES)
  },
)

await t.test('a crashed replica that does not fsync is not elected in place of an absent one', async (t) => {
  const cluster = await create({ 'milena.flush.on.acks.all': 'false' })
  await blackout(cluster)
  await cluster.startAll([2])
  await cluster.simulation.run(2 * WAIT_MS)
  t.equal((await cluster.state()).leaderId, -1)
})

await t.test('a leader waits for a crashed replica that has registered and is gone again', async (t) => {
  const cluster = await create()
  await produce(cluster, VALUES)
  await blackout(cluster)
  await cluster.startAll([3])
  cluster.takeDown(3, 'kill')
  await cluster.startAll([2])
  await cluster.simulation.run(WAIT_MS - 2000)
  t.equal(await fetchError(cluster, 2), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  await cluster.endWait()
  t.equal(await fetchError(cluster, 2), ErrorCode.NONE)
  t.equal(cluster.countLogged(UNCLEAN), 1)
})

await t.test('a partition shows in the metrics that alerts use until its elected replica leads', async (t) => {
  const properties = {
    ...PROPERTIES,
    'broker.session.timeout.ms': '5000',
    'milena.http.listeners': `http://0.0.0.0:${HTTP_PORT}`,
  }
  const cluster = await Replicated.with([2, 3], { 'min.insync.replicas': '2' }, properties)
  /** The values of nodes 1 and 2 for each metric. */
  const gauges = async (...names: string[]) => {
    const scrapes: string[] = []
    for (const id of [1, 2]) {
      const { body } = await cluster.simulation.complete(cluster.node(id).http.request(HTTP_PORT, 'GET', '/metrics'))
      scrapes.push(Buffer.concat(body).toString())
    }
    return names.map((name) =>
      scrapes.map((text) => new RegExp(`^kafka_\\w+_${name} (\\d+)$`, 'm').exec(text)?.[1]).join(),
    )
  }
  const alerts = () => gauges('offlinepartitionscount', 'underreplicatedpartitions', 'underminisrpartitioncount')
  await produce(cluster, VALUES)
  await blackout(cluster)
  await cluster.startAll([3])
  cluster.node(3).pause()
  await cluster.startAll([2])
  await cluster.simulation.run(500)
  t.strictSame([(await cluster.state()).leaderId, await fetchError(cluster, 2)], [2, ErrorCode.NOT_LEADER_OR_FOLLOWER])
  t.strictSame(await gauges('activebrokercount'), ['3,3'], 'no node is missing')
  t.strictSame(await alerts(), ['0,1', '0,1', '0,1'])
  cluster.takeDown(3, 'kill')
  await cluster.simulation.run(WAIT_MS - 2000)
  t.equal(await fetchError(cluster, 2), ErrorCode.NOT_LEADER_OR_FOLLOWER, 'to stop a node now starts the long wait')
  t.strictSame(await alerts(), ['0,1', '0,1', '0,1'])
  await settled(cluster)
  t.strictSame(await alerts(), ['0,0', '0,0', '0,0'])
})

await t.test('without damage a partition is served as soon as its replicas are back', async (t) => {
  const cluster = await create()
  await produce(cluster, VALUES)
  await blackout(cluster)
  await cluster.startAll()
  await cluster.simulation.run(200)
  t.equal(await fetchError(cluster, 2), ErrorCode.NONE)
  t.equal(cluster.countLogged(UNCLEAN), 0)
})

const CHANGES: Record<string, (disk: StoppedDisk) => void> = {
  'another topic id in partition.metadata': (disk) =>
    replaceText(disk, `${FOLDER}/partition.metadata`, /topic_id: .{6}/, 'topic_id: AAAAAA'),
  'neither its folder nor its checkpoints': (disk) => {
    for (const path of [FOLDER, RECOVERY_POINTS, HIGH_WATERMARKS]) disk.remove(path)
  },
  'a raised log start offset': (disk) => replaceText(disk, '/data/log-start-offset-checkpoint', 't 0 1', 't 0 5'),
  'a raised recovery point': (disk) => replaceText(disk, RECOVERY_POINTS, 't 0 6', 't 0 7'),
  'a raised high watermark': (disk) => replaceText(disk, HIGH_WATERMARKS, 't 0 6', 't 0 7'),
}

for (const [what, change] of Object.entries(CHANGES)) {
  await t.test(`after a clean stop the last leader returns with ${what}, and nothing is lost`, async (t) => {
    const cluster = await create()
    await produce(cluster, VALUES)
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 1n }] }]
    await (await cluster.connect(2)).request('DeleteRecords', 2, { topics, timeoutMs: 10_000 })
    change(await stopBoth(cluster))
    await cluster.startAll([2])
    await cluster.simulation.run(5000)
    await cluster.startAll()
    await cluster.until(({ isr }) => isr.length === 2)
    await cluster.simulation.run(1000)
    for (const id of [2, 3]) {
      const { read } = await (await cluster.connect(id)).fetch('t', 1, { rackId: 'any' })
      t.strictSame(
        read.map(({ value }) => Buffer.from(value!).toString()),
        VALUES.slice(1),
      )
    }
  })
}

const EPOCH_CHANGES: Record<string, (disk: StoppedDisk, earlier: Uint8Array) => void> = {
  lost: (disk) => disk.remove(EPOCHS),
  'lost with its checksum': (disk) => {
    for (const path of [EPOCHS, `${EPOCHS}.crc`]) disk.remove(path)
  },
  stale: (disk, earlier) => disk.write(EPOCHS, earlier),
  'changed in one digit': (disk) => replaceText(disk, EPOCHS, / 2\n/, ' 1\n'),
}

for (const [what, change] of Object.entries(EPOCH_CHANGES)) {
  await t.test(`a leader epoch checkpoint that is ${what} is rebuilt from the batches`, async (t) => {
    const cluster = await create()
    const versions: Uint8Array[] = []
    for (const first of [0, 2, 4]) {
      await cluster.startAll([2])
      await settled(cluster)
      await produce(cluster, VALUES.slice(first, first + 2))
      versions.push((await stopBoth(cluster)).read(EPOCHS))
    }
    change(new StoppedDisk(cluster.node(2)), versions[0]!)
    await cluster.startAll([2])
    t.strictSame(cluster.node(2).disk.bytes(EPOCHS), versions[2])
    t.strictSame(await settled(cluster), [VALUES, VALUES])
  })
}

await t.test('a replica that is deleted just before a crash, and assigned again, reports no loss', async (t) => {
  const cluster = await create({ 'min.insync.replicas': '1' })
  await produce(cluster, VALUES)
  const checkpoint = (await stopBoth(cluster)).read(RECOVERY_POINTS)
  await settled(cluster)
  await cluster.reassign([3])
  await cluster.simulation.run(1000)
  cluster.takeDown(2, 'kill')
  // The crash has come before the checkpoint was written again.
  new StoppedDisk(cluster.node(2)).write(RECOVERY_POINTS, checkpoint)
  await cluster.reassign([3, 2])
  t.strictSame(await settled(cluster), [VALUES, VALUES])
  t.notMatch(cluster.logLines(2).join('\n'), /records are missing|has lost records/)
})

await t.test('a replica that is set aside just before a crash, and assigned again, reports no loss', async (t) => {
  const cluster = await create({ 'min.insync.replicas': '1' })
  await produce(cluster, VALUES)
  await stop(cluster, 2)
  await cluster.reassign([3])
  await cluster.startAll()
  cluster.takeDown(2, 'kill')
  await cluster.reassign([3, 2])
  t.strictSame(await settled(cluster), [VALUES, VALUES])
  t.notMatch(cluster.logLines(2).join('\n'), /records are missing|has lost records/)
})
