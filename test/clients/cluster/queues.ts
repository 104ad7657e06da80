// Three nodes on etcd serve a NORMAL queue with delays and a FIFO queue over REST, while one node after the other, and
// then all at once, get kill -9. The clients and checks are those of the simulation (test/sim/queues).
//
//   node --conditions=milena-source test/clients/cluster/queues.ts [--rounds 4] [--seed N]

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { QueueWorkload, type Reply } from '../../sim/queues/workload.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { logIn, serviceProperties } from '../dms/session.ts'
import { Report, refuse, sleep, until } from '../harness.ts'
import { loopback } from './network.ts'
import { etcdMembers, MilenaNode, untilInSync } from './servers.ts'

const DRAIN_LIMIT_MS = 300_000
/** Messages that each queue must confirm between two faults. */
const PROGRESS = 10

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '4' }, seed: { type: 'string', default: '1' } },
})
const random = new SeededRandom(Number(values.seed))
const report = new Report('cluster-queues')
const root = mkdtempSync(join(tmpdir(), 'milena-queues-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const [etcdPort, firstPort] = [await reservePorts(2), await reservePorts(9)]
const { members, endpoints } = etcdMembers(root, [{ machine: loopback, clientPort: etcdPort, peerPort: etcdPort + 1 }])
const addresses = [0, 1, 2].map((index) => `127.0.0.1:${firstPort + 6 + index}`)
const nodes = addresses.map((address, index) => {
  const properties = [`milena.etcd.endpoints=${endpoints}`, ...serviceProperties(address)]
  const ports = { port: firstPort + index, httpPort: firstPort + 3 + index }
  return new MilenaNode({ milena, root, id: index + 1, machine: loopback, ...ports, properties })
})
const servers = [...members, ...nodes]
const down = new Set<MilenaNode>()

/** Avoids nodes that are down, as a load balancer would: a lost acknowledgement stalls a FIFO queue for 15 s. */
function pickAddress(): string {
  const serving = addresses.filter((_, index) => !down.has(nodes[index]!))
  return random.pick(serving.length > 0 ? serving : addresses)
}

async function startWorkloads(): Promise<QueueWorkload[]> {
  const { projectId, token } = (await Promise.all(addresses.map(logIn)))[0]!
  const call = async (method: string, path: string, body?: unknown): Promise<Reply | null> => {
    const request = {
      method,
      headers: { 'X-Auth-Token': token },
      body: body === undefined ? null : JSON.stringify(body),
    }
    try {
      const response = await fetch(`http://${pickAddress()}/v1.0/${projectId}${path}`, request)
      return { status: response.status, body: await response.json() }
    } catch (error) {
      // This is how fetch reports a refused or lost connection.
      if (error instanceof TypeError) return null
      throw error
    }
  }
  const setting = { call, pause: () => sleep(random.between(0, 60)), now: Date.now, random, dropChance: 0 }
  const workloads = [
    new QueueWorkload({ ...setting, mode: 'NORMAL', maxDelayMs: 2000 }),
    new QueueWorkload({ ...setting, mode: 'FIFO', maxDelayMs: 0 }),
  ]
  for (const workload of workloads) await workload.start()
  return workloads
}

async function untilProgress(workloads: readonly QueueWorkload[]): Promise<void> {
  for (const { history } of workloads) {
    const goal = history.counts.confirmed + PROGRESS
    await until('messages are confirmed', () => history.counts.confirmed >= goal || history.faults.length > 0)
    assert.deepEqual(history.faults, [])
  }
}

process.stdout.write(`seed ${values.seed}, files in ${root}\n`)
await report.check('no message is lost, early, out of order, or delivered after its confirmed success', async () => {
  await Promise.all(servers.map((server) => server.start()))
  await untilInSync(nodes)
  const workloads = await startWorkloads()
  await untilProgress(workloads)
  for (let round = 0; round < Number(values.rounds); round++) {
    const victims = round % 4 < 3 ? [nodes[round % 4]!] : nodes
    process.stdout.write(`# ${new Date().toISOString()} kill -9 of ${victims.map(({ name }) => name)}\n`)
    for (const node of victims) down.add(node)
    await Promise.all(victims.map((node) => node.kill()))
    if (victims.length === 1) await untilProgress(workloads)
    await Promise.all(victims.map((node) => node.start()))
    await untilInSync(nodes)
    down.clear()
  }
  let isDrained = false
  void Promise.all(workloads.map((workload) => workload.drain())).then(() => {
    isDrained = true
  })
  await until('the queues are drained', () => isDrained, DRAIN_LIMIT_MS)
  for (const { history } of workloads) {
    process.stdout.write(`# ${JSON.stringify(history.counts)}\n`)
    assert.deepEqual(history.faults, [])
    assert.ok(history.counts.deadLetters > 0)
  }
})
await Promise.all(servers.map((server) => server.kill()))
await report.check('no process has ended by itself, and no assertion has failed', () => {
  assert.deepEqual(
    servers.flatMap(({ unexpectedEnds }) => unexpectedEnds),
    [],
  )
  for (const { logPath } of nodes) refuse(readFileSync(logPath, 'utf8'), /assertion|TypeError|RangeError/i)
})
if (report.failed === 0) rmSync(root, { recursive: true })
process.stdout.write(`cluster-queues: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
