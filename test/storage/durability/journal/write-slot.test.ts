// Several journal records in flight at once: which appends wait for an earlier one, and which do not.

import t from 'tap'
import type { SimulatedNode } from '../../../../host/simulated/node.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { append, losePower, open, valuesOf } from './journaled-logs.ts'

async function start(seed: number, options = {}, fsyncMs = 10) {
  const simulation = simulate(seed)
  const node = simulation.node('a', { disk: { syncLatencyMs: [fsyncMs, fsyncMs], writeLatencyMs: [0.1, 0.1] } })
  const opened = open(node, { journalSize: 4 << 20, ...options })
  const logs = [opened.log(0), opened.log(1), opened.log(2)] as const
  await simulation.complete(opened.directory.whenRecovered())
  for (const value of ['first', 'second']) {
    for (const log of logs) append(log, value)
    await simulation.run(800)
  }
  return { simulation, node, logs, ...opened }
}

/** Fails the next fsync of a journal file. */
function failNextSync(node: SimulatedNode): void {
  let faults = 0
  node.disk.fault = (operation, path) => {
    if (operation !== 'sync' || !path.includes('journal') || faults > 0) return null
    faults++
    return 'failed'
  }
}

t.test('on a fast disk, few bytes wait for the record in flight, and many start a second one', async (t) => {
  const { simulation, logs, directory } = await start(21, {}, 1)
  const [a, b, c] = logs
  const before = directory.journalRecordCount
  append(a, 'under way')
  await simulation.run(0.5)
  append(b, 'a little')
  await simulation.run(0.1)
  t.equal(directory.journalRecordCount, before + 1)
  append(c, 'much', 20_000)
  await simulation.run(0.1)
  t.equal(directory.journalRecordCount, before + 2)
  t.same([a.durableEndOffset, b.durableEndOffset, c.durableEndOffset], [2, 2, 2])
  await simulation.run(0.4)
  t.same([a.durableEndOffset, b.durableEndOffset, c.durableEndOffset], [3, 2, 2])
  await simulation.run(0.6)
  t.same([a.durableEndOffset, b.durableEndOffset, c.durableEndOffset], [3, 3, 3])
})

/** Appends to the log every 2 ms, and returns the number of records that this has started. */
async function appendOften({ simulation, directory }, log, count: number) {
  const before = directory.journalRecordCount
  for (let index = 0; index < count; index++) {
    append(log, `${index}`)
    await simulation.run(2)
  }
  return directory.journalRecordCount - before
}

t.test('on a slow disk, even few bytes start a record beside those in flight', async (t) => {
  const started = await start(30)
  t.equal(await appendOften(started, started.logs[0], 4), 4)
  t.equal(started.logs[0].durableEndOffset, 2)
})

t.test('a disk that hangs gets eight records at most', async (t) => {
  const started = await start(31)
  started.node.disk.options.hangs = 'sync'
  t.equal(await appendOften(started, started.logs[0], 20), 8)
})

t.test('records leave one of the four threads of an embedded broker idle', async (t) => {
  const started = await start(32)
  Object.assign(started.node.disk.options, { hangs: 'sync', threadCount: 4 })
  t.equal(await appendOften(started, started.logs[0], 20), 3)
})

t.test('without a file descriptor for a concurrent record, logs fsync their own files', async (t) => {
  const started = await start(34)
  let attempts = 0
  started.node.disk.fault = (operation, path) =>
    operation === 'open' && path.includes('journal') && ++attempts < 100 ? 'exhausted' : null
  await appendOften(started, started.logs[0], 20)
  await started.simulation.run(100)
  t.equal(started.logs[0].durableEndOffset, 22)
  t.ok(attempts > 0 && attempts < 8, `the journal backs off after ${attempts} attempts`)
})

t.test('a record survives a crash, whether or not the previous one does', async (t) => {
  const { simulation, node, logs } = await start(22)
  const [a, b, c] = logs
  append(a, 'under way')
  await simulation.run(1)
  append(b, 'much', 20_000)
  await simulation.run(1)
  append(c, 'more', 20_000)
  await simulation.run(10)
  t.same([a.durableEndOffset, b.durableEndOffset, c.durableEndOffset], [3, 3, 2])
  losePower(node)
  const next = open(node)
  t.same(valuesOf(next.log(0)), ['first', 'second', 'under way'])
  t.same(valuesOf(next.log(1)), ['first', 'second', 'much'])
})

t.test('a failed fsync takes the directory offline, with the logs of a concurrent record', async (t) => {
  const { simulation, node, logs } = await start(23)
  const [a, b] = logs
  const failed: string[] = []
  for (const [index, log] of logs.entries()) {
    log.listener = { onWritten() {}, onDurable() {}, onFailed: () => failed.push(`${index}`) }
  }
  append(a, 'under way')
  await simulation.run(1)
  append(b, 'much', 20_000)
  await simulation.run(1)
  failNextSync(node)
  await simulation.run(100)
  t.same([a.durableEndOffset, b.durableEndOffset], [2, 2])
  t.same(failed.sort(), ['0', '1', '2'])
})

