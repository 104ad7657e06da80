// A single node that release 0.8 has installed, with a unit that the operator has changed. Its upgrades fail, are
// interrupted and lose power, and each time the node must serve again. The operator logs in through a jump host. Then
// the node grows into three voters, and is lost for good.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { USER } from './debian.ts'
import { startSite } from './site.ts'

const [HOST, JUMP] = ['mq.test', 'jump.test']
const LATER = ['b.test', 'c.test', JUMP]
const DENIED = 4
const THROUGH_JUMP = `User ${USER}\nHost ${HOST}\nPort 2222\nHostKeyAlias ${HOST}\nProxyJump ${JUMP}\n`

const site = await startSite('single-node', [HOST, JUMP], { hasEarlier: true })
const { fleet, asAdmin: bash, on, refused, invocations, step } = site
const server = fleet.get(HOST)
const configureSsh = (text: string) =>
  writeFileSync(join(fleet.home, '.ssh/config'), `IdentityFile ~/.ssh/servers\nBatchMode yes\n${text}`)

const checkRecord = () => retried(async () => expect(await bash('milena consume orders --until end'), /^hello$/m))

async function checkServing(release: 'release' | 'earlier'): Promise<void> {
  await retried(() => bash(`curl -fsS http://${HOST}:9644/in-sync`))
  await site.checkRelease([HOST], release)
}

/** Installs `file`, and cuts the power before the mv that has these arguments. */
async function installUntilPowerFails(file: string, words: string): Promise<void> {
  const stall = `[ "$*" != "${words}" ] || { touch /tmp/stalled; exec sleep infinity; }`
  writeFileSync(join(server.root, 'usr/local/bin/mv'), `#!/bin/sh\n${stall}\nexec /bin/mv "$@"\n`, { mode: 0o755 })
  const installation = bash(`! milena servers install prod ${file}`)
  await retried(() => server.run('rm /tmp/stalled && rm /usr/local/bin/mv'))
  await server.powerOff()
  await installation
  await server.powerOn()
}

await step("release 0.8 installs the node, whose unit gets a credential and the operator's own command", async () => {
  configureSsh('')
  await fleet.allowRootLogin(server)
  await bash(`earlier-milena init prod ${HOST}; earlier-milena servers install prod earlier/milena-*.tar.gz`)
  await retried(() => bash('milena topics create orders --config milena.encryption.enable=true'))
  await bash('echo hello | milena produce orders')
  await server.run(`umask 077; echo key=dummy > /srv/bucket; mkdir -p /etc/systemd/system/milena.service.d
    printf '%s\\n' '[Service]' LoadCredential=bucket:/srv/bucket ExecStart= \\
      'ExecStart=node --no-warnings /opt/milena/dist/cli/milena.js serve /etc/milena/server.properties' \\
      > /etc/systemd/system/milena.service.d/override.conf`)
  const properties = [
    'config.providers=file',
    'config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider',
    'milena.remote.access.key=dummy',
    `milena.remote.secret.key=\${file:/run/credentials/milena.service/bucket:key}`,
  ]
  await bash(
    `printf '%s\\n' '${properties.join("' '")}' >> prod/node-1/server.properties; earlier-milena servers apply prod`,
  )
})

await step('a refusal on the standard output is shown, and a jump host and a port are honoured', async () => {
  await server.run(`sed -i 's/^/command="echo Log in as ${USER}.; exit 142" /' ~root/.ssh/authorized_keys`)
  await refused('status prod', new RegExp(`was refused: Log in as ${USER}`), DENIED)
  await server.run(`echo 'Port 2222' >> /etc/ssh/sshd_config.d/logins.conf
    systemctl disable --now ssh.socket; systemctl restart ssh`)
  configureSsh(`${THROUGH_JUMP}RequestTTY force\n`)
  expect(await bash('milena servers status prod', 1), /node-1 +mq.test +needs a restart/)
})

await step('a missing credential stops nothing', async () => {
  const before = await invocations('milena')
  await server.run('mv /srv/bucket /srv/moved')
  await refused('restart prod', /would not start, so it was not stopped/)
  await server.run('mv /srv/moved /srv/bucket')
  assert.deepEqual(await invocations('milena'), before)
})

