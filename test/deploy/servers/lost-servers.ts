// The last steps of a scenario: all servers are lost, and the guide restores the cluster onto new ones.

import assert from 'node:assert/strict'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import type { Load } from './load.ts'
import type { Site } from './site.ts'

const GUIDE_NAMES = / mq6.*/

/** The cluster has backups, and the application of the guide. `hosts` may be the names of the old servers. */
export async function loseAllServers(site: Site, load: Load, hosts: readonly string[]): Promise<void> {
  const { fleet, bash, asAdmin, follow, refused, step } = site
  const old = [...fleet.servers].filter(([, { isOn }]) => isOn)
  const hasOldNames = hosts.every((host) => fleet.servers.has(host))
  const names = hasOldNames ? '' : ` ${hosts.join(' ')}`
  const alice = `kcat -F alice.conf -b ${hosts.map((host) => `${host}:9092`)}`

  await step('every acknowledged record is there, and the group never went back', () => load.verify())

  await step('no restore begins while the cluster lives', async () => {
    const before = await site.invocations('milena', 'etcd')
    await refused('restore prod', /has data, and a restore overwrites nothing/)
    await refused('restore prod x.test y.test z.test', /node-\d on \S+ is running/)
    await refused('restore prod x.test', /name a host for each of the nodes/, 2)
    assert.deepEqual(await site.invocations('milena', 'etcd'), before)
  })

  await step('all servers are lost, and a restore point that does not exist is reported', async () => {
    await asAdmin('milena backups take')
    await Promise.all(old.map(([, server]) => server.powerOff()))
    for (const host of hosts) await fleet.add(host)
    await refused(`restore prod${names} --point 999999`, /has no restore point 999999;/)
  })

  await step('one command restores the records, the logins, the ACLs and the offsets', async () => {
    await follow('deploy.md', 'Restoring onto new servers', (script) => script.replace(GUIDE_NAMES, names))
    await load.verify()
    await bash(`echo later | ${alice} -P -t orders`)
    const read = await bash(`${alice} -G billing -X auto.offset.reset=earliest -e orders`)
    expect(read, /^later$/m)
    refuse(read, /^hello$/m)
    refuse(await bash('milena servers status prod; cat prod/node-*/server.properties'), /Still to do|remote.restore/)
  })

  await step('the restored cluster takes backups, restarts, and is not restored again', async () => {
    await asAdmin('milena backups confirm --yes')
    await retried(() => asAdmin('milena backups take; milena backups verify'))
    await refused('restore prod', /has data, and a restore overwrites nothing/)
    await bash('milena servers restart prod')
    await retried(() => asAdmin('milena doctor --production'))
  })
}
