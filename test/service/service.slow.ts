// The REST service on simulated nodes: set-up, identity, bad input, and requests generated from /openapi.json.

import { createHash, createHmac } from 'node:crypto'
import { setTimeout as realDelay } from 'node:timers/promises'
import t from 'tap'
import { loadOperatorCalls } from '../../broker/api/handlers/cluster/milena-call.ts'
import { loadMirrors } from '../../broker/mirror/on-demand.ts'
import '../../broker/security/client-login/stored.ts'
import { JsonSource } from '../../client/records/json-source.ts'
import { parseTarget } from '../../host/http.ts'
import type { SimulatedHttp } from '../../host/simulated/http.ts'
import { AUDIT_TOPIC } from '../../protocol/internal-topics.ts'
import { isSignedBy, parseAuthorization } from '../../service/api/keystone/signatures.ts'
import { jsonResponse, RawJson } from '../../service/http/json-response.ts'
import { networkOf } from '../../service/shares/client-network.ts'
import { Nodes, WITH_KEY } from '../harness/nodes.ts'
import { type Operation, RequestGenerator } from './generated-requests.ts'
import { ADMIN_PASSWORD, loginBody, RestClient, type RestResponse, SERVICE } from './rest-client.ts'
import { SIGNED_REQUESTS, SIGNING_SECRET } from './signed-requests.ts'

// Generated requests reach these modules, and virtual time would race ahead during their import.
await Promise.all([loadMirrors(), loadOperatorCalls()])

const TOKENS = '/v3/auth/tokens'
const KEYS = '/v3.0/OS-CREDENTIAL/credentials'
const PASSWORD_FILE = '/data/milena-admin-password'
const { 'milena.service.admin.password': _, ...GENERATED_PASSWORD } = SERVICE

const outcome = ({ status, body }: RestResponse) => `${status} ${body?.error_code ?? ''}`.trim()
const queuesOf = ({ projectId }: RestClient) => `/v2/${projectId}/queues`
const logIn = (nodes: Nodes, name: string, password: string, from = '10.0.0.1') =>
  new RestClient(nodes).call('POST', TOKENS, loginBody(name, password), { from })
const passwordAt = (nodes: Nodes, id: number) => Buffer.from(nodes.node(id).disk.bytes(PASSWORD_FILE)).toString().trim()

async function start(count = 1, properties = {}) {
  const nodes = await Nodes.start(count, { ...SERVICE, ...properties })
  return { nodes, admin: await RestClient.logIn(nodes) }
}

/** A GET in the first dialect, for a path that needs no encoding. */
function signedGet(client: RestClient, path: string, key: { access: string; secret: string }, skewMs = 0) {
  const now = new Date(client.nodes.node(client.nodeId).host.clock.now() + skewMs)
  const date = now.toISOString().replace(/[-:]|\.\d+/g, '')
  const sha256 = (text: string) => createHash('sha256').update(text).digest('hex')
  const canonical = `GET\n${path}/\n\nx-sdk-date:${date}\n\nx-sdk-date\n${sha256('')}`
  const mac = createHmac('sha256', key.secret)
    .update(`SDK-HMAC-SHA256\n${date}\n${sha256(canonical)}`)
    .digest('hex')
  const authorization = `SDK-HMAC-SHA256 Access=${key.access}, SignedHeaders=x-sdk-date, Signature=${mac}`
  return client.call('GET', path, undefined, { headers: { 'x-auth-token': '', 'x-sdk-date': date, authorization } })
}

