// The thinning and the expiry of restore points.

import t from 'tap'
import { keptPoints } from '../../../broker/tiering/points/kept-points.ts'
import { withPurges } from '../../../broker/tiering/points/purges.ts'

const MINUTE = 60_000
const DAY = 1440 * MINUTE
const KEEPING = { backupRetentionMs: 7 * DAY, graceMs: 3 * MINUTE, inheritedKey: '' }

const pointAt = (timeMs: number, replacedMs: number | null, rest = {}) => {
  return { key: String(timeMs).padStart(16, '0'), timeMs, replacedMs, isBackup: true, pin: null, ...rest }
}

t.test('after ten days, few points cover the last seven, with gaps that grow with their age', async (t) => {
  let points = []
  for (let nowMs = MINUTE; nowMs <= 10 * DAY; nowMs += MINUTE) {
    points = keptPoints([...points, pointAt(nowMs - MINUTE, nowMs)], { ...KEEPING, nowMs })
  }
  const ages = points.map(({ replacedMs }) => 10 * DAY - replacedMs)
  const longestGap = (maxAge: number) =>
    Math.max(...ages.slice(1).map((age, at) => (ages[at] <= maxAge ? ages[at] - age : 0)))
  t.equal(ages[0], 7 * DAY - 360 * MINUTE)
  t.strictSame([120 * MINUTE, DAY, 7 * DAY].map(longestGap), [10 * MINUTE, 60 * MINUTE, 360 * MINUTE])
  t.ok(points.length < 70)
})

t.test('a point ages from when it was replaced, so the newest never expires', async (t) => {
  const points = [pointAt(1, 30 * DAY), pointAt(30 * DAY, null)]
  t.strictSame(keptPoints(points, { ...KEEPING, nowMs: 36 * DAY }), points)
  t.strictSame(keptPoints(points, { ...KEEPING, nowMs: 90 * DAY }), points.slice(1))
})

t.test('pinned points outlast the thinning, and inherited ones the retention', async (t) => {
  const points = [pointAt(1, 2), pointAt(2, 3, { pin: 'deletion' }), pointAt(3, 4, { pin: 'manual', isBackup: false })]
  t.strictSame(keptPoints(points, { ...KEEPING, nowMs: DAY }), points.slice(1))
  t.strictSame(keptPoints(points, { ...KEEPING, nowMs: 8 * DAY, inheritedKey: points[0]!.key }), points.slice(0, 1))
})

/** The numbers of the points that are left a day later. `rangesAt` gives each topic's partitions in a point. */
function keptOf(count: number, rangesAt: (at: number) => Record<string, number[][]>): number[] {
  const contentsAt = (at: number) => {
    const topics = Object.entries(rangesAt(at))
    const partitions = topics.flatMap(([id, all]) =>
      all.map(([startOffset, endOffset], index) => [`${id}/${index}`, { startOffset, endOffset }]),
    )
    return {
      topics: topics.map(([id, all]) => ({ id, name: id, partitionCount: all.length })),
      partitions: Object.fromEntries(partitions),
    }
  }
  let points = []
  for (let at = 0; at < count; at++) {
    const pinned = withPurges([...points, pointAt(at, at + 1)], contentsAt(at), contentsAt(at + 1))
    points = keptPoints(pinned, { ...KEEPING, nowMs: DAY })
  }
  return points.map(({ timeMs }) => timeMs)
}

t.test('the last point before a purge stays, and steady retention pins none', async (t) => {
  t.strictSame(
    keptOf(20, (at) => ({ orders: [[at > 7 ? 90 : 0, 100]], logs: [[at, at + 10]], empty: [[5, 5]] })),
    [7],
  )
})

t.test('a purge that reaches the partitions one by one keeps the point that has them all', async (t) => {
  const orders = (at: number) => Array.from({ length: 30 }, (_, index) => [at > 3 + index ? 100 : 0, 100])
  t.equal(keptOf(40, (at) => ({ orders: orders(at) }))[0], 3)
})

t.test("queues that are emptied all the time push out neither another topic's pin nor their backlog's", async (t) => {
  const kept = keptOf(300, (at) => ({
    orders: [[at > 50 ? 3 : 0, 3]],
    jobs: [[1000 * at, 1000 * at + (at === 20 ? 900 : 10)]],
  }))
  t.strictSame(kept, [20, 50, 297, 298, 299])
})
