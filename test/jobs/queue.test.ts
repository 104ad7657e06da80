import { Broker } from 'milena'
import { PostponeJob, Queue, Worker } from 'milena/jobs'
import t from 'tap'
import { Authority, pemProperties } from '../harness/certificates.ts'
import { until } from '../harness/until.ts'
import { startSetting } from './setting.ts'

const { connection, newQueue, newWorker, newProxy, rest, storedCount } = await startSetting(t)
const through = (queue, options) => new Queue(queue.name, { connection: { ...connection, ...options } })

t.test('create makes a queue once, with dead letters and a group', async (t) => {
  await using queue = new Queue('made', { connection })
  t.strictSame([await queue.create({ backoffMs: 500 }), await queue.create()], [true, false])
  t.match(await rest('/made'), { max_attempts: 10, backoff: { initial_delay: 500 }, group_count: 1 })
  t.equal(await queue.create({ maxAttempts: 10, backoffMs: 500 }), false)
  await t.rejects(queue.create({ maxAttempts: 9, backoffMs: 500 }), /other settings: maxAttempts is 10, not 9\. /)
  await t.rejects(queue.create({ backoffMs: 0 }), { name: 'ServiceError', message: /backoffMs is 500, not 0/ })
})

t.test('the default attempts outlast a quarter of an hour with the unluckiest jitter', async (t) => {
  await using queue = new Queue('patient', { connection })
  await queue.create()
  const { max_attempts: attempts, backoff } = await rest('/patient')
  const { initial_delay: firstMs, factor, max_delay: maxMs, jitter } = backoff
  const waitsMs = Array.from({ length: attempts - 1 }, (_, index) => Math.min(maxMs, firstMs * factor ** index))
  t.ok(jitter > 0)
  t.ok(waitsMs.reduce((sum, waitMs) => sum + waitMs * (1 - jitter), 0) > 15 * 60_000)
})

t.test('a sender whose clock is a day behind stores each job once', async (t) => {
  const queue = await newQueue()
  // The broker runs in this process, so only the library's calls get the wrong time.
  const { now } = Date
  t.capture(Date, 'now', () => now() - (new Error().stack.includes('jobs/queue.ts') ? 86_400_000 : 0))
  for (const body of [1, 2]) await queue.send(body)
  t.equal(await storedCount(queue), 2)
})

t.test('a send is not repeated after its machine was suspended for longer than the window', async (t) => {
  const created = await newQueue()
  const actions = ['lose the response']
  const queue = through(created, { urls: await newProxy(() => actions.shift() ?? 'pass') })
  // The first attempt is made an hour ago, and the monotonic clock misses that hour.
  const { now } = Date
  t.capture(Date, 'now', () => now() - (actions.length && new Error().stack.includes('jobs/queue.ts') ? 3_600_000 : 0))
  await t.rejects(queue.send(1), { status: 409 })
})

t.test('a duplicate whose repeat replaces a cancelled job resolves to the id of the job that will run', async (t) => {
  const created = await newQueue()
  const cancelledId = await created.send('first', { deduplicationId: 'a' })
  const partial = [
    { state: 0, id: cancelledId, duplicate: true },
    { state: 1, error: 'no leader', error_code: 10250003 },
  ]
  await created.cancel(cancelledId)
  const actions = [[201, JSON.stringify({ messages: partial })]]
  const queue = through(created, { urls: await newProxy(() => actions.shift() ?? 'pass') })
  const [id] = await Promise.all([queue.send('second', { deduplicationId: 'a' }), queue.send('other')])
  t.equal((await created.state(id)).state, 'waiting')
})

t.test('concurrent sends share requests, within the limits of one, and keep their order', async (t) => {
  const created = await newQueue({ queue_mode: 'FIFO' })
  const counts = []
  const urls = await newProxy(({ body }) => counts.push(JSON.parse(body).messages.length) && 'pass')
  const queue = through(created, { urls, timeoutMs: 60_000 })
  const bodies = [...Array(600).keys(), ...['é', 'è', 'ê'].map((letter) => letter.repeat(200_000))]
  t.equal(new Set(await Promise.all(bodies.map((body) => queue.send(body)))).size, bodies.length)
  t.strictSame(counts, [500, 101, 1, 1])
  const received = await rest(`/${queue.name}/groups/default/messages?max_msgs=500`)
  t.strictSame(
    received.map(({ message }) => message.body),
    bodies.slice(0, 500),
  )
})

