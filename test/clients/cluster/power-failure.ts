// Three machines, each with a voter, lose power while KafkaJS writes. One stays dead. The other two
// must serve every partition by themselves, with every acknowledged record. Each machine is the dead one once.
// The survivors' fsyncs hang for the last second, so they lose whatever they have acknowledged before its fsync.
//
//   node --conditions=milena-source test/clients/cluster/power-failure.ts [--partitions 1000] [--dead 1,2,3]
//     [--defaults | --replicas 3 --min-isr 2] [--archives FOLDER [--init]] [--new-disks 1,2,3]
//     [--copiers] [--crashed 2,3,1] [--crash-ms 2000] [--changes all | --changes learner:leader,removed:other]
//     [--limited xfs|ext4] [--results]
//
//   --defaults    the nodes have only their ids and addresses, and the topic only its number of partitions
//   --archives    the secured cluster of archive-cluster.ts; FOLDER is that of `npm run release`
//   --init        the archives run the cluster of the deployment guide instead (init-cluster.ts)
//   --new-disks   afterwards each of these nodes in turn loses its disk under load, and starts on an empty one
//   --copiers     librdkafka programs copy the records in transactions, and must resume; needs kcat, and no --archives
//   --crashed     for each dead node, the one that has crashed already, --crash-ms before the fsyncs begin to hang
//   --changes     in place of --dead: four nodes have a dynamic quorum, and the power fails while a voter is added or
//                 removed. Each pair names the moment and the node that stays dead (power-changes.ts). No fsync hangs
//   --limited     the disks have this file system, and the load keeps them at their limit; use about 12 partitions
//   --results     jobs run over REST all the while, and every result that a wait has returned must stay; no --archives
//
// It prints how long after the start of the two nodes all partitions take writes. Needs root and gcc.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import '../../harness/kafkajs-warning.ts'
import { eventually, until } from '../../harness/until.ts'
import { Report, refuse, sleep } from '../harness.ts'
import { connected, consume, createTopic, produce, producerOf } from '../instances/kafka.ts'
import { jars } from '../java/kafka.ts'
import { python } from '../python/suite.ts'
import { kafkajs } from './access.ts'
import { archiveCluster } from './archive-cluster.ts'
import { countSplitLogs } from './batch-ends.ts'
import { COPIES, Copiers } from './copiers.ts'
import { assertNone } from './history.ts'
import { initCluster } from './init-cluster.ts'
import { isInsidePrivateNetwork, type Machine, PrivateNetwork, rerunInPrivateNetwork } from './network.ts'
import { type Interruption, parseInterruptions, prepareChange } from './power-changes.ts'
import { dynamicCluster, serviceOf, stateOf, voterCluster } from './power-clusters.ts'
import { hangingEnvironment, PowerDisk } from './power-disk.ts'
import { ResultLoad } from './result-load.ts'
import { type MonitoredNode, type Server, untilInSync, usePinnedEtcd } from './servers.ts'

const TOPIC = 'orders'
const IDS = [1, 2, 3]
/** Between two writes of a long load, so that its records stay few enough to be read back. */
const PAUSE_MS = 200
/** Below the 5 s after which the nodes react to a hung disk. */
const HANG_MS = 1000
/** The disks first preallocate the journal and the log of etcd. A broker then needs a second to notice their limit. */
const SATURATION_MS = 12_000
const REBUILD_PROPERTIES = ['enable=true', 'delay.ms=5000', 'max.moves=100'].map((one) => `milena.auto.balance.${one}`)

const { values } = parseArgs({
  options: {
    partitions: { type: 'string', default: '1000' },
    dead: { type: 'string', default: IDS.join() },
    replicas: { type: 'string', default: '3' },
    'min-isr': { type: 'string', default: '2' },
    defaults: { type: 'boolean' },
    archives: { type: 'string' },
    init: { type: 'boolean' },
    'new-disks': { type: 'string' },
    copiers: { type: 'boolean' },
    crashed: { type: 'string' },
    'crash-ms': { type: 'string', default: '2000' },
    changes: { type: 'string' },
    limited: { type: 'string' },
    results: { type: 'boolean' },
  },
})
const interruptions = values.changes === undefined ? undefined : parseInterruptions(values.changes)
if (!isInsidePrivateNetwork()) {
  if (values.archives === undefined) usePinnedEtcd()
  if (values.archives !== undefined && !values.init) await jars('tools')
  if (values.copiers) await python()
  process.exit(await rerunInPrivateNetwork())
}

