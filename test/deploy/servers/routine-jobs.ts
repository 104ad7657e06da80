// Does the guides' routine jobs on servers in a row, as they are printed, and ends with the loss of all servers.
// A client writes and reads an encrypted topic all the time, and must lose nothing. Each command of `milena servers`
// is killed after its first change to a program or a key, and is then run again.

import assert from 'node:assert/strict'
import { HOSTS, mq, stepTitle } from '../../clients/cluster/operator.ts'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { nameBucket } from './bucket.ts'
import { ALLOW_LOAD, type Load, startLoad } from './load.ts'
import { loseAllServers } from './lost-servers.ts'
import { startSite } from './site.ts'

const MOVED = 'mq3.example.net'
const LAST_HOSTS = [mq(5), MOVED, mq(4)]

const site = await startSite('routine-jobs', [...HOSTS, mq(4), mq(5)])
const { fleet, bash, asAdmin, follow, on, refused, withoutRestarts, step } = site
let load: Load

/** Afterwards all files are current, `voters` vote, and the client gets on. */
async function job(page: string, title: string, voters: readonly string[] = HOSTS): Promise<void> {
  const printed = await follow(page, title, (script) => script.replace(/^milena servers /gm, 'interrupted $&'))
  if (title !== 'Renewing certificates') expect(printed, /^The command was interrupted/m)
  refuse(await bash('milena servers status prod'), /Still to do|warning/)
  await site.checkVoters(voters)
  await load.progress()
}

await step('three servers are installed, at first without backups', async () => {
  await follow('deploy.md', stepTitle(2))
  await bash(ALLOW_LOAD)
  await follow('deploy.md', stepTitle(4))
  load = await startLoad(site, [mq(1), mq(4), mq(5)])
})

await step('the master key is rotated', async () => {
  const old = await bash('cat prod/keys/master.key')
  await withoutRestarts(HOSTS, () => job('deploy.md', 'Rotating the master key'))
  assert.equal(await on(mq(1), 'cat /etc/milena/master.key'), await bash('cat prod/keys/master.key'))
  assert.equal(await on(mq(1), `grep -rlF ${old} /etc/milena || true`), '')
})

await step('the running cluster gets backups, together with another change of its properties', async () => {
  await nameBucket(site)
  await job('deploy.md', 'Changing properties')
  for (const number of [5, 6]) await follow('deploy.md', stepTitle(number))
})

await step('the certificates are renewed', () =>
  withoutRestarts(HOSTS, () => job('deploy.md', 'Renewing certificates')),
)

await step('a node is added, and observes', async () => {
  await withoutRestarts(HOSTS, () => job('replace.md', 'Adding a node'))
  expect(await asAdmin('milena cluster voters'), /^ *4 .*observer/m)
  expect(await on(mq(4), 'cat /etc/milena/server.properties'), /^milena.backup.enable=true$/m)
})

await step('a dead machine is replaced by one with another name, but a running one is not', async () => {
  await refused(`replace prod 2 ${mq(5)}`, /is running/)
  await fleet.get(mq(2)).powerOff()
  await withoutRestarts([mq(1), mq(3), mq(4)], () => job('replace.md', 'Replacing a machine', [mq(1), mq(5), mq(3)]))
})

await step("no restart takes the voters' majority", async () => {
  // Without a replica on node 2, no partition keeps node 1 from stopping.
  await retried(() => asAdmin('milena cluster drain 2 --yes'))
  await on(mq(5), 'systemctl stop milena')
  await withoutRestarts([mq(1), mq(3), mq(4)], () =>
    refused('restart prod --without 2 --wait 10s', /without node 1, the voters would have no majority/),
  )
  await bash('milena servers apply prod')
})

await step('an empty disk is used only after the operator has said that it is new', async () => {
  await on(mq(3), 'systemctl stop milena; mv /var/lib/milena /srv/lost')
  await refused('apply prod', /node-3 on \S+ has exited.*mount its disk/s)
  await withoutRestarts([mq(1), mq(4), mq(5)], () => job('replace.md', 'Replacing a disk', [mq(1), mq(5), mq(3)]))
})

await step('a voter gets another name and address', async () => {
  await fleet.rename(mq(3), MOVED)
  await refused(`replace prod 3 ${MOVED}`, /has data of node 3/)
  await withoutRestarts([mq(1), mq(4), mq(5)], () => job('replace.md', 'Changing an address', [mq(1), mq(5), MOVED]))
})

await step('a voter is removed, and the observer takes its place', async () => {
  await withoutRestarts(LAST_HOSTS, () => job('replace.md', 'Removing a node', LAST_HOSTS))
  const state = await on(mq(1), 'systemctl is-active milena || systemctl is-enabled milena || true')
  assert.equal(state, 'inactive\ndisabled')
  await fleet.get(mq(1)).powerOff()
  await retried(() => asAdmin('milena queues list'))
})

await step('the CA is changed, and the voters refuse the old certificates', async () => {
  await bash('cp -a prod/node-4 old')
  await job('deploy.md', 'Changing the CA', LAST_HOSTS)
  for (const [at, host] of LAST_HOSTS.entries()) {
    // The administrator's profile would add a password to the login.
    const login = (folder: string) =>
      `env -u MILENA_PROFILES_FILE milena configs describe --broker ${at + 2} --bootstrap-controller ${host}:9094 ` +
      `-X ca=prod/admin/ca.pem -X cert=${folder}/node.pem -X key=${folder}/node.pem`
    await bash(login('prod/node-4'))
    expect(await bash(`! ${login('old')} 2>&1`), /the peer closed the connection|TLS/)
  }
})

await loseAllServers(site, load, [6, 7, 8].map(mq))
await site.end()
