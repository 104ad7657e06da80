// A first installation with a separate etcd, the faults that only such a cluster has, and the loss of all its servers.
// A client writes and reads all the time, and must lose nothing.

import assert from 'node:assert/strict'
import { HOSTS, mq, stepTitle } from '../../clients/cluster/operator.ts'
import { checkEtcdAccess } from '../../clients/cluster/secured-checks.ts'
import { expect } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { nameBucket } from './bucket.ts'
import { ALLOW_LOAD, type Load, startLoad } from './load.ts'
import { loseAllServers } from './lost-servers.ts'
import { startSite } from './site.ts'

const site = await startSite('etcd-first-day', HOSTS)
const { fleet, bash, follow, on, refused, invocations, step } = site
let load: Load

async function checkServing(): Promise<void> {
  for (const host of HOSTS) await retried(() => bash(`curl -fsS http://${host}:9644/in-sync`))
  await load.progress()
}

await step('without a choice, the cluster gets a separate etcd, and voters are recommended', async () => {
  const printed = await follow('deploy.md', stepTitle(2), (script) => script.replace('--metadata voters', ''))
  expect(printed, /Voters are recommended/)
  await bash(ALLOW_LOAD)
  await nameBucket(site)
  for (const number of [4, 5, 6]) await follow('deploy.md', stepTitle(number))
  await checkEtcdAccess(site, fleet.get(mq(1)).machine)
  load = await startLoad(site, HOSTS)
})

await step('writes go on through a rolling restart of etcd', async () => {
  const before = await invocations('etcd')
  await bash('milena servers restart prod --etcd')
  for (const invocation of await invocations('etcd')) assert.ok(!before.includes(invocation), invocation)
  await checkServing()
})

await step('a member and a node return by themselves after their disks were full', async () => {
  // Each has a disk of its own, because the node would release its reserve to etcd.
  const forBoth = (script: string) => on(mq(3), `for name in milena etcd; do disk=/srv/$name; ${script}; done`)
  await forBoth(`systemctl stop $name; mkdir $disk; mount -t tmpfs -o size=400m tmpfs $disk
    cp -a /var/lib/$name $disk; mount --bind $disk/$name /var/lib/$name
    cat /dev/zero > $disk/filler || systemctl start --no-block $name`)
  // A start of etcd frees some space, and it notices a full disk only when its files have to grow.
  await retried(async () => {
    await on(mq(3), '! cat /dev/zero >> /srv/etcd/filler')
    await bash('. prod/admin/etcdctl.env; seq 150000 | etcdctl put filler')
    await refused('status prod', /etcd-3 .* stopped/)
  })
  await retried(() => on(mq(3), 'journalctl -o cat -u milena | grep -m1 ENOSPC'))
  await forBoth('rm $disk/filler')
  await checkServing()
  await retried(() => on(mq(3), 'systemctl is-active etcd'))
  await forBoth(`systemctl stop $name; umount /var/lib/$name; rm -r /var/lib/$name; cp -a $disk/$name /var/lib
    umount $disk; systemctl start $name`)
  await checkServing()
})

await step('an installation replaces an earlier build of etcd, and restarts only that member', async () => {
  const [first, ...others] = await invocations('etcd')
  await on(mq(1), "sed -i 's/go1[.]2/go1.1/g' /usr/local/bin/etcd")
  expect(await follow('deploy.md', 'Upgrading'), /etcd-1 on \S+ gets the release's etcd/)
  await on(mq(1), 'cmp /opt/milena/node/bin/etcd /proc/$(systemctl show --value -p MainPID etcd)/exe')
  const [restarted, ...kept] = await invocations('etcd')
  assert.notEqual(restarted, first)
  assert.deepEqual(kept, others)
})

await step('a value that etcd would refuse stops nothing', async () => {
  const before = await invocations('milena', 'etcd')
  await bash('echo "snapshot-count: many" >> prod/etcd-3/etcd.yaml')
  await refused('apply prod', /etcd-3 on \S+ would not start/)
  await bash('sed -i /snapshot-count/d prod/etcd-3/etcd.yaml')
  assert.deepEqual(await invocations('milena', 'etcd'), before)
})

await step('all servers lose power', async () => {
  await Promise.all(HOSTS.map((host) => fleet.get(host).powerOff()))
  await Promise.all(HOSTS.map((host) => fleet.get(host).powerOn()))
  await checkServing()
})

await step('a lost machine is replaced by one of the same name', async () => {
  await fleet.get(mq(2)).powerOff()
  await fleet.add(mq(2))
  await bash('milena servers replace prod 2; milena servers status prod')
  await checkServing()
})

await loseAllServers(site, load, HOSTS)
await site.end()
