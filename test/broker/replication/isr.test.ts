import t from 'tap'
import { Isr } from '../../../broker/replication/leader/isr.ts'

const EPOCH = 7n
const eligible = () => EPOCH
const state = (isr: number[], partitionEpoch = 0, leaderEpoch = 0) => {
  return { leaderEpoch, partitionEpoch, replicas: [1, 2, 3], isr }
}
const from = (brokerId: number, fetchOffset: number, brokerEpoch = EPOCH) => {
  return { brokerId, brokerEpoch, fetchOffset, logStartOffset: 0 }
}
const proposed = (isr: Isr) => isr.proposal?.members.map(({ brokerId }) => brokerId)

t.test('the high watermark is the least offset in the ISR, and unknown until all have fetched', async (t) => {
  const isr = new Isr(1, state([1, 2, 3]), 0, 0)
  isr.onFetch(from(2, 8), 10, 0, 0, eligible)
  t.equal(isr.replicatedOffset(10, 1), -1)
  isr.onFetch(from(3, 5), 10, 0, 0, eligible)
  t.strictSame([isr.replicatedOffset(10, 1), isr.replicatedOffset(4, 1)], [5, 4])
})

t.test('KIP-966: the high watermark stands still below min.insync.replicas', async (t) => {
  const isr = new Isr(1, state([1]), 0, 0)
  t.strictSame([isr.replicatedOffset(10, 1), isr.replicatedOffset(10, 2)], [10, -1])
})

t.test(
  'the high watermark stands still while a follower outside the ISR is listed, whatever the minimum',
  async (t) => {
    const offsetWith = (lists) => {
      const isr = new Isr(1, { ...state([1, 2]), ...lists }, 0, 0)
      isr.onFetch(from(2, 8), 10, 0, 0, eligible)
      return isr.replicatedOffset(10, 2)
    }
    t.equal(offsetWith({ eligibleLeaderReplicas: [3] }), -1)
    t.equal(offsetWith({ lastKnownElr: [3] }), -1)
    t.equal(offsetWith({ eligibleLeaderReplicas: [2] }), 8, 'the follower has joined since it was listed')
    t.equal(offsetWith({ eligibleLeaderReplicas: [4] }), 8, 'the listed broker is no replica any more')
  },
)

t.test('KAFKA-7128: a follower joins at the high watermark, and not before the start of the epoch', async (t) => {
  const isr = new Isr(1, state([1, 2]), 10, 0)
  t.equal(isr.onFetch(from(3, 9), 20, 5, 0, eligible), false)
  t.equal(isr.onFetch(from(3, 12), 20, 15, 0, eligible), false)
  t.equal(isr.onFetch(from(3, 15), 20, 15, 0, eligible), true)
  t.strictSame(proposed(isr), [1, 2, 3])
})

t.test('KIP-841, KIP-903: neither a fenced broker nor a replaced process joins', async (t) => {
  const isr = new Isr(1, state([1, 2]), 0, 0)
  t.notOk(isr.onFetch(from(3, 5), 5, 5, 0, () => null))
  t.notOk(isr.onFetch(from(3, 5), 5, 5, 0, () => EPOCH + 1n))
  t.strictSame([isr.accepts(3, EPOCH - 1n), isr.accepts(3, EPOCH), isr.accepts(4, EPOCH)], [false, true, false])
})

t.test('KIP-497: a lagging follower is waited for until its removal is in the metadata', async (t) => {
  const isr = new Isr(1, state([1, 2, 3]), 0, 0)
  isr.onFetch(from(3, 2), 10, 0, 0, eligible)
  isr.onFetch(from(2, 10), 10, 0, 900, eligible)
  t.strictSame([isr.checkLag(10, 1000, 1000), isr.checkLag(10, 1001, 1000)], [false, true])
  t.strictSame(proposed(isr), [1, 2])
  t.equal(isr.replicatedOffset(10, 1), 2)
  isr.onAccepted(isr.proposal!, [1, 2], 1)
  t.equal(isr.replicatedOffset(10, 1), 2, 'the controller may have had a higher min ISR, and counts 3 as eligible')
  isr.update(state([1, 2], 1), 10, 1001)
  t.strictSame([isr.replicatedOffset(10, 1), isr.replicatedOffset(10, 3)], [10, -1])
  isr.update(state([1, 2, 3], 0), 10, 1001)
  t.strictSame(isr.members, [1, 2], 'older metadata changes nothing')
})

t.test('a proposed member is waited for until no attempt at the proposal can still be accepted', async (t) => {
  const isr = new Isr(1, state([1]), 0, 0)
  isr.onFetch(from(2, 5), 5, 5, 0, eligible)
  isr.onNoResponse(isr.proposal!)
  isr.onRefused(isr.proposal!, 0)
  t.strictSame(proposed(isr), [1])
  t.equal(isr.replicatedOffset(10, 1), 5)
  isr.onAccepted(isr.proposal!, [1], 1)
  t.equal(isr.replicatedOffset(10, 1), 10)
})

