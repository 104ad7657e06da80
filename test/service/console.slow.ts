import { gunzipSync } from 'node:zlib'
import t from 'tap'
import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import type { HttpRequest } from '../../host/http.ts'
import { consoleFileOf, isCrossSiteChange } from '../../service/api/console/browsers.ts'
import { loadConsoleFiles } from '../../service/api/console/files.ts'
import type { Problem } from '../../service/api/milena/overview/schemas.ts'
import { writeFile } from '../../storage/checkpoint.ts'
import { QueueCluster } from './queues/queue-cluster.ts'
import { ADMIN_PASSWORD, loginBody } from './rest-client.ts'

const request = (method: string, path: string, headers: HttpRequest['headers'] = {}) =>
  ({ method, path, headers }) as HttpRequest

t.test('/ is the console, unless the client accepts JSON and not HTML', async (t) => {
  const accepts = [undefined, '*/*', 'text/html,application/json;q=0.9', 'Application/JSON', 'application/json, */*']
  t.strictSame(
    accepts.map((accept) => consoleFileOf(request('GET', '/', { accept }))),
    ['index.html', 'index.html', 'index.html', null, null],
  )
  t.equal(consoleFileOf(request('POST', '/')), null)
})

t.test('a change that a page of another origin sends is recognized', async (t) => {
  const cases: [HttpRequest['headers'], boolean][] = [
    [{}, false],
    [{ 'sec-fetch-site': 'same-origin', origin: 'https://proxy.test' }, false],
    [{ 'sec-fetch-site': 'same-site', origin: 'http://node:8080' }, true],
    [{ 'sec-fetch-site': 'cross-site' }, true],
    [{ origin: 'http://node:9292' }, false],
    [{ origin: 'http://node:8080' }, true],
    [{ origin: 'http://public.test' }, false],
    [{ origin: 'null' }, true],
  ]
  for (const [headers, isRefused] of cases) {
    const sent = request('POST', '/v3/auth/tokens', { host: 'node:9292', ...headers })
    t.equal(isCrossSiteChange(sent, 'http://public.test/milena'), isRefused, JSON.stringify(headers))
  }
})

t.test('the files are built from the source, and served with a policy, a tag and gzip', async (t) => {
  const serve = await loadConsoleFiles()
  const get = (name: string, headers = {}) => serve(name, request('GET', '/', headers))
  const page = get('index.html')
  t.match(page.headers['Content-Security-Policy'], /^default-src 'none'; script-src 'self';.* frame-ancestors 'none'/)
  const linked = Array.from(String(page.body[0]).matchAll(/(?:href|src)="console\/(.*?)"/g), ([, name]) => get(name!))
  t.strictSame(
    linked.map(({ headers }) => headers['Content-Type']),
    ['image/svg+xml', 'text/css; charset=utf-8', 'text/javascript; charset=utf-8'],
  )
  t.strictSame(gunzipSync(get('index.html', { 'accept-encoding': 'br, gzip' }).body[0]!), page.body[0])
  t.strictSame(get('index.html', { 'accept-encoding': 'gzip;q=0' }).body, page.body)
  t.equal(get('index.html', { 'if-none-match': page.headers['ETag'] }).status, 304)
  t.equal(get('main.js', { 'if-none-match': page.headers['ETag'] }).status, 200)
  t.equal(get('../package.json').status, 404)
})

