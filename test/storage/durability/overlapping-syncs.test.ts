// Several fsyncs of one log's files or of the journal in flight, on a slow disk: their order, and their failures.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { append, losePower, open, valuesOf } from './journal/journaled-logs.ts'

/** A log with two durable records, by default in a directory without a journal. */
async function start(fsyncMs: number, storage: object = { journalSize: 0 }) {
  const simulation = simulate(1)
  const node = simulation.node('a', { disk: { syncLatencyMs: [fsyncMs, fsyncMs] } })
  const opened = open(node, storage)
  const log = opened.log(0)
  await simulation.complete(opened.directory.whenRecovered())
  for (const value of ['first', 'second']) {
    append(log, value)
    await simulation.run(100)
  }
  return { simulation, node, log, directory: opened.directory, commits: opened.commits, other: opened.log(1) }
}

/** Starts an fsync of 10 ms, and 1 ms later one that takes `secondMs`. */
async function startTwo(secondMs: number) {
  const started = await start(10)
  const { simulation, node, log } = started
  append(log, 'one', 5000)
  await simulation.run(1)
  node.disk.options.syncLatencyMs = [secondMs, secondMs]
  append(log, 'two', 5000)
  await simulation.run(0.5)
  return started
}

function failNext(node, operation: string, reason: string): void {
  let left = 1
  node.disk.fault = (name, path) => (name === operation && path.endsWith('.log') && left-- > 0 ? reason : null)
}

t.test('an append does not wait for the fsync of an earlier one', async (t) => {
  const { simulation, node, log } = await startTwo(10)
  await simulation.run(9)
  t.equal(log.durableEndOffset, 3)
  await simulation.run(1)
  t.equal(log.durableEndOffset, 4)
  losePower(node)
  t.same(valuesOf(open(node).log(0)), ['first', 'second', 'one', 'two'])
})

t.test('on a fast disk it does', async (t) => {
  const { simulation, log, commits } = await start(1)
  const before = commits.startedCount
  for (const value of ['one', 'two', 'three']) {
    append(log, value)
    await simulation.run(0.2)
  }
  await simulation.run(10)
  t.same([commits.startedCount - before, log.durableEndOffset], [2, 5])
})

t.test('a log does not wait for the round of another', async (t) => {
  const { simulation, log, other } = await start(10)
  append(other, 'a new log takes several fsyncs')
  await simulation.run(1)
  append(log, 'one')
  await simulation.run(10.5)
  t.same([log.durableEndOffset, other.durableEndOffset], [3, 0])
})

t.test('an fsync that overtakes an earlier one counts after it', async (t) => {
  const { simulation, log } = await startTwo(2)
  await simulation.run(5)
  t.equal(log.durableEndOffset, 2)
  await simulation.run(5)
  t.equal(log.durableEndOffset, 4)
})

t.test('a journal record that overtakes an earlier one counts after it', async (t) => {
  const { simulation, node, log, directory } = await start(10, { journalAfterSyncs: 0 })
  await simulation.run(1000)
  const before = directory.journal.recordCount
  append(log, 'one')
  await simulation.run(3)
  node.disk.options.syncLatencyMs = [2, 2]
  append(log, 'two')
  await simulation.run(5)
  t.same([directory.journal.recordCount - before, log.durableEndOffset], [2, 2])
  await simulation.run(5)
  t.equal(log.durableEndOffset, 4)
})

for (const [which, secondMs] of Object.entries({ earlier: 10, later: 2 })) {
  t.test(`if the ${which} fsync fails, neither counts`, async (t) => {
    const { simulation, node, log, directory } = await startTwo(secondMs)
    failNext(node, 'sync', 'failed')
    await simulation.run(100)
    t.same([log.durableEndOffset, directory.isOffline], [2, true])
  })
}

t.test('without a file descriptor for the second fsync, it is retried', async (t) => {
  const { simulation, node, log, directory } = await start(10)
  append(log, 'one')
  await simulation.run(1)
  failNext(node, 'open', 'exhausted')
  append(log, 'two')
  await simulation.run(200)
  t.same([log.durableEndOffset, directory.isOffline], [4, false])
})

t.test('an fsync does not count for an earlier one that must be retried', async (t) => {
  const { simulation, node, other } = await start(10)
  node.disk.fault = (operation, path) => (operation === 'sync' && path === other.directory ? 'exhausted' : null)
  for (const value of ['one', 'two']) {
    append(other, value)
    await simulation.run(2)
  }
  await simulation.run(50)
  t.equal(other.durableEndOffset, 0, 'the name of the segment is not durable')
  node.disk.fault = null
  await simulation.run(200)
  t.equal(other.durableEndOffset, 2)
})

t.test('no fsync in flight makes the records durable that replace truncated ones', async (t) => {
  const { simulation, node, log } = await startTwo(10)
  node.disk.options.syncLatencyMs = [0, 0]
  log.truncateTo(2)
  node.disk.options.syncLatencyMs = [50, 50]
  for (const value of ['other one', 'other two']) append(log, value)
  await simulation.run(20)
  t.equal(log.durableEndOffset, 2)
  await simulation.run(200)
  t.equal(log.durableEndOffset, 4)
})
