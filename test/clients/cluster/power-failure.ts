// Three machines, each with a node and a member of etcd, lose power while KafkaJS writes. One stays dead. The other two
// must serve every partition by themselves, with every acknowledged record. Each machine is the dead one once.
//
//   node --conditions=milena-source test/clients/cluster/power-failure.ts [--partitions 1000] [--dead 1,2,3]
//     [--replicas 3] [--min-isr 2]
//
// It prints how long after the start of the second node all partitions take writes. Needs root.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Kafka, logLevel } from 'kafkajs'
import '../../harness/kafkajs-warning.ts'
import { eventually, until } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import { Report, refuse, run } from '../harness.ts'
import { connected, consume, createTopic, produce, producerOf } from '../instances/kafka.ts'
import { assertNone } from './history.ts'
import { isInsidePrivateNetwork, PrivateNetwork, rerunInPrivateNetwork } from './network.ts'
import { PowerDisk } from './power-disk.ts'
import { etcdMembers, MilenaNode, untilInSync } from './servers.ts'

const TOPIC = 'orders'
const IDS = [1, 2, 3]
const WRITER_COUNT = 3
/** The waits and the replication of `milena init`. */
const PROPERTIES = [
  'milena.replica.recovery.wait.ms=-1',
  'milena.lone.start.wait=true',
  'milena.auto.balance.enable=true',
]

const { values } = parseArgs({
  options: {
    partitions: { type: 'string', default: '1000' },
    dead: { type: 'string', default: IDS.join() },
    replicas: { type: 'string', default: '3' },
    'min-isr': { type: 'string', default: '2' },
  },
})
if (!isInsidePrivateNetwork()) process.exit(await rerunInPrivateNetwork())

const print = (line: string) => process.stdout.write(`${line}\n`)
const partitionCount = Number(values.partitions)
const report = new Report('power-failure')
const root = mkdtempSync(join(tmpdir(), 'milena-power-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const network = await PrivateNetwork.create()
const places = []
for (const _ of IDS) places.push({ machine: await network.addMachine(), clientPort: 2379, peerPort: 2380 })
const { members, endpoints } = etcdMembers(root, places)
const properties = [`milena.etcd.endpoints=${endpoints}`, ...PROPERTIES]
// Where a write needs every replica, the controller must first rebuild those of the dead node.
if (values['min-isr'] === values.replicas)
  properties.push('milena.auto.balance.delay.ms=5000', 'milena.auto.balance.max.moves=100')
const nodes = places.map(
  ({ machine }, index) =>
    new MilenaNode({ milena, root, id: index + 1, machine, port: 9092, httpPort: 9644, properties }),
)
const servers = [...nodes, ...members]
const disks = servers.map(({ directory }) => new PowerDisk(directory))
const acknowledged = new Set<string>()
let writeCount = 0

const kafkaAt = (some: readonly MilenaNode[], retries = 12) =>
  new Kafka({ brokers: some.map(({ address }) => address), logLevel: logLevel.NOTHING, retry: { retries } })

async function writeToAll(producer): Promise<void> {
  const write = ++writeCount
  const messages = Array.from({ length: partitionCount }, (_, partition) => {
    return { partition, value: `${write} ${partition} `.padEnd(100, 'x') }
  })
  await producer.send({ topic: TOPIC, acks: -1, messages })
  for (const { value } of messages) acknowledged.add(value)
}

/** Resolves when the power has failed amid writes. */
async function cutPowerUnderLoad(): Promise<void> {
  const before = acknowledged.size
  let hasPower = true
  const writers = Array.from({ length: WRITER_COUNT }, () =>
    connected(producerOf(kafkaAt(nodes, 0)), async (producer) => {
      while (hasPower) await writeToAll(producer).catch((error) => void (hasPower && print(String(error))))
    }),
  )
  await until('some writes are acknowledged', () => acknowledged.size >= before + 10 * partitionCount)
  for (const server of servers) server.suspend()
  hasPower = false
  for (const disk of disks) await disk.cutPower()
  await Promise.all(servers.map((server) => server.kill()))
  await Promise.all(writers)
  for (const disk of disks) await disk.restorePower()
}

async function checkRecords(at: readonly MilenaNode[]): Promise<void> {
  const stored = new Set(await consume(kafkaAt(at), TOPIC))
  assertNone(
    'lost records',
    [...acknowledged].filter((value) => !stored.has(value)),
  )
}

async function surviveWithout(deadId: number): Promise<void> {
  await cutPowerUnderLoad()
  const survivors = nodes.filter(({ id }) => id !== deadId)
  await Promise.all(members.filter((_, index) => index + 1 !== deadId).map((member) => member.start()))
  await survivors[0]!.start()
  const startMs = performance.now()
  await survivors[1]!.start()
  const writes = () => connected(producerOf(kafkaAt(survivors, 0)), writeToAll).then(() => true)
  await eventually('all partitions take writes', writes, { pollMs: 200 })
  print(`all ${partitionCount} partitions take writes after ${((performance.now() - startMs) / 1000).toFixed(1)} s`)
  await checkRecords(survivors)
  await createTopic(kafkaAt(survivors), `without-${deadId}`)
  await produce(kafkaAt(survivors), `without-${deadId}`, ['new'])
  await Promise.all(servers.map((server) => server.start()))
  await untilInSync(nodes)
}

try {
  for (const disk of disks) await disk.create()
  await run('chmod', ['700', ...disks.map(({ path }) => path)])
  await Promise.all(servers.map((server) => server.start()))
  await untilInSync(nodes)
  await createTopic(kafkaAt(nodes), TOPIC, partitionCount, {
    replicationFactor: Number(values.replicas),
    configEntries: [{ name: 'min.insync.replicas', value: values['min-isr'] }],
  })
  await untilInSync(nodes)
  for (const deadId of values.dead.split(',').map(Number)) {
    if (!(await report.check(`two nodes serve without node ${deadId}`, () => surviveWithout(deadId)))) break
  }
  await report.check('all records are there in the end', () => checkRecords(nodes))
} finally {
  await Promise.all(servers.map((server) => server.kill()))
  for (const disk of disks) await disk.unmount()
}
await report.check('no election was unclean, and no process has ended by itself', () => {
  assert.deepEqual(
    servers.flatMap(({ unexpectedEnds }) => unexpectedEnds),
    [],
  )
  for (const { logPath } of nodes)
    refuse(readFileSync(logPath, 'utf8'), /unclean leader|assertion|TypeError|RangeError/i)
})
if (report.failed === 0) rmSync(root, { recursive: true })
else print(`the logs are in ${root}`)
print(`power-failure: ${report.passed} passed, ${report.failed} failed`)
process.exit(report.failed === 0 ? 0 : 1)