t.test('a follower that stays one round trip behind under load is waited for, so that it can join', async (t) => {
  const isr = new Isr(1, state([1]), 0, 0)
  isr.onFetch(from(2, 0), 10, 10, 0, eligible)
  isr.onFetch(from(2, 10), 20, 20, 1, eligible)
  t.equal(isr.replicatedOffset(30, 1), 10)
  t.ok(isr.onFetch(from(2, 20), 30, 20, 2, eligible))
})

t.test('a new leader epoch forgets what followers had acknowledged', async (t) => {
  const isr = new Isr(1, state([1, 2]), 0, 0)
  isr.onFetch(from(2, 10), 10, 0, 0, eligible)
  isr.update(state([1, 2], 1, 1), 10, 0)
  t.equal(isr.replicatedOffset(10, 1), -1)
})

t.test('replicas that are being added count for min.insync.replicas only once one of them is eligible', async (t) => {
  const growing = { ...state([1]), addingReplicas: [2, 3] }
  const offsetWith = (lists: object) => new Isr(1, { ...growing, ...lists }, 0, 0).replicatedOffset(10, 2)
  t.equal(offsetWith({}), 10)
  t.equal(offsetWith({ addingReplicas: [3] }), -1)
  t.equal(offsetWith({ eligibleLeaderReplicas: [2] }), -1)
  t.equal(offsetWith({ lastKnownElr: [2] }), -1)
})

t.test('a proposal ends with its leader epoch, also if the partition epoch is known already', async (t) => {
  const isr = new Isr(1, state([1]), 0, 0)
  isr.onFetch(from(2, 0), 0, 0, 0, eligible)
  isr.onAccepted(isr.proposal!, [1, 2], 1)
  isr.onFetch(from(3, 0), 0, 0, 0, eligible)
  isr.update(state([1, 2], 1, 1), 0, 0)
  t.equal(isr.proposal, null)
  isr.onFetch(from(3, 0), 0, 0, 0, eligible)
  t.match(isr.proposal, { leaderEpoch: 1, partitionEpoch: 1 })
})

const ahead = (brokerId: number, fetchOffset: number, receivedOffset: number, brokerEpoch = EPOCH) => {
  return { ...from(brokerId, fetchOffset, brokerEpoch), receivedOffset }
}
const report = (brokerId: number, offset: number, brokerEpoch = EPOCH) => ({ brokerId, brokerEpoch, offset })

t.test('records that a follower has received count only once it reports them as durable', async (t) => {
  const isr = new Isr(1, state([1, 2]), 0, 0)
  t.notOk(isr.onReport(report(2, 3)), 'no fetch has shown yet that the logs match')
  isr.onFetch(ahead(2, 4, 8), 10, 0, 0, eligible)
  t.equal(isr.replicatedOffset(10, 1), 4)
  t.strictSame([isr.onReport(report(2, 8, EPOCH - 1n)), isr.onReport(report(2, 3))], [false, false])
  t.ok(isr.onReport(report(2, 8)))
  isr.onFetch(ahead(2, 6, 9), 10, 0, 0, eligible)
  t.equal(isr.replicatedOffset(10, 1), 8, 'a fetch that the report has overtaken does not undo it')
  isr.onFetch(ahead(2, 2, 5), 10, 0, 0, eligible)
  t.equal(isr.replicatedOffset(10, 1), 5, 'a report does not count beyond the end of the log')
  isr.onFetch(ahead(2, 1, 5, EPOCH + 1n), 10, 0, 0, eligible)
  t.equal(isr.replicatedOffset(10, 1), 1, 'nor for another process')
})

t.test('a follower whose fsyncs trail its fetches keeps up, and one whose fsyncs have stopped lags', async (t) => {
  const isr = new Isr(1, state([1, 2, 3]), 0, 0)
  for (let now = 10; now <= 2000; now++) {
    isr.onFetch(ahead(2, now - 10, now - 1), now, 0, now, eligible)
    isr.onFetch(ahead(3, 0, now - 1), now, 0, now, eligible)
  }
  t.ok(isr.checkLag(2000, 2000, 1000))
  t.strictSame(proposed(isr), [1, 2])
})

t.test('the high watermark does not wait long for a joining follower that fetches and never fsyncs', async (t) => {
  const isr = new Isr(1, state([1, 2]), 0, 0)
  isr.onFetch(from(3, 0), 10, 10, 0, eligible)
  isr.onFetch(from(3, 10), 20, 20, 1, eligible)
  isr.onFetch(ahead(3, 10, 20), 30, 20, 2, eligible)
  t.ok(isr.isAwaited(3))
  isr.onFetch(ahead(3, 10, 30), 30, 20, 1500, eligible)
  isr.checkLag(30, 1500, 30_000)
  isr.onFetch(ahead(3, 10, 30), 30, 20, 1501, eligible)
  t.notOk(isr.isAwaited(3))
})
