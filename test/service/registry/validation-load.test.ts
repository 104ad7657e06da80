// Topics whose batches come faster than they are checked: order, memory, and the other topics.

import t from 'tap'
import { loadConverter } from '../../../broker/data/old-formats/old-formats.ts'
import { SchemasUnavailable } from '../../../broker/data/produce/schema-validation.ts'
import { SchemaWorker } from '../../../client/registry/schema-worker.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { createReplicated } from '../../harness/nodes.ts'
import { message, messageSet } from '../../protocol/records/old-messages.ts'
import { record } from './client.ts'
import { batch, CONTENT, framed, inSequence, pipelined, sendAll, start, text } from './validated.ts'

await loadConverter()

const { NONE, NOT_ENOUGH_REPLICAS } = ErrorCode
const MEMORY_SIZE = 8 << 20
const PADDING = Buffer.alloc(100_000)

/** `check` stands in for the check of a batch's content. */
async function withCheck(t, check: (nodes) => Promise<[]>) {
  const world = await start(CONTENT, { 'queued.max.request.bytes': String(MEMORY_SIZE) })
  const { requestMemory, schemaValidation } = world.nodes.services(2)
  await world.client.produce('orders', batch([framed(world.id)]))
  t.capture(schemaValidation.source.checks.contents, 'faultsOf', () => check(world.nodes))
  return { ...world, requestMemory }
}

async function stalled(t) {
  const { promise, resolve } = Promise.withResolvers<[]>()
  return { ...(await withCheck(t, () => promise)), resume: () => resolve([]) }
}

/** Each batch has a connection of its own. */
async function sendApart(nodes, count: number, records: Uint8Array, topic = 'orders', version = 9) {
  const sends = []
  for (let left = count; left > 0; left--) sends.push(pipelined(await nodes.connect(2), [records], topic, version))
  await nodes.simulation.run(100)
  return { codes: Promise.all(sends).then((all) => all.flat()) }
}

for (const acks of [0, 1]) {
  t.test(
    `a producer that outruns the check is paused, and with acks=${acks} keeps its records and order`,
    async (t) => {
      const slowly = (nodes) => sleep(nodes.node(2).host.timers, 200).then(() => [])
      const { nodes, id, client } = await withCheck(t, slowly)
      const producer = await nodes.connect(2)
      const numbers = Array.from({ length: 60 }, (_, index) => index)
      for (const number of numbers) {
        const topicData = [
          { name: 'orders', partitionData: [{ index: 0, records: batch([framed(id, [number, ...PADDING])]) }] },
        ]
        const request = { acks, timeoutMs: 30_000, topicData }
        if (acks === 0) producer.write(producer.frame('Produce', 9, request))
        else void producer.send('Produce', 9, request)
      }
      await nodes.simulation.run(20_000)
      const { read } = await client.fetch('orders', 1, { maxBytes: MEMORY_SIZE })
      t.strictSame(
        read.map(({ value }) => value[5]),
        numbers,
      )
    },
  )
}

/** Each connection sends its batches with acks=0 and a short timeout, and closes. */
async function fireAndForget(nodes, connectionCount: number, batches: readonly Uint8Array[]) {
  for (let left = connectionCount; left > 0; left--) {
    const producer = await nodes.connect(2)
    for (const records of batches) {
      const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
      producer.write(producer.frame('Produce', 9, { acks: 0, timeoutMs: 1000, topicData }))
    }
    producer.end()
  }
}

const storedCount = (nodes): number => nodes.services(2).replicas.partition('orders', 0).log.logEndOffset - 1

t.test('batches with acks=0 that exceed the memory all wait, however long their checks take', async (t) => {
  const { nodes, id, requestMemory, resume } = await stalled(t)
  await fireAndForget(nodes, 40, Array(6).fill(batch([framed(id, PADDING)])))
  await nodes.simulation.run(60_000)
  t.ok(requestMemory.used < 2 * MEMORY_SIZE, `${requestMemory.used} bytes are held`)
  resume()
  await nodes.simulation.run(10_000)
  t.equal(storedCount(nodes), 240)
})

t.test("a batch with acks=0 outwaits an outage of the registry's topic", async (t) => {
  const { nodes, id, client } = await start(CONTENT)
  await client.produce('orders', batch([framed(id)]))
  const { source } = nodes.services(2).schemaValidation
  const { states } = source.checks
  const outage = t.capture(states, 'read', () => Promise.reject(new SchemasUnavailable('it has no leader')))
  await nodes.simulation.run(3000)
  await fireAndForget(nodes, 1, Array(3).fill(batch([framed(id)])))
  await nodes.simulation.run(30_000)
  t.equal(storedCount(nodes), 0)
  outage.restore()
  await nodes.simulation.run(1000)
  t.equal(storedCount(nodes), 3)
})

