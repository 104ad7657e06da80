import { once } from 'node:events'
import { PostponeJob, RejectJob } from 'milena/jobs'
import t from 'tap'
import { reasonOf } from '../../jobs/errors.ts'
import { until } from '../harness/until.ts'
import { startSetting } from './setting.ts'

const { newQueue, newWorker, newProxy, rest } = await startSetting(t)
const sendAll = (queue, bodies, options?) => Promise.all(bodies.map((body) => queue.send(body, options)))
const receive = (queue, what = 'messages') => rest(`/${queue.name}/groups/default/${what}?time_wait=60`)
const untilAborted = async ({ signal }) => {
  await once(signal, 'abort')
  signal.throwIfAborted()
}
// The tests mostly wait, and each has a queue of its own.
t.jobs = 20

t.test('a job has what was sent, and runs in the group that the worker names', async (t) => {
  const queue = await newQueue({ groups: [{ name: 'eu', tags: ['eu'], mode: 'broadcast' }] })
  await queue.send('for others')
  const id = await queue.send({ a: 1 }, { key: 'k', attributes: { b: 2 }, labels: ['eu'] })
  const { worker } = newWorker(t, queue, () => {}, { group: 'eu', labels: ['eu'], subscriber: 'me' })
  const [{ signal, ...job }] = await once(worker, 'completed')
  t.strictSame(job, {
    id,
    body: { a: 1 },
    attempt: 1,
    key: 'k',
    priority: 'normal',
    attributes: { b: 2 },
    labels: ['eu'],
  })
  t.notOk(signal.aborted)
})

t.test('a worker uses its concurrency, and locks no further job', async (t) => {
  const queue = await newQueue()
  await sendAll(queue, [1, 2, 3, 4])
  const [started, gate] = [[], Promise.withResolvers()]
  const { completed } = newWorker(t, queue, (job) => started.push(job.body) && gate.promise, { concurrency: 3 })
  await until('three jobs', () => started.length === 3)
  t.match(await receive(queue), [{ message: { body: 4 } }])
  gate.resolve()
  await until('their ends', () => completed.length === 3)
})

t.test('errors become reasons, a rejection ends the attempts, and a postponement uses none', async (t) => {
  const queue = await newQueue({ max_attempts: 2 })
  const attempts = { error: [], value: [], reject: [], postpone: [] }
  const thrown = { error: new Error('é'.repeat(900_000)), value: { code: 7 }, reject: new RejectJob('no address') }
  await sendAll(queue, Object.keys(attempts))
  const { completed, failed, errors } = newWorker(t, queue, ({ body, attempt }) => {
    if (attempts[body].push(attempt) < 4) throw thrown[body] ?? new PostponeJob(10)
  })
  const reasons = {}
  await until('three dead letters', async () => {
    for (const { message, origin } of await receive(queue, 'deadletters')) reasons[message.body] = origin.reason
    return Object.keys(reasons).length === 3
  })
  await until('the postponed job', () => completed.length === 1)
  t.strictSame(attempts, { error: [1, 2], value: [1, 2], reject: [1], postpone: [1, 1, 1, 1] })
  t.strictSame(reasons, { error: `${'é'.repeat(498)}…`, value: '{ code: 7 }', reject: 'no address' })
  t.strictSame([failed.sort(), errors], [['error', 'error', 'reject', 'value', 'value'], []])
})

t.test('without dead letters, a rejection is reported and counts as a failure', async (t) => {
  const queue = await newQueue({})
  await queue.send(1)
  const { completed, errors } = newWorker(t, queue, ({ attempt }) => attempt > 1 || Promise.reject(new RejectJob('no')))
  await until('the second attempt', () => completed.length === 1)
  t.match(errors, [/has no dead letters/])
})

