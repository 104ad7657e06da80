// The controller rebuilds the replicas of a node that stays down, and fills new nodes.

import t from 'tap'
import { describeAutomaticMoves } from '../../../../client/admin/automatic-moves.ts'
import { unregisterBroker } from '../../../../client/admin/cluster.ts'
import { describeLogDirs } from '../../../../client/admin/log-dirs.ts'
import { cancelReassignments, listUserReassignments } from '../../../../client/admin/reassignments.ts'
import { CONTROLLER_ANNOTATIONS } from '../../../../protocol/controller-annotations.ts'
import { withConstants } from '../../../harness/constants.ts'
import { UNCLEAN } from '../../replication/compacted.ts'
import { Balanced, DELAY_MS, ENABLED, RATE, RECORD_COUNT, SLOW } from './balanced.ts'

const FAST = { [RATE]: '1000000000' }
const WRITTEN = Array.from({ length: RECORD_COUNT }, (_, index) => index)

t.test('nothing is rebuilt until balancing is on and the delay is over, and then within the rack', async (t) => {
  const cluster = await Balanced.with(5, {}, { racks: 'abcac' })
  await cluster.create('t', [[3, 1, 2]], { 'min.insync.replicas': '2' })
  await cluster.fill('t')
  cluster.takeDown(3, 'kill')
  await cluster.simulation.run(2 * DELAY_MS)
  await cluster.configure('', { 'milena.auto.balance.enable': 'true' })
  await cluster.simulation.run(DELAY_MS / 2)
  t.equal(cluster.startedCount, 0)
  await cluster.reaches(() => cluster.replicas('t'), [[5, 1, 2]])
  await cluster.reaches(async () => (await cluster.describe('t'))[0]!.leader, 5)
  t.strictSame(await cluster.read('t'), WRITTEN)
  t.strictSame(await cluster.configs('t', [CONTROLLER_ANNOTATIONS]), {})
  t.equal(cluster.countLogged('automatic move complete'), 1)
})

t.test('a rebuild is throttled and limited, and the next controller finishes it', async (t) => {
  using _ = withConstants({ maxAutomaticMoves: 2 })
  const cluster = await Balanced.with(4, SLOW, { etcdMembers: 1 })
  const first = cluster.controllerId!
  const [kept, lost, spare] = cluster.nodeIds.filter((id) => id !== first) as [number, number, number]
  await cluster.create('t', Array(3).fill([kept, first, lost]))
  for (const partition of [0, 1, 2]) await cluster.fill('t', partition)
  cluster.takeDown(lost, 'kill')
  const both = [`t-0>${spare}`, `t-1>${spare}`]
  await cluster.reaches(() => cluster.moving(), both)
  t.strictSame(await cluster.runUntilSettled(listUserReassignments(cluster.client)), [])
  const annotated = await cluster.runUntilSettled(describeAutomaticMoves(cluster.client, ['t']))
  t.match(annotated.get('t-0'), { reason: 'rebuild', from: [kept, first, lost], to: [kept, first, spare] })
  t.strictSame([await cluster.configs('t'), await cluster.configs(kept)], [{}, {}], "no config of the user's changes")

  cluster.takeDown(first, 'kill')
  await cluster.runUntil(() => cluster.controllerId !== null && cluster.controllerId !== first)
  await cluster.startAll([first])
  await cluster.simulation.run(2 * DELAY_MS)
  t.strictSame(await cluster.moving(), both)
  await cluster.configure('', FAST)
  await cluster.reaches(async () => (await cluster.load('t')).replicas[lost - 1], 0)
  await cluster.reaches(() => cluster.configs('t', [CONTROLLER_ANNOTATIONS]), {})
})

