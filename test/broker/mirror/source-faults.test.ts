import t from 'tap'
import { Controller } from '../../../broker/controller/controller.ts'
import { holdDeletions } from '../../../broker/controller/restore-hold.ts'
import { callBackups } from '../../../client/admin/backups.ts'
import { describeConfigs, topicResource } from '../../../client/admin/configs.ts'
import { deleteTopic } from '../../../client/admin/topics.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { controlRecord } from '../../../protocol/records/control.ts'
import { Mirrored } from './mirrored.ts'
import { ScriptedSource } from './scripted-source.ts'

const valuesOf = async (side, topic) => (await side.records(topic)).map(({ value }) => value)
const firstOf = ({ topics }, name = 'a') => topics.find((topic) => topic.name === name).partitions[0]
const failure = async (world, name = 'a') =>
  firstOf(await world.until((status) => firstOf(status, name).isFailed), name).problem

/** The source changes while the mirror does not look. */
async function unwatched(world, change) {
  await world.caughtUp()
  await world.operate('pause')
  await change()
  await world.operate('resume')
}

t.test('the source truncates: the copy stays, even after the source has deleted the evidence', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  const [log, other] = [source.create('a').add(['0']).add(['1', '2']), source.create('b')]
  await world.mirror()
  await world.caughtUp()
  log.batches.pop()
  log.add(['x', 'y', 'z'])
  source.leaderEpoch++
  t.equal(await failure(world), 'the source has another record at offset 1 than the copy')
  log.add(['later']).startOffset = 4
  other.add(['goes on'])
  world.takeDown(1, 'crash')
  await world.startAll()
  await world.simulation.run(5000)
  t.same(await valuesOf(target, 'a'), ['0', '1', '2'])
  t.same(await valuesOf(target, 'b'), ['goes on'])
  await world.operate('promote')
  const { topics } = await world.until(({ topics }) => topics[0].waitingFor !== null)
  t.match(topics[0], { state: 'failed', waitingFor: /another record/ })
  await world.promote({ topics: ['a'], isForced: true })
  await world.until(({ state }) => state === 'promoted')
  t.equal((await target.produce('a', ['3'])).baseOffset, 3n)
})

t.test('the source truncates: the mirror goes on if the same records come back', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  const log = source.create('a').add(['0']).add(['1'])
  await world.mirror()
  await world.caughtUp()
  log.batches.pop()
  t.equal(await failure(world), 'the source ends at offset 1, but the copy at 2')
  log.add(['1']).add(['2'])
  await world.caughtUp()
  t.same(await valuesOf(target, 'a'), ['0', '1', '2'])
  t.equal((await world.operate('describe')).state, 'mirroring')
})

t.test('the source truncates: an earlier record decides if compaction has removed the last ones', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  const many = Array.from({ length: 100 }, (_, index) => `v${index}`)
  for (const name of ['a', 'b']) source.create(name).add(['first']).add(many)
  await world.mirror()
  await unwatched(world, () => {
    source.create('a').add(['first']).add(['other']).add(['next'], { baseOffset: 101 })
    source.create('b').add(['first']).add(['v0']).add(['next'], { baseOffset: 101 })
  })
  t.match(await failure(world), /another record at offset 1 /)
  await world.until((status) => firstOf(status, 'b').lag === 0)
  t.same(await valuesOf(target, 'b'), ['first', ...many, 'next'])
})

t.test('deleted or re-created topics: without ids, neither records nor configs of the new one arrive', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  source.create('a').add(['old'])
  await world.mirror()
  await unwatched(world, () => {
    source.create('a').add(['new', 'newer'])
    source.configs = { 'cleanup.policy': 'compact' }
  })
  t.match(await failure(world), /another record at offset 0/)
  await world.simulation.run(5000)
  t.same(await valuesOf(target, 'a'), ['old'])
  t.equal((await target.run(describeConfigs, topicResource('a'), { keys: ['cleanup.policy'] }))[0].value, 'delete')
  await target.run(deleteTopic, 'a')
  await world.until(({ topics, state }) => topics.length === 1 && state === 'mirroring')
  await world.caughtUp()
  t.same(await valuesOf(target, 'a'), ['new', 'newer'], 'deleting the copy makes a new one')
})

t.test('deleted or re-created topics: the copy outlasts its retention, and a new id stops it', async (t) => {
  const world = await Mirrored.with({
    properties: { 'log.retention.check.interval.ms': '500', 'log.initial.task.delay.ms': '0' },
  })
  const { source, target } = world
  await source.create('a', { 'retention.ms': '1' })
  await source.produce('a', ['same'], { timestamp: 1 })
  await world.mirror()
  await world.caughtUp()
  await source.run(deleteTopic, 'a')
  t.match(await failure(world), /deleted at the source/)
  await source.create('a')
  await source.produce('a', ['same', 'more'], { timestamp: 1 })
  await world.simulation.run(5000)
  t.match(await failure(world), /deleted at the source/)
  t.same(await valuesOf(target, 'a'), ['same'])
})

