// The load generator on a node with two cores, beside a node with one.

import { setTimeout as sleep } from 'node:timers/promises'
import { type Figures, median } from '../statistics.ts'
import { Admin } from './admin.ts'
import { BrokerProcess } from './broker.ts'
import { type ProduceOptions, produce } from './produce.ts'

type Options = Omit<ProduceOptions, 'topic' | 'acks'>

const TOPIC = 'cores'
const ROUNDS = 5
const FLOOR = 1.4

/** Medians of alternating rounds, after one that warms up. */
export async function twoCoresBesideOne(options: Options): Promise<Figures> {
  const nodes = [await startNode(1, options), await startNode(2, options)]
  const load = { ...options, topic: TOPIC, acks: -1 }
  const rates: number[][] = [[], []]
  for (let round = 0; round <= ROUNDS; round++) {
    for (const [index, { addresses }] of nodes.entries()) {
      const { figures } = await produce(addresses, load)
      if (round > 0) rates[index]!.push(figures['MB/s']!)
    }
  }
  for (const { broker } of nodes) await broker.dispose()
  const [one, two] = rates.map(median) as [number, number]
  return { '1 core MB/s': one, '2 cores MB/s': two, '2 ÷ 1': two / one, 'floor of 2 ÷ 1': FLOOR }
}

/** `addresses` has the leader of each connection's partitions. */
async function startNode(cores: number, { partitions, connections }: Options) {
  const broker = await BrokerProcess.started('milena', { settings: [`milena.cores=${cores}`] })
  const admin = new Admin(broker.bootstrap)
  const list = async () => (await admin.ask('Metadata', 9, { topics: [], allowAutoTopicCreation: false })).brokers
  while ((await list()).length < cores) await sleep(50)
  const brokers = await list()
  const leaderOf = (index: number) => brokers[(index % connections) % cores]!
  const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({
    partitionIndex,
    brokerIds: [leaderOf(partitionIndex).nodeId],
  }))
  const topic = { name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }
  await admin.ask('CreateTopics', 5, { topics: [topic], timeoutMs: 60_000, validateOnly: false })
  admin.close()
  // The other core opens its logs a moment after the response.
  await sleep(1000)
  const addresses = Array.from({ length: connections }, (_, lane) => `${leaderOf(lane).host}:${leaderOf(lane).port}`)
  return { broker, addresses }
}