t.test('a rebuild goes elsewhere if its target dies, and is withdrawn if the node returns', async (t) => {
  const cluster = await Balanced.with(5, SLOW)
  await cluster.create('t', [[1, 2, 3]])
  await cluster.fill('t')
  cluster.takeDown(3, 'kill')
  await cluster.reaches(() => cluster.moving(), ['t-0>4'])
  cluster.takeDown(4, 'kill')
  await cluster.reaches(() => cluster.moving(), ['t-0>5'])
  await cluster.startAll([3])
  await cluster.reaches(() => cluster.moving(), [])
  t.match(await cluster.describe('t'), [{ replicas: [1, 2, 3], isr: { length: 3 } }])
  t.equal(cluster.countLogged('automatic move cancelled by a user'), 0)
})

t.test('a partition keeps its replicas while it has no leader, and while most nodes are down', async (t) => {
  const cluster = await Balanced.with(5)
  await cluster.create('alone', [[3]])
  await cluster.create('t', [
    [1, 4],
    [2, 5],
  ])
  await cluster.fill('alone')
  for (const id of [3, 4, 5]) cluster.takeDown(id, 'kill')
  await cluster.simulation.run(3 * DELAY_MS)
  t.strictSame(
    [cluster.startedCount, cluster.countLogged('most nodes are down, so no replica is moved') > 0],
    [0, true],
  )
  await cluster.startAll([4])
  await cluster.reaches(async () => (await cluster.load('t')).replicas[4], 0)
  t.strictSame(await cluster.replicas('alone'), [[3]])
  await cluster.startAll([3])
  t.strictSame(await cluster.read('alone'), WRITTEN)
})

for (const survivorId of [2, 3]) {
  t.test(`node ${survivorId} alone has a pair after a power failure, and a rebuild gives it a quorum`, async (t) => {
    const cluster = await Balanced.with(3, ENABLED)
    await cluster.create('t', [[2, 3]], { 'min.insync.replicas': '2' })
    await cluster.fill('t')
    cluster.cutPower()
    await cluster.startAll([1, survivorId])
    await cluster.reaches(async () => (await cluster.replicas('t'))[0]!.toSorted(), [1, survivorId])
    await cluster.fill('t')
    t.strictSame(await cluster.read('t'), [...WRITTEN, ...WRITTEN])
    t.equal(cluster.countLogged(UNCLEAN), 0)
  })
}

t.test('a pair that does not fsync is not rebuilt without a leader, because no quorum would give it one', async (t) => {
  const cluster = await Balanced.with(3, ENABLED)
  await cluster.create('t', [[2, 3]], { 'min.insync.replicas': '2', 'milena.flush.on.acks.all': 'false' })
  cluster.cutPower()
  await cluster.startAll([1, 3])
  await cluster.simulation.run(30 * DELAY_MS)
  t.strictSame([cluster.startedCount, await cluster.replicas('t')], [0, [[2, 3]]])
})

t.test('the inlets of pairs without a leader are rebuilt on the nodes of their topic', async (t) => {
  const cluster = await Balanced.with(5, { [RATE]: 1024 })
  await cluster.create('t', Array(8).fill([2, 3]), { 'min.insync.replicas': '2', 'milena.delay.enable': 'true' })
  for (let partition = 0; partition < 8; partition++) await cluster.fill('t', partition)
  cluster.cutPower()
  await cluster.startAll([1, 3, 4, 5])
  await cluster.simulation.run(15_000)
  await cluster.configure('', { 'milena.auto.balance.enable': 'true' })
  await cluster.reaches(async () => (await cluster.replicas('t')).every((ids) => ids.length === 3), true)
  const targetsOf = async (topic: string) =>
    (await cluster.replicas(topic)).map((ids) => ids.filter((id) => id !== 2).sort())
  t.strictSame(await targetsOf('t.delayed'), await targetsOf('t'))
})

t.test('a pair whose surviving replica has fallen behind is not rebuilt', async (t) => {
  const cluster = await Balanced.with(3)
  await cluster.create('t', [[2, 3]], { 'min.insync.replicas': '1' })
  cluster.takeDown(3, 'kill')
  await cluster.fill('t')
  cluster.takeDown(2, 'crash')
  await cluster.startAll([3])
  await cluster.simulation.run(10 * DELAY_MS)
  t.strictSame([cluster.startedCount, await cluster.replicas('t')], [0, [[2, 3]]])
})

