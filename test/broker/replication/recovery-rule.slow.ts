// A replica replaces its log only by a complete one, and keeps what that one lacks. Node 1 is the controller, and node
// 2 leads at first.

import t from 'tap'
import { checkpointText } from '../../../storage/checkpoint.ts'
import { damageOnDisks } from '../../sim/cluster/stored-logs.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import {
  CONFIGS,
  compact,
  countLines,
  hasLogged,
  isServed,
  PROPERTIES,
  put,
  REPLACED,
  read,
  reportAlone,
  setAsideKeys,
  stagedFolder,
  stop,
  stopBoth,
  UNCLEAN,
} from './compacted.ts'
import { dropDamage } from './dropped-damage.ts'
import { Replicated } from './replicated.ts'

const LARGE = 'v'.repeat(900_000)
const KEYS = ['a', 'b', 'c']

async function start(configs = {}, properties = {}, value = 'v') {
  const cluster = await Replicated.with([2, 3], configs, { ...PROPERTIES, ...properties })
  cluster.expectsErrors = true
  for (const key of KEYS) await put(cluster, key, value)
  return cluster
}

/** Resolves to the keys of both replicas once they are in sync. */
async function settled(cluster: Replicated) {
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.simulation.run(600)
  return [(await read(cluster, 2)).live, (await read(cluster, 3)).live]
}

/**
 * Node 3 is down, and alone has `late`. Node 2 runs from a snapshot. With min.insync.replicas=1 it waits only for a
 * sign of a loss, which a snapshot from an earlier clean stop has.
 */
async function withLeaderFromSnapshot(minInsyncReplicas: number) {
  const cluster = await start({ 'min.insync.replicas': String(minInsyncReplicas) })
  if (minInsyncReplicas === 1) await stop(cluster, 2)
  const snapshot = StoppedDisk.copyOf(cluster, 2)
  await settled(cluster)
  await put(cluster, 'late', 'v')
  await stop(cluster, 3)
  if (minInsyncReplicas === 1) await reportAlone(cluster, 2)
  cluster.takeDown(2, 'kill')
  new StoppedDisk(cluster.node(2)).restore(snapshot)
  await cluster.startAll([2])
  await cluster.simulation.run(15_000)
  return cluster
}

for (const [place, minInsyncReplicas] of Object.entries({ 'the controller': 2, 'the elected replica': 1 })) {
  await t.test(`an operator ends the wait of ${place}, and the late records are set aside`, async (t) => {
    const cluster = await withLeaderFromSnapshot(minInsyncReplicas)
    await cluster.endWait()
    await cluster.simulation.run(2000)
    await stop(cluster, 2)
    await cluster.startAll([2])
    await cluster.simulation.run(500)
    t.equal(countLines(cluster, UNCLEAN), 1, 'a clean restart is no second unclean election')
    t.strictSame(await settled(cluster), [KEYS, KEYS])
    t.strictSame(setAsideKeys(cluster, 3), ['late'])
  })

  await t.test(`no timer ends the wait of ${place}, so nothing is lost`, async (t) => {
    const cluster = await withLeaderFromSnapshot(minInsyncReplicas)
    await cluster.simulation.run(330_000)
    t.notOk(await isServed(cluster, 2))
    t.strictSame((await settled(cluster))[0], [...KEYS, 'late'])
    t.equal(countLines(cluster, UNCLEAN), 0)
  })
}

await t.test('the only surviving log is elected as soon as every replica has responded', async (t) => {
  const cluster = await start()
  await stopBoth(cluster)
  new StoppedDisk(cluster.node(2)).write('/data/t-0/00000000000000000000.log', '')
  await cluster.startAll([2])
  await cluster.simulation.run(5000)
  t.equal((await cluster.state()).leaderId, -1)
  t.strictSame(await settled(cluster), [KEYS, KEYS])
  t.strictSame([(await cluster.state()).leaderId, countLines(cluster, UNCLEAN)], [3, 1])
})

/** Node 3 is down, and has to replace its log when it returns. */
async function withCompactedLeader(value = 'v') {
  const configs = { ...CONFIGS, 'unclean.leader.election.enable': 'true' }
  const cluster = await start(configs, { 'replica.fetch.max.bytes': '1' }, value)
  await stop(cluster, 3)
  await compact(cluster)
  return cluster
}