t.test('one node of a cluster writes the generated password, and a reset replaces it once', async (t) => {
  const properties = { ...GENERATED_PASSWORD, 'offsets.topic.replication.factor': '2' }
  const nodes = await Nodes.start(2, properties)
  await nodes.simulation.run(15_000)
  const files = [1, 2].flatMap((id) =>
    nodes
      .node(id)
      .host.disk.list('/data')
      .map(({ name }) => ({ id, name })),
  )
  const written = files.filter(({ name }) => name.startsWith('milena-admin'))
  t.strictSame(
    written.map(({ name }) => name),
    ['milena-admin-password'],
  )
  const first = passwordAt(nodes, written[0]!.id)
  t.match(nodes.log(written[0]!.id), PASSWORD_FILE)
  t.notMatch(nodes.log(written[0]!.id), first)
  t.match(nodes.log(3 - written[0]!.id), 'milena.service.admin.reset')
  t.match(nodes.log(1), 'Kafka clients can reach the queues of all projects')
  const admin = await RestClient.logIn(nodes, 'admin', first)
  const { credential } = (await admin.expect(201, 'POST', KEYS, { credential: {} })).body
  const passwords: string[] = []
  for (let restart = 0; restart < 2; restart++) {
    await nodes.stop(2)
    await nodes.start(2, { ...properties, 'milena.service.admin.reset': 'once' })
    await nodes.simulation.run(3000)
    passwords.push(passwordAt(nodes, 2))
  }
  t.equal(passwords[0], passwords[1])
  const logins = [await logIn(nodes, 'admin', first), await logIn(nodes, 'admin', passwords[0]!)]
  const old = [await admin.call('GET', '/v3/users'), await signedGet(admin, '/v3/users', credential)]
  t.strictSame(
    [...logins, ...old].map(({ status }) => status),
    [401, 201, 401, 200],
  )

  await nodes.stop(2)
  await nodes.start(2, {
    ...properties,
    'milena.service.admin.reset': 'twice',
    'milena.service.admin.reset.keys': 'true',
  })
  await nodes.simulation.run(3000)
  t.equal(
    (await signedGet(admin, '/v3/users', credential)).status,
    401,
    'the access keys end only if that is asked for',
  )
})

t.test('a crash between the catalog write and the rename does not lose the password', async (t) => {
  const nodes = await Nodes.start(1, GENERATED_PASSWORD)
  const password = passwordAt(nodes, 1)
  nodes.node(1).host.disk.rename(PASSWORD_FILE, `${PASSWORD_FILE}.pending`)
  await nodes.start(1, GENERATED_PASSWORD)
  t.equal((await logIn(nodes, 'admin', password)).status, 201)
  t.equal(passwordAt(nodes, 1), password)
})

t.test('a token works at any node, until it is revoked or its user changes', async (t) => {
  const { nodes, admin } = await start(2, { 'milena.service.token.lifetime.ms': '60000' })
  const { catalog } = (await admin.at(2).call('GET', '/v3/auth/catalog')).body
  t.equal(catalog[3].endpoints[0].url, `http://node2:9292/v2/${admin.projectId}`)
  const user = (ada: RestClient) => `/v3/users/${ada.userId}`
  const endings: Record<string, (ada: RestClient) => Promise<unknown>> = {
    revoked: (ada) => ada.call('DELETE', TOKENS, undefined, { headers: { 'x-subject-token': ada.token } }),
    deleted: (ada) => admin.call('DELETE', user(ada)),
    demoted: (ada) => admin.call('DELETE', `/v3/projects/${ada.projectId}/users/${ada.userId}/roles/user`),
    reenabled: async (ada) => {
      for (const enabled of [false, true]) await admin.call('PATCH', user(ada), { user: { enabled } })
    },
    changed: (ada) =>
      ada.call('POST', `${user(ada)}/password`, {
        user: { password: '12345678', original_password: 'password of changed' },
      }),
  }
  for (const [name, end] of Object.entries(endings)) {
    const ada = await admin.addUser(name, 'user')
    const identity = { methods: ['token'], token: { id: ada.token } }
    const { headers } = await ada.expect(201, 'POST', TOKENS, {
      auth: { identity, scope: { project: { id: ada.projectId } } },
    })
    const derived = new RestClient(nodes, 2, { token: headers['X-Subject-Token']! })
    const use = async () =>
      [await ada.at(2).call('GET', queuesOf(ada)), await derived.call('GET', queuesOf(ada))].map(outcome)
    t.strictSame(await use(), ['200', '200'])
    await end(ada)
    await nodes.simulation.run(100)
    t.strictSame(await use(), ['401 DMS.10240101', '401 DMS.10240101'], name)
  }
  const [payload, mac] = admin.token.split('.')
  for (const token of [`${payload}.`, `${payload}x.${mac}`, `${payload}.${'A'.repeat(43)}`, 'é']) {
    t.equal(outcome(await new RestClient(nodes, 1, { token }).call('GET', '/v3/users')), '401 DMS.10240101')
  }
  nodes.simulation.network.partition('node1', 'node2')
  await nodes.simulation.run(31_000)
  t.equal(outcome(await admin.at(2).call('GET', '/v3/roles')), '503 DMS.10250003', 'a node that is cut off')
  await nodes.simulation.run(30_000)
  t.equal(outcome(await admin.call('GET', '/v3/users')), '401 DMS.10240102')
})

