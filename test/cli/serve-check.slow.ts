// `milena serve --check` against real starts: it refuses what they refuse, with their words, and has no effects.

import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { freePorts } from '../clients/brokers.ts'
import { MilenaProcess } from '../harness/milena-process.ts'

const cwd = mkdtempSync(join(tmpdir(), 'milena-check-'))
t.teardown(() => rmSync(cwd, { recursive: true, force: true }))
const [port, unusedPort] = await freePorts(2)
const ACCEPTED = /^milena \S+ accepts these settings\n$/

async function serve(words, env = {}) {
  const child = new MilenaProcess(['serve', ...words], { cwd, env })
  return { code: await child.exited(), output: child.output, last: child.lines.at(-1) }
}

const sasl = (mechanism) => [
  'listeners=SASL_PLAINTEXT://127.0.0.1:0',
  'inter.broker.listener.name=SASL_PLAINTEXT',
  `sasl.enabled.mechanisms=${mechanism}`,
]
const ENV_PROVIDER = [
  'config.providers=env',
  'config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
  'broker.rack=$' + '{env:TEST_RACK}',
]
writeFileSync(join(cwd, 'resources.yaml'), 'version: 1\ntopics:\n  - name: orders\n    partitons: 3\n')

const MISTAKES = [
  [/log\.retention\.hours/, 'log.retention.hours=7d'],
  [/log\.retension\.hours/, 'log.retension.hours=7'],
  [/TEST_RACK/, ...ENV_PROVIDER],
  [/needs milena\.remote\.url/, 'milena.backup.enable=true'],
  [/needs a master key/, 'milena.backup.enable=true', 'milena.remote.url=file:///bucket'],
  [
    /milena\.remote\.ca\.file cannot be read: [^;]*absent\.pem[^;]*$/,
    'remote.log.storage.system.enable=true',
    `milena.remote.url=https://127.0.0.1:${unusedPort}/b`,
    'milena.remote.ca.file=absent.pem',
  ],
  [/absent\.p12/, 'listeners=SSL://127.0.0.1:0', 'inter.broker.listener.name=SSL', 'ssl.keystore.location=absent.p12'],
  [/listener SERVICE/, '--service=https://127.0.0.1:0'],
  [
    /milena\.etcd\.endpoints is set.*milena cluster move-from-etcd/,
    `milena.etcd.endpoints=https://127.0.0.1:${unusedPort}`,
  ],
  [/milena\.cluster\.name is set.*milena cluster move-from-etcd/, 'milena.cluster.name=shop'],
  [/absent\.key/, 'milena.encryption.key.file=absent.key'],
  [/partitons/, 'milena.resources.file=resources.yaml'],
  [/milena\.http\.listeners/, 'milena.http.listeners=ftp://127.0.0.1:0'],
  [/no SASL listener/, '--registry=127.0.0.1:0', 'milena.registry.sasl.listener=OTHER'],
  [/is not formatted/, 'milena.auto.format.enable=false'],
  [/would need port/, '--cores=2', 'listeners=PLAINTEXT://127.0.0.1:65535'],
  [
    /core 1 cannot start.*needs a username/,
    '--cores=2',
    ...sasl('SCRAM-SHA-256'),
    'sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256',
  ],
]

t.test('a mistake gets the error and the exit code of a start', async (t) => {
  for (const [index, [reason, ...mistake]] of MISTAKES.entries()) {
    const words = [`--data=data-${index}`, 'listeners=PLAINTEXT://127.0.0.1:0', ...mistake]
    const checked = await serve(['--check', ...words])
    t.notOk(readdirSync(cwd).includes(`data-${index}`))
    const started = await serve(words)
    t.match(checked.last, reason)
    t.strictSame([checked.code, checked.last], [2, started.last])
    t.equal(started.code, 2)
  }
})

t.test('it runs beside the node, and compares the settings with its directory', async (t) => {
  const words = ['--data=running', `--listen=127.0.0.1:${port}`, ...ENV_PROVIDER]
  const env = { TEST_RACK: 'r1' }
  const node = new MilenaProcess(['serve', ...words], { cwd, env })
  t.teardown(() => node.stop('SIGTERM'))
  await node.ready()
  t.match(await serve(['--check', ...words], env), { code: 0, output: ACCEPTED })
  t.match(await serve(['--check', ...words, '--cores=2'], env), { code: 0, output: ACCEPTED })
  t.match(await serve(['--check', ...words, 'node.id=7'], env), { code: 2, last: /belongs to node 1, not 7/ })
  const otherCluster = { ...env, CLUSTER_ID: 'MkU3OEVBNTcwNTJENDM2Qg' }
  t.match(await serve(['--check', ...words], otherCluster), { code: 2, last: /belongs to cluster/ })
})

t.test('it contacts no service and writes no file', async (t) => {
  let connectionCount = 0
  const server = createServer((_, response) => response.end()).on('connection', () => connectionCount++)
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const url = `http://127.0.0.1:${server.address().port}`
  const untouched = join(cwd, 'untouched')
  mkdirSync(untouched)
  const words = [
    '--check',
    `--data=${untouched}/data`,
    `milena.known.dirs.file=${untouched}/known`,
    'remote.log.storage.system.enable=true',
    ...sasl('OAUTHBEARER'),
    `sasl.oauthbearer.jwks.endpoint.url=${url}/keys`,
    'sasl.oauthbearer.expected.audience=kafka',
    `sasl.oauthbearer.expected.issuer=${url}`,
  ]
  for (const bucket of [`${url}/bucket`, `file://${untouched}`]) {
    const env = { TMPDIR: untouched, NODE_COMPILE_CACHE: undefined }
    t.match(await serve([...words, `milena.remote.url=${bucket}`], env), { code: 0, output: ACCEPTED })
  }
  t.equal(connectionCount, 0)
  t.strictSame(readdirSync(untouched), [])
})
