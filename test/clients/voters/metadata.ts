// Directories that have metadata never become an empty cluster.

import assert from 'node:assert/strict'
import { cpSync, renameSync } from 'node:fs'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { retried } from '../../harness/until.ts'
import { expect, refuse } from '../harness.ts'
import { useBootstrapServers } from './dynamic-site.ts'
import { type Site, WAIT } from './site.ts'

const SINGLE = { 'controller.quorum.voters': undefined, 'default.replication.factor': '1', 'min.insync.replicas': '1' }
const clusterId = async (site: Site) => (await site.admin((admin) => admin.describeCluster())).clusterId

export const growth = (site: Site) => {
  let ownId = ''
  return {
    'two single nodes do not become one cluster': async () => {
      await site.launch(2, SINGLE).ready()
      await site.stop('SIGTERM', 2)
      await site.launch(3, SINGLE).ready()
      await site.write('alone')
      ownId = await clusterId(site)
      await site.stop('SIGTERM', 3)
      for (const id of [2, 3]) site.launch(id)
      await site.launch(1).printed(/voter 3 at .* belongs to cluster .*must be of one cluster/)
    },
    'empty voters wait for a node whose metadata log is not where its settings say': async () => {
      await site.stop('SIGTERM', 2, 3)
      site.wipe(2)
      site.launch(2)
      await site.refuses(3, { 'metadata.log.dir': site.path(9) }, /is not in the metadata log directory/)
      await site.nodes.get(1)!.printed(/has yet to come from node 3/)
    },
    'a single node keeps its id and data when two empty voters join it': async () => {
      site.launch(3)
      await site.ready(1, 2, 3)
      assert.equal(await clusterId(site), ownId)
      await site.write('together')
      await site.checkWhole()
    },
    'a new broker joins with the address of one voter': async () => {
      site.brokerIds.push(4)
      const servers = { 'controller.quorum.bootstrap.servers': `127.0.0.1:${site.controllerPort(1)}` }
      await site.launch(4, { ...servers, 'controller.quorum.voters': undefined }).ready()
      await site.stop('SIGKILL', 1)
      site.brokerIds = [4]
      await site.write('through-4')
    },
  }
}

export const recovery = (site: Site, observerIds: number[] = []) => {
  let ownId = ''
  if (observerIds.length > 0) useBootstrapServers(site)
  return {
    'after the loss of two disks, the voters wait': async () => {
      await site.start(1, 2, 3, ...observerIds)
      await site.write('before')
      await site.checkWhole()
      ownId = await clusterId(site)
      await site.stop('SIGKILL', ...observerIds)
      await site.stop('SIGTERM', 1, 2, 3)
      site.wipe(1)
      site.wipe(2, 'milena-quorum')
      for (const id of [2, 3]) site.launch(id)
      await site.launch(1).printed(/it has no state either.*it has the state.*recover\.md/)
    },
    'a new quorum waits for the recovery of the metadata': async () => {
      await site.stop('SIGTERM', 3)
      for (const id of [3, ...observerIds]) site.wipe(id, 'milena-quorum')
      for (const id of [3, ...observerIds]) site.launch(id)
      for (const id of [2, 3]) await site.nodes.get(id)!.printed(/the voters lack metadata.*milena metadata recover/)
      await site.nodes.get(1)!.printed(/has yet to come from nodes 2, 3/)
    },
    'milena metadata recover lets the waiting nodes go on': async () => {
      const printed = await site.command(['metadata', 'recover', site.file(3), '--without', '1', '--yes'])
      expect(printed, /belongs in the voters' quorum/, /Recovered the metadata/)
      await site.ready(1, 2, 3, ...observerIds)
      assert.equal(await clusterId(site), ownId)
      await site.write('after')
      await site.checkWhole()
    },
  }
}

/** `keptId` is the node whose history the recovery keeps. Node 1 has the newer metadata. */
export const rollback = (site: Site, keptId = 1) => {
  const bootstrap = ['--bootstrap', `127.0.0.1:${site.clientPort(2)}`]
  const problems = async () => {
    const child = new MilenaProcess([...bootstrap, 'problems', '--all'], { cwd: site.root, env: { HOME: site.root } })
    await child.exited()
    return child.output
  }
  const produce = (value: string) =>
    site.withClient(
      (kafka) => kafka.producer(),
      (producer) => producer.send({ topic: 'orders', messages: [{ value }] }),
    )
  return {
    'a node that stays out of a cluster that was rolled back is a critical problem': async () => {
      await site.start(1, 2, 3)
      await site.write('orders')
      await site.checkWhole()
      await site.stop('SIGKILL', 1, 2, 3)
      cpSync(site.path(3), site.path(9), { recursive: true })
      await site.start(1, 3)
      await site.admin((admin) => admin.createTopics({ topics: [{ topic: 'newer', replicationFactor: 2 }] }))
      await produce('before-the-rollback')
      await site.stop('SIGTERM', 1, 3)
      site.wipe(3)
      renameSync(site.path(9), site.path(3))
      await site.start(2, 3)
      await produce('since-the-rollback')
      site.launch(1)
      const checkListed = async () => expect(await problems(), /CRITICAL node_has_newer_metadata.*broker 1\b/s)
      await retried(checkListed, WAIT)
      await site.stop('SIGKILL', 1)
      await checkListed()
    },
    [`its remedy keeps the metadata and the records of node ${keptId}`]: async () => {
      await site.stop('SIGTERM', 2, 3)
      for (const id of site.voterIds) site.wipe(id, 'milena-quorum')
      await Promise.all(site.voterIds.map((id) => site.launch(id).printed(/the voters lack metadata/)))
      await site.command(['metadata', 'recover', site.file(1), '--from', String(keptId), '--yes'])
      await site.ready(1, 2, 3)
      const topics = await site.admin((admin) => admin.listTopics())
      assert.equal(topics.includes('newer'), keptId === 1)
      await site.checkWhole()
      const records = await site.command([...bootstrap, 'consume', 'orders', '--until', 'end'])
      assert.deepEqual([...new Set(records.match(/\w+(?=-the-rollback)/g))], [keptId === 1 ? 'before' : 'since'])
      refuse(await problems(), /node_has_newer_metadata/)
    },
  }
}