await step('a release that passes the check and then exits is taken back, also after an interruption', async () => {
  const exit = 'if (!/--check|--version/.test(process.argv)) { console.error("broken"); process.exit(1) }'
  await bash(`mkdir broken; tar -xzf release/milena-*.tar.gz -C broken --strip-components 1
    sed -i '1a ${exit}' broken/dist/cli/milena.js; tar -I 'gzip -1' -cf broken.tar.gz broken; rm -r broken`)
  const printed = await bash('interrupted milena servers install prod broken.tar.gz', 1)
  expect(printed, /The command was interrupted/, /^broken$/m, /runs again with the earlier release 0\.8\.0/)
  await checkServing('earlier')
})

await step('the power fails between the two renames of an upgrade', async () => {
  await installUntilPowerFails('release/milena-*.tar.gz', '-T /opt/milena.next /opt/milena')
  await checkServing('release')
  refuse(await bash('milena servers install prod release/milena-*.tar.gz'), /Unpacking|warning/)
  expect(await server.run('cat /proc/$(systemctl show --value -p MainPID milena)/cmdline'), /--no-warnings/)
  await checkRecord()
})

await step('a node that never starts to serve gets its earlier properties back', async () => {
  await bash('cp prod/node-1/server.properties good')
  const absentVoters = `${HOST}:9094,${JUMP}:9094,${JUMP}:9095`
  await bash(`echo controller.quorum.bootstrap.servers=${absentVoters} >> prod/node-1/server.properties`)
  await refused('apply prod --wait 15s', /gave up waiting.* runs again with the earlier server\.properties/s)
  await bash('mv good prod/node-1/server.properties')
  await checkServing('release')
})

await step('the files of another cluster are refused', async () => {
  expect(await bash(`milena init other ${HOST}; milena servers apply other`, 1), /from another cluster/)
})

await step("no release is installed while the node's data is inside the present one", async () => {
  await server.run(`mkdir /opt/milena/data; ln -s /opt/milena/data /var/lib/linked
    echo milena.instances.dir=/var/lib/linked >> /etc/milena/server.properties`)
  await refused('install prod broken.tar.gz', /uses \/opt\/milena\/data, which an installation would replace/)
  await server.run('sed -i /var.lib.linked/d /etc/milena/server.properties')
  await bash('sed -i /var.lib.linked/d prod/node-1/server.properties')
})

await step('a master key that was rotated on the server comes into the directory', async () => {
  const key = Buffer.alloc(32, 1).toString('base64')
  await server.run(`sed -i 1i${key} /etc/milena/master.key`)
  await bash('milena servers rotate-key prod --finish')
  assert.equal(await bash('cat prod/node-1/master.key'), key)
})

await step('no secret is left in the journal, or in a file that others can read', async () => {
  const password = readFileSync(join(site.cwd, 'prod/admin/password'), 'utf8').trim()
  refuse(await server.run('journalctl --no-pager'), new RegExp(password))
  assert.equal(await server.run(`find /etc /run /tmp -type f -perm -o=r -exec grep -ls ${password} {} + || true`), '')
})

await step('the node does not begin to grow while a server is left out', async () => {
  for (const host of LATER.slice(0, 2)) await fleet.add(host)
  await bash('milena init prod --add b.test c.test')
  await refused('apply prod --without 1', /could create a second cluster/)
  await site.withoutRestarts([HOST], () => refused('apply prod --without 3', /grows only with all its voters/))
})

await step('it serves alone again if a new voter cannot start', async () => {
  await on('c.test', 'systemd-run --unit taken --socket-property ListenStream=9094 sleep infinity')
  await refused('apply prod', /node-3 on \S+ has exited.*node-1 on \S+ runs again/s)
  await checkRecord()
  await on('c.test', 'systemctl stop taken.socket taken.service')
})

await step('it grows to three voters, and keeps its records and its administrator', async () => {
  await bash('milena servers apply prod; milena servers status prod')
  await site.checkVoters([HOST, 'b.test', 'c.test'])
  await retried(() => bash('milena cluster replicate --factor 3'))
  await checkRecord()
})

await step('a dead voter is removed, and a new node takes its place', async () => {
  await server.powerOff()
  await site.withoutRestarts(['b.test', 'c.test'], () =>
    bash(`milena init prod --add ${JUMP}; milena servers apply prod --without 1; milena servers remove prod 1`),
  )
  await site.checkVoters(LATER)
  await checkRecord()
})

await step('the new voter counts for the majority', async () => {
  await fleet.get('b.test').powerOff()
  await retried(() => bash('milena topics create later --replicas 2 --if-not-exists'))
  await checkRecord()
})
await site.end()