t.test('a record does not count if a later fsync has overtaken it and failed', async (t) => {
  const { simulation, node, logs, directory } = await start(35)
  const [a, b, c] = logs
  for (const log of [a, b]) {
    append(log, 'under way')
    await simulation.run(2)
  }
  node.disk.options.syncLatencyMs = [1, 1]
  append(c, 'overtakes')
  failNextSync(node)
  await simulation.run(100)
  t.same([a.durableEndOffset, b.durableEndOffset, c.durableEndOffset, directory.isOffline], [2, 2, 2, true])
})

t.test('a truncation whose sync fails takes the directory offline, and the record in flight with it', async (t) => {
  const { simulation, node, logs, directory } = await start(24)
  const [a, b] = logs
  append(a, 'under way')
  await simulation.run(1)
  failNextSync(node)
  t.throws(() => b.truncateTo(1))
  await simulation.run(100)
  t.equal(a.durableEndOffset, 2)
  t.ok(directory.isOffline)
})

/** The second of the log's appends is large enough for a record of its own. */
async function appendTwice({ simulation, logs: [log] }) {
  append(log, 'one')
  await simulation.run(1)
  append(log, 'two', 20_000)
  await simulation.run(1)
}

/** The logs' directories are durable. */
async function startSettled(seed: number, options = {}) {
  const started = await start(seed, options)
  await started.simulation.run(120_000)
  return started
}

t.test('a log can be in several records, and becomes durable in order', async (t) => {
  const started = await startSettled(25)
  const { simulation, node, logs, directory } = started
  const before = directory.journalRecordCount
  const durable: number[] = []
  logs[0].listener = { onWritten() {}, onDurable: () => durable.push(logs[0].durableEndOffset), onFailed() {} }
  await appendTwice(started)
  t.equal(directory.journalRecordCount, before + 2)
  await simulation.run(10)
  t.same(durable, [3, 4])
  losePower(node)
  t.same(valuesOf(open(node).log(0)), ['first', 'second', 'one', 'two'])
})

t.test('a second record that completes first waits for the first', async (t) => {
  const { simulation, node, logs } = await startSettled(26)
  append(logs[0], 'one')
  await simulation.run(1)
  node.disk.options.syncLatencyMs = [1, 1]
  append(logs[0], 'two', 20_000)
  await simulation.run(5)
  t.equal(logs[0].durableEndOffset, 2)
  await simulation.run(5)
  t.equal(logs[0].durableEndOffset, 4)
})

const IN_POOL = { slowWriteMs: 0, poolWriteFromSize: 1 }

/** The write of the first record takes `writeMs`. The second record is written at once, and fsynced after 12 ms. */
async function overtakeFirst({ simulation, node }, log, writeMs: number) {
  node.disk.options.writeLatencyMs = [1, 1]
  append(log, 'one')
  await simulation.run(0.5)
  node.disk.options.writeLatencyMs = [writeMs, writeMs]
  await simulation.run(1)
  node.disk.options.writeLatencyMs = [0.1, 0.1]
  append(log, 'two', 20_000)
  await simulation.run(1)
}

/** As `startSettled`. Two recent writes have sent all further ones to the thread pool. */
async function startInPool(seed: number) {
  const started = await startSettled(seed, IN_POOL)
  for (const value of ['third', 'fourth']) {
    append(started.logs[1], value)
    await started.simulation.run(50)
  }
  return started
}

t.test('after a failed write, later records do not count until the segment is fsynced', async (t) => {
  const started = await startInPool(27)
  const { simulation, node, logs, directory } = started
  const before = directory.journalRecordCount
  await overtakeFirst(started, logs[0], 5)
  append(logs[0], 'three', 20_000)
  node.disk.fault = (operation, path) => (operation === 'write' && path.includes('journal') ? 'full' : null)
  await simulation.run(12)
  t.same([directory.journalRecordCount, logs[0].durableEndOffset], [before + 3, 2])
  await simulation.run(20)
  t.equal(logs[0].durableEndOffset, 5)
  node.disk.fault = null
  losePower(node)
  t.same(valuesOf(open(node).log(0)), ['first', 'second', 'one', 'two', 'three'])
})

t.test('recovery skips the second record if the first is torn, and logs no error', async (t) => {
  const started = await startInPool(28)
  const { simulation, node, logs } = started
  await overtakeFirst(started, logs[0], 50)
  await simulation.run(12)
  losePower(node)
  t.same(valuesOf(open(node).log(0)), ['first', 'second'])
  t.match(node.logger.lines().join('\n'), /warn.*not all of the journal fits the log/i)
})

t.test('a new log overlaps its records once the journal has its first one', async (t) => {
  const started = await start(33)
  const log = started.log(3)
  append(log, 'start')
  await started.simulation.run(20)
  t.equal(await appendOften(started, log, 3), 3)
  await started.simulation.run(20)
  losePower(started.node)
  t.same(valuesOf(open(started.node).log(3)), ['start', '0', '1', '2'])
})

t.test('a new log waits for its first record, so that recovery finds its start', async (t) => {
  const started = await startInPool(29)
  const { simulation, node, directory } = started
  const before = directory.journalRecordCount
  await overtakeFirst(started, started.log(3), 50)
  await simulation.run(12)
  t.equal(directory.journalRecordCount, before + 1)
  losePower(node)
  const recovered = open(node).log(3)
  t.same([recovered.logStartOffset, recovered.logEndOffset], [0, 0])
  t.notMatch(node.logger.lines().join('\n'), /records are missing from the start/)
})
