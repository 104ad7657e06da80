import t from 'tap'
import { Reply } from '../../../../broker/coordinator/runtime/reply.ts'
import { stateError } from '../../../../broker/coordinator/share/share-coordinator.ts'
import {
  type ShareKey,
  ShareMachine,
  type ShareOutcome,
  shareRecordFormat,
} from '../../../../broker/coordinator/share/share-machine.ts'
import { combine, combineInPlace } from '../../../../broker/coordinator/share/share-state.ts'
import {
  initializeState,
  readState,
  type StateResponse,
  writeState,
} from '../../../../broker/coordinator/share/share-state-events.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { NO_REMOVALS } from '../../../../protocol/share-removals.ts'
import { SUBSCRIBER_IDLE_MS, subscriberId } from '../../../../protocol/subscribers.ts'
import { seed } from '../../../host/implementations.ts'

const batch = (firstOffset: number, lastOffset: number, deliveryState: number, deliveryCount: number) => {
  return { firstOffset, lastOffset, deliveryState, deliveryCount }
}
const shown = (batches: ReturnType<typeof combine>) =>
  batches.map((one) => `${one.firstOffset}-${one.lastOffset}:${one.deliveryState}x${one.deliveryCount}`)

t.test('what was delivered further wins where batches overlap', async (t) => {
  const before = [batch(0, 9, 0, 1), batch(20, 29, 2, 1)]
  t.same(shown(combine(before, [batch(5, 24, 0, 2)], 0)), ['0-4:0x1', '5-24:0x2', '25-29:2x1'])
  t.same(shown(combine(before, [batch(5, 24, 0, 0)], 0)), ['0-9:0x1', '10-19:0x0', '20-29:2x1'])
  t.same(shown(combine(before, [batch(2, 3, 2, 1)], 0)), ['0-1:0x1', '2-3:2x1', '4-9:0x1', '20-29:2x1'])
  t.same(shown(combine(before, [batch(10, 19, 0, 1)], 0)), ['0-19:0x1', '20-29:2x1'], 'neighbours are one')
  t.same(shown(combine(before, [], 5)), ['5-9:0x1', '20-29:2x1'], 'what lies below the start is dropped')
})

t.test('any batches give what a table of single offsets gives', async (t) => {
  const { random } = simulate(seed).node('a').host
  for (let round = 0; round < 300; round++) {
    let batches: ReturnType<typeof combine> = []
    const table = new Map<number, readonly [number, number]>()
    for (let step = 0; step < 12; step++) {
      const first = random.below(60)
      const one = batch(first, first + random.below(20), random.below(2) * 2, random.below(4))
      batches = combine(batches, [one], 0)
      for (let offset = one.firstOffset; offset <= one.lastOffset; offset++) {
        const [state, count] = table.get(offset) ?? [-1, -1]
        const wins = one.deliveryCount > count || (one.deliveryCount === count && one.deliveryState >= state)
        if (wins) table.set(offset, [one.deliveryState, one.deliveryCount])
      }
    }
    let last = -1
    for (const one of batches) {
      if (one.firstOffset <= last) t.fail(`seed ${seed}: ${shown(batches)} overlap`)
      last = one.lastOffset
      for (let offset = one.firstOffset; offset <= one.lastOffset; offset++) {
        const expected = table.get(offset)
        if (expected?.[0] !== one.deliveryState || expected[1] !== one.deliveryCount) {
          t.fail(`seed ${seed}: ${offset} of ${shown(batches)} is to be ${expected}`)
        }
        table.delete(offset)
      }
    }
    if (table.size > 0) t.fail(`seed ${seed}: ${[...table.keys()]} are missing in ${shown(batches)}`)
  }
  t.pass('300 rounds')
})