t.test('two lost replicas are rebuilt together, also that of an unregistered node', async (t) => {
  const cluster = await Balanced.with(5)
  await cluster.create('t', [[1, 2, 3]], { 'min.insync.replicas': '3' })
  await cluster.fill('t')
  for (const id of [2, 3]) cluster.takeDown(id, 'kill')
  await cluster.runUntilSettled(unregisterBroker(cluster.client, 3))
  await cluster.reaches(async () => (await cluster.replicas('t'))[0]!.toSorted(), [1, 4, 5])
  t.strictSame(await cluster.read('t'), WRITTEN)
})

for (const [failed, kept] of [
  ['t', 't.delayed'],
  ['t.delayed', 't'],
] as const) {
  t.test(`the replica of ${failed} in a failed log directory is rebuilt after the delay`, async (t) => {
    const cluster = await Balanced.with(3, { 'milena.auto.balance.delay.ms': 10_000, ...ENABLED })
    cluster.own.set(4, { 'log.dirs': '/a,/b' })
    await cluster.startAll([4])
    await cluster.create('t', [[1, 4]], { 'milena.delay.enable': 'true' })
    await cluster.fill('t')
    const { logDirs } = await cluster.runUntilSettled(describeLogDirs(cluster.client))
    const pathOf = (name: string) =>
      logDirs.find(({ brokerId, replicas }) => brokerId === 4 && replicas.some(({ topic }) => topic === name))!.path
    t.not(pathOf(failed), pathOf(kept))
    cluster.expectErrors(4, new RegExp(pathOf(failed)))
    cluster.node(4).disk.fault = (_operation, path) => (path.startsWith(pathOf(failed)) ? 'failed' : null)
    await cluster.reaches(async () => (await cluster.describe(failed))[0]!.isr, [1], 120_000)
    await cluster.simulation.run(5000)
    t.equal(cluster.startedCount, 0)
    // Nodes 2 and 3 are equally good targets.
    await cluster.reaches(async () => /^1,[23]$/.test((await cluster.replicas(failed))[0]!.toSorted().join()), true)
    const inSyncCounts = async () =>
      [await cluster.describe(failed), await cluster.describe(kept)].flat().map(({ isr }) => isr.length)
    await cluster.simulation.run(30_000)
    t.strictSame([await inSyncCounts(), await cluster.moving()], [[2, 2], []])
    t.strictSame(await cluster.replicas('t.delayed'), await cluster.replicas('t'))
    t.strictSame(await cluster.read('t'), WRITTEN)
  })
}

t.test('a cordoned node is no target', async (t) => {
  const cluster = await Balanced.with(5, {})
  await cluster.create('t', [[1, 2]])
  await cluster.create('other', [[4, 1]])
  await cluster.configure(3, { 'cordoned.log.dirs': '*' })
  cluster.takeDown(2, 'kill')
  await cluster.configure('', { 'milena.auto.balance.enable': 'true' })
  await cluster.reaches(() => cluster.replicas('t'), [[1, 5]])
  t.equal(cluster.startedCount, 1)
})

t.test("a user's move and throttle stay as they are, and a cancellation pauses the balancer", async (t) => {
  const cluster = await Balanced.with(4, SLOW)
  await cluster.create('own', [[1, 3]])
  await cluster.create('t', [[1, 2, 3]])
  for (const topic of ['own', 't']) await cluster.fill(topic)
  await cluster.reassign('own', [[1, 2, 3]], 1000)
  const throttles = async () => [await cluster.configs('own'), await cluster.configs(1), await cluster.configs(2)]
  const before = await throttles()
  cluster.takeDown(3, 'kill')
  await cluster.reaches(() => cluster.moving(), ['own-0>2', 't-0>4'])
  await cluster.runUntilSettled(cancelReassignments(cluster.client, [{ topic: 't', partition: 0 }]))
  await cluster.simulation.run(DELAY_MS / 2)
  t.strictSame(await cluster.moving(), ['own-0>2'])
  await cluster.configure('', FAST)
  await cluster.reaches(async () => (await cluster.replicas('t'))[0]!.toSorted(), [1, 2, 4])
  t.strictSame([await cluster.moving(), await throttles()], [['own-0>2'], before])
})

