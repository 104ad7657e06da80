// These tests block the process or reserve it, so they run one at a time, and the jobs that block do so in a child.

import { AsyncLocalStorage } from 'node:async_hooks'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { until } from '../harness/until.ts'
import { startSetting } from './setting.ts'

const { connection, newQueue, newWorker, newProxy, rest } = await startSetting(t)
const sendAll = (queue, bodies, options?) => Promise.all(bodies.map((body) => queue.send(body, options)))

/** Uses an attempt of the next jobs as a worker does that dies. */
async function abandon(queue, count) {
  for (let left = count; left > 0;) {
    left -= (await rest(`/${queue.name}/groups/default/messages?max_msgs=${left}&lock_seconds=1&time_wait=60`)).length
  }
}

/** Resolves to what the program prints. It has `connection`, and imports the library itself. */
async function run(program) {
  const source = `const connection = ${JSON.stringify(connection)};\n${program}`
  const words = ['--conditions=milena-source', '--input-type=module', '--eval', source]
  return text(spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'], timeout: 60_000 }).stdout)
}

t.test('each job and each event begins in the context in which the worker was made', async (t) => {
  const [queue, storage, seen] = [await newQueue(), new AsyncLocalStorage(), []]
  await sendAll(queue, [1, 2, 3])
  const leak = ({ body }) => seen.push(storage.getStore()) && storage.enterWith(body)
  const { worker, completed } = storage.run('made', () => newWorker(t, queue, leak, { concurrency: 3 }))
  worker.on('completed', leak)
  await until('the jobs', () => completed.length === 3)
  t.strictSame(seen, Array(6).fill('made'))
})

t.test('jobs that together block for longer than their lock are renewed and acknowledged in between', async (t) => {
  const queue = await newQueue()
  await sendAll(queue, [0, 1, 2, 3, 4, 5, 6, 7])
  const printed = await run(`
    const { Worker } = await import('milena/jobs')
    const worker = new Worker('${queue.name}', ({ body, attempt }) => {
      console.log('start', body, attempt)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500)
    }, { connection, concurrency: 8, lockSeconds: 3 })
    worker.on('error', console.log)
    worker.on('completed', ({ body }) => console.log('done', body) ?? (body === 7 && worker.close()))`)
  const lines = printed.trim().split('\n')
  t.strictSame(
    lines.filter((line) => !line.startsWith('done')),
    [0, 1, 2, 3, 4, 5, 6, 7].map((body) => `start ${body} 1`),
  )
  t.ok(lines.indexOf('done 0') < lines.indexOf('start 7 1'), printed)
})

t.test('a job does not start if another worker has got it while the response was on its way', async (t) => {
  const queue = await newQueue()
  await queue.send('late')
  const path = `/${queue.name}/groups/default/messages?time_wait=60&lock_seconds=`
  let isFirst = true
  const urls = await newProxy(async ({ url }) => {
    if (!url.includes('/messages') || !isFirst) return 'pass'
    isFirst = false
    const late = await rest(`${path}1`)
    await rest(`${path}600`)
    return [200, JSON.stringify(late)]
  })
  const started = []
  const { errors } = newWorker(t, queue, ({ body }) => started.push(body), { lockSeconds: 1, connection: { urls } })
  await until('the refusal', () => errors.length > 0)
  t.match(errors, [/has refused its renewal/])
  t.strictSame(started, [])
})

for (const mode of ['NORMAL', 'FIFO']) {
  t.test(`in a ${mode} queue, jobs that may have crashed a worker run apart from all of the process`, async (t) => {
    const [queue, other] = [await newQueue({ max_attempts: 3, queue_mode: mode }), await newQueue()]
    await Promise.all(['a', 'b', 'c'].map((key) => queue.send(`suspect ${key}`, { key })))
    await abandon(queue, 3)
    const [running, overlaps, attempts] = [new Set<string>(), [], []]
    const work = async ({ body, attempt }) => {
      running.add(body)
      if (running.size > 1 && [...running].some((one) => one.startsWith('suspect'))) overlaps.push([...running])
      attempts.push(attempt)
      await other.state('gives the others time to start')
      running.delete(body)
    }
    const workers = [queue, other].map((one) => newWorker(t, one, work, { concurrency: 10 }))
    const doneCount = () => workers[0].completed.length + workers[1].completed.length
    let sentCount = 0
    for (; workers[0].completed.length < 3 && sentCount < 5000; sentCount++) await other.send(`other ${sentCount}`)
    await until('all jobs', () => doneCount() === sentCount + 3)
    t.strictSame([overlaps, attempts.filter((attempt) => attempt > 1)], [[], [2, 2, 2]])
    t.strictSame(
      workers.flatMap(({ errors }) => errors),
      [],
    )
  })
}

t.test('a job that hangs with others behind it does not stop the process once a job has to run apart', async (t) => {
  const [ordered, other] = [await newQueue({ queue_mode: 'FIFO' }), await newQueue()]
  await sendAll(ordered, ['hangs', 'waits'], { key: 'k' })
  await other.send('suspect')
  await abandon(other, 1)
  const printed = await run(`
    const clock = Object.getPrototypeOf(performance)
    const { now } = clock
    let skippedMs = 0
    clock.now = () => now.call(performance) + skippedMs
    const { Worker } = await import('milena/jobs')
    const options = { connection, concurrency: 2, lockSeconds: 7200 }
    await new Promise((started) => new Worker('${ordered.name}', () => new Promise(() => started()), options))
    skippedMs = 16 * 60_000
    new Worker('${other.name}', ({ body }) => process.stdout.write(body, () => process.exit()), options)`)
  t.equal(printed, 'suspect')
})

t.test(
  'under a rate limit, a job that may have crashed a worker does not wait for others beyond its start',
  async (t) => {
    const [limited, other] = [await newQueue({ max_attempts: 3 }), await newQueue()]
    await Promise.all([limited.send('suspect'), other.send('long')])
    await abandon(limited, 1)
    await limited.setLimits({ rate: '10/s' })
    const [started, finished] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    newWorker(t, other, () => {
      started.resolve()
      return finished.promise
    })
    await started.promise
    const [job] = await once(newWorker(t, limited, () => finished.resolve()).worker, 'completed')
    t.has(job, { body: 'suspect', attempt: 2 })
  },
)

t.test('jobs run together after failures with an outcome, and after one crash with attempts to spare', async (t) => {
  const queue = await newQueue({ max_attempts: 10 })
  await sendAll(queue, [1, 2])
  await abandon(queue, 2)
  const counts = {}
  const work = async ({ attempt }) => {
    counts[attempt] = (counts[attempt] ?? 0) + 1
    await until('the other job', () => counts[attempt] === 2)
    if (attempt < 3) throw new Error('an ordinary failure')
  }
  const { completed } = newWorker(t, queue, work, { concurrency: 2 })
  await until('both jobs', () => completed.length === 2)
  t.strictSame(counts, { 2: 2, 3: 2 })
})

t.test('a job that has crashed five workers in a row becomes a dead letter without running again', async (t) => {
  const queue = await newQueue({ max_attempts: 10 })
  const id = await queue.send('poison')
  for (let count = 0; count < 5; count++) await abandon(queue, 1)
  const { completed } = newWorker(t, queue, () => {})
  await until('the dead letter', async () => (await queue.state(id)).state === 'dead')
  t.match((await queue.state(id)).lastError, /worker has died or lost its lock in 5 attempts/)
  t.strictSame(completed, [])
})

t.test('under fake timers, even from before the import, jobs are sent, retried, run and timed out', async (t) => {
  const [queue, actions] = [await newQueue(), ['hang', 'lose the response']]
  const urls = await newProxy(() => actions.shift() ?? 'pass')
  const printed = await run(`
    (await import('node:test')).mock.timers.enable()
    globalThis.queueMicrotask = performance.now = () => 0
    const { Queue, Worker } = await import('milena/jobs')
    await new Queue('${queue.name}', { connection: { ...connection, urls: '${urls}', timeoutMs: 500 } }).send(1)
    const work = ({ attempt, signal }) => attempt > 1 || new Promise((resolve) => (signal.onabort = resolve))
    const worker = new Worker('${queue.name}', work, { connection, timeoutMs: 1 })
    const job = await new Promise((resolve) => worker.on('completed', resolve))
    await worker.close()
    console.log(job.attempt)`)
  t.equal(printed, '2\n')
})

t.test('close does not wait for the response to a receive, even from a frozen node', async (t) => {
  const [queue, polled] = [await newQueue(), Promise.withResolvers()]
  const urls = await newProxy(({ url }) => (url.includes('/messages') ? (polled.resolve() ?? 'hang') : 'pass'))
  const { worker, errors } = newWorker(t, queue, () => {}, { connection: { urls, timeoutMs: 86_400_000 } })
  await polled.promise
  await worker.close()
  t.strictSame(errors, [])
})

t.test('a job that is sent while an idle worker closes is neither left locked nor loses an attempt', async (t) => {
  const queue = await newQueue({ ack_wait: 3600 })
  for (let turnCount = 0; turnCount < 20; turnCount++) {
    const { worker, completed } = newWorker(t, queue, () => {})
    await queue.send('shows that the worker receives')
    await once(worker, 'completed')
    const sent = queue.send(turnCount)
    for (let turn = 0; turn < turnCount; turn++) await nextTurn()
    await Promise.all([worker.close(), sent])
    if (completed.length === 2) continue
    const received = await rest(`/${queue.name}/groups/default/messages?time_wait=10`)
    t.match(received, [{ message: { body: turnCount }, delivery_count: 1 }])
  }
})
