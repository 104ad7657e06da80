// Healthy nodes that are slow, or cut off from etcd alone, are not fenced.

import t from 'tap'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { SimulatedCluster } from '../../../../harness/cluster.ts'
import { starve } from '../../../../sim/cluster/starvation.ts'
import { EtcdCluster, NODES } from './etcd-cluster.ts'

const countIn = (cluster: SimulatedCluster, pattern: RegExp) =>
  NODES.flatMap((id) => cluster.logLines(id)).filter((line) => pattern.test(line)).length
const fencings = (cluster: SimulatedCluster) => countIn(cluster, /is fenced/)
const elections = (cluster: SimulatedCluster) => countIn(cluster, /this node is the controller/)

async function whileStarved(cluster: SimulatedCluster, names: readonly string[], durationMs: number): Promise<void> {
  const { simulation } = cluster
  const ends = names.map((name) => starve(simulation, simulation.node(name), simulation.random.fork()))
  await simulation.run(durationMs)
  for (const end of ends) end()
}

const machinesOf = (ids: readonly number[]) => ids.map((id) => `node${id}`)

t.test('a cluster that is suddenly starved fences nobody, and fails over as fast as ever a minute later', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  await whileStarved(cluster, machinesOf(NODES), 60_000)
  t.strictSame([fencings(cluster), elections(cluster)], [0, 1])
  await cluster.simulation.run(65_000)
  const frozen = cluster.controllerId!
  cluster.node(frozen).pause()
  const next = await cluster.successorOf(frozen, 3000)
  await cluster.simulation.run(100)
  t.notOk((await cluster.describe(next)).brokers.includes(frozen))
})

for (const who of ['controller', 'broker', 'etcd'] as const) {
  t.test(`nothing changes while only the ${who} is starved`, async (t) => {
    const cluster = await EtcdCluster.withTopic()
    const machine = { controller: `node${cluster.controllerId}`, broker: `node${cluster.standbys[0]}`, etcd: 'etcd1' }
    await whileStarved(cluster, [machine[who]], 40_000)
    t.strictSame([fencings(cluster), elections(cluster)], [0, 1])
  })
}

t.test('a controller waits longer for an etcd that stalls as the starvation begins', async (t) => {
  const cluster = await EtcdCluster.withTopic({}, 3)
  cluster.etcd.isHolding = true
  await whileStarved(cluster, machinesOf(NODES), 6000)
  cluster.etcd.isHolding = false
  cluster.etcd.store.renewLeases()
  await cluster.simulation.run(10_000)
  t.strictSame([fencings(cluster), elections(cluster)], [0, 1])
})

t.test('with one controller, starved nodes are not fenced, but a frozen one among them is', async (t) => {
  const cluster = await SimulatedCluster.start(3)
  await cluster.simulation.run(3000)
  await whileStarved(cluster, machinesOf(NODES), 40_000)
  t.equal(fencings(cluster), 0)
  cluster.node(3).pause()
  await cluster.simulation.run(9200)
  t.equal(fencings(cluster), 1)
})

t.test("the controller's key stays while its lease changes length and etcd's responses are lost", async (t) => {
  const cluster = await EtcdCluster.withTopic({}, 3)
  cluster.etcd.unknownOutcomeChance = 0.3
  await whileStarved(cluster, [`node${cluster.controllerId}`], 3000)
  await cluster.simulation.run(65_000)
  t.match(cluster.logLines(cluster.controllerId!).join('\n'), /new length seconds=9.*new length seconds=2/s)
  t.strictSame([fencings(cluster), elections(cluster)], [0, 1])
})

t.test('a controller that is cut off from etcd hands over, and its broker is not fenced', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  for (const cutMs of [2600, 3000, 3500, 12_000]) {
    const previous = cluster.controllerId!
    cluster.simulation.network.partition(`node${previous}`, 'etcd1')
    await cluster.simulation.run(cutMs)
    cluster.simulation.network.heal(`node${previous}`, 'etcd1')
    await cluster.simulation.run(1130)
    t.equal(fencings(cluster), 0, `after ${cutMs} ms`)
  }
  t.ok(elections(cluster) >= 4)
})

t.test('a broker that is cut off from etcd follows the successor of a killed controller', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const [cut, next] = cluster.standbys as [number, number]
  cluster.simulation.network.partition(`node${cut}`, 'etcd1')
  cluster.node(cluster.controllerId!).kill()
  await cluster.simulation.run(10_000)
  t.equal(await cluster.create('later', cut, 2), ErrorCode.NONE)
  t.strictSame([cluster.logged(next, /is fenced/), (await cluster.describe(cut)).brokers], [1, [cut, next]])
})
