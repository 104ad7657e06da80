// The ACLs and quotas of a whole cluster, and what a caller with few rights can do and see.

import t from 'tap'
import { AclsEdit } from '../../../broker/metadata/acls-image.ts'
import { visibleStatus } from '../../../broker/mirror/visibility.ts'
import { alterQuotas, listQuotas } from '../../../client/admin/quotas.ts'
import { AUTHORIZER, add, linesOf, revoke } from './acl-lines.ts'
import { commit, join, messagesOf, withOrders } from './consumers.ts'
import { SOURCE } from './mirrored.ts'
import { ScriptedSource } from './scripted-source.ts'

const SECURED = { ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' }
const BOTH = { properties: SECURED, sourceProperties: SECURED }
const OPEN = { properties: { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true' } }
const PATTERNS = { copiesAcls: true, copiesAclPatterns: true }

const update = (world, settings) => world.operate('update', { settings })

t.test(
  'ACL patterns: they are copied as they are, denials first, but none for the cluster or its own topics',
  async (t) => {
    const { world, source, target, settle } = await withOrders(BOTH)
    await target.create('ordinary')
    await commit(source, 'orders', 1)
    const copied = [
      'allow ida all topic ord*',
      'allow ida read group *',
      'allow ida read topic later',
      'allow ida write transactionalId *',
      'deny eve all topic *',
    ]
    await add(source, ...copied, 'allow ida all cluster kafka-cluster', 'deny * all cluster kafka-cluster')
    await add(source, 'allow ida all user *', 'allow ida describe delegationToken *')
    await add(source, 'allow bob read topic ordinary', 'allow bob read topic __milena_audit')
    await t.rejects(update(world, { ...PATTERNS, topics: ['orders'] }), /only a mirror of all topics/)
    await t.rejects(update(world, { copiesAclPatterns: true }), /only together/)
    const added = t.capture(AclsEdit.prototype, 'add', AclsEdit.prototype.add)
    await update(world, PATTERNS)
    await settle()
    t.same([...new Set(added().map(({ args }) => args[0].principal))], ['User:eve', 'User:ida'])
    await target.create('later')
    await settle()
    t.same(await linesOf(target), copied)
    t.match(
      messagesOf(await world.operate('describe')),
      /own topics.*User:ida on topic ord\*.*\n.*not copied.*on cluster/,
    )
    await update(world, { copiesAclPatterns: false })
    await settle()
    t.same(await linesOf(target), [
      'allow ida all topic orders',
      'allow ida read group app',
      'deny eve all topic bills',
      'deny eve all topic orders',
    ])
  },
)

t.test('ACL patterns: no allowance reaches a promoted topic without the denials that limit it', async (t) => {
  const { world, source, target, settle } = await withOrders(BOTH)
  const kept = ['allow * read topic bi*', 'deny eve read topic *', 'deny max read topic bikes']
  await add(source, ...kept, 'allow bob write topic *')
  await update(world, PATTERNS)
  await world.promote({ topics: ['bills'] })
  await revoke(source, ...kept, 'allow bob write topic *')
  await add(source, 'deny ida all topic bills', 'allow ida all topic *')
  await settle()
  t.same(await linesOf(target), kept)
  t.match(
    messagesOf(await world.operate('describe')),
    /denials are not copied.*topic bills\n.*promoted topics: User:ida on topic \*/,
  )
})

t.test("quotas: they follow the source on request, and this cluster's own values stay", async (t) => {
  const { world, source, target } = await withOrders()
  const set = (side, user, rate) => side.run(alterQuotas, { user }, { producer_byte_rate: rate })
  const rates = async () => {
    await world.simulation.run(11_000)
    return (await target.run(listQuotas)).map(({ entity, values }) => `${entity.user} ${values.producer_byte_rate}`)
  }
  await set(target, 'own', 1)
  for (const user of [null, 'changed', 'gone', 'own']) await set(source, user, 1000)
  t.same(await rates(), ['own 1'])
  await update(world, { copiesQuotas: true })
  t.same(await rates(), ['null 1000', 'changed 1000', 'gone 1000', 'own 1'])
  await world.operate('pause')
  await set(target, 'changed', 2)
  world.takeDown(1, 'kill')
  await world.startAll()
  await set(source, null, 2000)
  for (const user of ['changed', 'gone']) await set(source, user, null)
  t.match(
    messagesOf(await world.promote()),
    /warning quotas: .*: producer_byte_rate of user own\nnote .*own clients.*default/,
  )
  await set(source, null, null)
  t.same(await rates(), ['null 2000', 'changed 2', 'own 1'])
})

t.test("quotas: a promotion waits while they cannot be read, and a vendor's own are named", async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  source.create('orders')
  source.versions.DescribeClientQuotas = 0
  source.DescribeClientQuotas = () => ({ errorCode: 31, errorMessage: null, entries: null })
  await world.mirror({ copiesQuotas: true })
  await world.operate('promote')
  await world.until(({ topics }) => /quotas cannot be read: .*right DescribeConfigs/.test(topics[0].waitingFor))
  const entries = [['user'], ['client-id', 'tenant']].map((types) => ({
    entity: types.map((entityType) => ({ entityType, entityName: 'a' })),
    values: ['producer_byte_rate', 'odd_rate'].map((key) => ({ key, value: 5 })),
  }))
  source.DescribeClientQuotas = () => ({ errorCode: 0, errorMessage: null, entries })
  t.match(
    messagesOf(await world.promote()),
    /invalid here: .*odd_rate of user a, producer_byte_rate of client-id a and/,
  )
  t.same(await target.run(listQuotas), [{ entity: { user: 'a' }, values: { producer_byte_rate: 5 } }])
})

t.test('quotas: turning their copy on, or giving it another source, needs AlterConfigs on the cluster', async (t) => {
  const { world, target } = await withOrders(OPEN)
  await update(world, { copiesQuotas: true })
  await add(target, 'allow * alter cluster kafka-cluster')
  const denied = /needs the right AlterConfigs/
  await t.rejects(world.operate('update', { settings: { source: SOURCE }, login: {} }), denied)
  await update(world, { copiesQuotas: false })
  await t.rejects(update(world, { copiesQuotas: true }), denied)
  await t.rejects(world.operate('create', { name: 'other', settings: { source: SOURCE, copiesQuotas: true } }), denied)
})

t.test('no result names a topic or a group that the caller may not describe', async (t) => {
  const { world, source, target, settle } = await withOrders({ ...OPEN, sourceProperties: { 'num.partitions': '7' } })
  for (const side of [target, source]) await side.create('orders-taken')
  await commit(source, 'orders', 3)
  await join(source, 'orders')
  await update(world, { exclude: ['orders-new'], groups: ['app', 'app-typo'] })
  await source.create('orders-new')
  const results = async () => {
    const promoted = await world.operate('promote')
    await settle()
    const check = await world.operate('check', { settings: { source: SOURCE, groups: ['app-typo'] } })
    return [await world.operate('describe'), await world.operate('list'), promoted, check]
  }
  const names = /orders|\bapp\b|num.partitions/
  const full = await results()
  for (const result of full) t.match(JSON.stringify(result), names)
  await add(target, 'deny * all topic orders*', 'deny * all group app*', 'allow * alter cluster kafka-cluster')
  const limited = await results()
  for (const result of limited) t.notMatch(JSON.stringify(result), names)
  const [status] = limited
  t.match(status, { topics: [{ name: 'bills', hasObstacles: true }], hiddenTopicCount: 1 })
  t.match(messagesOf(status), /^error topics: the details need/m)
  await t.rejects(update(world, { exclude: status.settings.exclude }), /the excluded topics must be/)
  await t.rejects(world.operate('promote', { topics: ['o*'] }), /has no topic o\*/)
  const useless = { name: 'other', settings: { source: SOURCE, exclude: ['*-new'] } }
  await t.rejects(world.operate('create', useless), /topics: the details need/)
  // This status does not say which groups its texts name.
  const { groups, obstacles, ...ofRelease } = full[0]
  const access = { isRestricted: true, allows: (_operation, type) => type === 'topic', allowsCluster: () => true }
  t.notMatch(JSON.stringify(visibleStatus(access, ofRelease)), /\bapp\b/)
})
