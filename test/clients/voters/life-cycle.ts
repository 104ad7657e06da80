// Three nodes that are brokers and voters, through lost processes, lost disks and changed settings.

import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, renameSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../../harness/until.ts'
import { refuse, run } from '../harness.ts'
import { type Site, sparePort, WAIT } from './site.ts'

const QUORUM = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] }

export const lifeCycle = (site: Site) => {
  /** Kills voter 2, lets `change` work on its directory, and expects it back under a new identity. */
  const returnsAsNewMember = async (change: () => void) => {
    const before = await site.memberId(2)
    await site.stop('SIGKILL', 2)
    change()
    await site.start(2)
    await eventually('a new member', async () => (await site.memberId(2)) !== before, WAIT)
    assert.equal((await site.etcd(1, 'cluster/member/list')).members.length, 3)
    await site.checkWhole()
  }
  const damage = (path: string, start: number, end: number) =>
    writeFileSync(path, readFileSync(path).fill(7, start, end))
  const member = (...below: string[]) => site.path(2, 'milena-quorum', 'etcd', 'member', ...below)

  return {
    'without etcd, a voter says how to get it, and writes nothing': async () => {
      await site.refuses(1, {}, /etcd is not installed.*on the PATH/, { PATH: site.root })
      assert.ok(!existsSync(site.path(1)))
    },
    'a new cluster waits for all voters, and says for whom': async () => {
      for (const node of [site.launch(1), site.launch(2)]) await node.printed(/voter 3 at .*needs all voters/)
      assert.equal(site.memberPid(1), undefined)
      site.launch(3)
      await site.ready(1, 2, 3)
      await site.write('first')
    },
    'a member opens no port, and its sockets are private': async () => {
      refuse(await run('ss', ['-Htuanp']), new RegExp(`pid=${site.memberPid(1)},`))
      assert.equal(statSync(site.socketDirectory(1)).mode & 0o777, 0o700)
    },
    'DescribeQuorum and DescribeCluster show the three voters': async () => {
      await eventually(
        'all voters have caught up',
        async () => {
          const [found] = (await site.send(site.clientPort(1), 'DescribeQuorum', QUORUM)).topics[0].partitions
          const ends = found.currentVoters.map(({ replicaId, logEndOffset }) => [replicaId, logEndOffset])
          assert.deepEqual(
            ends,
            site.voterIds.map((id) => [id, found.highWatermark]),
          )
          return found.observers.length === 0
        },
        WAIT,
      )
      const request = { includeClusterAuthorizedOperations: false, endpointType: 2 }
      const { brokers } = await site.send(site.controllerPort(2), 'DescribeCluster', request)
      assert.deepEqual(
        brokers.map(({ port }) => port),
        site.voterIds.map(site.controllerPort),
      )
    },
    'a node restarts its member, which keeps its identity': async () => {
      const [id, pid] = [await site.memberId(1), site.memberPid(1)!]
      process.kill(pid, 'SIGKILL')
      await eventually('another process', () => (site.memberPid(1) ?? pid) !== pid, WAIT)
      assert.equal(await site.memberId(1), id)
    },
    'a full database is shrunk, and takes writes again': async () => {
      const value = Buffer.alloc(1_000_000).toString('base64')
      for (let count = 0; count < 10; count++) await site.etcd(1, 'kv/put', { key: 'eA==', value })
      await site.etcd(1, 'kv/deleterange', { key: 'eA==' })
      await site.etcd(1, 'maintenance/alarm', {
        action: 'ACTIVATE',
        memberID: await site.memberId(3),
        alarm: 'NOSPACE',
      })
      await site.write('healed')
      const sizes = await Promise.all(
        site.voterIds.map(async (id) => (await site.etcd(id, 'maintenance/status')).dbSize),
      )
      assert.ok(Math.min(...sizes) < 2_000_000, String(sizes))
    },
    'a voter with a new disk waits for a majority, and then joins under a new identity': async () => {
      const before = await site.memberId(1)
      await site.stop('SIGKILL', 1, 2)
      site.wipe(1)
      await site.launch(1).printed(/voter 2 at .*from a majority/)
      assert.equal(site.memberPid(1), undefined)
      site.launch(2)
      await site.ready(1, 2)
      assert.notEqual(await site.memberId(1), before)
      await site.checkWhole()
    },
    'a voter that has lost only the folder of its member replaces it': () =>
      returnsAsNewMember(() => renameSync(site.path(2, 'milena-quorum'), join(site.root, 'old'))),
    'a member that returns after it was replaced is replaced again': () =>
      returnsAsNewMember(() => {
        site.wipe(2, 'milena-quorum')
        renameSync(join(site.root, 'old'), site.path(2, 'milena-quorum'))
      }),
    'a member with a damaged log is set aside and replaced': async () => {
      await returnsAsNewMember(() => damage(member('wal', readdirSync(member('wal')).sort().at(-1)!), 40, 48))
      assert.ok(existsSync(site.path(2, 'milena-quorum', 'etcd.replaced', 'member')))
    },
    'a member with a damaged database is replaced': () =>
      returnsAsNewMember(() => damage(member('snap', 'db'), 0, 8192)),
    'a member with a truncated database is replaced': () =>
      returnsAsNewMember(() => truncateSync(member('snap', 'db'), 8192)),
    "a second machine with a voter's id does not displace that voter": async () => {
      const before = await site.memberId(3)
      const listeners = `INSIDE://127.0.0.1:${sparePort(4)},CONTROLLER://127.0.0.1:${sparePort(5)}`
      const twin = site.launch(4, { 'node.id': '3', 'process.roles': 'broker,controller', listeners })
      await twin.printed(/finds another process at the address of voter 3/)
      await site.stop('SIGTERM', 4)
      assert.equal(await site.memberId(3), before)
    },
    'a longer list in the settings changes no voter, and a voter never runs alone': async () => {
      const longer = { 'controller.quorum.voters': site.voters([1, 2, 3, 5]) }
      const fifth = { 'process.roles': 'controller', listeners: `CONTROLLER://127.0.0.1:${site.controllerPort(5)}` }
      await site.launch(5, { ...longer, ...fifth }).printed(/is no voter yet; milena cluster voters add 5/)
      await site.stop('SIGKILL', 5)
      await site.stop('SIGTERM', 3)
      await site.launch(3, longer).ready()
      assert.equal((await site.etcd(3, 'cluster/member/list')).members.length, 3)
      await site.stop('SIGTERM', 3)
      await site.refuses(3, { 'controller.quorum.voters': site.voters([3]) }, /cluster with several voters/)
      await site.write('without-3')
    },
    'the addresses of all voters may change': async () => {
      await site.stop('SIGTERM', 1, 2)
      site.controllerPort = sparePort
      await site.start(1, 2, 3)
      await site.write('moved')
      await site.checkWhole()
    },
  }
}
