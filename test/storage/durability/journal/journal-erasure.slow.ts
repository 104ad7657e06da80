// The records of a deleted partition leave the journal, and no other partition loses an acknowledged record by it.

import { strict as assert } from 'node:assert'
import t, { type Test } from 'tap'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { JOURNAL_FILES } from '../../../../storage/durability/journal/journal-layout.ts'
import { atEveryCall, type Trial } from '../../../sim/every-call.ts'
import { append, losePower, open, valuesOf } from './journaled-logs.ts'

const SECRET = 'a record of the deleted partition'
const DELAY_MS = 1000
const DELETED = 9

/** Three partitions whose records are durable in the journal alone, and a fourth that has just been deleted. */
async function setUp(t: Test, seed: number, options: Parameters<typeof open>[1] = {}) {
  const simulation = simulate(seed)
  const node = simulation.node('a', { disk: { syncLatencyMs: [1, 3], writeLatencyMs: [0.1, 0.5] } })
  const opened = open(node, options)
  const logs = [0, 1, 2].map((partition) => opened.log(partition))
  const deleted = opened.log(DELETED, { fileDeleteDelayMs: DELAY_MS })
  await simulation.complete(opened.directory.whenRecovered())
  append(opened.log(99), 'prepares the journal')
  await simulation.run(500)
  const appendToAll = () => {
    for (const log of logs) append(log, `${log.logEndOffset}`)
  }
  const holdsSecret = () =>
    JOURNAL_FILES.some(
      (name) =>
        node.disk.names('/data').includes(name) && Buffer.from(node.disk.bytes(`/data/${name}`)).includes(SECRET),
    )
  appendToAll()
  append(deleted, SECRET)
  await simulation.run(20)
  const isJournaled = logs.every((log) => log.durableEndOffset === 1 && log.recoveryPoint === 0)
  if (!isJournaled || !holdsSecret()) t.fail(`seed ${seed}: the records are not in the journal alone`)
  opened.directory.deleteLog(deleted)
  const reopenLogs = async () => {
    const next = open(node, options)
    const again = logs.map(({ partition }) => next.log(partition))
    await simulation.complete(next.directory.whenRecovered())
    return again
  }
  /** Opens the directory again, and returns the values of the three partitions. */
  const reopen = async () => (await reopenLogs()).map(valuesOf)
  return { simulation, node, logs, appendToAll, holdsSecret, reopen, reopenLogs, ...opened }
}

t.test('the bytes are gone after the delay, for good, and the journal is used again', async (t) => {
  const { simulation, node, logs, directory, appendToAll, holdsSecret, reopen } = await setUp(t, 1)
  await simulation.run(DELAY_MS - 1)
  t.ok(holdsSecret(), 'not before the delay')
  await simulation.run(200)
  t.notOk(holdsSecret())
  const recordCount = directory.journalRecordCount
  for (let count = 0; count < 2; count++) {
    appendToAll()
    await simulation.run(100)
  }
  t.ok(directory.journalRecordCount > recordCount)
  t.ok(logs.every((log) => log.durableEndOffset === 3 && log.recoveryPoint < 3))
  losePower(node)
  t.notOk(holdsSecret())
  t.strictSame(await reopen(), Array(3).fill(['0', '1', '2']))
})

t.test('the bytes are gone after a clean stop within the delay', async (t) => {
  const { simulation, node, directory, holdsSecret, reopen } = await setUp(t, 2)
  await simulation.complete(directory.close(1))
  losePower(node)
  t.notOk(holdsSecret())
  t.strictSame(await reopen(), Array(3).fill(['0']))
})

t.test('a record that the pool is writing during a clean stop does not come back', async (t) => {
  const options = { slowWriteMs: 0, poolWriteFromSize: 1 }
  const { simulation, node, directory, log, holdsSecret } = await setUp(t, 3, options)
  const late = log(8, { fileDeleteDelayMs: DELAY_MS })
  const recordCount = directory.journalRecordCount
  node.disk.options.writeLatencyMs = [200, 200]
  append(late, SECRET)
  await simulation.run(250)
  t.strictSame([directory.journalRecordCount, late.durableEndOffset], [recordCount + 1, 0], 'the record is in flight')
  node.disk.options.writeLatencyMs = [0.1, 0.1]
  directory.deleteLog(late)
  await simulation.complete(directory.close(1))
  t.notOk(holdsSecret())
})

t.test('the journal is kept while a partition cannot fsync its own file', async (t) => {
  const { simulation, node, holdsSecret, reopen } = await setUp(t, 4)
  node.disk.fault = (operation, path) => (operation === 'sync' && path.includes('topic-1/') ? 'full' : null)
  await simulation.run(5 * DELAY_MS)
  t.ok(holdsSecret())
  node.disk.fault = null
  losePower(node)
  t.strictSame(await reopen(), Array(3).fill(['0']))
  t.notOk(holdsSecret(), 'the next start erases')
})

t.test('a fault at any disk call of an erasure loses nothing, and the next start finishes it', async (t) => {
  const prepare = async (seed: number): Promise<Trial> => {
    const { simulation, node, logs, appendToAll, holdsSecret, reopenLogs } = await setUp(t, seed)
    await simulation.run(DELAY_MS - 5)
    let found = logs
    const operate = async () => {
      for (let step = 0; step < 110; step++) {
        if (step % 30 === 3 && logs.every((log) => !log.isOffline && log.writeFailure === null)) appendToAll()
        await simulation.run(1)
      }
    }
    const recover = async () => {
      node.restart()
      found = await reopenLogs()
    }
    const check = async () => {
      for (const [partition, values] of found.map(valuesOf).entries()) {
        assert.ok(values.length >= logs[partition]!.durableEndOffset, `partition ${partition} has only [${values}]`)
        assert.deepEqual(values, [...values.keys()].map(String))
      }
      assert.ok(!holdsSecret(), 'the deleted record is still in the journal')
    }
    return { simulation, node, operate, recover, check }
  }
  const { calls } = await atEveryCall({ name: 'erasure', prepare }, { draws: 2, maxDoubleCases: 100 })
  t.ok(calls > 30)
})
