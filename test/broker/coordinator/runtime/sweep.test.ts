import t from 'tap'
import { scheduleSweep } from '../../../../broker/coordinator/runtime/sweep.ts'
import { ManualLoop } from '../../../harness/manual-loop.ts'

t.test('a sweep checks a slice per turn, sees what has changed in between, and ends once', async (t) => {
  const loop = new ManualLoop()
  const timers = {
    schedule: (_key, _delayMs, event) => event(),
    post: (event, work) => loop.scheduler.post(work, event),
  }
  const items = new Map([...'abcdefgh'].map((key) => [key, key]))
  let seen = ''
  const check = (slice: Iterable<string>) => {
    for (const item of slice) {
      seen += item
      loop.nowMs += 0.5
    }
    seen += ' '
  }
  scheduleSweep({ host: loop, timers }, { name: 'test', delayMs: 0, items, check, onEnd: () => (seen += '.') })
  items.delete('d')
  items.set('e', 'E')
  t.same(await loop.turns(5), [0, 1, 1, 0, 0])
  t.equal(seen, 'abc Ef gh . ')
})
