// The Helm chart's pods through their life, under load: with the defaults, or with own Secrets and load balancers.
//
//   node --conditions=milena-source test/deploy/kubernetes/life-cycle.ts default | outside

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { send } from '../../../cli/kubernetes/https.ts'
import { buildClients, LOAD_TOPICS, Load } from '../../clients/cluster/load.ts'
import { checkDenial } from '../../clients/cluster/secure.ts'
import { expect } from '../../clients/harness.ts'
import { eventually, until } from '../../harness/until.ts'
import { BROKERS, DOMAIN } from './release.ts'
import { startScenario } from './scenario.ts'

const variant = process.argv[2]
if (variant !== 'default' && variant !== 'outside') throw new Error('usage: life-cycle.ts default | outside')
const isOutside = variant === 'outside'
const { root, report, release, step, finish } = await startScenario(variant, { install: buildClients })
const { plane, nodes } = release

const REVISION_BEFORE_SCALING = 2

let load: Load

await step('the chart installs, with a broker in each zone', async () => {
  if (isOutside) {
    await plane.runFromGuide('create secret generic my-credentials')
    release.set('credentials.existingSecret=my-credentials,internalTls.existingSecret=my-internal-tls')
    release.set('outside.enabled=true,outside.domain=kafka.test')
  }
  await release.helm('install')
  const { brokers } = await release.describe()
  assert.deepEqual(brokers.map(({ rack }) => rack).sort(), ['zone-a', 'zone-b', 'zone-c'])
  await release.untilVoters([0, 1, 2])
})

await step("the ports between the chart's pods refuse a pod without the internal certificate", async () => {
  const ca = (await release.secret('internal-tls'))['ca.crt']
  const broker = `milena-0.milena-brokers.${DOMAIN}`
  for (const url of [`${broker}:9091`, `${broker}:9093`]) {
    await assert.rejects(send(`https://${url}`, { ca }), /certificate required|ECONNRESET|socket hang up|EPIPE/)
  }
})

await step('the console is served, and admin logs in with the password of the Secret', () => release.logIn())

await step("clients produce and consume with the guide's Secret, and nobody gets in without it", async () => {
  await plane.runFromGuide('create secret generic shop-kafka')
  const { username, password, 'ca.crt': ca } = (await plane.secret('default', 'shop-kafka'))!
  await release.milena(['users', 'create', username], password)
  const resources = LOAD_TOPICS.flatMap((name) => ['--topic', name, '--group', name, '--transactional-id', name])
  await release.milena(['acls', 'create', '--principal', username, '--operation', 'all', '--prefix', ...resources])
  const caFile = join(root, 'ca.pem')
  writeFileSync(caFile, ca)
  const addresses = [isOutside ? 'milena.kafka.test:9094' : `milena.${DOMAIN}:9092`]
  const access = { addresses, credentials: { caFile, username, password } }
  load = await Load.start(access, root)
  await checkDenial(access)
  const stranger = ['env', '-u', 'MILENA_CERT', '-u', 'MILENA_KEY', 'MILENA_CA=/etc/milena/tls/ca.crt']
  const list = [`MILENA_BOOTSTRAP=milena.${DOMAIN}:9092`, 'milena', 'topics', 'list']
  expect((await release.exec('milena-0', [...stranger, ...list])).stderr, /the peer closed the connection/)
})

await step('an upgrade replaces every pod, one at a time', async () => {
  const before = BROKERS.map((name) => nodes.pod(name))
  release.set('image.tag=next,config.log\\.retention\\.hours=24')
  await release.helm('upgrade')
  await release.untilReady()
  for (const pod of before) {
    assert.notEqual(nodes.pod(pod.name), pod)
    expect(pod.log, /preStop has ended with 0/, /milena has stopped/)
  }
  await load.untilAllProgress()
})

