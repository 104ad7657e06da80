// When the disk's throughput counts as the limit, and how many operations the rounds then get.

import t from 'tap'
import { SyncPacer } from '../../../../storage/durability/commit/sync-pacer.ts'

/** A disk with a latency of 1 ms. */
function setUp() {
  const time = { nowMs: 0 }
  const pacer = new SyncPacer({ clock: { monotonic: () => time.nowMs }, disk: {} } as never)
  /** For `forMs`, an fsync of `size` bytes begins every `everyMs` and takes `fsyncMs`. */
  const run = (forMs: number, size: number, fsyncMs: number, everyMs = fsyncMs) => {
    for (let elapsedMs = 0; elapsedMs < forMs; elapsedMs += everyMs) {
      time.nowMs += everyMs
      pacer.measure(time.nowMs - fsyncMs, size, 'segment')
    }
    return pacer.isThroughputLimited
  }
  run(1000, 100, 1)
  return { time, pacer, run, saturate: (forMs = 500) => run(forMs, 500_000, 5) }
}

t.test('a disk that spends its time on transferring bytes is at its limit', async (t) => {
  t.equal(setUp().saturate(), true)
})

t.test('a disk is not at its limit', async (t) => {
  t.equal(setUp().run(5000, 500_000, 5, 20), false, 'if it is mostly idle')
  t.equal(setUp().run(5000, 100_000, 1.25), false, 'if its latency takes the time')
  t.equal(setUp().run(5000, 30_000, 5), false, 'if small fsyncs have become slow')
  t.equal(setUp().run(5000, 100_000, 1000), false, 'if it stalls')
})

t.test('the limit is forgotten as soon as the load is light', async (t) => {
  const { run, saturate } = setUp()
  t.same([saturate(), run(500, 1000, 1), saturate()], [true, false, true])
})

t.test('a load that only fits without the second write keeps the limit for a while', async (t) => {
  const { run, saturate } = setUp()
  saturate()
  t.same([run(20_000, 160_000, 1.5, 2), run(11_000, 160_000, 1.5, 2)], [true, false])
})

t.test('a disk that proves short of operations is left to the journal for longer and longer', async (t) => {
  const { pacer, run, saturate } = setUp()
  const attemptsAtSecond: number[] = []
  for (let period = 0; period < 240; period++) {
    if (pacer.isThroughputLimited) {
      attemptsAtSecond.push(period / 2)
      run(1000, 100_000, 5)
      period++
    } else saturate()
  }
  t.same(attemptsAtSecond, [0.5, 2, 5, 14, 47, 108])
})

t.test('a stall of one period does not end the limit', async (t) => {
  const { run, saturate } = setUp()
  for (let count = 0; count < 3; count++) t.same([saturate(), saturate(), run(500, 500_000, 500)], [true, true, true])
})

t.test("the budget of operations follows the disk's throughput, and no round waits over 8 ms", async (t) => {
  const operationsPerSecond = (size: number) => {
    const { time, pacer, run } = setUp()
    run(500, size, 5)
    let count = 0
    for (const endMs = time.nowMs + 10_000; time.nowMs < endMs; time.nowMs += Math.max(1, pacer.roundDelayMs)) {
      for (; pacer.hasBudget; count++) pacer.charge()
      if (pacer.roundDelayMs > 8) t.fail(`a round waits ${pacer.roundDelayMs} ms`)
    }
    return Math.round(count / 1000) * 100
  }
  t.same([operationsPerSecond(625_000), operationsPerSecond(1_250_000)], [2000, 3900])
})

t.test('no round waits on a disk that is not at its limit', async (t) => {
  const { pacer } = setUp()
  for (let count = 0; count < 100; count++) pacer.charge()
  t.equal(pacer.roundDelayMs, 0)
})
