// What becomes of records whose acknowledgement cannot be kept: the write fails, and time has gone by meanwhile.

import t from 'tap'
import type { StateResponse } from '../../../../broker/coordinator/share/share-state-events.ts'
import { CancelledRecords } from '../../../../broker/delivery/cancel/cancelled-records.ts'
import type {
  DeadLetter,
  DeadLetters,
  LetterSource,
} from '../../../../broker/delivery/share/dead-letters/dead-letters.ts'
import { SharePartition } from '../../../../broker/delivery/share/share-partition.ts'
import type { Partition } from '../../../../broker/replication/partition.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ACCEPT, RELEASE } from '../../../../protocol/share-record-state.ts'

const SETTINGS = {
  maxDeliveryCount: 5,
  maxRecordLocks: 200,
  lockDurationMs: 30_000,
  mayRenew: true,
  hasDeadLetters: false,
  readCommitted: false,
}
const LOST: StateResponse = { errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: null }
const KEPT: StateResponse = { errorCode: ErrorCode.NONE, errorMessage: null }

/** A share partition whose writes end when the test says so. */
async function begin(settings: Partial<typeof SETTINGS> = {}) {
  const simulation = simulate(1)
  const { host } = simulation.node('a')
  const writes: ((response: StateResponse) => void)[] = []
  const buried: number[] = []
  const log = { earliestOffset: 0, highWatermark: 100, lastStableOffset: 100 }
  const partition = { topic: 'topic', index: 0, leaderEpoch: 1, log, committedOffset: 90 } as unknown as Partition
  const deadLetters = {
    write: (letters: readonly DeadLetter[], source: LetterSource) => {
      buried.push(...letters.map((one) => one.firstOffset))
      return source.drop(letters)
    },
  } as unknown as DeadLetters
  const share = new SharePartition({
    host,
    key: { groupId: 'group', topicId: 'ePSQjlhTTsyjmeh43SPfJg', partition: 0 },
    partition,
    persister: {
      read: async () => ({ ...KEPT, startOffset: 0, stateEpoch: 0, batches: [] }),
      write: () => new Promise((resolve) => writes.push(resolve)),
    },
    deadLetters,
    cancelled: new CancelledRecords({ allowsCancelling: () => false } as never, partition, null as never),
    settings: () => ({ ...SETTINGS, ...settings }) as never,
    onFenced: () => {},
  })
  await simulation.run(1)
  const acquire = (first: number, last: number) => {
    const nowMs = host.clock.monotonic()
    const ask = { memberId: 'a', isRecordLimit: false, batchSize: 500, maxRecords: 500, fetchOffset: first, nowMs }
    share.records!.acquire(ask, { count: 1, bases: [first], lasts: [last] }, null)
    share.watchLocks()
  }
  const told: number[] = []
  const accept = (firstOffset: number, lastOffset: number) => {
    share.acknowledge('a', [{ firstOffset, lastOffset, types: [ACCEPT] }], (errorCode) => told.push(errorCode))
  }
  return { simulation, share, writes, buried, told, acquire, accept }
}

t.test('records whose acknowledgement was lost go to others when their lock ends', async (t) => {
  const { simulation, share, writes, told, acquire, accept } = await begin()
  acquire(0, 9)
  await simulation.run(20_000)
  acquire(10, 19)
  accept(0, 9)
  await simulation.run(1)
  writes[0]!(KEPT)
  await simulation.run(9000)
  accept(10, 19)
  // The lock of the first ends, and no other is to be watched.
  await simulation.run(5000)
  writes[1]!(LOST)
  await simulation.run(1)
  t.equal(told.length, 2)
  t.not(told[1], ErrorCode.NONE)
  t.equal(share.orders!.current.nextFetchOffset(), 20, 'still locked')
  await simulation.run(20_000)
  t.equal(share.orders!.current.nextFetchOffset(), 10)
  share.fence(ErrorCode.NOT_LEADER_OR_FOLLOWER)
})

t.test('records whose last acknowledgement was lost, and whose lock has ended by then, are dead letters', async (t) => {
  const { simulation, share, writes, buried, acquire, accept } = await begin({
    maxDeliveryCount: 1,
    hasDeadLetters: true,
  })
  acquire(0, 9)
  await simulation.run(29_000)
  accept(0, 9)
  await simulation.run(3000)
  writes[0]!(LOST)
  await simulation.run(1)
  t.same(buried, [0])
  writes[1]!(KEPT)
  await simulation.run(1)
  t.equal(share.records!.startOffset, 10)
  share.fence(ErrorCode.NOT_LEADER_OR_FOLLOWER)
})

t.test('acknowledgements that start together share one write, and its outcome', async (t) => {
  const { simulation, share, writes, told, acquire, accept } = await begin()
  acquire(0, 9)
  for (const [at, response] of [LOST, KEPT].entries()) {
    accept(5, 9)
    accept(0, 4)
    await simulation.run(1)
    t.strictSame([writes.length, told.length], [at + 1, 2 * at])
    writes[at]!(response)
    await simulation.run(1)
  }
  t.strictSame(
    told.map((errorCode) => errorCode === ErrorCode.NONE),
    [false, false, true, true],
  )
  t.equal(share.records!.startOffset, 10)
  share.fence(ErrorCode.NOT_LEADER_OR_FOLLOWER)
})

t.test('a write in several parts is confirmed only if each part is stored', async (t) => {
  const count = 5002
  for (const responses of [
    [LOST, KEPT],
    [KEPT, LOST],
    [KEPT, KEPT],
  ]) {
    const { simulation, share, writes, told, acquire } = await begin({ maxRecordLocks: count })
    acquire(0, count - 1)
    const types = Array.from({ length: count }, (_, offset) => (offset % 2 === 0 ? RELEASE : ACCEPT))
    share.acknowledge('a', [{ firstOffset: 0, lastOffset: count - 1, types }], (errorCode) => told.push(errorCode))
    for (const [at, response] of responses.entries()) {
      await simulation.run(1)
      writes[at]?.(response)
    }
    await simulation.run(1)
    t.strictSame(told, [responses.includes(LOST) ? ErrorCode.UNKNOWN_SERVER_ERROR : ErrorCode.NONE])
    share.fence(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }
})

t.test('at no isolation level may members read records that a power failure could remove', async (t) => {
  for (const readCommitted of [false, true]) {
    const { share } = await begin({ readCommitted })
    t.equal(share.readableEnd, share.partition.committedOffset)
    share.fence(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }
})
