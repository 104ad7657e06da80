// The cases of the cluster benchmark, in the order in which they run on one cluster. The processes of the first case
// are fresh; the last one leaves the cluster with a node down.

import { randomUUID } from 'node:crypto'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { run } from '../../test/clients/harness.ts'
import { jars, toolJvm } from '../../test/clients/java/kafka.ts'
import { Child } from '../../test/harness/child.ts'
import { eventually, until } from '../../test/harness/until.ts'
import { produce } from '../load/produce.ts'
import { cpuSeconds, resetPeak, residentSize } from '../sampler.ts'
import type { Figures } from '../statistics.ts'
import { NODE_IDS, SLOW_LIMIT_MS, type ThreeNodes } from './three-nodes.ts'

export interface Sizes {
  /** Of each throughput measurement, and of the warm-up before it. */
  readonly seconds: number
  readonly partitions: number
}

export type Case = (cluster: ThreeNodes, sizes: Sizes) => Promise<Figures>

/** A node's role, or its id. */
type Victim = 'broker' | 'controller' | number

const SHORT_TIMEOUTS = [
  'request.timeout.ms',
  'socket.connection.setup.timeout.ms',
  'socket.connection.setup.timeout.max.ms',
].map((name) => `${name}=350`)
/** A second of the producer's load. */
const STEADY_ACKNOWLEDGEMENTS = 100
const POLL_MS = 50
/** Three JVMs on two cores take minutes to compile their hot paths, and they do so by the number of calls. */
const FIRST_WARM_UP = { seconds: 300, maxBytes: 4e9 }
const warmClusters = new WeakSet<ThreeNodes>()

export const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)
const clusterCpuSeconds = ({ pids }: ThreeNodes) => sum(pids.map((pid) => cpuSeconds(pid)))

/** As one producer would: a connection to each leader, five requests in flight, a 16 KiB batch for each partition. */
export const FULL_LOAD = {
  partitions: 12,
  acks: -1,
  recordSize: 1024,
  batchSize: 16_384,
  connections: 3,
  inFlight: 5,
  codec: 'none',
  shape: 'each partition',
} as const

function throughput(isSynced: boolean): Case {
  return async (cluster, { seconds }) => {
    const topic = isSynced ? 'synced' : 'cached'
    const ofKafka: Record<string, string> = isSynced ? { 'flush.messages': '1' } : {}
    const ofMilena: Record<string, string> = isSynced ? {} : { 'milena.flush.on.acks.all': 'false' }
    await cluster.createTopic(topic, 12, cluster.kind === 'kafka' ? ofKafka : ofMilena)
    const load = (size = { seconds, maxBytes: 2e9 }) => produce(cluster.addresses, { ...FULL_LOAD, ...size, topic })
    await load(warmClusters.has(cluster) ? undefined : FIRST_WARM_UP)
    warmClusters.add(cluster)
    await run('sync', ['--file-system', cluster.root])
    for (const pid of cluster.pids) resetPeak(pid)
    const cpuBefore = clusterCpuSeconds(cluster)
    const { bytes = 0, figures } = await load()
    const result = {
      'MB/s': figures['MB/s']!,
      'CPU s/GB': ((clusterCpuSeconds(cluster) - cpuBefore) * 1e9) / bytes,
      'peak MB': sum(cluster.pids.map((pid) => residentSize(pid, 'VmHWM'))) / 1e6,
    }
    // The write-back of this case's pages would slow the next case's fsyncs.
    await run('sync', ['--file-system', cluster.root])
    return result
  }
}

export function gap(signal: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP', victim: Victim) {
  return async (cluster: ThreeNodes) => {
    const fail = async () => {
      const node = cluster.nodes[await chooseVictim(cluster, victim)]!
      if (signal === 'SIGSTOP') node.suspend()
      else await node.kill(signal)
    }
    return { 'gap s': await longestGap(cluster, signal === 'SIGSTOP' ? SHORT_TIMEOUTS : [], fail) }
  }
}

/**
 * The longest gap between two acknowledgements of one partition, in seconds, from `disturb` until writes are steady
 * again. Each node leads one partition, and follows the other two. The gap that `prepare` causes does not count.
 */
