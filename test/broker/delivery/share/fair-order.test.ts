// The choices of a fair group, on records in memory.
//
// SEED=n replays the random test.

import t from 'tap'
import { InFlightRecords } from '../../../../broker/delivery/share/in-flight/in-flight-records.ts'
import type { InFlightRun } from '../../../../broker/delivery/share/in-flight/in-flight-run.ts'
import { AgeOrder } from '../../../../broker/delivery/share/order/age-order.ts'
import { FairOrder } from '../../../../broker/delivery/share/order/fair-order.ts'
import { ReadBatches } from '../../../../broker/delivery/share/read-batches.ts'
import { MemoryPool } from '../../../../host/memory/memory-pool.ts'
import { SeededRandom } from '../../../../host/simulated/random.ts'
import { viewOf } from '../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { setInt64 } from '../../../../protocol/records/int64.ts'
import { ACCEPT, RELEASE } from '../../../../protocol/share-record-state.ts'

const SETTINGS = { maxDeliveryCount: 100, maxRecordLocks: 1000, lockDurationMs: 1000, isQueue: true, retryPolicy: null }
const LOCK = { memberId: 'm', nowMs: 0 }

class Group {
  readonly records: InFlightRecords
  readonly byAge: AgeOrder
  readonly order: FairOrder
  readonly keys: string[] = []
  readonly #batches: Uint8Array[] = []

  constructor(pool?: MemoryPool) {
    this.records = new InFlightRecords(0, [], () => SETTINGS, { clock: { now: () => 1 } }, pool)
    this.byAge = new AgeOrder(this.records, () => {})
    this.order = new FairOrder(this.records, this.byAge, () => {}, null)
  }

  append(keys: readonly string[]): void {
    const records = keys.map((key) => ({
      key: null,
      value: null,
      headers: [{ key: 'dms.key', value: Buffer.from(key) }],
    }))
    const batch = buildBatch({ timestamp: 1, records })
    setInt64(viewOf(batch), 0, this.keys.length)
    this.#batches.push(batch)
    this.keys.push(...keys)
    this.readAhead()
  }

