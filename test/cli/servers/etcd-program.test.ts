// Which servers get the etcd of the archive. test/deploy/servers runs the scripts on real ones.

import t from 'tap'
import { stageEtcd } from '../../../cli/servers/etcd-program.ts'

/** A build is written as VERSION or VERSION/GO. */
function printedBy(build: string): string {
  const [version, go = '1.26.9'] = build.split('/')
  return version ? `etcd Version: ${version} Git SHA: none Go Version: go${go} Go OS/Arch: linux/amd64` : ''
}

/** `builds` are what the servers have. Resolves to what happens on each. */
async function stage(builds: string[], { offered = '3.7.10', takesFixes = true, isOurs = true, hasData = true } = {}) {
  const members = builds.map((own, id) => ({
    program: 'etcd',
    node: { id, host: `mq${id}` },
    lacksEtcd: own === '',
    hasData,
    outcome: 'kept',
    async run(script: string) {
      if (script.includes('mv -f')) this.outcome = 'installed'
      return `${isOurs ? 'replaceable' : ''}\nown ${printedBy(own)}\noffered ${printedBy(offered)}\n`
    },
  }))
  await stageEtcd({ absentIds: [], note() {} }, members, { takesFixes })
  return members.map(({ stagedEtcd, outcome }) => (stagedEtcd ? 'staged' : outcome)).join(' ')
}

t.test('a server without etcd gets it, if the cluster is new or has that minor version', async (t) => {
  t.equal(await stage(['', ''], { hasData: false }), 'installed installed')
  t.equal(await stage(['3.7.9', '', '3.7.11'], { takesFixes: false }), 'kept installed kept')
  await t.rejects(stage(['3.6.18', '', '3.7.10']), /mq1: etcd is not installed, .* has 3.7.10, but .* has 3.6.18/)
  await t.rejects(stage(['3.8.0', '']), /has 3.8.0/)
  await t.rejects(stage(['', '']), /no other server shows the version/)
  await t.rejects(stage(['3.7.10', ''], { offered: '' }), /contains none/)
})

t.test('an installation brings fixes, but no other minor version and no downgrade', async (t) => {
  t.equal(await stage(['3.7.9', '3.7.10/1.26.8']), 'staged staged')
  t.equal(await stage(['3.7.10', '3.7.10/1.26.10', '3.7.11/1.26.1']), 'kept kept kept')
  t.equal(await stage(['3.4.23', '3.6.18', '3.8.0']), 'kept kept kept')
  t.equal(await stage(['3.7.9'], { offered: '' }), 'kept')
  t.equal(await stage(['3.7.9'], { isOurs: false }), 'kept')
})
