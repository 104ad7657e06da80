// A real broker under kafkajs, whose master key is in the transit engine of a real Vault or OpenBao in dev mode.
//
//   node --conditions=milena-source test/clients/transit.ts [--server PROGRAM]
//
// It installs conda-forge's Vault, unless --server names another program, such as `bao`.

import assert from 'node:assert/strict'
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { CompressionTypes, Kafka, logLevel, Partitioners } from 'kafkajs'
import { Child } from '../harness/child.ts'
import { until } from '../harness/until.ts'
import { BrokerProcess } from './broker-process.ts'
import { reservePorts } from './brokers.ts'
import { cacheDir } from './cache.ts'
import { run } from './harness.ts'

const VAULT_VERSION = '2.0.1'
const INSTALL_LIMIT_MS = 600_000
const WAIT = { limitMs: 150_000, pollMs: 100 }
const TOPIC = 'secret'
const ROOT_TOKEN = 'root-of-a-test'
/** As docs/guides/data-protection.md prints it. */
const POLICY = `
path "transit/encrypt/milena" { capabilities = ["update"] }
path "transit/decrypt/milena" { capabilities = ["update"] }`

async function installVault(): Promise<string> {
  const prefix = join(cacheDir(), `vault-${VAULT_VERSION}`)
  const program = join(prefix, 'bin', 'vault')
  const install = ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', `vault=${VAULT_VERSION}`]
  if (!existsSync(program)) await run('micromamba', install, { timeoutMs: INSTALL_LIMIT_MS })
  return program
}

const program = parseArgs({ options: { server: { type: 'string' } } }).values.server ?? (await installVault())
// The server also listens on the port after its own.
const brokerPort = await reservePorts(3)
const serverPort = brokerPort + 1
const root = mkdtempSync(join(tmpdir(), 'milena-transit-'))
const [data, tokenFile, url] = [join(root, 'data'), join(root, 'token'), `http://127.0.0.1:${serverPort}`]
const dev = ['-dev', '-dev-no-store-token', `-dev-root-token-id=${ROOT_TOKEN}`]
const server = new Child(program, ['server', ...dev, `-dev-listen-address=127.0.0.1:${serverPort}`])
const broker = new BrokerProcess(data, [
  'milena.encryption.enable=true',
  `milena.encryption.transit.url=${url}`,
  `milena.encryption.transit.token.file=${tokenFile}`,
])
broker.port = brokerPort
const kafka = new Kafka({ brokers: [`127.0.0.1:${brokerPort}`], logLevel: logLevel.NOTHING })
let passed = 0

async function post(path: string, body: object = {}): Promise<{ auth?: { client_token: string } }> {
  const request = { method: 'POST', headers: { 'X-Vault-Token': ROOT_TOKEN }, body: JSON.stringify(body) }
  const response = await fetch(`${url}/v1/${path}`, request)
  const text = await response.text()
  assert.ok(response.ok, `${path}: ${text}`)
  return text === '' ? {} : JSON.parse(text)
}

async function produce(value: string, retries = 20): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, retry: { retries } })
  await producer.connect()
  try {
    const messages = [{ key: `${value}-key`, value, headers: { note: `${value}-header` } }]
    await producer.send({ topic: TOPIC, messages, compression: CompressionTypes.None })
  } finally {
    await producer.disconnect()
  }
}

async function consume(count: number): Promise<string[]> {
  const consumer = kafka.consumer({ groupId: `group-${passed}`, maxWaitTimeInMs: 100 })
  const found: string[] = []
  await consumer.connect()
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void found.push(String(message.value)) })
  await until(`${count} records`, () => found.length >= count, WAIT).finally(() => consumer.disconnect())
  return found
}

function filesWith(text: string): string[] {
  const paths = globSync(['**/*', '.*'], { cwd: data }).map((name) => join(data, name))
  return paths.filter(
    (path) => statSync(path, { throwIfNoEntry: false })?.isFile() && readFileSync(path).includes(text),
  )
}

async function restart(): Promise<void> {
  await broker.kill('SIGKILL')
  await broker.start()
}

async function step(name: string, work: () => Promise<void>): Promise<void> {
  await work()
  passed++
  process.stdout.write(`ok ${name}\n`)
}

try {
  // The server prints this once it is unsealed and accepts the root token.
  await server.printed(/^Root Token: /)
  await post('sys/mounts/transit', { type: 'transit' })
  await post('transit/keys/milena')
  await post('sys/policies/acl/milena', { policy: POLICY })
  const token = (await post('auth/token/create', { policies: ['milena'] })).auth!.client_token
  writeFileSync(tokenFile, token)
  await broker.start()
  await step('stores no record in the clear', async () => {
    await produce('CONFIDENTIAL-1')
    assert.deepEqual(await consume(1), ['CONFIDENTIAL-1'])
    assert.deepEqual([...filesWith('CONFIDENTIAL'), ...filesWith(token)], [])
  })
  await step('refuses records while its token is wrong, and recovers without a restart', async () => {
    writeFileSync(tokenFile, 'wrong')
    await restart()
    await assert.rejects(produce('CONFIDENTIAL-refused', 1))
    writeFileSync(tokenFile, token)
    await produce('CONFIDENTIAL-2')
  })
  await step('wraps its keys again after a rotation, so that the old version can be retired', async () => {
    await post('transit/keys/milena/rotate')
    const rewrapped = () =>
      filesWith('vault:v2:').map((path) => readFileSync(path, 'latin1').split('vault:v2:').length - 1)
    // The keys of the topic and of the secrets.
    await until('both keys under version 2', () => rewrapped().includes(2), WAIT)
    await post('transit/keys/milena/config', { min_decryption_version: 2 })
    await restart()
    assert.deepEqual(await consume(2), ['CONFIDENTIAL-1', 'CONFIDENTIAL-2'])
  })
  await step('serves a topic that is in use while the server is down', async () => {
    await server.stop('SIGKILL')
    await produce('CONFIDENTIAL-3')
    assert.deepEqual(await consume(3), ['CONFIDENTIAL-1', 'CONFIDENTIAL-2', 'CONFIDENTIAL-3'])
    assert.deepEqual(filesWith('CONFIDENTIAL'), [])
  })
  process.stdout.write(`transit: ${passed} passed, 0 failed\n`)
} finally {
  await broker.kill('SIGKILL')
  server.kill('SIGKILL')
  await server.exited()
  rmSync(root, { recursive: true, force: true })
}
