import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { deliveryCounts } from '../../../service/queues/counters.ts'
import { QUEUES } from '../../../service/queues/definition.ts'
import { bodies, failure, QueueCluster, type Received } from './queue-cluster.ts'

const INVALID_HANDLE = [400, 10542209]
const CONFIRMED = { success: 1, fail: 0 }
const attemptsOf = (count: number) => ({ redrive_policy: 'enable', max_consume_count: count })
const attempts = (received) => received.map(({ message, delivery_count }) => `${message.body}:${delivery_count}`)

function workerOf(cluster: QueueCluster, group: string, node = 1) {
  const settle = ({ handler }: Received, status: string, fields = {}) =>
    cluster.call('POST', `${group}/ack`, { message: [{ handler, status, ...fields }] }, { node })
  const receive = (query = '', waitSeconds = 1) => cluster.receive(group, `time_wait=${waitSeconds}&${query}`, { node })
  return { settle, receive }
}

await t.test('one node', async (t) => {
  const cluster = await QueueCluster.start(1, { 'milena.queues.partitions': '1' })
  const { simulation } = cluster.nodes
  const start = async (definition: object, sent: string[]) => {
    const created = await cluster.createQueue(definition)
    await cluster.send(created.queue, sent)
    return { ...created, ...workerOf(cluster, created.group) }
  }

  await t.test('a renewal uses no attempt, keeps the handle, and by default repeats the lock', async (t) => {
    const { receive, settle } = await start(attemptsOf(1), ['a'])
    const [a] = await receive('lock_seconds=4')
    for (let round = 0; round < 3; round++) {
      t.strictSame(await receive('', 3), [])
      t.strictSame((await settle(a, 'renew')).body, CONFIRMED)
    }
    t.strictSame((await settle(a, 'success')).body, CONFIRMED)
    t.strictSame(failure(await settle(a, 'renew')), INVALID_HANDLE)
  })

  await t.test('a lock can be ended, and its handle is valid until the next receive', async (t) => {
    const { receive, settle } = await start({}, ['a', 'b'])
    const [a, b] = await receive('lock_seconds=43200')
    for (const one of [a, b]) await settle(one, 'renew', { lock_seconds: 0 })
    t.strictSame((await settle(b, 'success')).body, CONFIRMED)
    const again = await receive('lock_seconds=0')
    t.strictSame([attempts(again), again[0].first_delivered_at], [['a:2'], a.first_delivered_at])
    await simulation.run(1000)
    t.strictSame(failure(await settle(a, 'success')), INVALID_HANDLE)
    t.strictSame((await settle(again[0], 'success')).body, CONFIRMED)
    t.strictSame(await receive(), [])
  })

  await t.test('each renewal of a request stands for itself, and stops no success', async (t) => {
    const { group, receive, settle } = await start({}, ['a', 'b', 'c', 'd'])
    const [a, b, c, d] = await receive('lock_seconds=3')
    await settle(a, 'success')
    const renewal = ({ handler }) => ({ handler, status: 'renew', lock_seconds: 60 })
    const message = [renewal(a), renewal({ handler: 'forged' }), renewal(b), { ...c, status: 'success' }, renewal(d)]
    const unconfirmed = [0, 1].map((index) => ({ index, error: 'invalid_handle' }))
    t.strictSame(await cluster.ok('POST', `${group}/ack`, { message }), { success: 3, fail: 2, unconfirmed })
    t.strictSame(await receive('', 10), [])
    t.strictSame((await cluster.ack(group, [a, b], ['success', 'release'])).body, { success: 1, fail: 1 })
    t.strictSame(failure(await cluster.ack(group, [a, c], ['renew', 'renew'])), INVALID_HANDLE)
    t.strictSame(attempts(await receive()), ['b:1'])
  })

  await t.test('a release uses no attempt and skips the back-off, also on the last attempt', async (t) => {
    const definition = { ...attemptsOf(1), queue_mode: 'FIFO', backoff: { initial_delay: 60_000 } }
    const { group, receive, settle } = await start(definition, ['a', 'b'])
    for (let round = 0; round < 3; round++) {
      const received = await receive('lock_seconds=600')
      t.strictSame(attempts(received), ['a:1', 'b:1'])
      t.strictSame((await cluster.ack(group, received, ['release', 'release'])).body, { success: 2, fail: 0 })
      t.strictSame(failure(await settle(received[0], 'success')), INVALID_HANDLE)
    }
  })

  await t.test('a rejection makes a dead letter at once, and needs a queue that has them', async (t) => {
    const { group, receive, settle } = await start(attemptsOf(5), ['a', 'b'])
    const [a, b] = await receive()
    const message = [
      { handler: a.handler, status: 'reject', reason: 'no such customer' },
      { handler: b.handler, status: 'success' },
    ]
    t.strictSame(await cluster.ok('POST', `${group}/ack`, { message }), { success: 2, fail: 0 })
    t.strictSame(failure(await settle(a, 'reject')), INVALID_HANDLE)
    const letters = await cluster.ok('GET', `${group}/deadletters`)
    t.match(letters, [{ origin: { cause: 'rejected', reason: 'no such customer', delivery_count: 1 } }])
    t.equal((await cluster.ack(`${group}/deadletters`, letters, ['reject'])).status, 400)
    t.strictSame((await cluster.ack(`${group}/deadletters`, letters, ['release'])).body, CONFIRMED)

    const plain = await start({}, ['c'])
    const [c] = await plain.receive()
    t.match((await plain.settle(c, 'reject')).body.message, /has no dead letters/)
    t.strictSame((await plain.settle(c, 'success')).body, CONFIRMED)
  })

  for (const [status, fields] of [
    ['success', {}],
    ['fail', {}],
    ['reject', {}],
    ['renew', { lock_seconds: 600 }],
    ['release', { delay_time: 60_000 }],
  ]) {
    await t.test(`the status ${status} is not confirmed if the coordinator refuses to store it`, async (t) => {
      const { receive, settle } = await start(attemptsOf(5), ['a'])
      const [a] = await receive()
      const refuse = async () => ({ errorCode: ErrorCode.FENCED_LEADER_EPOCH, errorMessage: null })
      t.capture(cluster.nodes.services(1).shareCoordinator, 'write', refuse)
      t.equal((await settle(a, status, fields)).status, 503)
    })
  }

  await t.test('a send takes its delay also as delay_ms', async (t) => {
    const { queue, receive } = await start({}, ['now'])
    const send = (delays) => cluster.call('POST', `${queue}/messages`, { messages: [{ body: 'later', ...delays }] })
    t.equal((await send({ delay_ms: 1, delay_time: 2 })).status, 400)
    await send({ delay_ms: 8000 })
    t.strictSame([bodies(await receive()), await receive('', 5)], [['now'], []])
    t.strictSame(bodies(await receive('', 10)), ['later'])
  })

  await t.test('bad durations and misplaced fields change nothing', async (t) => {
    const { group, receive, settle } = await start({}, ['a'])
    for (const query of ['lock_seconds=43201', 'lock_seconds=-1', 'lock_seconds=20&ack_wait=20']) {
      t.equal((await cluster.call('GET', `${group}/messages?${query}`)).status, 400, query)
    }
    const [a] = await receive()
    for (const [status, fields] of [
      ['renew', { lock_seconds: 43_201 }],
      ['renew', { delay_time: 1 }],
      ['fail', { delay_time: -1 }],
      ['fail', { delay_time: 604_800_001 }],
      ['success', { lock_seconds: 1 }],
    ]) {
      t.equal((await settle(a, status, fields)).status, 400)
    }
    t.strictSame((await settle(a, 'success')).body, CONFIRMED)
  })

  await t.test('a failure waits for its delay, and holds back the others only in a FIFO queue', async (t) => {
    const { id, queue, receive, settle } = await start({}, ['a', 'b', 'c'])
    const [a] = await receive('max_msgs=1')
    await settle(a, 'fail', { delay_time: 10_000 })
    t.strictSame(failure(await settle(a, 'success')), INVALID_HANDLE)
    t.strictSame(bodies(await receive('max_msgs=1')), ['b'])
    const services = cluster.nodes.services(1)
    const { value } = services.catalog.get(QUEUES, id)
    const counts = await cluster.complete(deliveryCounts({ services }, { queue: value, group: value.groups[0] }))
    t.strictSame(counts, { available: 1, locked: 1, waiting: 1 })
    await cluster.send(queue, ['d'])
    t.strictSame(bodies(await receive()), ['c', 'd'])
    t.strictSame(await receive('', 9), [])
    t.strictSame(attempts(await receive('', 2)), ['a:2'])

    const fifo = await start({ queue_mode: 'FIFO' }, ['a', 'b'])
    await fifo.settle((await fifo.receive('max_msgs=1'))[0], 'fail', { delay_time: 3000 })
    t.strictSame(await fifo.receive('', 2), [])
    t.strictSame(bodies(await fifo.receive('', 2)), ['a', 'b'])
  })

  await t.test("the queue's back-off grows to its maximum, and the dead letter has the last reason", async (t) => {
    const backoff = { initial_delay: 2000, factor: 2, max_delay: 5000 }
    const { group, receive, settle } = await start({ ...attemptsOf(5), backoff }, ['a'])
    const { clock } = cluster.nodes.node(1).host
    const waitedSeconds: number[] = []
    let [a] = await receive()
    for (const fields of [{ reason: 'first' }, {}, {}, { delay_time: 0 }]) {
      await settle(a, 'fail', fields)
      const failedAtMs = clock.monotonic()
      a = (await receive('', 10))[0]
      waitedSeconds.push(Math.round((clock.monotonic() - failedAtMs) / 1000))
    }
    t.strictSame(waitedSeconds, [2, 4, 5, 0])
    await settle(a, 'fail', { reason: `<b>${'é'.repeat(600)}` })
    const [{ origin }] = await cluster.ok('GET', `${group}/deadletters?time_wait=10`)
    t.strictSame([origin.cause, origin.reason], ['failed', `<b>${'é'.repeat(497)}…`])
  })

  await t.test('a message whose delivery kills the broker uses up its attempts', async (t) => {
    const { group, receive } = await start(attemptsOf(2), ['a'])
    for (const expected of ['a:1', 'a:2']) {
      t.strictSame(attempts(await receive('lock_seconds=5', 30)), [expected])
      await cluster.startNode(1)
      await simulation.run(2000)
    }
    t.strictSame(await receive('', 6), [])
    t.strictSame(bodies(await cluster.ok('GET', `${group}/deadletters?time_wait=10`)), ['a'])
  })

  await t.test('a later message that kills the broker has only its first attempt uncounted', async (t) => {
    const { queue, group, receive, settle } = await start(attemptsOf(2), ['first'])
    await settle((await receive('', 10))[0], 'success')
    await cluster.send(queue, ['a'])
    for (const expected of ['a:1', 'a:1', 'a:2']) {
      t.strictSame(attempts(await receive('lock_seconds=5', 30)), [expected])
      await cluster.startNode(1)
      await simulation.run(2000)
    }
    t.strictSame(await receive('', 6), [])
    t.strictSame(bodies(await cluster.ok('GET', `${group}/deadletters?time_wait=10`)), ['a'])
  })
})

