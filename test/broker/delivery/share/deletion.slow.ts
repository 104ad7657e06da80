// Offsets of share groups, and the groups, are deleted at two coordinators: what a kill, a disk or a new member does in
// between.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { batchOf, type Client, SimulatedBroker } from '../../../harness/broker.ts'
import { joined, prepareGroup } from './harness.ts'

const TOPICS = ['q', 'r']
const DELETION = { groupId: 'g', topics: TOPICS.map((topicName) => ({ topicName })) }

/** A group that has been used, with the four partitions of two topics and nobody in it. */
async function startDeserted() {
  const world = await SimulatedBroker.start(t, { 'share.coordinator.state.topic.num.partitions': '2' })
  const client = await world.connect()
  for (const [index, topic] of TOPICS.entries()) {
    await client.createTopic(topic, 1 + 2 * index)
    await client.produce(topic, batchOf(['a', 'b', 'c']))
  }
  await prepareGroup(world, client, 'g')
  const connection = await world.connect()
  const member = await joined(world, connection, 'g', 'a', TOPICS)
  await world.simulation.complete(member.fetch())
  await world.simulation.complete(member.leave())
  connection.close()
  await world.simulation.run(100)
  return { world, client }
}

/** How many partitions a new member is given, and how many records it gets. */
async function givenTo(world: SimulatedBroker, client: Client) {
  const member = await joined(world, client, 'g', 'new', TOPICS)
  let records = 0
  // Partitions whose state is not read yet are left for the next one.
  for (let round = 0; round < 3; round++) records += (await world.simulation.complete(member.fetch())).records.length
  return { partitions: member.assigned.flatMap(({ partitions }) => partitions).length, records }
}

t.test('a deletion of offsets that a kill has cut short holds nobody up, and can be asked for again', async (t) => {
  for (const isRepeated of [false, true]) {
    for (const delayMs of [0.5, 1, 2, 4]) {
      const { world, client } = await startDeserted()
      client.send('DeleteShareGroupOffsets', 0, DELETION)
      await world.simulation.run(delayMs)
      world.node.kill()
      await world.restart()
      const again = await world.connect()
      await prepareGroup(world, again, 'g')
      if (isRepeated) await again.request('DeleteShareGroupOffsets', 0, DELETION)
      t.same(await givenTo(world, again), { partitions: 4, records: 6 }, `killed after ${delayMs} ms`)
      await world.stop()
    }
  }
})

t.test('who joins a group while its offsets are deleted has state of its own', async (t) => {
  for (let delayMs = 1; delayMs <= 6; delayMs += 0.5) {
    const { world, client } = await startDeserted()
    const other = await world.connect()
    client.send('DeleteShareGroupOffsets', 0, DELETION)
    await world.simulation.run(delayMs)
    t.same(await givenTo(world, other), { partitions: 4, records: 6 }, `joined after ${delayMs} ms`)
    await world.stop()
  }
})

t.test('a group stays as long as its state cannot be deleted', async (t) => {
  const { world, client } = await startDeserted()
  world.node.disk.fault = (operation, path) =>
    operation === 'write' && path.includes('__share_group_state') ? 'full' : null
  const refused = await client.request('DeleteGroups', 2, { groupsNames: ['g', 'none'] })
  t.not(refused.results.find(({ groupId }) => groupId === 'g')?.errorCode, ErrorCode.NONE)
  t.equal(refused.results.find(({ groupId }) => groupId === 'none')?.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  world.node.disk.fault = null
  await world.simulation.run(15_000)
  const { results } = await client.request('DeleteGroups', 2, { groupsNames: ['g'] })
  t.match(results, [{ groupId: 'g', errorCode: ErrorCode.NONE }])
  await world.stop()
})

t.test('what a group had of a topic goes with it, also when a kill comes between the two', async (t) => {
  let goneCount = 0
  for (const delayMs of [0.5, 1, 2, 4]) {
    const { world, client } = await startDeserted()
    client.send('DeleteTopics', 6, { topics: TOPICS.map((name) => ({ name, topicId: ZERO_UUID })), timeoutMs: 1000 })
    await world.simulation.run(delayMs)
    world.node.kill()
    await world.restart()
    const again = await world.connect()
    const { topics } = await again.request('Metadata', 12, { topics: null })
    const areGone = !topics.some(({ name }) => TOPICS.includes(name ?? ''))
    await world.simulation.run(1000)
    const kept = new Map<string, boolean>()
    for (const index of [0, 1]) {
      const { read } = await again.fetch('__share_group_state', 0, { index })
      for (const { key, value } of read) kept.set(Buffer.from(key ?? []).toString('hex', 2), value !== null)
    }
    t.equal(kept.size, 4)
    if (areGone) t.same([...kept.values()], [false, false, false, false], `killed after ${delayMs} ms`)
    if (areGone) goneCount++
    await world.stop()
  }
  t.ok(goneCount > 0)
})
