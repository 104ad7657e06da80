// Two brokers cannot reach each other, and a third reaches both. Node 1 is the controller.

import t from 'tap'
import { SeededRandom } from '../../../../host/simulated/random.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { seed } from '../../../host/implementations.ts'
import { ChainWorkload } from '../../../sim/chain-workload.ts'
import { createTopics } from '../../../sim/cluster/workload.ts'
import { FaultyCluster } from '../../../sim/faulty-cluster.ts'
import { ShareWorkload, WORKLOAD_PROPERTIES } from '../../delivery/share/share-workload.ts'

const UNHEALTHY = /^node(\d) .*this broker is unhealthy.*: (.*?) detail/
const BROKEN_LINK = 'it cannot reach a broker that other brokers can'
const BROKEN_LINKS = 'it cannot reach several nodes that other brokers can'
const PROPERTIES = {
  ...WORKLOAD_PROPERTIES,
  'min.insync.replicas': '2',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}

async function start(ids = [1, 2, 3], properties = {}) {
  const cluster = new FaultyCluster({ ...PROPERTIES, ...properties }, seed)
  await cluster.startAll(ids)
  return cluster
}

function cut({ simulation: { network } }, ...pairs) {
  const links = pairs.flatMap((pair) => [pair, pair.toReversed()]).map((ids) => ids.map((id) => `node${id}`))
  for (const link of links) network.cut(...link)
  return () => links.map((link) => network.heal(...link))
}

const block = ({ simulation }, from, to) => simulation.network.block(`node${from}`, { host: `node${to}`, port: 9092 })

/** Each time that a broker has become unhealthy, as its id and its fault. */
const faultsOf = (cluster) => cluster.log().flatMap((line) => UNHEALTHY.exec(line)?.slice(1).join(': ') ?? [])

function unhealthyIds(cluster) {
  const changes = cluster.log().map((line) => /^node(\d) .*this broker is (un)?healthy/.exec(line) ?? [])
  const isUnhealthy = new Map(changes.map(([, id, un]) => [Number(id), un !== undefined]))
  return [...isUnhealthy.keys()].filter((id) => isUnhealthy.get(id)).sort()
}

/** The coordinators are on one broker, and the partitions of the workload on the other. */
async function placeApart(cluster, coordinatorId, leaderId, stateTopic) {
  const placement = () => [coordinatorId, leaderId, 1]
  await createTopics({ cluster, placement }, { __consumer_offsets: 1, [stateTopic]: 1 })
  return () => [leaderId, coordinatorId, 1]
}

const coordinatorOf = async (cluster) =>
  (await cluster.partitions()).find(({ topic }) => topic === '__transaction_state')

const pace = ({ clientHost }) => ({ later: (run) => clientHost.timers.after(100, run) })

async function startChains(cluster, placement) {
  const random = new SeededRandom(seed)
  const chains = new ChainWorkload(() => cluster.clientHost, cluster.bootstrap, random, true, false, pace(cluster))
  await cluster.runUntilSettled(chains.start(placement))
  await cluster.runUntil(() => chains.transactions > 0)
  return chains
}

const FAULTS = {
  'a cut link': [(cluster) => cut(cluster, [2, 3]), 3],
  'a firewall that stops the broker with the lower id': [(cluster) => block(cluster, 2, 3), 2],
}

for (const [name, [inject, yieldingId]] of Object.entries(FAULTS)) {
  for (const [coordinatorId, leaderId] of [
    [2, 3],
    [3, 2],
  ]) {
    await t.test(`transactions go on despite ${name}, with the coordinator on ${coordinatorId}`, async (t) => {
      const cluster = await start()
      const placement = await placeApart(cluster, coordinatorId, leaderId, '__transaction_state')
      const chains = await startChains(cluster, placement)
      const end = inject(cluster)
      await cluster.simulation.run(3000)
      const { transactions } = chains
      await cluster.runUntil(() => chains.transactions > transactions + 1, 20_000)
      await cluster.simulation.run(20_000)
      t.same(faultsOf(cluster), [`${yieldingId}: ${BROKEN_LINK}`])

      end()
      await cluster.runUntil(() => cluster.countLogged('this broker is healthy again') === 1)
      chains.finish()
      await cluster.runUntil(() => chains.isDone)
      t.ok(chains.verify().transactions > transactions)
    })
  }
}

