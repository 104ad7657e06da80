// What else reads or restores a mirrored log, whose gaps are empty batches.

import t from 'tap'
import { callBackups, restoreTopic } from '../../../client/admin/backups.ts'
import { setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { describeTopic } from '../../../client/admin/topics.ts'
import { eachBatch } from '../../../protocol/records/cursor.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { WITH_KEY } from '../../harness/nodes.ts'
import { damageOnDisks, storedBatches, storedSegments } from '../../sim/cluster/stored-logs.ts'
import { EAGER, TIERING } from '../tiering/harness.ts'
import { ScriptedSource } from './scripted-source.ts'

const valuesOf = async (side, topic) => (await side.records(topic)).map(({ value }) => value)

/** The topic `a` has the records x, y and z, with a small and a huge gap. */
async function withGaps(options, before = async (_target) => {}) {
  const { world, source, target } = await ScriptedSource.with(options)
  const log = source.create('a')
  await world.mirror()
  await before(target)
  log.add(['x', null], { baseOffset: 3 }).add(['y'], { baseOffset: 9000 }).add(['z'], { baseOffset: 5e9 })
  await world.caughtUp()
  return { world, target, log }
}

t.test('compaction gaps: a view and a share group get each record once, and no filler', async (t) => {
  const properties = { 'share.coordinator.state.topic.num.partitions': '1' }
  const createView = (side) => side.create('view', { 'milena.view.source': 'a' })
  const { world, target, log } = await withGaps({ properties }, createView)
  // The batch before this short gap is copied already, so the gap gets a filler.
  log.add(['later'], { baseOffset: 5e9 + 4 })
  await world.simulation.run(3000)
  t.same(await valuesOf(target, 'view'), ['x', 'y', 'z', 'later'])
  const { id: topicId } = await target.run(describeTopic, 'a')
  const member = { groupId: 'workers', memberId: 'AAAAAAAAAAAAAAAAAAAAAg' }
  await target.run(setGroupOffsets, { id: member.groupId, type: 'share' }, [{ topic: 'a', partition: 0, offset: 0n }])
  await target.send('ShareGroupHeartbeat', { ...member, memberEpoch: 0, subscribedTopicNames: ['a'] })
  await world.simulation.run(1000)
  const client = await world.connect(1)
  const [received, batchOffsets, acquiredOffsets] = [[], [], []]
  let acknowledgementBatches = []
  for (let shareSessionEpoch = 0; shareSessionEpoch < 15; shareSessionEpoch++) {
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    const limits = { maxWaitMs: 100, minBytes: 1, maxBytes: 1 << 20, maxRecords: 500, batchSize: 500 }
    const request = { ...member, ...limits, shareSessionEpoch, topics, forgottenTopicsData: [] }
    const { responses } = await client.request('ShareFetch', 1, request)
    const { records, acquiredRecords = [] } = responses[0]?.partitions[0] ?? {}
    const isAcquired = ({ offset }) =>
      acquiredRecords.some((one) => one.firstOffset <= offset && offset <= one.lastOffset)
    received.push(...readRecords(records ?? new Uint8Array()).filter(isAcquired))
    for (const { baseOffset } of eachBatch([records ?? new Uint8Array()])) batchOffsets.push(baseOffset)
    for (const { firstOffset, lastOffset } of acquiredRecords) acquiredOffsets.push(`${firstOffset}-${lastOffset}`)
    acknowledgementBatches = acquiredRecords.map((range) => ({ ...range, acknowledgeTypes: [1] }))
  }
  const offsets = [3, 9000, 5e9, 5e9 + 4]
  t.strictSame([received.map(({ offset }) => offset), batchOffsets], [offsets, offsets])
  t.strictSame(acquiredOffsets, ['3-4', ...offsets.slice(1).map((offset) => `${offset}-${offset}`)])
})

t.test('compaction gaps: a topic that is restored without its link shows no fillers', async (t) => {
  const { world, target } = await withGaps({ properties: { ...TIERING, 'milena.backup.enable': 'true' } })
  await target.run(callBackups, 'take')
  await target.run(restoreTopic, { topic: 'a', name: 'b', point: null, acceptsGaps: false, validateOnly: false })
  await world.simulation.run(10_000)
  const found = []
  for (const offset of [0, 5, 9001]) {
    for (const { baseOffset } of eachBatch([(await target.fetch('b', offset)).records])) found.push(baseOffset)
  }
  t.strictSame([...new Set(found)], [3, 9000, 5e9])
})

t.test('compaction gaps: the scrub repairs an empty batch from another replica', async (t) => {
  const { world, target } = await withGaps({ nodeCount: 3, properties: { 'milena.scrub.period.ms': '2000' } })
  await world.simulation.run(3000)
  for (const id of world.nodeIds) {
    world.expectErrors(id, /damage/)
    const { disk } = world.node(id)
    const { path } = storedSegments(disk, { topic: 'a', partition: 0 })[id - 1]
    disk.flipBit(path, storedBatches(disk.bytes(path))[0].position + 30, 1)
    await world.simulation.run(10_000)
    t.equal(await damageOnDisks(world), undefined)
  }
  t.same(await valuesOf(target, 'a'), ['x', 'y', 'z'])
})

t.test('after a restore from the bucket, the mirror goes on, also with the schemas', async (t) => {
  const { world, source, target } = await ScriptedSource.with({ properties: { ...TIERING, ...WITH_KEY } })
  const log = source.create('a').add(['uploaded'], { baseOffset: 7 })
  const schemas = source.create('_schemas').add(['schema'])
  const describe = source.DescribeConfigs.bind(source)
  source.DescribeConfigs = ({ resources }) => ({
    results: resources.flatMap((resource) => {
      source.configs = { 'cleanup.policy': resource.resourceName === 'a' ? 'delete' : 'compact' }
      return describe({ resources: [resource] }).results
    }),
  })
  await world.mirror({ configs: { ...EAGER, 'remote.storage.enable': 'true' } })
  await world.caughtUp()
  await world.simulation.run(10_000)
  world.wipe(1)
  log.add(['later'])
  schemas.add(['later schema'])
  await world.start(1, { 'milena.remote.restore': 'true' })
  await world.simulation.run(6000)
  const { findings } = await world.promote()
  t.same(await valuesOf(target, 'a'), ['uploaded', 'later'])
  t.same(await valuesOf(target, '_schemas'), ['schema', 'later schema'])
  t.same(
    findings.filter(({ level }) => level === 'error'),
    [],
  )
})
