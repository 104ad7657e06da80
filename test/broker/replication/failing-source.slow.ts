// An elected replica learns that it lacks committed records, and their source fails during the copy.
// Node 1 is the controller. Node 2 is the last leader, and returns with a directory from a backup.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { Log } from '../../../storage/log/log.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import {
  countLines,
  hasLogged,
  isServed,
  put,
  putUnsynced,
  read,
  setAsideBytes,
  stop,
  stopBoth,
  UNCLEAN,
} from './compacted.ts'
import { Replicated } from './replicated.ts'

const SEGMENT = '/data/t-0/00000000000000000000.log'
const HIGH_WATERMARKS = '/data/replication-offset-checkpoint'
const KEYS = Array.from({ length: 6 }, (_, index) => `key${index}`)
/** A copy reads a megabyte at a time, so each record with this value takes a request. */
const LARGE = 'v'.repeat(600_000)
const WAIT_MS = 5000
const PROPERTIES = { 'milena.journal.size': '0' }

/** Node 3 runs and has all keys. Node 2 is down and has the first two. */
async function withOldLeader() {
  const cluster = await Replicated.with([2, 3], {}, PROPERTIES)
  cluster.expectsErrors = true
  for (const key of KEYS.slice(0, 2)) await put(cluster, key, 'v')
  for (const id of [3, 2]) await stop(cluster, id)
  const backup = StoppedDisk.copyOf(cluster, 2)
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 2)
  for (const key of KEYS.slice(2)) await put(cluster, key, LARGE)
  await cluster.simulation.run(1000)
  await stopBoth(cluster)
  new StoppedDisk(cluster.node(2)).restore(backup)
  await cluster.startAll([3])
  return cluster
}

function damageSource(cluster: Replicated) {
  const { disk } = cluster.node(3)
  disk.flipBit(SEGMENT, Buffer.from(disk.bytes(SEGMENT)).indexOf('key3'), 0)
  cluster.beginStart(2)
}

async function killSourceDuringCopy(cluster: Replicated) {
  cluster.beginStart(2)
  await cluster.runUntil(() => Buffer.from(cluster.node(2).disk.bytes(SEGMENT)).includes('key2'))
  cluster.takeDown(3, 'kill')
}

const WAYS_OUT = {
  'allows unclean elections': (cluster) => cluster.configure({ 'unclean.leader.election.enable': 'true' }),
  async 'unregisters it'(cluster) {
    await (await cluster.connect(1)).request('UnregisterBroker', 0, { brokerId: 3 })
  },
}

await t.test('no timer ends the wait for a source that is known to have committed records', async (t) => {
  const cluster = await withOldLeader()
  await killSourceDuringCopy(cluster)
  await cluster.simulation.run(6 * WAIT_MS)
  t.notOk(await isServed(cluster, 2))
  t.ok(hasLogged(cluster, 2, 'cannot copy the records that it lacks'))
  await stop(cluster, 2)
  cluster.beginStart(2)
  await cluster.simulation.run(6 * WAIT_MS)
  t.notOk(await isServed(cluster, 2), 'nor after a restart')
  await cluster.startAll([3])
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.simulation.run(1000)
  for (const id of [2, 3]) t.strictSame((await read(cluster, id)).live, KEYS, `node ${id}`)
})

await t.test('nor does a failed copy from a source that goes on responding end that wait', async (t) => {
  const cluster = await withOldLeader()
  const { disk } = cluster.node(3)
  disk.fault = (operation, path) => (operation === 'read' && path === SEGMENT ? 'exhausted' : null)
  cluster.beginStart(2)
  await cluster.simulation.run(3 * WAIT_MS)
  t.ok(hasLogged(cluster, 2, 'cannot copy the records that it lacks'))
  t.notOk(await isServed(cluster, 2))
  disk.fault = null
  await cluster.until(({ isr }) => isr.length === 2)
  await cluster.simulation.run(1000)
  for (const id of [2, 3]) t.strictSame((await read(cluster, id)).live, KEYS, `node ${id}`)
  t.equal(countLines(cluster, UNCLEAN), 0)
})

