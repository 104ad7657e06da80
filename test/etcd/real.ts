// Milena against a real etcd: the suite that the model passes too, and the faults whose responses only etcd can show.
// Needs etcd and etcdctl on the PATH.
//
//   node --conditions=milena-source test/etcd/real.ts

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Broker } from '../../broker/broker.ts'
import { etcdEndpoints } from '../../broker/config/etcd.ts'
import { EtcdClient } from '../../broker/etcd/client.ts'
import { EtcdError } from '../../broker/etcd/etcd-error.ts'
import type { Host, LogFields } from '../../host/host.ts'
import { realHost } from '../../host/real/host.ts'
import { Authority, pemProperties } from '../certificates.ts'
import { Report, until } from '../clients/harness.ts'
import { Client, eventually } from '../release/client.ts'
import { freePorts, RealEtcd, type RealEtcdOptions } from './real-etcd.ts'
import { etcdSuite } from './suite.ts'

const report = new Report('etcd')
const clientOf = ({ urls }: RealEtcd) => new EtcdClient(realHost(), etcdEndpoints(urls))

/** Brokers in this process, with their directories inside etcd's. */
class Nodes {
  readonly lines: string[] = []
  readonly #etcd: RealEtcd
  readonly #brokers = new Set<Broker>()

  constructor(etcd: RealEtcd) {
    this.#etcd = etcd
  }