t.test('in a FIFO queue, the jobs of a key run in order, also after a failure, and keys run in parallel', async (t) => {
  const queue = await newQueue({ queue_mode: 'FIFO', max_attempts: 2 })
  await Promise.all([sendAll(queue, ['a1', 'a2', 'a3'], { key: 'a' }), queue.send('b', { key: 'b' })])
  const [runs, gate] = [[], Promise.withResolvers()]
  const work = async ({ body, attempt }) => {
    if (body === 'b') return gate.resolve()
    await gate.promise
    runs.push(`${body}#${attempt}`)
    if (body === 'a2' && attempt === 1) throw new Error('once')
  }
  const { completed, errors } = newWorker(t, queue, work, { concurrency: 10 })
  await until('all jobs', () => completed.length === 4)
  t.strictSame([runs, errors], [['a1#1', 'a2#1', 'a2#2', 'a3#1'], []])
})

t.test('a job outlasts its lock time, because the lock is renewed', async (t) => {
  const queue = await newQueue({ ack_wait: 6 })
  await queue.send(1)
  let [runCount, renewalCount] = [0, 0]
  const urls = await newProxy(({ body }) => {
    if (body.includes('"renew"')) renewalCount++
    return 'pass'
  })
  const work = () => ++runCount && until('four renewals', () => renewalCount >= 4)
  const { completed, errors } = newWorker(t, queue, work, { concurrency: 2, connection: { urls } })
  await until('the job', () => completed.length > 0)
  t.strictSame([runCount, errors], [1, []])
})

t.test('the signal fires if the lock cannot be renewed in time', async (t) => {
  const queue = await newQueue()
  await queue.send(1)
  let isCutOff = false
  const urls = await newProxy(({ body }) => (isCutOff && body.includes('"renew"') ? 'hang' : 'pass'))
  const work = (job) => {
    isCutOff = job.attempt === 1
    return isCutOff && untilAborted(job)
  }
  const { completed, failed, errors } = newWorker(t, queue, work, { lockSeconds: 1, connection: { urls } })
  await until('the second attempt', () => completed.length > 0)
  t.match(errors[0], /lock of job .* is lost: it could not be renewed in time/)
  t.strictSame(failed, [])
})

t.test('the signal fires if a renewal is refused, and the other jobs of its batch go on', async (t) => {
  const queue = await newQueue()
  await sendAll(queue, ['taken', 'kept'])
  const gate = Promise.withResolvers()
  let taking = null
  const urls = await newProxy(({ body }) => {
    if (taking || !body.includes('"renew"')) return 'pass'
    const { handler } = JSON.parse(body).message[0]
    taking = rest(`/${queue.name}/groups/default/ack`, { message: [{ handler, status: 'success' }] })
    return 'pass'
  })
  const work = (job) => (job.body === 'kept' ? gate.promise : untilAborted(job).finally(gate.resolve))
  const { completed, errors } = newWorker(t, queue, work, { concurrency: 2, lockSeconds: 9, connection: { urls } })
  await until('the other job', () => completed.length > 0)
  t.strictSame(completed, ['kept'])
  t.match(errors, [/the queue has refused its renewal/])
})

t.test('a success whose response is lost is repeated, and confirmed', async (t) => {
  const queue = await newQueue()
  await queue.send(1)
  const actions = ['lose the response']
  const urls = await newProxy(({ body }) => (body.includes('"success"') && actions.shift()) || 'pass')
  const { completed, errors } = newWorker(t, queue, () => {}, { connection: { urls } })
  await until('the job', () => completed.length + errors.length > 0)
  t.strictSame([actions, completed, errors], [[], [1], []])
})

t.test('close waits for a running job, and takes no further one', async (t) => {
  const queue = await newQueue()
  await sendAll(queue, [1, 2])
  const [started, gate] = [Promise.withResolvers(), Promise.withResolvers()]
  const { worker, completed } = newWorker(t, queue, () => started.resolve() ?? gate.promise)
  await started.promise
  const closed = worker.close({ waitMs: 600_000 })
  gate.resolve()
  await closed
  t.strictSame(completed, [1])
  t.match(await receive(queue), [{ message: { body: 2 }, delivery_count: 1 }])
})

