import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ACCEPT } from '../../../../protocol/share-record-state.ts'
import { batchOf, SimulatedBroker } from '../../../harness/broker.ts'
import { acknowledge, batch, fetch, joined, PROPERTIES, prepareGroup, shown, startQueue, values } from './harness.ts'

t.test('offsets of a group without members can be set and deleted, and the group too', async (t) => {
  const { world, client, topicId } = await startQueue(t)
  await client.produce('q', batchOf(values(0, 10)))
  const connection = await world.connect()
  const member = await joined(world, connection, 'g', 'a', ['q'])
  await fetch(world, member)
  t.equal(await acknowledge(world, member, topicId, batch(0, 9, ACCEPT)), ErrorCode.NONE)
  const topics = [{ topicName: 'q', partitions: [{ partitionIndex: 0, startOffset: 4n }] }]
  const early = await client.request('AlterShareGroupOffsets', 0, { groupId: 'g', topics })
  t.equal(early.errorCode, ErrorCode.NON_EMPTY_GROUP)
  await world.simulation.complete(member.leave())
  connection.close()
  await world.simulation.run(100)
  const altered = await client.request('AlterShareGroupOffsets', 0, { groupId: 'g', topics })
  t.equal(altered.errorCode || altered.responses[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
  const again = await joined(world, await world.connect(), 'g', 'b', ['q'])
  t.same(shown((await fetch(world, again)).acquired), ['4-9x1'])
  await world.simulation.complete(again.leave())
  const deleted = await client.request('DeleteShareGroupOffsets', 0, { groupId: 'g', topics: [{ topicName: 'q' }] })
  t.equal(deleted.errorCode || deleted.responses[0]?.errorCode, ErrorCode.NONE)
  const { results } = await client.request('DeleteGroups', 2, { groupsNames: ['g'] })
  t.equal(results[0]?.errorCode, ErrorCode.NONE)
  const { groups } = await client.request('ShareGroupDescribe', 1, {
    groupIds: ['g'],
    includeAuthorizedOperations: false,
  })
  t.equal(groups[0]?.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  await world.stop()
})

t.test('offsets that are set while the first member joins count', async (t) => {
  const { world, client } = await startQueue(t)
  await client.produce('q', batchOf(values(0, 10)))
  const topics = [{ topicName: 'q', partitions: [{ partitionIndex: 0, startOffset: 4n }] }]
  const altering = client.send('AlterShareGroupOffsets', 0, { groupId: 'g', topics })
  const member = await joined(world, await world.connect(), 'g', 'a', ['q'])
  const { responses = [] } = (await world.simulation.complete(altering)) ?? {}
  t.equal(responses[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
  await world.simulation.complete(member.heartbeat())
  t.same(shown((await fetch(world, member)).acquired), ['4-9x1'])
  await world.stop()
})

t.test(
  'offsets of a topic that comes while they are set: it was not there yet, and that is the response',
  async (t) => {
    const { world, client } = await startQueue(t)
    const topics = ['q', 'late'].map((topicName) => ({
      topicName,
      partitions: [{ partitionIndex: 0, startOffset: 4n }],
    }))
    const altering = client.send('AlterShareGroupOffsets', 0, { groupId: 'g', topics })
    await (await world.connect()).createTopic('late')
    const { responses = [] } = (await world.simulation.complete(altering)) ?? {}
    const errors = responses.map((topic) => topic.partitions[0]?.errorCode)
    t.same(errors, [ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
    await world.stop()
  },
)

t.test('offsets set of a partition that there is not leave nothing behind', async (t) => {
  const { world, client } = await startQueue(t)
  const topics = [{ topicName: 'q', partitions: [{ partitionIndex: 7, startOffset: 4n }] }]
  const altered = await client.request('AlterShareGroupOffsets', 0, { groupId: 'g', topics })
  t.equal(altered.responses[0]?.partitions[0]?.errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  t.same((await client.request('ListGroups', 5, {})).groups, [])
  await world.stop()
})

t.test('a group whose members have all gone is kept, with what it has of its partitions', async (t) => {
  const world = await SimulatedBroker.start(t, { ...PROPERTIES, 'offsets.retention.check.interval.ms': '1000' })
  const client = await world.connect()
  const topicId = await client.createTopic('q')
  await prepareGroup(world, client, 'g', { 'share.auto.offset.reset': 'latest' })
  const first = await joined(world, client, 'g', 'a', ['q'])
  t.same((await fetch(world, first)).acquired, [])
  const producer = await world.connect()
  await producer.produce('q', batchOf(values(0, 10)))
  t.same(shown((await fetch(world, first)).acquired), ['0-9x1'])
  await acknowledge(world, first, topicId, batch(0, 9, ACCEPT))
  await world.simulation.complete(first.leave())
  await producer.produce('q', batchOf(values(10, 5)))
  await world.simulation.run(10_000)
  const { groups } = await client.request('ListGroups', 5, { statesFilter: [], typesFilter: ['share'] })
  t.match(groups, [{ groupId: 'g', groupState: 'Empty' }])
  const second = await joined(world, await world.connect(), 'g', 'b', ['q'])
  t.same(shown((await fetch(world, second)).acquired), ['10-14x1'], 'what came meanwhile is not passed over')
  await world.stop()
})

t.test('what comes while nobody is there, or the broker, is read, though nothing was before', async (t) => {
  const { world, client } = await startQueue(t, { 'share.auto.offset.reset': 'latest' })
  await client.produce('q', batchOf(values(0, 10)))
  const first = await joined(world, await world.connect(), 'g', 'a', ['q'])
  t.same((await fetch(world, first, { maxWaitMs: 10 })).acquired, [])
  await world.simulation.complete(first.leave())
  await world.simulation.run(1000)
  await client.produce('q', batchOf(values(10, 5)))
  const second = await joined(world, await world.connect(), 'g', 'b', ['q'])
  t.same(shown((await fetch(world, second)).acquired), ['10-14x1'])
  world.node.kill()
  await world.restart()
  const producer = await world.connect()
  await producer.produce('q', batchOf(values(15, 5)))
  const third = await joined(world, await world.connect(), 'g', 'c', ['q'])
  t.same(shown((await fetch(world, third)).acquired), ['10-19x1'])
  await world.stop()
})

t.test('what is written to new partitions of a known topic is read from the start', async (t) => {
  const { world, client } = await startQueue(t, { 'share.auto.offset.reset': 'latest' })
  const member = await joined(world, await world.connect(), 'g', 'a', ['q'])
  await fetch(world, member)
  const topics = [{ name: 'q', count: 2, assignments: null }]
  await client.request('CreatePartitions', 3, { topics, timeoutMs: 1000, validateOnly: false })
  await client.produce('q', batchOf(['early']), { index: 1 })
  await world.simulation.complete(member.heartbeat())
  t.same(shown((await fetch(world, member)).acquired), ['0-0x1'])
  await world.stop()
})

t.test('a member that replaces the last one has its partitions at once', async (t) => {
  const { world, client, topicId } = await startQueue(t, { 'share.assignment.interval.ms': '1000' })
  const first = await joined(world, client, 'g', 'a', ['q'])
  await world.simulation.complete(first.leave())
  const second = await joined(world, await world.connect(), 'g', 'b', ['q'])
  t.same(second.assigned, [{ topicId, partitions: [0] }])
  await world.stop()
})

t.test('offsets that are set anew count for those who come, also while a session hangs', async (t) => {
  const { world, client, topicId } = await startQueue(t)
  await client.produce('q', batchOf(values(0, 10)))
  const member = await joined(world, await world.connect(), 'g', 'a', ['q'])
  await fetch(world, member)
  await acknowledge(world, member, topicId, batch(0, 9, ACCEPT))
  await world.simulation.complete(member.leave())
  await world.simulation.run(100)
  const topics = [{ topicName: 'q', partitions: [{ partitionIndex: 0, startOffset: 4n }] }]
  t.equal((await client.request('AlterShareGroupOffsets', 0, { groupId: 'g', topics })).errorCode, ErrorCode.NONE)
  const other = await joined(world, await world.connect(), 'g', 'b', ['q'])
  t.same(shown((await fetch(world, other)).acquired), ['4-9x1'])
  await world.stop()
})

t.test('an acknowledgement outlives a sync that takes longer than the coordinator waits', async (t) => {
  const { world, client, topicId } = await startQueue(t)
  await client.produce('q', batchOf(['a']))
  const member = await joined(world, await world.connect(), 'g', 'a', ['q'])
  await fetch(world, member)
  const { options } = world.node.disk
  const before = options.syncLatencyMs
  options.syncLatencyMs = [6000, 6000]
  const accepted = member.acknowledge(topicId, 0, [batch(0, 0, ACCEPT)])
  await world.simulation.run(100)
  options.syncLatencyMs = before
  t.equal(await world.simulation.complete(accepted), ErrorCode.NONE)
  await world.simulation.run(40_000)
  const other = await joined(world, await world.connect(), 'g', 'b', ['q'])
  t.same((await fetch(world, other)).acquired, [])
  await world.stop()
})
