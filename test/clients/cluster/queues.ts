// Three voters serve a NORMAL queue with delays and a FIFO queue over REST, while one node after the other, and
// then all at once, get kill -9.
//
//   node --conditions=milena-source test/clients/cluster/queues.ts [--rounds 4] [--seed N]

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { serviceProperties } from '../dms/session.ts'
import { Report, refuse } from '../harness.ts'
import { loopback } from './network.ts'
import { QueueLoad } from './queue-load.ts'
import { loopbackVoters, MilenaNode, untilInSync } from './servers.ts'

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '4' }, seed: { type: 'string', default: '1' } },
})
const random = new SeededRandom(Number(values.seed))
const report = new Report('cluster-queues')
const root = mkdtempSync(join(tmpdir(), 'milena-queues-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const [voters, firstPort] = [await loopbackVoters(), await reservePorts(9)]
const addresses = [0, 1, 2].map((index) => `127.0.0.1:${firstPort + 6 + index}`)
const nodes = addresses.map((address, index) => {
  const properties = serviceProperties(address)
  const ports = { port: firstPort + index, httpPort: firstPort + 3 + index }
  return new MilenaNode({ milena, root, id: index + 1, machine: loopback, ...ports, voters, properties })
})
const down = new Set<string>()

process.stdout.write(`seed ${values.seed}, files in ${root}\n`)
await report.check('no message is lost, early, out of order, or delivered after its confirmed success', async () => {
  await Promise.all(nodes.map((node) => node.start()))
  await untilInSync(nodes)
  const load = await QueueLoad.start(addresses, down, random)
  for (let round = 0; round < Number(values.rounds); round++) {
    const victims = round % 4 < 3 ? [nodes[round % 4]!] : nodes
    process.stdout.write(`# ${new Date().toISOString()} kill -9 of ${victims.map(({ name }) => name)}\n`)
    for (const node of victims) down.add(addresses[node.id - 1]!)
    await Promise.all(victims.map((node) => node.kill()))
    if (victims.length === 1) await load.untilProgress()
    await Promise.all(victims.map((node) => node.start()))
    await untilInSync(nodes)
    down.clear()
  }
  await load.verify()
})
await Promise.all(nodes.map((node) => node.kill()))
await report.check('no process has ended by itself, and no assertion has failed', () => {
  assert.deepEqual(
    nodes.flatMap(({ unexpectedEnds }) => unexpectedEnds),
    [],
  )
  for (const { logPath } of nodes) refuse(readFileSync(logPath, 'utf8'), /assertion|TypeError|RangeError/i)
})
if (report.failed === 0) rmSync(root, { recursive: true })
process.stdout.write(`cluster-queues: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
