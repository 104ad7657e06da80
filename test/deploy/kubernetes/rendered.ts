// The Helm chart's pods when the chart is rendered without a cluster and then applied, as by Argo CD.
//
//   node --conditions=milena-source test/deploy/kubernetes/rendered.ts

import assert from 'node:assert/strict'
import { send } from '../../../cli/kubernetes/https.ts'
import { eventually, until } from '../../harness/until.ts'
import { BROKERS, DOMAIN } from './release.ts'
import { startScenario } from './scenario.ts'

const { release, step, finish } = await startScenario('rendered')
const { nodes } = release

await step('the pods wait for the Job, and then run on its Secrets', async () => {
  release.set('stopWaitSeconds=1')
  await release.sync()
  await until('the pods exist', () => BROKERS.every((name) => nodes.pod(name)))
  await release.untilReady()
  await release.writeSample()
  await release.logIn()
})

await step('a later rendering adds a name, and a client goes on trusting the first CA', async () => {
  const pod = nodes.pod('milena-0')
  const ca = (await release.secret('tls'))['ca.crt']
  release.set('tls.extraHosts={new.kafka.example}')
  await release.sync()
  const ask = (servername: string) => send(`https://${pod.machine.address}:9292/`, { ca, servername })
  await eventually('the new name is served', async () => (await pod.syncVolumes()) && ask('new.kafka.example'))
  assert.equal((await ask(`milena-brokers.${DOMAIN}`)).status, 200)
  assert.ok(!pod.isStopping)
  await release.assertSample()
  await release.logIn()
})

await finish()
