// An inlet's cancellations, stored by the coordinator's own rules for merging batches.

import t from 'tap'
import { combine, truncated } from '../../../../broker/coordinator/share/share-state.ts'
import { fromBatch, toBatch } from '../../../../broker/coordinator/share/state-batch-format.ts'
import { offsetsIn, pagesOf, revisionOf } from '../../../../broker/delivery/cancel/cancelled-pages.ts'
import { CancelledRecords } from '../../../../broker/delivery/cancel/cancelled-records.ts'
import { MemoryPool, PoolHolder } from '../../../../host/memory/memory-pool.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { CANCELLATIONS_ID, type StateBatch } from '../../../../protocol/share-record-state.ts'
import { seed } from '../../../host/implementations.ts'

function setUp() {
  const simulation = simulate(seed)
  const state = { startOffset: 0, deliveryCompleteCount: 0, batches: [] as StateBatch[] }
  const writes: StateBatch[][] = []
  const options = { allowsPages: true }
  const apply = (batches: StateBatch[]) => {
    state.batches = combine(state.batches, batches.map(fromBatch).map(toBatch), 0)
  }
  const persister = {
    read: async () => ({ errorCode: 0, ...state }),
    summarise: async () => ({ errorCode: 0, ...state }),
    async write(_key, { batches, deliveryCompleteCount }) {
      writes.push(batches)
      apply(batches)
      state.deliveryCompleteCount = deliveryCompleteCount
      return { errorCode: 0 }
    },
  }
  const parts = {
    host: simulation.node('node').host,
    persister,
    snapshotRoom: { reserve() {} },
    allowsCancelling: () => true,
    allowsPages: () => options.allowsPages,
  }
  const partition = { isLeader: true, leaderEpoch: 0, log: { earliestOffset: 0 } }
  async function newLeader() {
    const cancelled = new CancelledRecords(parts as never, partition as never, new PoolHolder(new MemoryPool(Infinity)))
    t.equal(await simulation.complete(cancelled.load()), 0)
    return cancelled
  }
  return { random: simulation.random, state, writes, options, apply, newLeader }
}

const range = (count: number, step = 1, first = 0) => Array.from({ length: count }, (_, at) => first + at * step)
const sorted = (offsets: Iterable<number>) => [...offsets].sort((a, b) => a - b)

await t.test(`every leader has exactly what was added and not forgotten (seed ${seed})`, async (t) => {
  const { random, state, writes, options, apply, newLeader } = setUp()
  const expected = new Set<number>()
  const used = new Set<number>()
  options.allowsPages = false
  let cancelled = await newLeader()
  for (let round = 0; round < 300; round++) {
    // The first rounds are those of release 0.8, and the last ones have Kafka among the brokers again.
    options.allowsPages = round >= 30 && round < 250
    const [first, span] = [random.pick([0, 4000, 2 ** 40]), random.pick([600, 10_000, 2 ** 33])]
    const picked = range(random.pick([1, 5, 400])).map(() => first + Math.floor(random.fraction() * span))
    const added = [...new Set(picked).difference(used)]
    cancelled.add(added)
    for (const offset of added) for (const set of [expected, used]) set.add(offset)
    await cancelled.whenSaved
    if (round >= 30 && random.chance(0.3)) {
      const share = random.pick([0.01, 0.1, 0.9])
      const forgotten = [...expected].filter(() => random.chance(share))
      cancelled.forget(forgotten)
      for (const offset of forgotten) expected.delete(offset)
      await cancelled.whenSaved
    }
    // A write that was repeated can arrive at any later time.
    apply(random.pick(writes))
    if (round % 10 !== 9) continue
    t.ok(cancelled.offsets.join() === sorted(expected).join(), `the leader of round ${round}`)
    cancelled = await newLeader()
    t.ok(cancelled.offsets.join() === sorted(expected).join(), 'its successor')
  }
  t.equal(state.deliveryCompleteCount, used.size)
})

await t.test('a million cancellations take few batches, and none once they are forgotten', async (t) => {
  const { state, newLeader } = setUp()
  const cancelled = await newLeader()
  for (let first = 0; first < 2_000_000; first += 10_000) {
    cancelled.add(range(5000, 2, first))
    await cancelled.whenSaved
  }
  t.equal(cancelled.room, 4_000_000)
  t.ok(state.batches.length < 2000, `${state.batches.length} batches`)
  t.ok(JSON.stringify(state).length < 3_000_000, 'a restore point has under three bytes for each')
  t.equal((await newLeader()).offsets.length, 1_000_000)
  cancelled.forget(cancelled.offsets.slice(1))
  await cancelled.whenSaved
  t.strictSame((await newLeader()).offsets, [0])
  t.ok(JSON.stringify(state).length < 10_000, `${state.batches.length} batches are left`)
})

await t.test('a page that is cut at the end of its log loses the offsets beyond it', async (t) => {
  const { state, newLeader } = setUp()
  const cancelled = await newLeader()
  cancelled.add([3, 8, 9])
  await cancelled.whenSaved
  t.equal(truncated(CANCELLATIONS_ID, state, 10), null)
  Object.assign(state, truncated(CANCELLATIONS_ID, state, 9))
  t.strictSame((await newLeader()).offsets, [3, 8])
  t.equal(state.deliveryCompleteCount, 3, 'the count of all cancellations stays')
})

await t.test('a later page wins although its revision exceeds 32 bits, and another format is not read', async (t) => {
  const pageOf = (offsets: number[], revision: number) =>
    pagesOf({ offsets, countFrom: (from) => offsets.filter((one) => one >= from).length }, [7], revision)
      .map(fromBatch)
      .map(toBatch)
  const [later, ...rest] = combine(pageOf([5, 7], 2 ** 31), pageOf([7], 2 ** 31 - 1), 0)
  t.strictSame([offsetsIn(later!), revisionOf(later!), rest], [[5, 7], 2 ** 31, []])
  t.equal(later!.attempt!.reason, '1:5,2')
  t.equal(offsetsIn({ ...later!, attempt: { ...later!.attempt!, reason: '2:5,2' } }), null)
  t.equal(offsetsIn({ ...later!, attempt: undefined }), null, 'nor is a page whose list Kafka has dropped')
})
