// The files of `milena init`. test/clients/secured-cluster.ts runs a cluster from them.

import { X509Certificate } from 'node:crypto'
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { checkProperties } from '../../broker/config/properties.ts'
import { InitDirectory } from '../../cli/init/directory.ts'
import { checkPath, etcdMembers, type Plan, parsePlace, parsePlan, withNodes } from '../../cli/init/plan.ts'
import { serverProperties } from '../../cli/init/settings.ts'
import { realHost } from '../../host/real/host.ts'
import { parseProperties } from '../../storage/java-properties.ts'

const DAY_MS = 86_400_000
const placesOf = (text: string) => text.split(' ').map(parsePlace)
const planOf = (text: string, data: string | null = '/data'): Plan =>
  withNodes({ format: 1, data, nodes: [] }, placesOf(text))

t.test('a directory is created, grown and renewed, and loses nothing on the way', async (t) => {
  const scratch = mkdtempSync(join(tmpdir(), 'milena-init-'))
  t.teardown(() => rmSync(scratch, { recursive: true }))
  const root = join(scratch, 'prod')
  const directory = (days = 30) => new InitDirectory(realHost(), root, days * DAY_MS)
  const paths = () => globSync('**', { cwd: root }).sort()
  const files = () => paths().filter((path) => statSync(join(root, path)).isFile())
  const read = (path: string) => readFileSync(join(root, path), 'utf8')
  const contents = () => Object.fromEntries(files().map((path) => [path, read(path)]))
  const changedSince = (before: Record<string, string>) =>
    Object.keys(before).filter((one) => read(one) !== before[one])

  await t.rejects(directory().renew(), /has no cluster.json/)
  await directory().create(planOf('a.example.com=a'))
  const single = contents()
  await t.rejects(directory().create(planOf('b.example.com')), /is not empty/)
  await t.rejects(directory().add(placesOf('b.example.com=b')), /three or more/)

  mkdirSync(join(root, 'node-3'), { mode: 0o700 })
  writeFileSync(join(root, 'node-3/master.key'), 'mine')
  const more = placesOf('10.0.0.2=b [fd00::3]=c')
  await t.rejects(directory().add(more), /master.key exists already/)
  t.strictSame(contents(), { ...single, 'node-3/master.key': 'mine' }, 'a refused change leaves nothing')
  rmSync(join(root, 'node-3/master.key'))

  await directory().add(more)
  t.strictSame(changedSince(single), ['cluster.json'])
  const inFolder = (name: string) => files().flatMap((path) => (path.startsWith(name) ? path.slice(name.length) : []))
  t.strictSame(inFolder('node-2/'), [
    'ca.pem',
    'etcd-ca.pem',
    'etcd-client.pem',
    'master.key',
    'node.pem',
    'server.properties',
    'state/README',
  ])
  t.strictSame(inFolder('etcd-1/'), ['ca.pem', 'etcd.pem', 'etcd.yaml'])
  const holding = (secret: string) => files().filter((path) => read(path).includes(secret.trim()))
  t.strictSame(holding(read('keys/ca.key')), ['keys/ca.key'])
  t.equal(holding(read('keys/master.key')).length, 4)
  const grown = parseProperties(read('node-1/server.properties') + read('node-1/cluster.properties'))
  const third = parseProperties(read('node-3/server.properties'))
  t.strictSame(Object.keys(grown), Object.keys(third))
  t.equal(third['advertised.listeners'], 'CLIENTS://[fd00::3]:9092,NODES://[fd00::3]:9093')
  t.equal(third['milena.known.dirs.file'], '/etc/milena/state/known-dirs')
  t.ok(Number(third['milena.instances.ports']!.split('-')[1]) < Number(new URL(third['milena.http.listeners']!).port))
  t.equal(third['milena.service.listeners'], 'https://[::]:9292')
  t.match(
    checkProperties(third, () => false),
    { errors: { length: 0 } },
  )
  t.equal(parseProperties(read('admin/client.properties'))['ssl.truststore.certificates'], read('keys/ca.pem').trim())

  const before = contents()
  await directory(60).renew()
  const certificates = Object.keys(before).filter((path) => /(node|etcd|etcd-client)\.pem$/.test(path))
  t.strictSame(changedSince(before), certificates)
  for (const path of certificates) {
    const [old, renewed] = [new X509Certificate(before[path]!), new X509Certificate(read(path))]
    const isFrom = (name: string) => renewed.verify(new X509Certificate(read(name)).publicKey)
    t.strictSame(['admin/ca.pem', 'etcd-1/ca.pem'].map(isFrom), [!path.includes('etcd'), path.includes('etcd')], path)
    t.strictSame([renewed.subject, renewed.subjectAltName], [old.subject, old.subjectAltName])
    t.ok(renewed.validToDate > old.validToDate)
    t.match(holding(before[path]!), [/^replaced\//])
  }
  t.equal(new X509Certificate(read('node-3/node.pem')).checkIP('fd00::3'), 'fd00::3')
  const shared = ['', ...paths()].filter((path) => statSync(join(root, path)).mode & 0o077)
  t.strictSame(shared, [], 'only the owner has access')

  writeFileSync(join(root, 'keys/ca.key'), read('node-1/node.pem'))
  await t.rejects(directory().renew(), /key of another certificate/)
})

t.test('a directory with one CA keeps it for new nodes, until it is upgraded', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'milena-init-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  const directory = new InitDirectory(realHost(), root, DAY_MS)
  const read = (path: string) => readFileSync(join(root, path), 'utf8')
  const etcdAdmits = (path: string) =>
    new X509Certificate(read(path)).verify(new X509Certificate(read('etcd-1/ca.pem')).publicKey)
  const storeOf = (path: string) => parseProperties(read(path))['milena.etcd.ssl.keystore.location']
  await directory.create({ ...planOf('a b c'), format: 1 })
  rmSync(join(root, 'node-1/state'), { recursive: true })
  await directory.add(placesOf('d'))
  t.ok(etcdAdmits('node-4/node.pem'))
  t.equal(storeOf('node-4/server.properties'), '/etc/milena/node.pem')
  await directory.upgrade()
  t.strictSame(['node-4/node.pem', 'node-4/etcd-client.pem', 'etcd-3/etcd.pem'].map(etcdAdmits), [false, true, true])
  t.equal(storeOf('node-4/upgrade.properties'), '/etc/milena/etcd-client.pem')
  t.match(read('node-1/upgrade.properties'), 'milena.known.dirs.file=')
  await t.rejects(directory.upgrade(), /is up to date/)
})

t.test('the members of etcd are in different zones, and stay where they are', async (t) => {
  const idsOf = (plan: Plan) => etcdMembers(plan).map(({ id }) => id)
  t.strictSame(idsOf(planOf('a=x b=x c=y d=y e=z f=z')), [1, 3, 5])
  t.strictSame(idsOf(planOf('a b c d')), [1, 2, 3])
  t.strictSame(idsOf(withNodes(planOf('a=x b=x c=y'), placesOf('d=z'))), [1, 2, 3])
  t.strictSame(idsOf(planOf('a')), [])
})

t.test('only the nodes of a new plan have no recovery timer', async (t) => {
  const waitOf = (plan: Plan) => {
    const grown = withNodes(parsePlan('cluster.json', JSON.stringify(plan)), placesOf('d'))
    return parseProperties(serverProperties('/root', grown, grown.nodes[3]!, 'secret'))[
      'milena.replica.recovery.wait.ms'
    ]
  }
  t.strictSame([planOf('a b c'), { ...planOf('a b c'), waitsForReplicas: true }].map(waitOf), [undefined, '-1'])
})

t.test('local nodes have their own ports, and paths with any characters', async (t) => {
  const plan = planOf('127.0.0.1 127.0.0.1 127.0.0.1', null)
  t.match(parseProperties(serverProperties('/tmp/Jesenská #1', plan, plan.nodes[1]!, 'secret')), {
    listeners: 'CLIENTS://127.0.0.1:9102,NODES://127.0.0.1:9103',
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
  const nodes = [{ id: '../1', host: 'a', zone: null, hasEtcd: false }]
  for (const text of [
    '',
    'null',
    JSON.stringify({ ...planOf('a'), format: 3 }),
    JSON.stringify({ ...planOf('a'), nodes }),
  ]) {
    t.throws(() => parsePlan('cluster.json', text), /damaged/, text)
  }
})
