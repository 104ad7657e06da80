// etcd's errors while its members and its authentication change. real.ts does the same with real releases of etcd.

import t from 'tap'
import { etcdEndpoints } from '../../../../../broker/config/etcd.ts'
import { EtcdClient } from '../../../../../broker/controller/backends/etcd/client.ts'
import { outcomeOf } from '../../../../../broker/controller/backends/etcd/response.ts'
import { sleep } from '../../../../../host/scheduling/sleep.ts'
import { simulate } from '../../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { seed } from '../../../../host/implementations.ts'
import { authSuite, LOGIN } from './auth-suite.ts'
import { EtcdCluster, NODES } from './etcd-cluster.ts'
import { EtcdModel } from './model.ts'

const WITH_LOGIN = { 'milena.etcd.user': LOGIN.name, 'milena.etcd.password': LOGIN.password }

async function connected(members = 1) {
  const simulation = simulate(seed)
  const etcd = new EtcdModel(simulation, members)
  const { host } = simulation.node('client')
  const client = new EtcdClient(host, etcdEndpoints(etcd.endpoints.split(',')), { login: LOGIN })
  await simulation.run(1)
  const read = () => client.txn([], [{ get: '/a' }])
  return { simulation, etcd, client, read, sleep: (ms: number) => sleep(host.timers, ms) }
}

const disturbances = (cluster: EtcdCluster) =>
  NODES.flatMap((id) => cluster.logLines(id).filter((line) => !line.includes(' INFO ')))

t.test('an error means the same in the encodings of every release', async (t) => {
  const errors = [
    [14, 'etcdserver: rpc not supported for learner', 'unavailable'],
    [9, 'etcdserver: rpc not supported for learner', 'unavailable'],
    [9, 'etcdserver: not leader', 'unavailable'],
    [9, 'etcdserver: not capable', 'unavailable'],
    [14, 'etcdserver: leader changed', 'unavailable'],
    [14, 'etcdserver: server stopped', 'unavailable'],
    [8, 'etcdserver: too many requests', 'unavailable'],
    [15, 'etcdserver: corrupt cluster', 'unavailable'],
    [4, 'context deadline exceeded', 'unavailable'],
    [2, 'not a primary lessor', 'unavailable'],
    [16, 'etcdserver: invalid auth token', 'needsLogin'],
    [3, 'etcdserver: user name is empty', 'needsLogin'],
    [3, 'etcdserver: revision of auth store is old', 'needsLogin'],
    [2, 'auth: revision in header is old', 'needsLogin'],
    [9, 'etcdserver: authentication is not enabled', 'needsNoLogin'],
    [3, 'etcdserver: authentication failed, invalid user ID or password', 'refused'],
    [7, 'etcdserver: permission denied', 'refused'],
    [3, 'etcdserver: request is too large', 'refused'],
    [11, 'etcdserver: too large lease TTL', 'refused'],
    [5, 'etcdserver: requested lease not found', 'missing'],
  ] as const
  for (const [code, message, reason] of errors) {
    const responses = [
      { status: 400, json: { error: message, message, code } },
      { status: 400, json: { code, message } },
      { status: 200, json: { error: { grpc_code: code, message } } },
      { status: 400, json: { error: { code, message } } },
    ]
    const outcomes = responses.map(({ status, json }) => outcomeOf({ status, body: JSON.stringify(json) }))
    t.strictSame(outcomes, Array(4).fill({ reason, message }))
  }
})

t.test('the model passes the authentication suite of a real etcd', async (t) => {
  const { simulation, etcd, client, sleep } = await connected()
  for (const [name, check] of Object.entries(authSuite)) {
    await t.resolves(simulation.complete(check({ client, admin: etcd.auth, sleep })), name)
  }
})

t.test('calls share one login, and a wrong password is not sent again at once', async (t) => {
  const { simulation, etcd, read } = await connected()
  await etcd.auth.setEnabled(true)
  await simulation.complete(Promise.all([read(), read(), read()]))
  t.equal(etcd.auth.loginCount, 1)
  await etcd.auth.setPassword('another')
  for (let count = 0; count < 5; count++) await t.rejects(simulation.complete(read()), { reason: 'refused' })
  t.equal(etcd.auth.loginCount, 2)
})

t.test('a token that is outdated before its first use is no refusal', async (t) => {
  const { simulation, etcd, read } = await connected()
  await etcd.auth.setEnabled(true)
  etcd.auth.onLogin = () => void (etcd.auth.loginCount < 6 && etcd.auth.changeOtherRole())
  await t.rejects(simulation.complete(read()), { reason: 'unavailable' })
  await t.resolves(simulation.complete(read()))
})

t.test('nodes start and serve while each member in turn is a learner, or has too many requests', async (t) => {
  const cluster = new EtcdCluster({}, 3)
  const { learners, overloaded, members } = cluster.etcd
  learners.add('etcd1')
  await cluster.startAll()
  for (const [kind, refusing] of [learners, overloaded].entries()) {
    for (const member of members) {
      refusing.clear()
      refusing.add(member)
      t.equal(await cluster.create(`${member}-${kind}`), ErrorCode.NONE)
      await cluster.simulation.run(3000)
    }
    refusing.clear()
  }
  t.strictSame(disturbances(cluster), [])
})

t.test('a node whose only endpoint is a learner waits for its promotion', async (t) => {
  const cluster = new EtcdCluster()
  cluster.etcd.learners.add('etcd1')
  const starting = cluster.launch(1)
  await cluster.simulation.run(3000)
  t.equal(cluster.logged(1, /waiting for etcd.*not supported for learner/), 1)
  cluster.etcd.learners.clear()
  await t.resolves(cluster.simulation.complete(starting))
})

t.test("the controller keeps its role when etcd's members hold all requests during an election", async (t) => {
  const cluster = await EtcdCluster.withTopic({}, 3)
  cluster.etcd.isHolding = true
  await cluster.simulation.run(2000)
  cluster.etcd.isHolding = false
  cluster.etcd.store.renewLeases()
  await cluster.simulation.run(6000)
  t.strictSame(disturbances(cluster), [])
})

t.test('a cluster with a login notices nothing when authentication is enabled, changed and disabled', async (t) => {
  const cluster = await EtcdCluster.withTopic(WITH_LOGIN, 3)
  const { auth } = cluster.etcd
  const changes = [() => auth.setEnabled(true), () => auth.changeOtherRole(), () => auth.expireTokens()]
  for (const [index, change] of [...changes, () => auth.setEnabled(false)].entries()) {
    await change()
    t.equal(await cluster.create(`t${index}`), ErrorCode.NONE)
    await cluster.simulation.run(1000)
  }
  t.strictSame(disturbances(cluster), [])
})

t.test('while the password is wrong, partitions are served, the log says why, and nobody is fenced', async (t) => {
  const cluster = await EtcdCluster.withTopic(WITH_LOGIN)
  await cluster.etcd.auth.setEnabled(true)
  await cluster.etcd.auth.setPassword('another')
  t.equal(await cluster.create('refused'), ErrorCode.REQUEST_TIMED_OUT)
  await cluster.simulation.run(5000)
  await cluster.write('during')
  t.equal(cluster.logged(2, /etcd cannot be used.*invalid user ID or password/), 1)
  await cluster.etcd.auth.setPassword(LOGIN.password)
  await cluster.simulation.run(6000)
  t.equal(await cluster.create('later'), ErrorCode.NONE)
  t.strictSame(
    NODES.map((id) => cluster.logged(id, /is fenced/)),
    [0, 0, 0],
  )
})
