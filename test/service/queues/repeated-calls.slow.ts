// What a client needs that combines calls into batches, and repeats those whose response was lost.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { bodies, failure, QueueCluster, type Received } from './queue-cluster.ts'

async function drain(cluster: QueueCluster, group: string): Promise<unknown[]> {
  const all: unknown[] = []
  for (let step = 0; step < 50; step++) {
    const received = await cluster.receive(group, 'time_wait=5')
    if (received.length === 0) break
    await cluster.ack(group, received)
    all.push(...bodies(received))
  }
  return all.sort()
}

await t.test('independent entries', async (t) => {
  const cluster = await QueueCluster.start(1)
  const each = (group: string, ...message: object[]) =>
    cluster.ok('POST', `${group}/ack`, { message, independent: true })
  const entry = ({ handler }: Pick<Received, 'handler'>, status = 'success') => ({ handler, status })

  await t.test('a stale handle, a forged one, a failure and a refused rejection void no success', async (t) => {
    const { queue, group } = await cluster.createQueue({})
    await cluster.send(queue, ['stale', 'failed', 'rejected', 'done'])
    const [stale, failed, rejected, done] = await cluster.receive(group)
    await cluster.ack(group, [stale], ['fail'])
    const entries = [entry(stale, 'fail'), entry({ handler: 'x' }), entry(failed, 'fail'), entry(rejected, 'reject')]
    t.strictSame(await each(group, ...entries, entry(done)), {
      success: 2,
      fail: 3,
      results: ['invalid_handle', 'invalid_handle', 'confirmed', 'no_dead_letters', 'confirmed'],
    })
    t.strictSame(await drain(cluster, group), ['failed', 'stale'])
    t.strictSame((await each(group, entry(rejected, 'reject'))).results, ['no_dead_letters'])
    t.strictSame((await each(group, entry(rejected))).results, ['confirmed'])
  })

  for (const queue_mode of ['NORMAL', 'FIFO']) {
    await t.test(`${queue_mode}: a success can be repeated, but is refused for a dead letter`, async (t) => {
      const { queue, group } = await cluster.createQueue({ queue_mode, max_attempts: 1 })
      await cluster.send(queue, ['done', 'dead'])
      const [done, dead] = await cluster.receive(group)
      await each(group, entry(done), entry(dead, 'fail'))
      await cluster.nodes.simulation.run(1000)
      t.strictSame((await each(group, entry(done), entry(dead))).results, ['confirmed', 'invalid_handle'])
    })
  }
})

