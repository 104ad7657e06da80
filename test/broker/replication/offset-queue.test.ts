import t from 'tap'
import { OffsetQueue } from '../../../broker/replication/waiting/offset-queue.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { seed } from '../../host/implementations.ts'

t.test('a queue gives back what is reached, in the order of offsets', async (t) => {
  const queue = new OffsetQueue<string>()
  queue.push(10, 'a')
  queue.push(20, 'b')
  queue.push(10, 'a again')
  t.equal(queue.shiftUpTo(9), undefined)
  t.equal(queue.shiftUpTo(15), 'a')
  t.equal(queue.shiftUpTo(15), 'a again')
  t.equal(queue.shiftUpTo(15), undefined)
  queue.push(30, 'c')
  t.same(queue.takeAbove(20), ['c'])
  t.same(queue.takeAbove(-1), ['b'])
  t.equal(queue.isEmpty, true)
})

t.test('a queue of one at a time keeps no room, a busy one does', async (t) => {
  const queue = new OffsetQueue<string>()
  t.equal(queue.isBare, true)
  queue.push(1, 'a')
  t.equal(queue.isBare, false)
  queue.shiftUpTo(1)
  t.equal(queue.isBare, true)
  for (let offset = 2; offset < 8; offset++) queue.push(offset, 'b')
  for (let offset = 2; offset < 8; offset++) queue.shiftUpTo(offset)
  t.equal(queue.isEmpty, true)
  t.equal(queue.isBare, false)
})

t.test('a queue is a queue in the order of offsets, whatever comes and goes', async (t) => {
  const random = new SeededRandom(seed)
  const queue = new OffsetQueue<number>()
  let expected: number[] = []
  let end = 0
  for (let step = 0; step < 20_000; step++) {
    const choice = random.below(100)
    // Bursts, so that the ring grows, wraps around and is dropped.
    const isBurst = step % 5000 < 2500
    if (choice < (isBurst ? 70 : 45)) {
      if (choice >= 3) end += random.below(3)
      const endOffset = choice < 3 ? Math.max(0, end - random.below(5)) : end
      queue.push(endOffset, endOffset)
      expected.push(endOffset)
      expected.sort((a, b) => a - b)
    } else if (choice < 99) {
      const reached = end - random.below(10)
      const head = expected[0]
      const isReached = head !== undefined && head <= reached
      if (isReached) expected.shift()
      if (queue.shiftUpTo(reached) !== (isReached ? head : undefined)) t.fail(`seed ${seed}, step ${step}`)
    } else {
      const above = end - random.below(20)
      const kept = expected.filter((offset) => offset <= above)
      const taken = expected.filter((offset) => offset > above)
      expected = kept
      t.same(queue.takeAbove(above), taken, `seed ${seed}, step ${step}`)
    }
    if (queue.isEmpty !== (expected.length === 0)) t.fail(`seed ${seed}, step ${step}`)
  }
  t.pass(`seed ${seed}`)
})
