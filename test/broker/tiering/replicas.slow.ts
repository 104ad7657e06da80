// Tiered partitions whose replicas are new, or on brokers that cannot read the bucket.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { createReplicated, KEY_PATH, masterKey } from '../../harness/nodes.ts'
import * as transactions from '../../harness/transactional-client.ts'
import { EAGER, TieredCluster } from './harness.ts'

t.test('a replica that has copied only the local records knows the producers of the others', async (t) => {
  const cluster = await TieredCluster.start()
  const { nodes } = cluster
  const topic = transactions.TOPIC
  const logAt = (id: number) => nodes.services(id).replicas.partition(topic, 0)!
  const world = { simulation: nodes.simulation }
  const admin = await cluster.client(1)
  await transactions.coordinatorOf(world, admin, 1, 'a')
  const [aborting, open] = [await transactions.init(world, admin, 'a'), await transactions.init(world, admin, 'b')]
  for (const id of [2, 3]) {
    nodes.writeFile(id, KEY_PATH, masterKey(1))
    await cluster.restart(id)
  }
  await nodes.stop(3)
  const configs = { 'remote.storage.enable': 'true', 'segment.ms': '1000', ...EAGER }
  await createReplicated(admin, topic, [2, 3], configs)
  await cluster.run(500)
  const first = await cluster.client(2)
  const idempotent = (baseSequence: number) => batchOf(['once'], { producerId: 7000n, producerEpoch: 0, baseSequence })
  await first.produce(topic, idempotent(0))
  await transactions.produce(first, 12, aborting, 0, 'aborted')
  await first.produce(topic, batchOf(['rolls'], { timestamp: nodes.node(1).wallClockMs() + 60_000 }))
  await transactions.produce(first, 12, open, 0, 'open')
  await transactions.end(admin, 5, aborting, false)
  await cluster.until(() => logAt(2).log.logStartOffset === 2)
  await cluster.restart(3)
  await cluster.until(() => logAt(2).leader?.isr.members.length === 2)
  await nodes.stop(2)
  await cluster.until(() => logAt(3).isLeader)
  const second = await cluster.client(3)
  t.match(logAt(3).log, { logStartOffset: 2, lastStableOffset: 3, logEndOffset: 5 })
  t.match(await second.produce(topic, idempotent(0)), { errorCode: ErrorCode.NONE, baseOffset: 0n })
  t.equal((await second.produce(topic, idempotent(2))).errorCode, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  await transactions.end(admin, 5, open, false)
  await cluster.until(() => logAt(3).log.remote?.endOffset === 6)
  for (const [offset, { producerId }] of [
    [1, aborting],
    [3, open],
  ] as const) {
    const { abortedTransactions } = await second.fetch(topic, offset, { isolationLevel: 1 })
    t.ok(abortedTransactions?.some((one) => one.producerId === producerId && one.firstOffset === BigInt(offset)))
  }
})

for (const isDiverged of [false, true]) {
  const name = isDiverged ? 'sets its records aside if the bucket has others' : 'drops the records that the bucket has'
  t.test(`a follower that is behind the leader's local start ${name}`, async (t) => {
    const cluster = await TieredCluster.start()
    const { nodes } = cluster
    const replicaAt = (id: number) => nodes.services(id).replicas.partition('other', 0)!
    const produce = async (id: number, value: string, laterMs = 0) => {
      const timestamp = nodes.node(1).wallClockMs() + laterMs
      await (await cluster.client(id)).produce('other', batchOf([value], { timestamp }))
    }
    for (const id of [2, 3]) {
      nodes.writeFile(id, KEY_PATH, masterKey(1))
      await cluster.restart(id)
    }
    const configs = { 'remote.storage.enable': 'true', 'unclean.leader.election.enable': 'true' }
    const settings = { ...configs, ...EAGER, 'segment.ms': '30000', 'milena.remote.max.delay.ms': '30000' }
    await createReplicated(await cluster.client(1), 'other', [3, 2], settings)
    await cluster.run(500)
    if (isDiverged) await nodes.stop(2)
    await produce(3, 'first')
    await nodes.stop(3)
    if (isDiverged) await cluster.restart(2)
    await cluster.until(() => replicaAt(2).isLeader)
    for (const value of ['second', 'third']) await produce(2, value)
    await produce(2, 'rolls', 60_000)
    await cluster.until(() => replicaAt(2).log.logStartOffset > 1)
    cluster.bucket.faults.refused = 1
    await cluster.restart(3)
    await cluster.run(20_000)
    t.equal(replicaAt(3).log.logEndOffset, 1, 'it waits while the bucket is down')
    cluster.bucket.faults.refused = 0
    await cluster.until(() => replicaAt(2).leader?.isr.members.length === 2)
    const kept = nodes.services(3).replicas.directories[0]!.setAside.list()
    t.match(
      kept.filter(({ topic }) => topic === 'other'),
      isDiverged ? [{ fromOffset: 0, endOffset: 1 }] : [],
    )
  })
}

t.test('the controller refuses a broker without tiered storage while a topic is tiered', async (t) => {
  const cluster = await TieredCluster.start()
  const { nodes } = cluster
  const { metadata, clusterId } = nodes.services(1)
  const own = metadata.image.brokers.get(1)!
  const request = {
    ...{ brokerId: 2, clusterId, incarnationId: own.incarnationId, rack: null, previousBrokerEpoch: -1n },
    listeners: own.endPoints.map((one) => ({ ...one, host: 'node2' })),
    features: own.features.filter(({ name }) => name !== 'milena.tiering'),
    logDirs: [cluster.topicId],
  }
  const controller = await nodes.connect(1, 'test', 9093)
  const register = async () => (await controller.request('BrokerRegistration', 4, request)).errorCode
  t.equal(await register(), ErrorCode.UNSUPPORTED_VERSION)
  await cluster.configure({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
  t.equal(await register(), ErrorCode.NONE)
  t.match(await cluster.configure({ 'remote.storage.enable': 'true' }), /It is off on broker 2/)
})

t.test('no record leaves the disk while another controller has admitted such a broker', async (t) => {
  const cluster = await TieredCluster.start()
  const { features } = cluster.nodes.services(1).metadata.image.brokers.get(1)!
  const [removed] = features.splice(
    features.findIndex(({ name }) => name === 'milena.tiering'),
    1,
  )
  await cluster.produce(2)
  await cluster.run(5000)
  t.strictSame(cluster.keys, [])
  t.match(cluster.nodes.log(1), /broker 1 cannot read the bucket/)
  features.push(removed)
  await t.resolves(cluster.evicted())
})
