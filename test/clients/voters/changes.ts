// Voters that are added, removed and moved while the cluster serves.

import assert from 'node:assert/strict'
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { eventually } from '../../harness/until.ts'
import { expect, refuse } from '../harness.ts'
import { serversOf, useBootstrapServers, votersOf } from './dynamic-site.ts'
import { type Site, sparePort, WAIT } from './site.ts'

const AUTO_JOIN = { 'controller.quorum.auto.join.enable': 'true' }
const stored = (site: Site, id: number) =>
  JSON.parse(readFileSync(site.path(id, 'milena-quorum', 'voter.json'), 'utf8'))

export const changes = (site: Site) => {
  useBootstrapServers(site)
  const voters = votersOf(site)
  const directoryOf = async (id: number) => (await voters.list()).controllers.find((one) => one.id === id).directory_id
  const add = (voterId: number, voterDirectoryId: string, port = site.controllerPort(voterId)) => {
    const listeners = [{ name: 'CONTROLLER', host: '127.0.0.1', port }]
    const request = { clusterId: null, timeoutMs: 20_000, voterId, voterDirectoryId, listeners }
    return site.send(site.clientPort(1), 'AddRaftVoter', request)
  }
  return {
    'a cluster from bootstrap servers waits for all of them': async () => {
      for (const node of [site.launch(1), site.launch(2)]) {
        await node.printed(new RegExp(`controller at 127.0.0.1:${site.controllerPort(3)}.*needs all voters`))
      }
      site.launch(3)
      await site.ready(1, 2, 3)
      await site.write('first')
      await voters.are(1, 2, 3)
    },
    'a controller that the list lacks observes, and runs no member': async () => {
      await site.start(4)
      await eventually('it is listed', async () => expect(await voters.command(), /4 +- +observer/) ?? true, WAIT)
      assert.equal(site.memberPid(4), undefined)
    },
    'only a node that has connected is added, and only with its own directory': async () => {
      expect((await add(4, await directoryOf(1))).errorMessage, /not ready: its directory id is/)
      expect((await add(1, await directoryOf(1))).errorMessage, /already part of the set of voters/)
      expect((await add(7, await directoryOf(4))).errorMessage, /no such node has connected/)
      await voters.are(1, 2, 3)
    },
    'an observer is added at the address that it has announced, whatever the request says': async () => {
      assert.equal((await add(4, await directoryOf(4), sparePort(8))).errorCode, 0)
      await voters.are(1, 2, 3, 4)
      expect(await voters.command(), new RegExp(`4 +127.0.0.1:${site.controllerPort(4)} +follower`))
    },
    'a node that may join by itself does': async () => {
      site.launch(5, AUTO_JOIN)
      await voters.are(1, 2, 3, 4, 5)
    },
    'a removal that would end the majority is refused': async () => {
      await site.stop('SIGKILL', 4, 5)
      await site.write('without-two')
      expect(await voters.failure('cluster', 'voters', 'remove', 1), /would have no majority/)
      const request = { clusterId: null, voterId: 1, voterDirectoryId: await directoryOf(1) }
      expect((await site.send(site.clientPort(1), 'RemoveRaftVoter', request)).errorMessage, /do not serve: 4, 5/)
    },
    'a dead voter is removed, and does not return by itself, not even with an empty disk': async () => {
      expect(await voters.command('remove', 5), /Removed voter 5. The cluster has 4 voters: 1, 2, 3, 4./)
      await site.start(4)
      await site.launch(5, AUTO_JOIN).printed(/has been removed from the voters/)
      await site.stop('SIGTERM', 5)
      assert.ok(existsSync(site.path(5, 'milena-quorum', 'etcd.replaced')))
      site.wipe(5)
      await site.launch(5, AUTO_JOIN).printed(/has been removed from the voters/)
      await eventually('it has announced itself', () => directoryOf(5), WAIT)
      await voters.are(1, 2, 3, 4)
    },
    'an operator can add a removed voter again, even while the controller still lists its former disk': async () => {
      await site.stop('SIGKILL', 5)
      site.wipe(5)
      site.launch(5, AUTO_JOIN)
      expect(await voters.command('add', 5), /Added voter 5/)
      await voters.are(1, 2, 3, 4, 5)
    },
    'the controller, and the leader of etcd, can be removed while they run': async () => {
      const { id: controllerId } = (await voters.list()).controllers.find(({ state }) => state === 'leader')
      await voters.command('remove', controllerId)
      await site.write('without-the-controller')
      const rest = [1, 2, 3, 4, 5].filter((id) => id !== controllerId)
      const statuses = await Promise.all(rest.map((id) => site.etcd(id, 'maintenance/status')))
      const leaderId = rest[statuses.findIndex(({ header, leader }) => header.member_id === leader)]!
      await voters.command('remove', leaderId)
      await voters.are(...rest.filter((id) => id !== leaderId))
      for (const id of [controllerId, leaderId]) {
        await eventually('its member has ended', () => site.memberPid(id) === undefined, WAIT)
        refuse(site.nodes.get(id)!.output, /ERROR/)
        await voters.command('add', id)
      }
    },
    "after a new disk, which joins by itself, Kafka's two commands for that succeed": async () => {
      const former = await directoryOf(4)
      await site.stop('SIGKILL', 4)
      site.wipe(4)
      await site.start(4)
      await eventually('a new directory', async () => (await directoryOf(4)) !== former, WAIT)
      const request = { clusterId: null, voterId: 4, voterDirectoryId: former }
      assert.equal((await site.send(site.clientPort(1), 'RemoveRaftVoter', request)).errorCode, 0)
      assert.equal((await add(4, await directoryOf(4))).errorCode, 0)
      await voters.are(1, 2, 3, 4, 5)
    },
    'nodes find the voters by their saved lists when all their bootstrap servers have gone': async () => {
      site.voterIds = [1, 2, 3, 4, 5]
      site.brokerIds = [1, 2, 3, 6]
      await site.start(6)
      for (const id of [1, 2, 3]) await voters.command('remove', id)
      await site.stop('SIGKILL', 1, 2, 3, 4, 5, 6)
      await site.start(4, 5, 6)
      await voters.are(4, 5)
    },
  }
}

