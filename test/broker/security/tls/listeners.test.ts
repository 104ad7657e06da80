// TLS listeners: with real sockets what OpenSSL decides, and on simulated machines clusters and renewals.

import { once } from 'node:events'
import { connect as connectTcp } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ConnectionOptions, connect } from 'node:tls'
import t, { type Test } from 'tap'
import '../../../../broker/security/sasl/sasl.ts'
import '../../../service/registry/client.ts'
import { BROKER } from '../../../../broker/api/local-client/local-client.ts'
import { Broker } from '../../../../broker/assembly/broker.ts'
import { ConfigError } from '../../../../broker/assembly/options.ts'
import { STANDARD_AUTHORIZER } from '../../../../broker/config/authorizer-settings.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { RENEWAL_CHECK_MS } from '../../../../broker/security/tls/node-tls.ts'
import { alterConfigs } from '../../../../client/admin/configs.ts'
import { realHost } from '../../../../host/real/host.ts'
import { memoryDisk } from '../../../../host/simulated/memory-disk.ts'
import { SeededRandom } from '../../../../host/simulated/random.ts'
import { HANDSHAKE_FAILED, type TlsClientOptions } from '../../../../host/tls.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf, Client } from '../../../harness/broker.ts'
import { Authority, type Credentials, clientOptions, EXPIRED, pemProperties } from '../../../harness/certificates.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { Nodes } from '../../../harness/nodes.ts'
import { WireClient } from '../../../harness/wire-client.ts'
import { seed } from '../../../host/implementations.ts'

type Properties = Record<string, string>

const authority = new Authority()
const foreign = new Authority('CN=Foreign authority')
const own = authority.issue('CN=broker')
const alice = authority.issue('CN=Alice,OU=Users')

/** A broker with real sockets, and its data in memory. */
async function startBroker(t: Test, properties: Properties) {
  const lines: string[] = []
  const real = realHost({ writeLog: (line) => lines.push(line) })
  const defaults = {
    'log.dirs': '/data',
    'milena.journal.size': '0',
    'milena.log.levels': 'kafka.request.logger:DEBUG',
  }
  const broker = await Broker.start({
    host: { ...real, disk: memoryDisk(real.timers) },
    properties: { ...defaults, listeners: 'SSL://127.0.0.1:0', ...pemProperties(own), ...properties },
  })
  t.teardown(() => broker.stop())
  const addressOf = (index = 0) => ({ host: '127.0.0.1', port: broker.listeners[index]!.address.port })
  return {
    addressOf,
    network: real.network,
    /** Resolves when a line matches, and forgets the lines so far. */
    async logged(pattern: RegExp): Promise<void> {
      for (let round = 0; round < 5000 && !lines.some((line) => pattern.test(line)); round++) await sleep(5)
      t.match(lines.splice(0).join(''), pattern)
    },
    lines,
    async isServed(tls: TlsClientOptions | undefined, index = 0): Promise<boolean> {
      const client = new WireClient(await real.network.connect(addressOf(index), tls), 'test')
      const response = await client.send('Metadata', 12, { topics: [] })
      client.close()
      return response !== null
    },
  }
}

t.test("milena.node.certificate.host keeps the CA's other certificates off the listener for nodes", async (t) => {
  const guarded = { 'milena.node.certificate.host': 'a.nodes.test' }
  const broker = await startBroker(t, {
    ...guarded,
    listeners: 'NODES://127.0.0.1:0,SSL://127.0.0.1:0',
    'listener.security.protocol.map': 'NODES:SSL,SSL:SSL',
    'inter.broker.listener.name': 'NODES',
    'ssl.client.auth': 'requested',
  })
  const node = authority.issue('CN=node', { hosts: ['*.nodes.test'] })
  t.ok(await broker.isServed(clientOptions(authority, node)))
  for (const other of [alice, undefined]) {
    t.notOk(await broker.isServed(clientOptions(authority, other)))
    t.ok(await broker.isServed(clientOptions(authority, other), 1))
  }
  await t.rejects(startBroker(t, { ...guarded, listeners: 'PLAINTEXT://127.0.0.1:0' }), /needs TLS on the listener/)
})

