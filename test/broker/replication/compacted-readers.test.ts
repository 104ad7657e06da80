// Readers that keep a compacted log's state in memory do not miss a tombstone while they read.

import t from 'tap'
import { ANY_REVISION, catalogKind, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { CatalogFollower } from '../../../broker/coordinator/catalog/follower.ts'
import { encodeWrite } from '../../../broker/coordinator/catalog/format.ts'
import { load } from '../../../broker/coordinator/runtime/load.ts'
import { ReplicaPartition } from '../../../broker/coordinator/runtime/replica-partition.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { setBaseOffset, viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { LogCleaner } from '../../../storage/cleaner/log-cleaner.ts'
import { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { seed } from '../../host/implementations.ts'
import { CLEANER } from '../../storage/logs.ts'
import { soleReplica } from './sole-replica.ts'

const TOPIC_ID = 'ePSQjlhTTsyjmeh43SPfJg'
const USERS = catalogKind<number>('user')

/** A view of a catalog whose leader serves one batch for each read. No time passes. */
function catalog() {
  const leader = { batches: new Map<number, Uint8Array>(), endOffset: 0, leaderEpoch: 0, isReachable: true }
  const topic = { id: TOPIC_ID, partitions: [leader] }
  const toLeader = async (_topic, _index, _call, { offset }) => {
    if (!leader.isReachable) return null
    const [base, batches] = [...leader.batches].find(([base]) => base >= offset) ?? [Number(offset) - 1, Buffer.of()]
    return { errorCode: ErrorCode.NONE, batches, nextOffset: BigInt(base + 1), currentOffset: BigInt(leader.endOffset) }
  }
  const follower = new CatalogFollower({
    host: simulate(seed).node('a').host,
    metadata: { image: { topics: { byName: () => topic, byId: () => topic } } },
    calls: { toLeader },
    onChange() {},
  })
  const write = (change) => {
    const batch = encodeWrite([change], `write${leader.endOffset}`, 0)!
    setBaseOffset(viewOf(batch), 0, leader.endOffset)
    leader.batches.set(leader.endOffset++, batch)
  }
  write(put(USERS, 'leaver', 1, ANY_REVISION))
  write(put(USERS, 'ada', 1, ANY_REVISION))
  return {
    leader,
    follower,
    /** Deletes the first user, and compacts its record and its tombstone away. */
    purge() {
      write(remove(USERS, 'leaver', ANY_REVISION))
      write(put(USERS, 'bob', 1, ANY_REVISION))
      for (const offset of [0, 2]) leader.batches.delete(offset)
    },
    async users() {
      for (let count = 0; count < 10; count++) await follower.pull(0)
      return ['leaver', 'ada', 'bob'].filter((name) => follower.view.revisionOf('user', name) >= 0)
    },
  }
}

await t.test("the catalog's view is loaded again when compaction has overtaken it", async (t) => {
  const { purge, users } = catalog()
  t.strictSame(await users(), ['leaver', 'ada'])
  purge()
  t.strictSame(await users(), ['ada', 'bob'])
})

await t.test('a load of the catalog begins again after a change of leader', async (t) => {
  const { leader, follower, purge, users } = catalog()
  t.equal(await follower.pull(0), 'behind')
  leader.leaderEpoch++
  purge()
  t.strictSame(await users(), ['ada', 'bob'])
})

await t.test('a load of the catalog begins again after an outage', async (t) => {
  const { leader, follower, purge, users } = catalog()
  t.equal(await follower.pull(0), 'behind')
  leader.isReachable = false
  t.equal(await follower.pull(0), 'failed')
  purge()
  leader.isReachable = true
  t.strictSame(await users(), ['ada', 'bob'])
})

/** A sole replica with `a=1`, the tombstone of `a` and `b=1`, each in a closed segment. */
async function replica() {
  const simulation = simulate(seed)
  const { host } = simulation.node('a')
  const environment = createStorageEnvironment(host)
  const directory = LogDirectory.open({ environment, path: '/data', nodeId: 1, clusterId: null })
  const config = { ...defaultLogConfig, cleanupPolicy: ['compact'], minCleanableDirtyRatio: 0, deleteRetentionMs: 0 }
  const log = directory.openLog('topic', TOPIC_ID, 0, config)
  const partition = soleReplica(host.clock, log, 0)
  const cleaner = new LogCleaner(environment, [directory], () => CLEANER)
  const append = async (key: string, value: string | null) => {
    const records = [{ key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }]
    partition.appendAsLeader(buildBatch({ timestamp: host.clock.now(), records }), 'coordinator')
    log.roll()
    await simulation.run(100)
  }
  await append('a', '1')
  await append('a', null)
  await append('b', '1')
  return { simulation, host, directory, log, partition, cleaner, append }
}

for (const isCancelled of [false, true]) {
  await t.test(`no tombstone goes until a coordinator's load ${isCancelled ? 'is cancelled' : 'ends'}`, async (t) => {
    const { simulation, host, log, partition, cleaner, append } = await replica()
    const source = new ReplicaPartition(partition)
    const read = source.read.bind(source)
    const state = new Map<string, unknown>()
    let resume = () => {}
    // The first batch is read at once, and the second when the test says so.
    source.read = (offset, _size, done) => {
      if (offset === 1) resume = () => read(offset, 1, done)
      else read(offset, 1, done)
    }
    let hasResumed = false
    load({
      host,
      partition: source,
      machine: { replay: ([key, value]) => (value === null ? state.delete(key) : state.set(key, value)) },
      format: { decode: (key, value) => [Buffer.from(key).toString(), value] },
      isCancelled: () => isCancelled && hasResumed,
      done() {},
    })
    for (let round = 0; round < 3; round++) {
      await append('b', '2')
      await simulation.complete(cleaner.clean())
    }
    t.equal(cleaner.heldBack.size, 1)
    hasResumed = true
    resume()
    await simulation.run(100)
    t.strictSame([...state.keys()], isCancelled ? ['a'] : ['b'])
    t.equal(log.mayPurge, true)
  })
}

await t.test('a segment without its tombstones is not swapped in once a replica needs them', async (t) => {
  const { simulation, host, log, partition, cleaner, append } = await replica()
  await simulation.complete(cleaner.clean())
  await append('b', '2')
  const round = cleaner.clean()
  await simulation.runUntil(() => host.disk.list(log.directory).some(({ name }) => name.endsWith('.log.cleaned')))
  const release = partition.hold({ reason: 'coordinator', purging: 0 })
  t.equal(await simulation.complete(round), 0)
  t.equal(log.purgedOffset, 0)
  release()
  t.equal(await simulation.complete(cleaner.clean()), 1)
  t.equal(log.purgedOffset, 2)
})

await t.test('a log can be deleted while its cleaned segment is being written', async (t) => {
  const { simulation, host, directory, log, cleaner } = await replica()
  const round = cleaner.clean()
  await simulation.runUntil(() => host.disk.list(log.directory).some(({ name }) => name.endsWith('.log.cleaned')))
  directory.deleteLog(log, true)
  t.equal(await simulation.complete(round), 0)
  t.equal(host.disk.exists(log.directory), false)
})