t.test('the overview of a cluster', async (t) => {
  // A problem lists five topics, and the internal ones must leave a place for the test's own.
  const cluster = await QueueCluster.start(3, {
    'offsets.topic.replication.factor': '1',
    'share.coordinator.state.topic.replication.factor': '1',
  })
  const { nodes, admin } = cluster
  const kafka = nodes.localClient(1).as(BROKER)
  const wait = (ms: number) => cluster.complete(kafka.sleep(ms))
  const overview = async () => (await admin.expect(200, 'GET', '/milena/v1/overview')).body
  const named = (problems: Problem[]) =>
    problems.flatMap(({ kind, findings }) =>
      findings.filter(({ subject }) => !subject.id.startsWith('__')).map(({ subject }) => `${kind} ${subject.name}`),
    )
  const produce = (topic: string, partition: number, count: number) =>
    cluster.complete(produceRecords(kafka, topic, Array(count).fill({ partition, value: Buffer.from('x') })))
  const commit = (offsets: bigint[]) => {
    const positions = offsets.map((offset, partition) => ({ topic: 'spread', partition, offset }))
    return cluster.complete(setGroupOffsets(kafka, { id: 'readers', type: 'classic' }, positions))
  }
  await cluster.complete(createTopic(kafka, { name: 'spread', assignments: [[2], [3]] }))
  await cluster.complete(
    createTopic(kafka, { name: 'copied', assignments: [[1, 3]], configs: { 'min.insync.replicas': '2' } }),
  )

  await t.test('adds up the traffic and the lag of all brokers', async (t) => {
    t.match(await overview(), { counts: { brokers_up: 3, topics: 2, partitions: 3 }, problems: { length: 0 } })
    await wait(1500)
    await produce('spread', 0, 30)
    await produce('spread', 1, 60)
    await commit([10n, 20n])
    await wait(3000)
    const { history, busiest, lagging } = await overview()
    t.match(history, [{ messages_in: null }, { messages_in: 0 }, { lag: 60 }])
    t.equal(Math.round(history[2].messages_in), 30)
    t.match(busiest, [{ subject: { type: 'topic', id: 'spread' } }])
    t.match(lagging, [{ subject: { type: 'group', id: 'readers' }, lag: 60, stalled: false }])
  })

  await t.test('a group is stalled while one of its partitions does not advance', async (t) => {
    await wait(30_000)
    await commit([15n, 20n])
    await wait(32_000)
    t.strictSame(named((await overview()).problems), ['group_stalled readers'])
    await commit([30n, 21n])
    await wait(4000)
    t.strictSame(named((await overview()).problems), [])
  })

  await t.test("a project's user sees only that project, and no page of another site can log in", async (t) => {
    await cluster.createQueue({ name: 'hidden' })
    const other = await admin.addUser('ada', 'read-only', 'other')
    t.equal((await other.call('GET', '/milena/v1/overview')).status, 403)
    t.strictSame(await cluster.ok('GET', '/overview', undefined, { as: other }), { problems: [], queues: [] })
    t.match(await cluster.ok('GET', '/overview'), { queues: [{ subject: { name: 'hidden' }, groups: 1 }] })
    const headers = { 'sec-fetch-site': 'cross-site' }
    t.equal((await admin.call('POST', '/v3/auth/tokens', loginBody('admin', ADMIN_PASSWORD), { headers })).status, 403)
    const versions = await admin.call('GET', '/', undefined, { headers: { accept: 'application/json' } })
    t.match(versions, { status: 300, body: { versions: { values: [{ status: 'stable' }] } } })
  })

  await t.test('a stopped broker and a full disk are problems, the most severe first', async (t) => {
    await nodes.stop(3)
    const { disk } = nodes.node(2)
    // Whichever partitions the node has, the free space is then below a tenth.
    writeFile(nodes.node(2).host.disk, '/filler', new Uint8Array(1_000_000).fill(1))
    disk.options.capacity = disk.usedSize + 50_000
    await wait(15_000)
    t.strictSame(
      named((await overview()).problems).filter((text) => !text.includes(' hidden')),
      [
        'offline_partitions spread',
        'below_min_isr copied',
        'broker_down Broker 3',
        'broker_unhealthy Broker 2',
        'disk_full Broker 2',
        'under_replicated copied',
      ],
    )
  })

  await t.test('a broker that cannot commit is shown with its fault', async (t) => {
    const faults = ['its disk is full']
    const { findings } = (await overview()).problems.find(({ kind }) => kind === 'broker_unhealthy')
    t.match(findings, [{ subject: { name: 'Broker 2' }, faults }])
    const { body } = await admin.call('GET', '/milena/v1/brokers')
    t.strictSame(
      body.brokers.map((broker) => broker.faults),
      [[], faults, []],
    )
  })
})
