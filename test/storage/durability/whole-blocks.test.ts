// On a disk at its limit, busy logs fsync the whole blocks of their segments, and the journal takes all other bytes.

import t from 'tap'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { checkpointText, writeFile } from '../../../storage/checkpoint.ts'
import { LogCleaner } from '../../../storage/cleaner/log-cleaner.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { completeBatches } from '../../../storage/log/recovery/batch-completion.ts'
import { CLEANER } from '../logs.ts'
import { LARGE, listener, segmentPath, setUp } from './busy-log.ts'
import { append, id, losePower, open, record, valuesOf } from './journal/journaled-logs.ts'

const BLOCK_SIZE = 4096
const pathOf = (partition: number) => segmentPath.replace('topic-0', `topic-${partition}`)

/** Eight busy logs beside a quiet one, on a disk whose fsyncs take `fsyncMs` under their load, and 1 ms otherwise. */
async function loaded(fsyncMs: number) {
  const world = await setUp({ journalSize: 64 << 20 })
  const { simulation, node, openLog } = world
  const busy = Array.from({ length: 8 }, (_, index) => Object.assign(openLog(index + 1), { listener }))
  node.disk.options.writeLatencyMs = [0.1, 0.1]
  node.disk.options.syncLatencyMs = [fsyncMs, fsyncMs]
  const round = async () => {
    for (const log of busy) append(log, `${log.logEndOffset}`, 64_000)
    await simulation.run(10)
  }
  for (let count = 0; count < 120; count++) await round()
  /** For each busy log, whether its file ends with a whole block. */
  const areWhole = () => busy.map(({ partition }) => node.disk.file(pathOf(partition)).size % BLOCK_SIZE === 0)
  return { ...world, busy, round, areWhole }
}

/** The thread pool writes the segment, which takes 5 ms, while the round's record is durable after 1 ms. */
const slowSegment = (t, { output }) => {
  const { startInPool } = output
  t.capture(output, 'startInPool', (_blockCount, upTo) => upTo !== undefined && startInPool.call(output, 0, upTo))
}

/** One busy log whose directory is durable, on a disk that counts as at its limit. */
async function limited(limitBytesPerMs = 125_000) {
  const world = await setUp()
  await world.add(LARGE, 50)
  await world.add(0)
  world.node.disk.options.limitBytesPerMs = limitBytesPerMs
  return world
}

t.test('on a saturated disk, segments get whole blocks, and a power failure loses none of the rest', async (t) => {
  const { node, log, values, add, busy, round, areWhole } = await loaded(8)
  for (let count = 0; count < 10; count++) await round()
  t.same(areWhole(), Array(8).fill(true))
  t.ok(busy.every((each) => each.durableEndOffset === 130 && each.recoveryPoint === 129))
  await add(100, 9)
  t.equal(log.durableEndOffset, values.length)
  losePower(node)
  const reopened = open(node)
  t.same(valuesOf(reopened.log(0)), values)
  t.ok(busy.every(({ partition }) => valuesOf(reopened.log(partition)).length === 130))
  t.same(reopened.directory.setAside.list(), [])
})

t.test('on a disk that keeps up, the same load goes to the journal whole', async (t) => {
  t.same((await loaded(2)).areWhole(), Array(8).fill(false))
})

t.test('once the load has ended, an append of the same size takes one fsync, and does not wait', async (t) => {
  const { simulation, commits, busy, add } = await loaded(8)
  await simulation.run(1000)
  await add(100)
  const { startedCount } = commits
  append(busy[0], 'late', 40_000)
  await simulation.run(8.5)
  t.same([commits.startedCount - startedCount, busy[0].durableEndOffset], [1, 121])
})

