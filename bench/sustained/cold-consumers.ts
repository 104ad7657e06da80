// A producer's waits beside consumers that take all the reads of a volume: npm run bench -- cold-consumers [options]
//
//   --rounds N    5 by default; the brokers take turns at being first
//
// Needs root, xfsprogs, cgroup v1, gcc, JDK 25 and Maven. It replaces bench/results/fsync-1ms-cold-consumers.json, or,
// with fewer rounds, a file whose name begins with partial-.

import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { PARTITIONS } from '../compare/cases.ts'
import { type Deployment, deploy } from '../compare/deployment.ts'
import { log, readRoundsAndScale, schedule } from '../compare/rounds.ts'
import { inShort } from '../detail.ts'
import type { Run } from '../goals.ts'
import { type Kind, kafkaVersion, kinds } from '../load/broker.ts'
import { consume } from '../load/consume.ts'
import { latency } from '../load/latency.ts'
import { produce, usual } from '../load/produce.ts'
import { machine } from '../machine.ts'
import { resultFile } from '../result-file.ts'
import type { Figures } from '../statistics.ts'
import { readCases, storeCase } from '../stored-cases.ts'
import { markdown } from '../table.ts'
import { CONSUMER_COUNTS, coldCaseName, coldTable } from './cold-cases.ts'
import { canUseVolumes, THROTTLE_TOLERANCE, VOLUME_LIMITS, Volume } from './volume.ts'

const ROUNDS = 5
const SECONDS = 5
/** The consumers also cover the producer's own warm-up, which takes up to a second. */
const CONSUMER_SECONDS = SECONDS + 1.5
/** More than the volume can read in a round. */
const HISTORY_SIZE = 1.1e9
const WARM_UP_SECONDS = 8

const HISTORY = { topic: 'history', partitions: PARTITIONS }
const PRODUCER = { topic: 'orders', partitions: PARTITIONS, acks: -1, recordSize: 1024, rate: 200 }

export async function coldConsumers(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: { rounds: { type: 'string' } } })
  const { rounds } = readRoundsAndScale(values, ROUNDS)
  if (!canUseVolumes('cold-consumers')) return
  const file = resultFile('cold-consumers.json', { isPartial: rounds < ROUNDS })
  const volume = new Volume()
  const deployments = new Map<Kind, Deployment>()
  try {
    volume.throttleReads()
    for (const kind of kinds) {
      deployments.set(kind, await deploy(kind, 1, { settings: [], volumes: [volume.directory] }))
      await prepare(deployments.get(kind)!)
    }
    for (const [index, consumerCount] of CONSUMER_COUNTS.entries()) {
      const name = coldCaseName(consumerCount)
      const runs: Run[] = []
      for (const { kind, round } of schedule(index, rounds)) {
        const figures = await measure(deployments.get(kind)!, volume, consumerCount)
        log(`${name}, ${kind}, round ${round}: ${inShort({ figures })}`)
        runs.push({ name, kind, round, figures })
      }
      storeCase(file, name, { machine: { ...machine(), kafka: kafkaVersion }, seconds: SECONDS, scale: 1, runs })
    }
  } finally {
    for (const deployment of deployments.values()) await deployment.dispose()
    volume.remove()
  }
  process.stdout.write(`\n${markdown(coldTable(readCases(file)))}`)
}

/** Writes the old records, and lets the broker compile the paths of the producer and the consumers. */
async function prepare({ addresses, createTopic }: Deployment): Promise<void> {
  const address = addresses[0]!
  for (const { topic } of [HISTORY, PRODUCER]) await createTopic(topic, {})
  const load = { ...usual, ...HISTORY, acks: -1, recordSize: 1024, batchSize: 256 * 1024, connections: 1 }
  await produce(address, { ...load, seconds: Number.POSITIVE_INFINITY, maxBytes: HISTORY_SIZE })
  await consume(address, { ...HISTORY, connections: PARTITIONS, seconds: WARM_UP_SECONDS, maxBytes: HISTORY_SIZE })
  await latency(address, { ...PRODUCER, rate: 2000, seconds: WARM_UP_SECONDS })
}

async function measure({ addresses, root }: Deployment, volume: Volume, connections: number): Promise<Figures> {
  const address = addresses[0]!
  volume.evict(join(root, 'data'))
  const [consumed, produced] = await Promise.all([
    consume(address, { ...HISTORY, connections, seconds: CONSUMER_SECONDS, maxBytes: HISTORY_SIZE, readsOnce: true }),
    latency(address, { ...PRODUCER, seconds: SECONDS }),
  ])
  const readRate = consumed.figures['MB/s']!
  if (readRate * 1e6 > THROTTLE_TOLERANCE * VOLUME_LIMITS.bytesPerSecond) {
    throw new Error(`the consumers did not read from the volume: they got ${Math.round(readRate)} MB/s`)
  }
  const { 'ack p50 ms': median, 'ack p99 ms': p99, 'ack max ms': longest } = produced.figures
  return { 'ack p50 ms': median!, 'ack p99 ms': p99!, 'ack max ms': longest!, 'read MB/s': readRate }
}
