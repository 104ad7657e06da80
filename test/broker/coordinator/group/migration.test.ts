// Groups that change kind while they are in use, and members of both protocols side by side.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
} from '../../../../protocol/messages/groups/consumer-protocol.ts'
import { Consumer, describeConsumers, settle } from './consumer/consumer.ts'
import { GroupFixture, type Member } from './harness.ts'

const VERSION = Uint8Array.of(0, 1)

function subscription(...topics: string[]): Uint8Array {
  const body = ConsumerProtocolSubscription.encodeBytes({ topics, userData: null, ownedPartitions: [] }, 1)
  return Buffer.concat([VERSION, body])
}

function assignment(partitions: readonly number[], userData: Uint8Array | null = null): Uint8Array {
  const assigned = [{ topic: 'orders', partitions: [...partitions] }]
  return Buffer.concat([VERSION, ConsumerProtocolAssignment.encodeBytes({ assignedPartitions: assigned, userData }, 1)])
}

function partitionsOf(bytes: Uint8Array): readonly number[] {
  return ConsumerProtocolAssignment.decode(bytes.subarray(2), 1).assignedPartitions[0]?.partitions ?? []
}

async function start(policy = 'bidirectional'): Promise<GroupFixture> {
  const world = new GroupFixture()
  world.config['group.consumer.migration.policy'] = policy
  await world.ready()
  return world
}

function classic(world: GroupFixture, groupInstanceId: string | null = null): Member {
  const protocols = [{ name: 'range', metadata: subscription('orders') }]
  return world.member('g', { protocols, groupInstanceId, sessionTimeoutMs: 45_000 })
}

/** A classic group of one that has all. */
async function classicGroup(world: GroupFixture, userData: Uint8Array | null = null): Promise<Member> {
  const member = classic(world)
  await world.complete(member.join())
  const assignments = [{ memberId: member.memberId, assignment: assignment([0, 1, 2, 3], userData) }]
  await world.complete(member.sendSync({ assignments }))
  return member
}

/** Joins again and fetches its assignment. */
async function again(world: GroupFixture, member: Member): Promise<readonly number[]> {
  await world.complete(member.join())
  const { errorCode, assignment: bytes } = await world.complete(member.sendSync())
  t.equal(errorCode, ErrorCode.NONE)
  return partitionsOf(bytes)
}

/** A consumer group with a member of each protocol; by `upgrade` it may become no classic one. */
async function mixedGroup(policy = 'upgrade') {
  const world = await start(policy)
  const young = new Consumer(world, 'g', 'young')
  await settle(world, [young], 2)
  const old = classic(world)
  await again(world, old)
  return { world, young, old }
}