t.test('a round waits for its budget, and one fsync then covers what has gathered', async (t) => {
  const { node, log, commits, values, add } = await limited(20_000)
  Object.assign(node.disk.options, { writeLatencyMs: [0.1, 0.1], syncLatencyMs: [0.5, 0.5] })
  const { startedCount } = commits
  for (let count = 0; count < 500; count++) await add(13_000, 1)
  await add(0)
  // The budget is 315 operations per second, and a round takes two.
  t.equal(Math.round((commits.startedCount - startedCount) / 50), 3)
  t.same([log.durableEndOffset, log.recoveryPoint >= values.length - 8], [values.length, true])
})

t.test('the end of a batch does not count without the fsync of its start', async (t) => {
  const { node, log, values, add, recovered } = await limited()
  node.disk.fault = (call, path) => (call === 'write' && path === segmentPath ? 'full' : null)
  await add(20_000, 50)
  t.equal(log.durableEndOffset, values.length - 1)
  node.disk.fault = null
  await add(0, 200)
  t.equal(log.durableEndOffset, values.length)
  t.same(recovered(), values)
})

t.test('the end of a batch is not joined to a start that differs', async (t) => {
  const { node, add, fileSize } = await limited()
  await add(20_000)
  losePower(node)
  const size = fileSize()
  node.disk.flipBit(segmentPath, size - 1, 0)
  const { journal } = open(node).directory
  for (const step of completeBatches(node.host.disk, '/data/topic-0', journal.batchEndsOf(id, 0))) step.inLoop()
  t.same([size % BLOCK_SIZE, fileSize()], [0, size])
})

t.test('a batch is completed although a checkpoint is too high', async (t) => {
  const { node, values, add } = await limited()
  await add(20_000)
  losePower(node)
  writeFile(node.host.disk, '/data/recovery-point-offset-checkpoint', checkpointText(['topic 0 1000']), true)
  t.same(valuesOf(open(node).log(0)), values)
})

t.test('a batch is completed behind a damaged one', async (t) => {
  const { node, log, add, fileSize } = await limited()
  await add(20_000)
  const { size } = log
  losePower(node)
  node.disk.flipBit(segmentPath, 16, 6)
  const { journal } = open(node).directory
  for (const step of completeBatches(node.host.disk, '/data/topic-0', journal.batchEndsOf(id, 0))) step.inLoop()
  t.equal(fileSize(), size)
})

t.test('a torn fsync leaves the batch that the round before has split', async (t) => {
  const { simulation, log, values, add, recovered } = await limited()
  await add(20_000)
  slowSegment(t, log.segments[0])
  append(log, 'lost', 20_000)
  await simulation.run(3)
  t.same(recovered(), values)
})

t.test('a log that becomes stray after a power failure gets the end of its last batch', async (t) => {
  const { simulation, node, log, add, fileSize } = await limited()
  await add(20_000)
  const { size } = log
  losePower(node)
  t.ok(fileSize() < size)
  const { directory } = open(node)
  directory.markStray('topic', 0)
  const [stray] = directory.setAside.list()
  const { batches } = await simulation.complete(directory.setAside.read(stray.id, 0, 1 << 20))
  t.equal(batches.length, size)
})

t.test('a clean stop leaves every byte in the segment, for Kafka', async (t) => {
  const { simulation, node, directory, log, add, fileSize } = await limited()
  await add(20_000)
  const { size } = log
  await simulation.complete(directory.close(1))
  losePower(node)
  t.equal(fileSize(), size)
})

for (const startSize of [0, 5, 60, 61]) {
  t.test(`a batch with ${startSize} bytes before the boundary, and no fsync, overwrites no later one`, async (t) => {
    const { simulation, node, log, values } = await limited()
    slowSegment(t, log.segments[0])
    const boundary = Math.ceil((log.size + 20_000) / BLOCK_SIZE) * BLOCK_SIZE
    append(log, 'x', boundary - startSize - log.size - (record('x', 20_000).length - 20_000))
    append(log, 'lost', 100)
    await simulation.run(3)
    losePower(node)
    // The journal stays as it is until the directory's recovery is over.
    const reopened = Object.assign(open(node).log(0), { listener })
    await simulation.run(20)
    append(reopened, 'acknowledged', 40_000)
    await simulation.run(50)
    losePower(node)
    t.same(valuesOf(open(node).log(0)), [...values, 'acknowledged'])
  })
}

