// What the metrics, the log and the doctor say of mirrors.

import t from 'tap'
import { examineProblems } from '../../../cli/doctor/problems.ts'
import { setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { callMirrors } from '../../../client/admin/mirrors.ts'
import { deleteTopic } from '../../../client/admin/topics.ts'
import { Mirrored } from './mirrored.ts'
import { ScriptedSource } from './scripted-source.ts'

const properties = { 'milena.http.listeners': 'http://:9404' }

/** The gauges of all nodes that are not 0, after the time in which they are renewed. */
async function alarms(world) {
  await world.simulation.run(20_000)
  const scrapes = world.nodeIds.map((id) => world.node(id).host.http.request(9404, 'GET', '/metrics'))
  const text = Buffer.concat((await world.runUntilSettled(Promise.all(scrapes))).flatMap(({ body }) => body)).toString()
  return Array.from(
    text.matchAll(/^milena_mirror_(?!state|fetched)(\w+)\{.*\} ([^0].*)/gm),
    ([, name, value]) => `${name} ${value}`,
  )
}

const listed = async ({ target }) => (await target.run(examineProblems, [1], true)).map(({ problem }) => problem)

t.test('forgotten producers: a write to the source after the promotion raises an alarm', async (t) => {
  const world = await Mirrored.with({ nodeCount: 2, properties })
  const { source, target } = world
  const doctor = () => target.run(examineProblems, [1], true)
  await source.create('orders')
  await source.produce('orders', ['in time'])
  await world.mirror()
  await world.promote()
  await target.produce('orders', ['x', 'y', 'z'])
  t.same(await alarms(world), [])
  t.match(await doctor(), [{ status: 'ok', subject: 'cluster' }])
  for (const id of world.nodeIds) world.takeDown(id, 'kill')
  await world.startAll()
  await source.produce('orders', ['late', 'later'])
  t.same(await alarms(world), ['late_offsets 2'])
  t.equal(world.countLogged('the source has records beyond the cut of a promoted topic'), 1)
  t.match(await doctor(), [
    { status: 'problem', cause: 'mirror', message: /move in topic orders \(2 offsets\)$/ },
    { status: 'warning', problem: 'broker_crashed' },
  ])
  t.same(await target.range('orders'), [0, 4])
  world.sourceNode.kill()
  t.same(await alarms(world), [], 'the source may be switched off')
})

t.test('a group whose offsets a mirror keeps is not stalled before the promotion', async (t) => {
  const world = await Mirrored.with({ properties })
  await world.source.create('orders')
  await world.source.produce('orders', ['read', 'unread'])
  await world.source.run(setGroupOffsets, { id: 'billing', type: 'classic' }, [
    { topic: 'orders', partition: 0, offset: 1n },
  ])
  await world.mirror()
  await world.caughtUp()
  await world.simulation.run(120_000)
  t.match(await world.target.run(examineProblems, [1], true), [{ status: 'ok' }])
  await world.promote()
  await world.simulation.run(90_000)
  t.same(await listed(world), ['group_stalled'])
})

t.test('failback: the cut shows what only the old source has, and a fresh topic there takes the copy', async (t) => {
  const world = await Mirrored.with()
  const { source, target } = world
  await source.create('orders')
  await source.produce('orders', ['shared'])
  await world.mirror()
  await world.caughtUp()
  await world.operate('pause')
  await world.simulation.run(2000)
  await source.produce('orders', ['stranded'])
  world.sourceNode.kill()
  await world.promote({ isForced: true })
  await target.produce('orders', ['new'])
  await world.startSource()
  const { topics } = await world.until((status) => status.topics[0].partitions[0].lateCount === 1)
  t.match((await source.records('orders')).slice(topics[0].partitions[0].cutOffset), [{ value: 'stranded' }])
  const mirrorBack = () => source.run(callMirrors, 'create', { name: 'back', settings: { source: ['node1:9092'] } })
  await t.rejects(mirrorBack(), /the name is taken/)
  await source.run(deleteTopic, 'orders')
  await mirrorBack()
  await source.run(callMirrors, 'promote', { name: 'back' })
  await world.simulation.run(10_000)
  t.same(await source.records('orders'), await target.records('orders'))
  t.equal((await source.produce('orders', ['home'])).baseOffset, 2n)
})

t.test('the metrics show a topic that is left out, an absent source, and a failed partition', async (t) => {
  const world = await Mirrored.with({ properties })
  for (const name of ['orders', 'taken']) await world.source.create(name)
  await world.target.create('taken')
  await world.mirror()
  t.same(await alarms(world), ['errors 1'])
  t.same(await listed(world), ['mirror_incomplete'])
  await world.operate('update', { settings: { exclude: ['taken'] } })
  world.sourceNode.kill()
  t.match((await alarms(world)).join(), /^source_unreachable 1,.*stalled_partitions 1$/)
  t.same((await listed(world)).slice(0, 2), ['mirror_source_unreachable', 'mirror_stalled'])
  await world.startSource()
  await world.source.run(deleteTopic, 'orders')
  t.same(await alarms(world), ['failed_partitions 1'])
  t.same(await listed(world), ['mirror_failed'])
})

t.test('the metrics show the lag, lost offsets, and tombstones that may be missed', async (t) => {
  const { world, source } = await ScriptedSource.with({ properties })
  source.configs = { 'cleanup.policy': 'compact,delete', 'delete.retention.ms': '5000' }
  for (const name of ['compacted', 'trimmed']) source.create(name).add(['first'])
  await world.mirror()
  await world.caughtUp()
  await world.operate('pause')
  await world.simulation.run(2000)
  source.logs.get('compacted').add(['next'], { baseOffset: 9 })
  t.same(await alarms(world), ['lag_offsets 9'])
  t.match(await world.target.run(examineProblems, [1], true), [{ status: 'ok' }], 'a pause is listed only after a day')
  await world.operate('resume')
  t.same(await alarms(world), ['missed_tombstones_partitions 1'])
  source.create('trimmed').add(['x'], { baseOffset: 100 }).startOffset = 100
  t.equal((await alarms(world))[0], 'lost_offsets 99')
  t.same(await listed(world), ['mirror_records_lost', 'mirror_tombstones_missed'])
})
