// Deferred writes: what readers and a restart see of bytes that are in the journal, but not in the segment yet.

import t from 'tap'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { JOURNAL_MARKER } from '../../../storage/file-names.ts'
import { append, losePower, open, record, valuesOf } from './journal/journaled-logs.ts'

const segmentPath = '/data/topic-0/00000000000000000000.log'
const journalPath = '/data/.milena-journal'
const all = ['first', 'second', 'third', 'a', 'b', 'c']

/** A log whose records a, b and c are durable and deferred. Its tail cache is too small to serve them all. */
async function setUp(capacity?: number) {
  const simulation = simulate(1)
  const node = simulation.node('a', { disk: { syncLatencyMs: [1, 1], writeLatencyMs: [0.1, 0.1], capacity } })
  const { environment, directory, log: openLog } = open(node, { journalSize: 4 << 20, tailCacheSize: 600 })
  environment.space.protect('/data')
  const log = openLog(0)
  await simulation.complete(directory.whenRecovered())
  const policy = { mayDefer: true }
  log.listener = { mayDefer: () => policy.mayDefer, onWritten() {}, onDurable() {}, onFailed() {} }
  for (const [index, value] of all.entries()) {
    append(log, value)
    await simulation.run(index < 2 ? 1000 : 5)
  }
  const isMarked = () => node.disk.names('/data').includes(JOURNAL_MARKER)
  const missingSize = () => log.size - node.disk.bytes(segmentPath).length
  const failWrites = (reason, file = segmentPath) => {
    node.disk.fault = (operation, path) => (operation === 'write' && path.startsWith(file) ? reason : null)
  }
  return { simulation, node, directory, log, policy, isMarked, missingSize, failWrites }
}

t.test('deferred records are durable and readable, and reach the file soon', async (t) => {
  const { simulation, log, isMarked, missingSize } = await setUp()
  t.equal(missingSize(), 3 * record('a').length)
  t.same([log.undeferredEndOffset, log.durableEndOffset], [3, 6])
  t.same(valuesOf(log), all)
  t.ok(isMarked())
  await simulation.run(100)
  t.same([missingSize(), log.undeferredEndOffset], [0, 6])
  await simulation.run(2000)
  t.ok(isMarked(), 'the file is not fsynced yet')
})

t.test('a kill -9 or a power failure loses none of them', async (t) => {
  for (const isKilled of [true, false]) {
    const { simulation, node, isMarked } = await setUp()
    if (isKilled) {
      node.kill()
      t.ok(isMarked(), 'Kafka would refuse the directory')
      node.restart()
    } else losePower(node)
    const next = open(node)
    t.same(valuesOf(next.log(0)), all)
    await simulation.complete(next.directory.whenRecovered())
    t.notOk(isMarked())
  }
})

t.test('a roll, a clean stop and an append that must not be deferred write them', async (t) => {
  const rolled = await setUp()
  rolled.log.roll()
  t.equal(rolled.missingSize(), 0)

  const stopped = await setUp()
  await stopped.simulation.complete(stopped.directory.close(1))
  t.same([stopped.missingSize(), stopped.isMarked()], [0, false])

  const mixed = await setUp()
  mixed.policy.mayDefer = false
  mixed.log.append(record('acks=1'), 1, 'client')
  await mixed.simulation.run(1)
  t.same([mixed.missingSize(), mixed.log.undeferredEndOffset], [0, 7])
})

t.test('a truncation cuts them', async (t) => {
  for (const offset of [2, 3, 5]) {
    const { simulation, node, log, missingSize } = await setUp()
    log.truncateTo(offset)
    append(log, 'new')
    await simulation.run(200)
    t.equal(missingSize(), 0)
    losePower(node)
    t.same(valuesOf(open(node).log(0)), [...all.slice(0, offset), 'new'], `at ${offset}`)
  }
})

