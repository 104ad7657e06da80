// A first installation by docs/guides/deploy.md, as a user with sudo on servers that have no Node, and then the
// mistakes and faults of a first day. A client writes and reads all the time, and must lose nothing.

import assert from 'node:assert/strict'
import { HOSTS, mq, sectionsOf, stepTitle } from '../../clients/cluster/operator.ts'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { nameBucket } from './bucket.ts'
import { USER } from './debian.ts'
import { ALLOW_LOAD, type Load, startLoad } from './load.ts'
import { loseAllServers } from './lost-servers.ts'
import { startSite } from './site.ts'

const DENIED = 4
const ODD_SSH_SETTINGS = `LogLevel QUIET
LogVerbose *:*:*
RequestTTY force
RemoteCommand tmux
SessionType none
StdinNull yes
ForkAfterAuthentication yes
PermitLocalCommand yes
LocalCommand cat
LocalForward 127.0.0.1:8000 127.0.0.1:9644
ExitOnForwardFailure yes
ControlMaster auto
ControlPath ~/.ssh/%r@%h
ControlPersist 60
SetEnv LC_ALL=de_DE.UTF-8`

const site = await startSite('first-day', HOSTS)
const { fleet, bash, follow, on, refused, invocations, step } = site
let load: Load

const onAll = (script: string) => Promise.all(HOSTS.map((host) => on(host, script)))
const addProperties = (...lines: string[]) =>
  bash(`cp -a prod before; printf '%s\\n' '${lines.join("' '")}' | tee -a prod/node-*/server.properties`)
const undoProperties = () =>
  bash('for n in 1 2 3; do cp before/node-$n/server.properties prod/node-$n; done; rm -r before')

async function checkServing(): Promise<void> {
  for (const host of HOSTS) await retried(() => bash(`curl -fsS http://${host}:9644/in-sync`))
  await load.progress()
}

/** Runs `act`, and checks that sshd on each server has seen one connection meanwhile, the ordinary user's login. */
async function withOneLogin(act: () => Promise<unknown>): Promise<void> {
  const logs = () => onAll('journalctl --sync; journalctl -o cat -u ssh')
  const before = await logs()
  await act()
  for (const [at, log] of (await logs()).entries()) {
    const added = log.slice(before[at]!.length)
    assert.deepEqual(added.match(/^Accepted publickey for \w+/gm), [`Accepted publickey for ${USER}`], added)
    assert.equal(new Set(added.match(/ port \d+/g)).size, 1, added)
  }
}

/** Runs `act`, and checks that it has restarted the node on every server. */
async function withRestarts(act: () => Promise<unknown>): Promise<void> {
  const before = await invocations('milena')
  await act()
  for (const invocation of await invocations('milena')) assert.ok(!before.includes(invocation), invocation)
}

await step('the guide has at most ten commands up to the verified backup, counting the build', async () => {
  const blocks = [2, 3, 4, 5].flatMap((number) => sectionsOf('deploy.md').get(stepTitle(number))!)
  const scripts = blocks.filter(({ mark }) => mark !== 'output').map(({ script }) => script)
  const commands = scripts
    .join('')
    .replace(/<<END\n.*?\nEND$/gms, '')
    .trim()
    .split('\n')
  assert.ok(1 + commands.length <= 10, commands.join('\n'))
})

await step('the guide installs three voters with a verified backup, with one login for each server', async () => {
  await follow('deploy.md', stepTitle(2))
  await bash(ALLOW_LOAD)
  await nameBucket(site)
  await on(mq(2), 'rm /usr/lib/*/libatomic.so.1')
  await refused('install prod release/milena-*.tar.gz', /Install the package libatomic1/)
  await on(mq(2), 'ldconfig')
  await withOneLogin(() => follow('deploy.md', stepTitle(4)))
  for (const number of [5, 6]) await follow('deploy.md', stepTitle(number))
  await site.checkVoters(HOSTS)
  await site.checkRelease(HOSTS, 'release')
  assert.deepEqual(await onAll('for name in node npm xz etcd; do command -v $name || true; done'), ['', '', ''])
  load = await startLoad(site, HOSTS)
})

await step("a refused login, a refusal of sudo and an unknown host key are reported in SSH's words", async () => {
  await refused('status prod --ssh-user root', /root@mq1.example.com: Permission denied \(publickey\)/, DENIED)
  await on(mq(2), `mv /etc/sudoers.d/${USER} /srv`)
  await refused('status prod', /sudo: a password is required/, DENIED)
  await on(mq(2), `mv /srv/${USER} /etc/sudoers.d`)
  await bash(`ssh-keygen -R ${mq(3)}`)
  await refused('status prod', /Host key verification failed/, 3)
  await bash(`mv '${fleet.home}'/.ssh/known_hosts{.old,}`)
})

await step("SSH's configuration changes neither the session nor the report of a refusal", async () => {
  const config = `'${fleet.home}'/.ssh/config`
  await bash(`cp ${config} usual-config; echo '${ODD_SSH_SETTINGS}' | cat - usual-config > ${config}`)
  refuse(await bash('milena servers status prod'), /debug\d/)
  await refused('status prod --ssh-user root', /Permission denied \(publickey\)/, DENIED)
  await bash(`cp usual-config ${config}`)
})