t.test('deleted or re-created topics: a starting source lists no topics, and has deleted none', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  const log = source.create('a').add(['deleted'])
  log.startOffset = 1
  await world.mirror()
  await world.caughtUp()
  source.logs.clear()
  await world.simulation.run(3000)
  t.match(firstOf(await world.operate('describe')), { isFailed: false, problem: /may be starting/ })
  // After a crash, Kafka may have forgotten a recent DeleteRecords.
  log.startOffset = 0
  source.logs.set('a', log.add(['new']))
  await world.caughtUp()
  t.same(await valuesOf(target, 'a'), ['new'])
})

t.test('deleted or re-created topics: an existing topic is never mirrored into', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  for (const name of ['a', 'b']) source.create(name).add(['theirs'])
  await target.create('a')
  await t.rejects(world.mirror({ topics: ['a', 'b'] }), /topic a: the name is taken/)
  await world.mirror()
  const { topics, findings } = await world.promote()
  t.same(
    topics.map(({ name }) => name),
    ['b'],
  )
  t.match(
    findings.find(({ subject }) => subject === 'topic a'),
    { level: 'error', message: /taken/ },
  )
  t.same(await valuesOf(target, 'a'), [])
})

t.test("deleted or re-created topics: another cluster at the source's address is not copied", async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  const log = source.create('a').add(['0'])
  await world.mirror()
  await unwatched(world, () => {
    source.clusterId = 'other'
    log.add(['1'])
  })
  t.match(await failure(world), /now belongs to cluster other/)
  t.same(await valuesOf(target, 'a'), ['0'])
})

t.test('bad data stops only its partition, which goes on once the source is repaired', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  const flipped = (position) => (bytes) => bytes.with(position, bytes[position] ^ 0x40)
  const marker = { baseOffset: 1, producerId: 1n, control: true, records: [controlRecord('abort', new Uint8Array(1))] }
  const damages = {
    checksum: flipped(65),
    magic: flipped(16),
    offset: flipped(5),
    length: flipped(9),
    marker: () => buildBatch(marker),
  }
  const names = Object.keys(damages)
  for (const name of [...names, 'sound']) source.create(name).add(['0'])
  await world.mirror()
  await world.caughtUp()
  for (const log of source.logs.values()) log.add(['1'], { producerId: 1n, producerEpoch: 0, baseSequence: 0 })
  const { bytes } = source.logs.get('sound').batches[1]
  for (const name of names) source.logs.get(name).batches[1].bytes = damages[name](bytes)
  for (const name of names) {
    t.match(await failure(world, name), /records from offset [01] are damaged/, name)
    t.same(await valuesOf(target, name), ['0'])
  }
  t.same(await valuesOf(target, 'sound'), ['0', '1'])
  for (const name of names) source.logs.get(name).batches[1].bytes = bytes
  await world.caughtUp()
  for (const name of names) t.same(await valuesOf(target, name), ['0', '1'])
})

t.test('an absent source is shown, and the copy stays readable', async (t) => {
  const world = await Mirrored.with()
  await world.source.create('a')
  await world.source.produce('a', ['0'])
  await world.mirror()
  await world.caughtUp()
  world.sourceNode.kill()
  const status = await world.until((status) => /cannot connect/.test(firstOf(status).problem))
  t.match(status, { state: 'mirroring', lag: null })
  t.same(await valuesOf(world.target, 'a'), ['0'])
  await world.startSource()
  await world.source.produce('a', ['1'])
  await world.caughtUp()
  t.same(await valuesOf(world.target, 'a'), ['0', '1'])
})

t.test('a source that has stood still once is followed as closely as before', async (t) => {
  const world = await Mirrored.with()
  await world.source.create('a')
  await world.mirror()
  await world.caughtUp()
  world.sourceNode.pause()
  await world.simulation.run(6000)
  world.sourceNode.resume()
  await world.simulation.run(500)
  await world.source.create('b')
  await world.simulation.run(4000)
  t.equal((await world.operate('describe')).topics.length, 2)
})

t.test('after a metadata rollback, a copy keeps what its source has deleted until the confirmation', async (t) => {
  const { send } = Controller.prototype
  let controller: Controller
  t.capture(Controller.prototype, 'send', function (...args) {
    if (args[0] === 'CreateTopics') controller = this
    return send.apply(this, args)
  })
  const { world, source, target } = await ScriptedSource.with()
  const log = source.create('a').add(['old'])
  await world.mirror()
  await world.caughtUp()
  await world.simulation.complete(controller.appendRestored(holdDeletions(controller.image)))
  log.add(['new']).startOffset = 1
  await world.simulation.run(5000)
  t.same(await valuesOf(target, 'a'), ['old', 'new'])
  await target.run(callBackups, 'confirm')
  await world.simulation.run(5000)
  t.same(await valuesOf(target, 'a'), ['new'])
})
