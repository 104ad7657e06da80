import t from 'tap'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { commit, join, messagesOf, offsetsOf, withOrders } from './consumers.ts'

t.test('offsets beyond the mirrored end: a commit is clamped, keeps its metadata and loses its epoch', async (t) => {
  const { world, source, target, settle } = await withOrders()
  const fetched = async () => {
    const request = { groups: [{ groupId: 'app', topics: null }] }
    return (await target.send('OffsetFetch', request, { maxVersion: 9 })).groups[0].topics[0].partitions[0]
  }
  await commit(source, 'orders', 7, { committedMetadata: 'stream time', committedLeaderEpoch: 0 })
  await settle()
  t.match(await fetched(), { committedOffset: 5n, metadata: 'stream time', committedLeaderEpoch: -1 })
  const written = await target.range('__consumer_offsets')
  await settle()
  t.same(await target.range('__consumer_offsets'), written, 'an equal value is not written again')
  await world.operate('pause')
  await source.produce('orders', ['f'])
  await world.promote()
  t.same(await offsetsOf(target), { 'orders-0': 6 }, 'the promotion copies and clamps once more')
})

t.test('active groups: a group follows the source until it commits here, one topic at a time', async (t) => {
  const { world, source, target, settle } = await withOrders()
  const commitAll = async (offset) => {
    await commit(source, 'orders', offset)
    await commit(source, 'orders', offset, { partitionIndex: 1 })
    await commit(source, 'bills', offset)
    await settle()
  }
  await commitAll(4)
  await commitAll(2)
  t.same(await offsetsOf(target), { 'bills-0': 2, 'orders-0': 2, 'orders-1': 2 }, 'it follows backwards')
  await commit(target, 'orders', 2)
  world.takeDown(1, 'crash')
  await world.startAll()
  await commitAll(3)
  t.same(await offsetsOf(target), { 'bills-0': 3, 'orders-0': 2, 'orders-1': 2 }, 'an equal commit counts too')
  await world.promote({ topics: ['bills'] })
  await commitAll(5)
  t.same(await offsetsOf(target), { 'bills-0': 3, 'orders-0': 2, 'orders-1': 2 }, 'a promoted topic is left alone')
  t.match(messagesOf(await world.operate('describe')), /further at the source: app/)
})

t.test('active groups: a group with members here is not written, and one on both sides is reported', async (t) => {
  const { world, source, target, settle } = await withOrders()
  const leave = await join(target, 'orders')
  await commit(source, 'orders', 3)
  await commit(source, 'bills', 4)
  await join(source, 'orders')
  await settle()
  t.same(await offsetsOf(target), {})
  t.match(messagesOf(await world.operate('describe')), /in both clusters.*: app/)
  const accept = { topics: [], groups: ['app'] }
  t.match(
    messagesOf(await world.promote({ topics: ['orders'], accept })),
    /members at the source during the promotion.*: app/,
  )
  await world.operate('promote')
  await world.until(({ topics }) => /group app has members here that read other topics/.test(topics[0].waitingFor))
  await leave()
  await world.promote({ accept })
  t.same(await offsetsOf(target), { 'bills-0': 4 })
})

t.test('a failed copy of offsets is a warning until a forced promotion, and then a note', async (t) => {
  const { world, source, target, settle } = await withOrders()
  await join(target, 'orders')
  await commit(source, 'bills', 4)
  await settle()
  const levelsOf = ({ findings }) =>
    findings.flatMap(({ level, message }) => (/members here/.test(message) ? level : []))
  t.same(levelsOf(await world.operate('describe')), ['warning'])
  t.same(levelsOf(await world.promote({ isForced: true })), ['note'])
})

t.test('active groups: a share group follows the source until a member joins here', async (t) => {
  const properties = { 'share.coordinator.state.topic.num.partitions': '1' }
  const { source, target, settle } = await withOrders({ properties, sourceProperties: properties })
  const group = { id: 'workers', type: 'share' }
  const copyOf = async (offset) => {
    await source.run(setGroupOffsets, group, [{ topic: 'orders', partition: 0, offset }])
    await settle()
    return (await target.run(groupOffsets, group))[0]?.offset
  }
  t.same([await copyOf(4n), await copyOf(2n)], [4n, 2n])
  for (const memberEpoch of [0, -1]) {
    const request = { groupId: group.id, memberId: 'one', memberEpoch, subscribedTopicNames: ['orders'] }
    t.equal(
      (await target.run((client) => client.toGroupCoordinator(group.id, 'ShareGroupHeartbeat', request))).errorCode,
      0,
    )
  }
  t.equal(await copyOf(5n), 2n)
})
