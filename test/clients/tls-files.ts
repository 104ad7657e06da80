// Users' TLS files: the ciphers that OpenSSL and keytool write, the host names that Java accepts, and the renewal of a
// secret that is mounted as Kubernetes mounts it.
//
//   node --conditions=milena-source test/clients/tls-files.ts

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadClientOptions } from '../../broker/security/tls/load-options.ts'
import { underPrefix } from '../../broker/security/tls/settings.ts'
import { realHost } from '../../host/real/host.ts'
import { INNER_WILDCARD_CASES, NAME_CASES } from '../broker/security/tls/name-cases.ts'
import { Authority, type Credentials, clientOptions } from '../harness/certificates.ts'
import { MilenaProcess } from '../harness/milena-process.ts'
import { freePorts } from './brokers.ts'
import { Report, run } from './harness.ts'

const PASSWORD = 'store-secret'
const LEGACY = '-provider legacy -provider default'

const root = mkdtempSync(join(tmpdir(), 'milena-tls-files-'))
const host = realHost({ logLevel: 'warn' })
const report = new Report('tls-files')
const authority = new Authority()
const own = authority.issue('CN=node')

const tool = (name: string, line: string) => run(name, line.split(' '), { cwd: root })

async function keyIn(file: string, password: string): Promise<string | undefined> {
  const settings = underPrefix(
    { 'ssl.keystore.location': join(root, file), 'ssl.keystore.password': password, 'ssl.key.password': password },
    '',
  )
  return (await loadClientOptions(host, settings)).identities[0]?.key
}

async function checkStore(file: string): Promise<void> {
  assert.equal(await keyIn(file, PASSWORD), own.key)
  await assert.rejects(keyIn(file, 'other'), /password is wrong/)
}

async function encryptKey(options: string): Promise<void> {
  await tool('openssl', `pkcs8 -topk8 -in node.key ${options} ${LEGACY} -passout pass:${PASSWORD} -out locked.key`)
  writeFileSync(join(root, 'locked.pem'), readFileSync(join(root, 'locked.key')) + own.chain)
}

const exportStore = (options: string, password = PASSWORD) =>
  tool(
    'openssl',
    `pkcs12 -export -inkey node.key -in node.crt ${LEGACY} ${options} -passout pass:${password} -out a.p12`,
  )

async function checkCiphers(): Promise<void> {
  const schemes = [
    'MD5-DES',
    'SHA1-DES',
    'MD5-RC2-64',
    'SHA1-RC2-64',
    'SHA1-RC2-128',
    'SHA1-RC2-40',
    'SHA1-2DES',
    'SHA1-3DES',
  ]
  const others = ['-v2 des', '-v2 des3 -v2prf hmacWithSHA1', '-v2 aes128 -v2prf hmacWithSHA224', '-scrypt']
  for (const options of [...schemes.map((name) => `-v1 PBE-${name}`), ...others]) {
    await report.check(`a key of openssl pkcs8 ${options}`, () =>
      encryptKey(options).then(() => checkStore('locked.pem')),
    )
  }
  await report.check('a key with RC4 is refused by name, with a command that converts it', async () => {
    await encryptKey('-v1 PBE-SHA1-RC4-128')
    const message = String(await keyIn('locked.pem', PASSWORD).catch(String))
    const [, command = ''] =
      /it uses PBE-SHA1-RC4-128, .* convert it with openssl (.*)$/.exec(message) ?? assert.fail(message)
    await tool('openssl', `${command.replace('OLD', 'locked')} -passin pass:${PASSWORD} -passout pass:${PASSWORD}`)
    writeFileSync(join(root, 'new.pem'), readFileSync(join(root, 'NEW.key')) + own.chain)
    await checkStore('new.pem')
  })
  const macs = ['md5', 'sha1', 'sha224', 'sha384', 'sha512-224', 'sha512-256', 'sha3-256'].map(
    (name) => `-macalg ${name}`,
  )
  const ciphers = [...schemes.map((name) => `PBE-${name}`), 'aes-128-cbc', 'camellia-256-cbc', 'NONE']
  for (const options of [
    ...macs,
    '-nomac',
    '-nomaciter',
    ...ciphers.map((name) => `-keypbe ${name} -certpbe ${name}`),
  ]) {
    await report.check(`a store of openssl pkcs12 ${options}`, () =>
      exportStore(options).then(() => checkStore('a.p12')),
    )
  }
  for (const password of ['', 'päßwört']) {
    await report.check(`stores with the password '${password}'`, async () => {
      for (const options of ['-macalg sha256', '-legacy']) {
        await exportStore(options, password)
        assert.equal(await keyIn('a.p12', password), own.key)
      }
    })
  }
}

