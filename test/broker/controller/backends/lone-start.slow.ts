// Whom a node admits, and what it deletes, before its metadata is confirmed.

import '../../../../service/api/registry/listeners.ts'
import t from 'tap'
import { assemble } from '../../../../broker/assembly/assembly.ts'
import { ControlPlane } from '../../../../broker/controller/backends/control-plane.ts'
import { createAcls, deleteAcls } from '../../../../client/admin/acls.ts'
import { callBackups } from '../../../../client/admin/backups.ts'
import { connectWith } from '../../../../client/connection/stored-login.ts'
import { batchOf } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { createReplicated } from '../../../harness/nodes.ts'
import { passwordOf, plainListener } from '../../../harness/sasl-client.ts'
import { AUTHORIZER, aclOf } from '../../mirror/acl-lines.ts'
import { ScriptedSource } from '../../mirror/scripted-source.ts'
import { EtcdCluster } from './etcd/etcd-cluster.ts'

const WAITS_FOR_ALL = { 'milena.lone.start.wait.all': 'true' }
const EAGER = { 'log.retention.check.interval.ms': '1000' }
const EMPTY = { 'log.dirs': '/empty' }
const SECURED = { ...plainListener('admin', 'ida'), ...AUTHORIZER, 'super.users': 'User:admin' }
const HTTP = { 'milena.http.listeners': 'http://0.0.0.0:9644', 'milena.registry.listeners': 'http://0.0.0.0:8081' }
const IDAS = [aclOf('allow ida alter cluster kafka-cluster')]

const awaitsNodes = (cluster) => cluster.brokers.get(1).services.config.confirmation.awaitsNodes
const callAs = (cluster, user, kind) => runAs(cluster, user, callBackups, kind)

async function runAs({ simulation }, user, operation, argument) {
  const login = { sasl: { mechanism: 'PLAIN', user, password: passwordOf(user) } }
  const client = await connectWith(simulation.node('client').host, ['node1:9092'], login, { timeoutMs: 1000 })
  return await simulation.complete(operation(client, argument)).finally(() => client.close())
}

/** Node 1 then shows its services. */
async function restartFirst(cluster, properties = {}): Promise<void> {
  const starting = assemble(cluster.node(1).restart(), { ...cluster.propertiesOf(1), ...properties }, [])
  cluster.brokers.set(1, await cluster.simulation.complete(starting))
}

async function problemsOf({ simulation, brokers }) {
  await simulation.run(1500)
  const problems = await simulation.complete(brokers.get(1).services.problems.ofNode())
  return problems.map(({ name }) => name).filter((name) => name.startsWith('lone_'))
}

async function killAll(cluster): Promise<void> {
  await cluster.simulation.run(1500)
  for (const id of cluster.brokers.keys()) cluster.node(id).kill()
}

async function secured(waits: object = {}) {
  const cluster = new EtcdCluster({ ...SECURED, ...waits })
  await cluster.startAll()
  await runAs(cluster, 'admin', createAcls, IDAS)
  return cluster
}

t.test('an empty node on an old etcd applies no revoked ACL until a super user confirms', async (t) => {
  const cluster = await secured()
  const { simulation, etcd } = cluster
  const backup = etcd.store.backup()
  await runAs(cluster, 'admin', deleteAcls, IDAS)
  await killAll(cluster)
  etcd.store.restore(backup)
  await restartFirst(cluster, { 'log.dirs': '/empty', ...HTTP })
  await simulation.run(20_000)
  await t.rejects(callAs(cluster, 'ida', 'confirm'), { kind: 'closed' })
  for (const [port, path] of Object.entries({ 9644: '/readyz', 8081: '/subjects' })) {
    const { status, body } = await simulation.complete(cluster.node(1).http.request(Number(port), 'GET', path))
    t.match([status, Buffer.concat(body).toString()], [503, /has started alone/])
  }
  t.strictSame(await problemsOf(cluster), ['lone_node_refuses_clients'])
  t.has(await callAs(cluster, 'admin', 'pending'), { awaitsNodes: true })
  await callAs(cluster, 'admin', 'confirm')
  t.equal(await callAs(cluster, 'ida', 'pending'), null)
  t.strictSame(await problemsOf(cluster), [])
})