t.test('ssl.client.auth decides which certificates are served, and as whom', async (t) => {
  const broker = await startBroker(t, {
    listeners: 'MUST://127.0.0.1:0,MAY://127.0.0.1:0,SSL://127.0.0.1:0',
    'listener.security.protocol.map': 'MUST:SSL,MAY:SSL,SSL:SSL',
    'listener.name.must.ssl.client.auth': 'required',
    'listener.name.may.ssl.client.auth': 'requested',
    'listener.name.may.ssl.principal.mapping.rules': 'RULE:^CN=(.*),OU=Users$/$1/L',
  })
  const expired = authority.issue('CN=Alice,OU=Users', { validity: EXPIRED })
  const stranger = foreign.issue('CN=Alice,OU=Users')
  const indirect = new Authority('CN=Intermediate', authority).issue('CN=Bob,OU=Users')
  const noIssuer = 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY'
  const cases: [number, Credentials | undefined, boolean, RegExp][] = [
    [0, alice, true, /User:CN=Alice,OU=Users/],
    [0, indirect, true, /User:CN=Bob,OU=Users/],
    [0, undefined, false, /authentication failed .*listener=MUST .*did not return a certificate/],
    [0, expired, false, /TLS handshake failed: .*CERT_HAS_EXPIRED/],
    [0, stranger, false, new RegExp(`TLS handshake failed: .*${noIssuer}`)],
    [1, alice, true, /User:alice/],
    [1, undefined, true, /User:ANONYMOUS/],
    [1, expired, false, /listener=MAY .*CERT_HAS_EXPIRED/],
    [1, stranger, false, new RegExp(`listener=MAY .*${noIssuer}`)],
    [1, own, false, /no rule of ssl.principal.mapping.rules matches CN=broker/],
    [2, alice, true, /User:ANONYMOUS/],
  ]
  for (const maxVersion of ['TLSv1.3', 'TLSv1.2'] as const) {
    for (const [index, credentials, isServed, line] of cases) {
      // With TLS 1.2 a client learns of its refusal within the handshake.
      const served = broker.isServed({ ...clientOptions(authority, credentials), maxVersion }, index)
      t.equal(await served.catch((error) => error.code !== HANDSHAKE_FAILED), isServed, `${maxVersion} ${line}`)
      await broker.logged(line)
    }
  }
})

t.test("a node verifies the server's chain, validity and host name", async (t) => {
  const intermediate = new Authority('CN=Intermediate', authority)
  const broker = await startBroker(t, {
    listeners: 'SSL://127.0.0.1:0,OLD://127.0.0.1:0,ELSEWHERE://127.0.0.1:0',
    'listener.security.protocol.map': 'SSL:SSL,OLD:SSL,ELSEWHERE:SSL',
    ...pemProperties(intermediate.issue('CN=broker')),
    'ssl.truststore.certificates': intermediate.certificate,
    'listener.name.ssl.ssl.client.auth': 'required',
    ...pemProperties(authority.issue('CN=broker', { validity: EXPIRED }), 'listener.name.old.'),
    ...pemProperties(authority.issue('CN=broker', { hosts: ['other'] }), 'listener.name.elsewhere.'),
  })
  await broker.logged(/peers will refuse the TLS certificate listener=OLD .*expired at 2001/)
  const trusting = clientOptions(authority)
  await t.rejects(broker.isServed(clientOptions(foreign)), { code: HANDSHAKE_FAILED, message: /issuer/ })
  await t.rejects(broker.isServed(trusting, 1), { code: HANDSHAKE_FAILED, message: /expired/ })
  await t.rejects(broker.isServed(trusting, 2), { code: HANDSHAKE_FAILED, message: /127.0.0.1 is not in the cert/ })
  t.ok(await broker.isServed({ ...trusting, verifiesHostName: false }, 2))
  await t.rejects(broker.isServed({ ...clientOptions(foreign), verifiesHostName: false }, 2), {
    code: HANDSHAKE_FAILED,
  })
  t.ok(await broker.isServed(clientOptions(intermediate, intermediate.issue('CN=a'))), 'a chain may end below its root')
  t.notOk(await broker.isServed(clientOptions(authority, alice)), 'which does not make that root trusted')
})

