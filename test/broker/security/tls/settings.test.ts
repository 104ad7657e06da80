// From properties and stores to TLS options, and from certificates to principals. Nothing here opens a connection.

import { createPrivateKey, X509Certificate } from 'node:crypto'
import t from 'tap'
import { checkProperties } from '../../../../broker/config/properties.ts'
import { MalformedCertificate, subjectOf } from '../../../../broker/security/tls/distinguished-name.ts'
import { readOptions } from '../../../../broker/security/tls/load-options.ts'
import { parsePrincipalRules } from '../../../../broker/security/tls/principal-rules.ts'
import { TlsConfigError, underPrefix } from '../../../../broker/security/tls/settings.ts'
import { SeededRandom } from '../../../../host/simulated/random.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { Authority, EXPIRED, pemProperties } from '../../../harness/certificates.ts'
import { seed } from '../../../host/implementations.ts'
import { LEGACY_STRING_CASES, RULE_CASES, SUBJECT_CASES } from './principal-cases.ts'
import { jksOf, jksWith, pkcs12Of } from './stores.ts'

const SECRET = 'store-secret'
const authority = new Authority()
const own = authority.issue('CN=broker')
const { host } = simulate(seed).node('a')

function file(contents: string | Uint8Array): string {
  const handle = host.disk.open('/store', 'write')
  handle.truncate(0)
  handle.writeSync([Buffer.from(contents)], 0)
  handle.close()
  return '/store'
}

const read = (properties: Record<string, string>) => readOptions(host, underPrefix(properties, ''), 'client').client
const keyStore = (contents: string | Uint8Array, more = {}) =>
  read({ 'ssl.keystore.location': file(contents), 'ssl.keystore.password': SECRET, ...more }).identities
const trustStore = (contents: string | Uint8Array, more: object = { 'ssl.truststore.password': SECRET }) =>
  read({ 'ssl.truststore.location': file(contents), ...more }).trusted
const encrypted = (type: 'pkcs8' | 'sec1') =>
  String(createPrivateKey(own.key).export({ format: 'pem', type, cipher: 'aes-256-cbc', passphrase: SECRET }))

t.test('every store format gives the same key and certificates', async (t) => {
  const identities = [{ key: own.key, chain: [own.chain] }]
  const keyPassword = { 'ssl.key.password': SECRET }
  t.strictSame(keyStore(own.chain + own.key), identities, 'a PEM file')
  t.strictSame(keyStore(encrypted('pkcs8') + own.chain, keyPassword), identities, 'an encrypted PKCS8 key')
  t.strictSame(keyStore(encrypted('sec1') + own.chain, keyPassword), identities, "OpenSSL's traditional form")
  for (const separator of ['\n', ' ', '']) {
    const inline = Object.entries(pemProperties(own)).map(([key, value]) => [key, value.replaceAll('\n', separator)])
    const options = read(Object.fromEntries(inline))
    t.strictSame([options.identities, options.trusted], [identities, [own.authority]], 'PEM text in properties')
  }
  t.strictSame(keyStore(jksOf(own, SECRET)), identities, 'JKS')
  t.strictSame(keyStore(jksOf(own, SECRET, 'other'), { 'ssl.key.password': 'other' }), identities)
  t.strictSame(trustStore(jksOf(own, SECRET), {}), [own.chain, own.authority], 'JKS certificates need no password')
  t.strictSame(keyStore(pkcs12Of(own, SECRET)), [{ key: own.key, chain: [own.chain, own.authority] }], 'PKCS12')
  t.equal(keyStore(pkcs12Of(own, SECRET, 'other'), { 'ssl.key.password': 'other' })[0]?.key, own.key)
  t.strictSame(trustStore(pkcs12Of(own, SECRET)), [own.chain], "a key's issuer is not trusted")
})

t.test('a PEM chain may be in any order', async (t) => {
  const { key, chain } = new Authority('CN=Intermediate', authority).issue('CN=broker')
  const certificates = [...chain.split(/(?=-----BEGIN)/), authority.certificate]
  t.strictSame(keyStore(certificates.toReversed().join('') + key), [{ key, chain: certificates }])
  t.strictSame(trustStore(own.authority.replaceAll('CERTIFICATE', 'X509 CERTIFICATE')), [own.authority])
})

t.test("a client's key store may have no key, and a listener's may not", async (t) => {
  const properties = { 'ssl.keystore.location': file(jksWith([], [own.authority], SECRET)) }
  t.strictSame(read(properties).identities, [])
  t.throws(() => readOptions(host, underPrefix(properties, ''), 'server'), /it has no private key/)
})

