// Results, waits and progress through the library.

import { once } from 'node:events'
import { JobError, Queue, RejectJob } from 'milena/jobs'
import t from 'tap'
import { eventually, until } from '../harness/until.ts'
import { startSetting } from './setting.ts'

const { connection, newQueue, newWorker, newProxy } = await startSetting(t)
const failureOf = (waiting: Promise<unknown>) =>
  waiting.then(
    () => null,
    (error) => error,
  )

t.test('wait and state give what the function has returned, as JSON has it', async (t) => {
  const values = [undefined, null, false, 0, '', {}, { at: new Date(0), é: ['\ud800'] }, 'x'.repeat(256 * 1024 - 2)]
  const queue = await newQueue()
  newWorker(t, queue, ({ body }) => values[body], { concurrency: 4 })
  const ids = await Promise.all(values.map((_, at) => queue.send(at, { delayMs: at % 2 === 0 ? 50 : 0 })))
  const expected = values.map((value) => (value === undefined ? value : JSON.parse(JSON.stringify(value))))
  t.strictSame(await Promise.all(ids.map((id) => queue.wait(id))), expected)
  t.strictSame(await Promise.all(ids.map((id) => queue.wait(id, { timeoutMs: 0 }))), expected)
  t.strictSame(await Promise.all(ids.map(async (id) => (await queue.state(id))!.result)), expected)
})

t.test('a job succeeds once, whatever its function returns by accident', async (t) => {
  const circular: Record<string, unknown> = {}
  circular.self = circular
  const doubling = Array.from({ length: 50 }).reduce((inner) => [inner, inner], 1)
  const nested = (depth: number) => Array.from({ length: depth }).reduce((inner) => [inner], 1)
  const { proxy: revoked, revoke } = Proxy.revocable({}, {})
  revoke()
  const cases = [
    [circular, /circular/],
    [new Response('hello'), /the type Response/],
    [new Map([[1, 2]]), /the type Map/],
    [() => {}, /the type Function/],
    [1n, /BigInt/],
    ['x'.repeat(256 * 1024 - 1), /more than 262144 bytes/],
    [{ file: Buffer.alloc(100_000_000) }, /more than 262144 bytes/],
    [new Array(2 ** 31), /more than 262144 bytes/],
    [doubling, /more than 262144 bytes/],
    [nested(61), /more than 60 levels/],
    [{ revoked }, /revoked/],
    [
      {
        toJSON: () =>
          Object.assign(Object.create(null), {
            get a() {
              return 1n
            },
          }),
      },
      /BigInt/,
    ],
    [
      {
        toJSON() {
          throw revoked
        },
      },
      /not stored/,
    ],
  ] as const
  const queue = await newQueue()
  const runs: number[] = []
  const { failed, errors } = newWorker(t, queue, ({ body }) => runs.push(body) && (cases[body]?.[0] ?? nested(60)))
  for (const [at, [, reason]] of cases.entries()) {
    const id = await queue.send(at)
    t.match(await failureOf(queue.wait(id)), { name: 'JobError', state: 'done', message: reason })
    t.match(await queue.state(id), { state: 'done', resultError: reason })
  }
  t.strictSame(await queue.wait(await queue.send(cases.length)), nested(60))
  t.strictSame([runs, failed, errors], [[...cases.keys(), cases.length], [], []])
})

t.test('a thenable runs once, also under a time limit', async (t) => {
  const queue = await newQueue()
  let runCount = 0
  // biome-ignore lint/suspicious/noThenProperty: as the query of a database library
  newWorker(t, queue, () => ({ then: (resolve) => resolve(++runCount) }), { timeoutMs: 60_000 })
  t.strictSame([await queue.wait(await queue.send(1)), runCount], [1, 1])
})

t.test('wait rejects if the job does not succeed, at its timeout, and with its signal', async (t) => {
  const queue = await newQueue()
  newWorker(t, queue, () => Promise.reject(new RejectJob('no address')))
  const dead = await failureOf(queue.wait(await queue.send(1)))
  t.ok(dead instanceof JobError)
  t.match(dead, { state: 'dead', lastError: 'no address', message: /no address/ })
  t.match(await failureOf(queue.wait('nobody')), { state: 'not_found' })
  const id = await queue.send(2, { delayMs: 3_600_000 })
  t.match(await failureOf(queue.wait(id, { timeoutMs: 50 })), { name: 'TimeoutError' })
  t.equal(await failureOf(queue.wait(id, { signal: AbortSignal.abort('early') })), 'early')
  const stop = new AbortController()
  const [stopped, cancelled] = [failureOf(queue.wait(id, { signal: stop.signal })), failureOf(queue.wait(id))]
  await queue.state(id)
  stop.abort('enough')
  t.equal(await stopped, 'enough')
  await queue.cancel(id)
  t.match(await cancelled, { state: 'cancelled' })
  await t.rejects(queue.wait(id, { timeout: 5 }), /Unknown option timeout: .*timeoutMs/)
  await t.rejects(queue.wait(id, { timeoutMs: Number.NaN }), /timeoutMs must be/)
  await t.rejects(queue.wait(id, { group: 'other' }), /no group/)
})

t.test('wait does not poll, outlasts lost responses, and keeps its timeout while a node hangs', async (t) => {
  const queue = await newQueue()
  const actions = ['lose the response', [503, '']]
  let [requestCount, isHanging] = [0, false]
  const urls = await newProxy(() => (isHanging ? 'hang' : (actions[requestCount++] ?? 'pass')))
  const far = new Queue(queue.name, { connection: { ...connection, urls } })
  newWorker(t, queue, () => 'hello')
  t.equal(await far.wait(await queue.send(1)), 'hello')
  t.equal(await far.wait(await queue.send(2, { delayMs: 500 })), 'hello')
  t.equal(requestCount, 4)
  isHanging = true
  t.match(await failureOf(far.wait('any', { timeoutMs: 10 })), { name: 'TimeoutError' })
})

t.test('more waits than a node holds for one user all get their results', async (t) => {
  const queue = await newQueue()
  const numbers = [...Array(700).keys()]
  const results = Promise.all((await Promise.all(numbers.map((body) => queue.send(body)))).map((id) => queue.wait(id)))
  newWorker(t, queue, ({ body }) => body, { concurrency: 50 })
  t.strictSame(await results, numbers)
})

t.test('state shows the last progress of a running job', async (t) => {
  const queue = await newQueue()
  const held = Promise.withResolvers<void>()
  newWorker(t, queue, ({ reportProgress }) => {
    for (let page = 1; page <= 1000; page++) reportProgress({ page })
    t.throws(() => reportProgress('x'.repeat(1023)), /more than 1024 bytes/)
    t.throws(() => reportProgress(undefined), TypeError)
    return held.promise
  })
  const id = await queue.send(1)
  await eventually('the progress', async () => (await queue.state(id))!.progress !== undefined)
  t.strictSame((await queue.state(id))!.progress, { page: 1000 })
  held.resolve()
  await queue.wait(id)
  t.notOk('progress' in (await queue.state(id))!)
})

t.test('a worker goes on where results are refused, and says so once', async (t) => {
  const queue = await newQueue({ groups: [{ name: 'default', mode: 'broadcast' }] })
  const warned = once(process, 'warning')
  const { completed, errors } = newWorker(t, queue, () => 'accident', { subscriber: 'ann' })
  const [id] = await Promise.all([queue.send(1), queue.send(2)])
  await until('both are done', () => completed.length === 2)
  t.match((await warned)[0].message, /results .* are dropped/)
  t.strictSame(errors, [])
  await t.rejects(queue.wait(id), /broadcast group has no results/)
})
