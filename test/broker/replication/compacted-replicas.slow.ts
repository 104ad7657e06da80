// Replicas of a compacted topic end with the same contents, whatever one of them has missed.

import t from 'tap'
import { readOffsetCheckpoint } from '../../../storage/checkpoint.ts'
import { CLEANER_OFFSET_CHECKPOINT, leadingOffset } from '../../../storage/file-names.ts'
import { withConstants } from '../../harness/constants.ts'
import { move } from '../../harness/log-dirs.ts'
import { damageOnDisks, storedBatches, storedSegments } from '../../sim/cluster/stored-logs.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import {
  batchOf,
  CONFIGS,
  compact,
  countLines,
  hasLogged,
  PROPERTIES,
  put,
  REPLACED,
  read,
  stagedFolder,
  stop,
} from './compacted.ts'
import { Replicated } from './replicated.ts'

const COPIES_ANEW = 'a replica may have missed tombstones, and copies the log anew'
const HELD_BACK = 'tombstones are kept until all replicas of the partition are in sync'
const start = (configs = {}, properties = {}) =>
  Replicated.with([1, 2, 3], { ...CONFIGS, ...configs }, { ...PROPERTIES, ...properties })

async function rejoin(cluster: Replicated) {
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 3)
  await cluster.simulation.run(600)
}

/** Node 3 holds `user`, and is stopped before it is deleted. */
async function missDeletion(configs = {}, properties = {}) {
  const cluster = await start(configs, properties)
  await put(cluster, 'kept', 'k')
  await put(cluster, 'user', 'u')
  await stop(cluster, 3)
  await put(cluster, 'user', null)
  return cluster
}

for (const policy of ['compact', 'compact,delete']) {
  await t.test(`${policy}: a tombstone stays until the absent replica has it, and is then removed`, async (t) => {
    const cluster = await missDeletion({ 'cleanup.policy': policy })
    await compact(cluster)
    for (const id of [1, 2]) t.strictSame((await read(cluster, id)).stored, ['filler', 'kept', 'user'])
    t.equal(cluster.countLogged(HELD_BACK), 2, 'the leader and the follower say so, once')
    await rejoin(cluster)
    t.strictSame((await read(cluster, 3)).live, ['filler', 'kept'])
    t.equal(cluster.countLogged(COPIES_ANEW), 0, 'the replica keeps its segments')
    await compact(cluster)
    for (const id of [1, 2, 3]) t.strictSame((await read(cluster, id)).stored, ['filler', 'kept'])
  })
}

await t.test('a tombstone that is held back gets its horizon as soon as the replica is back', async (t) => {
  const cluster = await missDeletion()
  await compact(cluster)
  await rejoin(cluster)
  await put(cluster, 'filler', 'x')
  await cluster.simulation.run(150)
  t.strictSame((await read(cluster, 1)).stored, ['filler', 'kept'], 'one further round removes it')
})

await t.test('a replica that gets its partition back with its old folder copies the log anew', async (t) => {
  const cluster = await missDeletion()
  await cluster.reassign([1, 2])
  await compact(cluster)
  t.strictSame((await read(cluster, 1)).stored, ['filler', 'kept'], 'the reassignment has freed the tombstone')
  await cluster.configure({ 'cleanup.policy': 'delete' })
  await cluster.reassign([1, 2, 3])
  await rejoin(cluster)
  t.strictSame((await read(cluster, 3)).live, ['filler', 'kept'], 'although the topic is no longer compacted')
  t.equal(cluster.countLogged(COPIES_ANEW), 1)
  cluster.takeDown(3, 'crash')
  await rejoin(cluster)
  t.strictSame((await read(cluster, 3)).live, ['filler', 'kept'], 'the copy survives a crash')
})

await t.test('a follower that has removed a tombstone knows so as a leader, also after a restart', async (t) => {
  const cluster = await missDeletion()
  await cluster.reassign([1, 2])
  await compact(cluster)
  await stop(cluster, 2)
  await cluster.startAll([2])
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.reassign([2])
  await cluster.until(({ leaderId }) => leaderId === 2)
  await cluster.reassign([2, 1, 3])
  await rejoin(cluster)
  for (const id of [1, 2, 3]) t.strictSame((await read(cluster, id)).live, ['filler', 'kept'])
})