await t.test('a share group accepts all records while its state is on the other side of a cut link', async (t) => {
  const cluster = await start()
  const placement = await placeApart(cluster, 3, 2, '__share_group_state')
  const size = { partitionCount: 1, workerCount: 2, pace: pace(cluster) }
  const group = new ShareWorkload(cluster.clientHost, cluster.bootstrap, new SeededRandom(seed), size)
  await cluster.runUntilSettled(group.start(placement))
  await cluster.runUntilSettled(group.produce(150))
  await cluster.runUntil(() => group.deliveries > 0)
  cut(cluster, [2, 3])
  await cluster.runUntilSettled(group.drain(50_000))
  t.same(group.faults, [])
  t.same(faultsOf(cluster), [`3: ${BROKEN_LINK}`])
})

for (const [name, [inject, yieldingId]] of Object.entries(FAULTS)) {
  const otherId = 5 - yieldingId
  for (const replicas of [[yieldingId], [yieldingId, 1]]) {
    await t.test(`transactions on a partition with the replicas ${replicas} go on despite ${name}`, async (t) => {
      const cluster = await start([1, 2, 3], { 'leader.imbalance.check.interval.seconds': '5' })
      await placeApart(cluster, otherId, yieldingId, '__transaction_state')
      const chains = await startChains(cluster, () => replicas)
      const end = inject(cluster)
      await cluster.simulation.run(3000)
      const { transactions } = chains
      await cluster.runUntil(() => chains.transactions > transactions + 1, 30_000)
      await cluster.simulation.run(10_000)
      const { leaderId, leaderEpoch } = await coordinatorOf(cluster)
      await cluster.simulation.run(30_000)
      t.match(await coordinatorOf(cluster), { leaderId, leaderEpoch }, 'the coordinator stays where it is')

      end()
      await cluster.simulation.run(30_000)
      t.equal((await coordinatorOf(cluster)).leaderId, otherId, 'it returns with the link')
      chains.finish()
      await cluster.runUntil(() => chains.isDone)
      t.ok(chains.verify().transactions > transactions)
    })
  }
}

await t.test('a share group accepts all records of an unreplicated partition at the end of a cut link', async (t) => {
  const cluster = await start()
  await placeApart(cluster, 2, 3, '__share_group_state')
  const size = { partitionCount: 1, workerCount: 2, pace: pace(cluster) }
  const group = new ShareWorkload(cluster.clientHost, cluster.bootstrap, new SeededRandom(seed), size)
  await cluster.runUntilSettled(group.start(() => [3]))
  await cluster.runUntilSettled(group.produce(150))
  await cluster.runUntil(() => group.deliveries > 0)
  cut(cluster, [2, 3])
  await cluster.runUntilSettled(group.drain(50_000))
  t.same(group.faults, [])
})

await t.test('a coordinator moves on from a third node that cannot reach the partition either', async (t) => {
  const cluster = await start([1, 2, 3, 4])
  await createTopics({ cluster, placement: () => [2, 4, 1] }, { __consumer_offsets: 1, __transaction_state: 1 })
  const chains = await startChains(cluster, () => [3])
  cut(cluster, [2, 3])
  block(cluster, 4, 3)
  await cluster.simulation.run(3000)
  const { transactions } = chains
  await cluster.runUntil(() => chains.transactions > transactions + 1)
  t.equal((await coordinatorOf(cluster)).leaderId, 1)
})

await t.test('a broker that has lost several others gives way, and they do not', async (t) => {
  const cluster = await start([1, 2, 3, 4])
  await placeApart(cluster, 2, 3, '__transaction_state')
  const chains = await startChains(cluster, (_topic, index) => (index % 2 === 0 ? [3, 4, 1] : [4, 3, 1]))
  cut(cluster, [2, 3], [2, 4])
  await cluster.simulation.run(3000)
  const { transactions } = chains
  await cluster.simulation.run(40_000)
  t.ok(chains.transactions > transactions + 1)
  t.same(faultsOf(cluster), [`2: ${BROKEN_LINKS}`])
})

