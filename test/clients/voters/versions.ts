// A cluster that the latest release has begun on Debian's etcd, and its way to this release and to the archives' etcd.

import assert from 'node:assert/strict'
import { mkdirSync, renameSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { storedQuorumVersion } from '../../../broker/controller/backends/voters/member/database-file.ts'
import { buildEtcd } from '../../../scripts/etcd.ts'
import { eventually } from '../../harness/until.ts'
import { buildRelease } from '../../release/builds.ts'
import { milenaCommand } from '../built.ts'
import { expect, refuse } from '../harness.ts'
import { listed, milena } from './repairs.ts'
import { host, type Site, WAIT } from './site.ts'

export const versions = (site: Site) => {
  const [old, pinned] = [join(site.root, 'debian'), dirname(buildEtcd().program)]
  const launch = (id: number, folders: string[], options = {}) =>
    site.launch(id, {}, { PATH: folders.join(':') }, options)
  const launchRelease = async (id: number) =>
    launch(id, [old], { command: milenaCommand(await buildRelease('latest')) })
  const versionOf = async (id: number) => {
    await site.memberId(id)
    return (await site.etcd(id, 'maintenance/status')).version
  }
  const stored = (id: number) => storedQuorumVersion(host.disk, site.path(id, 'milena-quorum', 'etcd'))
  const TOO_NEW = /etcd 3\.\d+\.\d+ \S+ is too new for the voters' data, which is that of etcd 3\.4/

  return {
    'voters whose etcd is too far apart found no quorum': async () => {
      mkdirSync(old)
      symlinkSync('/usr/bin/etcd', join(old, 'etcd'))
      for (const id of [2, 3]) launch(id, [old])
      await launch(1, [pinned]).printed(/cannot work with the etcd 3\.4\.\d+ of voter/, WAIT.limitMs)
      assert.deepEqual(site.voterIds.map(site.memberPid, site), [undefined, undefined, undefined])
      await site.stop('SIGKILL', 1, 2, 3)
      for (const id of site.voterIds) site.wipe(id)
    },
    "a voter does not open the data of the latest release and Debian's etcd with a much newer etcd": async () => {
      for (const id of site.voterIds) await launchRelease(id)
      await site.ready(1, 2, 3)
      await site.write('first')
      await eventually('the quorum has its version', () => stored(3) === '3.4.0', WAIT)
      await site.stop('SIGTERM', 3)
      await launch(3, [pinned]).printed(TOO_NEW, WAIT.limitMs)
      await listed(site, TOO_NEW)
      assert.equal(site.memberPid(3), undefined)
    },
    'an empty voter learns the version from voters of the latest release, and changes no member': async () => {
      const memberIds = async () => (await site.etcd(1, 'cluster/member/list')).members.map(({ ID }) => ID)
      const before = await memberIds()
      await site.stop('SIGTERM', 3)
      site.wipe(3)
      await launch(3, [pinned]).printed(TOO_NEW, WAIT.limitMs)
      assert.deepEqual(await memberIds(), before)
      await site.write('second')
      for (const id of [1, 2]) refuse(site.nodes.get(id)!.output, /etcd process has stopped/)
    },
    'a voter that has both programs takes the old one, and says what that is for': async () => {
      await site.stop('SIGTERM', 3)
      const node = launch(3, [pinned, old])
      await node.ready(WAIT.limitMs)
      expect(node.output, /only for trying Milena out/)
      expect(await versionOf(3), /^3\.4\./)
      await eventually('can-stop', async () => (await milena(site, 'cluster', 'can-stop', '2')).code === 0, WAIT)
    },
    "the manual's steps move the cluster to the archives' etcd": async () => {
      await site.stop('SIGTERM', 1, 2, 3)
      for (const id of site.voterIds) launch(id, [pinned, old])
      await site.ready(1, 2, 3)
      await site.write('last')
      await site.stop('SIGTERM', 1, 2, 3)
      for (const id of site.voterIds) renameSync(site.path(id, 'milena-quorum'), join(site.root, `quorum-${id}`))
      const nodes = site.voterIds.map((id) => launch(id, [pinned, old]))
      for (const node of nodes) await node.printed(/milena metadata recover/, WAIT.limitMs)
      await eventually('the recovery', () => site.command(['metadata', 'recover', site.file(1), '--yes']), WAIT)
      await site.ready(1, 2, 3)
      assert.equal((await milena(site, 'metadata', 'confirm', '--yes')).code, 0)
      await site.write('moved')
      await site.checkWhole()
      for (const id of site.voterIds) refuse(await versionOf(id), /^3\.4\./)
    },
    "a voter does not open the archives' data with Debian's etcd": async () => {
      const [minor] = /^\d+\.\d+/.exec(await versionOf(3))!
      await eventually('the quorum has its version', () => stored(3) === `${minor}.0`, WAIT)
      await site.stop('SIGTERM', 3)
      await launch(3, [old]).printed(/etcd 3\.4\.\d+ \S+ is too old for the voters' data/, WAIT.limitMs)
      assert.equal(site.memberPid(3), undefined)
    },
  }
}
