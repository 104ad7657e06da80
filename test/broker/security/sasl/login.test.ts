// Logins at a simulated broker: states, limits, PLAIN, SCRAM, re-authentication, settings, and logins between brokers.

import t from 'tap'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
// A simulation does not wait for a module to load.
import '../../../../broker/security/sasl/jwt-validator.ts'
import { PendingLogins } from '../../../../broker/network/pending-logins.ts'
import { plainClient, scramClient } from '../../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES, saltPasswordSync } from '../../../../client/connection/sasl/scram-keys.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf, type Client, SimulatedBroker } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { authenticate, logIn, PLAIN_MODULE, plainListener, SCRAM_MODULE } from '../../../harness/sasl-client.ts'
import { setConfig } from '../secured.ts'

const [SHA_256, SHA_512] = [SCRAM_HASHES[0]!, SCRAM_HASHES[1]!]
const SECURED = {
  ...plainListener('alice', 'bob'),
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
  'milena.scram.bootstrap.users':
    'SCRAM-SHA-256=[name=carol,password=carol-secret], SCRAM-SHA-512=[name="a=b",password=x]',
  'milena.http.listeners': 'http://broker:9644',
  'milena.log.levels': 'kafka.request.logger:DEBUG',
}
const METADATA = { topics: [], allowAutoTopicCreation: false }
const SOFTWARE = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }

const isServed = async ({ simulation }: SimulatedBroker, client: Client): Promise<boolean> =>
  (await simulation.complete(client.send('Metadata', 12, METADATA))) !== null

async function counters({ simulation, node }: SimulatedBroker): Promise<Record<string, number>> {
  const { body } = await simulation.complete(node.http.request(9644, 'GET', '/metrics'))
  const samples = Buffer.concat(body)
    .toString()
    .matchAll(/^\w+socket_server_metrics_(\w+)_total\{.*\} ([1-9]\d*)$/gm)
  return Object.fromEntries(Array.from(samples, ([, name, value]) => [name, Number(value)]))
}

function sized(text: string): Uint8Array {
  const frame = Buffer.from(`size${text}`)
  frame.writeInt32BE(frame.length - 4)
  return new Uint8Array(frame)
}

t.test('only ApiVersions is served before the login, and everything as the principal after it', async (t) => {
  const world = await SimulatedBroker.start(t, SECURED)
  t.notOk(await isServed(world, await world.connect()))
  const halfway = await world.connect()
  await halfway.request('SaslHandshake', 1, { mechanism: 'PLAIN' })
  t.notOk(await isServed(world, halfway))
  const repeating = await world.connect()
  await repeating.request('SaslHandshake', 1, { mechanism: 'PLAIN' })
  t.equal((await repeating.request('SaslHandshake', 1, { mechanism: 'PLAIN' })).errorCode, ErrorCode.ILLEGAL_SASL_STATE)

  const client = await world.connect()
  t.equal((await client.request('ApiVersions', 3, SOFTWARE)).errorCode, 0)
  await logIn(client, 'alice')
  await client.createTopic('large')
  t.equal((await client.produce('large', batchOf(['x'.repeat(600_000)]))).errorCode, 0, 'frames may be large')
  t.match(world.logLines(), /api=Produce.*principal=User:alice/)
  t.equal((await client.request('SaslHandshake', 1, { mechanism: 'PLAIN' })).errorCode, ErrorCode.ILLEGAL_SASL_STATE)
  t.strictSame(await counters(world), { successful_authentication: 1, failed_authentication: 3 })
})

t.test('requests that are sent behind a wrong password are not served', async (t) => {
  const world = await SimulatedBroker.start(t, SECURED)
  const client = await world.connect()
  const admin = await logIn(await world.connect(), 'alice')
  await admin.createTopic('t')
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: batchOf(['x']) }] }]
  const responses = await world.simulation.complete(
    Promise.all([
      client.send('SaslHandshake', 1, { mechanism: 'PLAIN' }),
      client.send('SaslAuthenticate', 2, { authBytes: Buffer.from('\0alice\0wrong') }),
      client.send('Produce', 9, { acks: 1, timeoutMs: 1000, topicData }),
    ]),
  )
  t.strictSame([responses[1]?.errorCode, responses[2]], [ErrorCode.SASL_AUTHENTICATION_FAILED, null])
  t.equal((await admin.fetch('t', 0)).read.length, 0)
})