t.test('only the configured versions and cipher suites are negotiated', async (t) => {
  const broker = await startBroker(t, {
    listeners: 'SSL://127.0.0.1:0,NEW://127.0.0.1:0',
    'listener.security.protocol.map': 'SSL:SSL,NEW:SSL',
    'ssl.enabled.protocols': 'TLSv1.1,TLSv1.2,TLSv1.3',
    'ssl.cipher.suites': 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA',
    'listener.name.new.ssl.cipher.suites': 'TLS_CHACHA20_POLY1305_SHA256',
  })
  const negotiated = async (index: number, options: ConnectionOptions = {}) => {
    const socket = connect({ ...broker.addressOf(index), ca: authority.certificate, ...options })
    await once(socket, 'secureConnect')
    const { standardName } = socket.getCipher()
    socket.destroy()
    return standardName
  }
  t.equal(await negotiated(0), 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256')
  t.equal(await negotiated(1), 'TLS_CHACHA20_POLY1305_SHA256')
  await t.rejects(negotiated(0, { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT:@SECLEVEL=0' }))
  await broker.logged(/unsupported protocol/)
  await t.rejects(negotiated(1, { maxVersion: 'TLSv1.2' }))
})

t.test(`bytes that are no handshake close their connection, with few log lines (seed ${seed})`, async (t) => {
  const broker = await startBroker(t, { listeners: 'SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0' })
  t.notOk(await broker.isServed(undefined))
  await broker.logged(/TLS handshake failed: .*the peer does not use TLS/)
  await t.rejects(broker.isServed(clientOptions(authority), 1), /does its listener use TLS/)
  await broker.logged(/the client uses TLS, but this listener does not/)
  const random = new SeededRandom(seed)
  for (let round = 0; round < 100; round++) {
    const bytes = Buffer.from(random.fill(new Uint8Array(random.between(12, 300))))
    // The headers of a record and of a ClientHello, so that the parser behind them is reached.
    if (random.chance(0.7))
      bytes.set([22, 3, 1, 0, (bytes.length - 5) & 0xff, 1, 0, 0, (bytes.length - 9) & 0xff, 3, 3])
    const socket = connectTcp(broker.addressOf()).end(bytes).resume()
    await new Promise((resolve) => socket.on('error', resolve).on('close', resolve))
  }
  t.ok(await broker.isServed(clientOptions(authority)))
  t.ok(broker.lines.filter((line) => line.includes('does not use TLS')).length <= 20)
})

t.test('a connection counts against max.connections before its handshake', async (t) => {
  const broker = await startBroker(t, { 'max.connections': '1' })
  const [first, second] = [1, 2].map(() => connectTcp(broker.addressOf()).on('error', t.comment))
  await broker.logged(/connection refused .*limit=max.connections/)
  first!.destroy()
  second!.destroy()
})

t.test('settings that cannot work stop the start', async (t) => {
  const start = (properties: Properties) =>
    Broker.start({ properties: { listeners: 'SSL://127.0.0.1:0', ...properties } })
  const stores = pemProperties(own)
  for (const [properties, message] of [
    [{}, /^listener SSL: TLS needs a key and a certificate/],
    [{ ...stores, 'principal.builder.class': 'com.example.Builder' }, /com.example.Builder names a Java plug-in/],
    [{ ...stores, 'listener.name.ssl.ssl.client.auth': 'yes' }, /listener.name.ssl.ssl.client.auth/],
    [{ ...stores, 'ssl.principal.mapping.rules': 'RULE:a' }, /neither DEFAULT nor RULE/],
    [{ ...stores, listeners: 'SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:0' }, /map lacks CONTROLLER/],
    [{ listeners: 'PLAINTEXT://127.0.0.1:0', 'security.inter.broker.protocol': 'SSL' }, /none of the advertised/],
  ] as const) {
    await t.rejects(start(properties), { constructor: ConfigError, message })
  }
})

const { 'ssl.truststore.certificates': trusted, ...KEY_STORE } = pemProperties(own)
const EVERY_KIND = {
  ...KEY_STORE,
  listeners: 'PLAINTEXT://node1:9092,SSL://node1:9094,SASL_SSL://node1:9095,CONTROLLER://node1:9093',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:SSL',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
  'milena.service.listeners': 'https://:9292',
  'milena.registry.listeners': 'https://:8081',
}
const NO_TRUST_STORE = /ssl.client.auth=\w+ needs a trust store/

t.test('no listener asks for certificates without a trust store, at the start or later', async (t) => {
  const nodes = await Nodes.start(1, { ...EVERY_KIND, 'authorizer.class.name': STANDARD_AUTHORIZER })
  const alter = (changes: Record<string, string | null>) =>
    nodes.simulation.complete(alterConfigs(nodes.localClient(1).as(BROKER), { type: 'broker', name: '1' }, changes))
  for (const name of ['ssl', 'sasl_ssl', 'controller', 'service', 'registry']) {
    const [auth, store] = ['client.auth', 'truststore.certificates'].map((key) => `listener.name.${name}.ssl.${key}`)
    for (const value of ['required', 'requested']) {
      await t.rejects(Nodes.start(1, { ...EVERY_KIND, [auth]: value }), NO_TRUST_STORE, `${auth} at the start`)
      await t.rejects(alter({ [auth]: value }), NO_TRUST_STORE, `${auth} later`)
    }
    await alter({ [auth]: 'requested', [store]: trusted })
    await t.rejects(alter({ [store]: null }), NO_TRUST_STORE, `${store} is deleted`)
  }
  await t.rejects(Nodes.start(1, { ...EVERY_KIND, 'ssl.client.auth': 'required' }), NO_TRUST_STORE)
})

t.test("a misspelt restriction of a listener stops the start, and another listener's does not", async (t) => {
  const start = (key: string) => Nodes.start(1, { ...EVERY_KIND, [`listener.name.${key}`]: 'required' })
  for (const [written, intended] of [
    ['SSL.ssl.client.auth', 'ssl.ssl.client.auth'],
    ['sasl.ssl.ssl.client.auth', 'sasl_ssl.ssl.client.auth'],
    ['service.ssl.cleint.auth', 'service.ssl.client.auth'],
    ['controller.ssl.truststore.locaton', 'controller.ssl.truststore.location'],
  ]) {
    await t.rejects(start(written), { message: new RegExp(`did you mean listener.name.${intended}\\?$`) })
  }
  for (const key of ['external.ssl.client.auth', 'ssl.ssl.keystore.password']) await t.resolves(start(key))
})

const SECURED = { 'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:SSL', 'ssl.client.auth': 'required' }
const nodeCredentials = (id: number, issuer = authority) => issuer.issue(`CN=node${id}`, { hosts: [`node${id}`] })

async function connectTo(cluster: SimulatedCluster, id: number) {
  const { network } = cluster.simulation.node('client').host
  const connecting = network.connect({ host: `node${id}`, port: 9092 }, clientOptions(authority, alice))
  const connection = await cluster.simulation.complete(connecting)
  return { client: new Client(cluster.simulation, connection, 'test'), certificate: connection.peerCertificate }
}

function wait({ simulation }: SimulatedCluster, delayMs: number): Promise<void> {
  return simulation.complete(new Promise((resolve) => simulation.node('client').host.timers.after(delayMs, resolve)))
}

t.test('three nodes register and replicate over TLS, and a foreign one stays out', async (t) => {
  const cluster = new SimulatedCluster({ ...SECURED, 'default.replication.factor': '3', 'min.insync.replicas': '3' })
  for (const id of [1, 2, 3]) await cluster.start(id, pemProperties(nodeCredentials(id)))
  const { client } = await connectTo(cluster, 2)
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 1, 3] }]
  const topics = [{ name: 'orders', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  t.equal((await client.request('CreateTopics', 7, { topics, timeoutMs: 10_000 })).topics[0]?.errorCode, 0)
  await wait(cluster, 2000)
  t.equal((await client.produce('orders', batchOf(['a']))).errorCode, 0, 'both followers have fetched')
  const abort = new AbortController()
  const stranger = { ...nodeCredentials(4, foreign), authority: authority.certificate }
  const starting = cluster.launch(4, pemProperties(stranger), abort.signal)
  await wait(cluster, 5000)
  abort.abort(new Error('still waiting'))
  await t.rejects(cluster.simulation.complete(starting), /still waiting/)
  t.match(cluster.logLines(4).join('\n'), /waiting for a controller .*TLS handshake failed/)
  t.equal((await client.request('Metadata', 12, { topics: [] })).brokers.length, 3)
})

/** One simulated node with its key store in a file. */
async function renewable() {
  const cluster = new SimulatedCluster({ ...SECURED, 'ssl.truststore.certificates': authority.certificate })
  const store = (path: string, { key, chain }: Credentials) => {
    const file = cluster.node(1).host.disk.open(path, 'write')
    file.truncate(0)
    file.writeSync([Buffer.from(key + chain)], 0)
    file.close()
  }
  store('/node.pem', nodeCredentials(1))
  const start = () => cluster.start(1, { 'ssl.keystore.location': '/node.pem' })
  await start()
  const serves = async ({ chain }: Credentials) =>
    chain.replaceAll('\n', '').includes(Buffer.from((await connectTo(cluster, 1)).certificate!).toString('base64'))
  return { cluster, store, serves, start }
}

const BAD_RENEWALS: [Credentials, RegExp][] = [
  [{ ...nodeCredentials(1), key: own.key }, /does not belong to its private key/],
  [authority.issue('CN=node1', { hosts: ['node1'], validity: EXPIRED }), /expired at 2001/],
  [authority.issue('CN=other', { hosts: ['node1'] }), /ssl.allow.dn.changes/],
  [authority.issue('CN=node1', { hosts: ['other'] }), /lacks DNS:node1; ssl.allow.san.changes/],
  [nodeCredentials(1, foreign), /the trust store would not accept the certificate/],
]

t.test('a changed file is taken over; a bad one is logged once and changes nothing', async (t) => {
  const { cluster, store, serves } = await renewable()
  const { client } = await connectTo(cluster, 1)
  const renewed = nodeCredentials(1)
  store('/node.pem', renewed)
  await wait(cluster, 2 * RENEWAL_CHECK_MS)
  t.ok(await serves(renewed))
  for (const [credentials, reason] of BAD_RENEWALS) {
    store('/node.pem', credentials)
    await wait(cluster, 3 * RENEWAL_CHECK_MS)
    t.equal(cluster.logLines(1).filter((line) => /renewal failed.*PLAINTEXT/.test(line) && reason.test(line)).length, 1)
    t.ok(await serves(renewed))
  }
  t.equal((await client.request('Metadata', 12, { topics: [] })).brokers.length, 1, 'open connections stay')
})

t.test("a listener's stores can be changed by IncrementalAlterConfigs, also across a restart", async (t) => {
  const { cluster, store, serves, start } = await renewable()
  const { client } = await connectTo(cluster, 1)
  const alter = async (resourceName: string, key: string, value: string) => {
    const configs = [{ name: `listener.name.plaintext.${key}`, value, configOperation: 0 }]
    const resources = [{ resourceType: RESOURCE.broker, resourceName, configs }]
    return (await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })).responses[0]
  }
  for (const [credentials, errorMessage] of BAD_RENEWALS) {
    store('/new.pem', credentials)
    t.match(await alter('1', 'ssl.keystore.location', '/new.pem'), {
      errorCode: ErrorCode.INVALID_REQUEST,
      errorMessage,
    })
  }
  const renewed = nodeCredentials(1)
  store('/new.pem', renewed)
  t.match(await alter('', 'ssl.keystore.location', '/new.pem'), { errorMessage: /broker id must be specified/ })
  t.match(await alter('1', 'ssl.keystore.location', '/new.pem'), { errorCode: 0 })
  t.ok(await serves(renewed))
  t.match(await alter('1', 'ssl.key.password', 'key-secret'), { errorCode: 0 })
  const resources = [{ resourceType: RESOURCE.broker, resourceName: '1', configurationKeys: null }]
  const described = await client.request('DescribeConfigs', 4, { resources, includeSynonyms: true })
  t.match(JSON.stringify(described), /listener.name.plaintext.ssl.key.password/)
  t.notMatch(JSON.stringify(described) + cluster.logLines(1), /key-secret|BEGIN/)
  await cluster.stop(1)
  await start()
  t.ok(await serves(renewed))
})

t.test('the static trust store does not stand in for a dynamic one that cannot be read at the start', async (t) => {
  const { cluster, store, start } = await renewable()
  const trust = (chain: string) => store('/trust.pem', { ...own, key: '', chain })
  const isServed = async () => {
    const { client } = await connectTo(cluster, 1)
    return (await cluster.simulation.complete(client.send('Metadata', 12, { topics: [] }))) !== null
  }
  trust(authority.certificate)
  const configs = Object.entries({ location: '/trust.pem', certificates: '' }).map(([key, value]) => {
    return { name: `listener.name.plaintext.ssl.truststore.${key}`, value, configOperation: 0 }
  })
  const resources = [{ resourceType: RESOURCE.broker, resourceName: '1', configs }]
  const { client } = await connectTo(cluster, 1)
  const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  t.equal(responses[0]?.errorCode, ErrorCode.NONE)
  trust('damaged')
  await wait(cluster, 2 * RENEWAL_CHECK_MS)
  t.ok(await isServed(), 'a running listener keeps the store that it has loaded')
  await cluster.stop(1)
  await start()
  t.notOk(await isServed())
  trust(authority.certificate)
  await wait(cluster, 2 * RENEWAL_CHECK_MS)
  t.ok(await isServed())
})

t.test('an authority stays trusted while another node has a certificate from it', async (t) => {
  const cluster = new SimulatedCluster(SECURED)
  const both = authority.certificate + foreign.certificate
  await cluster.start(1, pemProperties({ ...nodeCredentials(1), authority: both }))
  await cluster.start(2, pemProperties({ ...nodeCredentials(2, foreign), authority: both }))
  await wait(cluster, 2000)
  const { client } = await connectTo(cluster, 1)
  const name = 'listener.name.plaintext.ssl.truststore.certificates'
  const configs = [{ name, value: authority.certificate, configOperation: 0 }]
  const resources = [{ resourceType: RESOURCE.broker, resourceName: '1', configs }]
  const alter = async () =>
    (await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })).responses[0]
  t.match(await alter(), { errorMessage: /a connection to node2:9092 works only with the previous settings/ })
  await cluster.stop(2)
  await cluster.start(2, pemProperties(nodeCredentials(2)))
  await wait(cluster, 2000)
  t.match(await alter(), { errorCode: ErrorCode.NONE })
})
