// The last steps of a scenario: all servers are lost, and the guide restores the cluster onto new ones.

import assert from 'node:assert/strict'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import type { Load } from './load.ts'
import type { Site } from './site.ts'

const GUIDE_NAMES = / mq6.*/

/**
 * The cluster has backups, and the application of the guide. `hosts` may be the names of the old servers. With
 * `makesMistakes`, the operator names wrong restore points first.
 */
export async function loseAllServers(site: Site, load: Load, hosts: readonly string[], { makesMistakes = true } = {}) {
  const { fleet, bash, asAdmin, follow, refused, step } = site
  let older = ''
  const old = [...fleet.servers].filter(([, { isOn }]) => isOn)
  const hasOldNames = hosts.every((host) => fleet.servers.has(host))
  const names = hasOldNames ? '' : ` ${hosts.join(' ')}`
  const alice = `kcat -F alice.conf -b ${hosts.map((host) => `${host}:9092`)}`

  await step('a restore point is taken, and the client goes on', async () => {
    older = /restore point (\d+)/.exec(await retried(() => asAdmin('milena backups take')))![1]!
    await load.progress()
  })

  await step('every acknowledged record is there, and the group never went back', () => load.verify())

  await step('no restore begins while the cluster lives', async () => {
    const before = await site.invocations('milena')
    await refused('restore prod', /has data, and a restore overwrites nothing/)
    await refused('restore prod x.test y.test z.test', /node-\d on \S+ is running/)
    await refused('restore prod x.test', /name a host for each of the nodes/, 2)
    assert.deepEqual(await site.invocations('milena'), before)
  })

  await step('all servers are lost', async () => {
    await asAdmin('milena backups take')
    await Promise.all(old.map(([, server]) => server.powerOff()))
    for (const host of hosts) await fleet.add(host)
  })

  if (makesMistakes) {
    await step('the restore point can be changed until the restore has begun', async () => {
      await refused(`restore prod${names} --point 999999`, /has no restore point 999999;/)
      await interruptRestore(site, hosts[0]!, `--point ${older}`, "journalctl -u milena | grep 'restore: making sure'")
      await interruptRestore(site, hosts[0]!, '', 'ls -d /var/lib/milena/data/__milena_catalog-0')
      await refused(`restore prod --point ${older}`, /the restore of the newest point has begun/)
      expect(await bash('milena servers status prod || true'), /Still to do: milena servers restore prod/)
    })
  }

  await step('one command restores the records, the logins, the ACLs and the offsets', async () => {
    const withNames = (script: string) => script.replace(GUIDE_NAMES, names)
    expect(await follow('restore.md', 'Restoring onto new servers', withNames), /The cluster is restored\./)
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

/** Kills the command as soon as `sign` succeeds on the server `host`. */
async function interruptRestore({ bash }: Site, host: string, options: string, sign: string): Promise<void> {
  await bash(`milena servers restore prod ${options} &
    until ssh ${host} "sudo ${sign}"; do kill -0 $!; sleep 0.5; done
    kill -9 $!`)
}