t.test('roles and projects decide, and denials, failed logins and changes are audited and counted', async (t) => {
  const { nodes, admin } = await start(1, { 'milena.http.listeners': 'http://:9644' })
  const reader = await admin.addUser('reader', 'read-only')
  const other = await admin.addUser('other', 'full', 'elsewhere')
  const responses = [
    await new RestClient(nodes).call('GET', queuesOf(admin)),
    await reader.call('GET', queuesOf(admin)),
    await reader.call('POST', queuesOf(admin), { name: 'q' }),
    await other.call('GET', queuesOf(admin)),
    await other.call('GET', '/v2/nonsense/queues'),
    await other.call('GET', '/v3/users'),
    await other.call('GET', `/v3/projects/${admin.projectId}`),
    await other.call('POST', KEYS, { credential: { user_id: admin.userId } }),
    await other.call('GET', TOKENS, undefined, { headers: { 'x-subject-token': admin.token } }),
    await admin.call('DELETE', `/v3/users/${admin.userId}`),
    await admin.call('POST', '/v3/users', { user: { name: '*' } }),
    await admin.call('POST', '/v3/users', { user: { name: 'ANONYMOUS' } }),
    await logIn(nodes, 'other', 'a wrong password'),
  ]
  t.strictSame(responses.map(outcome), [
    '401 DMS.10240103',
    '200',
    '403 DMS.10240310',
    '401 DMS.10240104',
    '400 DMS.10240005',
    '403 DMS.10240311',
    '404 DMS.10240406',
    '403 DMS.10240311',
    '403 DMS.10240311',
    '409 DMS.10540001',
    '400 DMS.10540001',
    '400 DMS.10540001',
    '401 DMS.10240101',
  ])
  await nodes.simulation.run(2000)
  const { read } = await (await nodes.connect(1)).fetch(AUDIT_TOPIC, 0)
  const records = read.map(({ value }) => JSON.parse(Buffer.from(value!).toString()))
  const having = (event: string) => records.filter((record) => record.event === event)
  t.strictSame(
    having('outcome')
      .filter(({ api }) => api === 'createUser')
      .map((one) => one.outcome),
    ['success', 'success', 'failure'],
  )
  t.strictSame(
    having('denial').map(({ principal }) => principal),
    ['RestUser:reader', ...Array(4).fill('RestUser:other')],
  )
  t.strictSame(
    having('login-failure').map(({ user }) => user),
    ['other'],
  )
  t.strictSame(
    ['password of', 'a wrong password'].flatMap((text) => nodes.filesWith(1, text)),
    [],
  )
  const http = nodes.node(1).host.http as SimulatedHttp
  const metrics = Buffer.concat((await nodes.simulation.complete(http.request(9644, 'GET', '/metrics'))).body)
  t.match(
    String(metrics),
    `milena_service_calls_total{project_id="${other.projectId}",project="elsewhere",status="4xx"} 6\n`,
  )
})

t.test('failed logins are limited by address, also when they arrive together', async (t) => {
  const { nodes } = await start()
  const guess = () => new RestClient(nodes).send('POST', TOKENS, loginBody('admin', 'guess'), { from: '10.6.6.6' })
  const statuses: number[] = []
  for (let count = 0; count < 100; count++) void guess().then(({ status }) => statuses.push(status))
  const checkedCount = () => statuses.filter((status) => status === 401).length
  await nodes.simulation.run(11_000)
  const atOnce = checkedCount()
  t.ok(atOnce === 5 || atOnce === 6, `${atOnce} are checked, two at a time`)
  t.equal(outcome(await logIn(nodes, 'admin', ADMIN_PASSWORD, '10.0.0.2')), '201')
  await nodes.simulation.run(60_000)
  t.equal(checkedCount(), 10, 'five more in a minute')
  await nodes.simulation.run(60_000)
  t.equal(outcome(await logIn(nodes, 'admin', ADMIN_PASSWORD, '10.6.6.6')), '201')
  t.strictSame(['1:2:3:4:5:6:7:8', '1::8', '1.2.3.4'].map(networkOf), ['1:2:3:4', '1:0:0:0', '1.2.3.4'])
})

