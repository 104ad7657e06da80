// Replication faults that Kafka and other brokers have published. test/known-traps.md lists those tested elsewhere.

import t from 'tap'
import { Isr } from '../../../broker/replication/leader/isr.ts'
import { Partition } from '../../../broker/replication/partition.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { viewOf } from '../../../protocol/records/batch.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { batchOf, type Client } from '../../harness/broker.ts'
import { seed } from '../../host/implementations.ts'
import { FaultyCluster } from '../../sim/faulty-cluster.ts'
import { creatableTopic } from '../../sim/placement.ts'

const SELF = 1
const OTHER = 2

/** A replica on broker 1 of a partition that is also on broker 2, without a network. */
function replica() {
  const simulation = simulate(seed)
  const { host } = simulation.node('broker')
  const environment = createStorageEnvironment(host)
  const log = Log.open({ environment, directory: '/data/t-0', topic: 't', partition: 0, config: defaultLogConfig })
  const submit = () => {}
  const context = {
    nodeId: SELF,
    clock: host.clock,
    eligibleEpoch: () => 0n,
    awaitsRestoredReplicas: () => false,
    submit,
    beforeTruncation: () => {},
  }
  const peers = { earlierProducersAt: async () => new Uint8Array(0), setAside: async () => {} }
  const partition = new Partition('id', log, { ...context, ...peers, logger: host.logger })
  const elect = (leader: number, leaderEpoch: number) => {
    partition.apply({ leader, leaderEpoch, partitionEpoch: leaderEpoch, replicas: [SELF, OTHER], isr: [SELF, OTHER] })
  }
  /** Follows in `leaderEpoch`, and receives one record for each of `epochs`. */
  const follow = async (leaderEpoch: number, epochs: readonly number[]) => {
    elect(OTHER, leaderEpoch)
    const batches = epochs.map((epoch, index) => storedBatch(log.logEndOffset + index, epoch))
    const follower = partition.follower!
    follower.append(Buffer.concat(batches))
    await simulation.complete(new Promise((resolve) => follower.whenSettled(resolve)))
    return follower
  }
  return { simulation, log, partition, elect, follow }
}

function storedBatch(baseOffset: number, leaderEpoch: number): Uint8Array {
  const batch = batchOf(['v'])
  viewOf(batch).setBigInt64(0, BigInt(baseOffset))
  viewOf(batch).setInt32(12, leaderEpoch)
  return batch
}

await t.test('KIP-101: a new epoch truncates nothing to the own high watermark', async (t) => {
  const { log, elect, follow } = replica()
  await follow(0, [0, 0])
  elect(OTHER, 1)
  t.strictSame([log.highWatermark, log.logEndOffset], [0, 2])
})

await t.test('KIP-279: a follower truncates again until both logs know its last epoch', async (t) => {
  const [leader, forked] = [replica(), replica()]
  await leader.follow(5, [0, 2, 2, 4, 4])
  const follower = await forked.follow(5, [0, 0, 1, 3])
  const ends = [follower.fetchOffset]
  for (let round = 0; round < 3; round++) {
    const { epoch, endOffset } = leader.log.endOffsetForEpoch(follower.lastFetchedEpoch)
    await forked.simulation.complete(follower.truncateAt(follower.commonEnd(epoch, endOffset)))
    ends.push(follower.fetchOffset)
  }
  t.strictSame(ends, [4, 3, 1, 1])
})

await t.test('KAFKA-7415: a leader records the start of an epoch that has no records', async (t) => {
  const { log, elect, follow } = replica()
  await follow(0, [0, 0])
  elect(SELF, 3)
  t.equal(log.latestEpoch, 3)
  t.match(log.endOffsetForEpoch(2), { epoch: 0, endOffset: 2 })
})

await t.test('KIP-320, KAFKA-13207: a response to a fetch of an earlier epoch is not appended', async (t) => {
  const { log, partition, elect, follow } = replica()
  const earlier = await follow(0, [0])
  elect(OTHER, 1)
  t.throws(() => earlier.append(storedBatch(1, 0)), /has left epoch 0/)
  t.equal(log.logEndOffset, 1)
  t.equal(partition.accessError(0, true), ErrorCode.FENCED_LEADER_EPOCH)
})

await t.test('KAFKA-18723: a follower appends no batch of a later epoch than its fetch', async (t) => {
  const { log, follow } = replica()
  await follow(1, [0, 1, 2, 2])
  t.strictSame([log.logEndOffset, log.latestEpoch], [2, 1])
})

await t.test("KAFKA-14704, KAFKA-9491: a follower's high watermark stays within its log", async (t) => {
  const { simulation, log, follow } = replica()
  const follower = await follow(1, [0, 0, 0])
  follower.followOffsets(100, 0)
  t.equal(log.highWatermark, 3)
  await simulation.complete(follower.truncateAt(1))
  await follow(1, [1])
  t.equal(log.highWatermark, 1, 'the value from before the truncation does not cover the new record')
  await simulation.complete(follower.restartAt(50))
  t.strictSame([log.logStartOffset, log.highWatermark, log.logEndOffset], [50, 50, 50])
})

await t.test('KAFKA-13091: a write that waits for a lagging follower completes when the ISR shrinks', async (t) => {
  const { simulation, partition, elect } = replica()
  elect(SELF, 0)
  const results: number[] = []
  partition.appendAsLeader(batchOf(['v']), 'client')
  partition.whenCommitted(1, { onOffset: (errorCode) => results.push(errorCode) })
  await simulation.run(1000)
  partition.leader!.checkLag(simulation.nowMs, 500)
  t.strictSame(results, [])
  partition.apply({ leader: SELF, leaderEpoch: 0, partitionEpoch: 1, replicas: [SELF, OTHER], isr: [SELF] })
  t.strictSame(results, [ErrorCode.NONE])
})

