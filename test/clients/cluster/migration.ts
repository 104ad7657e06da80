// Three Apache Kafka brokers are replaced by three Milenas one by one, and back again, under a KRaft controller and the
// load of load.ts: idempotent producers, groups, a share group and transactions. Two brokers are replaced in place, on
// their own directories. The third is replaced by a new broker, to which its partitions are reassigned.
//
//   node --conditions=milena-source test/clients/cluster/migration.ts

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { READY_LINE } from '../../harness/milena-process.ts'
import { eventually } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { Report, run } from '../harness.ts'
import { jars, KafkaTools, toolJvm } from '../java/kafka.ts'
import { withAdmin } from './access.ts'
import { assertNone } from './history.ts'
import { buildClients, Load, untilReplicasAreEqual } from './load.ts'
import { loopback } from './network.ts'
import { Server, TEST_PROPERTIES } from './servers.ts'

const CLUSTER_ID = 'MilenaPeerKafkaBrokerA'
const CONTROLLER_ID = 0

type Kind = 'kafka' | 'milena'

const report = new Report('migration')
const root = mkdtempSync(join(tmpdir(), 'milena-migration-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const java = ['java', ...toolJvm, '-cp', `${await jars('broker')}/*`]
const tools = await KafkaTools.resolve()
const port = await reservePorts(6)
const addressOf = (id: number) => `127.0.0.1:${port + id}`
/** Brokers 1 and 2 are there throughout, but for their restarts. */
const access = { addresses: [1, 2].map(addressOf) }
const bootstrap = ['--bootstrap-server', access.addresses.join(',')]
const running = new Map<number, Server>()
const all: Server[] = []

/** One server.properties serves both kinds of broker. */
function writeConfig(id: number): string {
  const role =
    id === CONTROLLER_ID
      ? ['process.roles=controller', `listeners=CONTROLLER://${addressOf(id)}`]
      : ['process.roles=broker', `listeners=PLAINTEXT://${addressOf(id)}`]
  const properties = [
    `node.id=${id}`,
    ...role,
    `controller.quorum.voters=${CONTROLLER_ID}@${addressOf(CONTROLLER_ID)}`,
    'controller.listener.names=CONTROLLER',
    `log.dirs=${join(root, `node${id}`)}`,
    'log.cleaner.dedupe.buffer.size=4000000',
    'leader.imbalance.check.interval.seconds=5',
    ...TEST_PROPERTIES,
  ]
  const path = join(root, `node${id}.properties`)
  writeFileSync(path, `${properties.join('\n')}\n`)
  return path
}

async function start(kind: Kind, id: number): Promise<void> {
  const config = writeConfig(id)
  if (kind === 'kafka') {
    const format = ['format', '--ignore-formatted', '--cluster-id', CLUSTER_ID, '--config', config]
    mkdirSync(join(root, `node${id}`), { recursive: true })
    await run('java', [...java.slice(1), 'kafka.tools.StorageTool', ...format])
  }
  const server = new Server({
    name: `node${id}`,
    root,
    machine: loopback,
    ...(kind === 'kafka'
      ? { command: [...java, '-Dlog4j2.level=INFO', 'kafka.Kafka', config], readyLine: /Kafka Server started/ }
      : { command: [process.execPath, ...milena, 'serve', config], readyLine: READY_LINE }),
  })
  running.set(id, server)
  all.push(server)
  await server.start()
}

async function stop(id: number): Promise<void> {
  await running.get(id)!.kill('SIGTERM')
  running.delete(id)
}

async function partitions() {
  const { topics } = await withAdmin(access, (admin) => admin.fetchTopicMetadata())
  return topics.flatMap(({ name, partitions }) => partitions.map((partition) => ({ topic: name, ...partition })))
}

/** The new broker is in sync everywhere and leads its share, and every client makes progress. */
async function untilServing(load: Load, id: number): Promise<void> {
  await eventually(`broker ${id} is in sync and leads`, async () =>
    (await partitions()).every(
      ({ leader, replicas, isr }) =>
        replicas.length === 3 && isr.length === 3 && isr.includes(id) && leader === replicas[0],
    ),
  )
  await load.untilAllProgress()
}

async function replaceInPlace(load: Load, kind: Kind, id: number): Promise<void> {
  await stop(id)
  await start(kind, id)
  await untilServing(load, id)
}

async function replaceByReassignment(load: Load, kind: Kind, oldId: number, newId: number): Promise<void> {
  await start(kind, newId)
  const moves = (await partitions()).map(({ topic, partitionId, replicas }) => ({
    topic,
    partition: partitionId,
    replicas: replicas.map((id) => (id === oldId ? newId : id)),
  }))
  const plan = join(root, 'plan.json')
  writeFileSync(plan, JSON.stringify({ version: 1, partitions: moves }))
  await tools.run('kafka-reassign-partitions', [...bootstrap, '--execute', '--reassignment-json-file', plan])
  await untilServing(load, newId)
  await stop(oldId)
  await tools.run('kafka-cluster', ['unregister', ...bootstrap, '--id', String(oldId)])
}

process.stdout.write(`files in ${root}\n`)
await report.check('the run reaches its end', async () => {
  await buildClients()
  await Promise.all([CONTROLLER_ID, 1, 2, 3].map((id) => start('kafka', id)))
  const load = await Load.start(access, root, { hasKafka: true })
  const steps: Record<string, () => Promise<void>> = {
    'Milena takes over the directory of broker 1': () => replaceInPlace(load, 'milena', 1),
    'Milena takes over the directory of broker 2': () => replaceInPlace(load, 'milena', 2),
    "Kafka 3's partitions move to Milena 4": () => replaceByReassignment(load, 'milena', 3, 4),
    'Kafka takes back the directory of broker 1': () => replaceInPlace(load, 'kafka', 1),
    'Kafka takes back the directory of broker 2': () => replaceInPlace(load, 'kafka', 2),
    "Milena 4's partitions move to Kafka 5": () => replaceByReassignment(load, 'kafka', 4, 5),
  }
  for (const [name, step] of Object.entries(steps)) if (!(await report.check(name, step))) return
  await load.verify(report)
  const directories = [1, 2, 5].map((id) => running.get(id)!.directory)
  await report.check('the replicas are equal', () => untilReplicasAreEqual(directories))
})
await Promise.all(all.map((server) => server.kill()))
await report.check('no process has ended by itself', () => {
  assertNone(
    'ends',
    all.flatMap(({ unexpectedEnds }) => unexpectedEnds),
  )
})
if (report.failed === 0) rmSync(root, { recursive: true })
process.stdout.write(`migration: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