for (const [action, act] of Object.entries(WAYS_OUT)) {
  await t.test(`that wait ends in an unclean election when an operator ${action}`, async (t) => {
    const cluster = await withOldLeader()
    await killSourceDuringCopy(cluster)
    await cluster.simulation.run(3 * WAIT_MS)
    t.notOk(await isServed(cluster, 2))
    await act(cluster)
    await cluster.simulation.run(1000)
    t.ok(await isServed(cluster, 2))
    t.equal(countLines(cluster, UNCLEAN), 1)
  })
}

await t.test(
  'if the only source is damaged, nobody waits, and the records beyond the damage are set aside',
  async (t) => {
    const cluster = await withOldLeader()
    damageSource(cluster)
    await cluster.until(({ isr }) => isr.length === 2)
    t.strictSame((await read(cluster, 2)).live, KEYS.slice(0, 3))
    t.equal(countLines(cluster, UNCLEAN), 1)
    t.ok(KEYS.slice(4).every((key) => setAsideBytes(cluster, 3).includes(key)))
  },
)

/** As `withOldLeader`, and node 4 runs too. It has all keys, but is not eligible and has a stale high watermark. */
async function withThirdReplica() {
  const cluster = await Replicated.with([2, 3], { 'min.insync.replicas': '2' }, PROPERTIES)
  cluster.expectsErrors = true
  await cluster.startAll([4])
  await cluster.reassign([2, 3, 4])
  await cluster.until(({ isr }) => isr.length === 3)
  for (const key of KEYS.slice(0, 2)) await put(cluster, key, 'v')
  for (const id of [4, 3, 2]) await stop(cluster, id)
  const backups = { 2: StoppedDisk.copyOf(cluster, 2), 3: StoppedDisk.copyOf(cluster, 3) }
  await cluster.startAll([2])
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 3)
  for (const key of KEYS.slice(2)) await put(cluster, key, LARGE)
  cluster.takeDown(4, 'kill')
  await cluster.until(({ isr }) => isr.length === 2)
  // Node 3 writes its high watermark to disk meanwhile.
  await cluster.simulation.run(12_000)
  cluster.takeDown(3, 'kill')
  await cluster.until(({ isr }) => isr.length === 1)
  await stop(cluster, 2)
  new StoppedDisk(cluster.node(2)).restore(backups[2])
  await cluster.startAll([3, 4])
  return { cluster, backup: backups[3] }
}

const LOSSES = {
  'has a damaged record': damageSource,
  async 'returns from a backup'(cluster, backup) {
    await killSourceDuringCopy(cluster)
    new StoppedDisk(cluster.node(3)).restore(backup)
    await cluster.startAll([3])
  },
}

for (const [loss, inject] of Object.entries(LOSSES)) {
  await t.test(`a replica that is not eligible replaces a source that ${loss}`, async (t) => {
    const { cluster, backup } = await withThirdReplica()
    await inject(cluster, backup)
    await cluster.until(({ isr }) => isr.includes(2) && isr.includes(4))
    await cluster.simulation.run(1000)
    for (const id of [2, 4]) t.strictSame((await read(cluster, id)).live, KEYS, `node ${id}`)
  })
}

await t.test('a resumed copy from a shorter log goes on with a longer log that contains it', async (t) => {
  const cluster = await Replicated.with([2, 3], {}, PROPERTIES)
  cluster.expectsErrors = true
  await cluster.startAll([4])
  await cluster.reassign([2, 3, 4])
  await cluster.until(({ isr }) => isr.length === 3)
  for (const key of KEYS.slice(0, 2)) await put(cluster, key, 'v')
  for (const id of [4, 3, 2]) await stop(cluster, id)
  const backup = StoppedDisk.copyOf(cluster, 2)
  const staleHighWatermarks = cluster.node(3).disk.bytes(HIGH_WATERMARKS)
  await cluster.startAll([2])
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 3)
  for (const key of KEYS.slice(2, 5)) await put(cluster, key, LARGE)
  await cluster.simulation.run(1000)
  await stop(cluster, 4)
  await put(cluster, KEYS[5], LARGE)
  await cluster.simulation.run(1000)
  for (const id of [3, 2]) await stop(cluster, id)
  new StoppedDisk(cluster.node(2)).restore(backup)
  await cluster.startAll([3, 4])
  await killSourceDuringCopy(cluster)
  cluster.takeDown(2, 'kill')
  // Node 3 has all keys, but node 4 now has the higher high watermark.
  new StoppedDisk(cluster.node(3)).write(HIGH_WATERMARKS, staleHighWatermarks)
  await cluster.startAll([3])
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 3)
  await cluster.simulation.run(1000)
  for (const id of [2, 3, 4]) t.strictSame((await read(cluster, id)).live, KEYS, `node ${id}`)
})