await t.test('delays, attempts, locks and their handles survive a change of leader', async (t) => {
  const cluster = await QueueCluster.start(3, {
    'milena.queues.partitions': '1',
    'share.coordinator.state.topic.replication.factor': '3',
    'share.coordinator.state.topic.min.isr': '2',
    'offsets.topic.replication.factor': '3',
  })
  const { nodes } = cluster
  const { queue, group, topic } = await cluster.createQueue({})
  await cluster.send(queue, ['long', 'renewed', 'delayed', 'late', 'taken', 'short'])
  const before = workerOf(cluster, group)
  const [long] = await before.receive('max_msgs=1&lock_seconds=301', 10)
  const [renewed, delayed, late, taken] = await before.receive('max_msgs=4&lock_seconds=2')
  await before.receive('lock_seconds=300')
  await before.settle(renewed, 'renew', { lock_seconds: 100 })
  await before.settle(delayed, 'fail', { delay_time: 45_000 })
  await before.settle(late, 'renew', { lock_seconds: 5 })
  t.strictSame(attempts(await before.receive('', 3)), ['taken:2'])

  const { leader } = nodes.services(1).metadata.image.topics.byName(topic).partitions[0]
  // Node 1 is the controller, so it has to come back.
  await (leader === 1 ? cluster.startNode(1) : nodes.stop(leader))
  await nodes.simulation.run(20_000)
  const after = workerOf(cluster, group)
  t.strictSame((await after.settle(late, 'success')).body, CONFIRMED)
  t.strictSame(failure(await after.settle(taken, 'success')), INVALID_HANDLE)
  t.strictSame(attempts(await after.receive('lock_seconds=300', 15)), ['taken:3'])
  t.strictSame(await after.receive('', 5), [])
  const due = await after.receive('', 20)
  t.strictSame([attempts(due), due[0].first_delivered_at], [['delayed:2'], delayed.first_delivered_at])
  t.strictSame((await after.settle(renewed, 'renew')).body, CONFIRMED)
  t.strictSame((await after.settle(long, 'success')).body, CONFIRMED)
})

