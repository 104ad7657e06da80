// Does the routine jobs of docs/guides/deploy.md and etcd.md in a row, as they are printed, on a cluster that release
// 0.4 has set up by its own guide. A client writes and reads an encrypted topic all the time, and must lose nothing.
// Each command of `milena servers` is killed after its first change to a program or a key, and is then run again.
// Needs what secured-cluster.ts needs, and etcdctl.
//
//   node --conditions=milena-source test/clients/routine-jobs.ts

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Child } from '../harness/child.ts'
import { retried, until } from '../harness/until.ts'
import { buildRelease, CURRENT } from '../release/builds.ts'
import { sectionsOf, startGuideSite } from './cluster/guide-site.ts'
import { checkRecords, emptyContent, History, PARTITIONS } from './cluster/history.ts'
import { isInsidePrivateNetwork, rerunInPrivateNetwork } from './cluster/network.ts'
import { expect, refuse } from './harness.ts'

const mq = (number: number) => `mq${number}.example.com`
const HOSTS = [1, 2, 3, 4, 5].map(mq)
const MOVED = 'mq3.example.net'
const LAST_HOSTS = [mq(5), MOVED, mq(4)]

const earlier = await buildRelease('fourth')
if (!isInsidePrivateNetwork()) process.exit(await rerunInPrivateNetwork())

const { cwd, servers, bash, follow, step, end } = await startGuideSite('routine-jobs', HOSTS, earlier)
const on = (host: string, script: string) => bash(`ssh root@${host} '${script}'`)
const read = (path: string) => readFileSync(join(cwd, 'prod', path), 'utf8').trim()
const asAdmin = (script: string) => bash(`export MILENA_PROFILES_FILE=$PWD/prod/admin/profiles.json\n${script}`)
const refused = async (words: string, reason: RegExp, exitCode = 1) =>
  expect(await bash(`milena servers ${words}`, exitCode), reason)
const history = new History()

const interrupted = (script: string) =>
  script.replace(/^milena servers .*/gm, `INTERRUPT_AT='systemctl start|new master.key' $& || { [ $? = 137 ] && $&; }`)

/** Afterwards all files are current, etcd has three healthy voters, and the client gets on. */
async function job(title: string, page = 'deploy.md'): Promise<void> {
  await follow(page, title, interrupted)
  refuse(await bash('milena servers status prod'), /Still to do|warning/)
  const members = await retried(() => bash('. prod/admin/etcdctl.env; etcdctl endpoint health; etcdctl member list'))
  assert.deepEqual(members.match(/(?<=, )(true|false)$/gm), ['false', 'false', 'false'], members)
  const ends = history.acknowledged.map((values) => Math.max(0, ...values.keys()))
  await until('the client commits new records', () =>
    ends.every((last, at) => history.committedOffsets[at]! > last + 1),
  )
}

async function checkRelease(hosts: readonly string[], checkout: string): Promise<void> {
  for (const host of hosts) {
    assert.equal(await on(host, 'readlink /opt/milena/node_modules'), `/opt/checkouts${checkout}/node_modules`)
  }
}

await step('release 0.4 sets the cluster up, and the operator edits a server and a folder', async () => {
  const guide = sectionsOf('deploy.md', earlier)
  for (const host of HOSTS.slice(0, 3)) {
    await bash(`ssh root@${host} 'cd /opt && tar -xzo && mv package milena' < earlier/milena-0.4.0.tgz`)
  }
  await bash(`earlier-${guide.get("2. Write the cluster's files")![0]!.script}`)
  // The client knows only this mechanism.
  await bash("sed -i 's/^sasl.enabled.mechanisms=.*/&,SCRAM-SHA-256/' prod/node-*/server.properties")
  await bash(guide.get('3. Start the servers')![0]!.script)
  for (const host of HOSTS.slice(0, 3)) await retried(() => bash(`curl -fs http://${host}:9644/readyz`))
  await retried(() =>
    asAdmin(`milena topics create load --partitions ${PARTITIONS} --config milena.encryption.enable=true`),
  )
  await asAdmin('echo load-secret | milena users create load --mechanism SCRAM-SHA-256')
  await asAdmin('milena acls create --principal load --producer --consumer --topic load --group load')
  await on(mq(2), 'echo num.partitions=7 >> /etc/milena/server.properties')
  await bash('echo log.retention.hours=999 >> prod/node-2/server.properties')
})

const load = new Child(process.execPath, [
  ...process.execArgv,
  join(import.meta.dirname, 'cluster/kafkajs-load.ts'),
  ...[[mq(1), mq(4), mq(5)].map((host) => `${host}:9092`).join(), 'load', String(PARTITIONS)],
  ...[join(cwd, 'prod/admin/ca.pem'), 'load', 'load-secret'],
])
load.onLine = (line) => history.record(line)

await step('the cluster is upgraded', async () => {
  await load.printed(/^commit /, 120_000)
  await refused('install prod prod/cluster.json', /gzip/)
  await bash('milena servers install prod release/milena-current.tgz --without 2,3')
  expect(await bash('milena servers status prod || true'), /Still to do: milena servers install/)
  await job('Upgrading')
  await checkRelease(HOSTS.slice(0, 3), CURRENT)
})

await step('properties are changed, and a mistake in them stops only one node', async () => {
  await bash('echo milena.mistake=1 | tee -a prod/node-*/server.properties')
  await refused('install prod earlier/milena-0.4.0.tgz', /lacks properties of node-1 .*: milena.mistake/)
  for (const _ of [1, 2]) await refused('apply prod', /node-1 on \S+ has exited.*milena.mistake/s)
  await refused('apply prod --without 1 --wait 1s', /until node-2 on \S+ can stop: .* would refuse acks=all/)
  await bash('sed -i /milena.mistake/d prod/node-*/server.properties')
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
  await servers.destroy(mq(2))
  await refused(`move prod 2 ${mq(5)}`, /does not have the data of node 2/)
  await refused('rotate-key prod', /no route/, 3)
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
  await servers.rename(mq(3), MOVED)
  await refused(`replace prod 3 ${MOVED}`, /has data of node 3/)
  await job('Changing an address')
})

await step("the first node is removed, and the administrator's profile still works", async () => {
  await job('Removing a node')
  assert.equal(await on(mq(1), 'systemctl is-active milena; systemctl is-active etcd; true'), 'inactive\ninactive')
  await servers.destroy(mq(1))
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
  await job('Going back')
  await checkRelease(LAST_HOSTS, earlier)
})

await step('every acknowledged record is there, and the group never went back', async () => {
  await load.stop('SIGKILL')
  const log = emptyContent()
  for (const line of (await asAdmin('milena consume load --until end --json 2>/dev/null')).split('\n')) {
    const { partition, offset, value } = JSON.parse(line)
    log[partition]!.set(Number(offset), String(value))
  }
  checkRecords(history, log, false)
  process.stdout.write(`    ${history.acknowledged.reduce((sum, { size }) => sum + size, 0)} acknowledged records\n`)
})
await end()
