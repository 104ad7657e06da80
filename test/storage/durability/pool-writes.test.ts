// Deferred bytes and journal records that the thread pool writes.

import t from 'tap'
import { OpenFile } from '../../../host/simulated/open-file.ts'
import { inFlight, LARGE, listener, segmentPath, setUp } from './busy-log.ts'
import { append, open, record, valuesOf } from './journal/journaled-logs.ts'

/** Returns a function that lists the sizes of the blocking writes since this call. */
function blockingWrites(t) {
  const { writeSync } = OpenFile.prototype
  const sizes: number[] = []
  t.capture(OpenFile.prototype, 'writeSync', function (chunks, position) {
    sizes.push(chunks.reduce((size, chunk) => size + chunk.length, 0))
    writeSync.call(this, chunks, position)
  })
  return () => sizes
}

t.test('the event loop writes none of the large appends of a busy log', async (t) => {
  const { log, values, add, fileSize, recovered, environment } = await setUp()
  const sizes = blockingWrites(t)
  for (let count = 0; count < 20; count++) await add(LARGE)
  t.same(sizes(), [])
  t.same([fileSize(), log.recoveryPoint, environment.deferralBuffers.usedCount], [log.size, values.length, 0])
  t.same(recovered(), values)
})

t.test('it writes the small journal records, but not their bytes in the segment', async (t) => {
  const { log, values, add, fileSize, recovered } = await setUp()
  const sizes = blockingWrites(t)
  for (let count = 0; count < 80; count++) await add(30_000, 2)
  t.same([sizes().length, Math.max(...sizes()) <= 9 * 4096, fileSize() > log.size / 2], [80, true, true])
  t.same(recovered(), values)
})

t.test('of a large journal record it writes only the page that an earlier record has begun', async (t) => {
  const { simulation, openLog, directory, log } = await setUp()
  const logs = [log, ...[1, 2].map((partition) => Object.assign(openLog(partition), { listener: log.listener }))]
  const round = async (size: number) => {
    for (const each of logs) append(each, 'value', size)
    await simulation.run(20)
  }
  for (let count = 0; count < 3; count++) await round(0)
  const [sizes, recordCount] = [blockingWrites(t), directory.journalRecordCount]
  await round(50_000)
  t.same([sizes(), directory.journalRecordCount - recordCount], [[4096], 1])
  t.ok(logs.every((each) => each.durableEndOffset === each.logEndOffset))
})

t.test('a log that is seldom written does not wait for the thread pool', async (t) => {
  const { simulation, log, add } = await setUp()
  await simulation.run(500)
  await add(LARGE, 2)
  t.equal(log.durableEndOffset, log.logEndOffset)
})

t.test('after a full disk, the bytes of a failed write reach the file, and later appends follow', async (t) => {
  const { simulation, node, log, values, add, recovered } = await inFlight()
  node.disk.options.capacity = node.disk.usedSize + 50_000
  await simulation.run(500)
  t.same([log.isOffline, log.durableEndOffset], [false, 3])
  delete node.disk.options.capacity
  await simulation.run(500)
  for (let count = 0; count < 3; count++) await add(LARGE)
  t.same(recovered(), values)
})

t.test('a disk that keeps failing goes offline, and the append never counts as durable', async (t) => {
  const { simulation, node, log, directory } = await inFlight()
  node.disk.fault = (operation) => (operation === 'write' ? 'failed' : null)
  await simulation.run(500)
  t.same([directory.isOffline, log.durableEndOffset], [true, 3])
})

t.test('a torn write harms nothing that was durable', async (t) => {
  for (let seed = 1; seed <= 8; seed++) {
    const { node, values } = await inFlight({}, seed)
    node.crash()
    node.restart()
    // The write may also have reached the medium as a whole.
    const found = valuesOf(open(node).log(0))
    t.same(found, values.slice(0, Math.max(3, found.length)), `seed ${seed}`)
  }
})

t.test('an append with acks=1 waits for the write in flight, and then survives a kill -9', async (t) => {
  const { simulation, node, log, values } = await inFlight()
  log.listener.mayDefer = () => false
  log.append(record('acks=1'), 1, 'client')
  await simulation.run(1)
  t.equal(log.writtenEndOffset, 4)
  await simulation.runUntil(() => log.undeferredEndOffset === 5, 10)
  node.kill()
  node.restart()
  t.same(valuesOf(open(node).log(0)), [...values, 'acks=1'])
})