await t.test('a request id', async (t) => {
  const cluster = await QueueCluster.start(3)
  const send = (queue: string, request: object, node = 1) =>
    cluster.ok('POST', `${queue}/messages`, { return_id: true, ...request }, { node })

  for (const queue_mode of ['NORMAL', 'FIFO', 'KAFKA_HA', 'KAFKA_HT']) {
    await t.test(`${queue_mode}: a repeat stores nothing, at another node and after kills`, async (t) => {
      const { queue, group } = await cluster.createQueue({ queue_mode })
      const delay_time = queue_mode.startsWith('KAFKA') ? 0 : 1000
      const messages = [{ body: 'a' }, { body: 'a' }, { body: 'b', key: 'k' }, { body: 'c', delay_time }]
      const request = { request_id: 'r', messages }
      const first = await send(queue, request, 2)
      t.equal(new Set(first.messages.map(({ id }) => id)).size, 4)
      t.strictSame(await send(queue, request, 3), first)
      for (const id of [2, 3]) {
        await cluster.startNode(id)
        await cluster.nodes.simulation.run(10_000)
        t.strictSame(await send(queue, request), first)
      }
      await send(queue, { messages: [{ body: 'd', deduplication_id: 'r' }] })
      t.strictSame(await drain(cluster, group), ['a', 'a', 'b', 'c', 'd'])
    })
  }

  await t.test("the queue's de-duplication by content still applies", async (t) => {
    const { queue, group } = await cluster.createQueue({ deduplicate_by_content: true })
    for (const request_id of ['first', 'second']) await send(queue, { request_id, messages: [{ body: 'a' }] })
    t.strictSame(await drain(cluster, group), ['a'])
  })

  await t.test('other messages under the same request id are stored', async (t) => {
    const { queue, group } = await cluster.createQueue({})
    for (const sent of [['a', 'b'], ['b'], ['c']]) {
      await send(queue, { request_id: 'r', messages: sent.map((body) => ({ body })) })
    }
    t.strictSame(await drain(cluster, group), ['a', 'b', 'b', 'c'])
  })

  await t.test('a repeat is refused if a shorter window has forgotten its first attempt', async (t) => {
    const { queue, group } = await cluster.createQueue({ deduplication_window: 1 })
    const request = { request_id: 'r', messages: [{ body: 'a' }] }
    await send(queue, request)
    await cluster.nodes.simulation.run(2000)
    await cluster.ok('PATCH', queue, { deduplication_window: 300 })
    const late = await cluster.call('POST', `${queue}/messages`, { ...request, request_age: 2500 })
    t.strictSame(failure(late), [409, 10540001])
    t.strictSame(await drain(cluster, group), ['a'])
  })

  await t.test('an attempt that has spent the window on its way is refused', async (t) => {
    const { queue, group } = await cluster.createQueue({ deduplication_window: 10 })
    const request_time = Math.floor(cluster.nodes.node(1).wallClockMs())
    const request = { request_id: 'r', request_age: 0, request_time, messages: [{ body: 'a' }] }
    await send(queue, request)
    await cluster.nodes.simulation.run(12_000)
    t.strictSame(failure(await cluster.call('POST', `${queue}/messages`, request)), [409, 10540001])
    t.strictSame(await drain(cluster, group), ['a'])
  })

  await t.test("a repeat is recognized after a change of the queue's delay", async (t) => {
    const { queue, group } = await cluster.createQueue({ queue_mode: 'FIFO', delay_time: 3000 })
    await send(queue, { messages: [{ body: 'a', key: 'held' }] })
    const request = (request_id: string) => ({
      request_id,
      messages: ['free', 'held', 'other'].map((key) => ({ body: request_id + key, key })),
    })
    const delayed = await send(queue, request('1'))
    await cluster.ok('PATCH', queue, { delay_time: 0 })
    await send(queue, { messages: [{ body: 'b', key: 'late', delay_time: 0 }] })
    const mixed = { request_id: '2', messages: ['new', 'held'].map((key) => ({ body: `2${key}`, key })) }
    const held = await send(queue, mixed)
    await cluster.nodes.simulation.run(10_000)
    t.strictSame([await send(queue, request('1')), await send(queue, mixed)], [delayed, held])
    t.strictSame(await drain(cluster, group), ['1free', '1held', '1other', '2held', '2new', 'a', 'b'])
  })

  await t.test('a request that was stored while a node of release 0.8 ran is recognized afterwards', async (t) => {
    const { queue, group } = await cluster.createQueue({ queue_mode: 'FIFO' })
    const request = { request_id: 'r', messages: [{ body: 'a' }, { body: 'b' }] }
    // All nodes must agree, because they choose their proofs to each other by this level too.
    const features = [1, 2, 3].map((id) =>
      cluster.nodes
        .services(id)
        .metadata.image.brokers.get(1)
        .features.find(({ name }) => name === 'milena.version'),
    )
    const level = features[0].maxSupportedVersion
    for (const feature of features) feature.maxSupportedVersion = 5
    const first = await send(queue, request)
    for (const feature of features) feature.maxSupportedVersion = level
    t.strictSame(await send(queue, request), first)
    const received = await cluster.receive(group, 'time_wait=1')
    t.strictSame(bodies(received), ['a', 'b'])
    t.not(received[0].message_id.slice(0, -4), received[1].message_id.slice(0, -4), 'each has an id of its own')
  })

  for (const [when, delay_time, waitMs] of [
    ['at once', 0, 0],
    ['while it is delayed', 3_600_000, 0],
    ['after its delay', 500, 2000],
  ] as const) {
    await t.test(`cancelling a job ${when} frees its de-duplication id, but not for its own request`, async (t) => {
      const { queue, group } = await cluster.createQueue({})
      const request = (body: string, delay_time = 0) => ({
        request_id: body,
        messages: [{ body, deduplication_id: 'd', delay_time }],
      })
      const idOf = async (asked: object) => (await send(queue, asked)).messages[0].id
      const cancel = async (id: string) => {
        await cluster.nodes.simulation.run(waitMs)
        const { messages } = await cluster.ok('POST', `${queue}/messages/cancel`, { ids: [id] })
        t.equal(messages[0].result, 'cancelled')
      }
      const [first, second] = [request('first', delay_time), request('second', delay_time)]
      const ids = [await idOf(first)]
      await cancel(ids[0])
      t.equal(await idOf(first), ids[0])
      ids.push(await idOf(second))
      t.equal(await idOf(request('duplicate')), ids[1])
      await cancel(ids[1])
      for (const id of [1, 2, 3]) {
        await cluster.startNode(id)
        await cluster.nodes.simulation.run(10_000)
      }
      t.strictSame([await idOf(first), await idOf(second)], ids)
      ids.push(await idOf({ messages: [{ body: 'third', deduplication_id: 'd' }] }))
      t.strictSame([new Set(ids).size, await idOf(request('fourth'))], [3, ids[2]])
      t.strictSame(await drain(cluster, group), ['third'])
    })
  }

  await t.test('a repeat after the window is refused', async (t) => {
    const { queue, group } = await cluster.createQueue({ deduplication_window: 1 })
    const request = { request_id: 'r', messages: [{ body: 'a' }] }
    await send(queue, request)
    await cluster.nodes.simulation.run(2000)
    const late = await cluster.call('POST', `${queue}/messages`, { ...request, request_age: 2000 })
    t.strictSame(failure(late), [409, 10540001])
    t.strictSame(await drain(cluster, group), ['a'])
  })
})

