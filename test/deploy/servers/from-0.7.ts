// Servers that release 0.7 has installed from its archive upgrade to this checkout's, and go back. A client writes and
// reads all the time, and must lose nothing.

import assert from 'node:assert/strict'
import { HOSTS } from '../../clients/cluster/operator.ts'
import { expect } from '../../clients/harness.ts'
import { ALLOW_LOAD, type Load, startLoad } from './load.ts'
import { startSite } from './site.ts'

const site = await startSite('from-0.7', HOSTS, { earlier: 'seventh' })
const { bash, follow, on, invocations, step } = site
let load: Load

/** Until the next release both archives have the same version, so their programs are compared. */
async function checkInstalled(folder: 'earlier' | 'release', install: () => Promise<unknown>): Promise<void> {
  const before = await invocations('milena')
  await install()
  for (const [at, invocation] of (await invocations('milena')).entries()) assert.notEqual(invocation, before[at])
  const sum = await bash(`tar -xzOf ${folder}/milena-*.tar.gz --wildcards '*/dist/cli/milena.js' | sha256sum`)
  for (const host of HOSTS) assert.equal(await on(host, 'sha256sum < /opt/milena/dist/cli/milena.js'), sum)
}

await step('release 0.7 installs three servers', async () => {
  await bash(`earlier-milena init prod ${HOSTS.join(' ')}`)
  await bash(ALLOW_LOAD)
  await checkInstalled('earlier', () => bash('earlier-milena servers install prod earlier/milena-*.tar.gz'))
  load = await startLoad(site, HOSTS)
})

await step('the guide upgrades the servers', async () => {
  await checkInstalled('release', () => follow('deploy.md', 'Upgrading'))
  await load.progress()
})

await step('the servers go back to 0.7, whose own command then manages them', async () => {
  await checkInstalled('earlier', () => follow('deploy.md', 'Going back'))
  await bash('echo num.partitions=2 >> prod/node-2/server.properties')
  await bash('earlier-milena servers apply prod; earlier-milena servers status prod')
  await load.progress()
})

await step('0.7 refuses the directory of a cluster of voters, and to run one of its nodes', async () => {
  await bash('milena init voters --metadata voters --local 127.0.0.1 127.0.0.1 127.0.0.1')
  expect(await bash('earlier-milena init voters --refresh', 2), /written by a later release/)
  expect(await bash('earlier-milena serve --check voters/node-1/server.properties', 2), /names 3 controllers/)
})

await step('every acknowledged record is there, and the group never went back', () => load.verify())
await site.end()
