// The thinning and the expiry of restore points.

import t from 'tap'
import { keptPoints } from '../../../broker/tiering/points/kept-points.ts'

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
