// What a node finds out about the members of etcd, and what the list of problems says of lost metadata.

import t from 'tap'
import { etcdEndpoints } from '../../../broker/config/etcd.ts'
import { EtcdClient } from '../../../broker/controller/backends/etcd/client.ts'
import { EtcdStatusPoll } from '../../../broker/controller/backends/etcd/status-poll.ts'
import { problemsAt } from '../../harness/problems.ts'
import { EtcdCluster } from '../controller/backends/etcd/etcd-cluster.ts'

/** The node's settings ask for three nodes, and without etcd it has no controller. */
async function listedAfter(seconds: number, of: EtcdCluster): Promise<string[]> {
  await of.simulation.run(seconds * 1000)
  const problems = await of.simulation.complete(problemsAt(of, 1))
  const lines = problems.map(({ name, subjectId, part }) => `${name} ${subjectId}${part}`.trim())
  return lines.filter((line) => !/^(setting_unusable|no_controller)/.test(line))
}

function pollOfThreeMembers() {
  const { etcd, simulation, clientHost } = new EtcdCluster({}, 3)
  const client = new EtcdClient(clientHost, etcdEndpoints(etcd.endpoints.split(',')))
  const poll = new EtcdStatusPoll(clientHost.clock, client, '/any')
  /** A hung disk shows only between two polls. */
  const members = async () => {
    for (let count = 0; count < 3; count++) await simulation.complete(poll.refresh())
    return poll.members
  }
  return { etcd, simulation, members }
}

await t.test('a member that is dead, frozen or a learner does not serve', async (t) => {
  const { etcd, simulation, members } = pollOfThreeMembers()
  const serving = async () => (await members()).map(({ problem }) => problem === null)
  etcd.kill(['etcd3'])
  t.strictSame(await serving(), [true, true, false])
  etcd.start()
  simulation.node('etcd2').pause()
  etcd.learners.add('etcd3')
  t.strictSame(await serving(), [true, false, false])
})

await t.test('a hung disk is named, and is not blamed for a frozen process or a lost quorum', async (t) => {
  const { etcd, simulation, members } = pollOfThreeMembers()
  const blamed = async () => (await members()).map(({ diskFault = '' }) => /its disk seems to hang/.test(diskFault))
  etcd.hung.add('etcd1').add('etcd2')
  simulation.node('etcd3').pause()
  t.strictSame(await blamed(), [true, true, false])
  simulation.node('etcd3').resume()
  etcd.kill(['etcd2', 'etcd3'])
  t.strictSame(await blamed(), [false, false, false])
})

await t.test('an etcd that has come back empty is listed, although all its members serve', async (t) => {
  const cluster = new EtcdCluster({}, 3)
  await cluster.start(1)
  t.strictSame(await listedAfter(20, cluster), [])
  cluster.etcd.store.restore()
  t.strictSame(await listedAfter(5, cluster), ['metadata_lost 1'])
})

await t.test('a node with newer metadata than a restored etcd is listed until it starts without it', async (t) => {
  const rolledBack = await EtcdCluster.withTopic()
  const { store } = rolledBack.etcd
  await rolledBack.stop(1)
  await rolledBack.stop(2)
  await rolledBack.simulation.run(5000)
  const backup = store.backup()
  await rolledBack.create('newer', 3, 1)
  await rolledBack.stop(3)
  store.restore(backup)
  await rolledBack.startAll([1, 2])
  const listed = async () => (await listedAfter(15, rolledBack)).filter((line) => line.includes('newer_metadata'))
  t.strictSame(await listed(), [])
  await t.rejects(rolledBack.start(3), /milena metadata recover/)
  t.strictSame(await listed(), ['node_has_newer_metadata 3'])
  await rolledBack.start(3, { 'log.dirs': '/data/new' })
  await rolledBack.stop(3)
  t.strictSame(await listed(), [])
})
