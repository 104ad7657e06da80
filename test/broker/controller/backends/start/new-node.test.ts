// A new directory never begins a cluster of its own if its settings name another node. The files in formats/ are the
// snapshots that Kafka 4.4's `kafka-storage format` writes for node 1 with each option, and for a static quorum.

import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { checkSettings } from '../../../../../broker/assembly/check.ts'
import { roleOf } from '../../../../../broker/config/node-role.ts'
import { settleRole } from '../../../../../broker/controller/backends/start/check.ts'
import { Broker } from '../../../../../broker/index.ts'
import { NetworkError } from '../../../../../host/network.ts'
import { realHost } from '../../../../../host/real/host.ts'

const SERVERS = 'controller.quorum.bootstrap.servers'
const VOTERS = 'controller.quorum.voters'
const root = mkdtempSync(join(tmpdir(), 'milena-new-node-'))
t.teardown(() => rmSync(root, { recursive: true, force: true }))
const newPath = () => join(mkdtempSync(join(root, 'node-')), 'data')

const NAMES = {
  localhost: ['::1', '127.0.0.1'],
  kafka: ['10.0.0.2'],
  'kafka.example': ['10.0.0.2'],
  first: ['10.0.0.1'],
  all: ['10.0.0.2', '10.0.0.1'],
  balancer: ['10.9.9.9'],
}
const real = realHost({ logLevel: 'error' })
/** The machine `box` has the addresses 10.0.0.2 and 10.0.0.3. This network can neither listen nor connect. */
const network = {
  ownAddresses: () => ['127.0.0.1', '10.0.0.2', '10.0.0.3'],
  ownName: async () => 'box',
  async addressesOf(name) {
    if (/^[\d.:]+$/.test(name)) return [name]
    return NAMES[name] ?? Promise.reject(new NetworkError('ENOTFOUND', name))
  },
}
const check = (properties, path = newPath()) => checkSettings({ ...real, network }, { 'log.dirs': path, ...properties })
const joins = async (properties, path = newPath()) =>
  roleOf(await settleRole({ ...real, network }, { 'log.dirs': path, ...properties })).isVoter

const at = (host, more = {}) => ({ listeners: `PLAINTEXT://${host}:9092,CONTROLLER://${host}:9093`, ...more })
const advertising = (text) => at('', { 'advertised.listeners': text })
const ROLES = { 'process.roles': 'broker,controller' }
const BEHIND_BALANCER = {
  listeners: 'PLAINTEXT://:9092,SSL://:9094,CONTROLLER://:9093',
  'advertised.listeners': 'SSL://balancer:9094,PLAINTEXT://kafka:9092',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:PLAINTEXT,CONTROLLER:PLAINTEXT',
}

t.test('one bootstrap server that is this node starts alone, and any other is joined or refused', async (t) => {
  const own = [
    ...['localhost', '127.0.0.2', '[::1]', '0.0.0.0', '10.0.0.2', 'kafka', 'box.not-ready'].map((host) => [
      at(''),
      `${host}:9093`,
    ]),
    [at(''), 'CONTROLLER://kafka:9093'],
    [at(''), 'first:0'],
    [at('kafka'), 'kafka.example:9093'],
    [at('10.0.0.2'), 'localhost:9093'],
    [at('localhost'), 'kafka:9093'],
    [advertising('PLAINTEXT://balancer:9092'), 'balancer:9093'],
    [advertising('PLAINTEXT://service:9092'), 'SERVICE:9093'],
    [advertising('PLAINTEXT://kafka:9092,CONTROLLER://balancer:443'), '10.9.9.9:443'],
  ]
  const others = [
    ...['first', '10.0.0.1', 'all', 'unknown'].map((host) => [at(''), `${host}:9093`]),
    ...['localhost', '0.0.0.0', 'kafka', 'box'].map((host) => [at(''), `${host}:9094`]),
    [at(''), 'kafka:9093,first:9093'],
    [at('127.0.0.2'), '127.0.0.1:9093'],
    [at('127.0.0.2'), 'localhost:9093'],
    [at('10.0.0.3'), 'kafka:9093'],
    [BEHIND_BALANCER, 'balancer:9093'],
    [{}, 'localhost:9093'],
  ]
  for (const roles of [{}, ROLES]) {
    const node = ([settings, entry]) => ({ 'node.id': '2', ...roles, ...settings, [SERVERS]: entry })
    for (const one of own) await t.resolves(check(node(one)), JSON.stringify(node(one)))
    for (const one of own) t.equal(await joins(node(one)), false, JSON.stringify(node(one)))
    for (const one of others) {
      if (roles === ROLES) t.equal(await joins(node(one)), true, JSON.stringify(node(one)))
      else await t.rejects(check(node(one)), { message: SERVERS }, JSON.stringify(node(one)))
    }
  }
  const controller = { 'process.roles': 'controller', listeners: 'CONTROLLER://:9093' }
  await t.resolves(check({ ...controller, [SERVERS]: 'kafka:9093' }))
  t.equal(await joins({ ...controller, [SERVERS]: 'first:9093' }), true)
})

t.test("Kafka's sample file starts without its controller listener, but a joining broker's does not", async (t) => {
  await t.resolves(check({ ...ROLES, [SERVERS]: 'localhost:9093' }))
  await t.resolves(check({ ...ROLES, [VOTERS]: '1@localhost:9093' }))
  await t.rejects(check({ ...ROLES, [SERVERS]: 'first:9093' }), { message: 'lacks the controller listener' })
  await t.rejects(check({ [SERVERS]: 'localhost:9093' }), { message: 'set process.roles=broker' })
})

