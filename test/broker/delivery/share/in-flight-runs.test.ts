import t from 'tap'
import { InFlightRecords } from '../../../../broker/delivery/share/in-flight/in-flight-records.ts'
import { isAvailable, isCompleted, kindOf } from '../../../../broker/delivery/share/in-flight/in-flight-run.ts'
import { retryDelayMs } from '../../../../broker/delivery/share/in-flight/retry-delay.ts'
import { AgeOrder } from '../../../../broker/delivery/share/order/age-order.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { ACCEPT, ARCHIVING, MAX_WAITING_RECORDS, REJECT, RELEASE } from '../../../../protocol/share-record-state.ts'
import { seed } from '../../../host/implementations.ts'

const { host } = simulate(seed).node('a')
const { random } = host
const SETTINGS = {
  maxDeliveryCount: 4,
  maxRecordLocks: 500,
  lockDurationMs: 50,
  hasDeadLetters: true,
  isQueue: true,
  retryPolicy: null,
}

const orders = new Map<InFlightRecords, AgeOrder>()

function byAge(records: InFlightRecords): AgeOrder {
  if (!orders.has(records)) orders.set(records, new AgeOrder(records, () => {}))
  return orders.get(records)!
}

function acquire(records: InFlightRecords, count: number, nowMs: number, lockDurationMs?: number) {
  const fetchOffset = byAge(records).nextFetchOffset()
  const selection = { lastOffset: fetchOffset + count - 1, skipped: { count: 0, bases: [], lasts: [] } }
  return byAge(records).acquireSelected({ memberId: 'a', fetchOffset, nowMs, lockDurationMs }, selection)
}

/** What the counts and indexes stand for, found by looking at every run. */
function scanned(records: InFlightRecords) {
  const { runs, nextOffset } = records
  const counts = { available: 0, waiting: 0, locked: 0, expiredLastAttempt: 0, finishing: 0, completed: 0, other: 0 }
  let firstEndMs = Number.POSITIVE_INFINITY
  for (const run of runs) {
    const kind = kindOf(run)
    counts[kind] += run.count
    if (kind === 'locked' || kind === 'waiting') {
      firstEndMs = Math.min(firstEndMs, kind === 'locked' ? run.lockedUntilMs : run.dueAtMs)
    }
  }
  const unmerged = runs.filter((run, index) => index > 0 && isCompleted(run) && isCompleted(runs[index - 1])).length
  // Only the next possible poison message may come before the first other record.
  const other = runs.find((run) => isAvailable(run) && !records.mayBePoison(run))?.first ?? nextOffset
  const chosen = byAge(records).nextFetchOffset()
  const mayBePoison = chosen < other && isAvailable(records.runAt(chosen))
  const next = mayBePoison ? chosen : other < nextOffset ? other : (runs.find(isAvailable)?.first ?? nextOffset)
  return [counts, firstEndMs, next, unmerged]
}

t.test('the counts and indexes agree with the runs after any changes', async (t) => {
  const records = new InFlightRecords(0, [], () => SETTINGS, host)
  const writes = []
  for (let nowMs = 0; nowMs < 6000; nowMs++) {
    const run = records.runs[random.below(records.runs.length + 1)]
    const offset = run === undefined ? -1 : run.first + random.below(run.count)
    const step = random.below(10)
    if (step < 2) acquire(records, 1 + random.below(8), nowMs, random.below(200))
    else if (step < 4 && writes.length > 0) records.settle(writes.shift(), random.below(8) > 0, nowMs)
    else if (step === 4) records.expire(nowMs, [])
    else if (run?.state === ARCHIVING && !run.isPending) records.archive(run)
    else if (records.reclaim('a', offset)) {
      if (step === 5) records.renew(offset, nowMs + random.below(100))
      else if (step === 6) records.giveBack(offset)
      else {
        const types = [[ACCEPT, RELEASE, RELEASE, REJECT][random.below(4)]]
        writes.push([])
        const one = { firstOffset: offset, lastOffset: offset, types, delayMs: random.below(100) }
        records.acknowledge('a', [one], nowMs, writes.at(-1))
      }
    }
    if (nowMs % 500 === 499) records.moveStart(records.startOffset + random.below(50))
    records.advance()
    byAge(records).endRoundIfIdle(0)
    const indexed = JSON.stringify([records.counts, records.firstLockEndMs(), byAge(records).nextFetchOffset(), 0])
    const expected = JSON.stringify(scanned(records))
    if (indexed !== expected) return t.equal(indexed, expected, `seed ${seed}, step ${nowMs}`)
  }
  t.ok(records.nextOffset > 100)
})

t.test('an illegal transition throws, and changes nothing', async (t) => {
  const records = new InFlightRecords(0, [], () => SETTINGS, host)
  acquire(records, 1, 0)
  t.throws(() => records.settle(records.runs, true, 0), /commit of 0-0, which is locked/)
  records.acknowledge('a', [{ firstOffset: 0, lastOffset: 0, types: [REJECT] }], 0, [])
  t.throws(() => records.archive(records.runs[0]), /archive of 0-0, which is pending/)
  t.throws(() => records.giveBack(0), /give-back of 0-0, which is pending/)
  t.has(records.runs, [{ state: ARCHIVING, isPending: true, deliveryCount: 1 }])
})

t.test('waiting records count against their own limit, not against that of the locks', async (t) => {
  const records = new InFlightRecords(0, [], () => SETTINGS, host)
  while (byAge(records).canAcquire() && records.nextOffset <= MAX_WAITING_RECORDS) {
    const changed = []
    const [range] = acquire(records, 500, 0)
    records.acknowledge('a', [{ ...range, types: [RELEASE], delayMs: 1000 }], 0, changed)
    records.settle(changed, true, 0)
  }
  t.strictSame([records.counts.waiting, byAge(records).canAcquire()], [MAX_WAITING_RECORDS, false])
  records.expire(1000, [])
  t.strictSame(acquire(records, 10, 1000), [{ firstOffset: 0, lastOffset: 9, deliveryCount: 2 }])
})

t.test('jitter takes at most its share off a delay, also after very many deliveries', async (t) => {
  const policy = { initialDelayMs: 100, factor: 3, maxDelayMs: 1000, jitter: 0.5 }
  const delays = Array.from({ length: 200 }, () => retryDelayMs(policy, 32_767, random))
  t.ok(delays.every((delayMs) => delayMs >= 500 && delayMs <= 1000))
  t.ok(new Set(delays).size > 1)
})

t.test('hundreds of runs that complete at once behind an open record become one', async (t) => {
  const records = new InFlightRecords(0, [], () => SETTINGS, host)
  for (let count = 0; count < 300; count++) acquire(records, 1, 0, 1000 + count)
  t.equal(records.runs.length, 300)
  const changed = []
  records.acknowledge('a', [{ firstOffset: 1, lastOffset: 299, types: [ACCEPT] }], 0, changed)
  records.settle(changed, true, 0)
  t.strictSame(
    records.runs.map(({ first, last }) => `${first}-${last}`),
    ['0-0', '1-299'],
  )
})
