// Direct writes of segments and of the journal. The simulated disk itself fails a test that misaligns a write, or that
// touches the blocks of one in flight.

import t from 'tap'
import { simulatedDirectIo } from '../../../host/simulated/direct-file.ts'
import { diskError } from '../../../host/simulated/disk-options.ts'
import { OpenFile } from '../../../host/simulated/open-file.ts'
import { DeferralBuffers } from '../../../storage/limits/deferral-buffers.ts'
import { inFlight, LARGE, listener, setUp } from './busy-log.ts'
import { append } from './journal/journaled-logs.ts'

t.test('small appends take one journal write each, and reach the segment in steps without write-behind', async (t) => {
  const { log, values, add, counts, fileSize, recovered } = await setUp()
  const before = { records: counts.durable, recoveryPoint: log.recoveryPoint }
  for (let count = 0; count < 80; count++) await add(30_000, 2)
  t.same([counts.durable - before.records, counts.plain, log.recoveryPoint], [80, 4, before.recoveryPoint])
  t.same([fileSize() % 4096, fileSize() < log.size], [0, true])
  t.same(recovered(), values)
})

t.test('logs that fill up together write their steps one at a time', async (t) => {
  const { simulation, openLog, counts } = await setUp({ journalSize: 64 << 20 })
  const logs = [1, 2, 3, 4].map((partition) => Object.assign(openLog(partition), { listener }))
  let peakCount = 0
  for (let round = 0; round < 40; round++) {
    for (const log of logs) append(log, 'value', 30_000)
    await simulation.run(2)
    peakCount = Math.max(peakCount, logs.filter((log) => log.segments[0].isWriting).length)
  }
  t.equal(peakCount, 1)
  t.ok(counts.plain >= logs.length)
  t.ok(logs.every((log) => log.segments[0].output.writer !== null))
})

t.test('a large append is written once, and the fsync includes its last partial block', async (t) => {
  const { log, values, add, counts, fileSize, recovered, environment } = await setUp()
  const { durable } = counts
  for (let count = 0; count < 20; count++) await add(LARGE)
  t.same(counts, { plain: 20, durable })
  t.same([fileSize(), log.recoveryPoint, environment.deferralBuffers.usedCount], [log.size, values.length, 0])
  t.same(recovered(), values)
})

t.test('after a full disk, the bytes of a failed write go through the page cache', async (t) => {
  const { simulation, node, log, values, add, counts, recovered } = await inFlight()
  node.disk.options.capacity = node.disk.usedSize + 50_000
  await simulation.run(500)
  t.same([log.isOffline, log.durableEndOffset], [false, 3])
  delete node.disk.options.capacity
  await simulation.run(500)
  for (let count = 0; count < 3; count++) await add(LARGE)
  t.equal(counts.plain, 1)
  t.same(recovered(), values)
})

t.test('the page cache is used if the property or the file system says so', async (t) => {
  for (const usesDirectIo of [false, true]) {
    if (usesDirectIo) t.capture(OpenFile.prototype, 'openDirect', () => null)
    const { values, add, counts, recovered } = await setUp({ usesDirectIo })
    for (const size of [LARGE, 100, LARGE, 100]) await add(size)
    t.same(counts, { plain: 0, durable: 0 })
    t.same(recovered(), values)
  }
})

t.test('a lagging reader gets uncached bytes from the thread pool, and keeps the log in the page cache', async (t) => {
  const { simulation, node, log, add, counts } = await setUp({ tailCacheSize: 1000 })
  node.disk.options.readLatencyMs = [0.1, 0.1]
  for (let count = 0; count < 4; count++) await add(LARGE)
  const onLoop: boolean[] = []
  for (const offset of [0, 4, 5, 4]) {
    let isDone = false
    log.read(offset, LARGE + 1000, log.logEndOffset, true, () => {
      isDone = true
    })
    onLoop.push(isDone)
    await simulation.run(1)
  }
  t.same(onLoop, [false, false, false, true])
  await add(LARGE, 2000)
  t.equal(counts.plain, 4)
  for (const size of [0, LARGE]) await add(size)
  t.equal(counts.plain, 5, 'the reader has gone')
})

t.test('any number of busy logs share 256 buffers', async (t) => {
  const { simulation, environment, openLog } = await setUp({}, { directBlockSize: 8 })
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

t.test('the journal needs no free descriptor, and writes directly once it gets one', async (t) => {
  const { restore } = t.capture(OpenFile.prototype, 'openDirect', () => {
    throw diskError('exhausted', '/data')
  })
  const { node, log, values, add, counts, recovered } = await setUp()
  node.disk.fault = (operation) => (operation === 'open' ? 'exhausted' : null)
  const { recoveryPoint } = log
  await add(100)
  t.same([log.durableEndOffset, log.recoveryPoint], [values.length, recoveryPoint])
  node.disk.fault = null
  restore()
  await add(100)
  t.equal(counts.durable, 1)
  t.same(recovered(), values)
})

t.test('all buffers share one aligned allocation', async (t) => {
  const buffers: Uint8Array[] = []
  t.ok(new DeferralBuffers(simulatedDirectIo(8)).take(256, buffers))
  t.equal(new Set(buffers.map(({ buffer }) => buffer)).size, 1)
})