t.test('a node admits clients once a second one has started', async (t) => {
  const cluster = await secured()
  await killAll(cluster)
  await restartFirst(cluster)
  await t.rejects(callAs(cluster, 'ida', 'pending'), { kind: 'closed' })
  await cluster.start(2)
  await cluster.simulation.runUntil(() => !awaitsNodes(cluster))
  t.equal(await callAs(cluster, 'ida', 'pending'), null)
})

t.test('two empty nodes apply no revoked ACL, also after they have copied the metadata and restarted', async (t) => {
  const cluster = await secured()
  const backup = cluster.etcd.store.backup()
  await runAs(cluster, 'admin', deleteAcls, IDAS)
  for (const isRestart of [false, true]) {
    await killAll(cluster)
    if (!isRestart) cluster.etcd.store.restore(backup)
    await restartFirst(cluster, EMPTY)
    await cluster.start(2, EMPTY)
    await cluster.simulation.run(10_000)
    await t.rejects(callAs(cluster, 'ida', 'pending'), { kind: 'closed' })
  }
})

// A capital letter stands for a node with its disk, a small one for an empty disk, and a dash for a dead node.
const COLD_STARTS = {
  ...{ a: 'confirmed', 'A-': 'alone', Ab: 'confirmed' },
  ...{ 'AB-': 'confirmed', aBC: 'confirmed', 'Ab-': 'alone', 'aB-': 'alone', abc: 'confirmed' },
  ...{ 'AB--': 'incomplete', 'ABC--': 'confirmed', 'aBCD-': 'confirmed', 'ABcd-': 'incomplete' },
}

for (const [nodes, expected] of Object.entries(COLD_STARTS)) {
  t.test(`after a cold start as ${nodes}, the first node is ${expected}`, async (t) => {
    const cluster = new EtcdCluster()
    await cluster.startAll([...nodes].map((_, index) => index + 1))
    await killAll(cluster)
    for (const [index, node] of [...nodes].entries()) {
      const properties = node === node.toUpperCase() ? {} : EMPTY
      if (node !== '-') await (index === 0 ? restartFirst(cluster, properties) : cluster.start(index + 1, properties))
    }
    await cluster.simulation.run(1000)
    t.equal(cluster.brokers.get(1).services.config.confirmation.startState, expected)
  })
}

t.test('a node with a new disk votes once its metadata has been confirmed', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  await cluster.stop(2)
  await cluster.start(2, EMPTY)
  await killAll(cluster)
  await restartFirst(cluster)
  await cluster.start(2, EMPTY)
  await cluster.simulation.run(1000)
  t.equal(awaitsNodes(cluster), false)
})

t.test('a node that has heard another refuse the metadata does not vote for it', async (t) => {
  const cluster = await SimulatedCluster.start(3)
  await killAll(cluster)
  let staleReason: string | null = 'refused'
  const original = Object.getOwnPropertyDescriptor(ControlPlane.prototype, 'staleReason')
  Object.defineProperty(ControlPlane.prototype, 'staleReason', { get: () => staleReason })
  t.teardown(() => Object.defineProperty(ControlPlane.prototype, 'staleReason', original))
  await restartFirst(cluster)
  staleReason = null
  await cluster.start(2)
  await cluster.simulation.run(10_000)
  t.equal(awaitsNodes(cluster), true)
})

t.test('two empty nodes that wait for all apply no revoked ACL, and the third refuses their metadata', async (t) => {
  const cluster = await secured(WAITS_FOR_ALL)
  const backup = cluster.etcd.store.backup()
  await runAs(cluster, 'admin', deleteAcls, IDAS)
  await killAll(cluster)
  cluster.etcd.store.restore(backup)
  await restartFirst(cluster, EMPTY)
  await cluster.start(2, EMPTY)
  await t.rejects(cluster.start(3), /milena metadata recover/)
  await cluster.simulation.run(20_000)
  await t.rejects(callAs(cluster, 'ida', 'pending'), { kind: 'closed' })
  t.strictSame(await problemsOf(cluster), ['lone_node_refuses_clients'])
})

t.test('nodes that wait for all admit clients when the last has started, or a super user confirms', async (t) => {
  for (const endWait of [(cluster) => cluster.start(3), (cluster) => callAs(cluster, 'admin', 'confirm')]) {
    const cluster = await secured(WAITS_FOR_ALL)
    await killAll(cluster)
    await restartFirst(cluster)
    await cluster.start(2)
    await t.rejects(callAs(cluster, 'ida', 'pending'), { kind: 'closed' })
    await endWait(cluster)
    t.equal(await callAs(cluster, 'ida', 'pending'), null)
  }
})