t.test('of several keys, each role gets a valid one that is made for it', async (t) => {
  const [forServer, forClient] = [
    authority.issue('CN=s', { onlyFor: 'server' }),
    authority.issue('CN=c', { onlyFor: 'client' }),
  ]
  const foreign = new Authority('CN=Foreign').issue('CN=f', { onlyFor: 'client' })
  const keys = [authority.issue('CN=old', { validity: EXPIRED }), foreign, forServer, forClient]
  const properties = {
    'ssl.keystore.location': file(jksWith(keys, [], SECRET)),
    'ssl.keystore.password': SECRET,
    'ssl.truststore.certificates': authority.certificate,
  }
  const { client, server } = readOptions(host, underPrefix(properties, ''), 'server')
  t.strictSame(
    [client, server].map(({ identities }) => identities.map(({ key }) => key)),
    [[forClient.key], [forServer.key]],
  )
})

t.test('a mistake is one line that names its property and no secret', async (t) => {
  const mistakes: [() => unknown, RegExp][] = [
    [() => keyStore(jksOf(own, 'other')), /^ssl.keystore.location=\/store, read as JKS: the password is wrong/],
    [() => keyStore(jksOf(own, SECRET, 'other')), /ssl.key.password is wrong/],
    [() => keyStore(pkcs12Of(own, 'other')), /read as PKCS12: the password is wrong/],
    [() => keyStore(encrypted('pkcs8') + own.chain), /the private key is encrypted; set ssl.key.password/],
    [() => keyStore(encrypted('pkcs8') + own.chain, { 'ssl.key.password': 'x' }), /ssl.key.password is wrong/],
    [() => keyStore(own.key + own.authority), /does not belong to its private key/],
    [() => keyStore(jksOf(own, SECRET).subarray(0, 200)), /JKS: it is damaged or incomplete$/],
    [() => keyStore(pkcs12Of(own, SECRET).subarray(0, 200)), /PKCS12: it is damaged or incomplete$/],
    [
      () => keyStore(own.key.replace(/\n.{8}/, '\nAAAAAAAA') + own.chain),
      /the private key is damaged, or of an unknown/,
    ],
    [
      () => keyStore(encrypted('sec1').replace('AES-256-CBC', 'DES-CBC') + own.chain, { 'ssl.key.password': SECRET }),
      /it uses DES-CBC, which is not supported in this format; convert it with openssl pkcs8/,
    ],
    [() => keyStore(Buffer.from('cececece00000002', 'hex')), /JCEKS is not supported; convert the store with keytool/],
    [() => trustStore(new X509Certificate(own.authority).raw), /a certificate in DER; convert it/],
    [() => keyStore(own.key), /no certificate for its private key/],
    [() => keyStore(own.chain), /no private key/],
    [() => trustStore(''), /no certificate/],
    [() => trustStore(own.authority + own.chain.slice(0, 100)), /a PEM block is incomplete/],
    [() => trustStore(Buffer.alloc(5_000_000)), /the limit is 4194304/],
    [() => read({ 'ssl.keystore.location': '/missing' }), /ssl.keystore.location cannot be read: \/missing/],
    [() => read({ 'ssl.keystore.location': own.key }), /takes a path/],
    [() => keyStore(own.key, pemProperties(own)), /are both set/],
    [() => read({ 'ssl.keystore.type': 'PKCS11' }), /PKCS11 is not supported; use one of: JKS, PKCS12, PEM/],
    [() => read({ 'ssl.client.auth': 'requird' }), /requird is not supported/],
    [() => read({ 'ssl.endpoint.identification.algorithm': 'none' }), /https, an empty value/],
    [() => read({ 'ssl.engine.factory.class': 'com.example.Factory' }), /com.example.Factory names a Java plug-in/],
    [() => read({ 'ssl.enabled.protocols': 'TLSv1.1' }), /only obsolete versions/],
    [() => read({ 'ssl.enabled.protocols': 'TLSv1.2,TLS1.3' }), /unknown version TLS1.3/],
    [() => read({ 'ssl.cipher.suites': 'ALL' }), /ALL is no standard name/],
    [() => read({ 'ssl.cipher.suites': 'SSL_RSA_WITH_RC4_128_MD5' }), /no supported cipher suite/],
    [() => readOptions(host, underPrefix({}, 'a.'), 'server'), /set a.ssl.keystore.location/],
  ]
  for (const [run, message] of mistakes) {
    const error = t.throws(run, { constructor: TlsConfigError, message })
    t.notMatch(Object(error).message, new RegExp(`${SECRET}|PRIVATE|\n`))
  }
})

