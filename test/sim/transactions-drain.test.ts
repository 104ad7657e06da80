// After the last fault, the transactions workload waits for a backlog only as long as the chains work it off.

import t from 'tap'
import { startTransactions } from './cluster/transactions.ts'
import { FaultyCluster } from './faulty-cluster.ts'

const SEED = 1
const PROPERTIES = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }

/** The source writes for a while in which no transaction ends. Then each client pauses for `stepMs` per step. */
async function withBacklog(stepMs: number) {
  const cluster = new FaultyCluster(PROPERTIES, SEED)
  await cluster.startAll([1])
  let delayMs = 5
  const pace = { later: (run: () => void) => void cluster.simulation.schedule(delayMs, run) }
  const workload = await startTransactions({ cluster, placement: () => [1], pace })
  let release: (() => void) | undefined
  while (release === undefined) release = await workload.lineUp!(() => cluster.simulation.run(100))
  await cluster.simulation.run(5000)
  delayMs = stepMs
  release()
  return { simulation: cluster.simulation, workload }
}

await t.test('a backlog that shrinks steadily may take more than a minute', async (t) => {
  const { simulation, workload } = await withBacklog(5000)
  const startMs = simulation.nowMs
  await workload.drain()
  t.ok(simulation.nowMs - startMs > 90_000, `it takes ${simulation.nowMs - startMs} ms`)
  t.ok(workload.verify(new Map())['transactions']! > 0)
})

await t.test('chains that stall fail the run after a minute', async (t) => {
  const { simulation, workload } = await withBacklog(600_000)
  const startMs = simulation.nowMs
  await t.rejects(workload.drain(), /not within 60000 virtual ms/)
  t.ok(simulation.nowMs - startMs < 65_000)
})