/** A log in memory: what is written is replayed, and can be replayed once more. */
function machineOf(updatesPerSnapshot: number) {
  const simulation = simulate(seed)
  const { host } = simulation.node('a')
  let timer: (() => ShareOutcome) | undefined
  const make = () => {
    const schedule = (_key: string, _delayMs: number, event: () => ShareOutcome) => {
      timer = event
    }
    const timers = { schedule, cancel: () => {}, post: () => {}, leaderEpoch: 0 }
    return new ShareMachine(host, { updatesPerSnapshot, coldSnapshotIntervalMs: 300_000 }, timers)
  }
  const log: { key: Uint8Array; value: Uint8Array | null }[] = []
  const machine = make()
  const run = (event: (reply: never) => ShareOutcome): StateResponse => {
    let response: StateResponse | undefined
    const reply = new Reply<StateResponse>(
      { onSent: (sent) => sent.deliver() },
      (value) => (response = value),
      stateError,
    )
    const outcome = event(reply as never)
    for (const record of outcome.records) {
      const entry = shareRecordFormat.encode(record)
      log.push(entry)
      machine.replay(shareRecordFormat.decode(entry.key, entry.value)!, log.length - 1)
    }
    outcome.applied?.()
    return response!
  }
  const reloaded = (from: number, end = log.length) => {
    const again = make()
    for (const [offset, { key, value }] of log.entries()) {
      if (offset >= from && offset < end) again.replay(shareRecordFormat.decode(key, value)!, offset)
    }
    return again
  }
  /** The timer that is armed runs when it is time. */
  const wake = async (delayMs: number) => {
    await simulation.run(delayMs)
    run(() => timer!())
  }
  return { machine, run, log, reloaded, wake }
}