for (const [what, work] of Object.entries({ obeys: untilAborted, ignores: () => new Promise(() => {}) })) {
  t.test(`after its wait, close releases a job that ${what} its signal, without using an attempt`, async (t) => {
    const queue = await newQueue({ ack_wait: 3600 })
    await queue.send(1)
    const started = Promise.withResolvers()
    const { worker, failed, errors } = newWorker(t, queue, (job) => started.resolve() ?? work(job))
    await started.promise
    await worker.close({ waitMs: 0 })
    t.match(await receive(queue), [{ delivery_count: 1 }])
    t.strictSame([failed, errors], [[], []])
  })
}

t.test('a job that arrives while the worker closes is released', async (t) => {
  const queue = await newQueue({ ack_wait: 3600 })
  const polled = Promise.withResolvers()
  const urls = await newProxy(({ url }) => {
    if (url.includes('/messages')) polled.resolve()
    return 'pass'
  })
  const { worker, completed } = newWorker(t, queue, () => {}, { connection: { urls } })
  await polled.promise
  await Promise.all([worker.close(), queue.send(1)])
  t.match(await receive(queue), [{ delivery_count: 1 }])
  t.strictSame(completed, [])
})

t.test('a worker reports that its queue is missing, on stderr without a listener, and goes on', async (t) => {
  const writes = t.capture(process.stderr, 'write', () => true)
  const { worker, errors, completed } = newWorker(t, { name: 'late' }, () => {})
  await until('an error', () => errors.length > 0)
  t.match(errors[0], /^Jobs cannot be received: .*no queue with the name/)
  worker.removeAllListeners('error')
  await until('stderr', () => /^milena\/jobs: the worker of late: /m.test(writes.args().join('')))
  await rest('', { name: 'late', groups: [{ name: 'default' }] })
  await rest('/late/messages', { messages: [{ body: 1 }] })
  await until('the job', () => completed.length === 1)
})

t.test('a job that exceeds the time limit gets its signal and fails, whatever it does then', async (t) => {
  const queue = await newQueue({ max_attempts: 1 })
  const works = {
    throws: untilAborted,
    returns: ({ signal }) => once(signal, 'abort'),
    hangs: () => new Promise(() => {}),
  }
  const ids = await sendAll(queue, [...Object.keys(works), 'quick'])
  const { completed, failed, errors } = newWorker(t, queue, (job) => works[job.body]?.(job), { timeoutMs: 49.6 })
  await until('the last job', () => completed.length > 0)
  t.strictSame([completed, failed, errors], [['quick'], Object.keys(works), []])
  await until('the dead letter', async () => (await queue.state(ids[2])).state === 'dead')
  t.equal((await queue.state(ids[2])).lastError, 'The job has exceeded its time limit of 50 ms')
})

t.test('a computed delay is rounded, and one in the past means now', async (t) => {
  const queue = await newQueue({ max_attempts: 1 })
  await Promise.all([-3, 20.5].map((delayMs) => queue.send(delayMs, { delayMs })))
  const seen = new Set()
  const { worker, completed, failed, errors } = newWorker(t, queue, ({ body }) => {
    if (seen.size < seen.add(body).size) throw new PostponeJob(body)
  })
  await until('both jobs', () => completed.length + failed.length === 2)
  await worker.close({ waitMs: -0.5 })
  t.strictSame([failed, errors], [[], []])
})

t.test('a reason has the messages of its causes, each once', async (t) => {
  const refused = new AggregateError([new Error('refused ::1'), new Error('refused 127.0.0.1')])
  t.equal(reasonOf(new Error('fetch failed', { cause: refused })), 'fetch failed: refused ::1: refused 127.0.0.1')
  t.equal(reasonOf(new Error('no mail: 550', { cause: new Error('550') })), 'no mail: 550')
  t.equal(reasonOf(new RejectJob('invalid', { cause: { field: 'to' } })), "invalid: { field: 'to' }")
  const cycle = new Error('a')
  cycle.cause = new Error('b', { cause: cycle })
  t.equal(reasonOf(cycle), 'a: b')
})