t.test('a target whose disk fills up is given up, and metrics count what is left to do', async (t) => {
  const cluster = await Balanced.with(5, { ...SLOW, 'milena.http.listeners': 'http://0.0.0.0:9644' })
  const gauges = async () => {
    const { body } = await cluster.runUntilSettled(cluster.node(1).http.request(9644, 'GET', '/metrics'))
    const pattern = /^milena_(?:automatic_moves\{reason="rebuild"\}|replicas_on_down_brokers) (\d+)$/gm
    return Array.from(Buffer.concat(body).toString().matchAll(pattern), ([, value]) => Number(value))
  }
  await cluster.create('t', [[1, 2, 3]])
  await cluster.fill('t')
  cluster.takeDown(3, 'kill')
  await cluster.reaches(() => cluster.moving(), ['t-0>4'])
  t.strictSame(await gauges(), [1, 1])
  const { disk } = cluster.node(4)
  disk.options.capacity = disk.usedSize
  await cluster.reaches(() => cluster.moving(), ['t-0>5'])
  await cluster.configure('', FAST)
  await cluster.reaches(gauges, [0, 0])
  t.strictSame(await cluster.replicas('t'), [[1, 2, 5]])
})

t.test("no client can change the controller's annotations", async (t) => {
  const cluster = await Balanced.with(2)
  await cluster.create('t', [[1]])
  for (const subject of ['t', 2, '']) {
    const forged = cluster.configure(subject, { [CONTROLLER_ANNOTATIONS]: '{"format":1,"isDrained":true}' })
    await t.rejects(forged, { message: new RegExp(CONTROLLER_ANNOTATIONS) }, `of '${subject}'`)
  }
})

t.test("a user's reassignment to a node that stays down gets another target, and stays the user's", async (t) => {
  const cluster = await Balanced.with(4)
  await cluster.create('t', [[1, 2]])
  await cluster.create('other', [[2], [4]])
  await cluster.fill('t')
  cluster.takeDown(3, 'kill')
  await cluster.reassign('t', [[1, 3]])
  await cluster.reaches(() => cluster.replicas('t'), [[1, 4]])
  t.strictSame([await cluster.read('t'), cluster.startedCount], [WRITTEN, 0])
})

t.test('a rebuild uses only the space that there is, reports the rest, and goes on when there is more', async (t) => {
  const cluster = await Balanced.with(4, { ...ENABLED, 'milena.http.listeners': 'http://0.0.0.0:9644' })
  const state = async () => {
    const { body } = await cluster.runUntilSettled(cluster.node(1).http.request(9644, 'GET', '/metrics'))
    const unplaced = Number(/^milena_replicas_without_space (\d+)$/m.exec(Buffer.concat(body).toString())![1])
    return { unplaced, replicas: (await cluster.load('t')).replicas }
  }
  const leaveUsable = (id: number, size: number) => {
    const { disk } = cluster.node(id)
    disk.options.capacity = Math.ceil((disk.usedSize + size) / 0.95)
  }
  await cluster.create('t', Array(2).fill([1, 2]))
  for (const partition of [0, 0, 0, 1, 1, 1]) await cluster.fill('t', partition)
  // Each partition has 360 KB.
  leaveUsable(3, 300_000)
  leaveUsable(4, 600_000)
  cluster.takeDown(2, 'kill')
  await cluster.reaches(state, { unplaced: 1, replicas: [2, 1, 0, 1] })
  await cluster.simulation.run(12_000)
  t.strictSame(await state(), { unplaced: 1, replicas: [2, 1, 0, 1] })
  t.equal(cluster.countLogged('replicas are missing, and no node has the disk space for them'), 1)
  leaveUsable(3, 600_000)
  await cluster.reaches(state, { unplaced: 0, replicas: [2, 0, 1, 1] })
  t.equal(cluster.countLogged('automatic move withdrawn'), 0)
})
