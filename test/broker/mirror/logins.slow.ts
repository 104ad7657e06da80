// Every kind of login through a whole mirror, on real sockets. MSK is a mock in front of the source; AWS is not run.

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import t from 'tap'
import { splitFrames } from '../../../bench/load/connection.ts'
import { Broker } from '../../../broker/assembly/broker.ts'
import { decodeEnvelopedHeader, encodeEnvelopedResponse } from '../../../broker/metadata/envelope.ts'
import { callMirrors } from '../../../client/admin/mirrors.ts'
import { listOffsets } from '../../../client/admin/offsets.ts'
import { setScramPassword } from '../../../client/admin/scram.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { Producer } from '../../../client/records/producer.ts'
import { formatAddress } from '../../../host/network.ts'
import { realHost } from '../../../host/real/host.ts'
import { memoryDisk } from '../../../host/simulated/memory-disk.ts'
import { freePorts } from '../../clients/brokers.ts'
import { sleep } from '../../clients/harness.ts'
import { Authority, clientOptions, pemProperties } from '../../harness/certificates.ts'
import { IdentityProvider } from '../../harness/identity-provider.ts'
import { eventually } from '../../harness/until.ts'

const SESSION_MS = 2000
const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const host = { ...realHost({ writeLog: () => {} }), environment: {} }
const authority = new Authority()
const provider = await IdentityProvider.start()
const [plain, ssl, saslSsl, behindMsk, msk] = (await freePorts(5)).map((port) => ({ host: '127.0.0.1', port }))

const mskTokens: URLSearchParams[] = []
/** Responds to the login itself, and passes other requests on for as long as the session lasts. */
const mock = createServer((client) => {
  const broker = connect(behindMsk)
  let expiresAtMs = 0
  const onFrame = (frame) => {
    const { api, header, reader } = decodeEnvelopedHeader(frame)
    if (api.name === 'SaslAuthenticate') {
      const { authBytes } = api.request.decode(reader, header.requestApiVersion)
      const [, token] = /auth=Bearer ([\w-]+)/.exec(Buffer.from(authBytes).toString())
      mskTokens.push(new URL(Buffer.from(token, 'base64url').toString()).searchParams)
      expiresAtMs = performance.now() + SESSION_MS
    }
    const session = { authBytes: Buffer.alloc(0), sessionLifetimeMs: BigInt(SESSION_MS) }
    const response = { errorCode: 0, errorMessage: null, mechanisms: ['OAUTHBEARER'], ...session }
    if (api.name.startsWith('Sasl')) client.write(framed(encodeEnvelopedResponse(api, header, response)))
    else if (api.name === 'ApiVersions' || performance.now() < expiresAtMs) broker.write(framed(frame))
    else client.destroy()
  }
  client.on('data', splitFrames(onFrame))
  for (const event of ['error', 'close']) client.on(event, () => broker.destroy())
  broker.on('error', () => client.destroy()).pipe(client)
})
await once(mock.listen(msk), 'listening')

function framed(bytes) {
  const frame = Buffer.concat([Buffer.alloc(4), bytes])
  frame.writeInt32BE(bytes.length)
  return frame
}

async function start(properties) {
  const own = { ...host, disk: memoryDisk(host.timers) }
  const broker = await Broker.start({ host: own, properties: { 'milena.journal.size': '0', ...properties } })
  const client = new WireClient(host, { bootstrap: [broker.listeners[0].address] })
  t.teardown(() => {
    client.close()
    return broker.stop()
  })
  return client
}

const listenersWith = (last) =>
  Object.entries({ PLAINTEXT: plain, SSL: ssl, SASL_SSL: saslSsl, MSK: last })
    .map(([name, address]) => `${name}://${formatAddress(address)}`)
    .join()
const source = await start({
  listeners: listenersWith(behindMsk),
  'advertised.listeners': listenersWith(msk),
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,MSK:PLAINTEXT',
  'ssl.client.auth': 'required',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,OAUTHBEARER',
  'listener.name.sasl_ssl.plain.sasl.jaas.config': `${PLAIN} user_ida="ida-secret";`,
  'connections.max.reauth.ms': String(SESSION_MS),
  ...pemProperties(authority.issue('CN=source')),
  ...provider.properties,
})
const target = await start({ listeners: 'PLAINTEXT://127.0.0.1:0' })
await setScramPassword(source, 'ida', 'ida-secret')
t.teardown(() => {
  provider.close()
  mock.close()
})

/** Copies a record, and another one after the first sessions have expired, and then promotes. */
async function mirrorWith(t, name, address, login) {
  await createTopic(source, { name })
  const producer = await Producer.open(source, name)
  const describe = () => callMirrors(target, 'describe', { name })
  const copyRecord = async (count) => {
    await producer.send({ value: Buffer.from(name) })
    await producer.flush()
    const end = async () => (await listOffsets(target, [{ topic: name, partition: 0 }], 'latest'))[0].offset
    await eventually(`record ${count} arrives`, async () => (await end()) === count)
  }
  await callMirrors(target, 'create', { name, settings: { source: [formatAddress(address)], topics: [name] }, login })
  await copyRecord(1n)
  await sleep(1.5 * SESSION_MS)
  await copyRecord(2n)
  await callMirrors(target, 'promote', { name, topics: null })
  await eventually('the promotion ends', async () => (await describe()).state === 'promoted')
  const status = await describe()
  t.match(status.topics, [{ partitions: [{ cutOffset: 2 }] }])
  t.notMatch(JSON.stringify(status), /ida-secret|PRIVATE KEY/)
}

const tls = { trusted: [authority.certificate] }
const MECHANISMS = {
  PLAIN: { user: 'ida', password: 'ida-secret' },
  'SCRAM-SHA-256': { user: 'ida', password: 'ida-secret' },
  OAUTHBEARER: { tokenUrl: `${provider.url}/token`, clientId: 'ida', clientSecret: 'ida-secret' },
}

t.jobs = 5
for (const [mechanism, credentials] of Object.entries(MECHANISMS)) {
  t.test(`a mirror that logs in with ${mechanism} outlasts its sessions`, (t) =>
    mirrorWith(t, mechanism.toLowerCase(), saslSsl, { tls, sasl: { mechanism, ...credentials } }),
  )
}

t.test('a mirror logs in with a client certificate', (t) => {
  const { identities } = clientOptions(authority, authority.issue('CN=mirror'))
  return mirrorWith(t, 'certificate', ssl, { tls: { ...tls, identities } })
})

t.test('MSK IAM: a mirror outlasts its sessions, and signs later logins anew', async (t) => {
  const keys = { accessKey: 'DUMMY', secretKey: 'ida-secret' }
  await mirrorWith(t, 'msk', msk, { sasl: { mechanism: 'AWS_MSK_IAM', region: 'eu-west-1', keys } })
  t.ok(mskTokens.every((token) => /^DUMMY\/\d+\/eu-west-1\/kafka-cluster\//.test(token.get('X-Amz-Credential'))))
  t.not(mskTokens.at(-1).get('X-Amz-Signature'), mskTokens[0].get('X-Amz-Signature'))
})
