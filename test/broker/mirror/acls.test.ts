import t from 'tap'
import { AclsEdit } from '../../../broker/metadata/acls-image.ts'
import { createAcls } from '../../../client/admin/acls.ts'
import { setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { AUTHORIZER, aclOf, add, linesOf, revoke } from './acl-lines.ts'
import { messagesOf, withOrders } from './consumers.ts'

const SECURED = { ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' }
const BOTH = { properties: SECURED, sourceProperties: SECURED }

const copyAcls = (world, copiesAcls = true) => world.operate('update', { settings: { copiesAcls } })
const commit = (side, id, topic) =>
  side.run(setGroupOffsets, { id, type: 'classic' }, [{ topic, partition: 0, offset: 0n }])

async function useTransactionalId(side, key) {
  await side.send('FindCoordinator', { key, keyType: 1 }, { maxVersion: 3 })
  await side.world.simulation.run(1000)
  await side.send('InitProducerId', { transactionalId: key, transactionTimeoutMs: 60_000 })
}

t.test('ACLs: they are copied on request, and only for what the mirror brings', async (t) => {
  const { world, source, target, settle } = await withOrders(BOTH)
  await target.create('ordinary')
  await commit(target, 'ours', 'ordinary')
  await useTransactionalId(target, 'ours-1')
  for (const id of ['app', 'ours', '*']) await commit(source, id, 'orders')
  await add(
    source,
    ...['allow ida all topic ord*', 'allow ida read topic ordinary', 'deny * delete topic *'],
    ...['allow ida alter cluster kafka-cluster', 'allow ida read group *', 'allow stranger read group other'],
    ...['allow ida write transactionalId app-*', 'deny ida write transactionalId app-7'],
    ...['allow ida write transactionalId ours-*', 'deny * describe transactionalId a*'],
  )
  await settle()
  t.same(await linesOf(target), [])
  await copyAcls(world)
  await settle()
  await useTransactionalId(target, 'app-1')
  const messages = messagesOf(await world.promote())
  t.same(await linesOf(target), [
    'allow ida all topic orders',
    'allow ida read group app',
    'allow ida write transactionalId app-*',
    'deny * delete topic bills',
    'deny * delete topic orders',
    'deny * describe transactionalId app-*',
    'deny ida write transactionalId app-7',
  ])
  t.match(messages, /only for the names.*: User:ida on group \*, User:ida on topic ord\*/)
  t.match(messages, /not copied.*cluster kafka-cluster.*topic ordinary.*transactionalId ours-\*.*group other/)
})

t.test("ACLs: denials come first and go last, and only the mirror's own are revoked", async (t) => {
  const { world, source, target, settle } = await withOrders(BOTH)
  const [own, promoted] = ['allow ida read topic orders', 'allow ida read topic bills']
  const limited = ['allow * write topic orders', 'deny eve write topic orders']
  const watch = (change) => {
    const calls = t.capture(AclsEdit.prototype, change, AclsEdit.prototype[change])
    return () => [...new Set(calls().map(({ args }) => args[0].principal))]
  }
  await add(target, own)
  await add(source, own, promoted, ...limited)
  const added = watch('add')
  await copyAcls(world)
  await world.promote({ topics: ['bills'] })
  t.same(added(), ['User:eve', 'User:*', 'User:ida'])
  world.takeDown(1, 'crash')
  await world.startAll()
  await revoke(source, own, promoted, ...limited)
  const removed = watch('remove')
  await settle()
  t.same(await linesOf(target), [promoted, own])
  t.same(removed(), ['User:*', 'User:eve'])
})

t.test('ACLs: a promotion waits while this cluster cannot enforce them', async (t) => {
  const { world, source } = await withOrders({ sourceProperties: SECURED })
  await add(source, 'allow ida read topic orders')
  await copyAcls(world)
  await world.operate('promote')
  await world.until(({ topics }) => /set authorizer.class.name/.test(topics[0].waitingFor))
  await copyAcls(world, false)
  t.equal((await world.promote()).state, 'promoted')
})

t.test("ACLs: a denial stays while the source has it, also where the allowance is this cluster's own", async (t) => {
  const { world, source, target, settle } = await withOrders(BOTH)
  const allowances = ['allow * read group *', 'allow * write transactionalId app-*']
  const denials = ['deny eve read group app', 'deny eve write transactionalId app-*']
  await commit(source, 'app', 'orders')
  await add(target, ...allowances)
  await add(source, allowances[1], ...denials)
  await copyAcls(world)
  await settle()
  t.same(await linesOf(target), [...allowances, ...denials])
  await world.promote({ topics: ['orders'] })
  await useTransactionalId(target, 'app-1')
  await settle()
  t.same(await linesOf(target), [...allowances, ...denials])
  await revoke(source, ...denials)
  await settle()
  t.same(await linesOf(target), allowances)
})

t.test(
  'ACLs: an allowance is not copied if a denial for a role limits it, because nobody has roles here',
  async (t) => {
    const sourceProperties = { ...SECURED, 'milena.acl.groups.claim.name': 'groups' }
    const { world, source, target } = await withOrders({ ...BOTH, sourceProperties })
    await add(source, 'allow * read topic *')
    await source.run(createAcls, [{ ...aclOf('deny * read topic bi*'), principal: 'Group:guests' }])
    await copyAcls(world)
    t.match(messagesOf(await world.promote()), /error ACLs: .*only the denials of users.*: Group:guests on topic bi\*/)
    t.same(await linesOf(target), ['allow * read topic orders'])
  },
)