export const balancer = (site: Site) => {
  useBootstrapServers(site)
  const voters = votersOf(site)
  const behind = { 'controller.quorum.bootstrap.servers': `127.0.0.1:${sparePort(8)}` }
  let targetId = 3
  createServer((socket) => pipeline(socket, connect(site.controllerPort(targetId), '127.0.0.1'), socket, () => {}))
    .listen(sparePort(8), '127.0.0.1')
    .unref()
  return {
    'a new disk that a load balancer leads to its own node waits, and joins once it is led to another': async () => {
      await site.start(1, 2, 3)
      await site.write('first')
      await site.stop('SIGKILL', 3)
      site.wipe(3)
      await site.launch(3, behind).printed(/has led only to this node/)
      targetId = 1
      await site.ready(3)
      await voters.are(1, 2, 3)
      await site.checkWhole()
    },
  }
}

export const moves = (site: Site) => {
  const voters = votersOf(site)
  const { controllerPort } = site
  const move = (id: number, port: number) => {
    const before = site.controllerPort
    site.controllerPort = (one) => (one === id ? port : before(one))
  }
  const isAt = (id: number, port: number) =>
    eventually(
      'the address is listed',
      async () => new RegExp(`${id} +127.0.0.1:${port} `).test(await voters.command()),
      WAIT,
    )
  return {
    'an empty machine at another address replaces a dead voter, and no other node restarts': async () => {
      await site.start(1, 2, 3)
      await site.write('first')
      await eventually('its disk is listed', () => stored(site, 1).list.voters[2].directoryId, WAIT)
      await site.stop('SIGKILL', 3)
      cpSync(site.path(3), site.path(9), { recursive: true })
      site.wipe(3)
      move(3, sparePort(3))
      await site.start(3)
      await voters.are(1, 2, 3)
      await isAt(3, sparePort(3))
      await site.checkWhole()
    },
    'the stored address holds across a restart with the old file, and the new voter counts': async () => {
      await site.stop('SIGKILL', 1, 2)
      await site
        .launch(1, {
          'controller.quorum.voters': [1, 2, 3].map((id) => `${id}@127.0.0.1:${controllerPort(id)}`).join(),
        })
        .ready()
      await site.write('without-2')
      await site.start(2)
    },
    'the replaced machine does not take its place back, not even while its successor is down': async () => {
      await eventually('the new disk is listed', () => stored(site, 1).list.voters[2].formerDirectoryId, WAIT)
      const memberId = await site.memberId(3)
      await site.stop('SIGTERM', 3)
      const old = site.launch(9, {
        'node.id': '3',
        // As a broker, it would stop for the sake of its outdated logs.
        'process.roles': 'controller',
        'controller.quorum.voters': [1, 2, 3].map((id) => `${id}@127.0.0.1:${controllerPort(id)}`).join(),
        listeners: `CONTROLLER://127.0.0.1:${controllerPort(3)}`,
      })
      await old.printed(/another machine has replaced this one/)
      await site.stop('SIGKILL', 9)
      await site.start(3)
      assert.equal(await site.memberId(3), memberId)
      await voters.are(1, 2, 3)
    },
    'a voter moves with its data, and keeps its member': async () => {
      const before = await site.memberId(2)
      await site.stop('SIGTERM', 2)
      move(2, sparePort(2))
      await site.start(2)
      await isAt(2, sparePort(2))
      assert.equal(await site.memberId(2), before)
    },
    'all voters can still move at once': async () => {
      await site.stop('SIGTERM', 1, 2, 3)
      site.controllerPort = (id) => sparePort(id + 3)
      await site.start(1, 2, 3)
      await site.write('moved')
      await eventually(
        'the list follows',
        () => stored(site, 1).list.voters[2].endpoints[0].port === sparePort(6),
        WAIT,
      )
    },
    'a node that their list lacks can be added, and the nodes then start with either kind of file': async () => {
      await voters.are(1, 2, 3)
      site.voterIds = [1, 2, 3, 4]
      await site.launch(4, { 'controller.quorum.voters': site.voters([1, 2, 3]) }).ready()
      await voters.command('add', 4)
      await site.stop('SIGKILL', 1, 2, 3, 4)
      site.launch(1, { 'controller.quorum.voters': site.voters([1, 2, 3]) })
      for (const id of [2, 3, 4]) site.launch(id, serversOf(site, [1, 2, 3]))
      await site.ready(1, 2, 3, 4)
      await voters.are(1, 2, 3, 4)
      await site.checkWhole()
    },
  }
}
