// Two of three voters cannot reach each other. One has the only replica of a queue. The other has the queue's
// delayed messages and dead letters, and gets all REST requests, so the third node has to relay between them.
//
//   node --conditions=milena-source test/clients/cluster/broken-link.ts [--seed N]
//
// Needs root, for network namespaces.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Kafka, logLevel } from 'kafkajs'
import { isQueueTopic } from '../../../broker/metadata/derived-topics.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { eventually } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import { serviceProperties } from '../dms/session.ts'
import { Report, refuse } from '../harness.ts'
import { isInsidePrivateNetwork, type Machine, PrivateNetwork, rerunInPrivateNetwork } from './network.ts'
import { QueueLoad } from './queue-load.ts'
import { activeController, MilenaNode, untilInSync, usePinnedEtcd } from './servers.ts'

const { values } = parseArgs({ options: { seed: { type: 'string', default: '1' } } })
if (!isInsidePrivateNetwork()) {
  usePinnedEtcd()
  process.exit(await rerunInPrivateNetwork())
}

const report = new Report('cluster-broken-link')
const root = mkdtempSync(join(tmpdir(), 'milena-broken-link-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const network = await PrivateNetwork.create()
const serviceOf = ({ address }: Machine) => `${address}:8080`
const machines = [await network.addMachine(), await network.addMachine(), await network.addMachine()]
const voters = machines.map(({ address }) => `${address}:9093`)
const nodes = machines.map((machine, index) => {
  const properties = serviceProperties(serviceOf(machine))
  return new MilenaNode({ milena, root, id: index + 1, machine, port: 9092, httpPort: 9644, voters, properties })
})

async function placeApart(queueNode: MilenaNode, otherNode: MilenaNode): Promise<void> {
  const admin = new Kafka({ brokers: [queueNode.address], logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  try {
    const { topics: all } = await admin.fetchTopicMetadata()
    const topics = all
      .filter(({ name }) => !name.startsWith('__'))
      .map(({ name, partitions }) => {
        const replicas = [isQueueTopic(name) ? queueNode.id : otherNode.id]
        const partitionAssignment = partitions.map(({ partitionId }) => ({ partition: partitionId, replicas }))
        return { topic: name, partitionAssignment }
      })
    assert.equal(topics.filter(({ topic }) => isQueueTopic(topic)).length, 2)
    await admin.alterPartitionReassignments({ topics })
    await eventually('the moves end', async () => (await admin.listPartitionReassignments({})).topics.length === 0)
  } finally {
    await admin.disconnect()
  }
}

process.stdout.write(`seed ${values.seed}, files in ${root}\n`)
await report.check('messages are sent, delayed, consumed and dead-lettered across a cut link', async () => {
  await Promise.all(nodes.map((node) => node.start()))
  await untilInSync(nodes)
  // The controller would fence a node that it cannot reach.
  const controller = await activeController(nodes)
  const [queueNode, restNode] = nodes.filter((node) => node !== controller)
  const load = await QueueLoad.start([serviceOf(restNode.machine)], new Set(), new SeededRandom(Number(values.seed)))
  await placeApart(queueNode, restNode)
  await load.untilProgress()
  await network.cut([queueNode.machine], [restNode.machine])
  for (let round = 0; round < 5; round++) await load.untilProgress()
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
process.stdout.write(`cluster-broken-link: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