t.test('a classic group becomes a consumer group when a member of the newer protocol comes', async (t) => {
  const world = await start()
  const old = await classicGroup(world)
  await old.commit(5n)
  const young = new Consumer(world, 'g', 'young')
  t.equal(await young.heartbeat(), 0)
  t.equal(young.epoch, 2, 'generations go on as epochs')
  t.same(young.owned, [], 'the other has everything')
  t.equal(await old.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
  owns(old, [0, 1, 2, 3])
  t.same(await again(world, old), [0, 1], 'it is told to give two up')
  t.match(old.lastJoin, { leader: '', members: { length: 0 } }, 'trap 23: it follows, whoever led before')
  t.equal(await old.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS, 'until it says that it has')
  owns(old, [0, 1])
  t.same(await again(world, old), [0, 1])
  t.equal(await old.heartbeat(), ErrorCode.NONE)
  await settle(world, [young], 2)
  t.same(young.owned, ['orders-2', 'orders-3'])
  const { members } = await describeConsumers(world, 'g')
  t.same(members.map(({ memberType }) => memberType).sort(), [0, 1])
  t.equal(await world.fetch('g'), 5n, 'offsets stay')
  t.equal(await old.commit(6n), ErrorCode.NONE)
})

/** What it says of itself when it joins. */
function owns(member: Member, partitions: number[]): void {
  const ownedPartitions = [{ topic: 'orders', partitions }]
  const said = { topics: ['orders'], userData: null, ownedPartitions }
  const metadata = Buffer.concat([VERSION, ConsumerProtocolSubscription.encodeBytes(said, 1)])
  member.options = { ...member.options, protocols: [{ name: 'range', metadata }] }
}

t.test('a consumer group becomes a classic one when the last member of the newer protocol goes', async (t) => {
  const { world, young, old } = await mixedGroup('bidirectional')
  await world.run(1_100)
  t.equal(await young.leave(), 0)
  t.match(await world.describe('g'), { errorCode: 0, groupState: 'PreparingRebalance', protocolType: 'consumer' })
  t.equal(await old.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
  const joined = await world.complete(old.join())
  t.equal(joined.leader, old.memberId, 'it leads, and assigns')
  world.crash()
  await world.ready()
  t.equal((await world.describe('g')).errorCode, 0, 'a classic group in the log, too')
})

t.test('a crash right after that: the members are told to join all the same', async (t) => {
  const { world, young, old } = await mixedGroup('bidirectional')
  await world.run(1_100)
  t.equal(await young.leave(), 0)
  world.crash()
  await world.ready()
  t.equal(await old.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
})

t.test('a static member may change protocol, and with it the group, which it leads then', async (t) => {
  const world = await start()
  const young = new Consumer(world, 'g', 'young', { instanceId: 'one' })
  await settle(world, [young], 2)
  const old = classic(world, 'one')
  await world.complete(old.join())
  t.equal((await world.complete(old.sendSync())).errorCode, ErrorCode.ILLEGAL_GENERATION, 'once more')
  t.equal((await world.complete(old.join())).leader, old.memberId)
  const assignments = [{ memberId: old.memberId, assignment: assignment([0, 1, 2, 3]) }]
  t.equal((await world.complete(old.sendSync({ assignments }))).errorCode, ErrorCode.NONE)
  t.match(await world.describe('g'), { groupState: 'Stable', protocolType: 'consumer' })
  const back = new Consumer(world, 'g', 'back', { instanceId: 'one' })
  await settle(world, [back], 2)
  t.same(back.owned.length, 4)
  t.equal((await describeConsumers(world, 'g')).members.length, 1)
})

t.test('who waits for a response when the group changes kind is told to join again', async (t) => {
  const world = await start()
  await classicGroup(world)
  const waiting = classic(world)
  const joining = waiting.join()
  await world.run(10)
  await new Consumer(world, 'g', 'young').heartbeat()
  t.equal((await world.complete(joining)).errorCode, ErrorCode.REBALANCE_IN_PROGRESS)
})

t.test('an assignor that keeps data of its own in assignments keeps its group classic', async (t) => {
  const world = await start()
  const old = await classicGroup(world, Uint8Array.of(1))
  const response = await new Consumer(world, 'g', 'young').send()
  t.equal(response.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  t.match(response.errorMessage, /unsupported custom assignor/)
  t.equal(await old.heartbeat(), ErrorCode.NONE)
})

t.test('group.consumer.migration.policy', async (t) => {
  for (const policy of ['disabled', 'DOWNGRADE']) {
    const world = await start(policy)
    const old = await classicGroup(world)
    t.equal((await new Consumer(world, 'g', 'young').send()).errorCode, ErrorCode.GROUP_ID_NOT_FOUND, policy)
    t.equal(await old.heartbeat(), ErrorCode.NONE)
  }
  const none = await start('disabled')
  await new Consumer(none, 'g', 'young').heartbeat()
  const refused = await none.complete(classic(none).sendJoin())
  t.equal(refused.errorCode, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  const mixed = await mixedGroup()
  await mixed.young.leave()
  t.equal((await describeConsumers(mixed.world, 'g')).groupState, 'Assigning', 'a consumer group of classic members')
})

t.test('members of the older protocol get what the last one of the newer protocol leaves', async (t) => {
  const { world, young, old } = await mixedGroup()
  for (let round = 0; round < 4; round++) {
    await young.heartbeat()
    if ((await old.heartbeat()) !== ErrorCode.NONE) await again(world, old)
    await world.run(1100)
  }
  t.equal(await old.heartbeat(), ErrorCode.NONE)
  await young.leave()
  await world.run(1100)
  t.equal(await old.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
  t.same(await again(world, old), [0, 1, 2, 3])
  t.equal(await old.heartbeat(), ErrorCode.NONE)
})

/** A classic group of one that has all, and says so when somebody else joins. Nothing is assigned anew yet. */
async function joinedBySecond() {
  const world = await start()
  const old = await classicGroup(world)
  owns(old, [0, 1, 2, 3])
  const second = classic(world)
  const joining = world.complete(second.join())
  await world.complete(old.join())
  await joining
  return { world, old, second }
}

t.test('cooperative members keep what they have while their group changes kind between two generations', async (t) => {
  const { world } = await joinedBySecond()
  // What was assigned is forgotten, and all go on with it until they have joined again.
  classic(world)
    .join()
    .catch(() => {})
  await world.run(10)
  const young = new Consumer(world, 'g', 'young')
  await settle(world, [young], 3)
  t.same(young.owned, [])
})

t.test('what a member has left behind is given to others when the group changes kind right then', async (t) => {
  const world = await start()
  const [a, b] = [classic(world, 'one'), classic(world)]
  await world.complete(Promise.all([a.join(), b.join()]))
  await assign(
    world,
    [a, b],
    [
      [0, 1],
      [2, 3],
    ],
  )
  await b.leave()
  const back = new Consumer(world, 'g', 'back', { instanceId: 'one' })
  await settle(world, [back], 3)
  t.equal(back.owned.length, 4)
})

/** By the leader, whoever that is. */
async function assign(world: GroupFixture, members: readonly Member[], partitions: readonly number[][]): Promise<void> {
  const assignments = members.map(({ memberId }, index) => ({ memberId, assignment: assignment(partitions[index]!) }))
  const leads = ({ memberId, leaderId }: Member) => memberId === leaderId
  const synced = members.filter((one) => !leads(one)).map((one) => world.complete(one.sendSync()))
  await world.complete(members.find(leads)!.sendSync({ assignments }))
  await Promise.all(synced)
}

t.test('what a leader has taken from a member stays with it until that has given it up', async (t) => {
  const { world, old, second } = await joinedBySecond()
  await assign(world, [old, second], [[0, 1], []])
  // It is still at work, and has not looked at its answer.
  const young = new Consumer(world, 'g', 'young')
  await settle(world, [young], 2)
  t.same(young.owned, [])
  owns(old, [0, 1])
  await again(world, old)
  await again(world, second)
  await settle(world, [young], 3)
  t.equal(young.owned.length, 1)
})

t.test('a group that becomes classic while partitions move between members has them join', async (t) => {
  const world = await start()
  const young = new Consumer(world, 'g', 'young', { instanceId: 'one' })
  await settle(world, [young], 2)
  const waiting = classic(world)
  t.same(await again(world, waiting), [], 'the other has yet to give it up')
  const old = classic(world, 'one')
  await world.complete(old.join())
  t.match(await world.describe('g'), { groupState: 'PreparingRebalance', protocolType: 'consumer' })
})

t.test('members of the older protocol alone learn of topics that grow', async (t) => {
  const { world, young, old } = await mixedGroup()
  await young.leave()
  for (let round = 0; round < 4; round++) {
    await world.run(1100)
    if ((await old.heartbeat()) !== ErrorCode.NONE) await again(world, old)
  }
  t.equal(await old.heartbeat(), ErrorCode.NONE)
  world.topics.set('orders', { id: world.topics.idOf('orders')!, partitionCount: 6 })
  world.coordinator.onTopicsChanged(['orders'])
  await world.run(1100)
  t.equal(await old.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
  t.same(await again(world, old), [0, 1, 2, 3, 4, 5])
})

t.test('who comes before the first generation is not given epoch 0, which is for joining', async (t) => {
  const world = await start()
  classic(world)
    .join()
    .catch(() => {})
  await world.run(100)
  const young = new Consumer(world, 'g', 'young', { topics: [], regex: 'ord.*' })
  t.equal(await young.heartbeat(), 0)
  t.ok(young.epoch > 0)
})

for (const topics of [['orders'], ['orders', 'payments']]) {
  t.test(`a leader that assigned what there is not, or twice, does no harm (${topics.join()})`, async (t) => {
    const world = await start()
    const [a, b] = [classic(world), classic(world)]
    await world.complete(Promise.all([a.join(), b.join()]))
    const leader = a.leaderId === a.memberId ? a : b
    const assignments = [
      { memberId: a.memberId, assignment: assignment([0, 1, 2, 7, 2 ** 31 - 1]) },
      { memberId: b.memberId, assignment: assignment([1, 2, 3, -1]) },
    ]
    const follower = world.complete((leader === a ? b : a).sendSync())
    await world.complete(leader.sendSync({ assignments }))
    await follower
    const young = new Consumer(world, 'g', 'young', { topics })
    t.equal(await young.heartbeat(), 0)
    const first = (await describeConsumers(world, 'g')).members.flatMap(({ assignment: { topicPartitions } }) =>
      topicPartitions.flatMap(({ topicName, partitions }) => partitions.map((one) => `${topicName}-${one}`)),
    )
    t.equal(new Set(first).size, first.length, 'Kafka does not load what two own')
    for (let round = 0; round < 6; round++) {
      t.equal(await young.heartbeat(), 0)
      for (const old of [a, b]) if ((await old.heartbeat()) !== ErrorCode.NONE) await again(world, old)
      await world.run(1100)
    }
    const { members, groupState } = await describeConsumers(world, 'g')
    t.equal(groupState, 'Stable')
    const owned = members.flatMap(({ assignment: { topicPartitions } }) =>
      topicPartitions.flatMap(({ topicName, partitions }) => partitions.map((one) => `${topicName}-${one}`)),
    )
    const expected = topics.flatMap((topic) => [0, 1, 2, 3].map((one) => `${topic}-${one}`))
    t.same(owned.sort(), expected)
  })
}

t.test('a classic group may become a consumer group while its members agree on another assignor', async (t) => {
  const world = await start()
  const protocols = ['range', 'sticky'].map((name) => ({ name, metadata: subscription('orders') }))
  const [first, second] = [classic(world), classic(world)]
  for (const member of [first, second]) member.options = { ...member.options, protocols }
  await world.complete(Promise.all([first.join(), second.join()]))
  const assignments = [first, second].map(({ memberId }, index) => ({ memberId, assignment: assignment([index]) }))
  await world.complete(Promise.all([first, second].map((member) => member.sendSync({ assignments }))))
  // The first one no longer knows the assignor in use, and waits for the second.
  first.options = { ...first.options, protocols: protocols.slice(1) }
  const joining = first.sendJoin()
  await world.run(1)
  const young = new Consumer(world, 'g', 'young')
  t.equal(await young.heartbeat(), ErrorCode.NONE)
  t.equal((await world.complete(joining)).errorCode, ErrorCode.REBALANCE_IN_PROGRESS)
  t.equal((await describeConsumers(world, 'g')).members.length, 3)
})
