// Three voters of the latest release are replaced by the current code one after the other, as the manual says. Four
// client libraries and two queues are under load throughout, and the service's data is checked at every step. The
// nodes' files say nothing about replication, so the upgrade must also bring the safe defaults.
// The new features are refused until the last node has registered, and the release cannot come back after that.
// With --jobs, two more queues use renewals, retry delays, keys and de-duplication ids, and the cluster has backups.
//
//   node --conditions=milena-source test/release/rolling.ts [--seed N] [--jobs]

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { describeTopicConfigs } from '../../client/admin/configs.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { SeededRandom } from '../../host/simulated/random.ts'
import { reservePorts } from '../clients/brokers.ts'
import { milenaCommand } from '../clients/built.ts'
import { buildClients, LOAD_TOPICS, Load, untilReplicasAreEqual } from '../clients/cluster/load.ts'
import { loopback } from '../clients/cluster/network.ts'
import { QueueLoad } from '../clients/cluster/queue-load.ts'
import { filesWith } from '../clients/cluster/secure.ts'
import {
  activeController,
  MilenaNode,
  TEST_PROPERTIES,
  untilInSync,
  usePinnedEtcd,
} from '../clients/cluster/servers.ts'
import { logIn } from '../clients/dms/session.ts'
import { Report, refuse } from '../clients/harness.ts'
import { sideAt } from '../clients/mirror/clusters.ts'
import { eventually } from '../harness/until.ts'
import { buildRelease, CURRENT, commandOf } from './builds.ts'
import { JobLoad } from './job-load.ts'
import { takePoint } from './mixed-backup.ts'
import { assertRefused, assertReminders, assertWorking, createQueueOfFeatures, storeReminders } from './new-features.ts'
import { SECRET, ServiceData, serviceDataProperties } from './service-data.ts'

const { values } = parseArgs({ options: { seed: { type: 'string', default: '1' }, jobs: { type: 'boolean' } } })
usePinnedEtcd()
const report = new Report('rolling-upgrade')
const [release] = await Promise.all([buildRelease('latest'), buildClients()])
const root = mkdtempSync(join(tmpdir(), 'milena-rolling-'))
const bucket = join(root, 'bucket')
mkdirSync(bucket)
const [metadataPort, firstPort] = [await reservePorts(3), await reservePorts(9)]
const addresses = [0, 1, 2].map((index) => `127.0.0.1:${firstPort + 6 + index}`)
const baseProperties = TEST_PROPERTIES.filter((line) => !/replica|\.isr=/.test(line))
const [oldNodes, newNodes] = [nodesOf([commandOf(release)]), nodesOf(milenaCommand(CURRENT))]
/** The processes that run now. */
const nodes = [...oldNodes]
const down = new Set<string>()

function voterProperties(index: number): string[] {
  const controllerAt = (at: number) => `127.0.0.1:${metadataPort + at}`
  return [
    'process.roles=broker,controller',
    `controller.quorum.voters=${addresses.map((_, at) => `${at + 1}@${controllerAt(at)}`)}`,
    'controller.listener.names=CONTROLLER',
    `listeners=PLAINTEXT://127.0.0.1:${firstPort + index},CONTROLLER://${controllerAt(index)}`,
  ]
}

function nodesOf(milena: readonly string[]): MilenaNode[] {
  return addresses.map((address, index) => {
    const properties = [
      ...voterProperties(index),
      // A busy machine must not get a node of the release fenced that is only slow.
      'broker.session.timeout.ms=9000',
      ...serviceDataProperties(root, address, firstPort),
      ...(values.jobs ? ['milena.backup.enable=true', `milena.remote.url=${pathToFileURL(bucket)}`] : []),
    ]
    const ports = { port: firstPort + index, httpPort: firstPort + 3 + index }
    return new MilenaNode({ milena, root, id: index + 1, machine: loopback, ...ports, properties, baseProperties })
  })
}

async function upgrade(index: number, whileDown: () => Promise<void>): Promise<void> {
  down.add(addresses[index]!)
  await nodes[index]!.kill('SIGTERM')
  await whileDown()
  nodes[index] = newNodes[index]!
  await nodes[index].start()
  await untilInSync(nodes)
  down.clear()
}

async function assertNoStart(node: MilenaNode, reason: RegExp): Promise<void> {
  await assert.rejects(node.start(), reason)
  await node.kill()
  node.unexpectedEnds.pop()
}

/** The port for clients is bound before the directories are marked. */
async function failUpgrade(index: number): Promise<void> {
  down.add(addresses[index]!)
  await nodes[index]!.kill('SIGTERM')
  const port = firstPort + index
  const squatter = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1')
  await assertNoStart(newNodes[index]!, new RegExp(`${port}`)).finally(() => squatter[Symbol.asyncDispose]())
  await nodes[index]!.start()
  await untilInSync(nodes)
  down.clear()
}