await t.test('a late answer about the former log does not undo a resumed copy', async (t) => {
  // Node 5 stays unfenced while it is frozen.
  const properties = { ...PROPERTIES, 'broker.session.timeout.ms': '60000' }
  // Without fsyncs, the majority of nodes 3 to 5 elects nobody before node 2 returns.
  const configs = { 'min.insync.replicas': '2', 'milena.flush.on.acks.all': 'false' }
  const cluster = await Replicated.with([2, 3], configs, properties)
  const { network } = cluster.simulation
  cluster.expectsErrors = true
  await cluster.startAll([4, 5])
  await cluster.reassign([2, 3, 4, 5])
  await cluster.until(({ isr }) => isr.length === 4)
  await put(cluster, 'first', 'v')

  // Node 2's backup gets one record that is never committed, and nodes 4 and 5 get two.
  network.partition('node2', 'node3')
  await putUnsynced(cluster, 'stale1', 'v')
  await cluster.simulation.run(200)
  const backup = StoppedDisk.copyOf(cluster, 2)
  await putUnsynced(cluster, 'stale2', 'v')
  await cluster.simulation.run(200)
  for (const id of [2, 4, 5]) cluster.takeDown(id, 'kill')
  await cluster.until(({ leaderId }) => leaderId === 3)
  network.heal('node2', 'node3')
  await cluster.startAll([2])
  await cluster.until(({ isr }) => isr.includes(2) && isr.length === 2)
  await put(cluster, 'second', 'v')
  cluster.takeDown(3, 'kill')
  await cluster.until(({ leaderId }) => leaderId === 2)
  await stop(cluster, 2)
  new StoppedDisk(cluster.node(2)).restore(backup)
  await cluster.startAll([3, 4, 5])

  cluster.node(5).pause()
  cluster.beginStart(2)
  await cluster.until(({ leaderId }) => leaderId === 2)
  await cluster.simulation.run(1000)
  network.partition('node2', 'node3')
  await cluster.runUntil(() => hasLogged(cluster, 2, 'cannot copy the records that it lacks'))
  network.heal('node2', 'node3')
  await cluster.runUntil(() => hasLogged(cluster, 2, 'has copied the records that it lacked'))
  cluster.node(5).resume()
  await cluster.until(({ isr }) => isr.length === 4)
  await cluster.simulation.run(1000)
  for (const id of [2, 3, 4, 5]) t.strictSame((await read(cluster, id)).live, ['first', 'second'], `node ${id}`)
  t.notOk(hasLogged(cluster, 2, UNCLEAN), 'and no loss is reported')
})

await t.test('a copy whose reads keep failing is tried again, with pauses', async (t) => {
  const cluster = await withOldLeader()
  const readTimesMs: number[] = []
  const { readStored } = Log.prototype
  t.teardown(() => {
    Log.prototype.readStored = readStored
  })
  Log.prototype.readStored = function (...args) {
    if (this.topic !== 't') return readStored.apply(this, args)
    readTimesMs.push(cluster.simulation.nowMs)
    args.at(-1)(ErrorCode.KAFKA_STORAGE_ERROR, [])
  }
  cluster.beginStart(2)
  await cluster.runUntil(() => readTimesMs.length === 4)
  t.ok(readTimesMs.slice(1).every((timeMs, index) => timeMs - readTimesMs[index] >= 500))
})
