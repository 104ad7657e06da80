// TLS against Java: the stores that keytool writes, the principals that Kafka's classes compute, and clusters on
// real sockets: three Milena nodes, and a Kafka node with a Milena broker that has the same TLS properties.
//
//   node --conditions=milena-source test/clients/tls.ts

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Broker } from '../../broker/assembly/broker.ts'
import { loadClientOptions } from '../../broker/security/tls/load-options.ts'
import { underPrefix } from '../../broker/security/tls/settings.ts'
import { PeerClient } from '../../client/connection/peer-client.ts'
import { PeerError } from '../../client/connection/peer-error.ts'
import type { Address, Connection, NetworkError } from '../../host/network.ts'
import { realHost } from '../../host/real/host.ts'
import { MAX_HANDSHAKES } from '../../host/real/tls/handshakes.ts'
import { HANDSHAKE_FAILED } from '../../host/tls.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { RULE_CASES, SUBJECT_CASES } from '../broker/security/tls/principal-cases.ts'
import { Authority, clientOptions } from '../harness/certificates.ts'
import { until } from '../harness/until.ts'
import { freePorts } from './brokers.ts'
import { Report, run, sleep } from './harness.ts'
import { jars, startKafka, toolJvm } from './java/kafka.ts'

const PASSWORD = 'store-secret'
const KEY_PASSWORD = 'key-secret'
/** What keytool wrote before Java 11.0.12: RC2 for certificates, 3DES for keys, and a SHA-1 MAC. */
const LEGACY = '-J-Dkeystore.pkcs12.legacy'
const WAIT_MS = 240_000

const root = mkdtempSync(join(tmpdir(), 'milena-tls-'))
const host = realHost({ logLevel: 'warn' })
const report = new Report('tls')
const authority = new Authority()

const keytool = (line: string) =>
  run('keytool', [...toolJvm.map((option) => `-J${option}`), ...line.split(' '), '-noprompt'], { cwd: root })

function storeProperties(keyStore: string, trustStore: string): Record<string, string> {
  const typeOf = (file: string) => (file.endsWith('.jks') ? 'JKS' : 'PKCS12')
  return {
    'ssl.keystore.type': typeOf(keyStore),
    'ssl.keystore.location': join(root, keyStore),
    'ssl.keystore.password': PASSWORD,
    ...(keyStore.endsWith('.jks') && { 'ssl.key.password': KEY_PASSWORD }),
    'ssl.truststore.type': typeOf(trustStore),
    'ssl.truststore.location': join(root, trustStore),
    'ssl.truststore.password': PASSWORD,
    'ssl.client.auth': 'required',
  }
}

/** An RSA key with a self-signed certificate in three formats, and a trust store for it in each. */
async function makeStores(): Promise<void> {
  const password = `-storepass ${PASSWORD}`
  await keytool(`-genkeypair -keystore new.p12 ${password} -keyalg RSA -dname CN=node -ext san=ip:127.0.0.1`)
  await keytool(`-exportcert -keystore new.p12 ${password} -rfc -file node.pem`)
  const copy = `-importkeystore -srckeystore new.p12 -srcstorepass ${PASSWORD} -deststorepass ${PASSWORD}`
  await keytool(`${copy} -destkeystore old.p12 ${LEGACY}`)
  await keytool(`${copy} -destkeystore node.jks -deststoretype JKS -srcalias mykey -destkeypass ${KEY_PASSWORD}`)
  for (const target of ['trust-new.p12', `trust-old.p12 ${LEGACY}`, 'trust-node.jks -storetype JKS']) {
    await keytool(`-importcert -file node.pem ${password} -keystore ${target}`)
  }
}

