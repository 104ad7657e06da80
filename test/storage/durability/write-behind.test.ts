// Write-behind: which logs fsync their own files in the background.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { append, losePower, open, record } from './journal/journaled-logs.ts'

/** `synced` collects the logs that fsync their own files. One generation of the journal holds 8 MiB. */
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

t.test('journaled logs write behind, long before the generation ends', async (t) => {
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
  { what: 'writes behind next to a log with many awaited fsyncs', everyRounds: 1, syncCount: 4 },
  { what: 'does not write behind next to a log with rare fsyncs', everyRounds: 30, syncCount: 0 },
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
