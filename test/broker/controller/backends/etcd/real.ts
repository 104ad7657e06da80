// Milena against a real etcd: the suite that the model passes too, and the faults whose responses only etcd can show.
// Needs etcd and etcdctl on the PATH. An argument names another etcd of releases.ts, which is installed first.
//
//   node --conditions=milena-source test/broker/controller/backends/etcd/real.ts [conda-forge | upstream]

import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Broker } from '../../../../../broker/assembly/broker.ts'
import { etcdEndpoints } from '../../../../../broker/config/etcd.ts'
import { EtcdClient } from '../../../../../broker/controller/backends/etcd/client.ts'
import { EtcdError } from '../../../../../broker/controller/backends/etcd/etcd-error.ts'
import { EtcdStatusPoll } from '../../../../../broker/controller/backends/etcd/status-poll.ts'
import type { Host, LogFields } from '../../../../../host/host.ts'
import { realHost } from '../../../../../host/real/host.ts'
import { Report } from '../../../../clients/harness.ts'
import { retried, until } from '../../../../harness/until.ts'
import { Client } from '../../../../release/client.ts'
import { type AuthAdmin, authSuite, LOGIN } from './auth-suite.ts'
import { freePorts, RealEtcd, type RealEtcdOptions } from './real-etcd.ts'
import { useRelease } from './releases.ts'
import { etcdSuite } from './suite.ts'

const version = await useRelease(process.argv[2])
const report = new Report(`etcd ${version}`)
const clientOf = ({ urls }: RealEtcd) => new EtcdClient(realHost(), etcdEndpoints(urls))

/** The controller keeps its role however busy the machine is. */
const PATIENT = { 'broker.session.timeout.ms': '60000' }
const TOKEN_SECONDS = 2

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

  logs(pattern: RegExp): Promise<unknown> {
    return until(`a line with ${pattern}`, () => this.lines.some((line) => pattern.test(line)))
  }

  count(pattern: RegExp): number {
    return this.lines.filter((line) => pattern.test(line)).length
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
  retried(async () => ((await topicsOf(client)).includes(name) ? undefined : client.createTopic(name)))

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
  await nodes.logs(/not followed any more.*etcd was rolled back/)
  assert.equal(await client.produce('newer', ['served meanwhile']), 0)
  await nodes.stop()
  const refusal = await nodes.start(1).then(() => 'started', String)
  const offset = /ends at offset (\d+); to write it back/.exec(refusal)?.[1]
  assert.ok(offset !== undefined, refusal)
  const again = await nodes.start(1, { 'milena.etcd.restore.offset': offset })
  assert.deepEqual(await topicsOf(again), ['newer', 'older'])
  assert.equal(await again.produce('newer', ['next']), 1)
}

async function statusOf(client: EtcdClient): Promise<EtcdStatusPoll> {
  const poll = new EtcdStatusPoll(realHost().clock, client, '/milena/default/objection')
  await poll.refresh()
  client.close()
  return poll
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
  await retried(async () => assert.match(await etcd.ctl('alarm', 'list'), /NOSPACE/))
  const [{ alarms, size, quota }] = (await statusOf(clientOf(etcd))).members
  assert.deepEqual([alarms, size > 3_000_000, quota], [['NOSPACE'], true, 4_000_000])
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
  await retried(async () => {
    const { members } = await statusOf(clientOf(etcd))
    assert.deepEqual(
      members.map(({ problem }) => problem === null),
      [true, false, true],
    )
  })
  await retried(async () => assert.deepEqual(await topicsOf(client), ['frozen', 'killed']))
}

async function membersReplaced(etcd: RealEtcd, nodes: Nodes): Promise<void> {
  const client = await nodes.start(1, PATIENT)
  for (const member of etcd.urls.keys()) {
    const promote = await etcd.replaceWithLearner(member)
    const learnerFirst = [...etcd.urls.slice(member), ...etcd.urls.slice(0, member)]
    const direct = new EtcdClient(realHost(), etcdEndpoints(learnerFirst.slice(0, 1)))
    const refusal = { reason: 'unavailable', message: /not supported for learner/ }
    await retried(() => assert.rejects(direct.txn([], [{ get: '/a' }]), refusal))
    await assert.rejects(direct.keepAlive('1'), refusal).finally(() => direct.close())
    await nodes.start(2 + member, { ...PATIENT, 'milena.etcd.endpoints': learnerFirst.join(',') })
    await create(client, `learner${member}`)
    await promote()
  }
  await retried(async () => assert.deepEqual(await topicsOf(client), ['learner0', 'learner1', 'learner2']))
  assert.equal(nodes.count(/this node is the controller|is fenced/), 1)
}

