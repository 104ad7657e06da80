// What docs/guides/etcd.md says of the Helm chart's own etcd, on its pods and without load.
//
//   node --conditions=milena-source test/deploy/kubernetes/separate-etcd.ts

import assert from 'node:assert/strict'
import { expect } from '../../clients/harness.ts'
import { retried, until } from '../../harness/until.ts'
import { BROKERS, MEMBERS } from './release.ts'
import { startScenario } from './scenario.ts'

const { release, step, finish } = await startScenario('separate', { isOnEtcd: true })
const { plane, nodes } = release

await step('the chart installs', async () => {
  release.set('stopWaitSeconds=5')
  await release.helm('install')
  await release.writeSample()
})

await step('two etcd members with empty volumes wait, and found no second cluster', async () => {
  nodes.held.add('milena-etcd-2')
  await release.deletePods('milena-etcd-2')
  await release.loseVolumes('milena-etcd-0', 'milena-etcd-1')
  await until('the first member has heard the second', () => /etcd-1 is empty too/.test(nodes.pod(MEMBERS[0]!).log))
  nodes.held.clear()
  await until('the third member runs', () => /ready to serve|serving peer/.test(nodes.pod(MEMBERS[2]!).log))
  await until('it is asked in vain', () => /etcd-2\S+member\/list/.test(nodes.pod(MEMBERS[0]!).log))
  for (const name of MEMBERS.slice(0, 2)) assert.doesNotMatch(nodes.pod(name).log, /membership has ended/)
})

await step("the guide's steps restore etcd from the brokers' copies", async () => {
  const { cluster_id } = await release.describe()
  await release.loseVolumes('milena-etcd-2')
  await until('etcd is ready', () => MEMBERS.every((name) => nodes.pod(name).isReady))
  const firstNewIndex = nodes.pods.length
  await release.deletePods(...BROKERS)
  const offsetOf = (name: string) => Number(/copy of the metadata ends at offset (\d+)/.exec(nodes.pod(name).log)?.[1])
  await until('every broker names its offset', () => BROKERS.every((name) => offsetOf(name) > 0))
  const offset = `--set=config.milena\\.etcd\\.restore\\.offset=${Math.max(...BROKERS.map(offsetOf))}`
  await release.helm('upgrade', [offset, '--no-hooks', '--wait=hookOnly'])
  await release.deletePods(...BROKERS)
  await release.untilReady()
  for (const pod of nodes.pods.slice(firstNewIndex)) pod.failureCount = 0
  await release.untilHealthy([0, 1, 2])
  assert.equal((await release.describe()).cluster_id, cluster_id)
  await release.assertSample()
  assert.match(await release.milena(['metadata', 'confirm']), /Confirmed the restore/)
})

const ETCD_OBJECTS = 'statefulset,service,configmap,pdb'
const OF_ETCD = '--selector=app.kubernetes.io/instance=milena,app.kubernetes.io/component=etcd'
const OLD_FILE = '/var/lib/milena/etcd.properties'
const FILE = '/etc/milena/config/server.properties'

async function restartAsVoters(): Promise<void> {
  await release.stopBrokers()
  await release.helm('upgrade', ['--set=metadata=voters', '--no-hooks', '--wait=hookOnly'])
  await release.untilLogged(BROKERS, /move-from-etcd/)
  assert.ok(BROKERS.every((name) => !nodes.pod(name).isReady))
}

await step('brokers that are started as voters wait for the move, and can go back before it', async () => {
  assert.equal((await release.exec('milena-0', ['cp', FILE, OLD_FILE])).code, 0)
  await plane.kubectl('default', ['annotate', ETCD_OBJECTS, OF_ETCD, 'helm.sh/resource-policy=keep'])
  await restartAsVoters()
  await release.stopBrokers()
  await plane.kubectl('default', ['delete', 'configmap', 'milena-voters'])
  await release.helm('upgrade')
  await release.untilReady()
  await release.assertSample()
})

await step("the guide's steps move the cluster to voters, and remove etcd", async () => {
  const { cluster_id } = await release.describe()
  await release.milena(['topics', 'create', 'after-going-back'])
  await restartAsVoters()
  const move = () => release.milena(['cluster', 'move-from-etcd', FILE, '--etcd', OLD_FILE, '--yes'])
  expect(await retried(move), /has moved to the voters/)
  release.useVoters()
  await release.untilReady()
  await plane.kubectl('default', ['delete', `${ETCD_OBJECTS},pvc`, OF_ETCD])
  assert.ok(MEMBERS.every((name) => !nodes.pod(name).container!.isRunning))
  release.set('image.tag=next')
  await release.helm('upgrade')
  await release.untilReady()
  await release.untilVoters([0, 1, 2])
  assert.equal((await release.describe()).cluster_id, cluster_id)
  expect(await release.milena(['topics', 'list']), /after-going-back/)
  await release.assertSample()
  await release.logIn()
})

await finish()
