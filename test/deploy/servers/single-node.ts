// A single node that release 0.5 has installed, with a unit that the operator has changed. Its upgrades fail, are
// interrupted and lose power, and each time the node must serve again. The operator logs in through a jump host.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { USER } from './debian.ts'
import { installNode } from './downloads.ts'
import { startSite } from './site.ts'

const [HOST, JUMP] = ['mq.test', 'jump.test']
const DENIED = 4
const THROUGH_JUMP = `User ${USER}\nHost ${HOST}\nPort 2222\nHostKeyAlias ${HOST}\nProxyJump ${JUMP}\n`

const site = await startSite('single-node', [HOST, JUMP], { earlier: 'fifth' })
const { fleet, bash, refused, invocations, step } = site
const server = fleet.get(HOST)
const configureSsh = (text: string) =>
  writeFileSync(join(fleet.home, '.ssh/config'), `IdentityFile ~/.ssh/servers\nBatchMode yes\n${text}`)

async function checkServing(release: 'archive' | 'earlier'): Promise<void> {
  await retried(() => bash(`curl -fsS http://${HOST}:9644/in-sync`))
  await site.checkRelease([HOST], release)
}

/** Installs `file`, and cuts the power at the mv that has these arguments: before it, or else after it. */
async function installUntilPowerFails(file: string, words: string, { isMoved = false } = {}): Promise<void> {
  const move = isMoved ? '/bin/mv "$@";' : ''
  const stall = `[ "$*" != "${words}" ] || { ${move} touch /tmp/stalled; exec sleep infinity; }`
  writeFileSync(join(server.root, 'usr/local/bin/mv'), `#!/bin/sh\n${stall}\nexec /bin/mv "$@"\n`, { mode: 0o755 })
  const installation = bash(`! milena servers install prod ${file}`)
  await retried(() => server.run('rm /tmp/stalled && rm /usr/local/bin/mv'))
  await server.powerOff()
  await installation
  await server.powerOn()
}

await step("release 0.5 installs the node, whose unit gets a credential and the operator's own command", async () => {
  configureSsh('')
  await fleet.allowRootLogin(server)
  await installNode(server)
  await bash(`earlier-milena init prod ${HOST}; earlier-milena servers install prod earlier/milena-0.5.0.tgz`)
  await server.run(`umask 077; echo key=dummy > /srv/bucket; mkdir /etc/systemd/system/milena.service.d
    printf '%s\\n' '[Service]' LoadCredential=bucket:/srv/bucket ExecStart= \\
      'ExecStart=node --no-warnings /opt/milena/dist/cli/milena.js serve /etc/milena/server.properties' \\
      > /etc/systemd/system/milena.service.d/override.conf`)
  const properties = [
    'config.providers=file',
    'config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider',
    'milena.remote.access.key=dummy',
    `milena.remote.secret.key=\${file:/run/credentials/milena.service/bucket:key}`,
  ]
  await bash(`printf '%s\\n' '${properties.join("' '")}' >> prod/node-1/server.properties; milena servers apply prod`)
})

await step('a refusal on the standard output is shown, and a jump host and a port are honoured', async () => {
  await server.run(`sed -i 's/^/command="echo Log in as ${USER}.; exit 142" /' ~root/.ssh/authorized_keys`)
  await refused('status prod', new RegExp(`was refused: Log in as ${USER}`), DENIED)
  await server.run(`echo 'Port 2222' >> /etc/ssh/sshd_config.d/logins.conf
    systemctl disable --now ssh.socket; systemctl restart ssh`)
  configureSsh(`${THROUGH_JUMP}RequestTTY force\n`)
  await bash('milena servers status prod')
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
  expect(printed, /The command was interrupted/, /^broken$/m, /runs again with the earlier release 0\.5\.0/)
  await checkServing('earlier')
})

await step('a node that never starts to serve gets its earlier properties back', async () => {
  await bash('cp prod/node-1/server.properties good')
  await bash('echo milena.etcd.endpoints=http://127.0.0.1:1 >> prod/node-1/server.properties')
  await refused('apply prod --wait 15s', /gave up waiting.* runs again with the earlier server\.properties/s)
  await bash('mv good prod/node-1/server.properties')
  await checkServing('earlier')
})

await step('the power fails between the two renames of an upgrade', async () => {
  await installUntilPowerFails('release/milena-*.tar.gz', '-T /opt/milena.next /opt/milena')
  await checkServing('archive')
  refuse(await bash('milena servers install prod release/milena-*.tar.gz'), /tarting|warning/)
  expect(await server.run('cat /proc/$(systemctl show --value -p MainPID milena)/cmdline'), /--no-warnings/)
})

await step('the power fails while a property that 0.5 lacks changes together with the release', async () => {
  const replacement = '-f .server.properties.new server.properties'
  const addProperty = (name) => `printf 'version: 1\\ntopics: []\\n' > prod/node-1/${name}
    echo milena.resources.file=/etc/milena/${name} >> prod/node-1/server.properties`
  const removeProperty = 'sed -i /milena.resources.file/d prod/node-1/server.properties'
  await bash(`${addProperty('resources.yaml')}; milena servers apply prod; ${removeProperty}`)
  await installUntilPowerFails('earlier/milena-0.5.0.tgz', replacement)
  await checkServing('archive')
  await bash(`milena servers install prod earlier/milena-0.5.0.tgz; ${addProperty('topics.yaml')}`)
  await checkServing('earlier')
  await installUntilPowerFails('release/milena-*.tar.gz', replacement, { isMoved: true })
  await checkServing('archive')
  await bash(`milena servers install prod release/milena-*.tar.gz; ${removeProperty}; milena servers apply prod`)
})

await step('no secret is left in the journal, or in a file that others can read', async () => {
  const password = readFileSync(join(site.cwd, 'prod/admin/password'), 'utf8').trim()
  refuse(await server.run('journalctl --no-pager'), new RegExp(password))
  assert.equal(await server.run(`find /etc /run /tmp -type f -perm -o=r -exec grep -ls ${password} {} + || true`), '')
})

await step("release 0.5's own command goes back", async () => {
  configureSsh(THROUGH_JUMP)
  await server.run(`cp ~${USER}/.ssh/authorized_keys ~root/.ssh/authorized_keys`)
  await bash('earlier-milena servers install prod earlier/milena-0.5.0.tgz')
  await checkServing('earlier')
})
await site.end()
