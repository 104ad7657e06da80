// The files of `milena init`. test/clients/secured-cluster.ts runs a cluster from them.

import { X509Certificate } from 'node:crypto'
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { roleOf } from '../../broker/config/node-role.ts'
import { checkProperties } from '../../broker/config/properties.ts'
import { addNodes } from '../../cli/init/added-nodes.ts'
import { DAY_MS, InitDirectory } from '../../cli/init/directory.ts'
import { entriesOf, merge } from '../../cli/init/entries.ts'
import {
  checkPath,
  type Plan,
  parsePlace,
  parsePlan,
  plannedVoters,
  planText,
  withLeaving,
  withNodes,
  withPlace,
} from '../../cli/init/plan.ts'
import { serverProperties } from '../../cli/init/settings.ts'
import { realHost } from '../../host/real/host.ts'
import { parseProperties } from '../../storage/java-properties.ts'

const placesOf = (text: string) => text.split(' ').map(parsePlace)
const planOf = (text: string, data: string | null = '/data'): Plan => withNodes({ data, nodes: [] }, placesOf(text))

async function create(root: string, plan: Plan): Promise<void> {
  const directory = await InitDirectory.create(realHost(), root, plan)
  directory.lifetimeMs = DAY_MS
  await directory.save().finally(() => directory.close())
}

/** Resolves to the warnings. */
async function change(root: string, act: (directory: InitDirectory) => unknown = () => {}): Promise<string[]> {
  const directory = InitDirectory.open(realHost(), root)
  try {
    directory.lifetimeMs = DAY_MS
    await act(directory)
    await directory.save()
    return [...directory.warnings]
  } finally {
    directory.close()
  }
}

const add = (root: string, places: string) => change(root, (directory) => addNodes(directory, placesOf(places)))
const renew = (root: string) =>
  change(root, (directory) => {
    directory.lifetimeMs = 2 * DAY_MS
    return directory.save({ renews: true })
  })

