// The jobs of `milena servers` that routine-jobs.ts cannot do under load: a single node grows into three voters, and
// one of them is lost for good.

import { expect } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { startSite } from './site.ts'

const HOSTS = ['a.test', 'b.test', 'c.test', 'd.test']

const site = await startSite('growing-server', HOSTS)
const { fleet, on, refused, step, asAdmin: bash } = site
const checkRecord = () => retried(async () => expect(await bash('milena consume orders --until end'), /^hello$/m))

await step('a single node is installed', async () => {
  await bash('milena init prod a.test; milena servers install prod release/milena-*.tar.gz')
  await retried(() => bash('milena topics create orders --config milena.encryption.enable=true'))
  await bash('echo hello | milena produce orders')
})

await step('it does not begin to grow while a server is left out', async () => {
  await bash('milena init prod --add b.test c.test')
  await refused('apply prod --without 1', /could create a second cluster/)
  await site.withoutRestarts(['a.test'], () => refused('apply prod --without 3', /grows only with all its voters/))
})

await step('it serves alone again if a new voter cannot start', async () => {
  await on('c.test', 'systemd-run --unit taken --socket-property ListenStream=9094 sleep infinity')
  await refused('apply prod', /node-3 on \S+ has exited.*node-1 on \S+ runs again/s)
  await checkRecord()
  await on('c.test', 'systemctl stop taken.socket taken.service')
})

await step('it grows to three voters, and keeps its records and its administrator', async () => {
  await bash('milena servers apply prod; milena servers status prod')
  await site.checkVoters(HOSTS.slice(0, 3))
  await retried(() => bash('milena cluster replicate --factor 3'))
  await checkRecord()
})

await step('a dead voter is removed, and a new node takes its place', async () => {
  await fleet.get('a.test').powerOff()
  await site.withoutRestarts(['b.test', 'c.test'], () =>
    bash('milena init prod --add d.test; milena servers apply prod --without 1; milena servers remove prod 1'),
  )
  await site.checkVoters(HOSTS.slice(1))
  await checkRecord()
})

await step('the new voter counts for the majority', async () => {
  await fleet.get('b.test').powerOff()
  await retried(() => bash('milena topics create later --replicas 2 --if-not-exists'))
  await checkRecord()
})
await site.end()
