// The rarer operations of docs/guides/kubernetes.md on the Helm chart's pods, without load.
//
//   node --conditions=milena-source test/deploy/kubernetes/recovery.ts

import assert from 'node:assert/strict'
import { expect } from '../../clients/harness.ts'
import { eventually, retried } from '../../harness/until.ts'
import { BROKERS, DOMAIN } from './release.ts'
import { startScenario } from './scenario.ts'

const { release, step, finish } = await startScenario('recovery')
const { nodes } = release

let clusterId: string

async function assertSameCluster(): Promise<void> {
  await release.untilHealthy([0, 1, 2])
  await release.untilVoters([0, 1, 2])
  assert.equal((await release.describe()).cluster_id, clusterId)
  await release.assertSample()
}

await step('the chart installs with one pod', async () => {
  release.set('replicas=1,stopWaitSeconds=5,tls.enabled=false,sasl.enabled=false')
  await release.helm('install')
  await release.writeSample()
  clusterId = (await release.describe()).cluster_id
})

await step('that pod grows to three voters, which begin no cluster without it', async () => {
  release.set('replicas=3')
  expect(await release.helm('upgrade', ['--wait=hookOnly']), /delete pod milena-0/)
  await release.untilLogged(BROKERS.slice(1), /if that is a single node, restart it/)
  await release.deletePods('milena-0')
  await release.untilReady()
  await retried(() => release.milena(['cluster', 'replicate', '--factor', '3', '--yes']))
  await assertSameCluster()
})

await step('two voters with empty volumes wait, and begin no second cluster', async () => {
  nodes.held.add('milena-2')
  await release.deletePods('milena-2')
  await release.loseVolumes('milena-0', 'milena-1')
  await release.untilLogged(BROKERS.slice(0, 2), /a new cluster needs all voters/)
  nodes.held.clear()
  await release.untilLogged(BROKERS.slice(0, 2), /has to copy the state from a majority/)
  assert.ok(BROKERS.every((name) => !nodes.pod(name).isReady))
})

await step("the guide's steps recover the metadata from the third pod's copy", async () => {
  await release.stopBrokers()
  release.set('recovery.id=1')
  await release.helm('upgrade', ['--no-hooks', '--wait=hookOnly'])
  await release.untilLogged(['milena-2'], /milena metadata recover/)
  const recover = ['metadata', 'recover', '/etc/milena/config/server.properties', '--without', '0', '--without', '1']
  expect(await release.milena([...recover, '--yes'], '', 'milena-2'), /Recovered the metadata/)
  await release.untilReady()
  await eventually('no partition waits', async () => {
    await release.milena(['cluster', 'elect', '--unclean', '--yes'])
    return (await release.describe()).offline_partitions === 0
  })
  await assertSameCluster()
  expect(await release.milena(['metadata', 'confirm', '--yes']), /Confirmed the restore/)
})

await step('the hook refuses a rendering whose defaults would lock the clients out', async () => {
  expect(await release.refusedSync('tls.enabled=auto,sasl.enabled=auto'), /without tls.enabled and sasl.enabled/)
})

await step('an upgrade turns on TLS and logins', async () => {
  release.set('tls.enabled=true,sasl.enabled=true')
  await release.helm('upgrade')
  await release.untilReady()
  const { 'admin-password': password } = await release.secret('credentials')
  const login = ['MILENA_USER=admin', `MILENA_PASSWORD=${password}`, 'MILENA_MECHANISM=SCRAM-SHA-512']
  const target = [`MILENA_BOOTSTRAP=milena.${DOMAIN}:9092`, 'MILENA_CA=/etc/milena/tls/ca.crt']
  const { stdout, stderr } = await release.exec('milena-0', ['env', ...login, ...target, 'milena', 'topics', 'list'])
  assert.match(stdout, /sample/, stderr)
})

// The value recovery.id is still set, and all pods start at once.
await step('a release that is uninstalled and installed again has its data and its password', async () => {
  await release.uninstall()
  await release.helm('install')
  await assertSameCluster()
  await release.logIn()
})
await finish()
