// Counts, dead letters, pauses and schedules through the library.

import { setImmediate } from 'node:timers/promises'
import { Queue, RejectJob } from 'milena/jobs'
import t from 'tap'
import { eventually, until } from '../harness/until.ts'
import { startSetting } from './setting.ts'

const { connection, newQueue, newWorker, newProxy } = await startSetting(t)
const NONE = { delayed: 0, waiting: 0, running: 0, retrying: 0, dead: 0, isPaused: false }
const countsReach = (queue, wanted) =>
  eventually('the counts', async () => JSON.stringify(await queue.counts()) === JSON.stringify({ ...NONE, ...wanted }))

/** The response to the first attempt of each request whose URL matches is lost. */
async function losing(queue, pattern) {
  const seen = new Set()
  const urls = await newProxy(({ url, body }) => {
    const isFirst = pattern.test(url) && !seen.has(url + body)
    seen.add(url + body)
    return isFirst ? 'lose the response' : 'pass'
  })
  return new Queue(queue.name, { connection: { ...connection, urls } })
}

t.test("counts tell each group's jobs by their state", async (t) => {
  const groups = [{ name: 'default' }, { name: 'audit' }, { name: 'all', mode: 'broadcast' }]
  const queue = await newQueue({ max_attempts: 2, backoff: { initial_delay: 3_600_000 }, groups })
  t.strictSame(await queue.counts(), NONE)
  await Promise.all(['done', 'fail', 'fail', 'reject', 'hold'].map((body) => queue.send(body)))
  await queue.send('later', { delayMs: 3_600_000 })
  const held = Promise.withResolvers<void>()
  const work = async ({ body }) => {
    if (body === 'hold') await held.promise
    else if (body !== 'done') throw body === 'fail' ? new Error('no luck') : new RejectJob('never')
  }
  newWorker(t, queue, work, { concurrency: 5 })
  await countsReach(queue, { delayed: 1, running: 1, retrying: 2, dead: 1 })
  t.strictSame(await queue.counts({ group: 'audit' }), { ...NONE, delayed: 1, waiting: 5 })
  held.resolve()
  await t.rejects(queue.counts({ group: 'all' }), /broadcast/)
  await t.rejects(queue.counts({ group: 'other' }), /no group/)
})

t.test('dead letters are listed over several pages, and retried once by id or all together', async (t) => {
  const queue = await newQueue()
  t.strictSame(await Array.fromAsync(queue.deadLetters()), [])
  const options = { key: 'ada', attributes: { trace: 1 }, labels: ['eu'] }
  const ids = await Promise.all(Array.from({ length: 250 }, (_, body) => queue.send(body, options)))
  const rejecting = newWorker(t, queue, () => Promise.reject(new RejectJob('no address')), { concurrency: 50 })
  await countsReach(queue, { dead: 250 })
  await rejecting.worker.close()
  const letters = await Array.fromAsync(queue.deadLetters())
  t.strictSame(letters.map(({ id }) => id).sort(), ids.toSorted())
  const history = { attempts: 1, cause: 'rejected', lastError: 'no address', isReadable: true }
  t.strictSame(
    letters.find(({ id }) => id === ids[7]),
    { id: ids[7], body: 7, ...options, ...history },
  )
  await t.rejects(queue.retryDeadLetters(undefined), /an array of ids, or 'all'/)
  t.equal(await queue.retryDeadLetters([]), 0)
  t.equal(await queue.retryDeadLetters([ids[7], ids[7], ids[8], 'unknown']), 2)
  t.equal(await queue.retryDeadLetters([ids[7]]), 0)
  t.strictSame(await queue.counts(), { ...NONE, waiting: 2, dead: 248 })
  await (await losing(queue, /resend/)).retryDeadLetters('all')
  t.strictSame(await queue.counts(), { ...NONE, waiting: 250 })
  const { completed } = newWorker(t, queue, () => {}, { concurrency: 50 })
  await countsReach(queue, {})
  await until('all events', () => completed.length >= 250)
  t.strictSame(
    completed.toSorted((a, b) => a - b),
    [...ids.keys()],
  )
})

t.test('a paused group gets no jobs until it is resumed, while another does', async (t) => {
  const queue = await newQueue({ groups: [{ name: 'default' }, { name: 'audit' }] })
  const [paused, other] = ['default', 'audit'].map((group) => newWorker(t, queue, () => {}, { group }))
  const pausing = queue.pause()
  await queue.close()
  t.equal(await Promise.race([pausing, setImmediate('close has not waited')]), undefined)
  await queue.send('job')
  await until('the other group', () => other.completed.length === 1)
  t.strictSame([await queue.counts(), paused.completed], [{ ...NONE, waiting: 1, isPaused: true }, []])
  await queue.resume()
  await until('the job', () => paused.completed.length === 1)
  await t.rejects(queue.pause({ group: 'other' }), { name: 'ServiceError', message: /no group/ })
})

t.test('a schedule is set, sends its job, and is paused and deleted', async (t) => {
  const queue = await newQueue()
  const yearly = await queue.setSchedule('yearly', 'leap', { cron: '0 9 29 2 *', timeZone: 'Asia/Tokyo' })
  t.has(yearly, { name: 'yearly', timeZone: 'Asia/Tokyo', status: 'active', lastAt: undefined })
  t.match(yearly.nextAt.toISOString(), /-02-29T00:00:00/)
  await queue.setSchedule('tick', { step: 1 }, { cron: '* * * * * *', key: 'a', attributes: { from: 'test' } })
  const jobs: object[] = []
  newWorker(t, queue, (job) => void jobs.push(job))
  await until('a tick', () => jobs.length > 0)
  t.has(jobs[0], { body: { step: 1 }, key: 'a', attributes: { from: 'test', schedule: 'tick' } })
  t.equal((await queue.pauseSchedule('tick')).status, 'paused')
  t.match(await queue.schedules(), [{ name: 'tick', status: 'paused' }, yearly])
  t.equal((await queue.resumeSchedule('tick')).status, 'active')
  await (await losing(queue, /tick/)).deleteSchedule('tick')
  t.strictSame(await queue.schedules(), [yearly])
  await t.rejects(queue.pauseSchedule('tick'), { status: 404 })
  await t.rejects(queue.deleteSchedule('..'), /must be a name/)
  await t.rejects(new Queue('missing', { connection }).deleteSchedule('tick'), /no queue/)
  await t.rejects(queue.setSchedule('bad', 1, { cron: 'daily' }), { status: 400, message: /not valid/ })
  await t.rejects(queue.setSchedule('bad', 1, { cron: '* * * * *', tz: 'UTC' }), /Unknown option tz/)
  await t.rejects(queue.setSchedule('bad', 1, {}), /cron must be/)
  await t.rejects(queue.setSchedule('bad', undefined, { cron: '* * * * *' }), /must be a JSON value/)
})
