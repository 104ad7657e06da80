// A single node grows into a cluster with a separate etcd, which loses a machine for good, and then its etcd.

import assert from 'node:assert/strict'
import { expect } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { installNode } from './downloads.ts'
import { startSite } from './site.ts'

const HOSTS = ['a.test', 'b.test', 'c.test', 'd.test']

const site = await startSite('etcd-growing-server', HOSTS)
const { fleet, on, asAdmin: bash } = site
const checkRecord = () => retried(async () => expect(await bash('milena consume orders --until end'), /^hello$/m))

await site.step('a single node is installed, and refuses the files of another', async () => {
  for (const host of HOSTS) await installNode(fleet.get(host))
  await bash('milena init prod a.test; milena servers install prod release/milena-*.tar.gz')
  await retried(() => bash('milena topics create orders --config milena.encryption.enable=true'))
  await bash('echo hello | milena produce orders')
  expect(await bash('milena init other a.test; milena servers apply other', 1), /from another cluster/)
})

await site.step("no release is installed while the node's data is inside the present one", async () => {
  await on('a.test', 'mkdir /opt/milena/data; ln -s /opt/milena/data /var/lib/linked')
  await on('a.test', 'echo milena.instances.dir=/var/lib/linked >> /etc/milena/server.properties')
  expect(await bash(GO_BACK, 1), /uses \/opt\/milena\/data, which an installation would replace/)
  const undo = 'sed -i /var.lib.linked/d'
  await on('a.test', `${undo} /etc/milena/server.properties`)
  await bash(`${undo} prod/node-1/server.properties`)
})

await site.step('a master key that was rotated on the server comes into the directory', async () => {
  const key = Buffer.alloc(32, 1).toString('base64')
  await on('a.test', `sed -i 1i${key} /etc/milena/master.key`)
  await bash('milena servers rotate-key prod --finish')
  assert.equal(await bash('cat prod/node-1/master.key'), key)
})

await site.step('it grows to three nodes, but the new ones do not start while its disk is missing', async () => {
  await on('a.test', 'systemctl stop milena; mv /var/lib/milena /var/lib/unmounted')
  expect(await bash('milena init prod --add b.test c.test; milena servers apply prod', 1), /node-1 on \S+ has exited/)
  expect(await bash('milena servers apply prod --without 1', 1), /could create a second cluster/)
  await on('a.test', 'rm -r /var/lib/milena; mv /var/lib/unmounted /var/lib/milena')
  await bash('milena servers apply prod')
  await retried(() => bash('milena cluster replicate --factor 3'))
  await checkRecord()
})

await site.step('a dead machine is removed', async () => {
  await fleet.get('a.test').powerOff()
  await bash('milena init prod --add d.test; milena servers apply prod --without 1; milena servers remove prod 1')
  await checkRecord()
})

await site.step('a new etcd is founded, and the metadata is recovered', async () => {
  const onAll = (script: string) => Promise.all(HOSTS.slice(1).map((host) => on(host, script)))
  await onAll('systemctl stop etcd; mv /var/lib/etcd/milena /var/lib/etcd/lost')
  await on('d.test', 'rm /usr/local/bin/etcd')
  expect(await bash('milena servers apply prod --wait 1s', 1), /until etcd has a quorum/)
  await bash('milena servers apply prod --new-etcd')
  const asNode = 'sudo -u milena /opt/milena/bin/milena'
  await retried(() => on('b.test', `${asNode} metadata recover /etc/milena/server.properties`))
  await onAll('systemctl stop milena')
  await bash('milena servers apply prod')
  await checkRecord()
})
await site.end()
