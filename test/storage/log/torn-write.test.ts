// Whether recovery takes the end that it truncates for a torn write, or for damage.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { append, DIRECTORY, openLog } from '../logs.ts'

const SEGMENT = `${DIRECTORY}/00000000000000000000.log`
const SEEDS = 150

/** The log's name is durable, and its later batches are only written. */
async function withUnsyncedBatches(seed: number) {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  const log = openLog(node)
  append(log)
  log.requestSync()
  await simulation.run(50)
  for (let count = 0; count < 4; count++) append(log, 'v'.repeat(simulation.random.pick([1, 300, 2000, 70_000])))
  await simulation.run(50)
  return node
}

function reportAfterRestart(node) {
  node.restart()
  let isDamageNoted = false
  const noteDamage = () => {
    isDamageNoted = true
  }
  const { reason } = openLog(node, {}, { lossNotes: { noteDamage } }).recoveryReport!
  return { reason, isDamageNoted }
}

await t.test('no power failure leaves anything that counts as damage', async (t) => {
  const reports = []
  for (let seed = 1; seed <= SEEDS; seed++) {
    const node = await withUnsyncedBatches(seed)
    node.crash()
    reports.push({ seed, ...reportAfterRestart(node) })
  }
  t.ok(reports.filter(({ reason }) => reason !== null).length > SEEDS / 10, 'many writes are torn')
  t.strictSame(
    reports.filter(({ isDamageNoted }) => isDamageNoted),
    [],
  )
})

await t.test('a flipped bit in a record is damage', async (t) => {
  for (let seed = 1; seed <= 10; seed++) {
    const node = await withUnsyncedBatches(seed)
    node.kill()
    const bytes = Buffer.from(node.disk.bytes(SEGMENT))
    node.disk.flipBit(SEGMENT, bytes.indexOf('v', 61), 0)
    t.equal(reportAfterRestart(node).isDamageNoted, true, `seed ${seed}`)
  }
})