/** The controller goes second, so that a controller of each version has brokers of the other. */
async function upgradeOrder(): Promise<number[]> {
  const controller = nodes.indexOf(await activeController(nodes))
  return [(controller + 1) % 3, controller, (controller + 2) % 3]
}

process.stdout.write(`seed ${values.seed}, files in ${root}\n`)
await report.check('the run reaches its end', async () => {
  await Promise.all(nodes.map((node) => node.start()))
  await untilInSync(nodes)
  const bootstrap = nodes.map(({ address }) => address)
  const { client } = sideAt(bootstrap.join())
  const data = await ServiceData.write(addresses[0]!, bootstrap.join(), nodes.length)
  const load = await Load.start({ addresses: bootstrap }, root)
  const queues = await QueueLoad.start(addresses, down, new SeededRandom(Number(values.seed)))
  const cluster = {
    running: () => addresses.filter((address) => !down.has(address)),
    random: new SeededRandom(Number(values.seed)),
  }
  const jobs = []
  for (const mode of values.jobs ? ['NORMAL', 'FIFO'] : []) jobs.push(await JobLoad.start(addresses[0]!, mode, cluster))
  const { topic: lasting } = await (await logIn(addresses[0]!)).createQueue({ name: 'lasting' })
  const untilProgress = async () => void (await Promise.all([load.untilWritesProgress(), queues.untilProgress()]))
  await createQueueOfFeatures(addresses[0]!)
  for (const [turn, index] of (await upgradeOrder()).entries()) {
    if (turn === 2)
      await report.check('the last node goes back after a start that has failed', () => failUpgrade(index))
    if (turn > 0) {
      await report.check('every node refuses the new features', async () => {
        for (const [at, address] of addresses.entries()) await assertRefused(address, nodes[at] === newNodes[at])
      })
    }
    await report.check(`node ${index + 1} is upgraded under load`, async () => {
      await upgrade(index, untilProgress)
      await Promise.all([load.untilAllProgress(), queues.untilProgress()])
    })
    await report.check("the service's data is whole at that node and at the next", async () => {
      for (const at of [index, (index + 1) % 3]) await data.check(addresses[at]!, bootstrap[at]!)
    })
  }
  await report.check('priorities, limits and results work', () => assertWorking(addresses[0]!))
  const reminderIds = await storeReminders(addresses[0]!)
  if (values.jobs) await report.check('the cluster takes a complete restore point', () => takePoint(client))
  await report.check('the topics of the release need two replicas, and a new topic gets three', async () => {
    await eventually('each topic needs two replicas', async () => {
      const configs = await describeTopicConfigs(client, LOAD_TOPICS, { keys: ['min.insync.replicas'] })
      return [...configs.values()].every(([entry]) => entry?.value === '2')
    })
    assert.equal((await createTopic(client, { name: 'after-upgrade' })).replicationFactor, 3)
  })
  await report.check('a queue of the release with the default retention loses its expiry', async () => {
    await eventually('its topic has no retention time', async () => {
      const configs = await describeTopicConfigs(client, [lasting], { keys: ['retention.ms'] })
      return configs.get(lasting)?.[0]?.value === '-1'
    })
  })
  await report.check('no message of a queue is lost, early or out of order', () => queues.verify())
  for (const one of jobs) await report.check('renewals, retry delays, keys and ids work', () => one.verify())
  await load.verify(report)
  const directories = nodes.map(({ directory }) => directory)
  await report.check('the replicas are equal', () => untilReplicasAreEqual(directories))
  await report.check("the service's data can be used further", () => data.resume(addresses[0]!, bootstrap.join()))
  await report.check('encrypted records are in no file', () => assert.deepEqual(filesWith(SECRET, [root]), []))
  await report.check('the release serves neither one node nor all, and the reminders stay', async () => {
    const refusal = /meta.properties.* is of version 01/
    await nodes[0]!.kill('SIGTERM')
    await assertNoStart(oldNodes[0]!, refusal)
    await Promise.all(nodes.map((node) => node.kill('SIGTERM')))
    await Promise.all(oldNodes.map((node) => assertNoStart(node, refusal)))
    await Promise.all(nodes.map((node) => node.start()))
    await untilInSync(nodes)
    await assertReminders(addresses[0]!, reminderIds)
  })
})
// A node that stops cleanly takes the brokers of its instance along.
await Promise.all(nodes.map((node) => node.kill('SIGTERM')))
await report.check('no process has ended by itself, and no assertion has failed', () => {
  const ends = [...oldNodes, ...newNodes].flatMap(({ unexpectedEnds }) => unexpectedEnds)
  assert.deepEqual(ends, [])
  for (const { logPath } of nodes) refuse(readFileSync(logPath, 'utf8'), /assertion|TypeError|RangeError/i)
})
if (report.failed === 0) rmSync(root, { recursive: true })
process.stdout.write(`rolling-upgrade: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
