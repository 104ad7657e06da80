import { once } from 'node:events'
import { scheduler } from 'node:timers/promises'
import { PauseGroup } from 'milena/jobs'
import t from 'tap'
import { until } from '../harness/until.ts'
import { startSetting } from './setting.ts'

const { newQueue, newWorker, newProxy } = await startSetting(t)

await t.test('setLimits replaces all limits, and bad ones are refused', async (t) => {
  const queue = await newQueue()
  t.strictSame(await queue.limits(), {})
  await queue.setLimits({ rate: '600/60s', keyConcurrency: 2 })
  t.strictSame(await queue.limits(), { rate: '600/m', keyConcurrency: 2 })
  await queue.setLimits({ keyRate: '1/s' })
  await t.rejects(queue.setLimits({ rate: 10 }), /rate must be a string such as '10\/s'/)
  await t.rejects(queue.setLimits({ max: 10 }), /Unknown option max: the options are rate, concurrency/)
  await t.rejects(queue.setLimits({ rate: '10 per second' }), { status: 400, message: /a count and a period/ })
  t.strictSame(await queue.limits(), { keyRate: '1/s' })
  t.throws(() => new PauseGroup(Number.NaN), /duration of PauseGroup/)
})

await t.test('two workers together run as many jobs as the group may, and no more', async (t) => {
  const queue = await newQueue()
  await queue.setLimits({ concurrency: 3 })
  await Promise.all(Array.from({ length: 12 }, (_, at) => queue.send(at)))
  const running: (() => void)[] = []
  const work = () => new Promise<void>((resolve) => running.push(resolve))
  const workers = [0, 1].map(() => newWorker(t, queue, work, { concurrency: 2 }))
  for (let left = 12; left > 0; left--) {
    await until('jobs run', () => running.length >= Math.min(3, left))
    await scheduler.wait(10)
    t.equal(running.length, Math.min(3, left))
    running.shift()!()
  }
  await until('all are done', () => workers.flatMap(({ completed }) => completed).length === 12)
})

await t.test('a worker confirms the start of a long job under a rate limit, and of no other', async (t) => {
  for (const limits of [{ rate: '10/s' }, { concurrency: 10 }]) {
    const queue = await newQueue()
    await queue.setLimits(limits)
    const statuses: string[] = []
    const urls = await newProxy(({ url, body }) => {
      if (url.endsWith('/ack')) statuses.push(JSON.parse(body).message[0].status)
      return 'pass'
    })
    await queue.send(1)
    await once(newWorker(t, queue, () => scheduler.wait(200), { connection: { urls } }).worker, 'completed')
    t.strictSame(statuses, limits.rate ? ['renew', 'success'] : ['success'])
  }
})

await t.test('a worker tells a rate limit which jobs have not started, and starts none too late', async (t) => {
  const queue = await newQueue()
  await queue.setLimits({ rate: '1/d' })
  await queue.send(1)
  const entries: string[] = []
  let receiveCount = 0
  const urls = await newProxy(async ({ url, body }) => {
    // The worker cannot tell a slow request from a response that has lain unread.
    if (url.includes('/messages?') && receiveCount++ === 0) await scheduler.wait(5050)
    if (url.endsWith('/ack'))
      for (const { status, started } of JSON.parse(body).message) entries.push(`${status} ${started}`)
    return 'pass'
  })
  const options = { lockSeconds: 12, connection: { urls, timeoutMs: 20_000 } }
  await once(newWorker(t, queue, () => {}, options).worker, 'completed')
  t.strictSame(entries.slice(0, 2), ['renew false', 'release false'])
  t.equal(entries.at(-1), 'success undefined')
})

await t.test('PauseGroup pauses all workers with one request, and uses no attempt', async (t) => {
  const queue = await newQueue({ max_attempts: 1, partition_count: 1 })
  await Promise.all([1, 2, 3].map((body) => queue.send(body)))
  let [isRefusing, requestCount] = [true, 0]
  const attempts: number[] = []
  const urls = await newProxy(({ url }) => {
    if (url.endsWith('/pause-for')) requestCount++
    return 'pass'
  })
  const together = Promise.withResolvers<void>()
  const work = async ({ attempt }) => {
    if (attempts.push(attempt) === 3) together.resolve()
    await together.promise
    if (isRefusing) throw new PauseGroup(3_600_000)
  }
  const { completed, failed, errors } = newWorker(t, queue, work, { concurrency: 3, connection: { urls } })
  await together.promise
  await until('all are released', async () => (await queue.counts()).waiting === 3)
  t.has(await queue.counts(), { isPaused: true, running: 0 })
  isRefusing = false
  await queue.resume()
  await until('all are done', () => completed.length === 3)
  t.strictSame([attempts, requestCount, failed, errors], [[1, 1, 1, 1, 1, 1], 1, [], []])
})

await t.test('if the group cannot be paused, the job waits alone and the worker reports it', async (t) => {
  const queue = await newQueue()
  const id = await queue.send(1)
  const refusal = JSON.stringify({ code: 10240400, message: 'not upgraded' })
  const urls = await newProxy(({ url }) => (url.endsWith('/pause-for') ? [400, refusal] : 'pass'))
  const work = () => Promise.reject(new PauseGroup(60_000))
  const { errors } = newWorker(t, queue, work, { connection: { urls, retryMs: 100 } })
  await until('the job waits', async () => (await queue.state(id))?.state === 'retrying')
  t.match(errors, [/The group cannot be paused, so only the job waits/])
})
