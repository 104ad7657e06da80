// Three brokers with replication factor 3 and min.insync.replicas=2 under overlapping faults (cluster-faults.ts).
//
//   every acknowledged record is at its offset, once and in order; no consumer has seen anything else
//   each input of the transactional chain yields one committed output
//   once the faults end, every replica rejoins the ISR, writes succeed, and the replicas are equal byte for byte

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ChainWorkload } from './chain-workload.ts'
import { ClusterFaults } from './cluster-faults.ts'
import { LastingConsumer } from './consumer.ts'
import { FaultyCluster, type PartitionState, withCluster } from './faulty-cluster.ts'
import { fetchedRecords } from './fetched.ts'
import { creatableTopic, type Placement } from './placement.ts'
import { LastingProducer } from './producer.ts'

const PROPERTIES = {
  'min.insync.replicas': '2',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '500',
  'broker.heartbeat.interval.ms': '300',
  'broker.session.timeout.ms': '1500',
  'replica.lag.time.max.ms': '1000',
  'replica.high.watermark.checkpoint.interval.ms': '700',
  'log.flush.offset.checkpoint.interval.ms': '900',
}
const NODES = [1, 2, 3]
const TOPIC = 'events'
const PARTITIONS = [0, 1, 2]
/** From less than a round trip to more than the session timeout. */
const PAUSES_MS = [10, 200, 1500, 4000]
const MAX_LOG_SIZE = 1 << 25

export function runReplicationCrash(seed: number, onLog?: (line: string) => void) {
  const cluster = new FaultyCluster(PROPERTIES, seed)
  return withCluster(cluster, onLog, async () => {
    const { simulation } = cluster
    const { random } = simulation
    simulation.network.latencyMs = [0.05, random.pick([1, 5, 20])]
    await cluster.startAll(NODES)
    let rotation = random.below(NODES.length)
    const placement: Placement = () => {
      rotation++
      return NODES.map((id) => NODES[(id + rotation) % NODES.length]!)
    }
    await cluster.createCoordinatorTopics(placement)
    const streams = await startStreams(cluster, placement)
    const chain = new ChainWorkload((name) => simulation.node(name).host, cluster.bootstrap, random.fork())
    await simulation.complete(chain.start(placement))
    const check = () => {
      cluster.check()
      chain.check()
      for (const { fault } of streams.flatMap(Object.values)) if (fault !== null) throw fault
    }

    const faults = new ClusterFaults(cluster)
    await simulation.run(500 * random.fraction())
    for (let left = random.between(3, 8); left > 0; left--) {
      await faults.injectOne()
      await simulation.run(random.pick(PAUSES_MS) * random.fraction())
      faults.repair(0.7)
      await simulation.run(random.pick(PAUSES_MS) * random.fraction())
      check()
    }
    await faults.recover()

    const counts = streams.map(({ producer }) => producer.acknowledged.length)
    await runChecked(() => streams.every(({ producer }, index) => producer.acknowledged.length > counts[index]!))
    chain.finish()
    for (const { producer } of streams) producer.finish()
    await runChecked(() => chain.isDone && streams.every(isDrained))
    // A duplicate may arrive late, and an abandoned transaction has to time out.
    await simulation.run(3000)
    check()
    const { transactions } = chain.verify()
    for (const stream of streams) await verifyStream(cluster, stream)
    await simulation.run(3000)
    for (const partition of await faults.recover()) await verifyReplicas(cluster, partition)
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
  const topics = [creatableTopic(TOPIC, PARTITIONS.length, placement)]
  const created = await client.request('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
  assert.equal(created.topics[0]?.errorCode, ErrorCode.NONE)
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

function isDrained({ producer, consumer }: Stream): boolean {
  const last = producer.acknowledged.at(-1)
  return producer.isDone && consumer.seen.length >= (last === undefined ? 0 : last.baseOffset + last.values.length)
}

/** The producer is alone in its partition, so a record's offset is its sequence number. */
async function verifyStream(cluster: FaultyCluster, { producer, consumer }: Stream): Promise<void> {
  assert.ok(!producer.hasGivenUp, `${producer.name} learns the outcome of every batch`)
  for (const { baseOffset, baseSequence } of producer.acknowledged)
    assert.equal(baseOffset, baseSequence, producer.name)
  const sent = producer.acknowledged.flatMap(({ values }) => values)
  assert.deepEqual(consumer.seen, sent, `${consumer.name} has seen what was acknowledged`)
  consumer.stop()
  const { partition: index } = producer
  const state = (await cluster.partitions()).find(({ topic, partition }) => topic === TOPIC && partition === index)
  const client = await cluster.connect(state!.leaderId)
  const { read } = await client.fetch(TOPIC, 0, { index, maxBytes: MAX_LOG_SIZE })
  client.close()
  const stored = read.map(({ value }) => Buffer.from(value ?? []).toString())
  assert.deepEqual(stored, sent, `${TOPIC}-${index} still holds what was acknowledged`)
}

/** Reads each replica up to its own high watermark (KIP-392). */
async function verifyReplicas(cluster: FaultyCluster, { topic, partition, leaderId, replicas }: PartitionState) {
  const read = async (id: number) => {
    const client = await cluster.connect(id)
    const fetched = await client.fetch(topic, 0, {
      index: partition,
      maxBytes: MAX_LOG_SIZE,
      maxWaitMs: 0,
      rackId: 'any',
    })
    client.close()
    const name = `${topic}-${partition} on node ${id}`
    assert.equal(fetched.errorCode, ErrorCode.NONE, name)
    assert.equal(fetchedRecords(fetched.records).length, Number(fetched.highWatermark), `${name} has no gap`)
    assert.equal(fetched.lastStableOffset, fetched.highWatermark, `${name} has no open transaction`)
    return Buffer.from(fetched.records ?? [])
  }
  const expected = await read(leaderId)
  for (const id of replicas.filter((id) => id !== leaderId)) {
    assert.ok(expected.equals(await read(id)), `${topic}-${partition} on node ${id} equals the leader's log`)
  }
}