t.test('a write in flight does not hold up a roll, a stop or a deletion', async (t) => {
  const actions = {
    roll: ({ log }) => log.roll(),
    stop: ({ simulation, directory }) => simulation.complete(directory.close(1)),
    deletion: ({ log, directory }) => directory.deleteLog(log),
  }
  for (const [name, act] of Object.entries(actions)) {
    const world = await inFlight()
    await act(world)
    await world.simulation.run(500)
    t.equal(world.environment.deferralBuffers.usedCount, 0, name)
    if (name !== 'deletion') t.same(world.recovered(), world.values, name)
  }
})

t.test("a follower's truncation waits for the write in flight", async (t) => {
  const { simulation, log, values, recovered } = await inFlight()
  await simulation.complete(log.truncateLater(2, () => {}))
  await simulation.run(500)
  t.same(recovered(), values.slice(0, 2))
})

t.test('a truncation that must end during that wait removes nothing', async (t) => {
  const { simulation, log, values, recovered } = await inFlight()
  const refusal = t.rejects(
    log.truncateLater(2, () => {}),
    { reason: 'exhausted' },
  )
  log.finishTruncation()
  await simulation.run(500)
  await refusal
  t.same([log.isOffline, recovered()], [false, values])
})

t.test('a blocking truncation is refused until the write has ended', async (t) => {
  const { simulation, log, values, recovered } = await inFlight()
  t.throws(() => log.truncateTo(2), { reason: 'exhausted' })
  await simulation.run(10)
  log.truncateTo(2)
  t.same(recovered(), values.slice(0, 2))
})

t.test('logs that fill up together write their steps one at a time', async (t) => {
  const { simulation, openLog } = await setUp({ journalSize: 64 << 20 })
  const logs = [1, 2, 3, 4].map((partition) => Object.assign(openLog(partition), { listener }))
  let peakCount = 0
  for (let round = 0; round < 40; round++) {
    for (const log of logs) append(log, 'value', 30_000)
    await simulation.run(2)
    peakCount = Math.max(peakCount, logs.filter((log) => log.segments[0].isWriting).length)
  }
  t.equal(peakCount, 1)
  t.ok(logs.every((log) => log.segments[0].output.writer !== null))
})

t.test('any number of busy logs share 256 buffers', async (t) => {
  const { simulation, environment, openLog } = await setUp({}, { blockSize: 8 })
  const logs = Array.from({ length: 400 }, (_, index) => Object.assign(openLog(index + 1), { listener }))
  let peakCount = 0
  for (let round = 0; round < 5; round++) {
    for (const log of logs) append(log, 'value', 100)
    await simulation.run(10)
    peakCount = Math.max(peakCount, environment.deferralBuffers.usedCount)
  }
  await simulation.run(1000)
  t.same([peakCount, environment.deferralBuffers.usedCount], [256, 0])
  t.ok(logs.every((log) => log.durableEndOffset === 5 && log.undeferredEndOffset === 5))
})

t.test('the journal needs no free descriptor', async (t) => {
  const { node, log, values, add, recovered } = await setUp()
  node.disk.fault = (operation) => (operation === 'open' ? 'exhausted' : null)
  const { recoveryPoint } = log
  await add(100)
  t.same([log.durableEndOffset, log.recoveryPoint], [values.length, recoveryPoint])
  node.disk.fault = null
  t.same(recovered(), values)
})

// Releases up to 0.8 could write with O_DIRECT, and a power failure may leave anything in the blocks of such a write.
t.test('the journal restores acknowledged records over a block of garbage', async (t) => {
  const { node, values, add, fileSize } = await setUp()
  for (let count = 0; count < 5; count++) await add(30_000, 2)
  const position = fileSize()
  t.ok(position < 30_000, 'the records are deferred')
  node.kill()
  node.disk.file(segmentPath).write(Buffer.alloc(40 * 4096, 0xa5), position)
  node.restart()
  t.same(valuesOf(open(node).log(0)), values)
})