t.test('a truncation that fails after its journal record is written loses nothing', async (t) => {
  const { node, log } = await setUp()
  node.disk.fault = (operation, path) => (operation === 'open' && path.startsWith(journalPath) ? 'exhausted' : null)
  t.throws(() => log.truncateTo(4), { reason: 'exhausted' })
  node.disk.fault = null
  node.kill()
  node.restart()
  t.same(valuesOf(open(node).log(0)), all)
})

t.test('a disk that is suddenly full keeps them readable, and takes them when it has room', async (t) => {
  const { simulation, log, isMarked, missingSize, failWrites, node } = await setUp()
  failWrites('full')
  await simulation.run(120_000)
  log.append(record('refused'), 1, 'client')
  await simulation.run(10)
  t.same(valuesOf(log), all)
  t.same([log.isOffline, isMarked(), log.recoveryPoint <= 3], [false, true, true])
  node.disk.fault = null
  await simulation.run(300)
  t.equal(missingSize(), 0)
  t.equal(log.append(record('later'), 1, 'client').errorCode, ErrorCode.NONE)
})

t.test('a broken disk takes the directory offline, and the next start has them from the journal', async (t) => {
  const { simulation, node, directory, failWrites } = await setUp()
  failWrites('failed')
  await simulation.run(200)
  t.ok(directory.isOffline)
  node.disk.fault = null
  losePower(node)
  t.same(valuesOf(open(node).log(0)), all)
})

t.test('nothing is deferred on a disk with little room', async (t) => {
  const { missingSize } = await setUp(100 << 20)
  t.equal(missingSize(), 0)
})

t.test('an fsync of the segment includes them', async (t) => {
  const { simulation, node, log, failWrites } = await setUp()
  failWrites('full', journalPath)
  append(log, 'not journaled')
  await simulation.run(10)
  t.equal(log.durableEndOffset, 7)
  node.disk.fault = null
  losePower(node)
  t.same(valuesOf(open(node).log(0)), [...all, 'not journaled'])
})

t.test('an append to a truncated file is not deferred, but fails', async (t) => {
  const { simulation, node, log } = await setUp()
  node.disk.file(segmentPath).truncate(10)
  append(log, 'behind a hole')
  await simulation.run(10)
  t.same([log.logEndOffset, log.durableEndOffset], [6, 6])
})

t.test('a truncated file can be rolled and fsynced, which its repair needs', async (t) => {
  const { simulation, node, log } = await setUp()
  // No fsync can make the bytes durable that the test takes away.
  simulation.verifies = false
  node.disk.file(segmentPath).truncate(10)
  await simulation.run(200)
  runBlocking(log.integrity.check(log.segments[0]).step())
  t.equal(log.damage.length, 1)
  log.roll()
  await simulation.run(200)
  t.equal(log.recoveryPoint, 6)
})

t.test('they do not keep a rolled segment from being fsynced and deleted on a full disk', async (t) => {
  const { simulation, node, log, failWrites } = await setUp(1 << 30)
  // The rolled segment waits behind a slow fsync, while the new one gets deferred bytes.
  node.disk.options.syncLatencyMs = [20, 20]
  failWrites('full', journalPath)
  append(log, 'not journaled')
  await simulation.run(1)
  log.roll()
  for (const value of ['written', 'deferred', 'deferred too']) {
    append(log, value, 30_000)
    await simulation.run(1)
  }
  t.same([log.undeferredEndOffset, log.writtenEndOffset], [8, 10])
  node.disk.options.capacity = node.disk.usedSize
  await simulation.run(1000)
  t.equal(log.recoveryPoint, 10)
})

t.test('the marker outlasts the stop of an offline directory', async (t) => {
  const { simulation, directory, isMarked, missingSize, failWrites } = await setUp()
  failWrites('failed')
  await simulation.run(200)
  await simulation.complete(directory.close(1))
  await simulation.run(3000)
  t.same([missingSize() > 0, isMarked()], [true, true])
})

t.test('a clean stop removes the marker of an earlier run', async (t) => {
  const { simulation, node, isMarked } = await setUp()
  node.kill()
  node.restart()
  const next = open(node)
  next.log(0)
  await simulation.complete(next.directory.close(1))
  t.notOk(isMarked())
})