await t.test("a new copy lowers the cleaner's checkpoint", async (t) => {
  const cluster = await start()
  await compact(cluster)
  await put(cluster, 'user', 'u')
  await stop(cluster, 3)
  await cluster.reassign([1, 2])
  await compact(cluster)
  await put(cluster, 'user', null)
  await compact(cluster)
  const cleanedOffset = () =>
    readOffsetCheckpoint(cluster.node(3).restart().disk, `/data/${CLEANER_OFFSET_CHECKPOINT}`).get('t')?.get(0) ?? 0
  t.ok(cleanedOffset() > 0)
  await cluster.configure({ 'min.cleanable.dirty.ratio': '1' })
  await cluster.reassign([1, 2, 3])
  await rejoin(cluster)
  cluster.takeDown(3, 'crash')
  t.equal(cleanedOffset(), 0)
})

for (const committed of [true, false]) {
  for (const isReassigned of [false, true]) {
    const how = isReassigned ? 'that was reassigned away' : 'that was away'
    await t.test(`a replica ${how} learns that a transaction has ${committed ? 'committed' : 'aborted'}`, async (t) => {
      const cluster = await start()
      const client = await cluster.connect(1)
      const transactionalId = 'id'
      await client.request('FindCoordinator', 4, { keyType: 1, coordinatorKeys: [transactionalId] })
      await cluster.simulation.run(100)
      const { leaderId } = (await cluster.partitions()).find(({ topic }) => topic === '__transaction_state')!
      const coordinator = await cluster.connect(leaderId)
      const away = leaderId === 3 ? 2 : 3
      const init = await coordinator.request('InitProducerId', 4, { transactionalId, transactionTimeoutMs: 60_000 })
      const producer = { producerId: init.producerId, producerEpoch: init.producerEpoch }
      const records = batchOf(cluster, 'order', 'o', { ...producer, transactional: true, baseSequence: 0 })
      const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
      await client.request('Produce', 12, { acks: -1, timeoutMs: 10_000, transactionalId, topicData })
      await stop(cluster, away)
      t.equal((await coordinator.request('EndTxn', 5, { transactionalId, ...producer, committed })).errorCode, 0)
      if (committed) await put(cluster, 'order', 'replaced')
      if (isReassigned) await cluster.reassign([1, 5 - away])
      await compact(cluster)
      t.equal((await read(cluster, 1)).stored.includes('marker'), !isReassigned)
      if (isReassigned) await cluster.reassign([1, 2, 3])
      await rejoin(cluster)
      const live = committed ? ['filler', 'order'] : ['filler']
      const found = await read(cluster, away)
      t.strictSame([found.live, found.isStable], [live, true])
    })
  }
}

const segmentPath = (offset: number) => `/data/t-0/${String(offset).padStart(20, '0')}.log`
const REPAIRED = 'damaged batches were replaced from another replica'

/** `user` at offset 0 and its tombstone at 21, each record in a segment of its own. Nothing is compacted yet. */
async function withDistantTombstone(properties = {}, fillerSize = 1) {
  const cluster = await start({ 'min.cleanable.dirty.ratio': '1' }, { 'replica.fetch.max.bytes': '1', ...properties })
  await put(cluster, 'user', 'u')
  for (let count = 0; count < 20; count++) await put(cluster, 'filler', 'x'.repeat(fillerSize))
  await put(cluster, 'user', null)
  await put(cluster, 'filler', 'x')
  return cluster
}

/** Node 3 is wiped, and frozen when it has copied `user` but not its tombstone. */
async function freezeInCopy(cluster: Replicated) {
  cluster.wipe(3)
  cluster.beginStart(3)
  const { disk } = cluster.node(3).host
  await cluster.runUntil(() => disk.exists(segmentPath(2)))
  cluster.node(3).pause()
}

/** The scrub finds that a segment of the node is gone. */
async function loseSegment(cluster: Replicated, id: number) {
  cluster.expectsErrors = true
  cluster.node(id).disk.unlink(segmentPath(10))
  await cluster.configure({ 'milena.scrub.period.ms': '1000' }, id)
}