t.test('the right password gets its turn at an address from which somebody keeps guessing', async (t) => {
  const { nodes } = await start()
  const { clock } = nodes.node(1).host
  const leaving = new AbortController()
  const guess = (signal?: AbortSignal) =>
    new RestClient(nodes).send('POST', TOKENS, loginBody('admin', 'guess'), signal && { signal })
  const guessing = async () => {
    for (let count = 0; count < 12; count++) await guess()
  }
  void guessing()
  await nodes.simulation.run(1000)
  const abandoned = Promise.allSettled(Array.from({ length: 7 }, () => guess(leaving.signal)))
  await nodes.simulation.run(100)
  leaving.abort()
  await nodes.simulation.complete(abandoned)
  const startMs = clock.monotonic()
  t.equal(outcome(await logIn(nodes, 'admin', ADMIN_PASSWORD)), '201')
  t.ok(clock.monotonic() - startMs <= 24_000)
})

for (const connectionCount of [8, 24]) {
  t.test(`each of ${connectionCount} guessing connections delays a login by 12 s, and gains no guess`, async (t) => {
    const { nodes } = await start()
    const { clock } = nodes.node(1).host
    const send = (password: string, cookie: string) =>
      new RestClient(nodes).send('POST', TOKENS, loginBody('admin', password), { headers: { cookie } })
    const untilChecked = async (password: string) => {
      let response = await send(password, '')
      for (let count = 0; count < 20 && response.status === 429; count++) {
        response = await send(password, response.headers['Set-Cookie']!.split(';')[0]!)
      }
      return response.status
    }
    let guessCount = 0
    const startMs = clock.monotonic()
    const guessing = async () => {
      while (guessCount < 1000 && (await untilChecked('guess')) === 401) guessCount++
    }
    for (let count = 0; count < connectionCount; count++) void guessing()
    await nodes.simulation.run(1000)
    let status = 0
    void untilChecked(ADMIN_PASSWORD).then((checked) => (status = checked))
    await nodes.simulation.run(12_000 * (connectionCount + 2))
    t.equal(status, 201)
    t.ok(guessCount <= 6 + (clock.monotonic() - startMs) / 12_000, `${guessCount} guesses`)
  })
}

t.test('a ticket keeps a place for one repetition, and an unused one frees its slot', async (t) => {
  const { nodes } = await start(1, { 'milena.service.max.connections': '2400' })
  const send = (password: string, cookie = '') =>
    new RestClient(nodes).send('POST', TOKENS, loginBody('admin', password), { headers: { cookie } })
  const tickets: string[] = []
  let refusedCount = 0
  const guess = async (cookie = '') => {
    const { status, headers } = await send('guess', cookie)
    if (headers['Set-Cookie'] !== undefined) tickets.push(headers['Set-Cookie'].split(';')[0]!)
    else if (status === 429) refusedCount++
  }
  const refusedOf = async (cookies: string[]) => {
    refusedCount = 0
    for (const cookie of cookies) void guess(cookie)
    await nodes.simulation.run(100)
    return refusedCount
  }
  const fresh = Array(40).fill('')
  await refusedOf(fresh)
  await refusedOf(fresh)
  await nodes.simulation.run(111_000)
  await refusedOf(fresh)
  t.strictSame(
    [await refusedOf(['milena_ticket=0']), await refusedOf([tickets[0]!]), await refusedOf([tickets[0]!])],
    [1, 0, 1],
  )
  await nodes.simulation.run(15_000)
  t.ok(fresh.length - (await refusedOf(fresh)) >= tickets.length - 1, `${tickets.length} tickets`)
})

