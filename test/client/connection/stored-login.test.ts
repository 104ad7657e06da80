// From a client's properties, through JSON, to a login at a broker on real sockets.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { Broker } from '../../../broker/assembly/broker.ts'
import { storedLoginOfText } from '../../../broker/security/client-login/stored.ts'
import { storedLoginOf } from '../../../cli/connection/stored-login.ts'
import { liveBrokerIds } from '../../../client/admin/cluster.ts'
import { setScramPassword } from '../../../client/admin/scram.ts'
import {
  connectWith,
  describeLogin,
  parseStoredLogin,
  type StoredLogin,
} from '../../../client/connection/stored-login.ts'
import { formatAddress } from '../../../host/network.ts'
import { realHost } from '../../../host/real/host.ts'
import { memoryDisk } from '../../../host/simulated/memory-disk.ts'
import { Authority, pemProperties } from '../../harness/certificates.ts'
import { IdentityProvider } from '../../harness/identity-provider.ts'

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const SESSION_MS = 60_000
const real = realHost({ writeLog: () => {} })
let aheadMs = 0
const clock = { now: () => real.clock.now() + aheadMs, monotonic: () => real.clock.monotonic() + aheadMs }
const host = { ...real, clock }
const authority = new Authority()
const own = authority.issue('CN=mirror')
const provider = await IdentityProvider.start()
const directory = mkdtempSync(join(tmpdir(), 'milena-stored-login-'))
const broker = await Broker.start({
  host: { ...host, disk: memoryDisk(real.timers) },
  properties: {
    listeners: 'PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_SSL://127.0.0.1:0',
    'ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512,OAUTHBEARER',
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${PLAIN} user_ida="hidden";`,
    'connections.max.reauth.ms': String(SESSION_MS),
    'connection.failed.authentication.delay.ms': '0',
    'milena.journal.size': '0',
    ...pemProperties(authority.issue('CN=source')),
    ...provider.properties,
  },
})
t.teardown(async () => {
  provider.close()
  rmSync(directory, { recursive: true })
  await broker.stop()
})

async function connect(login: StoredLogin) {
  const { address } = broker.listeners[login.sasl ? 2 : login.tls ? 1 : 0]!
  const client = await connectWith(host, [formatAddress(address)], parseStoredLogin(login))
  t.teardown(() => client.close())
  return client
}

const ofText = async (...lines: string[]) => (await storedLoginOfText(host, lines.join('\n'))).login
const trust = `ssl.truststore.certificates=${authority.certificate.replaceAll('\n', ' ')}`
const sasl = (mechanism: string, options: string) =>
  `security.protocol=SASL_SSL\n${trust}\nsasl.mechanism=${mechanism}\nsasl.jaas.config=a.Module required ${options};`
const endpoint = (options: string, url = `${provider.url}/token`) =>
  `${sasl('OAUTHBEARER', `clientId=ida ${options}`)}\nsasl.oauthbearer.token.endpoint.url=${url}`

function write(name: string, text: string): string {
  writeFileSync(join(directory, name), text)
  return join(directory, name)
}

t.test('each mechanism logs in, and goes on after its session has expired', async (t) => {
  await setScramPassword(await connect(await ofText('')), 'ida', 'hidden')
  const texts = {
    'TLS, PLAIN as ida': sasl('PLAIN', 'username=ida password=hidden'),
    'TLS, SCRAM-SHA-512 as ida': sasl('SCRAM-SHA-512', 'username=ida password=hidden'),
    'TLS, OAUTHBEARER with a fixed token': sasl('OAUTHBEARER', `oauth.access.token="${provider.keys[0]!.token('a')}"`),
    [`TLS, OAUTHBEARER as ida of ${provider.url}`]: endpoint('clientSecret="ida-secret"'),
  }
  for (const [description, text] of Object.entries(texts)) {
    const login = await ofText(text)
    t.equal(describeLogin(login), description)
    const client = await connect(login)
    await liveBrokerIds(client)
    aheadMs += SESSION_MS + 1
    // Unlike `send`, this makes only one attempt.
    t.equal((await client.toBroker(1, 'ApiVersions', {}, { maxVersion: 2 })).errorCode, 0)
  }
  for (const text of [sasl('PLAIN', 'username=ida password=wrong'), endpoint('clientSecret=wrong')]) {
    await t.rejects(liveBrokerIds(await connect(await ofText(text))), { kind: 'authentication' })
  }
})

t.test('a token serves several logins, and is renewed before it expires', async (t) => {
  const client = await connect(await ofText(endpoint('clientSecret="ida-secret"')))
  provider.requests.token = 0
  const counts = []
  for (const minutes of [0, 2, 46]) {
    aheadMs += minutes * 60_000
    await liveBrokerIds(client)
    counts.push(provider.requests.token)
  }
  t.strictSame(counts, [1, 1, 2])
})

t.test('the command line stores the contents of files, and a remote caller may name none', async (t) => {
  const [ca, both] = [write('ca.pem', own.authority), write('both.pem', own.key + own.chain)]
  const java = [`ssl.truststore.location=${ca}`, `ssl.keystore.location=${both}`]
  const librdkafka = [`ssl.ca.location=${ca}`, `ssl.certificate.location=${both}`, `ssl.key.location=${both}`]
  const ofFile = (...lines: string[]) =>
    storedLoginOf(host, write('client.properties', lines.join('\n')), { environment: {}, warn: () => {} })
  for (const lines of [java, librdkafka]) {
    const login = await ofFile('security.protocol=SSL', ...lines)
    t.notOk(JSON.stringify(login).includes(directory))
    await t.resolves(liveBrokerIds(await connect(login)))
    for (const line of lines) await t.rejects(ofText('security.protocol=SSL', line), /names a file/)
  }
  await t.rejects(liveBrokerIds(await connect({ tls: {} })), { kind: 'tls' })
  const tokenFile = endpoint('', `FILE://${write('token', 'abc')}`)
  const privateProvider = endpoint(`clientSecret=s ssl.truststore.location="${ca}"`)
  t.match(await ofFile(tokenFile), { sasl: { token: 'abc' } })
  t.match(await ofFile(privateProvider), { sasl: { tls: { trusted: [own.authority] } } })
  for (const text of [tokenFile, privateProvider]) await t.rejects(ofText(text), /names a file/)
  await t.rejects(ofText(endpoint(''), `sasl.oauthbearer.assertion.file=${ca}`), /no assertion/)
  await t.rejects(ofText('config.providers=env'), /only the command line/)
  await t.rejects(ofFile(trust), { name: 'UsageError', message: /no key is named security\.protocol/ })
})

t.test('bad input is refused without being quoted', async (t) => {
  const password = { mechanism: 'PLAIN', user: 'ida', password: 'hidden' }
  const oauth = { mechanism: 'OAUTHBEARER', clientId: 'a', clientSecret: 'hidden' }
  const refusal = { name: 'LoginError', message: /^(?!.*hidden)/is }
  const values = [
    ...[null, [], 'hidden', { hidden: 1 }, { tls: null }, { sasl: null }, { sasl: { mechanism: 'hidden' } }],
    { ssl: {}, sasl: password },
    { tls: { trusted: [] } },
    { tls: { trusted: ['/hidden.pem'] } },
    { tls: { trusted: Array(100).fill(own.authority.repeat(20)) } },
    { tls: { verifiesHostName: 0 } },
    { tls: { identities: [{ key: 'hidden', chain: [own.chain] }] } },
    { sasl: { ...password, password: 'hidden\0' } },
    { sasl: { ...password, password: 'hidden'.repeat(10_000) } },
    { sasl: { mechanism: 'OAUTHBEARER', token: 'hidden\x01' } },
    { sasl: { ...oauth, tokenUrl: 'file:///hidden' } },
    { sasl: { ...oauth, tokenUrl: 'https://a:hidden@idp.test' } },
    { sasl: { mechanism: 'AWS_MSK_IAM', region: 'hidden.test/' } },
  ]
  for (const value of values) t.throws(() => parseStoredLogin(value), refusal)
  const texts = [sasl('PLAIN', 'password="hidden'), sasl('PLAIN password=hidden', ''), 'a=\\uhidden', 'a'.repeat(1e6)]
  for (const text of texts) await t.rejects(ofText(text), refusal)
  await t.rejects(connectWith(host, [], {}), /HOST:PORT/)
})
