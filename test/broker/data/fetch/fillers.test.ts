// What consumers get of a log with fillers, from the tail cache and from its files.

import t from 'tap'
import { DelayedFetch } from '../../../../broker/data/fetch/delayed-fetch.ts'
import { FetchTarget } from '../../../../broker/data/fetch/fetch-target.ts'
import { Deadlines } from '../../../../broker/replication/waiting/deadlines.ts'
import { areInMemory, dropChunks } from '../../../../host/file-part.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { eachBatch } from '../../../../protocol/records/cursor.ts'
import { createStorageEnvironment } from '../../../../storage/environment.ts'
import { Log } from '../../../../storage/log/log.ts'
import { defaultLogConfig } from '../../../../storage/log/log-config.ts'
import { seed } from '../../../host/implementations.ts'
import { soleReplica } from '../../replication/sole-replica.ts'

const plenty = { grant: (wanted: number) => wanted, release: () => {} }
const BATCHES = {
  r: { timestamp: 1000, records: [{ key: null, value: Buffer.from('small') }] },
  R: { timestamp: 1000, records: [{ key: null, value: new Uint8Array(40_000) }] },
  // Compaction has emptied this one.
  e: { logAppendTime: 1000, records: [] },
  '-': { records: [] },
}

/** A log with one batch and one offset for each character. */
async function logOf(shape: string, { tailCacheSize = 0, mirror = null } = {}) {
  const simulation = simulate(seed)
  const { host } = simulation.node('broker')
  const environment = createStorageEnvironment(host, { tailCacheSize })
  const config = { ...defaultLogConfig, mirror }
  const log = Log.open({ environment, directory: '/data/t-0', topic: 't', partition: 0, config })
  for (const [baseOffset, kind] of [...shape].entries()) {
    log.appendAsFollower(buildBatch({ baseOffset, leaderEpoch: 0, ...BATCHES[kind] }))
  }
  await simulation.run(100)
  const partition = soleReplica(host.clock, log, 0)
  await simulation.run(100)
  const deadlines = new Deadlines(host)
  /** Resolves to the offsets of the batches. */
  const begin = (fetchOffset: number, maxSize = 1 << 20, others = {}) =>
    new Promise((resolve) => {
      const target = Object.assign(new FetchTarget('t', '', 0), { partition, leaderEpoch: 0, fetchOffset, maxSize })
      const limits = { reader: 'consumer', minSize: 1, maxSize, maxWaitMs: 5000, readCommitted: false, ...others }
      new DelayedFetch([target], limits, deadlines, plenty, () => {
        const { records } = target
        resolve(areInMemory(records) ? Array.from(eachBatch(records), ({ baseOffset }) => baseOffset) : 'a file part')
        dropChunks(records)
      }).start()
    })
  return { simulation, partition, begin, fetch: (...asked) => simulation.complete(begin(...asked)) }
}

t.test('a consumer gets no filler but the one that ends the log, and a replica gets all', async (t) => {
  for (const tailCacheSize of [0, 1 << 24]) {
    const { fetch } = await logOf('--r-e-rr---', { tailCacheSize })
    t.strictSame(await fetch(0), [2, 4, 6, 7, 10])
    t.strictSame(await fetch(0, 1), [2])
    t.strictSame(await fetch(8), [10])
    t.strictSame(await fetch(7, 1000, { readsStored: true }), [7, 8, 9, 10])
  }
})

t.test('every empty batch that a mirror has copied is left out', async (t) => {
  const { fetch } = await logOf('reerer', { mirror: { state: 'promoted', promotionOffsets: [4], firstEpoch: 0 } })
  t.strictSame(await fetch(0), [0, 3, 4, 5])
})

t.test('the filler at the end is not sent if a record arrives during the wait', async (t) => {
  const { simulation, partition, begin } = await logOf('r-')
  const fetched = begin(1)
  await simulation.run(1000)
  partition.appendAsLeader(buildBatch(BATCHES.r), 'client', 1)
  t.strictSame(await simulation.complete(fetched), [2])
})

t.test('fetches of the same offset share the work of crossing many fillers', async (t) => {
  const { fetch } = await logOf(`${'-'.repeat(40)}r`)
  t.strictSame([await fetch(0, 1), await fetch(0, 1), await fetch(0, 1)], [[], [], [40]])
})

t.test('only a segment without fillers is sent unread', async (t) => {
  for (const [shape, expected] of [
    ['RRRRRRrrRRR', 'a file part'],
    ['RRRRRR--RRR', [5, 8, 9, 10]],
  ]) {
    const { fetch } = await logOf(shape)
    for (let offset = 0; offset < 5; offset++) await fetch(offset, 1)
    t.strictSame(await fetch(5), expected)
  }
})
