// The scrub on three brokers: nobody reads the damaged records, and the files end up right. Node 2 leads at first.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { BASE_OFFSET, BATCH_LENGTH, LEADER_EPOCH, MAGIC, RECORDS } from '../../../protocol/records/layout.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { batchOf } from '../../harness/broker.ts'
import { LATE_SCRUB, withConstants } from '../../harness/constants.ts'
import { damageOnDisks, storedBatches } from '../../sim/cluster/stored-logs.ts'
import { Replicated } from './replicated.ts'

const FOLDER = '/data/t-0'
const PERIOD_MS = 2000
const START_MS = 1_767_225_600_000
const VALUES = Array.from({ length: 12 }, (_, index) => `value ${index} ${'x'.repeat(3000)}`)
const PROPERTIES = { 'milena.scrub.period.ms': String(PERIOD_MS), 'log.flush.offset.checkpoint.interval.ms': '500' }
const UNSCRUBBED = { 'milena.scrub.period.ms': '604800000' }

/** Segments of three batches, at offsets 0, 3, 6 and 9. `keyOf` gives each record's key. */
async function filled(replicas = [2, 3], configs = {}, properties = {}, keyOf = (index: number) => `key ${index}`) {
  const cluster = await Replicated.with(
    replicas,
    { 'segment.ms': '2500', ...configs },
    { ...PROPERTIES, ...properties },
  )
  cluster.expectsErrors = true
  const client = await cluster.connect(2)
  for (const [index, value] of VALUES.entries()) {
    const records = [{ key: Buffer.from(keyOf(index)), value: Buffer.from(value) }]
    await client.produce('t', batchOf([], { timestamp: START_MS + index * 1000, records }))
  }
  await cluster.simulation.run(1000)
  return cluster
}

const pathOf = (offset: number, suffix = '.log') => `${FOLDER}/${String(offset).padStart(20, '0')}${suffix}`
const filesOf = (cluster: Replicated, id: number, folder = FOLDER) =>
  cluster
    .node(id)
    .host.disk.list(folder)
    .map(({ name }) => `${folder}/${name}`)
const storedAt = (cluster: Replicated, id: number, folder = FOLDER) =>
  Buffer.concat(
    filesOf(cluster, id, folder).flatMap((path) => (path.endsWith('.log') ? [cluster.node(id).disk.bytes(path)] : [])),
  )
const fetchError = async (cluster: Replicated, id: number, offset: number) =>
  (await (await cluster.connect(id)).fetch('t', offset, { rackId: 'any' })).errorCode

/** In the second batch of the segment. */
function flip(cluster: Replicated, id: number, baseOffset: number, byte: number, bit = 6): void {
  const { disk } = cluster.node(id)
  disk.flipBit(pathOf(baseOffset), storedBatches(disk.bytes(pathOf(baseOffset)))[1]!.position + byte, bit)
}

function remove(cluster: Replicated, id: number, baseOffset: number): void {
  for (const path of filesOf(cluster, id))
    if (path.startsWith(pathOf(baseOffset, '.'))) cluster.node(id).disk.unlink(path)
}

function shorten(cluster: Replicated, id: number, baseOffset: number, extraSize: number): void {
  const file = cluster.node(id).disk.file(pathOf(baseOffset))
  file.truncate(file.size / 3 + extraSize)
}

async function whileStopped(cluster: Replicated, id: number, harm: () => void, how: 'stop' | 'kill' = 'stop') {
  cluster.takeDown(id, how)
  await cluster.runUntil(() => cluster.stateOf(id) === 'down')
  cluster.node(id).restart()
  harm()
  await cluster.startAll([id])
}

await t.test('a flipped bit in any field of a running replica is repaired', async (t) => {
  const cluster = await filled()
  const sound = storedAt(cluster, 2)
  const fields = [BASE_OFFSET + 7, BATCH_LENGTH + 3, LEADER_EPOCH, LEADER_EPOCH + 3, MAGIC, MAGIC + 1, RECORDS + 99]
  for (const byte of fields) {
    // The leader and the follower, in a closed segment and in the quiet active one.
    flip(cluster, 2, 3, byte)
    flip(cluster, 3, 9, byte)
    await cluster.simulation.run(PERIOD_MS)
    for (const id of [2, 3]) t.ok(storedAt(cluster, id).equals(sound), `byte ${byte} on node ${id}`)
  }
  t.match(await cluster.state(), { leaderId: 2, isr: { length: 2 } })
})