await t.test('a wiped replica that copies slowly misses no tombstone', async (t) => {
  const cluster = await withDistantTombstone()
  await freezeInCopy(cluster)
  await cluster.configure({ 'min.cleanable.dirty.ratio': '0' })
  await compact(cluster)
  cluster.node(3).resume()
  await rejoin(cluster)
  t.strictSame((await read(cluster, 3)).live, ['filler'])
  t.equal(cluster.countLogged(COPIES_ANEW), 0, 'its copy is not begun again')
})

await t.test('a copy ends although the high watermark of a restarted leader lies below its gaps', async (t) => {
  const properties = { 'replica.fetch.max.bytes': '1', 'replica.high.watermark.checkpoint.interval.ms': '3600000' }
  const configs = { ...CONFIGS, 'min.insync.replicas': '2' }
  const cluster = await Replicated.with([2, 3], configs, { ...PROPERTIES, ...properties })
  await put(cluster, 'kept', 'k')
  await put(cluster, 'user', 'u')
  await put(cluster, 'user', null)
  await compact(cluster)
  t.strictSame((await read(cluster, 2)).stored, ['filler', 'kept'])
  await stop(cluster, 3)
  cluster.wipe(3)
  cluster.takeDown(2, 'crash')
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.simulation.run(600)
  t.strictSame((await read(cluster, 3)).live, ['filler', 'kept'])
  t.equal(cluster.countLogged(REPLACED), 1)
})

await t.test('a copy begins again when its leader is repaired from a replica that has purged more', async (t) => {
  const cluster = await withDistantTombstone()
  await cluster.configure({ 'log.cleaner.backoff.ms': '3600000' }, 1)
  await cluster.simulation.run(200)
  await cluster.configure({ 'min.cleanable.dirty.ratio': '0' })
  await compact(cluster)
  t.strictSame([(await read(cluster, 1)).stored, (await read(cluster, 2)).stored], [['filler', 'user'], ['filler']])
  await freezeInCopy(cluster)
  await loseSegment(cluster, 1)
  await cluster.runUntil(() => hasLogged(cluster, 1, REPAIRED))
  cluster.node(3).resume()
  await rejoin(cluster)
  t.strictSame((await read(cluster, 3)).live, ['filler'])
})

await t.test('the source of a slow repair keeps its tombstones until the repair ends', async (t) => {
  using _ = withConstants({ repairBytesPerSecond: 200_000 })
  // The repair takes two reads, and pauses for seconds between them.
  const cluster = await withDistantTombstone({}, 70_000)
  await loseSegment(cluster, 3)
  await cluster.runUntil(() => hasLogged(cluster, 3, 'ERROR'))
  await cluster.simulation.run(1000)
  await cluster.configure({ 'min.cleanable.dirty.ratio': '0' })
  await compact(cluster)
  await cluster.runUntil(() => hasLogged(cluster, 3, REPAIRED))
  t.strictSame((await read(cluster, 3)).live, ['filler'])
  await compact(cluster)
  t.strictSame((await read(cluster, 1)).stored, ['filler'], 'and removes them afterwards')
})

await t.test('after an unclean election, a replica gets back the records that it had compacted away', async (t) => {
  const cluster = await Replicated.with([2, 3], { ...CONFIGS, 'unclean.leader.election.enable': 'true' }, PROPERTIES)
  cluster.expectsErrors = true
  await put(cluster, 'user', 'u')
  await put(cluster, 'kept', 'k')
  await stop(cluster, 3)
  await put(cluster, 'user', 'lost')
  await compact(cluster)
  cluster.takeDown(2, 'crash')
  await cluster.startAll([3])
  await cluster.until(({ leaderId }) => leaderId === 3)
  await put(cluster, 'later', 'l')
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.simulation.run(600)
  for (const id of [2, 3]) t.strictSame((await read(cluster, id)).live, ['kept', 'later', 'user'])
})