t.test('a directory is created, grown and renewed, and loses nothing on the way', async (t) => {
  const scratch = mkdtempSync(join(tmpdir(), 'milena-init-'))
  t.teardown(() => rmSync(scratch, { recursive: true }))
  const root = join(scratch, 'prod')
  const paths = () => globSync('**', { cwd: root }).sort()
  const files = () => paths().filter((path) => statSync(join(root, path)).isFile())
  const read = (path: string) => readFileSync(join(root, path), 'utf8')
  const contents = () => Object.fromEntries(files().map((path) => [path, read(path)]))
  const changedSince = (before: Record<string, string>) =>
    Object.keys(before).filter((one) => read(one) !== before[one])

  await t.rejects(renew(root), /has no cluster.json/)
  await create(root, planOf('a.example.com=a'))
  const single = contents()
  await t.rejects(create(root, planOf('b.example.com')), /is not empty/)
  await t.rejects(add(root, 'b.example.com=b'), /three or more/)

  mkdirSync(join(root, 'node-3'), { mode: 0o700 })
  writeFileSync(join(root, 'node-3/master.key'), 'mine')
  const more = '10.0.0.2=b [fd00::3]=c'
  await t.rejects(add(root, more), /master.key exists already/)
  t.strictSame(contents(), { ...single, 'node-3/master.key': 'mine' }, 'a refused change leaves nothing')
  rmSync(join(root, 'node-3/master.key'))

  await add(root, more)
  t.strictSame(changedSince(single), [
    'admin/client.properties',
    'admin/profiles.json',
    'cluster.json',
    'node-1/server.properties',
    'rendered.json',
  ])
  const inFolder = (name: string) => files().flatMap((path) => (path.startsWith(name) ? path.slice(name.length) : []))
  t.strictSame(inFolder('node-2/'), ['ca.pem', 'master.key', 'node.pem', 'server.properties', 'state/README'])
  const holding = (secret: string) => files().filter((path) => read(path).includes(secret.trim()))
  t.strictSame(holding(read('keys/ca.key')), ['keys/ca.key'])
  t.equal(holding(read('keys/master.key')).length, 4)
  const grown = parseProperties(read('node-1/server.properties'))
  const third = parseProperties(read('node-3/server.properties'))
  t.strictSame(Object.keys(grown), Object.keys(third))
  t.equal(third['advertised.listeners'], 'CLIENTS://[fd00::3]:9092,NODES://[fd00::3]:9093,CONTROLLER://[fd00::3]:9094')
  t.equal(third['milena.known.dirs.file'], '/etc/milena/state/known-dirs')
  t.ok(Number(third['milena.instances.ports']!.split('-')[1]) < Number(new URL(third['milena.http.listeners']!).port))
  t.equal(third['milena.service.listeners'], 'https://[::]:9292')
  t.match(
    checkProperties(third, () => false),
    { errors: { length: 0 } },
  )
  t.equal(parseProperties(read('admin/client.properties'))['ssl.truststore.certificates'], read('keys/ca.pem').trim())

  const before = contents()
  await renew(root)
  const certificates = Object.keys(before).filter((path) => path.endsWith('node.pem'))
  t.strictSame(changedSince(before), [...certificates, 'rendered.json'])
  for (const path of certificates) {
    const [old, renewed] = [new X509Certificate(before[path]!), new X509Certificate(read(path))]
    t.ok(renewed.verify(new X509Certificate(read('admin/ca.pem')).publicKey), path)
    t.strictSame([renewed.subject, renewed.subjectAltName], [old.subject, old.subjectAltName])
    t.ok(renewed.validToDate > old.validToDate)
    t.match(holding(before[path]!), [/^replaced\//])
  }
  t.equal(new X509Certificate(read('node-3/node.pem')).checkIP('fd00::3'), 'fd00::3')
  const shared = ['', ...paths()].filter((path) => statSync(join(root, path)).mode & 0o077)
  t.strictSame(shared, [], 'only the owner has access')

  writeFileSync(join(root, 'keys/ca.key'), read('node-1/node.pem'))
  await t.rejects(renew(root), /key of another certificate/)
})

t.test('the folders follow the plan and the keys', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'milena-init-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  const read = (path: string) => readFileSync(join(root, path), 'latin1')
  const edit = (path: string, from: string | RegExp, to: string) =>
    writeFileSync(join(root, path), read(path).replace(from, to), 'latin1')
  const moveTo = (place: string) =>
    change(root, (directory) => {
      directory.plan = withPlace(directory.plan, 1, parsePlace(place))
    })
  const PROPERTIES = 'node-1/server.properties'
  await create(root, planOf('a=x'))

  await t.test(
    'edits stay, also without a record of the last rendering, and one that is in the way is named every time',
    async (t) => {
      rmSync(join(root, 'rendered.json'))
      edit(PROPERTIES, 'CONTROLLER://a:9094', '$&,OUTSIDE://far:1\n# Jesensk\xe1')
      edit(PROPERTIES, 'rack=x', 'rack=mine')
      edit(PROPERTIES, /^milena.service.admin.*/m, '')
      const edited = read(PROPERTIES)
      t.match(await moveTo('b=y'), [/server.properties may be stale.*broker.rack, which should become y/])
      t.equal(read(PROPERTIES), edited.replaceAll('//a:', '//b:'))
      t.equal(JSON.parse(read('admin/profiles.json')).profiles.admin.service, 'https://b:9292')
      t.equal(new X509Certificate(read('node-1/node.pem')).subjectAltName, 'DNS:b')
      t.match(await change(root), [/broker.rack/])
      edit(PROPERTIES, 'rack=mine', 'rack=y')
      t.strictSame(await change(root), [])
    },
  )

  await t.test('a new master key reaches the folders, and the old one stays until it is retired', async (t) => {
    const [old, next] = [read('keys/master.key'), `${Buffer.alloc(32, 1).toString('base64')}\n`]
    edit('keys/master.key', old, 'no key')
    await t.rejects(change(root), /line 1 of keys.master.key/)
    edit('keys/master.key', 'no key', next)
    t.match(await change(root), [/master.key has a key that/])
    t.equal(read('node-1/master.key'), next + old)
    await change(root, ({ masterKeys }) => masterKeys.retireOld())
    t.strictSame(['node-1/master.key', 'keys/retired-master.key'].map(read), [next, old])
    edit('keys/master.key', /$/, old)
    await change(root)
    t.equal(read('node-1/master.key'), next + old)
  })

  await t.test('the next command finishes a change that was interrupted', async (t) => {
    const obstacle = join(root, `${PROPERTIES}~new`)
    mkdirSync(obstacle)
    await t.rejects(moveTo('b=z'), /server.properties cannot be used/)
    rmSync(obstacle, { recursive: true })
    InitDirectory.open(realHost(), root).close()
    t.match(read(PROPERTIES), 'broker.rack=z')
  })

  await t.rejects(
    change(root, () => change(root)),
    /locked/,
    'two commands do not run at once',
  )
})

t.test('a merge replaces whole entries, however they are written', async (t) => {
  const merged = (name: string, own: string, base: string, next: string) =>
    merge(name, own, entriesOf(name, base), entriesOf(name, next)).text
  t.equal(
    merged('server.properties', 'a=0\r\nb=1\r\na : x,\\\r\n  y\r\nc=2', 'a=x', 'a=z\nd=3'),
    'a=z,y\nb=1\r\nc=2\nd=3\n',
  )
  t.equal(merged('store.p12', 'a,b', 'a', 'c'), 'a,b')
})

t.test("a leaving node's vote goes to a zone without one, and its id is not used again", async (t) => {
  const plan = planOf('a=x b=y c=z d=y e=x')
  t.match(plannedVoters(parsePlan('cluster.json', planText(withLeaving(plan, 1)))), [{ id: 2 }, { id: 3 }, { id: 5 }])
  t.equal(withNodes(withLeaving(plan, 5), placesOf('f=x')).nodes.at(-1)!.id, 6)
  t.throws(() => withLeaving(withLeaving(plan, 1), 2), /finish the removal of node 1/)
  t.throws(() => withLeaving(planOf('a b c'), 1), /needs three nodes/)
  t.throws(() => withPlace(plan, 1, parsePlace('b')), /b has a node already/)
})

t.test('the voters are in different zones, and stay where they are', async (t) => {
  const idsOf = (plan: Plan) => plannedVoters(plan).map(({ id }) => id)
  t.strictSame(idsOf(planOf('a=x b=x c=y d=y e=z f=z')), [1, 3, 5])
  t.strictSame(idsOf(planOf('a b c d')), [1, 2, 3])
  t.strictSame(idsOf(withNodes(planOf('a=x b=x c=y'), placesOf('d=z'))), [1, 2, 3])
  t.strictSame(idsOf(planOf('a')), [])
})

t.test('a single node grows into voters', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'milena-init-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  const propertiesOf = (id: number) => parseProperties(readFileSync(join(root, `node-${id}/server.properties`), 'utf8'))
  await create(root, planOf('a=x'))
  t.equal(roleOf(propertiesOf(1)).home, 'own log')
  await add(root, 'b=x c=y d=z')
  for (const id of [1, 2, 3, 4]) {
    const properties = propertiesOf(id)
    t.same(checkProperties(properties, () => false).errors, [])
    t.equal(roleOf(properties).home, 'voters')
    t.equal(properties['controller.quorum.bootstrap.servers'], 'a:9094,c:9094,d:9094')
    t.match(properties['listener.security.protocol.map'], /CONTROLLER:SSL/)
    t.equal(properties['listener.name.controller.ssl.client.auth'], 'required')
  }
})

