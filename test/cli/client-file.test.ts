// The files of Kafka's Java client and of librdkafka, as --command-config reads them.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are Kafka's placeholders

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t from 'tap'
import { kafkaTarget } from '../../cli/connection/kafka-target.ts'
import type { Settings } from '../../cli/connection/settings.ts'
import type { Environment } from '../../cli/environment.ts'
import { realHost } from '../../host/real/host.ts'
import { newAuthority } from '../../service/instances/certificates.ts'

const host = realHost({ logLevel: 'error' })
const directory = mkdtempSync(join(tmpdir(), 'milena-client-file-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

function write(name: string, contents: string | Buffer): string {
  const path = join(directory, name)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, contents)
  return path
}

async function load(lines: string[], environment: Environment = {}, settings: Settings = {}) {
  const warnings: string[] = []
  const all = { 'command-config': write('client.properties', lines.join('\n')), ...settings }
  const { bootstrap, security } = await kafkaTarget(host, all, { environment, warn: (text) => warnings.push(text) })
  const login = (await security.sasl?.begin().next())?.value
  return { bootstrap, tls: security.tls, login, warnings }
}

const refusal = (message: RegExp) => ({ name: 'UsageError', message })
const PLAIN = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN']
const entry = (password: string) =>
  `org.apache.kafka.common.security.plain.PlainLoginModule required username="ida" password="${password}";`
const ENV = [
  'config.providers=env',
  'config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
]
const jaasOption = (text: string) => `-Xmx1G -Djava.security.auth.login.config=${write('client.jaas', text)}`

await t.test('placeholders are resolved in the properties that are used', async (t) => {
  const lines = [...PLAIN, ...ENV, 'bootstrap.servers=${env:AT}', `sasl.jaas.config=${entry('${env:WORD}')}`]
  const unused = ['group.id=${env:UNSET}', 'ssl.truststore.password=${env:UNSET}']
  t.strictSame(await load([...lines, ...unused], { AT: 'a:1, b:2,', WORD: 'secret' }), {
    bootstrap: [
      { host: 'a', port: 1 },
      { host: 'b', port: 2 },
    ],
    tls: undefined,
    login: '\0ida\0secret',
    warnings: [],
  })
  await t.rejects(load(lines, { AT: 'a:1' }), refusal(/sasl\.jaas\.config: .* WORD is not set/))
  t.equal((await load(lines, { AT: 'a:1' }, { user: 'bo', password: 'other' })).login, '\0bo\0other')
  const { login, warnings } = await load([...PLAIN, `sasl.jaas.config=${entry('${se:cret}')}`])
  t.equal(login, '\0ida\0${se:cret}')
  t.match(warnings.join(), /taken literally/)
  t.notMatch(warnings.join(), /cret/)
})

await t.test('the section KafkaClient of a JAAS file logs in, unless the properties have a login', async (t) => {
  const sections = `KafkaServer { ${entry('server')} };\r\nKafkaClient { ${entry('${word}')} };`
  const environment = { KAFKA_OPTS: `${jaasOption(sections)} -Dword=secret` }
  t.equal((await load(PLAIN, environment)).login, '\0ida\0secret')
  t.equal((await load([...PLAIN, `sasl.jaas.config=${entry('own')}`], environment)).login, '\0ida\0own')
  await t.rejects(load(PLAIN, { KAFKA_OPTS: jaasOption(sections) }), refusal(/system property/))
  const withoutClient = { KAFKA_OPTS: jaasOption(`KafkaServer { ${entry('server')} };`) }
  await t.rejects(load(PLAIN, withoutClient), refusal(/KafkaClient of the JAAS file .* has no user name/))
  await t.rejects(load(PLAIN, { KAFKA_OPTS: jaasOption('KafkaClient {') }), refusal(/client\.jaas.* cannot be read/))
})

await t.test("librdkafka's names log in, and its values are UTF-8 without escapes", async (t) => {
  const lines = ['security.protocol=sasl_plaintext', 'sasl.password=sé\\cret\\u\\', 'sasl.username=ida']
  const loaded = await load([...lines, 'metadata.broker.list=a:1', 'sasl.mechanisms=plain'])
  t.strictSame(loaded, {
    bootstrap: [{ host: 'a', port: 1 }],
    tls: undefined,
    login: '\0ida\0sé\\cret\\u\\',
    warnings: [],
  })
  await t.rejects(load(lines), refusal(/names no mechanism/))
  await t.rejects(load([...lines, 'sasl.mechanisms=NTLM']), refusal(/sasl\.mechanisms: 'NTLM'/))
  const oauth = ['sasl.mechanisms=OAUTHBEARER', 'sasl.oauthbearer.extensions=cluster=a,pool=b']
  const endpoint = `sasl.oauthbearer.token.endpoint.url=file://${write('token', 'abc')}`
  t.equal((await load([lines[0]!, ...oauth, endpoint])).login, 'n,,\x01auth=Bearer abc\x01cluster=a\x01pool=b\x01\x01')
})

await t.test('a file that does not secure the connection as it means to gets a warning', async (t) => {
  t.match(
    (await load(['producer.security.protocol=SSL'])).warnings.join(),
    /producer\.security\.protocol has no effect/,
  )
  t.match((await load([])).warnings.join(), /sets no properties/)
  t.strictSame((await load(['acks=all', 'key.serializer=a.B', 'group.id=g'])).warnings, [])
})

await t.test('TLS is set up from PEM files, and a file without a certificate is named', async (t) => {
  const { key, certificate } = await newAuthority(host, 'Test')
  const [ca, both] = [write('hashed/0123abcd.0', certificate), write('both.pem', key + certificate)]
  const SSL = ['security.protocol=ssl', 'ssl.client.auth=true', 'ssl.keystore.type=BCFKS']
  const identity = [`ssl.certificate.location=${both}`, `ssl.key.location=${both}`]
  for (const location of [ca, dirname(ca), write('utf16.pem', Buffer.from(`\ufeff${certificate}`, 'utf16le'))]) {
    const { tls } = await load([...SSL, ...identity, `ssl.ca.location=${location}`])
    t.strictSame([tls?.trusted?.length, tls?.identities.length, tls?.verifiesHostName], [1, 1, true])
  }
  const lax = ['ssl.endpoint.identification.algorithm=none', 'enable.ssl.certificate.verification=false']
  const { tls, warnings } = await load([...SSL, ...lax, 'ssl.ca.location=probe'])
  t.strictSame([tls?.trusted, tls?.verifiesHostName], [null, false])
  t.match(warnings.join(), /always verified/)

  const empty = write('empty.pem', '')
  const noCertificate = refusal(/empty\.pem has no certificate: the file is empty/)
  await t.rejects(load([...SSL, `ssl.ca.location=${empty}`]), noCertificate)
  for (const settings of [{ ca: empty }, { cert: empty }]) await t.rejects(load(SSL, {}, settings), noCertificate)
  await t.rejects(load(SSL, {}, { cert: ca, key: empty }), refusal(/empty\.pem has no private key/))
  await t.rejects(load(SSL, {}, { cert: ca }), refusal(/has no private key; name the key's file/))
})
