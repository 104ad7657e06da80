// While the disk's throughput is the limit, busy logs fsync their own segments and the others use the journal.

import t from 'tap'
import { listener, setUp } from './busy-log.ts'
import { append, losePower, open, valuesOf } from './journal/journaled-logs.ts'

/** Eight busy logs beside a quiet one, on a disk whose fsyncs take `fsyncMs` under their load, and 1 ms otherwise. */
async function loaded(fsyncMs: number) {
  const world = await setUp({ journalSize: 64 << 20 })
  const { simulation, node, openLog } = world
  const busy = Array.from({ length: 8 }, (_, index) => Object.assign(openLog(index + 1), { listener }))
  node.disk.options.writeLatencyMs = [0.1, 0.1]
  node.disk.options.syncLatencyMs = [fsyncMs, fsyncMs]
  const round = async () => {
    for (const log of busy) append(log, `${log.logEndOffset}`, 40_000)
    await simulation.run(10)
  }
  for (let count = 0; count < 120; count++) await round()
  return { ...world, busy, round }
}

t.test('on a saturated disk, busy logs write their bytes once, and small appends stay in the journal', async (t) => {
  const { node, directory, log, values, add, busy, round } = await loaded(8)
  const recordCount = directory.journalRecordCount
  for (let count = 0; count < 10; count++) await round()
  t.equal(directory.journalRecordCount, recordCount)
  t.ok(busy.every((each) => each.recoveryPoint === 130))
  await add(100, 9)
  t.same([directory.journalRecordCount - recordCount, log.durableEndOffset], [1, values.length])
  losePower(node)
  const reopened = open(node)
  t.same(valuesOf(reopened.log(0)), values)
  t.ok(busy.every(({ partition }) => valuesOf(reopened.log(partition)).length === 130))
})

t.test('on a disk that keeps up, the same load uses the journal', async (t) => {
  const { directory, round } = await loaded(2)
  const recordCount = directory.journalRecordCount
  for (let count = 0; count < 10; count++) await round()
  t.equal(directory.journalRecordCount - recordCount, 10)
})

t.test('once the load has ended, an append of the same size goes to the journal again', async (t) => {
  const { simulation, directory, busy, add } = await loaded(8)
  await simulation.run(1000)
  await add(100)
  const recordCount = directory.journalRecordCount
  append(busy[0], 'late', 40_000)
  await simulation.run(9)
  t.equal(directory.journalRecordCount - recordCount, 1)
})
