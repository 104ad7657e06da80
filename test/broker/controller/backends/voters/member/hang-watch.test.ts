import t from 'tap'
import { HangWatch } from '../../../../../../broker/controller/backends/voters/member/hang-watch.ts'

const STUCK = { isOpen: true, isDefragmenting: false, isResponsive: true, othersServe: true, appliedIndex: '5' }

/** After how many seconds of these symptoms the member is restarted; null if not within two hours. */
function restartAfter(symptomsAt, { hasServed = true, patience = 1 } = {}) {
  const watch = new HangWatch(patience)
  if (hasServed) watch.onServed()
  for (let second = 0; second < 7200; second++) {
    if (watch.observe({ ...STUCK, ...symptomsAt(second) }, second * 1000) !== null) return second
  }
  return null
}

t.test('a member that does not respond is restarted, also without a majority', async (t) => {
  t.equal(
    restartAfter(() => ({ isResponsive: false, othersServe: false })),
    10,
  )
})

t.test('a member that stands still while the others serve is restarted', async (t) => {
  t.equal(
    restartAfter(() => ({})),
    61,
  )
  t.equal(
    restartAfter(() => ({ appliedIndex: null })),
    60,
  )
})

t.test('a member is left alone while it lacks a majority, is defragmented or advances', async (t) => {
  t.equal(
    restartAfter(() => ({ othersServe: false })),
    null,
  )
  t.equal(
    restartAfter(() => ({ isDefragmenting: true, isResponsive: false })),
    null,
  )
  t.equal(
    restartAfter((second) => ({ appliedIndex: String(Math.floor(second / 50)) })),
    null,
  )
})

t.test('a member gets ten minutes to load, and more after each attempt', async (t) => {
  const closed = () => ({ isOpen: false, isResponsive: false })
  t.equal(restartAfter(closed, { hasServed: false }), 600)
  t.equal(
    restartAfter(() => ({ appliedIndex: null }), { hasServed: false }),
    600,
  )
  t.equal(restartAfter(closed, { hasServed: false, patience: 4 }), 2400)
})

t.test('neither a pause of the whole machine nor failures between reads add up to a hang', async (t) => {
  const silent = { ...STUCK, isResponsive: false }
  const watch = new HangWatch(1)
  t.strictSame([watch.observe(silent, 0), watch.observe(silent, 3_600_000)], [null, null])
  watch.onServed()
  t.equal(watch.observe(silent, 3_605_000), null)
})