t.test('an invalid job fails only its own send', async (t) => {
  const queue = await newQueue({ max_msg_size_byte: 1024 })
  const sends = [
    queue.send(1),
    queue.send('x'.repeat(2000)),
    queue.send(2),
    queue.send(3, { labels: ['not valid'] }),
    queue.send(4, { key: 'k'.repeat(200) }),
    queue.send(JSON.parse('['.repeat(100) + ']'.repeat(100))),
    queue.send(undefined),
    queue.send(null),
  ]
  t.strictSame(
    (await Promise.allSettled(sends)).map(({ reason }) => reason?.status ?? reason?.name ?? 'stored'),
    ['stored', 400, 'stored', 400, 400, 400, 'TypeError', 'stored'],
  )
  t.equal(await storedCount(queue), 3)
})

t.test('a send whose response is lost, or whose node hangs, goes on at another node and stores one job', async (t) => {
  const created = await newQueue()
  const actions = ['lose the response', 'hang']
  const urls = await Promise.all([1, 2, 3].map(() => newProxy(() => actions.shift() ?? 'pass')))
  const queue = through(created, { urls, timeoutMs: 500 })
  await Promise.all([queue.send('a'), queue.send('a')])
  t.strictSame([actions, await storedCount(queue)], [[], 2])
})

t.test('a send fails rather than being repeated after the window of de-duplication', async (t) => {
  const created = await newQueue({ deduplication_window: 1 })
  const actions = ['hang']
  const queue = through(created, { urls: await newProxy(() => actions.shift() ?? 'pass'), timeoutMs: 1100 })
  await Promise.all([queue.send(1), queue.send(2)].map((send) => t.rejects(send, { status: 409 })))
  t.equal(await storedCount(queue), 0)
})

t.test('a de-duplication id gives the id of the first job', async (t) => {
  const queue = await newQueue()
  t.equal(await queue.send(1, { deduplicationId: 'a' }), await queue.send(2, { deduplicationId: 'a' }))
  t.equal(await storedCount(queue), 1)
})

t.test('calls fail after retryMs without a node, and at once for a mistake', async (t) => {
  const queue = await newQueue()
  const cutOff = through(queue, { urls: await newProxy(() => 'hang'), timeoutMs: 20, retryMs: 50 })
  const sends = Array.from({ length: 1200 }, () =>
    cutOff.send(1).catch((error) => `${error.status} ${error.isTransient}`),
  )
  t.strictSame([...new Set(await Promise.all(sends))], ['null true'])
  await t.rejects(through(queue, { secretKey: 'wrong' }).send(1), { status: 401, isTransient: false })
  await t.rejects(new Queue('missing', { connection }).send(1), /queues\/missing\/messages with 400: .*no queue/)
})

t.test('waiting jobs are cancelled together', async (t) => {
  const queue = await newQueue()
  const ids = await Promise.all([queue.send(1), queue.send(2, { delayMs: 60_000 })])
  const results = await Promise.all([...ids, 'unknown'].map((id) => queue.cancel(id)))
  t.strictSame(results, ['cancelled', 'cancelled', 'not_found'])
  const [tooLong, valid] = await Promise.allSettled([queue.cancel('x'.repeat(2000)), queue.cancel(ids[0])])
  t.strictSame([tooLong.reason.status, valid.value], [400, 'cancelled'])
})

t.test('a job is due after up to a year, or at a time', async (t) => {
  const queue = await newQueue()
  const runAt = new Date(Date.now() + 365 * 86_400_000)
  for (const options of [{ runAt }, { runAt: runAt.getTime() }]) {
    t.has(await queue.state(await queue.send('renew', options)), { state: 'delayed', nextAt: runAt })
  }
  t.equal(await queue.cancel(await queue.send('remind', { delayMs: 366 * 86_400_000 })), 'cancelled')
  await t.rejects(queue.send(1, { delayMs: 367 * 86_400_000 }), /delayMs must be a number/)
  await t.rejects(queue.send(1, { runAt: Date.now() + 367 * 86_400_000 }), { status: 400, message: /366 days/ })
  for (const bad of [new Date('soon'), '2030-01-01', Infinity]) await t.rejects(queue.send(1, { runAt: bad }), /Date/)
  await t.rejects(queue.send(1, { runAt, delayMs: 0 }), /not both/)
  t.throws(() => new PostponeJob(8 * 86_400_000), /to 604800000/)
  await queue.send('overdue', { runAt: new Date(-1) })
  const { completed } = newWorker(t, queue, () => {})
  await until('the overdue job', () => completed.length > 0)
  t.strictSame(completed, ['overdue'])
})

