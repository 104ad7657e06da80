import { once } from 'node:events'
import { createServer } from 'node:net'
import { Queue } from 'milena/jobs'
import t from 'tap'
import { Link } from '../../jobs/link.ts'
import { normalUrls } from '../../jobs/variables.ts'
import { eventually, until } from '../harness/until.ts'
import { startSetting } from './setting.ts'

const { connection, newQueue, newWorker, newProxy, storedCount } = await startSetting(t)

const FOREIGN = [
  [404, '404 page not found'],
  [404, '{"code":404,"message":"no route"}'],
  [401, '{"message":"Unauthorized"}'],
  [302, ''],
  [200, '<html>Welcome</html>'],
  [200, '{"status":"ok"}'],
  [200, '[{"id":1}]'],
  [200, 'null'],
]

t.test("a response that is not the service's is a failure of its node, in every call", async (t) => {
  const calls = FOREIGN.map(async (response, at) => {
    const seen = new Set()
    // Each kind of call gets the foreign response once.
    const urls = await newProxy(({ url }) => (seen.size < seen.add(url.split('?')[0]).size ? response : 'pass'))
    const queue = new Queue(`foreign${at}`, { connection: { ...connection, urls } })
    const isCreated = await queue.create()
    const [id, delayed] = [await queue.send(1), await queue.send(2, { delayMs: 60_000 })]
    const { completed } = newWorker(t, queue, () => {}, { connection: { urls } })
    await until('the job', () => completed.length === 1)
    return [isCreated, await queue.cancel(delayed), (await queue.state(id)).state, seen.size]
  })
  t.strictSame(await Promise.all(calls), Array(FOREIGN.length).fill([true, 'cancelled', 'done', 7]))
})

t.test('only the call that has created a queue says so, also if its response was lost', async (t) => {
  let count = 0
  const urls = await newProxy(() => (++count === 1 ? 'lose the response' : 'pass'))
  const queue = new Queue('created-once', { connection: { ...connection, urls } })
  t.strictSame([await queue.create(), await queue.create()], [true, false])
})

t.test('a client leaves a node whose proxy has no route', async (t) => {
  const { name } = await newQueue()
  const counts = Array.from({ length: 8 }, async () => {
    let count = 0
    const urls = [await newProxy(() => ++count && FOREIGN[0]), connection.urls]
    const queue = new Queue(name, { connection: { ...connection, urls } })
    for (const body of [1, 2, 3]) await queue.send(body)
    return count
  })
  t.ok(Math.max(...(await Promise.all(counts))) <= 1)
  t.equal(await storedCount({ name }), 24)
})

t.test('a client returns to nodes that were silent once, while another one is down', async (t) => {
  const { name } = await newQueue()
  const slowOnce = (count = 0) => newProxy(() => (++count === 1 ? 'hang' : 'pass'))
  const urls = [await slowOnce(), await slowOnce(), await newProxy(() => [502, 'Bad Gateway'])]
  await new Queue(name, { connection: { ...connection, urls, timeoutMs: 1000, retryMs: 20_000 } }).send(1)
  t.equal(await storedCount({ name }), 1)
})

t.test('a client leaves a frozen node although all its waits end before their requests time out', async (t) => {
  const frozen = createServer({ pauseOnConnect: true }, (socket) => t.teardown(() => socket.destroy()))
  await once(frozen.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => frozen.close())
  const queue = await newQueue()
  newWorker(t, queue, () => 'done')
  const id = await queue.send(1)
  await queue.wait(id)
  // Each client begins at a random node.
  const results = Array.from({ length: 12 }, () => {
    const urls = [`127.0.0.1:${frozen.address().port}`, connection.urls]
    const client = new Queue(queue.name, { connection: { ...connection, urls } })
    return eventually('the result', () => client.wait(id, { timeoutMs: 100 }), { limitMs: 20_000 })
  })
  t.strictSame(await Promise.all(results), Array(12).fill('done'))
})

t.test('the first request is small, and after a timeout it is repeated whole', async (t) => {
  const [{ name }, counts] = [await newQueue(), []]
  const urls = await newProxy(({ body }) => (counts.push(JSON.parse(body).messages.length) === 1 ? 'hang' : 'pass'))
  const queue = new Queue(name, { connection: { ...connection, urls, timeoutMs: 2000 } })
  await Promise.all(Array.from({ length: 100 }, () => queue.send('x'.repeat(1000))))
  t.strictSame([counts.slice(0, 2), await storedCount(queue)], [[12, 12], 100])
})

t.test('requests follow the speed of the link, and one that cannot be split gets more time', async (t) => {
  const link = new Link()
  t.strictSame([link.batchSize(5000), link.allowedMs(400_000, 5000)], [31_250, 5000])
  link.onTimeout(400_000, 5000)
  t.strictSame([link.allowedMs(400_000, 5000), link.allowedMs(100, 5000)], [15_000, 5000])
  link.onResponse(30_000, 10_000, 5000)
  t.strictSame([link.batchSize(5000), link.allowedMs(30_000, 5000)], [7500, 20_000])
  link.onResponse(7500, 5, 5000)
  t.strictSame([link.batchSize(5000), link.allowedMs(400_000, 5000)], [512 * 1024, 5000])
})

t.test('addresses are read as people write them, and no error shows a password', async (t) => {
  const urls = ['https://a:1', 'http://b:2', 'http://127.0.0.1:3', 'http://c/milena']
  t.strictSame(normalUrls(' https://a:1/, b:2 ,3,http://c/milena/,\r\n'), urls)
  for (const list of ['http://ada:se,cret@a', 'http://a,ada:secret@b', 'http://ada:se/cret@a']) {
    t.throws(() => normalUrls(list), { message: 'the URL must not hold a user or a password' })
  }
})

t.test('variables may end with a line end, and a refusal names those that hold the key', async (t) => {
  const { name } = await newQueue()
  const variables = { MILENA_SERVICE: connection.urls, MILENA_ACCESS_KEY: connection.accessKey }
  t.intercept(process, 'env', { value: { ...variables, MILENA_SECRET_KEY: `${connection.secretKey}\r\n` } })
  t.type(await new Queue(name).send(1), 'string')
  process.env.MILENA_SECRET_KEY = 'stale'
  await t.rejects(new Queue(name).send(1), { status: 401, message: /The key is from MILENA_ACCESS_KEY/ })
})