t.test('a batch that has timed out while it waited is not decoded', async (t) => {
  const { nodes, id } = await start(CONTENT)
  const { promise, resolve } = Promise.withResolvers()
  const jobs = t.capture(SchemaWorker.prototype, 'run', () => promise)
  await sendApart(nodes, 10, batch([framed(id)]))
  await nodes.simulation.run(31_000)
  resolve({ count: 1, faults: new Map(), hasHitLimit: false, spentMs: 1 })
  await nodes.simulation.run(1000)
  t.equal(jobs().length, 2)
})

const BEHIND = {
  'good batches': (id) => [batch([framed(id, PADDING)]), 9],
  'batches without ids': () => [batch([text('plain'.repeat(20_000))]), 9],
  'messages of an old format': (id) => [messageSet(1, 'none', [message(1, framed(id, PADDING))]), 2],
}
for (const [name, make] of Object.entries(BEHIND)) {
  t.test(`${name} behind a slow one take half of the memory, and the rest is to be retried`, async (t) => {
    const { nodes, id, client, requestMemory, resume } = await stalled(t)
    await createReplicated(client, 'plain', [2])
    await sendApart(nodes, 1, batch([framed(id)]))
    const [records, version] = make(id)
    const { codes } = await sendApart(nodes, 100, records, 'orders', version)
    t.ok(requestMemory.used <= MEMORY_SIZE / 2, `${requestMemory.used} bytes are held`)
    t.strictSame(await sendAll(nodes, client, [batch([PADDING])], 'plain'), [NONE])
    resume()
    t.equal((await nodes.simulation.complete(codes)).filter((code) => code === NOT_ENOUGH_REPLICAS).length, 59)
  })
}

t.test('many slow topics take three quarters of the memory, and a batch each', async (t) => {
  const { nodes, registry, client, requestMemory } = await stalled(t)
  const topics = Array.from({ length: 10 }, (_, index) => `slow-${index}`)
  for (const topic of topics) {
    await createReplicated(client, topic, [2], CONTENT)
    const id = await registry.register(`${topic}-value`, record('R', 'a'))
    await sendApart(nodes, 22, batch([framed(id, PADDING)]), topic)
  }
  t.ok(
    requestMemory.used <= MEMORY_SIZE * 0.75 + topics.length * PADDING.length,
    `${requestMemory.used} bytes are held`,
  )
})

t.test("a batch that finds no room is not overtaken by its idempotent producer's next ones", async (t) => {
  for (const firstSequence of [0, 1]) {
    const { nodes, id, client, resume } = await stalled(t)
    const large = framed(id, Buffer.alloc(500_000))
    const batches = inSequence([...Array(firstSequence).fill(framed(id)), large, framed(id), large, framed(id)])
    const first = pipelined(await nodes.connect(2), batches.slice(0, firstSequence))
    await sendApart(nodes, 40, batch([framed(id, PADDING)]))
    const codes = pipelined(client, batches.slice(firstSequence))
    await nodes.simulation.run(100)
    resume()
    await nodes.simulation.complete(first)
    t.strictSame(await nodes.simulation.complete(codes), Array(4).fill(NOT_ENOUGH_REPLICAS))
    t.strictSame(await sendAll(nodes, client, batches.slice(firstSequence)), Array(4).fill(NONE))
  }
})

t.test('the large batches of costly topics do not hold up that of another topic', async (t) => {
  const { nodes, registry, client } = await start(CONTENT)
  const large = {}
  for (const topic of ['costly-1', 'costly-2', 'cheap']) {
    await createReplicated(client, topic, [2], CONTENT)
    const id = await registry.register(`${topic}-value`, { schema: '"bytes"' })
    large[topic] = batch([framed(id, Buffer.alloc(2 << 20))], { compression: 'gzip' })
  }
  const { run } = SchemaWorker.prototype
  let costlyResult = Promise.resolve({ count: 1, faults: new Map(), hasHitLimit: false, spentMs: 1000 })
  t.capture(SchemaWorker.prototype, 'run', function (task, topic) {
    return topic.startsWith('costly') ? costlyResult : run.call(this, task, topic)
  })
  for (const topic of ['costly-1', 'costly-2'])
    t.strictSame(await sendAll(nodes, client, [large[topic]], topic), [NONE])
  costlyResult = new Promise(() => {})
  for (const topic of ['costly-1', 'costly-2']) await sendApart(nodes, 2, large[topic], topic)
  t.strictSame(await sendAll(nodes, client, [large['cheap']], 'cheap'), [NONE])
})