export async function longestGap(
  cluster: ThreeNodes,
  settings: readonly string[],
  disturb: () => Promise<unknown>,
  prepare?: () => Promise<unknown>,
): Promise<number> {
  const topic = `gap-${randomUUID()}`
  await cluster.createTopic(topic, 3)
  const counts = [0, 0, 0]
  let longestMs = 0
  const producer = await startProducer(cluster, topic, settings, (partition, gapMs) => {
    counts[partition]!++
    longestMs = Math.max(longestMs, gapMs)
  })
  const untilSteady = async () => {
    const wanted = counts.map((count) => count + STEADY_ACKNOWLEDGEMENTS)
    const isSteady = () => counts.every((count, partition) => count >= wanted[partition]!)
    await until('acknowledgements', () => isSteady() || !producer.running)
    if (!producer.running) throw new Error(`the producer has ended:\n${producer.lines.slice(-10).join('\n')}`)
  }
  try {
    await untilSteady()
    await prepare?.()
    await untilSteady()
    longestMs = 0
    await disturb()
    await untilSteady()
    return longestMs / 1000
  } finally {
    producer.kill('SIGKILL')
  }
}

/** Runs Acknowledgements.java. `gapMs` is the time since the partition's previous acknowledgement. */
export async function startProducer(
  { root, addresses }: ThreeNodes,
  topic: string,
  settings: readonly string[],
  onAcknowledged: (partition: number, gapMs: number) => void,
): Promise<Child> {
  const program = await producerProgram(root)
  const producer = new Child('java', [...toolJvm, ...program, addresses.join(','), topic, ...settings])
  producer.onLine = (line) => {
    const [word, partition, gapMs] = line.split(' ')
    if (word === 'ack') onAcknowledged(Number(partition), Number(gapMs))
  }
  return producer
}

/** Java's arguments, after compiling the program into `directory` if it is not there. */
async function producerProgram(directory: string): Promise<string[]> {
  const classPath = ['-cp', `${directory}:${await jars('streams')}/*`]
  if (!existsSync(join(directory, 'Acknowledgements.class'))) {
    const source = join(import.meta.dirname, 'Acknowledgements.java')
    await run('javac', ['-J-XX:TieredStopAtLevel=1', ...classPath, '-d', directory, source])
  }
  return [...classPath, 'Acknowledgements']
}

async function chooseVictim(cluster: ThreeNodes, victim: Victim): Promise<number> {
  if (typeof victim === 'number') return victim
  const controllerId = await cluster.controllerId()
  return victim === 'controller' ? controllerId : (controllerId + 1) % 3
}

/** From kill -9 of a node that is not the controller, until the others serve every partition. */
const manyPartitions: Case = async (cluster, { partitions: count }) => {
  const topic = 'many'
  await cluster.createTopic(topic, count)
  // Milena creates a partition's folder only with its first record.
  const hasAllReplicas = (directory: string) =>
    cluster.kind === 'milena' || readdirSync(directory).filter((name) => name.startsWith(`${topic}-`)).length === count
  await eventually(
    'all replicas exist',
    async () => cluster.nodes.every(({ directory }) => hasAllReplicas(directory)),
    { limitMs: SLOW_LIMIT_MS },
  )
  await settle(cluster)
  await cluster.start()
  const victim = await chooseVictim(cluster, 'broker')
  const all = Array.from({ length: count }, (_, partition) => partition)
  const orphans = new Set(await cluster.ledBy(victim, topic, all))
  const startedAt = performance.now()
  await cluster.nodes[victim]!.kill()
  while (orphans.size > 0) {
    if (performance.now() - startedAt > SLOW_LIMIT_MS) throw new Error(`${orphans.size} partitions have no leader`)
    await sleep(POLL_MS)
    const survivors = NODE_IDS.filter((id) => id !== victim)
    const led = await Promise.all(survivors.map((id) => cluster.ledBy(id, topic, [...orphans])))
    for (const partition of led.flat()) orphans.delete(partition)
  }
  return { 'leaders s': (performance.now() - startedAt) / 1000 }
}

/** Waits, for 15 s at most, for a second in which the cluster uses less than half a core. */
export async function settle(cluster: ThreeNodes): Promise<void> {
  for (let second = 0; second < 15; second++) {
    const before = clusterCpuSeconds(cluster)
    await sleep(1000)
    if (clusterCpuSeconds(cluster) - before < 0.5) return
  }
}

export const cases: Readonly<Record<string, Case>> = {
  'produce/no-fsync': throughput(false),
  'produce/fsync': throughput(true),
  'sigstop/broker': gap('SIGSTOP', 'broker'),
  'sigstop/controller': gap('SIGSTOP', 'controller'),
  'kill9/broker': gap('SIGKILL', 'broker'),
  'kill9/controller': gap('SIGKILL', 'controller'),
  'stop/broker': gap('SIGTERM', 'broker'),
  'stop/controller': gap('SIGTERM', 'controller'),
  partitions: manyPartitions,
}