await step('a broker that is told to stop keeps serving until another one is back in sync', async () => {
  nodes.held.add('milena-0')
  await release.deletePods('milena-0')
  const waiting = nodes.pod('milena-2')
  await plane.kubectl('default', ['delete', 'pod', 'milena-2', '--wait=false'])
  await until('the preStop hook runs', () => waiting.isStopping)
  expect((await release.exec('milena-1', ['milena', 'cluster', 'can-stop', '2'])).stderr, /would refuse acks=all/)
  await load.untilWritesProgress()
  assert.ok(waiting.container!.isRunning)
  nodes.held.clear()
  await waiting.done
  expect(waiting.log, /preStop has ended with 0/)
  await release.untilReady()
  await load.untilAllProgress()
})

await step('the first broker loses its volume, and rejoins the same cluster', async () => {
  const { cluster_id } = await release.describe()
  const before = await release.untilVoters([0, 1, 2])
  await release.loseVolumes('milena-0')
  await release.untilReady()
  await release.untilHealthy([0, 1, 2])
  assert.equal((await release.describe()).cluster_id, cluster_id)
  const isKept = (await release.untilVoters([0, 1, 2])).map((id, index) => id === before[index])
  assert.deepEqual(isKept, [false, true, true])
  await load.untilAllProgress()
})

await step('a fourth broker gets replicas, and no other restarts', async () => {
  const before = BROKERS.map((name) => nodes.pod(name))
  release.set('replicas=4')
  await release.helm('upgrade')
  await eventually('broker 3 has replicas', async () => (await release.describe()).brokers[3]?.replicas > 0)
  await release.writeSample()
  assert.ok(before.every((pod) => !pod.isStopping))
  await load.untilAllProgress()
})

await step('the fourth pod observes, and is not scaled away while it has been made a voter', async () => {
  await release.untilVoters([0, 1, 2])
  await release.milena(['cluster', 'voters', 'add', '3', '--yes'])
  expect(await release.refusedUpgrade('replicas=3'), /voters would stop for good: 3/, /voters remove/)
  await release.milena(['cluster', 'voters', 'remove', '3', '--yes'])
  await release.untilVoters([0, 1, 2])
})

await step('scaling down drains the broker first, and unregisters it afterwards', async () => {
  release.set('replicas=3')
  await (isOutside ? release.rollBack(REVISION_BEFORE_SCALING) : release.helm('upgrade'))
  expect(nodes.pod('milena-3').log, /milena has stopped/)
  await release.untilHealthy([0, 1, 2])
  await release.assertSample()
  await load.untilAllProgress()
})

await step('scaling below three is refused, and stops no broker', async () => {
  expect(await release.refusedUpgrade('replicas=1'), /voters would stop for good: 1, 2/, /at least 3 pods/)
  assert.equal((await plane.get('default', 'statefulsets', 'milena')).spec.replicas, 3)
  await release.untilHealthy([0, 1, 2])
})

await load!.verify(report)

if (isOutside) {
  await step('a renewed certificate is served without a restart', async () => {
    const pod = nodes.pod('milena-0')
    release.set('tls.extraHosts={new.kafka.example}')
    await release.helm('upgrade')
    await pod.syncVolumes()
    const options = { ca: (await release.secret('tls'))['ca.crt'], servername: 'new.kafka.example' }
    await eventually('the new name is served', () => send(`https://${pod.machine.address}:9292/`, options))
    assert.ok(!pod.isStopping)
  })

  await step('a dedicated instance runs', async () => {
    const { 'admin-password': password } = await release.secret('credentials')
    const login = [`MILENA_SERVICE=https://milena.${DOMAIN}:9292`, 'MILENA_CA=/etc/milena/tls/ca.crt']
    const create = ['milena', 'instances', 'create', 'orders', '--user', 'root']
    const words = ['env', '-u', 'MILENA_CERT', '-u', 'MILENA_KEY', ...login, 'MILENA_USER=admin']
    const { code, stdout, stderr } = await release.exec(
      'milena-0',
      [...words, `MILENA_PASSWORD=${password}`, ...create],
      'Secret-pass-1\n',
    )
    assert.equal(code, 0, stdout + stderr)
  })
}
await finish()
