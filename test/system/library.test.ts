// The library as an application sees it.

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { checkNodeVersion } from '../../broker/assembly/node-version.ts'
import { Broker, type BrokerOptions, ConfigError, NetworkError, StorageFault } from '../../broker/index.ts'

const directory = mkdtempSync(join(tmpdir(), 'milena-library-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

const accepts = (host: string, port: number) =>
  new Promise<boolean>((resolve) => {
    const socket = connect(port, host, () => {
      socket.destroy()
      resolve(true)
    }).on('error', () => resolve(false))
  })

t.test('it takes numbers and booleans, has no directory in memory, and is disposable', async (t) => {
  const broker = await Broker.start({
    properties: {
      'node.id': 7,
      'delete.topic.enable': false,
      'log.dirs': undefined,
      'milena.http.listeners': ['http://127.0.0.1:0'],
    },
  })
  const { port } = broker.httpListeners[0]!
  t.equal(broker.nodeId, 7)
  t.strictSame(broker.logDirs, [])
  t.equal(await (await fetch(`http://127.0.0.1:${port}/readyz`)).text(), 'ready\n')
  await broker[Symbol.asyncDispose]()
  t.notOk(await accepts('127.0.0.1', broker.listeners[0]!.address.port))
})

t.test('wrong options are refused with what to write instead', async (t) => {
  const cases: [unknown, RegExp][] = [
    [{ port: 19092 }, /^Unknown option port: .*listeners/],
    [{ numPartitions: 3 }, /^Unknown option numPartitions: .*'num\.partitions'/],
    [{ host: '127.0.0.1' }, /not a host name/],
    [null, /takes an object/],
    [{ properties: new Map([['num.partitions', '3']]) }, /plain object/],
    [{ properties: { 'log.dirs': Promise.resolve('a') } }, /log\.dirs: expected a string/],
    [{ properties: { listener: 'PLAINTEXT://127.0.0.1:0' } }, /did you mean listeners/],
    [{ properties: { 'authorizer.class.name': 'x.Y' } }, /the only authorizer is/],
  ]
  for (const [options, message] of cases) {
    await t.rejects(Broker.start(options as BrokerOptions), { name: 'ConfigError', message })
  }
})

t.test('configuration warnings go to stderr', async (t) => {
  const writes = t.capture(process.stderr, 'write', () => true)
  await (await Broker.start({ properties: { 'retention.ms': 1 } })).stop()
  t.match(writes.args().join(''), /^\S+ WARN +Unknown configuration retention\.ms is ignored: .*log\.retention\.ms\n$/)
})

t.test('a host that cannot be bound stops the start before anything is written', async (t) => {
  // Reserved for documentation (RFC 5737), so no machine has it. Binding sends nothing.
  const properties = { listeners: 'PLAINTEXT://192.0.2.1:0', 'log.dirs': join(directory, 'unbound') }
  const error = await Broker.start({ properties }).catch((thrown: unknown) => thrown)
  t.ok(error instanceof NetworkError)
  t.notOk(error instanceof ConfigError)
  t.match(error, { code: 'EADDRNOTAVAIL', message: /listener PLAINTEXT/ })
  t.notOk(readdirSync(directory).includes('unbound'))
})

t.test('a name is bound at its IPv4 address, and a wildcard in both families', async (t) => {
  const hasIpv6 = await new Promise<boolean>((resolve) => {
    const server = createServer().on('error', () => resolve(false))
    server.listen(0, '::1', () => server.close(() => resolve(true)))
  })
  for (const [host, expected] of [
    ['localhost', [true, false]],
    ['0.0.0.0', [true, hasIpv6]],
    ['', [true, hasIpv6]],
  ] as const) {
    const properties = { listeners: `PLAINTEXT://${host}:0`, 'advertised.listeners': 'PLAINTEXT://127.0.0.1:0' }
    const broker = await Broker.start({ properties })
    const { port } = broker.listeners[0]!.address
    t.strictSame([await accepts('127.0.0.1', port), await accepts('::1', port)], expected, `host '${host}'`)
    await broker.stop()
  }
})

t.test('milena.cluster.id formats a new directory, and must match an existing one', async (t) => {
  const start = (id?: string) =>
    Broker.start({ properties: { 'log.dirs': join(directory, 'id'), 'milena.cluster.id': id } })
  for (const id of ['first', 'first', undefined]) {
    const broker = await start(id)
    t.equal(broker.clusterId, 'first')
    await broker.stop()
  }
  await t.rejects(start('second'), { constructor: StorageFault, message: /cluster first, but .* is second/ })
})

t.test('/readyz names a replication factor above the number of brokers', async (t) => {
  const writes = t.capture(process.stderr, 'write', () => true)
  const properties = { 'offsets.topic.replication.factor': 3, 'milena.http.listeners': 'http://127.0.0.1:0' }
  const broker = await Broker.start({ properties })
  const response = await fetch(`http://127.0.0.1:${broker.httpListeners[0]!.port}/readyz`)
  const reason = 'offsets.topic.replication.factor=3 is above the number of brokers (1): consumer groups cannot work\n'
  t.strictSame([response.status, await response.text()], [503, reason])
  t.match(writes.args().join(''), reason)
  await broker.stop()
})

t.test('too old a Node is named', async (t) => {
  const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))
  t.equal(engines.node, '>=26.14')
  for (const version of ['20.20.2', '24.24.0', '25.9.0', '26.13.1'])
    t.throws(() => checkNodeVersion(version), { message: version })
  for (const version of ['26.14.0', '27.1.0']) t.doesNotThrow(() => checkNodeVersion(version))
})