async function checkStores(): Promise<void> {
  const certificate = readFileSync(join(root, 'node.pem'), 'utf8').replaceAll('\r', '')
  for (const file of ['new.p12', 'old.p12', 'node.jks']) {
    await report.check(`keytool's ${file} and trust-${file} serve both sides`, async () => {
      const properties = storeProperties(file, `trust-${file}`)
      const options = await loadClientOptions(host, underPrefix(properties, ''))
      assert.deepEqual(
        [options.identities.map(({ chain }) => chain), options.trusted],
        [[[certificate]], [certificate]],
      )
      await using broker = await Broker.start({ properties: { ...properties, listeners: 'SSL://127.0.0.1:0' } })
      const client = new PeerClient(host, broker.listeners[0]!.address, 'tls', { tls: () => options })
      assert.equal((await client.send('Metadata', { topics: [] })).brokers.length, 1)
      client.close()
    })
  }
}

async function checkPrincipals(): Promise<void> {
  const base64 = (text: string) => Buffer.from(text).toString('base64')
  const input = [
    ...SUBJECT_CASES.map(([name]) => base64(authority.issue(name).chain)),
    ...RULE_CASES.map(([rules, subject]) => `${base64(rules)} ${base64(subject)}`),
  ].join('\n')
  const source = join(import.meta.dirname, 'java', 'Principals.java')
  const printed = await run('java', [...toolJvm, '-cp', `${await jars('broker')}/*`, source], { input })
  const names = Array.from(printed.matchAll(/^name (.*)$/gm), ([, name = '']) =>
    name === '-' ? null : Buffer.from(name, 'base64').toString(),
  )
  assert.deepEqual(names, [...SUBJECT_CASES.map(([, subject]) => subject), ...RULE_CASES.map(([, , name]) => name)])
}

/** Repeats a request until its error code is 0: a node may not have the metadata yet. */
async function untilAccepted(what: string, send: () => Promise<number | undefined>): Promise<void> {
  let last: unknown
  for (const endMs = performance.now() + WAIT_MS; performance.now() < endMs; await sleep(200)) {
    last = await send().catch((error: unknown) => (error instanceof PeerError ? error : Promise.reject(error)))
    if (last === 0) return
  }
  assert.fail(`${what}: ${last}`)
}

const clusterProperties = (controllerPort: number, nodeCount: number) => ({
  ...storeProperties('node.jks', 'trust-node.jks'),
  'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:SSL',
  'inter.broker.listener.name': 'SSL',
  'controller.quorum.bootstrap.servers': `127.0.0.1:${controllerPort}`,
  'min.insync.replicas': String(nodeCount),
  // A node may join and fetch only under the name that these rules give its certificate.
  'ssl.principal.mapping.rules': 'RULE:^CN=(.*)$/$1/U',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:NODE',
})

function startBroker(id: number, properties: Record<string, string>): Promise<Broker> {
  const own = { 'node.id': id, 'process.roles': 'broker', listeners: 'SSL://127.0.0.1:0' }
  return Broker.start({ properties: { ...own, ...properties }, signal: AbortSignal.timeout(WAIT_MS) })
}

