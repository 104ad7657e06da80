import t from 'tap'
import { alterConfigs, topicResource } from '../../../client/admin/configs.ts'
import { foreignVersion, REGISTRY, RegistryClient, record } from '../../service/registry/client.ts'
import { messagesOf } from './consumers.ts'
import { Mirrored, SOURCE } from './mirrored.ts'

async function withRegistries() {
  const world = await Mirrored.with({ properties: REGISTRY, sourceProperties: REGISTRY })
  const there = new RegistryClient({ simulation: world.simulation, node: () => world.sourceNode })
  await there.register('first', record('First'))
  return {
    world,
    there,
    here: new RegistryClient(world),
    check: () => world.operate('check', { settings: { source: SOURCE } }),
  }
}

t.test('schemas: they keep their ids, and the registry is read-only until the promotion', async (t) => {
  const { world, there, here } = await withRegistries()
  t.same(await here.get('/subjects'), [])
  t.same((await world.mirror()).topics, ['_schemas'], 'a read has not taken the name')
  await world.caughtUp()
  t.same(await here.get('/subjects'), ['first'])
  const id = await there.register('second', record('Second'))
  await world.caughtUp()
  t.same(await here.get(`/schemas/ids/${id}`), await there.get(`/schemas/ids/${id}`))
  t.equal(await here.register('second', record('Second')), id, 'a known schema is no change')
  const refusal = { error_code: 42205, message: /read-only while the mirror move fills it/ }
  t.match((await here.call('POST', '/subjects/third/versions', record('Third'))).body, refusal)
  t.match((await here.call('DELETE', '/subjects/first')).body, refusal)
  await world.promote()
  t.equal(await here.register('third', record('Third')), id + 1)
})

t.test('schemas: a registry that has its own is an error', async (t) => {
  const { here, check } = await withRegistries()
  await here.register('own', record('Own'))
  t.match(messagesOf(await check()), /^error topic _schemas: .*would mean other schemas/)
})

t.test('schemas: a check lists those that will not be served as they were', async (t) => {
  const { world, check } = await withRegistries()
  const gone = foreignVersion(':.old:gone', 1, 1, { schemaType: 'XSD', schema: '<a/>' })
  const written = [
    foreignVersion(':.test:a', 1, 1, record('A')),
    ...[gone, [gone[0], null]],
    foreignVersion('xml', 1, 2, { schemaType: 'XSD', schema: '<a/>' }),
    foreignVersion('referring', 1, 3, {
      ...record('B'),
      references: [{ name: 'First', subject: 'first', version: 1 }],
    }),
    [
      { keytype: 'CONFIG', subject: 'nickname', magic: 0 },
      { alias: 'first', validateFields: true },
    ],
  ]
  await world.source.run(alterConfigs, topicResource('_schemas'), { 'milena.registry.protection': 'off' })
  await world.source.produce(
    '_schemas',
    written.map((pair) => pair.map((one) => one && JSON.stringify(one))),
  )
  t.match(messagesOf(await check()), /^.*XSD.*: xml\n.*validateFields.*: nickname$/)
})