/** Removes all records of a stopped node from the batch at `offset` on. */
function loseEnd(cluster: Replicated, id: number, offset: number) {
  const stopped = new StoppedDisk(cluster.node(id))
  for (const { path, endOffset } of storedSegments(cluster.node(id).disk, { topic: 't', partition: 0 })) {
    const bytes = stopped.read(path)
    const batch = storedBatches(bytes).find(({ baseOffset }) => baseOffset === offset)
    if (batch === undefined) continue
    stopped.write(path, bytes.subarray(0, batch.position))
    for (const name of cluster.node(id).disk.names('/data/t-0')) {
      if (leadingOffset(name) >= endOffset) stopped.remove(`/data/t-0/${name}`)
    }
    return
  }
  throw new Error(`node ${id} has no batch at ${offset}`)
}

/** Node 2 compacts `user` away in favour of offset 5, and loses its end. Node 3 is elected with offsets 0 to 2. */
async function cutAndElectUncleanly(lostOffset: number) {
  const cluster = await Replicated.with([2, 3], { ...CONFIGS, 'unclean.leader.election.enable': 'true' }, PROPERTIES)
  cluster.expectsErrors = true
  for (const key of ['user', 'kept1', 'kept2']) await put(cluster, key, 'v')
  await stop(cluster, 3)
  for (const key of ['lost1', 'lost2', 'user']) await put(cluster, key, 'lost')
  await compact(cluster)
  await stop(cluster, 2)
  loseEnd(cluster, 2, lostOffset)
  await cluster.startAll([3])
  await cluster.until(({ leaderId }) => leaderId === 3)
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.simulation.run(600)
  return cluster
}

await t.test('a compacted segment is not truncated, although damage has made it the last one', async (t) => {
  const cluster = await cutAndElectUncleanly(4)
  for (const id of [2, 3]) t.strictSame((await read(cluster, id)).live, ['kept1', 'kept2', 'user'])
  t.equal(countLines(cluster, REPLACED), 1)
})

await t.test('a compacted replica that has lost its end reports that it may lack earlier values', async (t) => {
  const cluster = await cutAndElectUncleanly(2)
  t.equal(countLines(cluster, 'it may also lack earlier values of their keys'), 1)
})

await t.test('a compacted replica that has lost its end needs no copy if the leader has the records', async (t) => {
  const cluster = await start()
  cluster.expectsErrors = true
  for (const key of ['user', 'kept1', 'kept2', 'user']) await put(cluster, key, 'v')
  await compact(cluster)
  await stop(cluster, 3)
  loseEnd(cluster, 3, 7)
  await rejoin(cluster)
  t.strictSame((await read(cluster, 3)).live, ['filler', 'kept1', 'kept2', 'user'])
  t.equal(countLines(cluster, COPIES_ANEW), 0)
})

/** Node 3 has copied the first gaps of node 2's log. The value of `user` that made them is on no other node. */
async function beginFirstCopy(sharedCount: number) {
  const properties = { 'replica.fetch.max.bytes': '1', 'replica.high.watermark.checkpoint.interval.ms': '3600000' }
  const configs = { ...CONFIGS, 'min.insync.replicas': '2', 'unclean.leader.election.enable': 'true' }
  const cluster = await Replicated.with([2, 3], configs, { ...PROPERTIES, ...properties })
  cluster.expectsErrors = true
  await cluster.startAll([1, 2, 3, 4])
  await cluster.reassign([2, 3, 4])
  await cluster.until(({ isr }) => isr.length === 3)
  await put(cluster, 'user', 'u')
  for (let index = 0; index <= sharedCount; index++) await put(cluster, `shared${index}`, 'v')
  await stop(cluster, 4)
  await put(cluster, 'user', 'lost')
  for (let index = 0; index < 20; index++) await put(cluster, `lost${index}`, 'v')
  await compact(cluster)
  await stop(cluster, 3)
  cluster.wipe(3)
  // The crash leaves the leader with a high watermark below its gaps.
  cluster.takeDown(2, 'crash')
  await cluster.startAll([2])
  await cluster.until(({ leaderId }) => leaderId === 2, 400_000)
  const launch = cluster.launch.bind(cluster)
  cluster.launch = (id) => launch(id, id === 3 ? { 'log.dirs': '/data,/other' } : {})
  cluster.beginStart(3)
  await cluster.runUntil(() => cluster.node(3).host.disk.exists(`${stagedFolder(cluster, 3)}/00000000000000000005.log`))
  return cluster
}

