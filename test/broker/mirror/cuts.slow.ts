import t from 'tap'
import { alterConfigs, topicResource } from '../../../client/admin/configs.ts'
import { callMirrors } from '../../../client/admin/mirrors.ts'
import { createTopic, describeTopic, listTopics } from '../../../client/admin/topics.ts'
import { FaultyCluster } from '../../sim/faulty-cluster.ts'
import { MIRROR, Mirrored, Side } from './mirrored.ts'
import { ScriptedSource } from './scripted-source.ts'

const OPEN = { producerEpoch: 0, baseSequence: 0, transactional: true }
const valuesOf = async (side) => (await side.records('a')).map(({ value }) => value)

/** Starts another cluster in the same simulation, and returns a client of its first broker. */
async function beside({ simulation }, ids) {
  const cluster = new FaultyCluster({}, 0, { simulation, prefix: 'other' })
  await cluster.startAll(ids)
  return new Side(cluster, cluster.bootstrap.slice(0, 1))
}

/** The source's broker 2 is cut off, and still takes itself for the leader. The mirror asks the broker at `address`. */
async function withReplacedLeader(address) {
  const world = await Mirrored.with()
  const { simulation, target } = world
  const source = await beside(world, [1, 2])
  await source.run(createTopic, { name: 'a', assignments: [[2, 1]], configs: { 'min.insync.replicas': '1' } })
  await simulation.run(500)
  await source.produce('a', ['old leader'])
  await world.mirror({ source: [address] })
  await world.caughtUp()
  simulation.network.partition('other1', 'other2')
  await simulation.run(15_000)
  await source.produce('a', ['new leader'])
  return { world, simulation, target }
}

t.test('the source truncates: the shorter log of a replaced leader is no divergence', async (t) => {
  const { world, simulation } = await withReplacedLeader('other1:9092')
  await world.caughtUp()
  await world.operate('update', { settings: { source: ['other2:9092'] }, login: {} })
  await simulation.run(12_000)
  t.match((await world.operate('describe')).topics[0].partitions[0], { isFailed: false, problem: /brokers disagree/ })
})

t.test('a planned promotion does not trust a leader that the source has replaced', async (t) => {
  const { world, simulation, target } = await withReplacedLeader('other2:9092')
  await world.operate('promote')
  await simulation.run(5000)
  t.match((await world.operate('describe')).topics[0], { state: 'promoting', waitingFor: /brokers disagree/ })
  simulation.network.heal('other1', 'other2')
  await world.promote()
  t.same(await valuesOf(target), ['old leader', 'new leader'])
})

t.test('a forced promotion waits for min.insync.replicas, because the next leader may end elsewhere', async (t) => {
  const { world, source, target } = await ScriptedSource.with({ nodeCount: 3 })
  const log = source.create('a').add(['0'])
  await world.mirror({ configs: { 'min.insync.replicas': '3' } })
  await world.caughtUp()
  const { leader } = (await target.run(describeTopic, 'a')).partitions[0]
  world.takeDown(leader === 3 ? 2 : 3, 'kill')
  log.add(['1'])
  await world.simulation.run(15_000)
  await world.operate('promote', { force: true })
  await world.simulation.run(2000)
  const advice = /lower min.insync.replicas/
  t.match((await world.operate('describe')).topics[0], {
    waitingFor: advice,
    partitions: [{ cutOffset: null, problem: advice }],
  })
  await target.run(alterConfigs, topicResource('a'), { 'min.insync.replicas': '2' })
  const [{ cutOffset }] = (await world.promote({ isForced: true })).topics[0].partitions
  t.equal(Number((await target.produce('a', ['new'])).baseOffset), cutOffset)
})

t.test('open transactions: they are aborted for any producer id, also in a mirror of a promoted topic', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  source.create('a').add(['kept'], { baseOffset: 5 })
  source.logs.get('a').add(['open'], { ...OPEN, producerId: 2n ** 63n - 2n })
  await world.mirror()
  await world.caughtUp()
  await world.promote({ isForced: true })
  await target.produce('a', ['new'])
  const second = await beside(world, [1])
  await second.run(callMirrors, 'create', { name: MIRROR, settings: { source: ['node1:9092'] }, login: {} })
  await second.run(callMirrors, 'promote', { name: MIRROR })
  await world.simulation.run(5000)
  t.same(await second.records('a'), await target.records('a'))
  for (const side of [target, second]) {
    const expected = { lastStableOffset: 9n, abortedTransactions: [{ firstOffset: 6n }] }
    t.match(await side.fetch('a', 0, { isolationLevel: 1 }), expected)
  }
  t.equal((await second.produce('a', ['newer'])).baseOffset, 9n)
})

t.test('a mirror that is being deleted creates no further topics', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  source.create('a')
  await world.mirror()
  for (let index = 0; index < 800; index++) source.create(`many${index}`)
  await world.runUntil(() => world.countLogged('topic created') > 50)
  await world.operate('delete')
  await world.simulation.run(3000)
  t.ok((await target.run(listTopics)).length < 800)
})
