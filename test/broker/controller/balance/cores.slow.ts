// The brokers of further cores run on simulated machines of their own here. Only their ids say which node they are of.

import t from 'tap'
import { checkProperties } from '../../../../broker/config/properties.ts'
import { placeReplicas } from '../../../../broker/controller/partitions/placement.ts'
import { PRODUCTION_METADATA_VERSION } from '../../../../broker/metadata/features.ts'
import { DIRECTORY } from '../../../../broker/metadata/image.ts'
import { newRecord } from '../../../../broker/metadata/records.ts'
import { planDrain, planRebalance, planReplicationFactor } from '../../../../client/admin/plans.ts'
import { partitionsNeeding } from '../../../../client/admin/stopping.ts'
import { createTopic } from '../../../../client/admin/topics.ts'
import { WireClient } from '../../../../client/connection/wire-client.ts'
import { produceRecords } from '../../../../client/records/producer.ts'
import { readRecords } from '../../../../client/records/reader.ts'
import { brokerIdOf, coreOf, nodeOf } from '../../../../protocol/broker-ids.ts'
import { CATALOG_TOPIC } from '../../../../protocol/internal-topics.ts'
import { createReplicated, Nodes } from '../../../harness/nodes.ts'
import { ControllerModel } from '../model.ts'
import { Balanced, RECORD_COUNT } from './balanced.ts'

const [A2, B2, C2] = [1, 2, 3].map((node) => brokerIdOf(node, 1)) as [number, number, number]
const nodesOf = (ids: readonly number[]) => ids.map(nodeOf).sort().join()

t.test("a broker's id names its node and its core, and other ids are nodes of their own", async (t) => {
  t.strictSame([brokerIdOf(7, 0), brokerIdOf(7, 2), brokerIdOf(0, 1)], [7, 2_140_000_702, 2_140_000_001])
  t.strictSame([nodeOf(2_140_000_702), coreOf(2_140_000_702), nodeOf(brokerIdOf(69_999, 63))], [7, 2, 69_999])
  for (const id of [0, 702, 2_139_999_999, 2_140_000_700, 2 ** 31 - 1]) t.strictSame([nodeOf(id), coreOf(id)], [id, 0])
})

t.test('ids that come from IP addresses are nodes of their own, and no id is refused', async (t) => {
  const ids = [1_000_000_011, 1_000_000_012, 1_010_100_200, 1_721_610_100, 1_921_681_100, 167_772_171, 2_130_706_433]
  t.strictSame(ids.map(nodeOf), ids)
  for (const id of ids) t.strictSame(checkProperties({ 'node.id': String(id) }), { errors: [], warnings: [] })
  const { errors, warnings } = checkProperties({ 'node.id': String(A2) })
  t.strictSame(errors, [])
  t.match(warnings[0], /further cores of other nodes/)
})

t.test('new partitions get one replica on each node, and every core the same share', async (t) => {
  const model = new ControllerModel()
  const cores = [1, 2, 3, 4].map((node) => brokerIdOf(node, 1))
  for (const id of cores) model.restart(id)
  const placed = placeReplicas(model.image, 56, 3, 0) as number[][]
  t.ok(placed.every((replicas) => new Set(replicas.map(nodeOf)).size === 3))
  for (const id of [1, 2, 3, 4, ...cores]) {
    const held = placed.filter((replicas) => replicas.includes(id))
    t.strictSame([held.length, held.filter(([leader]) => leader === id).length], [21, 7])
  }
  t.match(placeReplicas(model.image, 1, 5, 0), { errorMessage: /8 brokers are the cores of only 4 node/ })
  t.strictSame(placeReplicas(model.image, 1, 1, 5, CATALOG_TOPIC), [[2]])
})

t.test("a user's plans keep replicas on different nodes, and a node is drained with all its cores", async (t) => {
  const brokers = [1, A2, 2, B2, 3, C2].map((id) => ({ id, rack: null, isTarget: true }))
  const on = (...all: number[][]) => ({
    brokers,
    partitions: all.map((replicas, partition) => ({ topic: 't', partition, replicas })),
  })
  const rebalanced = planRebalance(on(...Array.from({ length: 6 }, () => [1, 2, 3])))
  t.strictSame([...new Set(rebalanced.map(({ to }) => nodesOf(to)))], ['1,2,3'])
  t.strictSame(
    planDrain(on([1, 2], [A2, B2]), 1).map(({ to }) => nodesOf(to)),
    ['2,3', '2,3'],
  )
  t.strictSame(planDrain(on([A2, 2, 3]), A2)[0]?.to, [1, 2, 3])
  t.throws(() => planDrain(on([1, 2, 3]), 1), /no broker can replace 1/)
  t.throws(() => planReplicationFactor(on([1]), 4), /available: 3/)
})