await t.test('a follower whose leader is lost during a copy still has its log', async (t) => {
  const cluster = await withCompactedLeader()
  cluster.beginStart(3)
  await cluster.runUntil(() => stagedFolder(cluster, 3) !== undefined)
  cluster.takeDown(2, 'kill')
  await cluster.until(({ leaderId }) => leaderId === 3)
  await cluster.simulation.run(1000)
  t.strictSame((await read(cluster, 3)).live, KEYS)
  t.equal(stagedFolder(cluster, 3), undefined, 'and the partial copy is removed')
})

await t.test('a power failure before each rename of a swap leaves the old log or the new one', async (t) => {
  for (const [renameCount, keys] of [KEYS, KEYS, [...KEYS, 'filler']].entries()) {
    const cluster = await withCompactedLeader()
    let left = renameCount
    cluster.beginStart(3)
    cluster.node(3).disk.fault = (operation, path) => {
      if (operation === 'rename' && /^\/data\/t-0[^/]*$/.test(path)) left--
      return left < 0 ? 'failed' : null
    }
    await cluster.runUntil(() => left < 0)
    cluster.takeDown(3, 'crash')
    cluster.takeDown(2, 'kill')
    cluster.node(3).disk.fault = null
    await cluster.startAll([3])
    await cluster.until(({ leaderId }) => leaderId === 3)
    await cluster.simulation.run(500)
    t.strictSame((await read(cluster, 3)).live, keys, `after ${renameCount} renames`)
  }
})

/** The leader removes a tombstone that node 3 has missed, so that node cannot keep its segments. */
async function purge(cluster: Replicated, key = 'deleted') {
  await cluster.reassign([2])
  await put(cluster, key, null)
  await compact(cluster)
  await cluster.reassign([2, 3])
}

function limitSpace(cluster: Replicated, id: number, freeSize: number) {
  const { disk } = cluster.node(id)
  disk.options.capacity = disk.usedSize + freeSize
}

function damage(cluster: Replicated, id: number, text: string) {
  const path = '/data/t-0/00000000000000000000.log'
  const { disk } = cluster.node(id)
  disk.flipBit(path, Buffer.from(disk.bytes(path)).indexOf(text), 0)
}

await t.test(
  'a follower that has missed no tombstone keeps its segments, also after its leader restarts',
  async (t) => {
    const cluster = await withCompactedLeader(LARGE)
    await stop(cluster, 2)
    await cluster.startAll([2])
    limitSpace(cluster, 3, 2_500_000)
    t.strictSame((await settled(cluster))[1], [...KEYS, 'filler'])
    t.notOk(hasLogged(cluster, 3, 'copies the log anew'))
  },
)

await t.test('a copy from the start waits for disk space', async (t) => {
  const cluster = await withCompactedLeader(LARGE)
  await purge(cluster)
  limitSpace(cluster, 3, 2_500_000)
  await cluster.startAll()
  await cluster.simulation.run(3000)
  t.ok(hasLogged(cluster, 3, 'bytes of free space'))
  t.equal(stagedFolder(cluster, 3), undefined)
  delete cluster.node(3).disk.options.capacity
  t.strictSame((await settled(cluster))[1], [...KEYS, 'filler'])
})

await t.test('a follower that has missed a tombstone brings no key back to its damaged leader', async (t) => {
  const cluster = await withCompactedLeader('early')
  await purge(cluster, 'c')
  await stop(cluster, 2)
  damage(cluster, 2, 'early')
  await cluster.startAll([2])
  await cluster.startAll()
  await cluster.simulation.run(5000)
  t.strictSame((await cluster.state()).isr, [2])
  t.strictSame(await dropDamage(cluster), [3])
  for (const live of await settled(cluster)) t.strictSame(live, ['a', 'b', 'filler'])
})