await t.test('a lock and a delay that were loaded under a slow clock end on time once it is set', async (t) => {
  const cluster = await QueueCluster.start(1, { 'milena.queues.partitions': '1' })
  const { queue, group } = await cluster.createQueue({})
  const { receive, settle } = workerOf(cluster, group)
  await cluster.send(queue, ['locked', 'delayed'])
  const [locked, delayed] = await receive()
  await settle(locked, 'renew', { lock_seconds: 40 })
  await settle(delayed, 'fail', { delay_time: 60_000 })
  const node = cluster.nodes.node(1)
  node.clockSkewMs = -3_600_000
  await cluster.startNode(1)
  await cluster.nodes.simulation.run(2000)
  t.strictSame(await receive('', 5), [])
  node.clockSkewMs = 0
  t.strictSame(await receive('', 25), [])
  t.strictSame(attempts(await receive('lock_seconds=300', 10)), ['locked:2'])
  t.strictSame(await receive('', 15), [])
  t.strictSame(attempts(await receive('', 10)), ['delayed:2'])
})

await t.test('messages that wait for a retry do not count towards the lock limit', async (t) => {
  const cluster = await QueueCluster.start(1, {
    'milena.queues.partitions': '1',
    'group.share.partition.max.record.locks': '100',
  })
  const { queue, group } = await cluster.createQueue({})
  const { receive } = workerOf(cluster, group)
  const blocker = async () => (await cluster.ok('GET', `${group}/locks`)).partitions[0].blocked_by
  const message: object[] = []
  for (let count = 0; count < 100; count += 10) {
    await cluster.send(queue, Array(10).fill('a'))
    for (const { handler } of await receive()) message.push({ handler, status: 'fail', delay_time: 60_000 })
  }
  t.equal(await blocker(), 'lock_limit')
  await cluster.ok('POST', `${group}/ack`, { message })
  t.equal(await blocker(), undefined)
})