const assignment = (epoch: number) => ({
  leaderEpoch: epoch,
  partitionEpoch: epoch,
  replicas: [SELF, OTHER],
  isr: [SELF],
})
const caughtUp = (brokerEpoch: bigint) => ({ brokerId: OTHER, brokerEpoch, fetchOffset: 5, logStartOffset: 0 })

await t.test("Vanlightly's TLA+ model: a replica removed and added in one delta starts without progress", async (t) => {
  const isr = new Isr(SELF, assignment(0), 5, 0)
  isr.onFetch(caughtUp(7n), 5, 5, 0, () => 7n)
  isr.update(assignment(1), 5, 0)
  t.strictSame([isr.proposal, isr.followers[0]?.endOffset], [null, -1])
})

await t.test('KAFKA-15221: a proposal names the broker epoch of the fetch that caught up', async (t) => {
  const isr = new Isr(SELF, assignment(0), 5, 0)
  isr.onFetch(caughtUp(7n), 5, 5, 0, () => 7n)
  isr.onFetch({ ...caughtUp(8n), fetchOffset: 0 }, 5, 5, 0, () => 8n)
  t.strictSame(isr.proposal?.members.at(-1), { brokerId: OTHER, brokerEpoch: 7n })
  t.notOk(isr.accepts(OTHER, 7n), 'a late fetch of the replaced process is refused')
})

const idempotentBatch = () => batchOf(['old'], { producerId: 7n, producerEpoch: 0, baseSequence: 0 })

/** Node 3 has taken over in epoch 1, with one record that its follower, the paused node 4, has yet to fetch. */
async function afterFailover(properties: Record<string, string> = {}) {
  const cluster = new FaultyCluster({ 'min.insync.replicas': '2', ...properties })
  const { simulation } = cluster
  await cluster.startAll([1, 2, 3, 4])
  const first = await cluster.connect(2)
  const topics = [creatableTopic('t', 1, () => [2, 3, 4])]
  await first.request('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  await simulation.run(100)
  cluster.node(4).pause()
  await first.produce('t', idempotentBatch(), { acks: 1 })
  await simulation.run(100)
  cluster.takeDown(2, 'kill')
  await simulation.run(500)
  return { cluster, simulation, client: await cluster.connect(3) }
}

async function latestOffset(client: Client) {
  const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1n }]
  const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: 't', partitions }] }
  const { errorCode, offset } = (await client.request('ListOffsets', 7, request)).topics[0]!.partitions[0]!
  return [errorCode, offset]
}

await t.test("KIP-207: no latest offset is given until the high watermark reaches the epoch's start", async (t) => {
  const { cluster, simulation, client } = await afterFailover()
  t.strictSame(await latestOffset(client), [ErrorCode.OFFSET_NOT_AVAILABLE, -1n])
  cluster.node(4).resume()
  await simulation.run(500)
  t.strictSame(await latestOffset(client), [ErrorCode.NONE, 1n])
})

await t.test('KAFKA-13141, KAFKA-8400: a fetch that diverges or fails acknowledges nothing', async (t) => {
  const { simulation, client } = await afterFailover()
  await client.produce('t', batchOf(['new']), { acks: 1 })
  await simulation.run(100)
  // The test fetches in the name of broker 4, whose log lacks the record.
  simulation.verifies = false
  const highWatermarkAfter = async (fetchOffset: bigint, lastFetchedEpoch: number, currentLeaderEpoch = 1) => {
    const partitions = [{ partition: 0, fetchOffset, lastFetchedEpoch, currentLeaderEpoch, partitionMaxBytes: 1000 }]
    const limits = { maxWaitMs: 0, minBytes: 0, isolationLevel: 0, forgottenTopicsData: [], rackId: '' }
    await client.request('Fetch', 12, { ...limits, replicaId: 4, topics: [{ topic: 't', partitions }] })
    return (await client.fetch('t', 0, { maxWaitMs: 0 })).read.length
  }
  t.equal(await highWatermarkAfter(2n, 0), 0, 'diverging')
  t.equal(await highWatermarkAfter(3n, -1), 0, 'out of range')
  t.equal(await highWatermarkAfter(2n, 1, 0), 0, 'fenced')
  t.equal(await highWatermarkAfter(2n, 1), 2, 'valid')
})

await t.test('redpanda#3039: a new leader recognizes a duplicate, and responds once it is committed', async (t) => {
  const { cluster, simulation, client } = await afterFailover()
  t.equal((await produceWithin(client, idempotentBatch(), 100)).errorCode, ErrorCode.REQUEST_TIMED_OUT)
  cluster.node(4).resume()
  t.match(await client.produce('t', idempotentBatch()), { errorCode: ErrorCode.NONE, baseOffset: 0n })
  await simulation.run(100)
  t.strictSame(await latestOffset(client), [ErrorCode.NONE, 1n])
})

await t.test('Jepsen, Redpanda: a record that was appended gets no error that says it was not', async (t) => {
  const { cluster, simulation, client } = await afterFailover({ 'replica.lag.time.max.ms': '2000' })
  t.equal((await produceWithin(client, batchOf(['appended']), 5000)).errorCode, ErrorCode.REQUEST_TIMED_OUT)
  t.equal((await client.produce('t', batchOf(['refused']))).errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
  cluster.node(4).resume()
  await simulation.run(2000)
  const values = (await client.fetch('t', 0)).read.map(({ value }) => Buffer.from(value ?? []).toString())
  t.strictSame(values, ['old', 'appended'])
})

async function produceWithin(client: Client, records: Uint8Array, timeoutMs: number) {
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
  return (await client.request('Produce', 9, { acks: -1, timeoutMs, topicData })).responses[0]!.partitionResponses[0]!
}