t.test('a round starts although the fsyncs of another log keep the budget spent', async (t) => {
  const { simulation, node, log, values, add, openLog } = await limited(30_000)
  const other = openLog(1)
  Object.assign(node.disk.options, { writeLatencyMs: [0.05, 0.05], syncLatencyMs: [1.3, 1.3] })
  other.listener = { ...listener, onDurable: () => append(other, 'next', 100_000) }
  append(other, 'first', 100_000)
  await simulation.run(100)
  await add(100, 12)
  t.equal(log.durableEndOffset, values.length)
})

t.test("a follower's batches with a gap between them go to the journal whole", async (t) => {
  const { simulation, node, directory } = await limited()
  const config = { ...defaultLogConfig, cleanupPolicy: ['compact'] }
  const replica = directory.openLog('topic', id, 1, config, { replicatedEpoch: 1 })
  replica.listener = listener
  const batchAt = (offset: number, size: number) => {
    const batch = Buffer.from(record(`${offset}`, size))
    batch.writeBigInt64BE(BigInt(offset))
    batch.writeInt32BE(1, 12)
    return batch
  }
  for (const batches of [
    [batchAt(0, 100_000)],
    [batchAt(1, 10)],
    [batchAt(2, 9), batchAt(9, 20_000), batchAt(10, 9)],
  ]) {
    replica.appendAsFollower(Buffer.concat(batches))
    replica.requestSync()
    await simulation.run(30)
  }
  losePower(node)
  const reopened = open(node).directory
  const { logEndOffset } = reopened.openLog('topic', id, 1, config, { replicatedEpoch: 1 })
  t.same([replica.durableEndOffset, logEndOffset, reopened.showsDamage('topic', 1)], [11, 11, false])
})

t.test("after a compaction, a value that imitates a split batch's start gets no end written behind it", async (t) => {
  const { simulation, node, environment, directory, openLog } = await limited()
  const config = { cleanupPolicy: ['compact'], minCleanableDirtyRatio: 0 }
  const log = Object.assign(openLog(1, config), { listener })
  const batchOf = (key: string, value: Uint8Array) =>
    Buffer.from(buildBatch({ timestamp: 1_767_225_600_000, records: [{ key: Buffer.from(key), value }] }))
  const put = async (batch: Uint8Array) => {
    log.append(batch, 1, 'client')
    log.requestSync()
    await simulation.run(50)
  }
  for (const size of [100_000, 5]) await put(batchOf('a', Buffer.alloc(size, 1)))
  const [position, split] = [log.size, batchOf('a', Buffer.alloc(20_000, 2))]
  await put(split)
  const boundary = node.disk.file(pathOf(1)).size
  t.equal(boundary % BLOCK_SIZE, 0)
  const start = Buffer.from(split.subarray(0, boundary - position))
  start.writeBigInt64BE(2n)
  node.disk.options.limitBytesPerMs = undefined
  const valueAt = batchOf('a', Buffer.alloc(boundary - 100, 9)).indexOf(Buffer.alloc(50, 9))
  await put(batchOf('a', Buffer.concat([Buffer.alloc(position - valueAt, 3), start])))
  await put(batchOf('other', Buffer.alloc(5000, 4)))
  log.roll()
  await put(batchOf('last', Buffer.alloc(5, 4)))
  log.updateHighWatermark(log.logEndOffset)
  await simulation.complete(new LogCleaner(environment, [directory], () => CLEANER).clean())
  await simulation.run(1000)
  losePower(node)
  const compacted = Buffer.from(node.disk.bytes(pathOf(1)))
  // The checkpoints may be older than the compaction, or lower since a truncation.
  node.host.disk.remove('/data/recovery-point-offset-checkpoint')
  open(node).log(1, config)
  t.same([compacted.indexOf(start), compacted.equals(node.disk.bytes(pathOf(1)))], [position, true])
})
