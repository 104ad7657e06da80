import t from 'tap'
import { retry } from '../../host/scheduling/retry.ts'
import { sleep, within } from '../../host/scheduling/sleep.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { seed } from './implementations.ts'

/** Retries an operation whose fifth attempt succeeds. Returns the outcome, and the simulated second of each attempt. */
async function attempts(options: (nowMs: number) => object) {
  const simulation = simulate(seed)
  const { host } = simulation.node('a')
  const seconds = []
  const all = { firstMs: 1000, maxMs: 4000, isRetried: () => true, ...options(host.clock.monotonic()) }
  const work = retry(host, all, async () => {
    if (seconds.push(Math.round(simulation.nowMs / 1000)) < 5) throw new Error(`failure ${seconds.length}`)
    return 'done'
  })
  return [await simulation.complete(work.catch(({ message }) => message)), seconds]
}

t.test('an operation is repeated with a backoff until it succeeds', async (t) => {
  t.strictSame(await attempts(() => ({})), ['done', [0, 1, 3, 7, 11]])
})

t.test('each limit ends the attempts with the last error, and a signal with its reason', async (t) => {
  t.strictSame(await attempts(() => ({ maxAttempts: 2 })), ['failure 2', [0, 1]])
  t.strictSame(await attempts((nowMs) => ({ deadlineMs: nowMs + 2000 })), ['failure 3', [0, 1, 3]])
  t.strictSame(await attempts(() => ({ isRetried: (_error, delayMs) => delayMs < 2000 })), ['failure 2', [0, 1]])
  t.strictSame(await attempts(() => ({ signal: AbortSignal.abort(new Error('stopped')) })), ['stopped', [0]])
})

t.test('a wait with a time limit has the outcome of its work, unless that comes late', async (t) => {
  const simulation = simulate(seed)
  const { timers } = simulation.node('a').host
  const fail = () => Promise.reject('failed')
  const works = [sleep(timers, 10).then(() => 'done'), sleep(timers, 10).then(fail), sleep(timers, 2000).then(fail)]
  const outcomes = Promise.all(works.map((work) => within(timers, 1000, work, 'late').catch(String)))
  await simulation.run(3000)
  t.strictSame(await outcomes, ['done', 'failed', 'late'])
})