t.test('a device cookie or the generated password gets an administrator past a full line', async (t) => {
  const nodes = await Nodes.start(1, { ...GENERATED_PASSWORD, 'milena.service.max.connections': '1000' })
  await nodes.simulation.run(15_000)
  const send = (name: string, password: string, cookie = '') =>
    new RestClient(nodes).send('POST', TOKENS, loginBody(name, password), { headers: { cookie } })
  const attempt = (...login: Parameters<typeof send>) => nodes.simulation.complete(send(...login))
  const cookieOf = ({ headers }: RestResponse) => headers['Set-Cookie']!.split(';')[0]!
  const fillLine = async () => {
    for (let count = 0; count < 20; count++) void send('admin', 'guess')
    await nodes.simulation.run(500)
  }
  await fillLine()
  t.equal((await attempt('admin', 'a'.repeat(48))).status, 429)
  const first = await attempt('admin', passwordAt(nodes, 1))
  t.equal(first.status, 201)

  const admin = await RestClient.logIn(nodes, 'admin', passwordAt(nodes, 1))
  await admin.expect(200, 'PATCH', `/v3/users/${admin.userId}`, { user: { password: ADMIN_PASSWORD } })
  const cookie = cookieOf(await logIn(nodes, 'admin', ADMIN_PASSWORD, '10.0.0.2'))
  await fillLine()
  t.equal((await attempt('admin', ADMIN_PASSWORD, `other=1; ${cookie}`)).status, 201)
  t.equal((await attempt('admin', 'guess', cookie)).status, 401, 'the cookie is no credential')
  t.equal((await attempt('admin', ADMIN_PASSWORD, cookie.replace('=', '=0'))).status, 429, 'an altered cookie')
  t.equal((await attempt('admin', ADMIN_PASSWORD, cookieOf(first))).status, 429, 'one of the previous password')
})

t.test('the generated password works while its file cannot be read', async (t) => {
  const nodes = await Nodes.start(1, GENERATED_PASSWORD)
  await nodes.simulation.run(15_000)
  const password = passwordAt(nodes, 1)
  nodes.writeFile(1, PASSWORD_FILE, 'x'.repeat(5000))
  t.equal((await logIn(nodes, 'admin', password, '10.0.0.2')).status, 201)
})

t.test('the signatures of real clients verify, and no longer after any change', async (t) => {
  for (const { client, method, target, headers, body } of SIGNED_REQUESTS) {
    const request = { method, ...parseTarget(target)!, headers }
    const verifies = (change: object, text = body, secret = SIGNING_SECRET) =>
      isSignedBy(secret, parseAuthorization(headers['authorization']!)!, { ...request, ...change }, Buffer.from(text))
    t.ok(verifies({}), `${client}: ${method} ${target}`)
    t.equal(parseAuthorization(headers['authorization']!.replace('SignedHeaders=', '$&a;a;')), null, 'a repeated name')
    const changes = [
      { method: 'DELETE' },
      { path: `${request.path}x` },
      { query: new URLSearchParams([...request.query, ['x', '1']]) },
      { headers: { ...headers, host: 'elsewhere' } },
    ]
    t.notOk(changes.some((change) => verifies(change)) || verifies({}, `${body} `) || verifies({}, body, 'another'))
  }
})

t.test('an access key is sealed, and works within the time window while it is active', async (t) => {
  const { nodes, admin } = await start(2, WITH_KEY)
  const ada = await admin.addUser('ada', 'user', 'own')
  const { credential: key } = (await ada.expect(201, 'POST', KEYS, { credential: {} })).body
  t.strictSame([nodes.filesWith(1, key.secret), nodes.filesWith(1, 'clear:')], [[], []])
  const responses = [
    await signedGet(ada.at(2), queuesOf(ada), key, -14 * 60_000),
    await signedGet(ada, queuesOf(ada), key, -16 * 60_000),
    await signedGet(ada, queuesOf(ada), key, 16 * 60_000),
    await signedGet(ada, queuesOf(ada), { ...key, secret: 'another' }),
    await signedGet(ada, queuesOf(admin), key),
    await ada.call('PUT', `${KEYS}/${key.access}`, { credential: { status: 'inactive' } }),
    await signedGet(ada, queuesOf(ada), key),
  ]
  t.strictSame(responses.map(outcome), [
    '200',
    '401 DMS.10240102',
    '401 DMS.10240102',
    '401 DMS.10240101',
    '401 DMS.10240104',
    '200',
    '401 DMS.10240101',
  ])
})