t.test("refused logins get Kafka's errors after the delay, and no password is logged", async (t) => {
  const world = await SimulatedBroker.start(t, { ...SECURED, 'connection.failed.authentication.delay.ms': '700' })
  const { host } = world.node
  const invalid =
    'Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256'
  for (const [sasl, message] of [
    [plainClient({ user: 'alice', password: 'bob-secret' }), 'Authentication failed: Invalid username or password'],
    [plainClient({ user: 'nobody', password: 'no-secret' }), 'Authentication failed: Invalid username or password'],
    [plainClient({ user: 'nobody', password: '' }), 'Authentication failed: password not specified'],
    [scramClient(host, SHA_256, { user: 'carol', password: 'bad-secret' }), invalid],
    [scramClient(host, SHA_256, { user: 'nobody', password: 'no-secret' }), invalid],
    [scramClient(host, SHA_256, { user: 'a=b', password: 'x' }), invalid],
    [scramClient(host, SHA_256, { user: 'carol', password: 'carol-secret', isToken: true }), invalid],
  ] as const) {
    const client = await world.connect()
    const startMs = world.simulation.nowMs
    const { errorCode, errorMessage } = await authenticate(client, sasl)
    t.strictSame([errorCode, errorMessage], [ErrorCode.SASL_AUTHENTICATION_FAILED, message])
    t.ok(world.simulation.nowMs - startMs >= 700)
    t.notOk(await isServed(world, client))
  }
  const { errorCode, mechanisms } = await (await world.connect()).request('SaslHandshake', 1, { mechanism: 'GSSAPI' })
  t.strictSame(
    [errorCode, mechanisms],
    [ErrorCode.UNSUPPORTED_SASL_MECHANISM, ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']],
  )
  t.match(world.logLines(), /authentication failed .*user=carol reason="wrong password"/)
  const admin = await logIn(await world.connect(), 'alice')
  const resources = [{ resourceType: 4, resourceName: '1', configurationKeys: null }]
  const described = await admin.request('DescribeConfigs', 4, { resources, includeSynonyms: true })
  t.match(JSON.stringify(described), 'milena.scram.bootstrap.users')
  t.notMatch(world.logLines() + JSON.stringify(described), /-secret/)
})

t.test('after SaslHandshake v0 the tokens are bare frames', async (t) => {
  const { simulation } = await SimulatedBroker.start(t, SECURED)
  const exchange = async (password: string) => {
    const socket = await simulation.complete(
      simulation.node('client').host.network.connect({ host: 'broker', port: 9092 }),
    )
    const seen = { hex: '', isClosed: false }
    socket.start({
      onBytes: (bytes) => Object.assign(seen, { hex: seen.hex + Buffer.from(bytes).toString('hex') }),
      onDrain: () => {},
      onClose: () => Object.assign(seen, { isClosed: true }),
    })
    socket.write([sized('\0\x11\0\0\0\0\0\x07\0\0\0\x05PLAIN')])
    await simulation.run(100)
    seen.hex = ''
    socket.write([sized(`\0alice\0${password}`)])
    await simulation.run(1000)
    return seen
  }
  t.strictSame(await exchange('alice-secret'), { hex: '00000000', isClosed: false })
  t.strictSame(await exchange('wrong'), { hex: '', isClosed: true })
})

t.test('a connection that has not logged in is bounded in frame size, memory and time', async (t) => {
  const world = await SimulatedBroker.start(t, SECURED)
  const [large, silent, loggedIn] = [await world.connect(), await world.connect(), await world.connect()]
  await logIn(loggedIn, 'alice')
  large.write(Uint8Array.of(0, 8, 0, 1))
  const partial = new Uint8Array(500_000).fill(1)
  partial.set([0, 8, 0, 0])
  const hoarders: Client[] = []
  for (let count = 0; count < 40; count++) {
    hoarders.push(await world.connect())
    hoarders.at(-1)!.write(partial.slice())
    await world.simulation.run(50)
  }
  t.ok(large.isClosed)
  t.match(world.logLines(), /the limit is 524288 \(sasl.server.max.receive.size\)/)
  t.equal(hoarders.filter(({ isClosed }) => !isClosed).length, 33, '16 MiB in all')
  await logIn(await world.connect(), 'bob')
  t.notOk(silent.isClosed)
  await world.simulation.run(32_000)
  t.strictSame([silent.isClosed, loggedIn.isClosed], [true, false])
})

t.test('beyond 4096 connections that have not logged in, the oldest is closed', async (t) => {
  const pending = new PendingLogins(() => 0)
  const closed: number[] = []
  for (let index = 0; index < 4098; index++) pending.add({ close: () => closed.push(index) })
  t.strictSame(closed, [0, 1])
})

t.test("a user's quota applies to that user's sessions", async (t) => {
  const world = await SimulatedBroker.start(t, SECURED)
  const [alice, bob] = [await logIn(await world.connect(), 'alice'), await logIn(await world.connect(), 'bob')]
  await alice.createTopic('t')
  const ops = [{ key: 'producer_byte_rate', value: 1000, remove: false }]
  const entries = [{ entity: [{ entityType: 'user', entityName: 'bob' }], ops }]
  await alice.request('AlterClientQuotas', 1, { entries, validateOnly: false })
  const isThrottled = async (client: Client) => {
    const topicData = [{ name: 't', partitionData: [{ index: 0, records: batchOf(['x'.repeat(50_000)]) }] }]
    return (await client.request('Produce', 9, { acks: 1, timeoutMs: 1000, topicData })).throttleTimeMs > 0
  }
  t.strictSame([await isThrottled(alice), await isThrottled(bob)], [false, true])
})

t.test('SCRAM users are those of the first start, as changed since', async (t) => {
  const world = await SimulatedBroker.start(t, SECURED)
  const outcome = async (hash: typeof SHA_256, user: string, password: string) =>
    (await authenticate(await world.connect(), scramClient(world.node.host, hash, { user, password }))).errorCode
  t.strictSame([await outcome(SHA_256, 'carol', 'carol-secret'), await outcome(SHA_512, 'a=b', 'x')], [0, 0])
  const salting = { salt: Buffer.from('salt'), iterations: 4096 }
  const saltedPassword = saltPasswordSync(SHA_256, 'new', salting)
  await (await logIn(await world.connect(), 'alice')).request('AlterUserScramCredentials', 0, {
    deletions: [{ name: 'a=b', mechanism: 2 }],
    upsertions: [{ name: 'carol', mechanism: 1, ...salting, saltedPassword }],
  })
  await world.stop()
  await world.restart()
  t.match(world.logLines(), /there is no SCRAM-SHA-512 user a=b: .* only at a cluster's first start/)
  t.equal(await outcome(SHA_256, 'carol', 'new'), ErrorCode.NONE)
  t.equal(await outcome(SHA_256, 'carol', 'carol-secret'), ErrorCode.SASL_AUTHENTICATION_FAILED)
  t.equal(await outcome(SHA_512, 'a=b', 'x'), ErrorCode.SASL_AUTHENTICATION_FAILED)
})

t.test('dynamic SASL settings replace the properties at the next start, or refuse every login', async (t) => {
  const world = await SimulatedBroker.start(t, { ...SECURED, 'sasl.oauthbearer.jwks.endpoint.url': 'file:///k' })
  const name = 'listener.name.plaintext.plain.sasl.jaas.config'
  const admin = await logIn(await world.connect(), 'alice')
  for (const [key, value] of [
    [name, 'no JAAS entry'],
    ['sasl.enabled.mechanisms', 'GSSAPI'],
    ['listener.name.plaintext.plain.connections.max.reauth.ms', 'soon'],
  ] as const) {
    t.equal(await setConfig(admin, RESOURCE.broker, '1', key, value), ErrorCode.INVALID_REQUEST, key)
  }
  t.equal(await setConfig(admin, RESOURCE.broker, '1', name, `${PLAIN_MODULE} user_dan="dan-secret";`), ErrorCode.NONE)
  t.match(world.logLines(), `the change of ${name} takes effect at the next start`)
  await world.stop()
  await world.restart()
  await t.rejects(logIn(await world.connect(), 'bob'), 'a user who is only in the properties is revoked')
  const dan = await logIn(await world.connect(), 'dan')

  // The issuer and the audience are missing, which shows only at the start.
  t.equal(await setConfig(dan, RESOURCE.broker, '1', 'sasl.enabled.mechanisms', 'PLAIN,OAUTHBEARER'), ErrorCode.NONE)
  await world.stop()
  await world.restart()
  for (const user of ['bob', 'dan']) await t.rejects(logIn(await world.connect(), user))
  t.match(world.logLines(), 'all logins are refused')
  t.notMatch(world.logLines(), 'dan-secret')
})

t.test('a session ends after connections.max.reauth.ms unless the same principal logs in again', async (t) => {
  const world = await SimulatedBroker.start(t, {
    ...SECURED,
    'listener.name.plaintext.plain.connections.max.reauth.ms': '10000',
  })
  const [renewing, lazy, changing, switching] = [
    await world.connect(),
    await world.connect(),
    await world.connect(),
    await world.connect(),
  ]
  for (const client of [renewing, lazy, changing, switching]) await logIn(client, 'alice')
  const scram = scramClient(world.node.host, SHA_256, { user: 'carol', password: 'carol-secret' })
  const unlimited = await world.connect()
  t.equal((await authenticate(unlimited, scram, 0)).errorCode, 0)
  await world.simulation.run(8000)
  const again = await authenticate(renewing, plainClient({ user: 'alice', password: 'alice-secret' }))
  t.equal(again.sessionLifetimeMs, 10_000n)
  const tooSoon = await renewing.request('SaslHandshake', 1, { mechanism: 'PLAIN' })
  t.equal(tooSoon.errorCode, ErrorCode.ILLEGAL_SASL_STATE)
  await t.rejects(logIn(changing, 'bob'), /Cannot change principals during re-authentication from User.alice: User.bob/)
  t.match(
    (await authenticate(switching, scram)).errorMessage,
    /not supported for re-authentication of mechanism 'PLAIN'/,
  )
  await world.simulation.run(3000)
  const served: boolean[] = []
  for (const client of [renewing, unlimited, lazy, changing, switching]) served.push(await isServed(world, client))
  t.strictSame(served, [true, true, false, false, false])
  t.strictSame(await counters(world), {
    successful_authentication: 5,
    successful_authentication_no_reauth: 1,
    successful_reauthentication: 1,
    failed_reauthentication: 2,
    expired_connections_killed_count: 1,
  })
})

t.test("a JAAS file's section for the listener goes before KafkaServer", async (t) => {
  const world = await SimulatedBroker.start(t)
  await world.stop()
  const file = world.node.host.disk.open('/data/jaas.conf', 'write')
  const text = `KafkaServer { ${PLAIN_MODULE} user_alice=a; }; Client { zookeeper.Digest required; };
    plaintext.KafkaServer { ${SCRAM_MODULE}; /* users */ ${PLAIN_MODULE} user_bob="b;}"; };`
  file.writeSync([Buffer.from(text)], 0)
  const { 'listener.name.plaintext.plain.sasl.jaas.config': _, ...others } = plainListener('alice')
  Object.assign(world.properties, others, { 'milena.sasl.jaas.file': '/data/jaas.conf' })
  await world.restart()
  await logIn(await world.connect(), 'bob', 'b;}')
  await t.rejects(logIn(await world.connect(), 'alice', 'a'), /Invalid username or password/)
})

t.test('what is not supported stops the start by name, and no error quotes a secret', async (t) => {
  const jaas = 'listener.name.plaintext.plain.sasl.jaas.config'
  for (const [properties, message] of [
    [{ 'sasl.enabled.mechanisms': 'PLAIN,GSSAPI' }, 'sasl.enabled.mechanisms names GSSAPI, which is not supported'],
    [{ 'sasl.mechanism.inter.broker.protocol': 'GSSAPI' }, 'sasl.mechanism.inter.broker.protocol names GSSAPI'],
    [
      { 'listener.name.plaintext.plain.sasl.server.callback.handler.class': 'com.example.Ldap' },
      'names com.example.Ldap',
    ],
    [{ [jaas]: 'com.sun.security.auth.module.Krb5LoginModule required;' }, 'Krb5LoginModule'],
    [{ [jaas]: `${PLAIN_MODULE} user_a="a-secret" b-secret;` }, `${jaas} cannot be read: expected '=' near line 1`],
    [{ 'principal.builder.class': 'com.example.Names' }, 'principal.builder.class=com.example.Names'],
    [{ [jaas]: '' }, 'PLAIN needs a PlainLoginModule'],
    [
      { 'sasl.enabled.mechanisms': 'SCRAM-SHA-256', 'milena.sasl.jaas.file': '/none' },
      'JAAS file /none cannot be read',
    ],
    [{ 'milena.scram.bootstrap.users': 'SCRAM-SHA-256=[name=a,pass=a-secret]' }, 'entry 1: its fields are'],
    [{ 'listener.name.plaintext.connections.max.reauth.ms': 'soon' }, 'Not a number'],
  ] as const) {
    const error: Error = await SimulatedBroker.start(t, { ...plainListener('alice'), ...properties }).catch(
      (error) => error,
    )
    t.match(error, { name: 'ConfigError', message })
    t.notMatch(error.message, /-secret/)
  }
})

const own = (password: string) => ({ 'sasl.jaas.config': `${SCRAM_MODULE} username=admin password=${password};` })
const SCRAM_CLUSTER = {
  ...own('admin-secret'),
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
  'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
  'sasl.mechanism.controller.protocol': 'SCRAM-SHA-512',
  'milena.scram.bootstrap.users': 'SCRAM-SHA-512=[name=admin,password=admin-secret]',
  'connections.max.reauth.ms': '3000',
  'min.insync.replicas': '2',
}

t.test('a cluster on etcd with SCRAM between its nodes starts from cold, twice, and changes controller', async (t) => {
  const cluster = new SimulatedCluster(SCRAM_CLUSTER, undefined, { etcdMembers: 1 })
  const ids = [1, 2, 3]
  const startAll = () => cluster.simulation.complete(Promise.all(ids.map((id) => cluster.launch(id))))
  const createTopicAt = async (id: number, name: string) => {
    const client = await cluster.connect(id)
    await authenticate(client, scramClient(cluster.node(id).host, SHA_512, { user: 'admin', password: 'admin-secret' }))
    return client.createTopic(name)
  }
  const other = () => ids.find((id) => id !== cluster.controllerId)!
  await startAll()
  t.ok(await createTopicAt(other(), 'first'))
  for (const id of ids) cluster.node(id).kill()
  await startAll()
  const survivor = other()
  cluster.node(cluster.controllerId!).kill()
  await cluster.simulation.run(15_000)
  t.ok(await createTopicAt(survivor, 'second'))
  t.notMatch(ids.flatMap((id) => cluster.logLines(id)).join('\n'), /authentication failed/)
})

t.test('a cluster with SCRAM between all nodes starts from cold, and replicates past its sessions', async (t) => {
  const cluster = await SimulatedCluster.start(2, SCRAM_CLUSTER)
  const sasl = scramClient(cluster.node(1).host, SHA_512, { user: 'admin', password: 'admin-secret' })
  const connect = async (id: number) => {
    const client = await cluster.connect(id)
    await authenticate(client, sasl)
    return client
  }
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }]
  const topics = [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await (await connect(2)).request('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  await cluster.simulation.run(35_000)
  t.equal((await (await connect(1)).produce('t', batchOf(['x']))).errorCode, 0)
  t.notMatch([...cluster.logLines(1), ...cluster.logLines(2)].join('\n'), /expired|authentication failed|no SASL login/)

  const abort = new AbortController()
  const stranger = cluster.launch(3, own('bad-secret'), abort.signal)
  await cluster.simulation.run(3000)
  t.match(cluster.logLines(3).join('\n'), /the SASL login failed: .*invalid credentials/)
  abort.abort(new Error('given up'))
  await t.rejects(cluster.simulation.complete(stranger), /given up/)
})
