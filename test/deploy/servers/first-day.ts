// A first installation by docs/guides/deploy.md, as a user with sudo on servers that have no Node or etcd, and then
// the mistakes and faults of a first day. A client writes and reads all the time, and must lose nothing.

import assert from 'node:assert/strict'
import { HOSTS, mq, stepTitle } from '../../clients/cluster/operator.ts'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { USER } from './debian.ts'
import { ALLOW_LOAD, type Load, startLoad } from './load.ts'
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

/** Runs `act`, and checks that it has restarted the unit on every server. */
async function withRestarts(act: () => Promise<unknown>, unit = 'milena'): Promise<void> {
  const before = await invocations(unit)
  await act()
  for (const invocation of await invocations(unit)) assert.ok(!before.includes(invocation), invocation)
}

await step('the guide installs three servers, with one login for each', async () => {
  await follow('deploy.md', stepTitle(2))
  await bash(ALLOW_LOAD)
  await withOneLogin(() => follow('deploy.md', stepTitle(3)))
  for (const number of [4, 5]) await follow('deploy.md', stepTitle(number))
  await site.checkRelease(HOSTS, 'archive')
  assert.deepEqual(await onAll('for name in node npm xz; do command -v $name || true; done'), ['', '', ''])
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

await step('writes go on through rolling restarts of the nodes and of etcd', async () => {
  const countBefore = load.acknowledgedCount()
  await withRestarts(() => withOneLogin(() => follow('deploy.md', 'Restarting')))
  assert.ok(load.acknowledgedCount() > countBefore)
  // The servers share a clock, so their logs show that each node served again before the next one was stopped.
  const lines = (await onAll('journalctl --sync; journalctl -o short-unix -u milena')).flatMap((log) => log.split('\n'))
  const events = lines.sort().flatMap((line) => /Stopping(?= milena)|serves(?= 0.0.0.0:9092)/.exec(line)?.[0] ?? [])
  assert.equal(events.join(' '), `serves serves serves${' Stopping serves'.repeat(3)}`)
  await withRestarts(() => bash('milena servers restart prod --etcd'), 'etcd')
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

await step('a value that a node or etcd would refuse stops nothing', async () => {
  const before = await invocations('milena', 'etcd')
  await addProperties('log.retention.hours=7d')
  await refused('apply prod', /log.retention.hours/)
  await refused('restart prod', /log.retention.hours/)
  await undoProperties()
  await bash('echo "snapshot-count: many" >> prod/etcd-3/etcd.yaml')
  await refused('apply prod', /etcd-3 on \S+ would not start/)
  await bash('sed -i /snapshot-count/d prod/etcd-3/etcd.yaml')
  assert.deepEqual(await invocations('milena', 'etcd'), before)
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
  await onAll(`mkdir -p /etc/systemd/system/milena.service.d; umask 077; echo BUCKET_SECRET=dummy > /etc/bucket.env
    printf '[Service]\\nEnvironmentFile=/etc/bucket.env\\n' > /etc/systemd/system/milena.service.d/secret.conf
    systemctl daemon-reload`)
  await addProperties(
    'config.providers=env',
    'config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    'milena.remote.access.key=dummy',
    `milena.remote.secret.key=\${env:BUCKET_SECRET}`,
  )
  await withRestarts(() => bash('milena servers apply prod'))
  // An empty gzip member at its end makes the archive another one with the same files.
  await bash('gzip < /dev/null | tee -a release/milena-*.tar.gz > /dev/null')
  await withRestarts(() => follow('deploy.md', 'Upgrading'))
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
  await bash('milena servers replace prod 2; milena servers status prod')
  await site.checkRelease(HOSTS, 'archive')
  await checkServing()
})

await step('every acknowledged record is there, and the group never went back', () => load.verify())
await site.end()