t.test('bad input gets a specific error', async (t) => {
  const { admin } = await start()
  for (const [body, code, message] of [
    ['{"user": ', 10240009, 'is not valid JSON'],
    [Buffer.from([0x22, 0xff, 0x22]), 10240009, 'is not valid UTF-8'],
    ['['.repeat(50_000), 10240009, 'nested more than 64'],
    [' '.repeat(70_000), 10540011, 'exceeds 65536 bytes'],
    ['', 10540001, 'user is required'],
    ['null', 10540001, 'it must be object'],
    [{ user: { name: 7 } }, 10540001, 'user.name must be string'],
  ] as const) {
    const response = await admin.call('POST', '/v3/users', body)
    t.match([outcome(response), response.body.error.message], [`400 DMS.${code}`, message])
  }
  const responses = [
    await admin.call('POST', '/v3/users', { user: { name: 'ada', description: null, unknown: 1 } }),
    await admin.call('GET', '/v3/users?name=a&name=b'),
    await admin.call('GET', '/v3/users/%ff'),
    await admin.call('PUT', '/v3/users'),
    await admin.call('HEAD', queuesOf(admin)),
  ]
  t.strictSame(responses.map(outcome), ['201', '400 DMS.10540014', '404 DMS.10240406', '405 DMS.10240406', '405'])
})

t.test('source text is kept exactly', async (t) => {
  const values = ['12345678901234567890', '1.0', '"\\\\"', '"\\"],}"', '{ "a" : [1, {}] }', '[ ]']
  const source = new JsonSource(` { "x": 1, "\\u0078" : [ ${values.join(' ,\n')} ] , "y":{ } }`)
  const items = source.member('x')!.items()
  t.strictSame(
    [items.map(({ text }) => text), items.at(-1)!.items(), source.member('y')!.members().size],
    [values, [], 0],
  )
  const { body } = jsonResponse(200, { a: [new RawJson('1.0'), 2n ** 64n], b: undefined })
  t.equal(Buffer.concat(body).toString(), '{"a":[1.0,18446744073709551616]}')
})

t.test('requests generated from the OpenAPI document never get a 500', async (t) => {
  const { nodes, admin } = await start()
  const { paths } = (await admin.expect(200, 'GET', '/openapi.json?flat=true')).body
  const { userId } = await admin.addUser('ada', 'user')
  const { project } = (await admin.expect(201, 'POST', '/v3/projects', { project: { name: 'spare' } })).body
  const { credential } = (await admin.expect(201, 'POST', KEYS, { credential: {} })).body
  const definition = { name: 'q', redrive_policy: 'enable', max_consume_count: 1 }
  const queue = (await admin.expect(201, 'POST', queuesOf(admin), definition)).body
  const { groups } = (
    await admin.expect(201, 'POST', `${queuesOf(admin)}/${queue.id}/groups`, { groups: [{ name: 'g' }] })
  ).body
  const known: Record<string, string> = {
    project_id: admin.projectId,
    user_id: userId,
    queue_id: queue.id,
    group_id: groups[0].id,
  }
  const idByCollection: Record<string, string> = {
    users: userId,
    projects: project.id,
    domains: 'default',
    'OS-CREDENTIAL': credential.access,
  }
  const generator = new RequestGenerator(nodes.simulation.random, (name, path) =>
    name === 'id' ? idByCollection[path.split('/')[2]!] : known[name],
  )
  const operations = Object.entries<Record<string, Operation>>(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ path, method: method.toUpperCase(), operation })),
  )
  // Deletions come late, the innermost first, so that the other operations find their resources. A rotation can end the
  // token.
  const rank = ({ method, path }: (typeof operations)[number]) =>
    path.endsWith('/token-key/rotate') ? 1000 : method === 'DELETE' ? 1000 - path.length : 0
  const faults: string[] = []
  let successCount = 0
  for (const { path, method, operation } of operations.sort((a, b) => rank(a) - rank(b))) {
    for (let round = 0; round < Number(process.env['ROUNDS'] ?? 6); round++) {
      const { target, body } = generator.generate(path, operation)
      const response = admin.send(method, target, body)
      // An authority's key is made in the thread pool, which does not follow virtual time.
      while (path.includes('/instance-authority') && !(await Promise.race([response, realDelay(20)]))) {
        await nodes.simulation.run(10)
      }
      const { status, text } = await nodes.simulation.complete(response)
      if (status < 300) successCount++
      if (status >= 500) faults.push(`${method} ${target} ${JSON.stringify(body)}: ${status} ${text}`)
    }
  }
  t.strictSame(faults, [], `seed ${nodes.simulation.seed}`)
  t.notMatch(nodes.log(1), 'a REST request failed')
  t.ok(successCount > operations.length, `${successCount} requests succeed`)
})
