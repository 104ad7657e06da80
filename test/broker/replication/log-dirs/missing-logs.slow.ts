// A partition whose disk or folder is missing is copied from a replica, or waits. It never begins again by itself.

import t from 'tap'
import { examineProblems } from '../../../../cli/doctor/problems.ts'
import { seed } from '../../../host/implementations.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { RECORD_COUNT } from '../../controller/balance/balanced.ts'
import { Disks } from './disks.ts'

const TWO = { 'log.dirs': '/a,/b' }

async function start(assignment: number[][], { properties = {}, etcdMembers = 0, minIsr = 1, isFilled = true } = {}) {
  const cluster = new Disks(properties, seed, { etcdMembers })
  await cluster.startAll([...new Set([1, ...assignment.flat()])])
  await cluster.create('t', assignment, { 'min.insync.replicas': String(minIsr) })
  if (isFilled) await cluster.fill('t')
  return cluster
}

const UNREPLICATED = {
  'the second disk of a single node': { id: 1, path: '/b', properties: TWO, partitionCount: 2 },
  'the first disk of a node on etcd': { id: 1, path: '/a', properties: TWO, partitionCount: 2, etcdMembers: 1 },
  'the data disk beside metadata.log.dir': { id: 1, path: '/data', properties: { 'metadata.log.dir': '/m' } },
  'the only disk of a broker': { id: 2, path: '/data' },
  'its folder': { id: 1, path: '/data/t-0' },
}

for (const [name, { id, path, partitionCount = 1, ...options }] of Object.entries(UNREPLICATED)) {
  await t.test(`without ${name}, an unreplicated partition waits for it or for the operator`, async (t) => {
    const cluster = await start(Array(partitionCount).fill([id]), options)
    await cluster.restartSwapped(id, path)
    t.strictSame(await cluster.waiting(), ['missing'])
    t.match(cluster.logLines(id).join(), 'the log of a partition is missing')
    const findings = await cluster.runUntilSettled(examineProblems(cluster.client, [id], true))
    t.match(JSON.stringify(findings), 'a disk or folder is missing')
    cluster.takeDown(id, 'kill')
    await cluster.up(id)
    t.strictSame(await cluster.waiting(), ['missing'], 'also after a restart')
    await cluster.restartSwapped(id, path)
    t.equal(await cluster.count(), partitionCount * RECORD_COUNT)
    await cluster.restartSwapped(id, path)
    await cluster.acceptLoss()
    await cluster.down(id)
    await cluster.up(id)
    t.equal(await cluster.count(), (partitionCount - 1) * RECORD_COUNT)
  })
}

await t.test('a partition whose folder has been emptied waits', async (t) => {
  const cluster = await start([[1]])
  await cluster.down(1)
  const disk = new StoppedDisk(cluster.node(1))
  for (const path of disk.files('/data/t-0')) disk.remove(path)
  await cluster.up(1)
  t.strictSame(await cluster.waiting(), ['missing'])
  await cluster.acceptLoss()
  t.equal(await cluster.count(), 0)
})

await t.test('a directory that returns to log.dirs after its loss was accepted has its log set aside', async (t) => {
  const cluster = await start([[1], [1]], { properties: TWO })
  await cluster.fill('t')
  await cluster.down(1)
  cluster.overrides = { 'log.dirs': '/a' }
  await cluster.up(1)
  t.strictSame(await cluster.waiting(), ['missing'])
  await cluster.acceptLoss()
  await cluster.fill('t')
  await cluster.down(1)
  cluster.overrides = {}
  await cluster.up(1)
  t.equal(await cluster.count(), 4 * RECORD_COUNT)
  t.match(cluster.logLines(1).join('\n'), /a partition lies in two .* in=\/b served=\/a\/t-/)
})

await t.test('a folder that was moved off a removed disk is served', async (t) => {
  const cluster = await start([[1], [1]], { properties: TWO })
  await cluster.down(1)
  cluster.node(1).disk.move('/b/t-1', '/a/t-1')
  cluster.overrides = { 'log.dirs': '/a' }
  await cluster.up(1)
  t.equal(await cluster.count(), 2 * RECORD_COUNT)
})

await t.test('a single node does not start without its first disk, even if the second has no partition', async (t) => {
  const cluster = await start([[1]], { properties: TWO })
  cluster.takeDown(1, 'kill')
  cluster.swap(1, '/a')
  for (const attempt of ['first', 'second']) await t.rejects(cluster.start(1), /mount its disk/, attempt)
})

await t.test('a partition waits for the disk of its last in-sync replica', async (t) => {
  const cluster = await start([[2, 3]])
  await cluster.down(3)
  await cluster.fill('t')
  await cluster.restartSwapped(2)
  await cluster.up(3)
  t.strictSame(await cluster.waiting(), ['missing,running'])
  await cluster.restartSwapped(2)
  t.equal(await cluster.count(), 2 * RECORD_COUNT)
  await cluster.down(3)
  await cluster.restartSwapped(2)
  await cluster.up(3)
  await cluster.acceptLoss()
  t.equal(await cluster.count(), 2 * RECORD_COUNT, 'the operator gets the best of the other logs')
})

for (const [path, outage, isFilled] of [
  ['/data', 'stop', true],
  ['/data', 'kill', true],
  ['/data', 'kill', false],
  ['/data/t-0', 'stop', true],
] as const) {
  const partition = isFilled ? 'a partition' : 'an empty partition'
  await t.test(`${partition} waits while all replicas lack ${path} after a ${outage}`, async (t) => {
    const ids = [1, 2, 3]
    const cluster = await start([ids], { etcdMembers: 1, minIsr: 2, isFilled })
    const restartAll = async () => {
      if (outage === 'stop') await cluster.down(...ids)
      else for (const id of ids) cluster.takeDown(id, outage)
      for (const id of ids) cluster.swap(id, path)
      await cluster.up(...ids)
    }
    await restartAll()
    t.match(await cluster.waiting(), [/missing/])
    await restartAll()
    t.strictSame([await cluster.waiting(), await cluster.count()], [[], isFilled ? RECORD_COUNT : 0])
  })
}

await t.test(
  'the disk of the last leader is replaced without an operator if another replica is complete',
  async (t) => {
    const cluster = await start([[2, 3]], { minIsr: 2 })
    cluster.takeDown(3, 'crash')
    await cluster.simulation.run(15_000)
    cluster.wipe(2)
    await cluster.up(2)
    await cluster.up(3)
    t.strictSame([await cluster.count(), (await cluster.partitions())[0]!.isr.length], [RECORD_COUNT, 2])
  },
)

await t.test('a returning disk does not hide what was acknowledged on its mount point alone', async (t) => {
  const cluster = await start([[2, 3]])
  await cluster.restartSwapped(2)
  await cluster.down(3)
  await cluster.fill('t')
  await cluster.restartSwapped(2)
  await cluster.down(2)
  await cluster.up(2, 3)
  t.strictSame(await cluster.waiting(), ['missing,running'])
  await cluster.restartSwapped(2)
  t.equal(await cluster.count(), 2 * RECORD_COUNT)
  await cluster.restartSwapped(2)
  await cluster.down(3)
  t.equal(await cluster.count(), 2 * RECORD_COUNT, 'the old disk catches up once another replica leads')
})
