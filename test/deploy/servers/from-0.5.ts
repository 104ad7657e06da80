// Servers that release 0.5 has installed by its own guide, with root's login, Node, npm and Debian's etcd, upgrade to
// the archive and go back. A client writes and reads all the time, and must lose nothing.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { HOSTS, mq, sectionsOf } from '../../clients/cluster/operator.ts'
import { expect } from '../../clients/harness.ts'
import { installDebianEtcd, installNode } from './downloads.ts'
import { ALLOW_LOAD, type Load, startLoad } from './load.ts'
import { startSite } from './site.ts'

const site = await startSite('from-0.5', HOSTS, { earlier: 'fifth' })
const { earlier, fleet, bash, follow, on, step } = site
let load: Load

async function prepare(host: string): Promise<void> {
  await fleet.allowRootLogin(fleet.get(host))
  await installDebianEtcd(fleet.get(host))
  await installNode(fleet.get(host))
}

await step('release 0.5 installs three servers', async () => {
  // Release 0.5 always logs in as root, so its users have no User in their configuration.
  writeFileSync(join(fleet.home, '.ssh/config'), 'IdentityFile ~/.ssh/servers\nBatchMode yes\n')
  for (const host of HOSTS) await prepare(host)
  const guide = sectionsOf('deploy.md', earlier)
  await bash(`earlier-${guide.get("2. Write the cluster's files")![0]!.script}`)
  await bash(ALLOW_LOAD)
  await bash(`earlier-${guide.get('3. Start the servers')![0]!.script.replace('release/', 'earlier/')}`)
  await site.checkRelease(HOSTS, 'earlier')
  load = await startLoad(site, HOSTS)
})

await step('before the upgrade, the new command changes properties and refuses a mistake', async () => {
  const before = await site.invocations('milena')
  await bash('echo log.retention.hours=7d >> prod/node-1/server.properties')
  await site.refused('apply prod', /log.retention.hours/)
  assert.deepEqual(await site.invocations('milena'), before)
  await bash('sed -i s/hours=7d/hours=999/ prod/node-1/server.properties; milena servers apply prod')
  expect(await on(mq(1), 'cat /etc/milena/server.properties'), /^log.retention.hours=999$/m)
  await site.checkRelease(HOSTS, 'earlier')
})

await step('the servers upgrade to the archive, and then run without their own Node', async () => {
  await follow('deploy.md', 'Upgrading')
  await site.checkRelease(HOSTS, 'archive')
  assert.equal(await on(mq(1), 'command -v etcd; systemctl show -p Restart etcd'), '/usr/bin/etcd\nRestart=always')
  await on(mq(1), 'mv /usr/local/bin/node /srv')
  await fleet.get(mq(1)).reboot()
  await bash('milena servers apply prod; milena servers status prod')
  await load.progress()
})

await step('going back stops nothing while a server lacks Node', async () => {
  const before = await site.invocations('milena')
  await site.refused('install prod earlier/milena-0.5.0.tgz', /lacks Node or npm/)
  assert.deepEqual(await site.invocations('milena'), before)
  await on(mq(1), 'mv /srv/node /usr/local/bin')
})

await step("a lost machine is replaced, and its member joins Debian's etcd", async () => {
  await fleet.get(mq(2)).powerOff()
  await fleet.add(mq(2))
  await fleet.allowRootLogin(fleet.get(mq(2)))
  await site.refused('replace prod 2', /etcd is not installed, .* has 3\.4\./)
  await prepare(mq(2))
  await bash('milena servers replace prod 2')
  await site.checkRelease(HOSTS, 'archive')
  await load.progress()
})

await step("Debian's etcd restarts, also under Milena's unit", async () => {
  await bash(`ssh root@${mq(1)} 'cat > /etc/systemd/system/etcd.service && systemctl daemon-reload' \\
    < deploy/systemd/etcd.service`)
  await bash('milena servers restart prod --etcd')
  expect(await on(mq(1), 'cat /proc/$(systemctl show --value -p MainPID etcd)/cmdline'), /--config-file/)
  await load.progress()
})

await step('the servers go back to 0.5, whose own command then manages them', async () => {
  await follow('upgrade-older.md', 'Going back to 0.5')
  await site.checkRelease(HOSTS, 'earlier')
  await bash('echo num.partitions=2 >> prod/node-2/server.properties')
  await bash('earlier-milena servers apply prod; earlier-milena servers status prod')
  await load.progress()
})

await step('every acknowledged record is there, and the group never went back', () => load.verify())
await site.end()