t.test("a job's state follows its attempts", async (t) => {
  const queue = await newQueue({ max_attempts: 2, backoff: { initial_delay: 3_600_000 } })
  const ids = await Promise.all([queue.send('good'), queue.send('bad'), queue.send('later', { delayMs: 3_600_000 })])
  const states = () => Promise.all(ids.map((id) => queue.state(id)))
  t.match(await states(), [{ state: 'waiting' }, { state: 'waiting' }, { state: 'delayed', nextAt: Date }])
  const work = ({ body }) => body === 'good' || Promise.reject(new Error('no luck'))
  const { worker, completed, failed } = newWorker(t, queue, work)
  await until('both attempts', () => completed.length + failed.length === 2)
  await worker.close()
  await queue.cancel(ids[2])
  const retrying = { state: 'retrying', attempts: 1, lastError: 'no luck', nextAt: Date }
  t.match(await states(), [{ state: 'done' }, retrying, { state: 'cancelled' }])
  t.equal(await queue.state('no/such id?'), null)
  await t.rejects(queue.state(ids[0], { group: 'other' }), /has no group other/)
})

t.test("BullMQ's options and events, and other mistakes, are refused", async (t) => {
  const queue = await newQueue()
  for (const name of ['attempts', 'backoff', 'jobId', 'delay', 'repeat', 'removeOnComplete', 'toString']) {
    await t.rejects(queue.send(1, { [name]: 1 }), new RegExp(`^Unknown option ${name}: `))
  }
  await t.rejects(queue.send('name', 'data'), /options must be an object/)
  await t.rejects(queue.send(1, { delayMs: '5' }), /delayMs must be a number/)
  t.throws(() => new Queue('a', { connection, defaultJobOptions: {} }), /Unknown option defaultJobOptions/)
  t.throws(() => new Queue('a', { connection: { host: 'localhost' } }), /Unknown option host: .*urls/)
  t.throws(() => new Queue('a', { connection: null }), /connection must be an object/)
  t.throws(() => through(queue, { urls: 'redis://127.0.0.1' }), /is not valid; write a URL/)
  t.throws(() => through(queue, { urls: [] }), /must have a URL/)
  t.throws(() => new Worker('a', () => {}, { connection, limiter: {} }), /Unknown option limiter/)
  t.throws(() => new Worker('a', () => {}, { connection, concurrency: 0 }), /concurrency must be/)
  t.throws(() => new Worker('a', './processor.js', { connection }), /must be a function/)
  t.throws(() => new PostponeJob(Number.NaN), /must be a number/)
  const { worker } = newWorker(t, queue, () => {})
  t.throws(() => worker.on('drained', () => {}), /Unknown event drained/)
  await t.rejects(worker.close(true), /options must be an object/)
  t.equal(await storedCount(queue), 0)
})

t.test('TLS trusts the given authority and no other', async (t) => {
  const authority = new Authority()
  const properties = { 'milena.service.listeners': 'https://127.0.0.1:0', ...pemProperties(authority.issue('CN=node')) }
  await using broker = await Broker.start({ jobs: true, properties })
  const secured = { ...broker.jobsConnection, ca: authority.certificate }
  const queue = new Queue('secret', { connection: secured })
  await queue.create()
  await queue.send('job')
  const { worker, completed, errors } = newWorker(t, queue, () => {}, { connection: secured })
  await until('the job', () => completed.length === 1)
  await worker.close()
  t.strictSame(errors, [])
  for (const ca of [undefined, new Authority().certificate]) {
    await t.rejects(through(queue, { ...secured, ca }).send(1), { message: /certificate/, isTransient: false })
  }
  t.throws(() => through(queue, { ca: authority.certificate }), /ca needs https/)
  t.throws(() => through(queue, { ...secured, ca: 'ca.pem' }), /PEM text/)
})
