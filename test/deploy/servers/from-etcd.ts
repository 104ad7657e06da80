// Servers that release 0.7 has installed with a separate etcd upgrade, and move to voters. The fourth has no member of
// etcd, and becomes an observer.

import assert from 'node:assert/strict'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { startSite } from './site.ts'

const HOSTS = ['a.test', 'b.test', 'c.test', 'd.test']

const site = await startSite('from-etcd', HOSTS, { earlier: 'latest' })
const { asAdmin, bash, fleet, follow, invocations, on, refused, step } = site
const checkRecords = () => retried(async () => expect(await asAdmin('milena consume orders --until end'), /^hello$/m))
const onAll = (script: string) => Promise.all(HOSTS.map((host) => on(host, script)))

await step('servers of release 0.7 are refused before any node stops', async () => {
  await bash(`earlier-milena init prod ${HOSTS.join(' ')}`)
  await bash('for node in prod/node-*; do echo milena.cluster.name=shop >> $node/server.properties; done')
  await bash('earlier-milena servers install prod earlier/milena-*.tar.gz')
  await retried(() => asAdmin('milena topics create orders --config milena.encryption.enable=true'))
  await asAdmin('echo hello | milena produce orders')
  const before = await invocations('milena', 'etcd')
  await refused('move-from-etcd prod', /node-1 on a.test cannot move: install release 0.8/)
  assert.deepEqual(await invocations('milena', 'etcd'), before)
  await bash('milena servers status prod; milena servers install prod release/milena-*.tar.gz')
})

await step('the cluster goes back to etcd if the voters cannot form their quorum', async () => {
  const occupy = `systemd-run --unit occupant /opt/milena/node/bin/node -e "net.createServer().listen(9094)"`
  await on('c.test', occupy)
  await refused('move-from-etcd prod --wait 5s', /until the voters have formed their quorum|has exited/)
  await on('c.test', 'systemctl stop occupant')
  await onAll('systemctl stop milena')
  await bash('milena servers apply prod; milena servers status prod')
  await checkRecords()
})

await step('it moves after a power failure from which one server returns late', async () => {
  const unfinished = 'until [ -e prod/former-etcd.properties ]; do kill -0 $!; sleep 0.1; done; kill -9 $!'
  await bash(`milena servers move-from-etcd prod & ${unfinished}`)
  await Promise.all(HOSTS.map((host) => fleet.get(host).powerOff()))
  for (const host of HOSTS.slice(1)) await fleet.get(host).powerOn()
  await bash('milena servers move-from-etcd prod --without 1')
  await fleet.get('a.test').powerOn()
  expect(await bash('milena servers status prod || true'), /Still to do: milena servers move-from-etcd prod/)
  await follow('etcd.md', 'Moving to voters')
  await site.checkVoters(HOSTS.slice(0, 3))
  await checkRecords()
})

await step('nothing of etcd is in use any more, and the routine jobs work', async () => {
  for (const state of await onAll('systemctl is-active etcd || true; systemctl is-enabled etcd || true')) {
    refuse(state, /^(active|enabled)$/)
  }
  refuse(await bash('ls prod prod/admin prod/node-1; grep -v ^# prod/node-*/server.properties'), /etcd/)
  await site.withoutRestarts(HOSTS, () => bash('milena servers move-from-etcd prod; milena servers status prod'))
  await bash('milena servers remove prod 1')
  await site.checkVoters(HOSTS.slice(1))
  await checkRecords()
})
await site.end()