const LOSSES: Record<string, (cluster: Replicated, id: number) => void> = {
  'its first segment': (cluster, id) => remove(cluster, id, 0),
  'a segment in the middle': (cluster, id) => remove(cluster, id, 3),
  'two segments in a row': (cluster, id) => {
    for (const offset of [3, 6]) remove(cluster, id, offset)
  },
  'the last batches of a segment': (cluster, id) => shorten(cluster, id, 6, 0),
  'the end of a segment from within a batch': (cluster, id) => shorten(cluster, id, 3, 100),
}

for (const policy of ['delete', 'compact']) {
  for (const how of ['running', 'stop', 'kill'] as const) {
    await t.test(`missing records are copied back: cleanup.policy=${policy}, ${how}`, async (t) => {
      for (const [what, lose] of Object.entries(LOSSES)) {
        const cluster = await filled([2, 3], { 'cleanup.policy': policy })
        const sound = storedAt(cluster, 3)
        if (how === 'running') lose(cluster, 2)
        else await whileStopped(cluster, 2, () => lose(cluster, 2), how)
        await cluster.simulation.run(2 * PERIOD_MS)
        t.ok(storedAt(cluster, 2).equals(sound), what)
        t.equal(await damageOnDisks(cluster), undefined)
        t.notMatch(cluster.node(2).logger.lines().join('\n'), /has left the ISR/)
      }
    })
  }

  await t.test(`until then they are not skipped, and the log start stays: cleanup.policy=${policy}`, async (t) => {
    using _ = withConstants(LATE_SCRUB)
    const cluster = await filled([2, 3], { 'cleanup.policy': policy }, UNSCRUBBED)
    await whileStopped(cluster, 2, () => {
      for (const offset of [0, 6]) remove(cluster, 2, offset)
      cluster.takeDown(3, 'kill')
    })
    await cluster.simulation.run(4000)
    await cluster.startAll([3])
    await cluster.until(({ isr }) => isr.length === 2)
    t.strictSame(await cluster.valuesAt(3), VALUES)
    t.equal(await fetchError(cluster, 2, 7), ErrorCode.CORRUPT_MESSAGE)
    await cluster.simulation.run(20_000)
    t.strictSame(await cluster.valuesAt(2), VALUES)
  })
}

await t.test('a missing first segment is remembered through restarts that rebuild the leader epochs', async (t) => {
  const cluster = await filled()
  const sound = storedAt(cluster, 2)
  cluster.simulation.network.partition('node2', 'node3')
  await whileStopped(
    cluster,
    2,
    () => {
      remove(cluster, 2, 0)
      flip(cluster, 2, 9, LEADER_EPOCH)
    },
    'kill',
  )
  await whileStopped(cluster, 2, () => cluster.simulation.network.heal('node2', 'node3'), 'kill')
  await cluster.simulation.run(2 * PERIOD_MS)
  t.ok(storedAt(cluster, 2).equals(sound))
})

await t.test('the active segment is copied back if its file is removed', async (t) => {
  const cluster = await filled()
  remove(cluster, 2, 9)
  await cluster.simulation.run(PERIOD_MS)
  t.equal((await (await cluster.connect(2)).produce('t', batchOf(['more']))).baseOffset, 12n)
  t.ok(storedAt(cluster, 2).equals(storedAt(cluster, 3)))
})

await t.test('two replicas that have lost different segments repair each other', async (t) => {
  const cluster = await filled()
  const sound = storedAt(cluster, 2)
  remove(cluster, 2, 3)
  remove(cluster, 3, 6)
  flip(cluster, 3, 0, RECORDS)
  await cluster.simulation.run(2 * PERIOD_MS)
  for (const id of [2, 3]) t.ok(storedAt(cluster, id).equals(sound))
})

await t.test('a damaged copy is passed over for a sound one, and without one nothing changes', async (t) => {
  const cluster = await filled([2, 3, 1])
  const sound = storedAt(cluster, 2)
  for (const id of [2, 3]) await whileStopped(cluster, id, () => flip(cluster, id, 3, RECORDS + id))
  await cluster.simulation.run(2 * PERIOD_MS)
  for (const id of [2, 3]) t.ok(storedAt(cluster, id).equals(sound))
  for (const id of [1, 2, 3]) flip(cluster, id, 6, RECORDS + id)
  const damaged = [1, 2, 3].map((id) => storedAt(cluster, id))
  for (const id of [1, 2, 3]) cluster.takeDown(id, 'kill')
  await cluster.startAll()
  await cluster.simulation.run(3 * PERIOD_MS)
  t.strictSame(
    [1, 2, 3].map((id) => storedAt(cluster, id).equals(damaged[id - 1]!)),
    [true, true, true],
  )
  t.match(cluster.node(2).logger.lines().join('\n'), /cannot be repaired.*broker 3: CORRUPT_MESSAGE/)
})