  readAhead(): void {
    while (this.order.unindexedOffset() < this.keys.length && !this.order.isFull) this.order.learn(this.#read())
  }

  #read() {
    const batches = new ReadBatches(this.#batches)
    return { batches, aborted: null, filter: { accepts: () => true }, maxPayloadSize: Infinity, needsOne: true }
  }

  /** As a fetch does. `fitting` of the planned records fit the response. */
  receive(count: number, fitting = count): number[] {
    const { order, byAge } = this
    order.endRoundIfIdle(this.keys.length)
    order.plan(count)
    const ask = {
      ...LOCK,
      maxRecords: fitting,
      isRecordLimit: true,
      batchSize: 1,
      fetchOffset: order.nextFetchOffset(),
    }
    if (ask.fetchOffset >= this.keys.length) return []
    const acquired = order.hasPlan
      ? order.acquire(ask, this.#read()).acquired
      : byAge.acquireSelected(ask, { lastOffset: ask.fetchOffset, skipped: { count: 0, bases: [], lasts: [] } })
    // All that was left of an earlier plan may have gone another way.
    if (acquired.length === 0 && order.nextFetchOffset() !== ask.fetchOffset) return this.receive(count, fitting)
    return acquired.flatMap(({ firstOffset, lastOffset }) =>
      range(lastOffset - firstOffset + 1, (at) => firstOffset + at),
    )
  }

  end(offset: number, type = ACCEPT, delayMs = 0, isStored = true): void {
    const changed: InFlightRun[] = []
    this.records.acknowledge('m', [{ firstOffset: offset, lastOffset: offset, types: [type], delayMs }], 0, changed)
    this.records.settle(changed, isStored, 0)
  }

  /** The keys that one worker gets, which acknowledges each record at once. */
  work(count: number): string[] {
    return range(count, () => {
      const [offset] = this.receive(1)
      this.end(offset!)
      return this.keys[offset!]!
    })
  }
}

const range = <Item>(length: number, at: (index: number) => Item): Item[] =>
  Array.from({ length }, (_, index) => at(index))

t.test('a key with slow jobs holds no more than its share of the workers', async (t) => {
  const group = new Group()
  group.append([...range(300, () => 'slow'), ...range(300, () => 'fast')])
  let held: number[] = []
  for (let round = 0; round < 30; round++) {
    held.push(...group.receive(10 - held.length))
    for (const offset of held) if (group.keys[offset] === 'fast') group.end(offset)
    held = held.filter((offset) => group.keys[offset] === 'slow')
  }
  t.ok(held.length >= 5 && held.length <= 6, `${held.length} of 10`)
})

t.test('a new key passes many noisy ones', async (t) => {
  const group = new Group()
  group.append(range(2000, (at) => `noisy-${at % 50}`))
  group.work(100)
  group.append(['quiet'])
  t.ok(group.work(2).includes('quiet'))
})

t.test('new keys do not starve a noisy one', async (t) => {
  const group = new Group()
  group.append([...range(100, () => 'noisy'), ...range(100, (at) => `new-${at}`)])
  t.equal(group.work(40).filter((key) => key === 'noisy').length, 20)
})

t.test('keys with even loads are served by age', async (t) => {
  const group = new Group()
  group.append(range(1000, (at) => `key-${at % 100}`))
  const offsets = range(100, () => group.receive(10)).flat()
  t.strictSame(offsets, [...group.keys.keys()])
})

t.test('in any order of events, no record is forgotten and the counts by key are right', async (t) => {
  const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 2 ** 31))
  t.comment(`SEED=${seed}`)
  const random = new SeededRandom(seed)
  for (let run = 0; run < 20; run++) {
    const group = new Group()
    const { records, order, keys } = group
    const withKind = (...kinds: string[]) =>
      [...keys.keys()].filter((at) => at >= records.startOffset && kinds.includes(records.runAt(at)!.indexedKind!))
    const receive = (count: number) => {
      const available = withKind('available')
      const received = group.receive(count, random.between(1, count))
      if (available.length > 0 && received.length === 0) throw new Error(`nothing of ${available} is delivered`)
      return received
    }
    for (let step = 0; step < 150; step++) {
      const [locked, choice] = [withKind('locked'), random.below(20)]
      if (choice < 3) group.append(range(random.between(1, 8), () => random.pick(['a', 'a', 'b', 'c', `k${step}`])))
      else if (choice < 9) receive(random.between(1, 5))
      else if (choice === 9) records.expire(random.pick([500, 1000]), [])
      else if (choice === 10) records.expireBefore(Math.min(keys.length, records.startOffset + random.below(5)))
      else if (choice === 11 && keys.length > 0) records.claim(random.below(keys.length), LOCK)
      else if (locked.length > 0) {
        group.end(
          random.pick(locked),
          random.pick([ACCEPT, ACCEPT, RELEASE]),
          random.pick([0, 500]),
          random.chance(0.9),
        )
      }
    }
    records.expire(1000, [])
    while (withKind('available').length > 0) for (const offset of receive(5)) group.end(offset)
    t.strictSame([records.startOffset, [...order.keys()], order.indexedCount, order.isIdle], [keys.length, [], 0, true])
  }
})

t.test('groups that share a small pool read ahead and lock within it, and still deliver everything', async (t) => {
  const pool = new MemoryPool(200_000)
  const groups = range(5, () => new Group(pool))
  for (const group of groups) group.append(range(1000, String))
  const locked = groups.map((group) => group.receive(1000))
  for (const group of groups) group.records.freeLocks()
  t.ok(pool.used < 1.25 * pool.limit, `${pool.used} bytes`)
  t.ok(locked.every(({ length }) => length >= 10 && length < 1000))
  for (const [index, group] of groups.entries()) {
    const delivered = new Set<number>()
    for (let offsets = locked[index]!; offsets.length > 0; offsets = group.receive(1000)) {
      for (const offset of offsets) {
        delivered.add(offset)
        group.end(offset)
      }
      group.readAhead()
    }
    t.equal(delivered.size, 1000)
  }
})