  async start(id: number, properties: Record<string, string> = {}, signal?: AbortSignal): Promise<Client> {
    const log = (message: string, fields?: LogFields) => void this.lines.push(`${message} ${JSON.stringify(fields)}`)
    const host: Host = { ...realHost(), logger: { level: 'info', debug: log, info: log, warn: log, error: log } }
    const broker = await Broker.start({
      host,
      signal,
      properties: {
        'node.id': String(id),
        listeners: 'PLAINTEXT://127.0.0.1:0',
        'log.dirs': join(this.#etcd.directory, `node${id}`),
        'milena.etcd.endpoints': this.#etcd.endpoints,
        ...properties,
      },
    })
    this.#brokers.add(broker)
    return Client.connect(broker.listeners[0]!.address.port)
  }

  logs(pattern: RegExp): Promise<void> {
    return until(`a line with ${pattern}`, () => this.lines.some((line) => pattern.test(line)))
  }

  /** For a start that keeps waiting, and logs why. */
  async waitsFor(pattern: RegExp, properties: Record<string, string>): Promise<void> {
    const abort = new AbortController()
    this.lines.length = 0
    const starting = assert.rejects(this.start(9, properties, abort.signal), /enough/)
    await this.logs(pattern).finally(() => abort.abort(new Error('enough')))
    await starting
  }

  async stop(): Promise<void> {
    for (const broker of this.#brokers) await broker.stop()
    this.#brokers.clear()
  }
}

async function withEtcd(options: RealEtcdOptions, use: (etcd: RealEtcd, nodes: Nodes) => Promise<void>) {
  const etcd = await RealEtcd.start(options)
  const nodes = new Nodes(etcd)
  try {
    await use(etcd, nodes)
  } finally {
    await nodes.stop().finally(() => etcd.stop())
  }
}

/** A creation whose response was lost has still taken effect. */
const create = (client: Client, name: string) =>
  eventually(async () => ((await topicsOf(client)).includes(name) ? undefined : client.createTopic(name)))

async function topicsOf(client: Client): Promise<(string | null)[]> {
  return (await client.send('Metadata', 12, { topics: null }))!.topics.map(({ name }) => name).sort()
}

async function restored(etcd: RealEtcd, nodes: Nodes): Promise<void> {
  const backup = join(etcd.directory, 'backup.db')
  const client = await nodes.start(1)
  await create(client, 'older')
  await etcd.ctl('snapshot', 'save', backup)
  await create(client, 'newer')
  await etcd.restore(backup)
  await nodes.logs(/not followed any more.*etcd was set back/)
  assert.equal(await client.produce('newer', ['served meanwhile']), 0)
  await nodes.stop()
  const refusal = await nodes.start(1).then(() => 'started', String)
  const offset = /ends at offset (\d+); to write it back/.exec(refusal)?.[1]
  assert.ok(offset !== undefined, refusal)
  const again = await nodes.start(1, { 'milena.etcd.restore.offset': offset })
  assert.deepEqual(await topicsOf(again), ['newer', 'older'])
  assert.equal(await again.produce('newer', ['next']), 1)
}

async function full(etcd: RealEtcd, nodes: Nodes): Promise<void> {
  const client = await nodes.start(1)
  await create(client, 'before')
  const filler = clientOf(etcd)
  for (let count = 0, isFull = false; !isFull; count++) {
    assert.ok(count < 1000, 'etcd fills up')
    const [put] = await Promise.allSettled([filler.txn([], [{ put: '/filler', value: new Uint8Array(500_000) }])])
    isFull = put.status === 'rejected' && put.reason instanceof EtcdError && put.reason.reason === 'full'
  }
  filler.close()
  await eventually(async () => assert.match(await etcd.ctl('alarm', 'list'), /NOSPACE/))
  await assert.rejects(client.createTopic('during'), /errorCode: 7/)
  await nodes.logs(/the database is full: run etcdctl compact, defrag and alarm disarm/)
  assert.equal(await client.produce('before', ['served meanwhile']), 0)
  const { header } = JSON.parse(await etcd.ctl('get', '/none', '--write-out=json'))
  await etcd.ctl('compact', '--physical', String(header.revision))
  await etcd.ctl('defrag')
  await etcd.ctl('alarm', 'disarm')
  await create(client, 'after')
}

async function memberLost(etcd: RealEtcd, nodes: Nodes): Promise<void> {
  await nodes.start(1)
  const client = await nodes.start(2)
  etcd.signal(0, 'SIGSTOP')
  await create(client, 'frozen')
  await etcd.restart(0)
  await etcd.kill(1)
  await create(client, 'killed')
  await eventually(async () => assert.deepEqual(await topicsOf(client), ['frozen', 'killed']))
}

async function secured(): Promise<void> {
  const authority = new Authority()
  const { chain, key } = authority.issue('CN=etcd')
  const folder = mkdtempSync(join(tmpdir(), 'milena-etcd-tls-'))
  const files = { 'cert-file': chain, 'key-file': key, 'trusted-ca-file': authority.certificate }
  for (const [flag, text] of Object.entries(files)) writeFileSync(join(folder, flag), text)
  const flags = [...Object.keys(files).map((flag) => `--${flag}=${join(folder, flag)}`), '--client-cert-auth']
  await withEtcd({ scheme: 'https', flags }, async (_etcd, nodes) => {
    const properties = pemProperties(authority.issue('O=milena'), 'milena.etcd.')
    await create(await nodes.start(1, properties), 'secured')
    const distrusting = { ...properties, 'milena.etcd.ssl.truststore.certificates': new Authority().certificate }
    await nodes.waitsFor(/waiting for etcd.*certificate/, distrusting)
  }).finally(() => rmSync(folder, { recursive: true }))
}

async function loggedIn(etcd: RealEtcd, nodes: Nodes): Promise<void> {
  await etcd.ctl('user', 'add', 'root:root')
  await etcd.ctl('user', 'grant-role', 'root', 'root')
  await etcd.ctl('user', 'add', 'milena:secret')
  await etcd.ctl('role', 'add', 'milena')
  await etcd.ctl('role', 'grant-permission', 'milena', '--prefix', 'readwrite', '/milena/default/')
  await etcd.ctl('user', 'grant-role', 'milena', 'milena')
  await etcd.ctl('auth', 'enable')
  const login = { 'milena.etcd.user': 'milena', 'milena.etcd.password': 'secret' }
  await assert.rejects(nodes.start(1), /a login is required: set milena\.etcd\.user/)
  await assert.rejects(nodes.start(1, { ...login, 'milena.etcd.password': 'wrong' }), /invalid user ID or password/)
  await assert.rejects(nodes.start(1, { ...login, 'milena.cluster.name': 'other' }), /permission denied/)
  const client = await nodes.start(1, { ...login, 'metadata.log.max.record.bytes.between.snapshots': '1' })
  await create(client, 'first')
  await nodes.logs(/metadata snapshot written/)
  // Deleting a user ends its tokens.
  await etcd.ctl('--user=root:root', 'user', 'delete', 'milena')
  await etcd.ctl('--user=root:root', 'user', 'add', 'milena:secret')
  await etcd.ctl('--user=root:root', 'user', 'grant-role', 'milena', 'milena')
  await create(client, 'second')
  assert.ok(!nodes.lines.some((line) => line.includes('secret')))
}

// Timers alone do not keep a process alive.
const held = setInterval(() => {}, 1000)
await withEtcd({}, async (etcd, nodes) => {
  const client = clientOf(etcd)
  for (const [name, check] of Object.entries(etcdSuite)) await report.check(name, () => check({ client, sleep }))
  client.close()
  await report.check('a start waits for an etcd that is not there, and says why', async () => {
    const [port] = await freePorts(1)
    await nodes.waitsFor(/waiting for etcd.*ECONNREFUSED/, { 'milena.etcd.endpoints': `http://127.0.0.1:${port}` })
  })
  await report.check('a restored etcd is refused, and the copy brings back what it lacks', () => restored(etcd, nodes))
})
const quota = ['--quota-backend-bytes=4000000']
await report.check('a full etcd refuses changes until it is compacted', () => withEtcd({ flags: quota }, full))
await report.check('one of three members may freeze or die', () => withEtcd({ members: 3 }, memberLost))
await report.check('TLS with a client certificate', secured)
await report.check('a user with a password and a role for one prefix', () =>
  withEtcd({ flags: ['--bcrypt-cost=4'] }, loggedIn),
)
clearInterval(held)
process.stdout.write(`etcd: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