t.test(
  'two nodes that wait for all apply their retention when the third has started, or on confirmation',
  async (t) => {
    const endings = [
      (cluster) => cluster.start(3),
      async ({ simulation }) => {
        const client = await connectWith(simulation.node('client').host, ['node1:9092'], {}, { timeoutMs: 1000 })
        await simulation.complete(callBackups(client, 'confirm')).finally(() => client.close())
      },
    ]
    for (const endWait of endings) {
      const cluster = new EtcdCluster(WAITS_FOR_ALL)
      await cluster.startAll()
      for (const id of [1, 2]) {
        await createReplicated(await cluster.connect(id), `t${id}`, [id], { 'retention.ms': '1000' })
        await cluster.simulation.run(500)
        await (await cluster.connect(id)).produce(`t${id}`, batchOf(['old']))
      }
      const startOffset = async (id) => (await (await cluster.connect(id)).fetch(`t${id}`, 1)).logStartOffset
      await killAll(cluster)
      await restartFirst(cluster, EAGER)
      await cluster.start(2, EAGER)
      await cluster.simulation.run(60_000)
      t.strictSame([await startOffset(1), await startOffset(2)], [0n, 0n])
      t.strictSame(await problemsOf(cluster), ['lone_node_refuses_clients'])
      await endWait(cluster)
      await cluster.simulation.run(10_000)
      t.strictSame([await startOffset(1), await startOffset(2)], [1n, 1n])
    }
  },
)

t.test('a node that restarts in a running cluster does not wait for one that is down', async (t) => {
  const cluster = await EtcdCluster.withTopic()
  await cluster.simulation.run(1500)
  await cluster.stop(3)
  await restartFirst(cluster)
  t.equal(awaitsNodes(cluster), false, 'from the end of its start on')
})

t.test('running nodes confirm a controller that has restarted, unless they have newer metadata', async (t) => {
  const sound = await SimulatedCluster.start(2)
  await restartFirst(sound)
  await sound.simulation.run(1500)
  t.equal(awaitsNodes(sound), false)
  const cluster = await EtcdCluster.withTopic()
  const backup = cluster.etcd.store.backup()
  await cluster.create('newer')
  await cluster.simulation.run(1500)
  cluster.node(1).kill()
  cluster.etcd.store.restore(backup)
  await restartFirst(cluster, EMPTY)
  await cluster.simulation.run(20_000)
  t.equal(awaitsNodes(cluster), true)
})

t.test('no timer ends the wait of a node that is alone', async (t) => {
  const cluster = await SimulatedCluster.start(2)
  await killAll(cluster)
  await restartFirst(cluster)
  await cluster.simulation.run(45_000)
  t.strictSame(await problemsOf(cluster), ['lone_node_refuses_clients'])
  cluster.node(1).pause()
  await cluster.simulation.run(3_600_000)
  cluster.node(1).resume()
  await cluster.simulation.run(2000)
  t.equal(awaitsNodes(cluster), true)
})

t.test("a mirror deletes nothing at its source's word while the node is alone", async (t) => {
  const { world, source } = await ScriptedSource.with()
  const log = source.create('a').add(['x']).add(['y'])
  await world.mirror()
  await world.caughtUp()
  await restartFirst(world)
  const { config, replicas } = world.brokers.get(1).services
  log.startOffset = 1
  for (const isHeld of [true, false]) {
    config.confirmation.setStartState(isHeld ? 'alone' : 'confirmed')
    await world.simulation.run(5000)
    t.equal(replicas.partition('a', 0).log.earliestOffset, isHeld ? 0 : 1)
  }
})

t.test('two nodes confirm the metadata although the power has failed just after their first start', async (t) => {
  const cluster = new EtcdCluster()
  await cluster.startAll()
  await cluster.simulation.run(200)
  for (const id of [1, 2, 3]) cluster.node(id).crash()
  await restartFirst(cluster)
  await cluster.start(2)
  await cluster.simulation.run(3000)
  t.notOk(awaitsNodes(cluster))
})