await t.test('two damaged replicas are not put together if one has removed a tombstone', async (t) => {
  const cluster = await start(CONFIGS, { 'milena.scrub.period.ms': '1000' }, 'early')
  const configs = [{ name: 'log.cleaner.backoff.ms', configOperation: 0, value: '3600000' }]
  const resources = [{ resourceType: 4, resourceName: '3', configs }]
  await (await cluster.connect(3)).request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  await cluster.simulation.run(1000)
  await put(cluster, 'c', null)
  await compact(cluster)
  t.strictSame(
    [(await read(cluster, 2)).stored.includes('c'), (await read(cluster, 3)).stored.includes('c')],
    [false, true],
  )
  await stopBoth(cluster)
  // Node 3 loses the tombstone. Node 2 cannot be patched, because each write to that file fails. A failed write is
  // partial, so the damage is at the end of its batch.
  cluster.node(3).disk.unlink('/data/t-0/00000000000000000003.log')
  damage(cluster, 2, 'y\0')
  cluster.node(2).disk.fault = (operation, path) =>
    operation === 'write' && /t-0.0+\.log$/.test(path) ? 'failed' : null
  await cluster.startAll()
  await cluster.simulation.run(15_000)
  t.ok(hasLogged(cluster, 3, 'could bring deleted keys back'))
  cluster.node(2).disk.fault = null
  await cluster.simulation.run(35_000)
  for (const live of await settled(cluster)) t.strictSame(live, ['a', 'b', 'filler'])
})

await t.test('a follower rejoins although it has the same damage as its leader', async (t) => {
  const cluster = await withCompactedLeader('early')
  for (const id of [2, 3]) damage(cluster, id, 'early')
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 2)
  t.equal(countLines(cluster, REPLACED), 1)
})

await t.test('an elected replica without space for the records that it lacks lets their source lead', async (t) => {
  const cluster = await start()
  const snapshot = StoppedDisk.copyOf(cluster, 2)
  for (const key of KEYS) await put(cluster, key, LARGE)
  await cluster.simulation.run(1000)
  await stopBoth(cluster)
  new StoppedDisk(cluster.node(2)).restore(snapshot)
  limitSpace(cluster, 2, 2_500_000)
  await cluster.startAll()
  await cluster.until(({ leaderId }) => leaderId === 3)
  await cluster.simulation.run(500)
  t.equal((await cluster.valuesAt(3)).length, 2 * KEYS.length)
})

await t.test('two replicas of a compacted log that have lost different segments repair each other', async (t) => {
  const cluster = await start({ ...CONFIGS, 'min.cleanable.dirty.ratio': '1' }, { 'milena.scrub.period.ms': '1000' })
  for (const key of ['d', 'e', 'f']) await put(cluster, key, 'v')
  await cluster.simulation.run(2000)
  cluster.node(2).disk.unlink('/data/t-0/00000000000000000001.log')
  cluster.node(3).disk.unlink('/data/t-0/00000000000000000003.log')
  await stopBoth(cluster)
  await cluster.startAll()
  await cluster.simulation.run(20_000)
  t.equal(await damageOnDisks(cluster), undefined)
  for (const live of await settled(cluster)) t.strictSame(live, [...KEYS, 'd', 'e', 'f'])
})

await t.test('a log that release 0.3 has listed as an unfinished copy is not elected', async (t) => {
  const cluster = await start()
  await stopBoth(cluster)
  new StoppedDisk(cluster.node(2)).write('/data/.milena-unfinished-copies', checkpointText(['t-0 9']))
  await cluster.startAll([2])
  await cluster.simulation.run(5000)
  t.equal((await cluster.state()).leaderId, -1)
  t.strictSame(await settled(cluster), [KEYS, KEYS])
  t.notOk(cluster.node(2).host.disk.exists('/data/.milena-unfinished-copies'))
})

await t.test('a log that release 0.3 has listed as a partial copy is replaced', async (t) => {
  const cluster = await start()
  await stop(cluster, 3)
  await put(cluster, 'c', 'later')
  new StoppedDisk(cluster.node(3)).write('/data/.milena-copied-gaps', checkpointText(['t-0 0']))
  t.strictSame(await settled(cluster), [KEYS, KEYS])
  t.equal(countLines(cluster, REPLACED), 1)
  t.notOk(cluster.node(3).host.disk.exists('/data/.milena-copied-gaps'))
})
