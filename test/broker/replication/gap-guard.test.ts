import t from 'tap'
import { GapGuard } from '../../../broker/replication/gap-guard.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { endOfGaps, NO_GAP } from '../../../protocol/records/gaps.ts'
import { LEADER_EPOCH, RECORD_COUNT } from '../../../protocol/records/layout.ts'

const RECORD = { key: null, value: null }
const batchAt = (baseOffset: number) => buildBatch({ baseOffset, records: [RECORD, RECORD] })

t.test('a gap lies before, between or inside batches', async (t) => {
  const batches = (...offsets: number[]) => Buffer.concat(offsets.map(batchAt))
  t.equal(endOfGaps(batches(10, 12), 10), NO_GAP)
  t.equal(endOfGaps(batches(10, 12), 11), NO_GAP, 'a read may begin inside a batch')
  t.equal(endOfGaps(batches(10, 12), 9), 12)
  t.equal(endOfGaps(batches(10, 13, 15), 10), 15)
  t.equal(endOfGaps(batches(10, 13).subarray(0, -1), 10), NO_GAP, 'a batch that is cut short is not appended')
  const thinned = batchAt(10)
  viewOf(thinned).setInt32(RECORD_COUNT, 1)
  t.equal(endOfGaps(thinned, 10), 12)
})

const purgedTo = (offset: number) => ({ errorCode: ErrorCode.NONE, purgedOffset: BigInt(offset) })

/** As in a log directory, a new `gapsEpoch` is not durable at once. */
function replicaOf(log: object, broker: object) {
  return {
    log,
    broker,
    gapsEpoch: null,
    setGapsEpoch(epoch: number | null) {
      const isDurable = epoch === this.gapsEpoch
      this.gapsEpoch = epoch
      return isDurable
    },
  }
}

/** The verdict on a gap after the end of a log of the offsets 0 to 9, once the leader has responded. */
async function verdictOn(
  response: object | null,
  { isElectable = false, logStartOffset = 0, firstUnstable = Infinity } = {},
) {
  const producers = { state: { firstUnstableOffset: () => firstUnstable } }
  const log = { logStartOffset, logEndOffset: 10, purgedOffset: 0, producers }
  const guard = new GapGuard(
    replicaOf(log, { purgedOffsetAt: async () => response, isElectable: () => isElectable }),
    1,
    0,
  )
  guard.judge(batchAt(20))
  await Promise.resolve()
  guard.judge(batchAt(20))
  return [guard.judge(batchAt(20)), log.purgedOffset]
}

t.test('a follower crosses a gap only if its leader has purged nothing beyond its end', async (t) => {
  t.strictSame(await verdictOn(purgedTo(10)), ['append', 22])
  t.strictSame(await verdictOn(purgedTo(11)), ['copy anew', 0])
  t.strictSame(await verdictOn({ errorCode: ErrorCode.FENCED_LEADER_EPOCH, purgedOffset: -1n }), ['copy anew', 0])
  t.strictSame(await verdictOn(null), ['copy anew', 0], 'Kafka and older releases do not know the call')
})

t.test('an empty log needs no tombstone, but an open transaction needs its marker', async (t) => {
  t.strictSame(await verdictOn(null, { logStartOffset: 10 }), ['append', 22])
  t.strictSame(await verdictOn(null, { logStartOffset: 10, firstUnstable: 5 }), ['copy anew', 0])
})

t.test('a replica that may be elected does not discard its log', async (t) => {
  t.strictSame(await verdictOn(null, { isElectable: true }), ['wait', 0])
})

t.test('a gap is crossed only once its leader epoch is durable, and not in another epoch', async (t) => {
  const producers = { state: { firstUnstableOffset: () => Infinity } }
  const log = { logStartOffset: 0, logEndOffset: 0, purgedOffset: 0, producers }
  const replica = replicaOf(log, { isElectable: () => false })
  const guard = new GapGuard(replica, 1, 3)
  t.strictSame([guard.judge(batchAt(20)), guard.judge(batchAt(20))], ['wait', 'append'])
  log.logEndOffset = 22
  t.notOk(new GapGuard(replica, 1, 3).hasGapsOfOtherLeader)
  t.ok(new GapGuard(replica, 1, 5).hasGapsOfOtherLeader)
})

t.test('a log without records has no gaps, even while a transaction is open', async (t) => {
  const log = { logStartOffset: 20, logEndOffset: 20, producers: { state: { firstUnstableOffset: () => 5 } } }
  const replica = { ...replicaOf(log, { isElectable: () => false }), gapsEpoch: 3 }
  const guard = new GapGuard(replica, 1, 5)
  t.notOk(guard.hasGapsOfOtherLeader)
  t.equal(guard.judge(batchAt(20)), 'append')
  t.equal(replica.gapsEpoch, null)
})

const CURRENT_EPOCH = 5

/** A follower begins empty and reaches the high watermark before each batch. Every batch follows a gap. */
async function verdictsAtHighWatermark(...epochs: number[]) {
  const producers = { state: { firstUnstableOffset: () => Infinity } }
  const log = { logStartOffset: 0, logEndOffset: 0, purgedOffset: 0, producers }
  const broker = { purgedOffsetAt: async () => purgedTo(100), isElectable: () => false }
  const guard = new GapGuard(replicaOf(log, broker), 1, CURRENT_EPOCH)
  const verdicts: string[] = []
  for (const epoch of epochs) {
    guard.onHighWatermarkReached()
    const batch = batchAt(log.logEndOffset + 1)
    viewOf(batch).setInt32(LEADER_EPOCH, epoch)
    guard.judge(batch)
    await Promise.resolve()
    verdicts.push(guard.judge(batch))
    log.logEndOffset += 3
  }
  return verdicts
}

t.test('a first copy goes on above the high watermark while the leader has batches of earlier epochs', async (t) => {
  t.strictSame(await verdictsAtHighWatermark(3, 3, 4), ['append', 'append', 'append'])
})

t.test('a follower that has caught up crosses no further gap without asking', async (t) => {
  t.strictSame(await verdictsAtHighWatermark(4, 4, CURRENT_EPOCH), ['append', 'append', 'copy anew'])
})