/** Leaves the plan and the nodes' properties as an earlier release has written them. */
function backdate(root: string, plan: object, rewrite: (properties: string) => string): void {
  const rendered = JSON.parse(readFileSync(join(root, 'rendered.json'), 'utf8'))
  for (const path of globSync('node-*/server.properties', { cwd: root })) {
    const text = rewrite(readFileSync(join(root, path), 'utf8'))
    writeFileSync(join(root, path), text)
    rendered.files[path] = { first: entriesOf(path, text), last: entriesOf(path, text) }
  }
  writeFileSync(join(root, 'rendered.json'), JSON.stringify(rendered))
  writeFileSync(join(root, 'cluster.json'), JSON.stringify({ data: '/data', ...plan }))
}

t.test('the directory of every earlier format opens', async (t) => {
  const scratch = mkdtempSync(join(tmpdir(), 'milena-init-'))
  t.teardown(() => rmSync(scratch, { recursive: true }))
  const fileOf = (root: string, id: number) => join(root, `node-${id}/server.properties`)
  const propertiesOf = (root: string, id: number) => parseProperties(readFileSync(fileOf(root, id), 'utf8'))
  const stored = (id: number, more: object) => ({ id, host: 'abcd'[id - 1], zone: null, hasEtcd: false, ...more })
  const noController = (text: string) =>
    text.replace(/,CONTROLLER:.*/g, '').replace(/^(listener.name.controller|controller\.|process.roles).*\n/gm, '')

  for (const format of [1, 2, 3]) {
    await t.test(`a single node of format ${format} gets a controller listener`, async (t) => {
      const root = join(scratch, `single-${format}`)
      await create(root, planOf('a'))
      const current = propertiesOf(root, 1)
      backdate(root, { format, nodes: [stored(1, {})] }, noController)
      if (format < 3) rmSync(join(root, 'rendered.json'))
      t.strictSame(await change(root), [])
      t.strictSame(propertiesOf(root, 1), current)
    })
  }

  await t.test('the properties that make a node of 0.8 safe stay, and an added node gets them', async (t) => {
    const root = join(scratch, 'safe')
    await create(root, planOf('a'))
    const plan = { format: 4, metadata: 'voters', nodes: [stored(1, {})] }
    backdate(root, plan, (text) => `${text}milena.instances.login.required=true\n`)
    await add(root, 'b c')
    await add(root, 'd')
    for (const id of [1, 2, 3, 4]) t.equal(propertiesOf(root, id)['milena.instances.login.required'], 'true')
  })

  await t.test('a cluster is refused while it names a separate etcd, and its members then vote', async (t) => {
    const root = join(scratch, 'etcd')
    await create(root, planOf('a b c d'))
    const nodes = [1, 2, 3, 4].map((id) => stored(id, { hasEtcd: id > 1 }))
    backdate(root, { format: 3, nodes }, (text) => `${noController(text)}milena.etcd.endpoints=https://b:2379\n`)
    const steps = { hint: /milena servers move-from-etcd/ }
    for (const { id } of nodes) {
      await t.rejects(change(root), { message: new RegExp(`node-${id}/server.properties has milena.etcd`), ...steps })
      writeFileSync(fileOf(root, id), readFileSync(fileOf(root, id), 'utf8').replace(/^milena.etcd.*/m, ''))
    }
    writeFileSync(join(root, 'former-etcd.properties'), '')
    await t.rejects(change(root), { message: /its move is unfinished/, ...steps })
    rmSync(join(root, 'former-etcd.properties'))
    t.strictSame(await change(root), [])
    t.equal(roleOf(propertiesOf(root, 1)).home, 'voters')
    t.equal(propertiesOf(root, 1)['controller.quorum.bootstrap.servers'], 'b:9094,c:9094,d:9094')
  })
})

