// Joins of classic groups that meet the group at a bad moment.

import t from 'tap'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { form, GroupFixture, subscription } from '../harness.ts'

async function start(delayMs: number): Promise<GroupFixture> {
  const world = new GroupFixture({ config: { 'group.initial.rebalance.delay.ms': delayMs } })
  await world.ready()
  return world
}

t.test('who comes while the first rebalance has lost its only member is let in', async (t) => {
  const world = await start(20)
  const [a, b] = [world.member('g'), world.member('g')]
  a.join().catch(() => {})
  await world.run(10)
  await a.leave()
  t.equal((await world.complete(b.join())).errorCode, ErrorCode.NONE)
})

t.test('a static member that comes back with too much is refused alone', async (t) => {
  const world = await start(5000)
  await form(world, world.member('g', { groupInstanceId: 'a' }), world.member('g', { groupInstanceId: 'b' }))
  const waiting = world.member('other').join()
  await world.run(10)
  const protocols = [{ name: 'range', metadata: new Uint8Array(1_100_000) }]
  const refused = await world.complete(world.member('g', { groupInstanceId: 'a', protocols }).sendJoin())
  t.not(refused.errorCode, ErrorCode.NONE)
  t.equal((await world.complete(waiting)).errorCode, ErrorCode.NONE)
})

t.test('a client with the longest name there is joins', async (t) => {
  const world = await start(0)
  const member = world.member('g', { clientId: 'n'.repeat(32_767) })
  t.equal((await world.complete(member.join())).errorCode, ErrorCode.NONE)
})

t.test('a static member comes back to its place in a full group', async (t) => {
  const world = await start(20)
  world.config['group.max.size'] = 2
  const [a, b] = [world.member('g', { groupInstanceId: 'one' }), world.member('g')]
  await form(world, a, b)
  t.equal((await world.complete(world.member('g', { groupInstanceId: 'one' }).join())).errorCode, ErrorCode.NONE)
  const stranger = world.member('g', { groupInstanceId: 'two' })
  t.equal((await world.complete(stranger.sendJoin())).errorCode, ErrorCode.GROUP_MAX_SIZE_REACHED)
  t.equal(await b.heartbeat(), ErrorCode.NONE)
})

t.test('a static member that comes back changes nothing where as many prefer one protocol as the other', async (t) => {
  const world = await start(20)
  const protocols = (...names: string[]) => names.map((name) => ({ name, metadata: subscription('orders') }))
  const own = { protocols: protocols('range', 'sticky'), groupInstanceId: 'one' }
  const other = world.member('g', { protocols: protocols('sticky', 'range') })
  await form(world, world.member('g', own), other)
  await world.complete(world.member('g', own).join())
  t.equal(await other.heartbeat(), ErrorCode.NONE)
})
