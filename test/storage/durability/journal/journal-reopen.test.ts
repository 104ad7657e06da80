// A replica that is reassigned away and back has the same topic id and partition as the log that was deleted.

import t, { type Test } from 'tap'
import type { SimulatedNode } from '../../../../host/simulated/node.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import type { Log } from '../../../../storage/log/log.ts'
import { append, losePower, open, valuesOf } from './journaled-logs.ts'

async function withJournaledLog(t: Test) {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const { directory, log } = open(node)
  const appendAll = async (target: Log, ...values: string[]) => {
    for (const value of values) {
      append(target, value)
      await simulation.run(1000)
    }
  }
  await simulation.complete(directory.whenRecovered())
  await appendAll(log(99), 'prepares', 'the', 'journal')
  const { journalRecordCount } = directory
  await appendAll(log(0), 'old 0', 'old 1')
  t.ok(directory.journalRecordCount > journalRecordCount, 'the journal has the old records')
  return { simulation, node, directory, log, appendAll }
}

t.test('the entries of a deleted log are not replayed into a later log of the same partition', async (t) => {
  const { node, directory, log, appendAll } = await withJournaledLog(t)
  directory.deleteLog(log(0))
  await appendAll(log(0), 'new 0', 'new 1', 'new 2')
  losePower(node)
  t.strictSame(valuesOf(open(node).log(0)), ['new 0', 'new 1', 'new 2'])
})

t.test('a replica that returns after a crash is not recreated from the entries of its deleted log', async (t) => {
  const { simulation, node, directory, log } = await withJournaledLog(t)
  directory.deleteLog(log(0), true)
  await simulation.run(100)
  losePower(node)
  t.strictSame(valuesOf(open(node).log(0)), [])
})

async function withCheckpointedLog(t: Test) {
  const setUp = await withJournaledLog(t)
  setUp.log(0).updateHighWatermark(2)
  setUp.directory.checkpoint()
  return setUp
}

const errorsOf = (node: SimulatedNode) => node.logger.events.filter(({ level }) => level === 'error')

t.test('a replica that returns after a crash does not report its deleted log as lost', async (t) => {
  const { simulation, node, directory, log } = await withCheckpointedLog(t)
  directory.deleteLog(log(0), true)
  await simulation.run(100)
  losePower(node)
  open(node).log(0)
  t.strictSame(errorsOf(node), [])
})

t.test('a crash in a truncation below the high watermark is not reported as a loss', async (t) => {
  const { simulation, node, log } = await withCheckpointedLog(t)
  const truncated = log(0)
  void truncated.truncateLater(0, () => {})
  await simulation.runUntil(() => truncated.logEndOffset === 0)
  node.restart()
  t.equal(open(node).log(0).logEndOffset, 0)
  t.strictSame(errorsOf(node), [])
})