t.test('local nodes have their own ports, and paths with any characters', async (t) => {
  const plan = planOf('127.0.0.1 127.0.0.1 127.0.0.1', null)
  t.match(parseProperties(serverProperties('/tmp/Jesenská #1', plan, plan.nodes[1]!, 'secret')), {
    listeners: 'CLIENTS://127.0.0.1:9102,NODES://127.0.0.1:9103,CONTROLLER://127.0.0.1:9104',
    'log.dirs': '/tmp/Jesenská #1/data/node-2',
  })
})

t.test('mistakes are refused with their cause', async (t) => {
  for (const host of ['', 'a:9092', '0.0.0.0', '::', 'a..b', '-a', '10.0.0.256', 'a\nb', '*.example.com']) {
    t.throws(() => parsePlace(host), /not a host name/, JSON.stringify(host))
  }
  t.throws(() => parsePlace('a='), /the zone of a/)
  t.throws(() => planOf('a=x b c'), /every node/)
  t.throws(() => planOf('a b A'), /a has a node already/)
  t.throws(() => planOf('a b localhost'), /loopback/)
  t.throws(() => checkPath('/a,/b'), /cannot have/)
  const nodes = [{ id: '../1', host: 'a', zone: null, isVoter: false }]
  for (const text of [
    '',
    'null',
    ...[0, 6].map((format) => JSON.stringify({ ...planOf('a'), format })),
    planText({ ...planOf('a'), nodes }),
  ]) {
    t.throws(() => parsePlan('cluster.json', text), /damaged/, text)
  }
})