async function electUncleanly(cluster: Replicated) {
  cluster.wipe(2)
  await cluster.startAll([4])
  await cluster.simulation.run(30_000)
  await cluster.until(({ leaderId }) => leaderId === 4, 400_000)
}

const INTERRUPTIONS = {
  async 'a pause'(cluster: Replicated) {
    cluster.node(3).pause()
    await electUncleanly(cluster)
    cluster.node(3).resume()
  },
  async 'a crash'(cluster: Replicated) {
    cluster.takeDown(3, 'crash')
    await electUncleanly(cluster)
    await cluster.startAll([3])
  },
  async 'a move to another disk and a crash'(cluster: Replicated) {
    cluster.takeDown(2, 'crash')
    await move(await cluster.connect(3), 't', 0, '/other')
    await cluster.runUntil(() => cluster.node(3).host.disk.exists('/other/t-0'))
    await INTERRUPTIONS['a crash'](cluster)
  },
  async 'a pause in which the former leader returns'(cluster: Replicated) {
    cluster.node(3).pause()
    await electUncleanly(cluster)
    await cluster.startAll([2])
    await cluster.until(({ isr }) => isr.includes(2))
    await stop(cluster, 4)
    await cluster.until(({ leaderId }) => leaderId === 2)
    await cluster.startAll([4])
    await cluster.until(({ isr }) => isr.includes(4))
    cluster.node(3).resume()
  },
}

for (const [name, sharedCount] of [
  ['beyond', 0],
  ['at', 4],
  ['short of', 20],
]) {
  for (const [cause, interrupt] of Object.entries(INTERRUPTIONS)) {
    await t.test(`a first copy ${name} the end of an unclean leader begins again after ${cause}`, async (t) => {
      const cluster = await beginFirstCopy(sharedCount)
      await interrupt(cluster)
      await cluster.until(({ isr }) => isr.includes(3))
      await put(cluster, 'later', 'l')
      await cluster.simulation.run(600)
      for (const id of [4, 3]) t.ok((await read(cluster, id)).live.includes('user'), `node ${id}`)
    })
  }
}

await t.test('a repair corrects an epoch that was guessed too early, and followers catch up', async (t) => {
  const cluster = await Replicated.with([2, 3], CONFIGS, PROPERTIES)
  cluster.expectsErrors = true
  const rejoin = async () => {
    await cluster.startAll([2])
    await cluster.until(({ isr }) => isr.length === 2)
  }
  // Only node 2 compacts, and removes the last six batches of the first epoch.
  for (const id of [2, 3]) await cluster.configure({ 'log.cleaner.backoff.ms': '36000000' }, id)
  await cluster.simulation.run(300)
  await cluster.configure({ 'segment.bytes': '1048576', 'segment.ms': '36000000' })
  await put(cluster, 'b', 'v')
  for (let count = 0; count < 6; count++) await put(cluster, 'a', 'x'.repeat(400_000))
  await cluster.configure({ 'log.cleaner.backoff.ms': '100' }, 2)
  await stop(cluster, 2)
  await cluster.until(({ leaderId }) => leaderId === 3)
  await cluster.configure({ 'segment.ms': '1' })
  await rejoin()
  await put(cluster, 'c', 'v')
  await put(cluster, 'a', 'new')
  await compact(cluster)
  await cluster.configure({ 'cleanup.policy': 'delete' })

  for (const name of ['leader-epoch-checkpoint', '00000000000000000000.log']) {
    await stop(cluster, 2)
    new StoppedDisk(cluster.node(2)).remove(`/data/t-0/${name}`)
    await rejoin()
    await cluster.simulation.run(30_000)
  }
  t.equal(await damageOnDisks(cluster), undefined)

  await stop(cluster, 3)
  await cluster.until(({ leaderId }) => leaderId === 2)
  await cluster.reassign([2, 1])
  await cluster.simulation.run(1500)
  t.strictSame((await cluster.state()).isr, [2, 1])
  t.equal(countLines(cluster, 'log truncated'), 0)
})
