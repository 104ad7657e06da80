// The worker for schemas on a real thread. Its timers are fired by hand.

import t from 'tap'
import { Decoder } from '../../client/payloads/decoder.ts'
import { IDLE_MS, JOB_DEADLINE_MS, MAX_PENDING_JOBS, SchemaWorker } from '../../client/registry/schema-worker.ts'
import { realHost } from '../../host/real/host.ts'
import { frame } from '../../schemas/framing.ts'

const real = realHost({ logLevel: 'error' })
const INT = { type: 'AVRO', text: '"int"' }
const NULLS = { type: 'AVRO', text: '{"type":"array","items":"null"}' }
const small = (value) => ({ kind: 'decode', schema: INT, body: Buffer.from([2 * value]) })
/** Four bytes that stand for 262,144 nulls. */
const costly = { kind: 'decode', schema: NULLS, body: Buffer.from('80802000', 'hex') }

function setUp(t) {
  const timers = new Map()
  const world = { threads: [], calls: 0, overruns: (_tasks) => false, fire: (delayMs) => timers.get(delayMs)() }
  const after = (delayMs, run) => {
    timers.set(delayMs, run)
    return { cancel: () => timers.delete(delayMs) }
  }
  const startThread = async (options) => {
    const thread = await real.startThread(options)
    const call = thread.call.bind(thread)
    thread.call = (tasks) => {
      const response = call(tasks)
      world.calls++
      if (world.overruns(tasks)) world.fire(JOB_DEADLINE_MS)
      return response
    }
    world.threads.push(thread)
    return thread
  }
  const worker = new SchemaWorker({ ...real, timers: { after }, startThread })
  t.teardown(() => worker.close())
  return { worker, world, alive: () => world.threads.map((thread) => thread.isAlive) }
}

await t.test('the event loop turns during a costly job, and the thread ends when it is idle', async (t) => {
  const { worker, world, alive } = setUp(t)
  t.strictSame([alive(), await worker.run(small(1))], [[], '1'])
  let turns = 0
  // A busy machine may suspend this thread for a whole job.
  for (let attempt = 0; attempt < 10 && turns < 10; attempt++) {
    let isDone = false
    const job = worker.run(costly).finally(() => {
      isDone = true
    })
    for (turns = 0; !isDone && turns < 10; turns++) await new Promise(setImmediate)
    await job
  }
  t.equal(turns, 10)
  world.fire(IDLE_MS)
  t.strictSame([alive(), await worker.run(small(2))], [[false], '2'])
  await worker.close()
  t.strictSame(alive(), [false, false])
  await t.rejects(worker.run(small(3)), { name: 'WorkerUnavailable' })
})

await t.test('a task that overruns or ends the thread fails alone', async (t) => {
  const { worker, world, alive } = setUp(t)
  world.overruns = (tasks) => tasks.some(({ schema }) => schema === NULLS)
  const crashing = { kind: 'parse', schema: { type: 'no such type', text: '' } }
  const jobs = [costly, small(1), crashing, small(2)].map((task) => worker.run(task).catch(({ reason }) => reason))
  t.strictSame(await Promise.all(jobs), ['limit', '1', 'limit', '2'])
  t.strictSame(alive(), [false, false, false, true], 'the crash of a used thread is tried again on a new one')
  const results = await worker.runSome([small(3), costly, small(4)])
  t.strictSame([results.length, results[0], results[1].reason], [2, '3', 'limit'])
})

await t.test('a full queue refuses further jobs', async (t) => {
  const worker = new SchemaWorker({ clock: real.clock })
  const jobs = Array.from({ length: MAX_PENDING_JOBS + 1 }, () => worker.run(small(1)).catch(({ name }) => name))
  t.strictSame((await Promise.all(jobs)).slice(-2), ['1', 'WorkerUnavailable'])
})

await t.test('records are decoded many to a job, and in whole records if their text is large', async (t) => {
  const { worker, world } = setUp(t)
  const find = async ({ id }) => ({ id, version: null, source: id === 1 ? INT : NULLS })
  const formats = { key: 'auto', value: 'auto' }
  const decoder = new Decoder({ formats, schemas: { find, worker }, clock: { monotonic: () => 0 } })
  const recordOf = (value) => ({ key: frame(1, small(value).body), value: frame(1, small(0).body), headers: [] })
  const records = Array.from({ length: 60 }, (_, index) => recordOf(index))
  records[30].key = frame(2, Buffer.from('80800800', 'hex'))
  const decoded = []
  while (decoded.length < records.length) decoded.push(...(await decoder.decodeSome(records, decoded.length)))
  t.strictSame(
    decoded.map(({ decoded: { key, value } }) => [JSON.parse(key.text).length ?? Number(key.text), value.text]),
    records.map((_, index) => [index === 30 ? 65_536 : index, '0']),
  )
  t.ok(world.calls < records.length)
})