t.test('a new core takes half of its own node, and gives it back when it leaves', async (t) => {
  const cluster = await Balanced.with(2, {})
  await cluster.create('t', [
    [1, 2],
    [2, 1],
    [1, 2],
    [2, 1],
  ])
  await cluster.fill('t')
  cluster.own.set(B2, { 'milena.core.role': 'staying' })
  await cluster.startAll([B2])
  await cluster.reaches(() => cluster.load('t'), { replicas: [4, 2, 2], leaders: [2, 1, 1] })
  await t.rejects(cluster.create('twice', [[2, B2]]), /two cores of node 2/)
  await t.rejects(cluster.reassign('t', [[2, B2]]), /two cores of node 2/)
  const three = createTopic(cluster.client, { name: 'three', replicationFactor: 3 })
  await t.rejects(cluster.runUntilSettled(three), /only 2 node/)

  cluster.takeDown(B2, 'kill')
  cluster.own.set(B2, { 'milena.core.role': 'leaving' })
  await cluster.startAll([B2])
  await cluster.reaches(async () => (await cluster.load('t')).replicas, [4, 4, 0])
  t.equal((await cluster.read('t')).length, RECORD_COUNT)
})

t.test('two cores of a node count as one in-sync replica, for writes and for can-stop', async (t) => {
  const cluster = await Balanced.with(3, {})
  cluster.own.set(A2, { 'milena.core.role': 'staying' })
  await cluster.startAll([A2])
  await cluster.create('t', [[1, 2]], { 'min.insync.replicas': '2' })
  await cluster.create('u', [[A2, 2, 3]], { 'min.insync.replicas': '2' })
  const isrOf = async (topic: string) => (await cluster.describe(topic))[0]?.isr.toSorted((a, b) => a - b)
  cluster.takeDown(2, 'kill')
  await cluster.reaches(() => isrOf('u'), [3, A2])
  const needing = await cluster.runUntilSettled(partitionsNeeding(cluster.client, 1))
  t.strictSame(
    needing.map(({ topic }) => topic),
    ['u'],
  )

  await cluster.reassign('t', [[A2, 2]])
  await cluster.reaches(() => isrOf('t'), [1, A2])
  const written = produceRecords(cluster.client, 't', [{ partition: 0, value: new Uint8Array(1) }])
  await t.rejects(cluster.runUntilSettled(written), /NOT_ENOUGH_REPLICAS|in-sync/)
})

t.test('two replicas that an old controller has put on one node are separated, and keep their records', async (t) => {
  const nodes = await Nodes.start(2, { 'milena.auto.balance.delay.ms': '2000' })
  const { simulation } = nodes
  await nodes.start(A2, { 'milena.core.role': 'staying' })
  const topicId = await createReplicated(await nodes.connect(1), 't', [1])
  const client = new WireClient(simulation.node('client').host, { bootstrap: [{ host: 'node1', port: 9092 }] })
  await simulation.complete(produceRecords(client, 't', [{ partition: 0, value: new Uint8Array(1) }]))
  const controller = nodes.services(1).activeController()!
  const partition = () => controller.image.topics.partition('t', 0)!
  const directories = [...partition().directories, DIRECTORY.unassigned]
  const change = { topicId, partitionId: 0, replicas: [1, A2], directories }
  const record = newRecord('PartitionChangeRecord', PRODUCTION_METADATA_VERSION, change)
  await simulation.complete(controller.appendRestored([record]))
  t.strictSame(partition().replicas, [1, A2])
  await simulation.run(20_000)
  t.strictSame(partition().replicas, [1, 2])
  t.strictSame(partition().isr.toSorted(), [1, 2])
  t.equal((await simulation.complete(Array.fromAsync(readRecords(client, 't')))).length, 1)
})