await t.test('a sector that cannot be read is replaced', async (t) => {
  const cluster = await filled()
  const { disk } = cluster.node(2)
  const file = disk.file(pathOf(3))
  disk.fault = (call, path) => (call === 'read' && path === pathOf(3) && disk.file(path) === file ? 'failed' : null)
  await cluster.simulation.run(2 * PERIOD_MS)
  t.not(disk.file(pathOf(3)), file)
  t.equal(await damageOnDisks(cluster), undefined)
})

await t.test('a new follower copies past a damaged leader epoch that the scrub has not met', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await filled([2], {}, UNSCRUBBED)
  const sound = storedAt(cluster, 2)
  await whileStopped(cluster, 2, () => flip(cluster, 2, 3, LEADER_EPOCH + 1))
  await cluster.reassign([2, 3])
  await cluster.until(({ isr }) => isr.length === 2)
  for (const id of [2, 3]) t.ok(storedAt(cluster, id).equals(sound))
})

await t.test('a repair reads no faster than its limit', async (t) => {
  using _ = withConstants({ repairBytesPerSecond: 1024 })
  const cluster = await filled([2, 3])
  remove(cluster, 2, 3)
  await cluster.simulation.run(8000)
  t.match(await damageOnDisks(cluster), /a gap after/)
  await cluster.simulation.run(16_000)
  t.equal(await damageOnDisks(cluster), undefined)
})

await t.test('a replica that has compacted less does not bring a deleted key back', async (t) => {
  const configs = { 'cleanup.policy': 'compact', 'delete.retention.ms': '0', 'min.cleanable.dirty.ratio': '0' }
  const cluster = await filled(
    [2, 3],
    { ...configs, 'min.compaction.lag.ms': '3600000' },
    { 'log.cleaner.backoff.ms': '200' },
  )
  await cluster.configure({ 'log.cleaner.io.max.bytes.per.second': '1' }, 3)
  const client = await cluster.connect(2)
  const append = (index: number, key: string, value: Buffer | null) =>
    client.produce(
      't',
      batchOf([], { timestamp: START_MS + index * 1000, records: [{ key: Buffer.from(key), value }] }),
    )
  await append(12, 'key 1', null)
  // Each segment stays one of its own, so the tombstone is not in the segment that is lost.
  await cluster.configure({ 'min.compaction.lag.ms': '0', 'segment.index.bytes': '24' })
  await cluster.simulation.run(20_000)
  for (const index of [15, 18, 21]) {
    await append(index, 'other', Buffer.from('value'))
    await cluster.simulation.run(1000)
  }
  const recordsOfKey = (id: number) =>
    readRecords(storedAt(cluster, id)).flatMap(({ key, value }) =>
      String(Buffer.from(key!)) === 'key 1' ? [value !== null] : [],
    )
  t.strictSame([recordsOfKey(2), recordsOfKey(3)], [[], [true, false]])
  remove(cluster, 2, 0)
  for (let round = 0; round < 20; round++) {
    await cluster.simulation.run(200)
    if ((await damageOnDisks(cluster)) === undefined) t.not(recordsOfKey(2).at(-1), true)
  }
  t.equal(await damageOnDisks(cluster), undefined)
})

await t.test('damage that compaction meets is repaired, and compaction goes on', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const configs = { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '3600000' }
  const properties = { ...UNSCRUBBED, 'log.cleaner.backoff.ms': '200' }
  const cluster = await filled([2, 3], configs, properties, (index) => `key ${index % 3}`)
  flip(cluster, 2, 6, BASE_OFFSET + 7)
  await cluster.simulation.run(12_000)
  await cluster.configure({ 'min.compaction.lag.ms': '0' })
  await cluster.simulation.run(3000)
  t.strictSame(
    readRecords(storedAt(cluster, 2)).map(({ offset }) => offset),
    [6, 7, 8, 9, 10, 11],
  )
  t.equal(await damageOnDisks(cluster), undefined)
})
