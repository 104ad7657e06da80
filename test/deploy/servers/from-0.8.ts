// Servers that release 0.8 has installed with a separate etcd move to voters as the refusal and the guide say, and then
// upgrade from 0.8's voters. A client writes and reads all the time, and must lose nothing.

import assert from 'node:assert/strict'
import { HOSTS, stepTitle } from '../../clients/cluster/operator.ts'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { nameBucket } from './bucket.ts'
import { ALLOW_LOAD, type Load, startLoad } from './load.ts'
import { startSite } from './site.ts'

const site = await startSite('from-0.8', HOSTS, { hasEarlier: true })
const { asAdmin, bash, follow, invocations, on, refused, step } = site
let load: Load
let oldPoint: string

const withEarlier = (script: string) => script.replace(/^milena /gm, 'earlier-milena ')

await step('release 0.8 installs a separate etcd, and the cluster gets records, jobs, users and a backup', async () => {
  await follow('deploy.md', stepTitle(2), withEarlier)
  await bash(ALLOW_LOAD)
  await nameBucket(site, withEarlier)
  await bash('earlier-milena servers install prod earlier/milena-*.tar.gz')
  for (const host of HOSTS) assert.equal(await on(host, 'systemctl is-active etcd'), 'active')
  load = await startLoad(site, HOSTS)
  await retried(() => asAdmin('milena queues create jobs'))
  await retried(() => asAdmin('milena queues send jobs done'))
  expect(await asAdmin('milena queues receive jobs --ack --wait 30s'), /done/)
  await asAdmin('milena queues send jobs waiting')
  oldPoint = /restore point (\d+)/.exec(await retried(() => asAdmin('milena backups take')))![1]!
})

await step('this release refuses the directory, names the steps, and changes nothing', async () => {
  const state = async () => [await invocations('milena', 'etcd'), await bash('find prod -type f | sort | xargs cksum')]
  const before = await state()
  const steps = /must first move from its separate etcd.*milena servers move-from-etcd prod/s
  for (const job of ['install prod release/milena-*.tar.gz', 'apply prod', 'status prod']) await refused(job, steps)
  expect(await bash('milena init prod --renew', 1), steps)
  assert.deepEqual(await state(), before)
})

await step('release 0.8 moves the metadata to voters', async () => {
  await follow('upgrade.md', 'With `milena servers`', withEarlier)
  await site.checkVoters(HOSTS)
  await site.checkRelease(HOSTS, 'earlier')
  await load.progress()
})

await step('the guide upgrades the voters of 0.8, one at a time', async () => {
  await follow('upgrade.md', 'On servers')
  await site.checkRelease(HOSTS, 'release')
  await site.checkVoters(HOSTS)
  refuse(await bash('milena servers status prod'), /Still to do|warning/)
  for (const host of HOSTS) assert.equal(await on(host, 'systemctl is-active etcd || true'), 'inactive')
  await load.progress()
})

await step('every acknowledged record is there, and the group never went back', () => load.verify())

await step('the job that waited is delivered, and the finished one is not', async () => {
  const received = await asAdmin('milena queues receive jobs --ack --wait 30s')
  expect(received, /waiting/)
  refuse(received, /done/)
})

await step('the backup from before the move is sound, and new ones are taken', async () => {
  expect(await asAdmin(`milena backups verify ${oldPoint}`), /is sound/)
  await follow('deploy.md', stepTitle(5))
})
await site.end()
