// Three brokers with replication factor 3 and min.insync.replicas=2 under overlapping faults (cluster-faults.ts).
//
//   every acknowledged record is at its offset, once and in order; no consumer has seen anything else
//   each input of the transactional chain yields one committed output
//   once the faults end, every replica rejoins the ISR, writes succeed, and the replicas are equal byte for byte

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ChainWorkload } from './chain-workload.ts'
import { ClusterFaults, NODES, replicatedProperties } from './cluster-faults.ts'
import { LastingConsumer } from './consumer.ts'
import { FaultyCluster, withCluster } from './faulty-cluster.ts'
import { fetchedRecords } from './fetched.ts'
import { creatableTopic, type Placement, rotatingPlacement } from './placement.ts'
import { LastingProducer } from './producer.ts'
import { RecordDeleter } from './record-deleter.ts'
import { readReplica, verifyReplicas } from './replica-check.ts'

const TOPIC = 'events'
const PARTITIONS = [0, 1, 2]
/** Its records are deleted soon after they are written. */
const TRIMMED = 'trimmed'

export function runReplicationCrash(seed: number, onLog?: (line: string) => void) {
  const cluster = new FaultyCluster(replicatedProperties(seed), seed)
  return withCluster(cluster, onLog, async () => {
    const { simulation } = cluster
    const { random } = simulation
    simulation.network.latencyMs = [0.05, random.pick([1, 5, 20])]
    await cluster.startAll(NODES)
    const placement = rotatingPlacement(NODES, random.below(NODES.length))
    await cluster.createCoordinatorTopics(placement)
    const streams = await startStreams(cluster, placement)
    const trimmed = startTrimmed(cluster)
    const chain = new ChainWorkload((name) => simulation.node(name).host, cluster.bootstrap, random.fork())
    await simulation.complete(chain.start(placement))
    const check = () => {
      cluster.check()
      chain.check()
      for (const { fault } of [...streams, trimmed].flatMap(Object.values)) if (fault !== null) throw fault
    }

    const faults = new ClusterFaults(cluster)
    await faults.injectSome(check)

    const counts = streams.map(({ producer }) => producer.acknowledged.length)
    await runChecked(() => streams.every(({ producer }, index) => producer.acknowledged.length > counts[index]!))
    chain.finish()
    trimmed.deleter.stop()
    for (const { producer } of [...streams, trimmed]) producer.finish()
    await runChecked(() => chain.isDone && trimmed.producer.isDone && streams.every(isDrained))
    // A duplicate may arrive late, and an abandoned transaction has to time out.
    await simulation.run(3000)
    check()
    const { transactions } = chain.verify()
    for (const stream of streams) await verifyStream(cluster, stream)
    verifyOffsets(trimmed.producer)
    await simulation.run(3000)
    for (const state of await faults.recover()) {
      await verifyReplicas(cluster, state, state.topic === TRIMMED ? trimmed.deleter.keptOffset : 0)
    }
    const records = streams.reduce((sum, { consumer }) => sum + consumer.seen.length, 0)
    const truncations = cluster.log().filter((line) => line.includes('log truncated')).length
    return { ...faults.counts, records, transactions, truncations }

    /** A client's fault says more than the timeout that it causes. */
    async function runChecked(isDone: () => boolean): Promise<void> {
      await cluster.runUntil(isDone).finally(check)
    }
  })
}

interface Stream {
  readonly producer: LastingProducer
  readonly consumer: LastingConsumer
}

async function startStreams(cluster: FaultyCluster, placement: Placement): Promise<Stream[]> {
  const { simulation, bootstrap } = cluster
  const client = await cluster.connect(1)
  const topics = [creatableTopic(TOPIC, PARTITIONS.length, placement), creatableTopic(TRIMMED, 1, placement)]
  const created = await client.request('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
  for (const { errorCode } of created.topics) assert.equal(errorCode, ErrorCode.NONE)
  client.close()
  return PARTITIONS.map((partition) => {
    const setting = (name: string) => ({
      name,
      host: simulation.node(name).host,
      broker: bootstrap,
      topic: TOPIC,
      partition,
    })
    const writes = { isIdempotent: true, sizes: [1, 100, 1000], random: simulation.random.fork() }
    const producer = new LastingProducer({ ...setting(`producer${partition}`), ...writes })
    const consumer = new LastingConsumer(setting(`consumer${partition}`))
    producer.start()
    consumer.start()
    return { producer, consumer }
  })
}

function startTrimmed({ simulation, bootstrap }: FaultyCluster) {
  const setting = { name: TRIMMED, host: simulation.node(TRIMMED).host, broker: bootstrap, topic: TRIMMED }
  const writes = { partition: 0, isIdempotent: true, sizes: [100], random: simulation.random.fork() }
  const producer = new LastingProducer({ ...setting, ...writes })
  const deleter = new RecordDeleter(setting, producer)
  producer.start()
  deleter.start()
  return { producer, deleter }
}

function isDrained({ producer, consumer }: Stream): boolean {
  const last = producer.acknowledged.at(-1)
  return producer.isDone && consumer.seen.length >= (last === undefined ? 0 : last.baseOffset + last.values.length)
}

/** The producer is alone in its partition, so a record's offset is its sequence number. */
function verifyOffsets({ name, hasGivenUp, acknowledged }: LastingProducer): void {
  assert.ok(!hasGivenUp, `${name} learns the outcome of every batch`)
  for (const { baseOffset, baseSequence } of acknowledged) assert.equal(baseOffset, baseSequence, name)
}

async function verifyStream(cluster: FaultyCluster, { producer, consumer }: Stream): Promise<void> {
  verifyOffsets(producer)
  const sent = producer.acknowledged.flatMap(({ values }) => values)
  assert.deepEqual(consumer.seen, sent, `${consumer.name} has seen what was acknowledged`)
  consumer.stop()
  const { partition: index } = producer
  const state = (await cluster.partitions()).find(({ topic, partition }) => topic === TOPIC && partition === index)
  const bytes = await readReplica(cluster, state!, state!.leaderId)
  const stored = fetchedRecords(bytes).map(({ value }) => Buffer.from(value ?? []).toString())
  assert.deepEqual(stored, sent, `${TOPIC}-${index} still holds what was acknowledged`)
}