const print = (line: string) => process.stdout.write(`${line}\n`)
const partitionCount = Number(values.partitions)
const ALL_PARTITIONS = [...Array(partitionCount).keys()]
/** The partitions of each writer. */
const WRITERS = Array.from({ length: values.limited ? 12 : 3 }, () => ALL_PARTITIONS)
const VALUE_SIZE = values.limited ? 15_000 : 100
const report = new Report('power-failure')
const root = mkdtempSync(join(tmpdir(), 'milena-power-'))
const network = await PrivateNetwork.create()
const machines: Machine[] = []
for (const _ of interruptions ? [...IDS, 4] : IDS) machines.push(await network.addMachine())
// Where a write needs every replica, the controller must first rebuild those of the dead node.
const properties = values['min-isr'] === values.replicas ? REBUILD_PROPERTIES : []
const baseProperties = values.defaults ? [] : undefined
const environment = await hangingEnvironment(root)
const site = { root, machines, properties, baseProperties, environment, hasService: values.results }
const ofCheckout = interruptions ? dynamicCluster : voterCluster
const ofArchives = values.init ? initCluster : archiveCluster
const cluster = values.archives === undefined ? ofCheckout(site) : await ofArchives(site, values.archives)
const { nodes, credentials } = cluster
const disks = nodes.map(({ directory }) => new PowerDisk(directory, values.limited))
const diskOf = (server: Server) => disks[nodes.indexOf(server)]!
const copiers = values.copiers ? await Copiers.create(root, nodes, TOPIC) : undefined
const programs = copiers?.processes ?? []
const acknowledged = new Set<string>()
let results: ResultLoad | undefined
let writeCount = 0
let splitCount = 0

const kafkaAt = (some: readonly MonitoredNode[], retries = 12) =>
  kafkajs({ addresses: some.map(({ address }) => address), credentials }, { retry: { retries } })

async function writeTo(producer, partitions: readonly number[]): Promise<void> {
  const write = ++writeCount
  const messages = partitions.map((partition) => ({
    partition,
    value: `${write} ${partition} `.padEnd(VALUE_SIZE, 'x'),
  }))
  await producer.send({ topic: TOPIC, acks: -1, messages })
  for (const { value } of messages) acknowledged.add(value)
}

async function untilWritesProgress(): Promise<void> {
  const before = acknowledged.size
  await until('some writes are acknowledged', () => acknowledged.size >= before + 10 * partitionCount)
}

/** Runs `work` amid writes. A writer that fails begins again with a new client. */
async function underLoad(pauseMs: number, work: () => Promise<void>, partitionLists = WRITERS): Promise<void> {
  let isWriting = true
  const errors = new Set<string>()
  const writers = partitionLists.map(async (partitions, index) => {
    const write = async (producer) => {
      for (; isWriting; await sleep(pauseMs)) await writeTo(producer, partitions)
    }
    // Without retries, KafkaJS tries only one of its addresses.
    for (let turn = index; isWriting; turn++, await sleep(PAUSE_MS)) {
      const producer = producerOf(kafkaAt([nodes[turn % nodes.length]!], 0))
      await connected(producer, write).catch((error) => errors.add(String(error)))
    }
  })
  try {
    await untilWritesProgress()
    await work()
  } catch (error) {
    print(['the writers have had these errors:', ...errors].join('\n'))
    throw error
  } finally {
    isWriting = false
    await Promise.all(writers)
  }
}

/** All processes stand still before the first disk fails, so none of them can react. */
async function cutPower(some: readonly Server[]): Promise<void> {
  const pids = some.flatMap((server) => server.pids)
  const descendants = pids.filter((pid) => !some.some((server) => server.pid === pid))
  const memberless = some.filter((voter) => voter.pids.length === 1)
  assert.ok(memberless.length <= (interruptions ? 1 : 0), 'each voter runs its member')
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  try {
    for (const server of some) await diskOf(server).cutPower()
  } finally {
    // Children come first, because the kernel resumes a stopped process group that has lost its parent.
    for (const pid of descendants.toReversed()) process.kill(pid, 'SIGKILL')
    await Promise.all(some.map((server) => server.kill()))
  }
}

async function partitionsLedBy(id: number): Promise<number[]> {
  const { topics } = await connected(kafkaAt(nodes).admin(), (admin) => admin.fetchTopicMetadata({ topics: [TOPIC] }))
  return topics[0]!.partitions.filter(({ leader }) => leader === id).map(({ partitionId }) => partitionId)
}

async function failUnderLoad(deadId: number, crashed: Server | undefined): Promise<void> {
  const fail = async () => {
    await Promise.all(programs.map((program) => program.start()))
    await results?.untilProgress()
    if (values.limited) await sleep(SATURATION_MS)
    if (crashed !== undefined) await cutPower([crashed]).then(() => sleep(Number(values['crash-ms'])))
    for (const node of nodes) if (node.id !== deadId) diskOf(node).hang()
    await sleep(HANG_MS)
    await cutPower(nodes.filter((server) => server !== crashed))
  }
  // A write to all partitions waits for the hung leaders, so it would never get a false acknowledgement.
  await underLoad(copiers ? PAUSE_MS : 0, fail, [...WRITERS, await partitionsLedBy(deadId)])
}

async function checkRecords(at: readonly MonitoredNode[]): Promise<void> {
  const stored = new Set(await consume(kafkaAt(at), TOPIC))
  assertNone(
    'lost records',
    [...acknowledged].filter((value) => !stored.has(value)),
  )
}

