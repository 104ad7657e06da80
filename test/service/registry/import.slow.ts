// The import of a registry through its REST API, from a simulated node that poses as other registries too.

import t from 'tap'
import { planImport, writeImport } from '../../../client/registry/import/import.ts'
import { readRegistry } from '../../../client/registry/import/reader.ts'
import { retryingClient } from '../../../client/registry/import/retrying-client.ts'
import { RegistryClient as Client } from '../../../client/registry/registry-client.ts'
import { NetworkError } from '../../../host/network.ts'
import { Nodes } from '../../harness/nodes.ts'
import { foreignBatch, foreignVersion, REGISTRY, RegistryClient, record } from './client.ts'

const setting = (keytype: string, subject: string | null, members: object) =>
  [{ keytype, subject, magic: 0 }, members] as const
const bill = (subject: string, version: number) => ({
  references: [{ name: 'Money', subject, version }],
  schema: '{ "name": "Bill", "type": "record", "fields": [{"name": "sum", "type": "Money"}] }',
})
const ignore = () => {}
const reply = (status: number, body: unknown) => ({ status, body: Buffer.from(JSON.stringify(body)) })

async function start(records: Parameters<typeof foreignBatch> = [], properties = {}) {
  const nodes = await Nodes.start(1, { ...REGISTRY, ...properties })
  if (records.length > 0) {
    const kafka = await nodes.connect(1)
    await kafka.createTopic('_schemas', 1, { 'cleanup.policy': 'compact' })
    await kafka.produce('_schemas', foreignBatch(...records))
  }
  const registry = new RegistryClient(nodes).with({ 'confluent-client-version': 'any' })
  /** `proxy` gets each URL, which it may change, and a function that passes the request on. */
  const clientVia = (proxy = (_url, pass) => pass()) => {
    const send = async ({ url: text, method, body }) => {
      const url = new URL(text)
      return await proxy(url, async (change = (value) => value) => {
        const response = await registry.send(method, url.pathname + url.search, body)
        return reply(response.status, change(response.body))
      })
    }
    return retryingClient(nodes.node(1).host, new Client({ send }, { url: 'http://127.0.0.1' }), ignore)
  }
  const complete = (promise) => nodes.simulation.complete(promise)
  return {
    nodes,
    registry,
    read: (proxy?, more = {}) =>
      complete(readRegistry(clientVia(proxy), { withSettings: true, onProgress: ignore, ...more })),
    plan: (contents) => complete(planImport(contents, clientVia(), ignore)),
    write: (plan, proxy?) => complete(writeImport(plan, clientVia(proxy), ignore)),
    all: () => registry.get('/schemas?deleted=true'),
  }
}

const source = await start([
  foreignVersion('bill', 1, 3, bill('money', 4)),
  foreignVersion('money', 4, 9, { ...record('Money'), deleted: true }),
  foreignVersion('money', 6, 10, { ...record('Money', 'a!'), metadata: { properties: { owner: 'shop' } } }),
  foreignVersion('money', 7, 11, { ...record('Money', 'b!'), guid: '12345678-1234-1234-1234-123456789012' }),
  foreignVersion('shop/gone', 1, 9, { ...record('Money'), deleted: true }),
  foreignVersion('hidden', 1, 12, record('Hidden')),
  foreignVersion(':.west:money', 1, 3, record('Money', 'cents')),
  foreignVersion(':.west:bill', 1, 1, bill('money', 1)),
  foreignVersion('removed', 1, 80, record('Removed')),
  [{ keytype: 'SCHEMA', subject: 'removed', version: 1, magic: 1 }, null],
  setting('CONFIG', null, { compatibilityLevel: 'BACKWARD', normalize: true }),
  setting('CONFIG', ':.__GLOBAL:', { compatibilityLevel: 'FULL' }),
  setting('CONFIG', ':.west:', { compatibilityLevel: 'NONE' }),
  setting('CONFIG', 'money', { defaultMetadata: { properties: { a: 'b' } } }),
  setting('CONFIG', 'hidden', { alias: 'money' }),
  setting('CONFIG', 'invoice', { alias: 'bill' }),
  setting('MODE', 'money', { mode: 'READONLY' }),
  setting('MODE', null, { mode: 'READONLY' }),
])
const contents = await source.read()
const namesOf = ({ versions }) => versions.map(({ subject, version, deleted }) => `${subject} ${version} ${deleted}`)

t.test('an import that is interrupted after every write ends with all that the source has', async (t) => {
  const target = await start()
  let plan = await target.plan(contents)
  t.equal(target.nodes.services(1).metadata.image.topics.byName('_schemas'), undefined, 'a plan writes nothing')
  t.strictSame(plan.warnings, ['the mode of the registry is READONLY at the source, and stays READWRITE here'])
  t.ok(namesOf(plan).indexOf('money 4 true') < namesOf(plan).indexOf('bill 1 false'))
  const total = plan.versions.length + plan.settings.length
  for (let round = 0; round < total; round++) {
    t.strictSame(plan.conflicts, [])
    // The default context's config is written again for as long as the global one differs.
    const settings = plan.versions.length > 0 ? [] : plan.settings.slice(0, plan.settings[0]?.scope === '' ? 2 : 1)
    await target.write({ ...plan, versions: plan.versions.slice(0, 1), settings })
    plan = await target.plan(contents)
  }
  t.strictSame([plan.versions, plan.settings], [[], []])
  t.strictSame(await target.all(), await source.all())
  for (const scope of ['', ':.__GLOBAL:', ':.west:', 'money', 'hidden', 'invoice']) {
    t.strictSame(await target.registry.get(`/config/${scope}`), await source.registry.get(`/config/${scope}`))
  }
  t.strictSame(await target.registry.get('/mode/money'), { mode: 'READONLY' })
  t.equal(await target.registry.register('new', record('New')), 81)

  const versions = contents.versions.map((one) => ({ ...one, deleted: one.deleted || one.subject === 'bill' }))
  await target.write(await target.plan({ ...contents, versions }))
  t.equal(await target.registry.code('GET', '/subjects/bill/versions'), 40401, 'a later deletion is copied')
  t.match((await target.plan(contents)).warnings[0], 'stays deleted here')
})

