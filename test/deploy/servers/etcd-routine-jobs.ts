// Does the routine jobs of docs/guides/deploy.md and etcd.md in a row, as they are printed, on a cluster that release
// 0.4 has set up by its own guide. A client writes and reads an encrypted topic all the time, and must lose nothing.
// Each command of `milena servers` is killed after its first change to a program or a key, and is then run again.
// With --debian-etcd, the servers have Debian's etcd instead of the archive's.

import assert from 'node:assert/strict'
import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildEtcd } from '../../../scripts/etcd.ts'
import { HOSTS, mq, sectionsOf } from '../../clients/cluster/operator.ts'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { CURRENT } from '../../release/builds.ts'
import { installDebianEtcd, installNode } from './downloads.ts'
import { ALLOW_LOAD, type Load, startLoad } from './load.ts'
import { startSite } from './site.ts'

const ALL_HOSTS = [...HOSTS, mq(4), mq(5)]
const MOVED = 'mq3.example.net'
const LAST_HOSTS = [mq(5), MOVED, mq(4)]

const etcd = buildEtcd().program
const site = await startSite('etcd-routine-jobs', ALL_HOSTS, { earlier: 'fourth' })
const { cwd, earlier, fleet, bash, asAdmin, follow, on, refused, step } = site
const read = (path: string) => readFileSync(join(cwd, 'prod', path), 'utf8').trim()
let load: Load

const edited = (script: string) =>
  script.replace(/^milena servers /gm, 'interrupted $&').replace('earlier/milena-0.5.0', 'earlier/milena-0.4.0')

/** Afterwards all files are current, etcd has three healthy voters, and the client gets on. */
async function job(title: string, page = 'deploy.md'): Promise<void> {
  const printed = await follow(page, title, edited)
  if (page !== 'etcd.md' && title !== 'Renewing certificates') expect(printed, /^The command was interrupted/m)
  refuse(await bash('milena servers status prod'), /Still to do|warning/)
  const members = await retried(() => bash('. prod/admin/etcdctl.env; etcdctl endpoint health; etcdctl member list'))
  assert.deepEqual(members.match(/(?<=, )(true|false)$/gm), ['false', 'false', 'false'], members)
  await load.progress()
}

/** The guide of 0.4 expects the user and the unit that Debian's package would have created. */
async function setUpEtcd(): Promise<void> {
  for (const host of HOSTS) {
    copyFileSync(etcd, join(fleet.get(host).root, 'usr/local/bin/etcd'))
    const unit = 'systemd/system/etcd.service'
    copyFileSync(join(CURRENT, 'deploy/systemd/etcd.service'), join(fleet.get(host).root, 'etc', unit))
    await on(host, 'useradd --system etcd; systemctl enable etcd')
  }
}

await step('release 0.4 sets the cluster up, and the operator edits a server and a folder', async () => {
  if (process.argv.includes('--debian-etcd')) for (const host of ALL_HOSTS) await installDebianEtcd(fleet.get(host))
  else await setUpEtcd()
  for (const host of ALL_HOSTS) await installNode(fleet.get(host))
  for (const host of HOSTS) {
    await fleet.allowRootLogin(fleet.get(host))
    await bash(`ssh root@${host} 'cd /opt && tar -xzo && mv package milena' < earlier/milena-0.4.0.tgz`)
  }
  const guide = sectionsOf('deploy.md', earlier)
  await bash(`earlier-${guide.get("2. Write the cluster's files")![0]!.script}`)
  await bash(ALLOW_LOAD)
  await bash(guide.get('3. Start the servers')![0]!.script.replace('deploy/', `${earlier}/deploy/`))
  for (const host of HOSTS) await retried(() => bash(`curl -fs http://${host}:9644/readyz`))
  load = await startLoad(site, [mq(1), mq(4), mq(5)])
  await on(mq(2), 'echo num.partitions=7 >> /etc/milena/server.properties')
  await bash('echo log.retention.hours=999 >> prod/node-2/server.properties')
})

await step('the cluster is upgraded', async () => {
  await refused('install prod prod/cluster.json', /gzip/)
  await bash('milena servers install prod release/milena-*.tar.gz --without 2,3')
  expect(await bash('milena servers status prod || true'), /Still to do: milena servers install/)
  await job('Upgrading')
  await site.checkRelease(HOSTS, 'archive')
})

