import t from 'tap'
import { epochOnWire } from '../../../broker/network/peers/log-ends.ts'
import { fetchEpochHistory, sharedEndOffset } from '../../../broker/replication/offsets/epoch-history.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { LeaderEpochCache } from '../../../storage/log/epochs/leader-epoch-cache.ts'
import { batchOf } from '../../harness/broker.ts'
import { openLog } from '../../storage/logs.ts'

/** From start offsets by epoch. */
const entriesOf = (starts) => Object.entries(starts).map(([epoch, startOffset]) => ({ epoch: +epoch, startOffset }))

await t.test('the epochs of a log follow from where each of them ends', async (t) => {
  for (const starts of [{ 0: 0 }, { 0: 0, 1: 5, 7: 6 }, { 3: 0, 4: 9 }, { 0: 18, 10000: 20 }, { 5: 20, 9: 30 }]) {
    const cache = new LeaderEpochCache(simulate(1).node('a').host, '/data/t-0')
    for (const { epoch, startOffset } of entriesOf(starts)) cache.assign(epoch, startOffset)
    const history = await fetchEpochHistory(null, cache.latestEpoch, async (epoch) =>
      cache.endOffsetFor(epochOnWire(epoch), 100),
    )
    t.strictSame(history, entriesOf(starts))
  }
  t.equal(await fetchEpochHistory(null, 3, async () => null), null, 'unless a response is missing')
})

await t.test("the epochs of a mirrored log do not begin where its source's end for consumers", async (t) => {
  const mirror = { name: 'move', state: 'mirroring', version: 1, firstEpoch: 1000, promotionOffsets: [] }
  const log = openLog(simulate(1).node('a'), { mirror })
  for (const epoch of [1000, 1000, 1002]) log.append(batchOf(['x']), epoch, 'mirror')
  const history = await fetchEpochHistory(mirror, 1002, async (epoch) => log.endOffsetForEpoch(epochOnWire(epoch)))
  t.strictSame(history, entriesOf({ 1000: 0, 1002: 2 }))
})

await t.test('two logs share their records up to the end of their last common epoch', async (t) => {
  const shared = (own, other) => sharedEndOffset(entriesOf(own), entriesOf(other), 10)
  t.equal(shared({ 0: 0 }, { 0: 0, 1: 12 }), 10)
  t.equal(shared({ 0: 0 }, { 0: 0, 1: 7 }), 7)
  t.equal(shared({ 0: 0, 1: 2, 3: 3 }, { 0: 0, 2: 1, 4: 3 }), 1, 'KIP-279')
  t.equal(shared({ 0: 0, 2: 10 }, { 0: 0, 3: 12 }), 10, 'an epoch without records does not count')
  t.equal(shared({ 0: 0 }, { 5: 4 }), 4, 'the other log has deleted the common epochs')
})