await t.test('a clean stop while the share coordinators take long to load', async (t) => {
  const LOAD_MS = 8000
  const cluster = await QueueCluster.start(3, { 'milena.queues.partitions': '1' })
  const { nodes } = cluster
  const leaderOf = (topic: string) => nodes.services(1).metadata.image.topics.partition(topic, 0)!.leader
  /** Node 1 is the only controller, so it keeps running. */
  const createElsewhere = async (queue_mode: string) => {
    let created = await cluster.createQueue({ queue_mode })
    for (let left = 20; left > 0 && leaderOf(created.topic) === 1; left--) {
      created = await cluster.createQueue({ queue_mode })
    }
    await cluster.receive(created.group, 'time_wait=1')
    return created
  }
  const beginLoad = () => {
    const { clock } = nodes.node(1).host
    const endMs = clock.monotonic() + LOAD_MS
    for (const id of [1, 2, 3]) {
      const { router } = nodes.services(id)
      const toCoordinator = router.toCoordinator.bind(router)
      router.toCoordinator = (topic, key, call) =>
        call.api.endsWith('ShareGroupState') && clock.monotonic() < endMs
          ? { ...call.unavailable(), errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }
          : toCoordinator(topic, key, call)
    }
  }

  await t.test('calls wait for the load', async (t) => {
    const { queue, group, topic } = await createElsewhere('FIFO')
    await cluster.ok('POST', `${queue}/messages`, { messages: ['a', 'b'].map((key) => ({ body: key, key })) })
    const held = await cluster.receive(group, 'max_msgs=1')
    const leaderId = leaderOf(topic)
    beginLoad()
    await nodes.stop(leaderId)
    const received = cluster.begin('GET', `${group}/messages?time_wait=1`)
    t.strictSame((await cluster.ack(group, held)).body, { success: 1, fail: 0 })
    t.match(await cluster.complete(received), { status: 200, body: [{ message: { body: 'b' } }] })
    await cluster.startNode(leaderId)
    await nodes.simulation.run(10_000)
  })

  await t.test('the leader stays until its locks are stored', async (t) => {
    const { queue, group, topic } = await createElsewhere('NORMAL')
    beginLoad()
    await cluster.send(queue, ['job'])
    t.strictSame(bodies(await cluster.receive(group, 'lock_seconds=60')), ['job'])
    await nodes.stop(leaderOf(topic))
    t.strictSame(await cluster.receive(group, 'time_wait=20'), [])
  })
})