await step('properties are changed, a mistake in them stops nothing, and no second node is stopped', async () => {
  const before = await site.invocations('milena')
  await bash('echo milena.mistake=1 | tee -a prod/node-*/server.properties')
  await refused('install prod earlier/milena-0.4.0.tgz', /lacks properties of node-1 .*: milena.mistake/)
  for (const _ of [1, 2]) await refused('apply prod', /node-1 on \S+ would not start.*milena.mistake/s)
  await bash('sed -i /milena.mistake/d prod/node-*/server.properties')
  assert.deepEqual(await site.invocations('milena'), before)
  await on(mq(1), 'systemctl stop milena')
  await refused('restart prod --without 1 --wait 5s', /until node-2 on \S+ can stop: .* would refuse acks=all/)
  await job('Changing properties')
})

await step('the certificates are renewed, and an outdated copy of the directory is refused', async () => {
  await bash('cp -a prod outdated')
  await job('Renewing certificates')
  await refused('apply outdated', /is from a newer copy/)
  await refused('remove prod 1', /needs three nodes/, 2)
})

await step('a node is added, with the properties that all others have', async () => {
  await job('Adding a node')
  const properties = await on(mq(4), 'cat /etc/milena/server.properties')
  expect(properties, /^milena.registry.listeners=/m)
  refuse(properties, /num.partitions/)
})

await step('the master key is rotated', async () => {
  const old = read('keys/master.key')
  await job('Rotating the master key')
  assert.ok(read('keys/retired-master.key').includes(old))
  assert.equal(await on(mq(1), 'cat /etc/milena/master.key'), read('keys/master.key'))
  assert.equal(await on(mq(1), `grep -rlF ${old} /etc/milena || true`), '')
})

await step("no job takes a running node's place, or etcd's quorum while a machine is dead", async () => {
  await refused(`replace prod 2 ${mq(5)}`, /is running/)
  await fleet.get(mq(2)).powerOff()
  await refused(`move prod 2 ${mq(5)}`, /does not have the data of node 2/)
  await refused('rotate-key prod', /Connection refused/, 3)
  await bash('echo "quota-backend-bytes: 3000000000" >> prod/etcd-1/etcd.yaml')
  await refused('apply prod --without 2 --wait 10s', /etcd would have no quorum without it/)
})

await step("the dead machine is replaced, with the operator's edits", async () => {
  await job('Replacing a machine')
  expect(await on(mq(5), 'cat /etc/milena/server.properties'), /^num.partitions=7$/m, /^log.retention.hours=999$/m)
})

await step('an empty disk is used only after the operator has said that it is new', async () => {
  await on(mq(3), 'systemctl stop milena; systemctl stop etcd; mv /var/lib/milena /var/lib/etcd /var/cache/milena')
  await refused('apply prod', /etcd-3 on \S+ has no data/)
  await refused('apply prod --new-etcd', /etcd-1 on \S+ has data/)
  await job('Replacing a disk')
  refuse(await bash('milena servers replace prod 3'), /Adding|tarting/)
})

await step('a node gets another name and address', async () => {
  await fleet.rename(mq(3), MOVED)
  await refused(`replace prod 3 ${MOVED}`, /has data of node 3/)
  await job('Changing an address')
})

await step("the first node is removed, and the administrator's profile still works", async () => {
  await job('Removing a node')
  assert.equal(await on(mq(1), 'systemctl is-active milena etcd || true'), 'inactive\ninactive')
  assert.equal(await on(mq(1), 'systemctl is-enabled milena etcd || true'), 'disabled\ndisabled')
  await fleet.get(mq(1)).powerOff()
  const { brokers } = JSON.parse(await asAdmin('milena cluster describe --json'))
  assert.deepEqual(
    brokers.map(({ host }) => host),
    LAST_HOSTS,
  )
  await retried(() => asAdmin('milena queues list'))
})

await step('the CAs are changed, and the old certificates are refused', async () => {
  await bash('cp -a prod/node-4 old')
  await job('Changing the CA')
  for (const host of LAST_HOSTS) {
    const logins = (folder: string) => [
      `curl -fsS --cacert prod/keys/etcd-ca.pem --cert ${folder}/etcd-client.pem https://${host}:2379/version`,
      `milena topics list -b ${host}:9093 -X ca=prod/admin/ca.pem -X cert=${folder}/node.pem -X key=${folder}/node.pem`,
    ]
    for (const login of logins('prod/node-4')) await bash(login)
    for (const login of logins('old')) await bash(`! ${login}`)
  }
  await asAdmin('milena topics list --command-config prod/admin/client.properties')
})

await step('etcd is checked, saved and compacted', async () => {
  await job('Operating etcd', 'etcd.md')
  await job('A full database', 'etcd.md')
})

await step('the cluster goes back to 0.4', async () => {
  await job('Going back to 0.5', 'upgrade-older.md')
  await site.checkRelease(LAST_HOSTS, 'earlier')
})

await step('every acknowledged record is there, and the group never went back', () => load.verify())
await site.end()
