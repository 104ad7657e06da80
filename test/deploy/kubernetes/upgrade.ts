// Upgrades the pods of the latest release's chart and image under load. They have voters, and no TLS or logins.
//
//   node --conditions=milena-source test/deploy/kubernetes/upgrade.ts

import assert from 'node:assert/strict'
import { buildClients, Load } from '../../clients/cluster/load.ts'
import { expect } from '../../clients/harness.ts'
import { RELEASES } from '../../release/builds.ts'
import { chartOf } from './control-plane.ts'
import { BROKERS, DOMAIN } from './release.ts'
import { startScenario } from './scenario.ts'

const options = { install: buildClients, hasEarlierImage: true }
const { root, report, release, step, finish } = await startScenario('upgrade', options)
let load: Load

await step('the latest release serves clients without TLS or a login', async () => {
  release.set('metadata=voters')
  await release.helm('install', ['--set=image.tag=earlier'], 0, await chartOf(RELEASES.latest, root))
  await release.writeSample()
  load = await Load.start({ addresses: [`milena.${DOMAIN}:9092`] }, root)
})

await step('an upgrade with the defaults is refused, and stops no pod', async () => {
  expect(await release.helm('upgrade', [], 1), /would lock its clients out/)
  assert.ok(BROKERS.every((name) => !release.nodes.pod(name).isStopping))
  await load.untilAllProgress()
})

await step('an upgrade that keeps both off replaces every pod, and the clients go on', async () => {
  const before = BROKERS.map((name) => release.nodes.pod(name))
  await release.helm('upgrade', ['--set=tls.enabled=false,sasl.enabled=false'])
  await release.untilReady()
  assert.ok(before.every((pod) => release.nodes.pod(pod.name) !== pod))
  await load.untilAllProgress()
})

await load!.verify(report)

await step('an upgrade that turns both on keeps the data, and admin logs in', async () => {
  await release.helm('upgrade', ['--set=tls.enabled=true,sasl.enabled=true'])
  await release.untilReady()
  await release.assertSample()
  await release.logIn()
})
await finish()
