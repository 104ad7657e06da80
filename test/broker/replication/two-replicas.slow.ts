// Either of two replicas serves after a power failure, unless the other has committed alone or there is a sign of a
// loss. With min.insync.replicas=2 it needs a second replica, which may be a new one. No timer ends a wait.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import { batchOf, countLines, put, read, setAsideKeys, stop, UNCLEAN } from './compacted.ts'
import { KEYS, powerFailure, SEGMENT, servingAfterStart } from './majority.ts'
import { Replicated } from './replicated.ts'

const CONTROLLER_ID = 1

async function twoReplicas({ replicas = [2, 3], configs = {} } = {}) {
  const properties = { 'milena.journal.size': '0' }
  const cluster = await Replicated.with(replicas, { 'min.insync.replicas': '1', ...configs }, properties)
  for (const key of KEYS) await put(cluster, key, 'value')
  return cluster
}

async function loseNode(cluster: Replicated, id: number) {
  cluster.takeDown(id, 'crash')
  await cluster.until(({ isr }) => !isr.includes(id))
}

async function checkServes(t, cluster: Replicated, ids: readonly number[], keys = KEYS) {
  const leaderId = await servingAfterStart(cluster, ids)
  t.not(leaderId, null)
  await put(cluster, 'after', 'value')
  t.strictSame((await read(cluster, leaderId!)).live, [...keys, 'after'].sort())
  t.equal(countLines(cluster, UNCLEAN), 0)
}

for (const [survivorId, deadId] of [
  [2, 3],
  [3, 2],
]) {
  await t.test(`node ${survivorId} returns alone after a power failure`, async (t) => {
    const cluster = await twoReplicas()
    await powerFailure(cluster)
    await checkServes(t, cluster, [survivorId])
  })

  await t.test(`node ${survivorId} loses power first, and returns alone`, async (t) => {
    const cluster = await twoReplicas()
    // The follower learns the high watermark meanwhile. As the next leader, it would otherwise commit the rest alone.
    await cluster.simulation.run(1000)
    for (const id of [survivorId, deadId]) await loseNode(cluster, id)
    await checkServes(t, cluster, [survivorId])
  })

  await t.test(`node ${survivorId} is idle since the loss of the other, and then loses power`, async (t) => {
    const cluster = await twoReplicas()
    await loseNode(cluster, deadId)
    await powerFailure(cluster)
    await checkServes(t, cluster, [survivorId])
  })

  await t.test(`node ${survivorId} is no quorum with a minimum of 2, until it gets a new replica`, async (t) => {
    const cluster = await twoReplicas({ configs: { 'min.insync.replicas': '2' } })
    await powerFailure(cluster)
    t.equal(await servingAfterStart(cluster, [survivorId]), null)
    await cluster.reassign([survivorId, CONTROLLER_ID])
    await checkServes(t, cluster, [survivorId, CONTROLLER_ID])
  })

  await t.test(`node ${survivorId} has committed alone, and then loses power`, async (t) => {
    const cluster = await twoReplicas()
    await loseNode(cluster, deadId)
    await put(cluster, 'alone', 'value')
    await powerFailure(cluster)
    await checkServes(t, cluster, [survivorId], [...KEYS, 'alone'])
  })
}

await t.test('a leader that has committed alone is awaited', async (t) => {
  const cluster = await twoReplicas()
  await loseNode(cluster, 3)
  await put(cluster, 'alone', 'value')
  await powerFailure(cluster)
  t.equal(await servingAfterStart(cluster, [3]), null)
  await checkServes(t, cluster, [2, 3], [...KEYS, 'alone'])
})

/** Both replicas have `late`. Resolves to a copy of node 3's directory from a clean stop before that. */
async function writeAfterBackup(cluster: Replicated) {
  await stop(cluster, 3)
  const backup = StoppedDisk.copyOf(cluster, 3)
  await servingAfterStart(cluster, [3])
  await put(cluster, 'late', 'value')
  return backup
}

const LOSSES = {
  'an empty disk': (disk: StoppedDisk) => disk.restore(new Map()),
  'a directory from an earlier clean stop': (disk: StoppedDisk, backup) => disk.restore(backup),
  'a damaged record'(disk: StoppedDisk) {
    const bytes = Buffer.from(disk.read(SEGMENT))
    bytes[bytes.indexOf('late')]++
    disk.write(SEGMENT, bytes)
  },
}

for (const [what, lose] of Object.entries(LOSSES)) {
  await t.test(`a replica with ${what} waits for the other`, async (t) => {
    const cluster = await twoReplicas()
    cluster.expectsErrors = true
    const backup = await writeAfterBackup(cluster)
    await put(cluster, 'later', 'value')
    await powerFailure(cluster)
    lose(new StoppedDisk(cluster.node(3)), backup)
    t.equal(await servingAfterStart(cluster, [3]), null)
    await checkServes(t, cluster, [2, 3], [...KEYS, 'late', 'later'])
  })
}

await t.test('a replica that has silently lost records leads alone, and the other sets them aside', async (t) => {
  const cluster = await twoReplicas()
  cluster.expectsErrors = true
  const snapshot = StoppedDisk.copyOf(cluster, 3)
  await put(cluster, 'late', 'value')
  await powerFailure(cluster)
  new StoppedDisk(cluster.node(3)).restore(snapshot)
  t.equal(await servingAfterStart(cluster, [3]), 3)
  await checkServes(t, cluster, [2, 3])
  t.strictSame(setAsideKeys(cluster, 2), ['late'])
})

await t.test('with min.insync.replicas=2, a replica that has silently lost records waits for the other', async (t) => {
  const cluster = await twoReplicas({ configs: { 'min.insync.replicas': '2' } })
  cluster.expectsErrors = true
  const snapshot = StoppedDisk.copyOf(cluster, 3)
  await put(cluster, 'late', 'value')
  await powerFailure(cluster)
  new StoppedDisk(cluster.node(3)).restore(snapshot)
  t.equal(await servingAfterStart(cluster, [3]), null)
  await checkServes(t, cluster, [2, 3], [...KEYS, 'late'])
})

await t.test('a leader that is alone and idle responds to a read that needs a confirmed leadership', async (t) => {
  const cluster = await twoReplicas()
  await loseNode(cluster, 3)
  const { errorCode } = await (await cluster.connect(2)).fetch('t', 1000, { maxWaitMs: 0 })
  t.equal(errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
})

await t.test(
  'without fsyncs, a crashed leader waits for a follower that has died earlier, or an operator',
  async (t) => {
    const cluster = await twoReplicas({ configs: { 'milena.flush.on.acks.all': 'false' } })
    await loseNode(cluster, 3)
    await powerFailure(cluster)
    t.equal(await servingAfterStart(cluster, [2]), null)
    await cluster.endWait()
    t.equal(await servingAfterStart(cluster, [2]), 2)
  },
)

for (const replicas of [
  [CONTROLLER_ID, 2],
  [2, CONTROLLER_ID],
]) {
  await t.test(`with the replicas ${replicas}, writes go on after a clean stop of the only controller`, async (t) => {
    const cluster = await twoReplicas({ replicas })
    await stop(cluster, CONTROLLER_ID)
    await cluster.simulation.run(1000)
    const client = await cluster.connect(2)
    t.equal((await client.produce('t', batchOf(cluster, 'after', 'value'))).errorCode, ErrorCode.NONE)
  })
}
