import t from 'tap'
import {
  CANCELLED,
  type Coroutine,
  CoroutineQueue,
  cancellable,
  type IoWait,
  runBlocking,
  TimeBudget,
} from '../../host/scheduling/coroutines.ts'
import { simulate } from '../../host/simulated/simulation.ts'

const { host } = simulate(1).node('a')

/** Two waits, of which the second fails; `seen` is what happened. */
function* work(seen: string[]): Coroutine {
  const wait = (error: Error | null): IoWait => ({
    inLoop() {
      seen.push('loop')
      if (error !== null) throw error
    },
    inPool(done) {
      seen.push('pool')
      done(error)
    },
  })
  try {
    yield wait(null)
    yield
    yield wait(new Error('the disk has failed'))
    seen.push('went on')
  } finally {
    seen.push('tidied')
  }
}

t.test('at once the loop waits, and an error comes where it was waited for', async (t) => {
  const seen: string[] = []
  t.throws(() => runBlocking(work(seen)), /the disk has failed/)
  t.same(seen, ['loop', 'loop', 'tidied'])
})

t.test('in slices the pool does', async (t) => {
  const seen: string[] = []
  await t.rejects(new TimeBudget(host, 'bulk', 'test').run(work(seen)), /the disk has failed/)
  t.same(seen, ['pool', 'pool', 'tidied'])
})

t.test('what is not wanted any more tidies up and does no more', async (t) => {
  const seen: string[] = []
  t.equal(await new TimeBudget(host, 'bulk', 'test').run(cancellable(() => false, work(seen))), CANCELLED)
  t.same(seen, ['pool', 'tidied'])
})

t.test('what is wanted is told of its errors', async (t) => {
  const seen: string[] = []
  await t.rejects(new TimeBudget(host, 'bulk', 'test').run(cancellable(() => true, work(seen))), /the disk has failed/)
  t.same(seen, ['pool', 'pool', 'tidied'])
})

t.test('in a queue each begins when the one before has ended, also with an error', async (t) => {
  const seen: string[] = []
  const queue = new CoroutineQueue(new TimeBudget(host, 'bulk', 'test'))
  await Promise.all([1, 2].map(() => t.rejects(queue.run(work(seen)), /the disk has failed/)))
  t.same(seen, ['pool', 'pool', 'tidied', 'pool', 'pool', 'tidied'])
})

t.test('a wait that cannot even begin is an error where it was yielded', async (t) => {
  const refuse = (): void => {
    throw new RangeError('no such position')
  }
  function* catching(): Coroutine<unknown> {
    try {
      return yield { inLoop: refuse, inPool: refuse }
    } catch (error) {
      return error
    }
  }
  t.type(await new TimeBudget(host, 'bulk', 'test').run(catching()), RangeError)
})