async function produce(cluster) {
  const { leaderId } = (await cluster.partitions()).find(({ topic }) => topic === 't')
  const records = buildBatch({ records: [{ key: null, value: Buffer.from('x'), timestamp: 1 }] })
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
  const request = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData }
  const { responses } = await (await cluster.connect(leaderId)).request('Produce', 9, request)
  return responses[0].partitionResponses[0].errorCode
}

/** The restart shifts the broker's periodic requests, so that the others notice the cut before it does. */
async function cutAfterRestart(cluster) {
  await cluster.simulation.run(3500)
  cluster.takeDown(4, 'stop')
  await cluster.runUntil(() => cluster.stateOf(4) === 'down')
  await cluster.startAll([4])
  await cluster.simulation.run(22_000)
  cut(cluster, [2, 4], [3, 4])
}

const blockFromBoth = (cluster) => [2, 3].map((from) => block(cluster, from, 4))

for (const [name, replicas, inject] of [
  ['two replicas cannot connect to the third', [2, 3, 4], blockFromBoth],
  ['two replicas cannot connect to the preferred successor', [2, 4, 3], blockFromBoth],
  ['the leader cannot connect to its only follower', [2, 3], (cluster) => block(cluster, 2, 3)],
  ['two replicas notice before the third that it is cut off', [2, 3, 4], cutAfterRestart],
  ['two replicas notice before the preferred successor that it is cut off', [2, 4, 3], cutAfterRestart],
  [
    'two pairs of nodes are cut off from each other',
    [2, 3, 4],
    (cluster) => cut(cluster, [2, 3], [2, 4], [5, 3], [5, 4]),
  ],
  [
    'the leader and one follower are one of those pairs',
    [3, 2, 4],
    (cluster) => cut(cluster, [2, 3], [2, 4], [5, 3], [5, 4]),
  ],
]) {
  await t.test(`acks=all succeeds when ${name}`, async (t) => {
    const cluster = await start([1, 2, 3, 4, 5])
    await createTopics({ cluster, placement: () => replicas }, { t: 1 })
    await cluster.simulation.run(1000)
    await inject(cluster)
    const errorCodes = []
    for (let round = 0; round < 5; round++) {
      await cluster.simulation.run(20_000)
      errorCodes.push(await produce(cluster))
    }
    t.same(errorCodes.slice(2), [0, 0, 0])
  })
}

await t.test('a broker that notices late that it has lost several nodes gives way in their place', async (t) => {
  const cluster = await start([1, 2, 3, 4])
  await cutAfterRestart(cluster)
  await cluster.simulation.run(90_000)
  t.equal(faultsOf(cluster).at(-1), `4: ${BROKEN_LINKS}`)
  t.same(unhealthyIds(cluster), [4])
})

await t.test('in an idle cluster one side of a cut gives way, and keeps to that', async (t) => {
  const cluster = await start([1, 2, 3, 4, 5])
  cut(cluster, [2, 3], [2, 4], [5, 3], [5, 4])
  await cluster.simulation.run(60_000)
  const faults = faultsOf(cluster)
  t.ok(faults.length >= 2)
  await cluster.simulation.run(120_000)
  t.same(faultsOf(cluster), faults)
  t.match(unhealthyIds(cluster).join(), /^(2,5|3,4)$/)
})

await t.test('nobody gives way to a broker that nobody reaches', async (t) => {
  const cluster = await start([1, 2, 3, 4])
  for (const from of [1, 3, 4]) block(cluster, from, 2)
  await cluster.simulation.run(120_000)
  t.same(faultsOf(cluster), ['2: its followers do not get its records'])
})

await t.test('a broker that can call no other node gives way if they still fetch from it', async (t) => {
  const cluster = await start()
  const chains = await startChains(cluster, await placeApart(cluster, 2, 3, '__transaction_state'))
  for (const id of [1, 3]) block(cluster, 2, id)
  await cluster.simulation.run(3000)
  const { transactions } = chains
  await cluster.runUntil(() => chains.transactions > transactions + 1, 20_000)
  t.same(unhealthyIds(cluster), [2])
})