/** Restores the power of all machines but one, and resolves to the nodes that then serve. */
async function serveWithout(deadId: number): Promise<MonitoredNode[]> {
  for (const disk of disks) await disk.restorePower()
  const survivors = nodes.filter(({ id }) => id !== deadId)
  if (values.limited) splitCount += survivors.reduce((sum, node) => sum + countSplitLogs(node.directory, TOPIC), 0)
  results?.down.add(serviceOf(machines[deadId - 1]!))
  const startMs = performance.now()
  await Promise.all(survivors.map((node) => node.start()))
  const writeToAll = (producer) => writeTo(producer, ALL_PARTITIONS)
  const writes = () => connected(producerOf(kafkaAt(survivors, 0)), writeToAll).then(() => true)
  await eventually('all partitions take writes', writes, { pollMs: 200 })
  print(`all ${partitionCount} partitions take writes after ${((performance.now() - startMs) / 1000).toFixed(1)} s`)
  await checkRecords(survivors)
  await copiers?.check(survivors)
  await results?.check()
  const topic = `after-write-${writeCount}`
  await createTopic(kafkaAt(survivors), topic)
  await produce(kafkaAt(survivors), topic, ['new'])
  return survivors
}

async function startAll(): Promise<void> {
  await Promise.all(nodes.map((node) => node.start()))
  await untilInSync(nodes)
  results?.down.clear()
}

async function surviveWithout(deadId: number, crashed: Server | undefined): Promise<void> {
  await failUnderLoad(deadId, crashed)
  await serveWithout(deadId)
  await startAll()
}

async function surviveChange(interruption: Interruption): Promise<void> {
  const change = await prepareChange(nodes, interruption)
  await underLoad(PAUSE_MS, async () => {
    print(`the power fails: ${await change.interrupt()}`)
    await cutPower(nodes)
  })
  await change.checkEnded(await serveWithout(change.deadId))
  await startAll()
  await change.checkEnded(nodes)
}

/** Kafka's operators format a new disk, which Milena does not need. The nodes take turns at the two ways. */
function replaceDisk(node: MonitoredNode): Promise<void> {
  return underLoad(PAUSE_MS, async () => {
    await cutPower([node])
    await diskOf(node).create()
    if (cluster.acceptNewDisk === undefined) rmSync(stateOf(site, node.id), { recursive: true, force: true })
    else cluster.acceptNewDisk(node)
    if (node.id % 2 === 0) await cluster.format?.(node)
    await node.start()
    await untilWritesProgress()
    await untilInSync(nodes)
  })
}

try {
  for (const disk of disks) await disk.create()
  await Promise.all(nodes.map((node) => cluster.format?.(node)))
  await startAll()
  await cluster.checkBefore?.(report)
  const replication = {
    replicationFactor: Number(values.replicas),
    configEntries: [{ name: 'min.insync.replicas', value: values['min-isr'] }],
  }
  await createTopic(kafkaAt(nodes), TOPIC, partitionCount, values.defaults ? {} : replication)
  if (copiers) await createTopic(kafkaAt(nodes), COPIES, partitionCount)
  if (values.results) results = await ResultLoad.start(machines.map(serviceOf))
  await untilInSync(nodes)
  for (const one of interruptions ?? []) {
    const fact = `a change of voters survives a power failure at ${one.moment}:${one.victim}`
    if (!(await report.check(fact, () => surviveChange(one)))) break
  }
  for (const [round, deadId] of (interruptions ? [] : values.dead.split(',').map(Number)).entries()) {
    const crashed = nodes.find(({ id }) => String(id) === values.crashed?.split(',')[round])
    if (!(await report.check(`two nodes serve without node ${deadId}`, () => surviveWithout(deadId, crashed)))) break
  }
  for (const id of values['new-disks']?.split(',').map(Number) ?? []) {
    if (report.failed === 0) await report.check(`node ${id} fills a new disk`, () => replaceDisk(nodes[id - 1]!))
  }
  await report.check('all records are there in the end', () => checkRecords(nodes))
  if (results) await report.check('every job has ended, and has kept its result', () => results!.drain())
  if (values.limited)
    await report.check(`${splitCount} logs have ended within a batch`, () => assert.ok(splitCount > 0))
  await cluster.checkAfter?.(report)
} finally {
  await Promise.all([...programs, ...nodes].map((server) => server.kill()))
  for (const disk of disks) await disk.unmount()
}
await report.check('no election was unclean, and no process has ended by itself', () => {
  assert.deepEqual(
    [...programs, ...nodes].flatMap(({ unexpectedEnds }) => unexpectedEnds),
    [],
  )
  for (const { logPath } of nodes)
    refuse(readFileSync(logPath, 'utf8'), /unclean leader|assertion|TypeError|RangeError/i)
})
if (report.failed === 0) rmSync(root, { recursive: true })
else print(`the logs are in ${root}`)
print(`power-failure: ${report.passed} passed, ${report.failed} failed`)
process.exit(report.failed === 0 ? 0 : 1)
