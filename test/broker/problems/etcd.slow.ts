// What the list of problems says of etcd.

import t from 'tap'
import { problemsAt, textOf } from '../../harness/problems.ts'
import { EtcdCluster } from '../controller/backends/etcd/etcd-cluster.ts'
import { urlOf } from '../controller/backends/etcd/model.ts'

const cluster = new EtcdCluster({}, 3)
const { etcd, simulation } = cluster
await cluster.start(1, { 'milena.etcd.endpoints': `${etcd.endpoints},http://etcd1:1` })

/** The node's settings ask for three nodes, and without etcd it has no controller. */
async function listedAfter(seconds: number, of = cluster): Promise<string[]> {
  await of.simulation.run(seconds * 1000)
  const problems = await of.simulation.complete(problemsAt(of, 1))
  const lines = problems.map(({ name, subjectId, part }) => `${name} ${subjectId}${part}`.trim())
  return lines.filter((line) => !/^(setting_unusable|no_controller)/.test(line))
}
const down = (member: string) => `etcd_member_down ${urlOf(member)}`

await t.test('an endpoint that is no member is no problem, unless etcd is left with two members', async (t) => {
  t.strictSame(await listedAfter(20), [])
  etcd.listed = ['etcd1', 'etcd2']
  etcd.kill(['etcd3'])
  t.ok((await listedAfter(20)).includes(down('etcd3')))
  etcd.listed = etcd.members
})

await t.test('a member that is dead, frozen or a learner is named', async (t) => {
  t.strictSame(await listedAfter(0), [down('etcd3')])
  etcd.start()
  simulation.node('etcd2').pause()
  etcd.learners.add('etcd3')
  t.strictSame(await listedAfter(40), [down('etcd2'), down('etcd3')])
  simulation.node('etcd2').resume()
  etcd.learners.clear()
})

await t.test('the loss of the quorum is critical', async (t) => {
  etcd.kill(['etcd1', 'etcd2'])
  t.equal((await listedAfter(20))[0], 'etcd_unavailable')
  etcd.start()
  t.strictSame(await listedAfter(10), [])
})

await t.test('a hung disk is named, and is not blamed for a frozen process or a lost quorum', async (t) => {
  const textAfter = async (seconds: number) => {
    await simulation.run(seconds * 1000)
    return textOf(await simulation.complete(problemsAt(cluster, 1)))
  }
  etcd.hung.add('etcd1').add('etcd2')
  simulation.node('etcd3').pause()
  const text = await textAfter(40)
  t.match(text, /^etcd_unavailable [^_]*; http:..etcd1:\d+: its disk seems to hang/)
  t.match(text, `${down('etcd2')} its disk seems to hang`)
  t.match(text, `${down('etcd3')} etcd at ${urlOf('etcd3')} has not responded`)
  simulation.node('etcd3').resume()
  etcd.kill(['etcd2', 'etcd3'])
  t.notMatch(await textAfter(30), /disk/)
  etcd.hung.clear()
  etcd.start()
  t.strictSame(await listedAfter(20), [])
})

await t.test('a database that fills up is listed before its alarm', async (t) => {
  etcd.size *= 85
  t.strictSame(
    await listedAfter(0),
    etcd.members.map((member) => `etcd_nearly_full ${urlOf(member)}`),
  )
  etcd.size /= 85
  etcd.store.isFull = true
  t.strictSame(await listedAfter(0), ['etcd_alarm NOSPACE'])
  etcd.store.isFull = false
})

await t.test('members that no endpoint leads to do not pass for healthy', async (t) => {
  etcd.listed = [...etcd.members, 'etcd4', 'etcd5']
  t.ok((await listedAfter(45)).includes(`etcd_unchecked ${urlOf('etcd5')}`))
  etcd.listed = etcd.members
})

await t.test('an etcd that has come back empty is listed, although all its members serve', async (t) => {
  etcd.store.restore()
  t.strictSame(await listedAfter(5), ['metadata_lost 1'])
})

await t.test('behind a load balancer, a healthy etcd is no problem, and a dead member is named', async (t) => {
  const balanced = new EtcdCluster({}, 3)
  await balanced.start(1, { 'milena.etcd.endpoints': balanced.etcd.startBalancer() })
  t.strictSame(await listedAfter(50, balanced), [])
  balanced.etcd.kill(['etcd2'])
  t.strictSame(await listedAfter(50, balanced), [down('etcd2')])
  balanced.etcd.start()
  balanced.etcd.learners.add('etcd2')
  t.strictSame(await listedAfter(25, balanced), [down('etcd2')])
  balanced.etcd.learners.clear()
  t.strictSame(await listedAfter(0, balanced), [])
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
