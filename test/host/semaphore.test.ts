import t from 'tap'
import { Semaphore } from '../../host/scheduling/semaphore.ts'

t.test('jobs start in order, never more than the limit, and one that fails frees its place', async (t) => {
  const semaphore = new Semaphore(2)
  const started = []
  let runningCount = 0
  const job = async (index) => {
    started.push([index, ++runningCount])
    await new Promise(setImmediate)
    runningCount--
    if (index < 2) throw new Error('failed')
    return index
  }
  const results = Promise.allSettled([0, 1, 2, 3].map((index) => semaphore.run(() => job(index))))
  t.strictSame([started.length, semaphore.pendingCount], [0, 4])
  const outcomes = (await results).map((one) => one.value ?? one.reason.message)
  t.strictSame(outcomes, ['failed', 'failed', 2, 3])
  t.equal(started.join(' '), '0,1 1,2 2,2 3,2')
  t.equal(semaphore.pendingCount, 0)
})
