// One round of the sustained benchmark: a producer writes to a new topic as fast as it can, while a consumer group
// reads it. ../compare/clients.ts has the contract of the client program.

import { randomUUID } from 'node:crypto'
import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { Child, tail } from '../../test/harness/child.ts'
import { until } from '../../test/harness/until.ts'
import { sum } from '../cluster/cases.ts'
import { PARTITIONS } from '../compare/cases.ts'
import { type Deployment, withAdmin } from '../compare/deployment.ts'
import { cpuSeconds, machineCpuSeconds } from '../sampler.ts'
import type { Figures } from '../statistics.ts'
import { figuresBetween, type Sample } from './figures.ts'
import { THROTTLE_TOLERANCE, VOLUME_LIMITS, type Volume } from './volume.ts'

export interface Round {
  /** The path of the client program. */
  readonly program: string
  readonly batchKiB: number
  readonly seconds: number
  /** Further configs of the topic. */
  readonly settings?: Readonly<Record<string, string>>
}

/**
 * Each partition keeps 64 to 128 MiB, so the topic fills at most half of a volume. The consumer may fall six seconds
 * behind before retention deletes records that it has not read.
 */
const TOPIC_SETTINGS = {
  'segment.bytes': String(64 * 2 ** 20),
  'retention.bytes': String(64 * 2 ** 20),
  'file.delete.delay.ms': '0',
}
/** The start of a round does not count, because the page cache and the client's buffer are still filling. */
const LEAD_IN_SHARE = 0.1
const CATCH_UP_LIMIT_MS = 30_000
const LATEST_OFFSET = -1n

/** Rejects if a client fails, or if the consumer does not receive exactly as many records as the topic has taken. */
export async function measureRound(deployment: Deployment, volumes: readonly Volume[], round: Round): Promise<Figures> {
  const { addresses, pids } = deployment
  const name = `bench-${randomUUID()}`
  const args = [addresses.join(','), name, name]
  await deployment.createTopic(name, { ...TOPIC_SETTINGS, ...round.settings })
  const consumer = new CountingClient(round.program, ['consume', ...args])
  let producer: CountingClient | undefined
  try {
    await until('the consumer has joined its group', () => {
      consumer.assertRunning()
      return isStable(addresses, name)
    })
    producer = new CountingClient(round.program, ['produce', ...args], round.batchKiB * 1024)
    const sample = (producedRecords: number): Sample => ({
      seconds: performance.now() / 1000,
      producedRecords,
      consumedRecords: consumer.records,
      writes: volumes.map((volume) => volume.writes),
      brokerCpuSeconds: sum(pids.map((pid) => cpuSeconds(pid))),
      busySeconds: machineCpuSeconds() / availableParallelism(),
    })
    await sleep(round.seconds * LEAD_IN_SHARE * 1000)
    const first = sample(producer.records)
    await sleep(round.seconds * (1 - LEAD_IN_SHARE) * 1000)
    const last = sample(producer.records)
    await producer.stop()
    await verifyCount(addresses, name, consumer, last.producedRecords)
    const figures = figuresBetween(first, last)
    if (figures['disk MB/s']! * 1e6 > THROTTLE_TOLERANCE * VOLUME_LIMITS.bytesPerSecond) {
      throw new Error(`the kernel does not throttle the volumes: they took ${Math.round(figures['disk MB/s']!)} MB/s`)
    }
    await withAdmin(addresses[0]!, (admin) => admin.deleteTopic(name))
    return figures
  } finally {
    await Promise.all([producer?.stop(), consumer.stop()])
  }
}

/** The topic may have more records than were acknowledged, because the producer is killed with requests in flight. */
async function verifyCount(
  addresses: readonly string[],
  topic: string,
  consumer: CountingClient,
  acknowledged: number,
): Promise<void> {
  const isComplete = async () => {
    const stored = sum(await Promise.all(addresses.map((address) => recordsLedBy(address, topic))))
    const received = consumer.records
    if (received === stored && stored >= acknowledged) return true
    throw new Error(`${acknowledged} records were acknowledged, ${stored} stored and ${received} received`)
  }
  await until('the consumer has every record', isComplete, { limitMs: CATCH_UP_LIMIT_MS, retriesErrors: true })
}

/** The sum of the end offsets of the partitions that this node leads. */
async function recordsLedBy(address: string, name: string): Promise<number> {
  const partitions = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({
    partitionIndex,
    timestamp: LATEST_OFFSET,
  }))
  const request = { replicaId: -1, isolationLevel: 0, topics: [{ name, partitions }] }
  const { topics } = await withAdmin(address, (admin) => admin.ask('ListOffsets', 5, request))
  return sum((topics[0]?.partitions ?? []).map(({ errorCode, offset }) => (errorCode === 0 ? Number(offset) : 0)))
}

/** Asks every node, because only the group's coordinator knows its state. */
async function isStable(addresses: readonly string[], group: string): Promise<boolean> {
  const responses = await Promise.all(
    addresses.map((address) => withAdmin(address, (admin) => admin.ask('DescribeGroups', 2, { groups: [group] }))),
  )
  return responses.some(({ groups }) => groups[0]?.groupState === 'Stable')
}

class CountingClient {
  readonly #child: Child
  #records = 0

  constructor(program: string, args: readonly string[], maxBatchSize?: number) {
    this.#child = new Child(program, args, { env: { MAX_BATCH_BYTES: maxBatchSize?.toString() } })
    this.#child.onLine = (line) => {
      const [word, , records] = line.split(' ')
      if (word === 'progress') this.#records = Number(records)
    }
  }

  /** How many records were acknowledged or received so far. Throws if the client has ended. */
  get records(): number {
    this.assertRunning()
    return this.#records
  }

  assertRunning(): void {
    if (this.#child.running) return
    throw new Error(`a client has ended: ${tail(this.#child.lines.filter((line) => !line.startsWith('progress ')))}`)
  }

  async stop(): Promise<void> {
    await this.#child.stop('SIGKILL')
  }
}