/** Each node leads a partition, and accepts a batch only when all others have fetched it. Node ids count from 1. */
async function checkReplication(addresses: readonly Address[]): Promise<void> {
  const options = await loadClientOptions(host, underPrefix(storeProperties('node.jks', 'trust-node.jks'), ''))
  const clients = addresses.map((address) => new PeerClient(host, address, 'tls', { tls: () => options }))
  const last = clients.at(-1)!
  // Replicas on a fenced broker would start outside the ISR.
  const countMissing = async () => clients.length - (await last.send('Metadata', { topics: [] })).brokers.length
  await untilAccepted('all brokers', countMissing)
  const assignments = clients.map((_, partitionIndex) => ({
    partitionIndex,
    brokerIds: clients.map((_, rank) => ((partitionIndex + rank) % clients.length) + 1),
  }))
  const topics = [{ name: 'orders', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  assert.equal((await last.send('CreateTopics', { topics, timeoutMs: WAIT_MS })).topics[0]?.errorCode, 0)
  for (const [index, client] of clients.entries()) {
    const records = buildBatch({ timestamp: Date.now(), records: [{ key: null, value: Buffer.alloc(500_000) }] })
    const topicData = [{ name: 'orders', partitionData: [{ index, records }] }]
    await untilAccepted(`acks=all on node ${index + 1}`, async () => {
      const { responses } = await client.send('Produce', { acks: -1, timeoutMs: 20_000, topicData }, { maxVersion: 12 })
      return responses[0]?.partitionResponses[0]?.errorCode
    })
  }
  for (const client of clients) client.close()
}

async function checkOwnCluster(): Promise<void> {
  const [controllerPort = 0] = await freePorts(1)
  const properties = clusterProperties(controllerPort, 3)
  const listeners = `SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:${controllerPort}`
  await using first = await startBroker(1, { ...properties, 'process.roles': 'broker,controller', listeners })
  await using second = await startBroker(2, properties)
  await using third = await startBroker(3, properties)
  await checkReplication([first, second, third].map((broker) => broker.listeners[0]!.address))
}

async function checkMixedCluster(): Promise<void> {
  const [port = 0, controllerPort = 0] = await freePorts(2)
  const properties = clusterProperties(controllerPort, 2)
  const listeners = `SSL://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`
  const settings = Object.entries({ ...properties, listeners, 'advertised.listeners': listeners })
  const lines = settings.map((entry) => entry.join('='))
  const kafka = await startKafka(root, port, controllerPort, lines, toolJvm)
  try {
    await using broker = await startBroker(2, properties)
    await checkReplication([{ host: '127.0.0.1', port }, broker.listeners[0]!.address])
  } finally {
    kafka.kill('SIGKILL')
    await kafka.exited()
  }
}

async function checkLazyLoading(): Promise<void> {
  const script = join(root, 'plain.mjs')
  const library = JSON.stringify(import.meta.resolve('../../broker/index.ts'))
  writeFileSync(
    script,
    `await (await (await import(${library})).Broker.start()).stop()\nconsole.log(process.moduleLoadList.join())`,
  )
  const loaded = (await run(process.execPath, [script])).split(',')
  assert.ok(loaded.includes('NativeModule net'))
  assert.ok(!loaded.includes('NativeModule tls'))
}

/** Here rather than in `npm test`, because it waits for the handshake timeout. */
async function checkHandshakeLimits(): Promise<void> {
  const options = { ...clientOptions(authority, authority.issue('CN=node')), clientAuth: 'none' } as const
  const errors: (NetworkError | null)[] = []
  const events = { onBytes: () => {}, onDrain: () => {}, onClose: (error: NetworkError | null) => errors.push(error) }
  const accepted: Connection[] = []
  const listener = await host.network.listen(
    { host: '127.0.0.1', port: 0 },
    (one) => accepted.push(one),
    () => options,
  )
  const clients: Connection[] = []
  while (clients.length <= MAX_HANDSHAKES) clients.push(await host.network.connect(listener.address))
  await until('all connections', () => accepted.length === clients.length)
  // The start of a record keeps each handshake unfinished.
  for (const client of clients) client.write([Buffer.of(22, 3, 1)])
  for (const connection of accepted) connection.start(events)
  await until('all handshakes to end', () => errors.length === accepted.length)
  for (const client of clients) client.destroy()
  await listener.close()
  assert.deepEqual(
    errors.map((error) => `${error?.code}: ${error?.message}`),
    [
      `${HANDSHAKE_FAILED}: it is the oldest of 2048 unfinished handshakes`,
      ...Array.from({ length: MAX_HANDSHAKES }, () => `${HANDSHAKE_FAILED}: not finished within 10000 ms`),
    ],
  )
}

const hold = host.hold?.()
try {
  const limits = report.check('handshakes are bounded in number and time', checkHandshakeLimits)
  await report.check('a broker without TLS does not load node:tls', checkLazyLoading)
  await report.check("the expected subjects and user names are Kafka's", checkPrincipals)
  await makeStores()
  await limits
  await checkStores()
  await report.check('three nodes replicate over TLS', checkOwnCluster)
  await report.check("a broker joins Kafka's controller, and replicates to and from Kafka", checkMixedCluster)
} finally {
  hold?.cancel()
  rmSync(root, { recursive: true, force: true })
}
process.stdout.write(`tls: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1
