// A classic group ends with the partitions of a topic that appeared too late for its leader's assignment.

import t from 'tap'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { ConsumerProtocolAssignment } from '../../../../../protocol/messages/groups/consumer-protocol.ts'
import { SimulatedCluster } from '../../../../harness/cluster.ts'
import { GroupFixture, subscription } from '../harness.ts'

const { NONE, REBALANCE_IN_PROGRESS } = ErrorCode

function assignmentOf(byTopic: Record<string, number[]>): Uint8Array {
  const assignedPartitions = Object.entries(byTopic).map(([topic, partitions]) => ({ topic, partitions }))
  const body = ConsumerProtocolAssignment.encodeBytes({ assignedPartitions, userData: null }, 0)
  return Buffer.concat([Uint8Array.of(0, 0), body])
}

/** One member that subscribes to `orders`, which exists, and to `late`, which does not. */
async function start() {
  const world = new GroupFixture()
  await world.ready()
  const member = world.member('g', { protocols: [{ name: 'range', metadata: subscription('orders', 'late') }] })
  const create = () => {
    world.topics.set('late', { id: 'AAAAAAAAAAAAAAAAAAAAAw', partitionCount: 1 })
    world.coordinator.onTopicsChanged(['late'])
  }
  const assign = async (assignment: Uint8Array, meanwhile = () => {}) => {
    await world.complete(member.join())
    meanwhile()
    await world.complete(member.sendSync({ assignments: [{ memberId: member.memberId, assignment }] }))
  }
  return { world, member, create, assign }
}

t.test('the group rebalances when the topic appears, and only once', async (t) => {
  for (const empty of [new Uint8Array(), assignmentOf({ orders: [0] }), assignmentOf({ late: [] })]) {
    const { world, member, create, assign } = await start()
    await assign(empty)
    t.equal(await member.heartbeat(), NONE, 'the topic does not exist, and an existing one is left out on purpose')
    create()
    t.equal(await member.heartbeat(), REBALANCE_IN_PROGRESS)
    await assign(empty)
    world.coordinator.onTopicsChanged(['late', 'orders'])
    t.equal(await member.heartbeat(), NONE)
  }
})

t.test('a topic that appears while the leader assigns causes a rebalance only if it is left out', async (t) => {
  for (const [assignment, errorCode] of [
    [assignmentOf({}), REBALANCE_IN_PROGRESS],
    [assignmentOf({ late: [0] }), NONE],
    [Buffer.from('not of the consumer protocol'), NONE],
  ] as const) {
    const { member, create, assign } = await start()
    await assign(assignment, create)
    t.equal(await member.heartbeat(), errorCode)
  }
})

t.test('a next generation, whose leader asks a broker that lags, does not use up the rebalance', async (t) => {
  const { member, create, assign } = await start()
  await assign(assignmentOf({}), create)
  await assign(assignmentOf({}))
  t.equal(await member.heartbeat(), REBALANCE_IN_PROGRESS)
})

t.test('a coordinator that takes over finds the topic unassigned', async (t) => {
  const { world, member, create, assign } = await start()
  await assign(assignmentOf({ orders: [0] }), create)
  world.kill()
  await world.ready()
  t.equal(await member.heartbeat(), REBALANCE_IN_PROGRESS)
  await assign(assignmentOf({ orders: [0], late: [0] }))
  world.kill()
  await world.ready()
  t.equal(await member.heartbeat(), NONE, 'a complete assignment stays')
})

t.test("a leader whose Metadata request creates the topic at another broker gets the topic's partitions", async (t) => {
  const cluster = await SimulatedCluster.start(3, { 'num.partitions': '2' })
  const first = await cluster.connect(1)
  const find = () => first.request('FindCoordinator', 2, { key: 'g', keyType: 0 })
  await find()
  await cluster.simulation.run(1000)
  const { nodeId } = await find()
  const coordinator = await cluster.connect(nodeId)
  const other = await cluster.connect((nodeId % 3) + 1)
  // The response that creates a deleted topic again does not show it, like one to which the controller is too slow.
  await other.createTopic('late')
  await other.request('DeleteTopics', 5, { topicNames: ['late'], timeoutMs: 1000 })
  const protocols = [{ name: 'range', metadata: subscription('late') }]
  const joining = { groupId: 'g', sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000, protocolType: 'consumer' }
  const assigned: number[][] = []
  for (let memberId = '', errorCode = -1; errorCode !== NONE && assigned.length < 5;) {
    const joined = await coordinator.request('JoinGroup', 2, { ...joining, memberId, protocols })
    memberId = joined.memberId
    const { topics } = await other.request('Metadata', 6, { topics: [{ name: 'late' }], allowAutoTopicCreation: true })
    const late = topics[0]!.partitions.map(({ partitionIndex }) => partitionIndex)
    assigned.push(late)
    const member = { groupId: 'g', generationId: joined.generationId, memberId }
    await coordinator.request('SyncGroup', 2, {
      ...member,
      assignments: [{ memberId, assignment: assignmentOf({ late }) }],
    })
    await cluster.simulation.run(3000)
    ;({ errorCode } = await coordinator.request('Heartbeat', 2, member))
  }
  t.same(assigned, [[], [0, 1]])
})
