import t from 'tap'
import { ClusterClock } from '../../../../../broker/network/peers/clock/cluster-clock.ts'

const START_MS = 1_767_225_600_000
const DAY_MS = 86_400_000

/** All times are given as their error, which is the difference from the true time. */
function clockWith(errorMs: number, savedErrorMs?: number) {
  const machine = { errorMs, elapsedMs: 0 }
  const trueMs = () => START_MS + machine.elapsedMs
  const clock = new ClusterClock({ now: () => trueMs() + machine.errorMs, monotonic: () => machine.elapsedMs })
  if (savedErrorMs !== undefined) clock.resume(START_MS + savedErrorMs)
  const judge = (...peers: (number | [machine: number, agreed: number])[]) =>
    clock.judge(
      peers.map((peer) =>
        typeof peer === 'number'
          ? { machineBase: START_MS + peer, agreedBase: null }
          : { machineBase: START_MS + peer[0], agreedBase: START_MS + peer[1] },
      ),
    )
  const errors = () => [clock.state, clock.now() - trueMs(), clock.earliest() - trueMs()]
  return { clock, machine, judge, errors }
}

t.test('a node that is alone follows its clock wherever it goes, and saves nothing', async (t) => {
  const { clock, machine, errors } = clockWith(0)
  machine.errorMs = DAY_MS
  t.strictSame(errors(), ['alone', DAY_MS, DAY_MS])
  t.equal(clock.timeToSave, null)
})

for (const wrongMs of [4 * DAY_MS, -4 * DAY_MS]) {
  t.test(`a clock that is off by ${wrongMs} ms`, async (t) => {
    const outvoted = clockWith(wrongMs)
    outvoted.judge(0, 0)
    t.strictSame(outvoted.errors(), ['agreed', 0, 0], 'is outvoted')
    t.equal(outvoted.clock.offsetMs, wrongMs)

    const right = clockWith(0)
    right.judge(wrongMs, -900)
    t.strictSame(right.errors(), ['agreed', 0, 0], 'does not move a right one')

    right.machine.errorMs = wrongMs
    t.strictSame(right.errors(), ['agreed', 0, 0], 'has no effect between a step and the next round')
    right.machine.elapsedMs += DAY_MS
    right.judge()
    t.strictSame(right.errors(), ['agreed', 0, 0], 'nor while no other node responds')
    right.judge([wrongMs, 0])
    t.strictSame(right.errors(), ['agreed', wrongMs, wrongMs], 'is followed once most clocks have moved')

    const second = clockWith(wrongMs)
    second.judge([0, 0])
    t.strictSame(second.errors(), ['agreed', 0, 0], 'yields to one node that knows the agreed time')

    for (const [own, other] of [
      [wrongMs, 0],
      [0, wrongMs],
    ] as const) {
      const restarted = clockWith(own, -60_000)
      restarted.judge(other)
      t.strictSame(restarted.errors(), ['disputed', 0, 0], 'is told from the right one by the saved time')

      const fresh = clockWith(own)
      fresh.judge(other)
      const bounds = ['disputed', Math.max(0, wrongMs), Math.min(0, wrongMs)]
      t.strictSame(fresh.errors(), bounds, 'cannot be told from it in a new cluster of two')
      fresh.judge()
      t.strictSame(fresh.errors(), bounds, 'which a lost response does not change')
      t.equal(fresh.clock.timeToSave, null)
    }
  })
}

t.test('a machine that was suspended with its clock takes the later agreed time', async (t) => {
  const { judge, errors } = clockWith(-DAY_MS)
  judge(-DAY_MS)
  judge([0, 0])
  t.strictSame(errors(), ['agreed', 0, 0])
})

t.test('a node that starts without the others stamps by the later time, and expires by the earlier', async (t) => {
  t.strictSame(clockWith(DAY_MS, -5000).errors(), ['unverified', DAY_MS, -5000])
  t.strictSame(clockWith(-DAY_MS, -5000).errors(), ['unverified', -5000, -DAY_MS])
})

t.test('a node that stays alone never expires by a clock that no other node has confirmed', async (t) => {
  const { clock, machine, judge, errors } = clockWith(3 * DAY_MS, -30_000)
  for (const elapsedMs of [0, DAY_MS, 30 * DAY_MS]) {
    machine.elapsedMs = elapsedMs
    judge()
    t.strictSame(errors(), ['unverified', 3 * DAY_MS, -30_000])
    t.equal(clock.timeToSave, clock.earliest())
  }
  judge(0, 0)
  t.strictSame(errors(), ['agreed', 0, 0], 'and makes up for its downtime when the others return')
})