t.test('a private key in the wrong place is not quoted', async (t) => {
  const [first = '', ...lines] = own.key.trim().split('\n')
  const unjoined = {
    'ssl.keystore.key': first,
    ...Object.fromEntries(lines.map((line) => [line.split(/[ =]/)[0], ''])),
  }
  t.strictSame(checkProperties(unjoined), {
    errors: ['PEM text spans several lines: end each but the last with a backslash'],
    warnings: [],
  })
  t.strictSame(checkProperties({ 'ssl.keystore.location': own.key }).errors, [
    'ssl.keystore.location holds a private key; PEM text belongs in ssl.keystore.key',
  ])
})

t.test('versions follow ssl.enabled.protocols and the cipher suites', async (t) => {
  const protocolsOf = (properties: Record<string, string>) => {
    const { minVersion, maxVersion, ciphers } = read(properties)
    return [minVersion, maxVersion, ciphers]
  }
  t.strictSame(protocolsOf({}), ['TLSv1.2', 'TLSv1.3', null])
  t.strictSame(protocolsOf({ 'ssl.enabled.protocols': 'TLSv1.2,TLSv1.1,TLSv1' }), ['TLSv1.2', 'TLSv1.2', null])
  const tls13 = 'TLS_AES_256_GCM_SHA384'
  t.strictSame(protocolsOf({ 'ssl.cipher.suites': tls13 }), ['TLSv1.3', 'TLSv1.3', [tls13]])
  const suites = [
    'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256',
    'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256',
    'TLS_RSA_WITH_AES_256_CBC_SHA',
    'SSL_RSA_WITH_3DES_EDE_CBC_SHA',
  ]
  const names = ['ECDHE-RSA-AES128-GCM-SHA256', 'ECDHE-ECDSA-CHACHA20-POLY1305', 'AES256-SHA']
  t.strictSame(protocolsOf({ 'ssl.cipher.suites': suites.join(', ') }), ['TLSv1.2', 'TLSv1.2', names])
})

t.test('subjects and mapping rules give the names that Kafka gives', async (t) => {
  for (const [name, subject] of [...SUBJECT_CASES, ...LEGACY_STRING_CASES])
    t.equal(subjectOf(new X509Certificate(authority.issue(name).chain).raw), subject)
  for (const [rules, subject, name] of RULE_CASES) t.equal(parsePrincipalRules('rules', rules)(subject), name, rules)
  for (const rules of [
    'RULE:a/b',
    'default',
    'RULE:(/a/',
    'RULE:(?=a)a/b/',
    'RULE:[a[b]]/b/',
    'RULE:a/$/',
    'RULE:a/b/X',
  ]) {
    t.throws(() => parsePrincipalRules('rules', rules), { constructor: TlsConfigError }, rules)
  }
})

t.test(`damaged stores, certificates and rules are read or refused (seed ${seed})`, async (t) => {
  const random = new SeededRandom(seed)
  const damage = (original: Buffer, alphabet?: string): Buffer => {
    const bytes = Buffer.from(random.chance(0.2) ? original.subarray(0, random.below(original.length)) : original)
    for (let count = random.between(1, 4); count > 0; count--) {
      const byte = alphabet === undefined ? random.below(256) : alphabet.charCodeAt(random.below(alphabet.length))
      bytes[random.below(Math.max(1, bytes.length))] = byte
    }
    return bytes
  }
  /** Any other error fails the test. */
  const countRefused = (rounds: number, expected: new () => Error, run: () => unknown): number => {
    let count = 0
    for (let round = 0; round < rounds; round++) {
      try {
        run()
      } catch (error) {
        if (!(error instanceof expected)) throw error
        count++
      }
    }
    return count
  }
  for (const store of [Buffer.from(own.key + own.chain), jksOf(own, SECRET), pkcs12Of(own, SECRET)]) {
    t.ok(countRefused(60, TlsConfigError, () => keyStore(damage(store))) > 0)
    t.ok(countRefused(60, TlsConfigError, () => trustStore(damage(store), {})) > 0, 'without a password')
  }
  const { raw } = new X509Certificate(authority.issue('CN=a,O=b,EMAIL=c').chain)
  t.ok(countRefused(2000, MalformedCertificate, () => subjectOf(damage(raw))) > 0)
  const rules = Buffer.from('RULE:^CN=(.*?),OU=(?<unit>[a-z]+)$/$1@$2/L, DEFAULT')
  const applyRules = () => parsePrincipalRules('rules', String(damage(rules, '\\/$(){}[]*?,019 LU')))('CN=a,OU=b')
  t.ok(countRefused(500, TlsConfigError, applyRules) > 0)
})
