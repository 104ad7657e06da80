// Each single fault is one entry of the list of problems, with one controller and with voters.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { listProblems } from '../../../client/admin/problems.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { StoreUnavailable } from '../../../host/object-store.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { batchOf } from '../../harness/broker.ts'
import { createReplicated } from '../../harness/nodes.ts'
import { problemsAt } from '../../harness/problems.ts'
import { seed } from '../../host/implementations.ts'
import { Liveness } from '../../sim/cluster/liveness.ts'
import { checkCause, SINGLE_FAULTS } from '../../sim/cluster/single-faults.ts'
import { FaultyCluster } from '../../sim/faulty-cluster.ts'
import { rotatingPlacement } from '../../sim/placement.ts'
import { EtcdCluster } from '../controller/backends/etcd/etcd-cluster.ts'
import { EAGER, TieredCluster } from '../tiering/harness.ts'

await loadOperatorCalls()

const random = new SeededRandom(seed)

for (const [backend, voterCount] of Object.entries({ 'one controller': 0, voters: 3 })) {
  const create = () => new FaultyCluster({ 'min.insync.replicas': '2' }, seed, { voterCount })
  for (const name of Object.keys(SINGLE_FAULTS)) {
    await t.test(`with ${backend}, the list names ${name} alone`, async (t) => {
      const cluster = create()
      await cluster.startAll([1, 2, 3])
      await Liveness.start({ cluster, placement: rotatingPlacement(cluster.nodeIds, 0, 3) })
      await cluster.simulation.run(15_000)
      await t.resolves(checkCause(cluster, name, random))
    })
  }
}

await t.test('the other nodes name a node that leads nothing and whose port is closed', async (t) => {
  const cluster = new FaultyCluster({ 'min.insync.replicas': '2' }, seed)
  const { simulation } = cluster
  await cluster.startAll([1, 2, 3])
  const liveness = await Liveness.start({ cluster, placement: () => [2, 1, 3] })
  await simulation.run(15_000)
  const { fits } = SINGLE_FAULTS['closedPort']!(cluster, 3, 1)
  await liveness.check()
  t.equal(liveness.writeCount, 3)
  for (const id of [1, 2]) t.strictSame((await simulation.complete(problemsAt(cluster, id))).map(fits), [true])
})

await t.test('a client gets the list of the majority, even if an isolated node responds first', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const { simulation } = cluster
  for (const other of ['node2', 'node3', 'etcd1']) simulation.network.partition('node1', other)
  await simulation.run(30_000)
  const causeAt = async (ids) => {
    const client = new WireClient(cluster.clientHost, { bootstrap: [{ host: 'node1', port: 9092 }] })
    return (await simulation.complete(listProblems(client, ids).finally(() => client.close()))).kinds[0].name
  }
  t.strictSame([await causeAt([1]), await causeAt([1, 2, 3])], ['node_isolated', 'broker_down'])
})

await t.test('writes that are refused for too few replicas stand under the dead machines', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const { simulation, controllerId, standbys } = cluster
  for (const id of standbys) cluster.node(id).crash()
  await simulation.run(20_000)
  const producer = await cluster.connect(controllerId)
  for (let second = 0; second < 90; second++)
    await producer.produce('t', batchOf(['x'])).then(() => simulation.run(1000))
  const problems = await simulation.complete(problemsAt(cluster, controllerId))
  t.strictSame(problems.map(({ name, cause }) => `${name} ${cause}`.trim()).sort(), [
    'below_min_isr broker_down',
    'broker_down',
    'broker_down',
    'requests_refused broker_down',
    'under_replicated broker_down',
  ])
})

await t.test('a follower that is behind stands under its leader, whose port is closed', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  const { simulation, controllerId, standbys } = cluster
  const [leaderId, followerId] = standbys
  const producer = await cluster.connect(leaderId)
  await createReplicated(producer, 'pair', standbys, { 'min.insync.replicas': '1' })
  await createReplicated(producer, 'all', [...standbys, controllerId], {})
  await simulation.run(1000)
  const address = { host: `node${leaderId}`, port: 9092 }
  for (const id of [followerId, controllerId]) simulation.network.block(`node${id}`, address)
  for (const topic of ['pair', 'all']) await producer.produce(topic, batchOf(['x']))
  await simulation.run(60_000)
  const problems = await simulation.complete(problemsAt(cluster, controllerId))
  const pair = problems.find(({ name, subjectId }) => name === 'under_replicated' && subjectId === 'pair')
  t.has(pair, { detail: `waiting for broker ${followerId}`, cause: 'broker_unhealthy' })
  t.strictSame(
    problems.flatMap(({ cause, subjectId }) => (cause === '' ? subjectId : [])),
    [`${leaderId}`],
  )
})

await t.test('a node that alone cannot reach the bucket is named, and otherwise the bucket is', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [2], { 'milena.backup.enable': 'true' })
  const { nodes } = cluster
  const listAfter = async (seconds: number) => {
    for (let round = 0; round < seconds / 5; round++) await cluster.produce(1).then(() => cluster.run(5000))
    const problems = await nodes.simulation.complete(nodes.services(1).problems.ofCluster())
    const causes = problems.filter(({ cause }) => cause === '')
    t.ok(problems.find(({ name }) => name === 'uploads_failing').observers.includes(2))
    return causes.map(({ name, subject, part, observers }) => [name, subject.id, part, observers])
  }
  const refuse = () => Promise.reject(new StoreUnavailable('connection refused'))
  Object.assign(nodes.node(2).host.bucket, { put: refuse, get: refuse, list: refuse, delete: refuse })
  t.strictSame(await listAfter(200), [['out_of_reach', '2', 'the bucket', []]])
  cluster.bucket.faults.refused = 1
  t.strictSame(await listAfter(120), [['bucket_unreachable', '', '', [1, 2]]])
})