t.test('a source may cut its lists, ignore offsets, lack routes and throttle', async (t) => {
  const expected = namesOf(contents).sort()
  const paged = await source.read((_, pass) => pass((body) => (Array.isArray(body) ? body.slice(0, 2) : body)))
  t.strictSame([namesOf(paged).sort(), paged.configs], [expected, contents.configs])
  const plain = await source.read((url, pass) => {
    url.searchParams.delete('offset')
    return /^\/(subjects|config)/.test(url.pathname) ? pass() : reply(404, 'no such route')
  })
  t.strictSame(
    namesOf(plain).sort(),
    expected.filter((name) => !name.startsWith('hidden')),
  )
  t.match(plain.warnings, ['hidden is listed, but shows no versions', 'new schemas get ids above 1000011'])

  const { clock } = source.nodes.node(1).host
  const times: number[] = []
  const throttled = await source.read((_, pass) => {
    const count = times.push(clock.monotonic())
    if (count === 9) throw new NetworkError('ECONNRESET', 'closed')
    return count === 1 ? { ...reply(429, ''), retryAfter: '3' } : count === 20 ? reply(503, '') : pass()
  })
  t.strictSame([namesOf(throttled).sort(), times[1] - times[0] >= 2999], [expected, true])
  await t.rejects(
    source.read((url, pass) => (url.pathname === '/config/money' ? reply(403, '') : pass())),
    /denies/,
  )
  await t.rejects(
    source.read(() => reply(200, {})),
    /is not a registry's/,
  )
})

t.test('a million ids are skipped unless every context of the source tells its highest', async (t) => {
  const withoutMaxId = (url, pass) => (url.searchParams.has('fetchMaxId') ? reply(200, {}) : pass())
  const untold = await source.read(withoutMaxId, { withSettings: false })
  const target = await start()
  for (let round = 0; round < 2; round++) await target.write(await target.plan(untold))
  t.equal(await target.registry.register('new', record('New')), 1_000_013)
  const excluded = [':.west:bill', ':.west:money']
  t.equal((await source.read(undefined, { withSettings: false, excluded })).highestId, 1_000_080)
})

t.test('every conflict is found before anything is written', async (t) => {
  const target = await start([
    foreignVersion('other', 1, 10, record('Other')),
    foreignVersion('bill', 1, 50, record('Bill')),
    foreignVersion('same', 1, 9, { schema: '{"name": "Money", "fields": [], "type": "record"}' }),
    setting('MODE', ':.west:', { mode: 'READONLY' }),
  ])
  const made = (subject: string, id: number, more: object) => ({
    subject,
    id,
    version: 9,
    schemaType: 'AVRO',
    references: [],
    deleted: false,
    ...record('A'),
    ...more,
  })
  const odd = [
    made('twice', 12, {}),
    made('xml', 60, { schemaType: 'XSD' }),
    made('dangling', 61, bill('nothing', 1)),
    made('broken', 62, { schema: '{' }),
    made('aliased', 63, bill('hidden', 6)),
  ]
  const plan = await target.plan({ ...contents, versions: [...contents.versions, ...odd] })
  t.match(plan.conflicts, [
    'version 1 of bill has the id 3 at the source, and 50 here',
    'the id 10, which means another schema in version 1 of other here',
    'the id 12, which means another schema in version 1 of hidden at the source',
    'XSD',
    'refers to version 1 of nothing',
    'the config of the registry differs',
    'the config of :.__GLOBAL: differs',
    'the mode of :.west: is READONLY here',
  ])
  t.match(plan.warnings[0], 'version 9 of broken is served, but cannot be compared')
  t.equal(plan.versions.at(-1).references[0].subject, 'money')
  for (const [subject, id] of [
    ['new', 10],
    ['bill', 70],
    [':.west:a', 71],
  ]) {
    t.equal(
      await target.registry.code('POST', `/import/subjects/${subject}/versions`, { ...record('A'), id, version: 1 }),
      42205,
    )
  }
  const excluded = ['bill', 'money', ':.west:bill', ':.west:money']
  const rest = await target.plan(await source.read(undefined, { withSettings: false, excluded }))
  t.strictSame([rest.conflicts, namesOf(rest)], [[], ['shop/gone 1 true', 'hidden 1 false']])
  await target.write(rest)
  await t.rejects((await start([], { 'milena.registry.max.bytes': '5000' })).plan(contents), /is full/)
})
