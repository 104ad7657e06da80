// Servers that release 0.6 has installed, with etcd 3.6, upgrade Milena and then etcd, and go back to 0.6. A client
// writes and reads all the time, and must lose nothing.

import assert from 'node:assert/strict'
import { useRelease } from '../../broker/controller/backends/etcd/releases.ts'
import { HOSTS, mq } from '../../clients/cluster/operator.ts'
import { expect } from '../../clients/harness.ts'
import { installEtcd, installNode } from './downloads.ts'
import { ALLOW_LOAD, type Load, startLoad } from './load.ts'
import { startSite } from './site.ts'

await useRelease('upstream')
const site = await startSite('from-0.6', HOSTS, { earlier: 'sixth' })
const { fleet, bash, follow, on, invocations, step } = site
let load: Load

async function checkEtcd(version: RegExp): Promise<void> {
  for (const host of HOSTS)
    expect(await on(host, '/proc/$(systemctl show --value -p MainPID etcd)/exe --version'), version)
  await load.progress()
}

await step('release 0.6 installs three servers', async () => {
  for (const host of HOSTS) for (const install of [installEtcd, installNode]) await install(fleet.get(host))
  await bash(`earlier-milena init prod ${HOSTS.join(' ')}`)
  await bash(ALLOW_LOAD)
  await bash('earlier-milena servers install prod earlier/milena-0.6.0.tgz')
  load = await startLoad(site, HOSTS)
})

await step('the upgrade leaves etcd running, and makes systemd restart it after any error', async () => {
  const before = await invocations('etcd')
  expect(await follow('deploy.md', 'Upgrading'), /keeps etcd 3\.6\./)
  await site.checkRelease(HOSTS, 'archive')
  assert.deepEqual(await invocations('etcd'), before)
  await checkEtcd(/Version: 3\.6\./)
  assert.equal(await on(mq(1), 'echo $(systemctl show --value -p Restart -p RestartPreventExitStatus etcd)'), 'always')
})

await step("the guide upgrades etcd to the archive's", async () => {
  await follow('etcd.md', 'Upgrading etcd')
  await checkEtcd(/Version: 3\.7\./)
})

await step('the servers go back to 0.6, and keep their etcd', async () => {
  await bash('milena servers install prod earlier/milena-0.6.0.tgz; earlier-milena servers restart prod --etcd')
  await site.checkRelease(HOSTS, 'earlier')
  await checkEtcd(/Version: 3\.7\./)
})

await step('every acknowledged record is there, and the group never went back', () => load.verify())
await site.end()