/** Creates the users. Authentication stays disabled. */
async function adminOf(etcd: RealEtcd): Promise<AuthAdmin> {
  let login: string[] = []
  const ctl = async (...args: string[]) => void (await etcd.ctl(...login, ...args))
  const addUser = async (name: string, password: string) => {
    await ctl('user', 'add', `${name}:${password}`)
    await ctl('user', 'grant-role', name, name)
  }
  let roleCount = 0
  const admin: AuthAdmin = {
    async setEnabled(isEnabled) {
      await ctl('auth', isEnabled ? 'enable' : 'disable')
      login = isEnabled ? ['--user=root:root'] : []
    },
    async setPassword(password) {
      await ctl('user', 'delete', LOGIN.name)
      await addUser(LOGIN.name, password)
    },
    setPermitted: (isPermitted) =>
      isPermitted
        ? ctl('role', 'grant-permission', LOGIN.name, '--prefix', 'readwrite', '/milena/default/')
        : ctl('role', 'revoke-permission', LOGIN.name, '--prefix', '/milena/default/'),
    changeOtherRole: () => ctl('role', 'add', `other${roleCount++}`),
    // etcd looks for expired simple tokens once per second.
    expireTokens: () => sleep((TOKEN_SECONDS + 1.5) * 1000),
  }
  await addUser('root', 'root')
  await ctl('role', 'add', LOGIN.name)
  await admin.setPermitted(true)
  await addUser(LOGIN.name, LOGIN.password)
  return admin
}

/** The checks of auth-suite.ts, under a running cluster that has to outlast them. */
async function authenticationChanged(kind: 'simple' | 'JWT'): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'milena-etcd-jwt-'))
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  writeFileSync(join(folder, 'key'), privateKey.export({ type: 'pkcs1', format: 'pem' }))
  const jwt = `--auth-token=jwt,priv-key=${join(folder, 'key')},sign-method=RS256,ttl=${TOKEN_SECONDS}s`
  const flags = ['--bcrypt-cost=4', kind === 'JWT' ? jwt : `--auth-token-ttl=${TOKEN_SECONDS}`]
  await withEtcd({ flags }, async (etcd, nodes) => {
    const admin = await adminOf(etcd)
    const node = await nodes.start(1, {
      ...PATIENT,
      'milena.etcd.user': LOGIN.name,
      'milena.etcd.password': LOGIN.password,
    })
    const client = new EtcdClient(realHost(), etcdEndpoints(etcd.urls), { login: LOGIN })
    for (const [index, [name, check]] of Object.entries(authSuite).entries()) {
      await report.check(`${kind} tokens: ${name}`, async () => {
        await check({ client, admin, sleep })
        await create(node, `topic${index}`)
      })
    }
    client.close()
  }).finally(() => rmSync(folder, { recursive: true }))
}

async function loggedIn(etcd: RealEtcd, nodes: Nodes): Promise<void> {
  const admin = await adminOf(etcd)
  await admin.setEnabled(true)
  const login = { 'milena.etcd.user': 'milena', 'milena.etcd.password': 'secret' }
  await assert.rejects(nodes.start(1), /a login is required: set milena\.etcd\.user/)
  await assert.rejects(nodes.start(1, { ...login, 'milena.etcd.password': 'wrong' }), /invalid user ID or password/)
  await assert.rejects(nodes.start(1, { ...login, 'milena.cluster.name': 'other' }), /permission denied/)
  const client = await nodes.start(1, { ...login, 'metadata.log.max.record.bytes.between.snapshots': '1' })
  await create(client, 'first')
  await nodes.logs(/metadata snapshot written/)
  const [member] = (await statusOf(new EtcdClient(realHost(), etcdEndpoints(etcd.urls), { login: LOGIN }))).members
  assert.deepEqual([member.problem, member.size > 0, member.quota], [null, true, 2 ** 31])
  // Deleting a user ends its tokens.
  await admin.setPassword(LOGIN.password)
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
await report.check('every member is replaced through a learner, which a starting node asks first', () =>
  withEtcd({ members: 3, flags: ['--strict-reconfig-check=false'] }, membersReplaced),
)
await report.check('a user with a password and a role for one prefix', () =>
  withEtcd({ flags: ['--bcrypt-cost=4'] }, loggedIn),
)
for (const kind of ['simple', 'JWT'] as const) await authenticationChanged(kind)
clearInterval(held)
process.stdout.write(`etcd: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