await step('writes go on through a rolling restart', async () => {
  const countBefore = load.acknowledgedCount()
  await withRestarts(() => withOneLogin(() => follow('restart.md', 'A rolling restart')))
  assert.ok(load.acknowledgedCount() > countBefore)
  // The servers share a clock, so their logs show that each node served again before the next one was stopped.
  const lines = (await onAll('journalctl --sync; journalctl -o short-unix -u milena')).flatMap((log) => log.split('\n'))
  const events = lines.sort().flatMap((line) => /Stopping(?= milena)|serves(?= 0.0.0.0:9092)/.exec(line)?.[0] ?? [])
  assert.equal(events.join(' '), `serves serves serves${' Stopping serves'.repeat(3)}`)
  await checkServing()
})

await step('a voter returns by itself after its disk was full', async () => {
  await on(
    mq(3),
    `systemctl stop milena; mkdir /srv/disk; mount -t tmpfs -o size=600m tmpfs /srv/disk
    cp -a /var/lib/milena /srv/disk; mount --bind /srv/disk/milena /var/lib/milena
    cat /dev/zero > /srv/disk/filler || systemctl start --no-block milena`,
  )
  await retried(() => on(mq(3), "journalctl -o cat -u milena | grep -m1 -iE 'ENOSPC|no space left|disk is full'"))
  await on(mq(3), 'rm /srv/disk/filler')
  await checkServing()
  await on(
    mq(3),
    `systemctl stop milena; umount /var/lib/milena; rm -r /var/lib/milena; cp -a /srv/disk/milena /var/lib
    umount /srv/disk; systemctl start milena`,
  )
  await checkServing()
})

await step('a value that a node would refuse stops nothing', async () => {
  const before = await invocations('milena')
  await addProperties('log.retention.hours=7d')
  await refused('apply prod', /log.retention.hours/)
  await refused('restart prod', /log.retention.hours/)
  await undoProperties()
  assert.deepEqual(await invocations('milena'), before)
  for (const held of await onAll('cat /etc/milena/server.properties')) refuse(held, /=7d/)
})

await step('a port that is in use fails the start, and the node serves with its old properties', async () => {
  const [, ...others] = await invocations('milena')
  // No check can find this one, because the port is taken only when the node has stopped.
  await on(
    mq(1),
    `mkdir /run/systemd/system/milena.service.d; cd /run/systemd/system
    printf '[Socket]\\nListenStream=8081\\n' > taken.socket
    printf '[Service]\\nExecStopPost=+systemctl start taken.socket\\n' > milena.service.d/taken.conf
    printf '[Service]\\nExecStart=sleep infinity\\n' > taken.service
    systemctl daemon-reload`,
  )
  await addProperties('milena.registry.listeners=https://:8081')
  await refused('apply prod', /8081/)
  await checkServing()
  refuse(await on(mq(1), 'cat /etc/milena/server.properties'), /8081/)
  assert.deepEqual((await invocations('milena')).slice(1), others)
  expect(await bash('cat prod/node-1/server.properties'), /:8081$/m)
  await on(mq(1), 'rm -r /run/systemd/system/milena.service.d; systemctl daemon-reload; systemctl stop taken.socket')
  await undoProperties()
  await bash('milena servers apply prod; milena servers status prod')
})

await step("a secret in the unit's environment blocks neither a change nor an upgrade", async () => {
  await onAll(`mkdir -p /etc/systemd/system/milena.service.d
    umask 077; echo BUCKET_SECRET=dummy-secret > /etc/bucket.env
    printf '[Service]\\nEnvironmentFile=/etc/bucket.env\\n' > /etc/systemd/system/milena.service.d/secret.conf
    systemctl daemon-reload`)
  await addProperties(
    'config.providers=env',
    'config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    `milena.remote.secret.key=\${env:BUCKET_SECRET}`,
  )
  await withRestarts(() => bash('milena servers apply prod'))
  // An empty gzip member at its end makes the archive another one with the same files.
  await bash('gzip < /dev/null | tee -a release/milena-*.tar.gz > /dev/null')
  await withRestarts(() => follow('upgrade.md', 'On servers'))
  await undoProperties()
  await bash('milena servers apply prod')
  await checkServing()
})

await step('a server reboots, and all of them lose power', async () => {
  await fleet.get(mq(1)).reboot()
  await checkServing()
  await Promise.all(HOSTS.map((host) => fleet.get(host).powerOff()))
  await Promise.all(HOSTS.map((host) => fleet.get(host).powerOn()))
  await checkServing()
  await bash('milena servers status prod')
})

await step('a lost machine is replaced by one of the same name', async () => {
  await fleet.get(mq(2)).powerOff()
  await fleet.add(mq(2))
  await site.withoutRestarts([mq(1), mq(3)], () => bash('milena servers replace prod 2; milena servers status prod'))
  await site.checkVoters(HOSTS)
  await site.checkRelease(HOSTS, 'release')
  await checkServing()
})

await loseAllServers(site, load, HOSTS, { makesMistakes: false })
await site.end()