async function checkKeytool(): Promise<void> {
  await exportStore('-macalg sha256')
  const copy = `-importkeystore -srckeystore a.p12 -srcstorepass ${PASSWORD} -deststorepass ${PASSWORD}`
  for (const [index, [cipher, mac]] of [
    ['PBEWithHmacSHA224AndAES_128', 'HmacPBESHA224'],
    ['PBEWithMD5AndDES', 'HmacPBESHA512/256'],
  ].entries()) {
    await report.check(`a store of keytool with ${cipher} and ${mac}`, async () => {
      const choices = { keyProtection: cipher, certProtection: cipher, mac }
      const options = Object.entries(choices).map(([name, value]) => `-J-Dkeystore.pkcs12.${name}Algorithm=${value}`)
      await tool('keytool', `${copy} -destkeystore java${index}.p12 ${options.join(' ')}`)
      await checkStore(`java${index}.p12`)
    })
  }
  await report.check('an Ed25519 key in JKS is refused without blaming the password', async () => {
    const password = `-storepass ${PASSWORD} -keypass ${PASSWORD}`
    await tool('keytool', `-genkeypair -keystore ed.jks -storetype JKS ${password} -keyalg Ed25519 -dname CN=node`)
    await assert.rejects(keyIn('ed.jks', PASSWORD), /neither RSA nor EC, .* convert it with keytool/)
  })
}

async function checkNames(): Promise<void> {
  const cases = [...NAME_CASES, ...INNER_WILDCARD_CASES.map(([names, host]) => [names, host, false] as const)]
  const lines = cases.map(([hosts, name]) => {
    return `${new X509Certificate(authority.issue('CN=common.test', { hosts }).chain).raw.toString('base64')} ${name}`
  })
  const source = join(import.meta.dirname, 'java', 'HostNames.java')
  const access = '--add-exports=java.base/sun.security.util=ALL-UNNAMED'
  const verdicts = (await run('java', [access, source], { input: lines.join('\n') })).match(/^(true|false)$/gm) ?? []
  assert.deepEqual(
    cases.map(([names, name], index) => [names, name, verdicts[index] === 'true']),
    cases,
  )
}

/** The kubelet writes a new directory, and then swaps the link `..data`, through which all files are reached. */
function mount(version: string, { key, chain, authority }: Credentials): void {
  const directory = join(root, 'secret')
  const isFirst = mkdirSync(directory, { recursive: true }) !== undefined
  mkdirSync(join(directory, version))
  for (const [name, contents] of Object.entries({ 'tls.key': key, 'tls.crt': chain, 'ca.crt': authority })) {
    writeFileSync(join(directory, version, name), contents)
    if (isFirst) symlinkSync(join('..data', name), join(directory, name))
  }
  symlinkSync(version, join(directory, '..next'))
  renameSync(join(directory, '..next'), join(directory, '..data'))
}

async function checkMountedSecret(): Promise<void> {
  mount('first', own)
  const [port = 0] = await freePorts(1)
  const inSecret = (name: string) => `\${dir:${join(root, 'secret')}:${name}}`
  const broker = new MilenaProcess([
    ...['serve', '--data', join(root, 'data'), `listeners=SSL://127.0.0.1:${port}`, 'config.providers=dir'],
    'config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider',
    `ssl.keystore.key=${inSecret('tls.key')}`,
    `ssl.keystore.certificate.chain=${inSecret('tls.crt')}`,
    `ssl.truststore.certificates=${inSecret('ca.crt')}`,
  ])
  const expectServed = async (line: RegExp, { chain }: Credentials) => {
    await broker.printed(line)
    const connection = await host.network.connect({ host: '127.0.0.1', port }, clientOptions(authority))
    connection.destroy()
    assert.deepEqual(connection.peerCertificate, new X509Certificate(chain).raw)
  }
  try {
    await expectServed(/ serves /, own)
    const renewed = authority.issue('CN=node')
    mount('mismatched', { ...renewed, key: own.key })
    await expectServed(/renewal failed.*does not belong to its private key/, own)
    mount('renewed', renewed)
    await expectServed(/TLS settings renewed/, renewed)
    rmSync(join(root, 'secret', 'renewed', 'tls.key'))
    await expectServed(/the renewal of ssl.keystore.key failed/, renewed)
  } finally {
    await broker.stop('SIGTERM')
  }
}

const hold = host.hold?.()
try {
  writeFileSync(join(root, 'node.key'), own.key)
  writeFileSync(join(root, 'node.crt'), own.chain)
  const renewal = report.check('a mounted secret is renewed through a config provider', checkMountedSecret)
  await checkCiphers()
  await checkKeytool()
  await report.check("the expected matches of host names are Java's", checkNames)
  await renewal
} finally {
  hold?.cancel()
  rmSync(root, { recursive: true, force: true })
}
process.stdout.write(`tls-files: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1
