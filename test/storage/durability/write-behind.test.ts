// Write-behind: which logs sync their own files though nobody has asked for it.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { append, losePower, open, record } from './journal/journaled-logs.ts'

/** `synced`: the logs whose own files are synced from now on. A lap of the journal takes 8 MiB. */
async function setUp() {
  const simulation = simulate(1)
  const node = simulation.node('a', { disk: { syncLatencyMs: [1, 1], writeLatencyMs: [0.1, 0.1] } })
  const { directory, log } = open(node, { journalSize: 16 * 1024 * 1024 })
  await simulation.complete(directory.whenRecovered())
  append(log(99), 'makes the journal')
  await simulation.run(5000)
  const synced: string[] = []
  node.disk.fault = (operation, path) => {
    if (operation === 'sync' && path.endsWith('.log')) synced.push(path.split('/')[2]!)
    return null
  }
  return { simulation, node, log, synced }
}

t.test('logs that are durable by the journal do, long before its lap ends', async (t) => {
  const { simulation, node, log, synced } = await setUp()
  for (let round = 0; round < 120; round++) {
    for (const partition of [0, 1]) append(log(partition), 'v', 10_000)
    await simulation.run(10)
  }
  t.same(synced, ['topic-0', 'topic-1', 'topic-0', 'topic-1'])
  losePower(node)
  const next = open(node)
  for (const partition of [0, 1]) t.equal(next.log(partition).logEndOffset, 120)
})

const neighbours = [
  { what: 'does beside one whose syncs are waited for', everyRounds: 1, syncCount: 4 },
  { what: 'does not beside one that is synced now and then', everyRounds: 30, syncCount: 0 },
]

for (const { what, everyRounds, syncCount } of neighbours) {
  t.test(`a log with acks=1 ${what}`, async (t) => {
    const { simulation, log, synced } = await setUp()
    for (let round = 0; round < 240; round++) {
      log(0).append(record('v', 10_000), 1, 'client')
      if (round % everyRounds === 0) append(log(1), 'v')
      await simulation.run(10)
    }
    t.same(synced, Array(syncCount).fill('topic-0'))
  })
}