t.test("a single voter with this node's id is refused if its address is plainly another node's", async (t) => {
  const voter = (entry, more = { 'node.id': '1' }) => check(at('', { ...more, [VOTERS]: entry }))
  for (const entry of ['1@kafka:9093', '1@balancer:9093', '1@unknown:9093', '1@:9093', '1@localhost:0']) {
    await t.resolves(voter(entry), entry)
  }
  for (const entry of ['1@10.0.0.1:9093', '1@localhost:9094', '2@first:9093']) {
    await t.rejects(voter(entry), { message: VOTERS }, entry)
  }
  await t.rejects(voter('1@first:9093', {}), { message: VOTERS }, 'the id may have been forgotten')
  await t.rejects(voter('1@kafka:9093', { [SERVERS]: 'first:9093' }), { message: SERVERS })
})

t.test('a list that cannot be read is refused', async (t) => {
  for (const entry of ['first', 'first:port', 'first:99999', '1@first:9093', 'kafka:9093 first:9093', 'a:1;b:1']) {
    await t.rejects(check(at('', { [SERVERS]: entry })), { message: `${SERVERS}: '${entry}' is not HOST:PORT` })
  }
  for (const entry of ['1', '1@kafka', '1@kafka:9093 2@first:9093', '1@kafka:9093;2@first:9093', '1@kafka:9093:id']) {
    await t.rejects(check(at('', { [VOTERS]: entry })), { message: `${VOTERS}: '${entry}' is not ID@HOST:PORT` })
  }
  const voter = at('', { [VOTERS]: '1@kafka:9093,2@first:9093', [SERVERS]: 'first' })
  await t.rejects(check(voter), { message: "'first' is not HOST:PORT" })
})

t.test('a rehearsal may have the settings of any single controller', async (t) => {
  const rehearsal = { 'milena.remote.read.only': 'true', 'milena.remote.url': `file://${root}` }
  await t.resolves(check({ ...rehearsal, [SERVERS]: 'first:9093' }))
})

/** Older releases of the tool write the features to another file, unless they are given voters. */
function formatted(option, file = '__cluster_metadata-0/00000000000000000000-0000000000.checkpoint') {
  const path = newPath()
  mkdirSync(join(path, '__cluster_metadata-0'), { recursive: true })
  writeFileSync(join(path, 'meta.properties'), 'version=1\nnode.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n')
  copyFileSync(new URL(`formats/${option}.checkpoint`, import.meta.url), join(path, file))
  return path
}

t.test("a directory that Kafka's tool has formatted for other nodes does not start alone", async (t) => {
  const [self, other] = ['kafka:9093', 'first:9093'].map((entry) => at('', { [SERVERS]: entry }))
  await t.resolves(check(self, formatted('standalone')))
  await t.rejects(check(other, formatted('standalone')), { message: 'names first:9093' })
  for (const settings of [self, {}]) {
    await t.rejects(check(settings, formatted('initial-controllers')), { message: 'quorum of nodes 1, 2, 3' })
    await t.rejects(check(settings, formatted('no-initial-controllers')), { message: '--no-initial-controllers' })
  }
  await t.rejects(check(self, formatted('static', 'bootstrap.checkpoint')), { message: '--no-initial-controllers' })
  for (const settings of [at('', { [VOTERS]: '1@kafka:9093' }), {}])
    await t.resolves(check(settings, formatted('static')))
})

t.test('with the role controller, such a directory starts among voters', async (t) => {
  const [self, other] = ['kafka:9093', 'first:9093'].map((entry) => at('', { ...ROLES, [SERVERS]: entry }))
  t.equal(await joins(self, formatted('standalone')), false)
  t.equal(await joins(other, formatted('standalone')), true)
  for (const option of ['initial-controllers', 'no-initial-controllers'])
    t.equal(await joins(self, formatted(option)), true)
})

t.test('an embedded broker refuses before it writes', async (t) => {
  const elsewhere = { [SERVERS]: '127.0.0.1:9093' }
  await t.rejects(Broker.start({ properties: elsewhere }), { name: 'ConfigError', message: SERVERS })
  const path = newPath()
  await t.rejects(Broker.start({ properties: { ...elsewhere, 'log.dirs': path } }), { message: SERVERS })
  t.notOk(existsSync(path))
  const joining = formatted('no-initial-controllers')
  await t.rejects(Broker.start({ properties: { 'log.dirs': joining } }), { message: '--no-initial-controllers' })
  t.equal(readdirSync(joining, { recursive: true }).length, 3)
})

t.test('a node that has data keeps starting, with a warning', async (t) => {
  const alone = { 'log.dirs': newPath(), listeners: 'PLAINTEXT://127.0.0.1:0' }
  const first = await Broker.start({ host: real, properties: alone })
  await first.stop()
  for (const entry of ['127.0.0.1:9093', 'first']) {
    const warn = t.capture(real.logger, 'warn')
    const broker = await Broker.start({ host: real, properties: { ...alone, [SERVERS]: entry } })
    await broker.stop()
    t.equal(broker.clusterId, first.clusterId)
    t.match(warn.args().join(), /bootstrap\.servers.* stays a cluster of its own/)
  }
})