t.test('a read that is refused, as that of a fenced leader is, writes nothing', async (t) => {
  const { machine, run, log } = machineOf(5)
  const key = { groupId: 'a', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0 }
  const read = (leaderEpoch: number, hasPartition = true) =>
    run((reply) => readState(machine, key, leaderEpoch, () => hasPartition, reply)).errorCode
  t.equal(read(5), ErrorCode.INVALID_REQUEST, 'the state is not initialized')
  run((reply) => initializeState(machine, key, { stateEpoch: 0, startOffset: 0 }, () => true, reply))
  t.equal(read(5), ErrorCode.NONE)
  const { length } = log
  t.equal(read(4), ErrorCode.FENCED_LEADER_EPOCH)
  t.equal(read(-1), ErrorCode.INVALID_REQUEST)
  t.equal(read(6, false), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  t.equal(read(5), ErrorCode.NONE)
  t.equal(log.length, length)
})

t.test('a log that is cut off before the oldest snapshot that is needed gives the same state', async (t) => {
  const { machine, run, log, reloaded } = machineOf(5)
  const keys = ['a', 'b'].map((groupId) => ({ groupId, topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0 }))
  const there = () => true
  for (const key of keys) run((reply) => initializeState(machine, key, { stateEpoch: 0, startOffset: 0 }, there, reply))
  for (let index = 0; index < 40; index++) {
    const key = keys[index % 3 === 0 ? 1 : 0]!
    const asked = { stateEpoch: 0, leaderEpoch: 0, startOffset: index * 5, deliveryCompleteCount: 3 }
    const { errorCode } = run((reply) =>
      writeState(machine, key, { ...asked, batches: [batch(index * 5, index * 5 + 3, 2, 1)] }, there, reply),
    )
    t.equal(errorCode, 0)
  }
  const needed = machine.firstNeededOffset()!
  t.ok(needed > 20 && needed < log.length)
  const again = reloaded(needed)
  for (const key of keys) {
    const [state, same] = [machine.get(key)!, again.get(key)!]
    t.same(shown(same.batches), shown(state.batches))
    t.equal(same.startOffset, state.startOffset)
    t.equal(same.deliveryCompleteCount, state.deliveryCompleteCount)
  }
})

t.test('the count of expired records outlasts overtaken writes, and writes of release 0.5', async (t) => {
  const { machine, run, reloaded } = machineOf(2)
  const key = { groupId: 'g', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0 }
  const write = (startOffset: number, removals?: object) => {
    const asked = { stateEpoch: 0, leaderEpoch: 0, startOffset, deliveryCompleteCount: 0, batches: [] }
    run((reply) =>
      writeState(machine, key, { ...asked, removals: removals && { ...NO_REMOVALS, ...removals } }, () => true, reply),
    )
    const { expiredCount, knownOffset } = reloaded(0).get(key)!.removals!
    return [expiredCount, knownOffset]
  }
  run((reply) => initializeState(machine, key, { stateEpoch: 0, startOffset: 0, exemptOffset: 0 }, () => true, reply))
  t.strictSame(write(5, { revision: 2, expiredCount: 5 }), [5, 0])
  t.strictSame(write(3, { revision: 1, expiredCount: 3 }), [5, 0])
  t.strictSame(write(8), [5, 8])
  t.strictSame(write(9), [5, 9])
})

t.test('a subscriber that has left is forgotten although its records go on expiring', async (t) => {
  const { machine, run, wake } = machineOf(500)
  const group = { groupId: 'g', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0 }
  const key = { ...group, groupId: subscriberId('g', 'gone') }
  machine.onLoaded()
  run((reply) => initializeState(machine, group, { stateEpoch: 0, startOffset: 0, exemptOffset: 0 }, () => true, reply))
  run((reply) => readState(machine, key, 0, () => true, reply))
  await wake(SUBSCRIBER_IDLE_MS - 1000)
  const removals = { ...NO_REMOVALS, revision: 1, expiredCount: 1 }
  const asked = { stateEpoch: 0, leaderEpoch: 0, startOffset: 1, deliveryCompleteCount: 0, batches: [], removals }
  t.equal(run((reply) => writeState(machine, key, asked, () => true, reply)).errorCode, 0)
  await wake(2000)
  t.equal(machine.get(key), undefined)
})

t.test('each confirmed write is in the log, whether it becomes an update or a snapshot', async (t) => {
  for (const updatesPerSnapshot of [0, 1, 3, 500]) {
    const { machine, run, reloaded } = machineOf(updatesPerSnapshot)
    const key = { groupId: 'a', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0 }
    const there = () => true
    run((reply) => initializeState(machine, key, { stateEpoch: 0, startOffset: 0 }, there, reply))
    const written: ReturnType<typeof combine> = []
    for (let startOffset = 1; startOffset <= 8; startOffset++) {
      written.push(batch(startOffset * 10, startOffset * 10 + 3, 2, 1))
      const asked = { stateEpoch: 0, leaderEpoch: 0, startOffset, deliveryCompleteCount: 0, batches: written.slice(-1) }
      run((reply) => writeState(machine, key, asked, there, reply))
      const state = reloaded(machine.firstNeededOffset()!).get(key)!
      t.strictSame([state.startOffset, shown(state.batches)], [startOffset, shown(written)])
    }
  }
})

t.test('states that hardly ever change, or never, do not keep the log of the others', async (t) => {
  const { machine, run, log, wake } = machineOf(500)
  const [busy, slow, idle] = ['a', 'b', 'c'].map((groupId) => {
    return { groupId, topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0 }
  }) as [ShareKey, ShareKey, ShareKey]
  const there = () => true
  for (const key of [busy, slow, idle]) {
    run((reply) => initializeState(machine, key, { stateEpoch: 0, startOffset: 0 }, there, reply))
  }
  const write = (key: ShareKey, startOffset: number) => {
    const asked = { stateEpoch: 0, leaderEpoch: 0, startOffset, deliveryCompleteCount: 0, batches: [] }
    run((reply) => writeState(machine, key, asked, there, reply))
  }
  machine.onLoaded()
  for (let round = 1; round <= 10; round++) {
    for (let index = 0; index < 100; index++) write(busy, round * 100 + index)
    write(slow, round)
    await wake(300_000)
  }
  t.ok(log.length - machine.firstNeededOffset()! < 300, `from ${machine.firstNeededOffset()} of ${log.length}`)
  t.equal(machine.get(slow)?.startOffset, 10)
  for (let round = 0; round < 3; round++) await wake(300_000)
  const { length } = log
  for (let round = 0; round < 3; round++) await wake(300_000)
  t.equal(log.length, length, 'where nobody writes, nothing is written anew')
})

t.test('more gaps than a call has arguments are closed, in whatever order', async (t) => {
  const gapped = Array.from({ length: 180_000 }, (_, index) => batch(2 * index, 2 * index, 2, 1))
  t.same(combine(gapped, [batch(0, 360_000, 0, 0)], 0).length, 360_000)
  t.same(combine([batch(0, 360_000, 0, 0)], gapped.toReversed(), 0).length, 360_000)
})

t.test('one acknowledgement reads a few batches of a state that has thousands', async (t) => {
  let reads = 0
  const batches = Array.from({ length: 5000 }, (_, index) => ({
    ...batch(2 * index, 2 * index, 2, 1),
    get lastOffset() {
      reads++
      return 2 * index
    },
  }))
  const combined = combine(batches, [batch(5001, 5001, 2, 1)], 0)
  t.ok(reads < 100, `${reads} reads`)
  t.equal(combined.length, 4999)
  t.strictSame(shown(combined.slice(2499, 2502)), ['4998-4998:2x1', '5000-5002:2x1', '5004-5004:2x1'])
})

const attempt = (revision: number, holderId = 'holder') => {
  return { revision, holderId, untilMs: 1000 + revision, firstDeliveredAtMs: 1, reason: '' }
}

t.test('of two attempts the later revision wins, but never over an acknowledgement', async (t) => {
  const locked = { ...batch(0, 0, 0, 2), attempt: attempt(1) }
  const givenBack = { ...batch(0, 0, 0, 1), attempt: attempt(2, '') }
  t.strictSame(combine([locked], [givenBack], 0), [givenBack])
  t.strictSame(combine([givenBack], [locked], 0), [givenBack])
  t.same(shown(combine([batch(0, 0, 2, 2)], [locked], 0)), ['0-0:2x2'])
})

t.test('merging in place gives what a copy gives', async (t) => {
  const { random } = simulate(seed).node('a').host
  let [copied, inPlace] = [[], []]
  for (let step = 0; step < 1500; step++) {
    const first = step + random.below(600)
    const added = [batch(first, first + random.below(step % 100 === 0 ? 300 : 3), random.below(2) * 2, random.below(4))]
    copied = combine(copied, added, step)
    inPlace = combineInPlace(inPlace, added, step)
    if (`${shown(inPlace)}` !== `${shown(copied)}`) return t.strictSame(inPlace, copied, `seed ${seed}`)
  }
  t.ok(copied.length > 32)
})

t.test('a large state is written in parts, and a crash between them loses nothing', async (t) => {
  const { machine, run, log, reloaded, wake } = machineOf(5)
  const key = { groupId: 'a', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0 }
  const write = (batches) => {
    const asked = { stateEpoch: 0, leaderEpoch: 0, startOffset: 0, deliveryCompleteCount: 0, batches }
    run((reply) => writeState(machine, key, asked, () => true, reply))
  }
  run((reply) => initializeState(machine, key, { stateEpoch: 0, startOffset: 0 }, () => true, reply))
  const batches = Array.from({ length: 4500 }, (_, offset) => ({
    ...batch(offset, offset, 0, 1),
    attempt: attempt(1, `${offset}`.padEnd(128, '€')),
  }))
  write(batches)
  for (let count = 0; count < 30; count++) write([])
  t.equal(machine.firstNeededOffset(), 0, 'a few updates do not rewrite the state')
  const snapshotOffset = log.length
  machine.onLoaded()
  await wake(300_000)
  t.ok(log.length > snapshotOffset + 2 && log.every(({ value }) => value.length < 600_000))
  t.equal(machine.firstNeededOffset(), snapshotOffset)
  const interrupted = reloaded(0, log.length - 1)
  t.equal(interrupted.firstNeededOffset(), 0)
  for (const one of [interrupted, reloaded(snapshotOffset)]) {
    t.ok(JSON.stringify(one.get(key).batches) === JSON.stringify(batches))
  }
})

t.test("a leader that has read a group's state fences its predecessor for the group's subscribers too", async (t) => {
  const { machine, run } = machineOf(5)
  const group = { groupId: 'g', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0 }
  const subscriber = { ...group, groupId: subscriberId('g', 'one') }
  const there = () => true
  const read = (key: ShareKey, leaderEpoch: number) =>
    run((reply) => readState(machine, key, leaderEpoch, there, reply)).errorCode
  const asked = { stateEpoch: 0, leaderEpoch: 1, startOffset: 1, deliveryCompleteCount: 0, batches: [] }
  const write = () => run((reply) => writeState(machine, subscriber, asked, there, reply)).errorCode
  run((reply) => initializeState(machine, group, { stateEpoch: 0, startOffset: 0 }, there, reply))
  t.strictSame([read(subscriber, 1), write(), read(group, 2)], Array(3).fill(ErrorCode.NONE))
  t.strictSame([read(subscriber, 1), write()], Array(2).fill(ErrorCode.FENCED_LEADER_EPOCH))
})
