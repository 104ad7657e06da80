// Dead letter queues and move tasks, through restarts and changes of the catalog's leader.

import t from 'tap'
import { BROKER } from '../../../broker/api/service-port.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { MOVE_TASKS } from '../../../service/queues/transfer/entries.ts'
import { bodies, type CallOptions, failure, QueueCluster } from './queue-cluster.ts'

const numbers = (count: number) => Array.from({ length: count }, (_, at) => at)
const denial = (user: string, action: string) => ({ policies: [{ effect: 'Deny', users: [user], actions: [action] }] })

/** Receives and acknowledges until `count` different bodies have come. */
async function take(cluster: QueueCluster, group: string, count: number, options?: CallOptions) {
  const taken = new Map()
  for (let round = 0; round < 100 && taken.size < count; round++) {
    const { status, body } = await cluster.call('GET', `${group}/messages?time_wait=5`, undefined, options)
    if (status !== 200 || body.length === 0) continue
    for (const one of body) taken.set(one.message.body, one)
    await cluster.ack(group, body, [], options)
  }
  return [...taken.values()]
}

async function failAll(cluster: QueueCluster, group: string, count: number): Promise<void> {
  for (let at = 0; at < count; at++) await cluster.ack(group, await cluster.receive(group, 'max_msgs=1'), ['fail'])
}

async function endOfTask(cluster: QueueCluster, queue: string, options?: CallOptions) {
  for (let round = 0; round < 300; round++) {
    const task = (await cluster.call('GET', `${queue}/move-tasks`, undefined, options)).body?.tasks?.[0]
    if (task !== undefined && task.status !== 'running') return task
    await cluster.nodes.simulation.run(500)
  }
  throw new Error('the task does not end')
}

const cluster = await QueueCluster.start(1, { 'milena.queues.max.per.project': '100', 'milena.queues.partitions': '2' })
const { simulation } = cluster.nodes
const isEmpty = async (group: string) => (await cluster.receive(group, 'time_wait=1')).length === 0

async function pair(settings: object = {}, groups?: object[]) {
  const target = await cluster.createQueue(settings)
  const source = await cluster.createQueue({ ...settings, dead_letter_queue_id: target.id, max_attempts: 1 }, groups)
  return { source, target }
}

await t.test('a dead letter reaches its queue whole, and a move task returns it to its group alone', async (t) => {
  const { source, target } = await pair({}, [{ name: 'a' }, { name: 'b' }])
  const message = { body: 'job', attributes: { a: '1' }, tags: ['eu'] }
  await cluster.ok('POST', `${source.queue}/messages`, { messages: [message], return_id: true })
  const [sent] = await take(cluster, source.groups[1], 1)
  await simulation.run(5000)
  await failAll(cluster, source.group, 1)
  const [letter] = await cluster.receive(target.group)
  t.strictSame(letter.message, message)
  t.equal(letter.message_id, sent.message_id)
  t.match(letter.source, { queue_id: source.id, group_id: source.groupId, sent: sent.timestamp })
  t.strictSame(
    (await cluster.ok('GET', `${target.queue}/sources`)).queues.map(({ id }) => id),
    [source.id],
  )
  await cluster.ack(target.group, [letter], ['fail'])
  t.match(await cluster.ok('POST', `${target.queue}/move-tasks`, {}), { status: 'running', total_messages: 1 })
  t.match(await endOfTask(cluster, target.queue), { status: 'completed', moved_messages: 1 })
  const [back] = await take(cluster, source.group, 1)
  t.strictSame(
    [back.message, back.message_id, back.delivery_count, back.source],
    [message, sent.message_id, 1, undefined],
  )
  t.ok(await isEmpty(source.groups[1]))
  t.ok(await isEmpty(target.group))
})

await t.test('the dead letters of a FIFO queue keep their order', async (t) => {
  const { source, target } = await pair({ queue_mode: 'FIFO' })
  await cluster.send(source.queue, numbers(4))
  await failAll(cluster, source.group, 4)
  t.strictSame(bodies(await take(cluster, target.group, 4)), numbers(4))
})

await t.test('dead letters wait while their queue is deleted, and follow to the next one', async (t) => {
  const { source, target } = await pair()
  await cluster.ok('DELETE', target.queue)
  await cluster.send(source.queue, ['kept'])
  await failAll(cluster, source.group, 1)
  await simulation.run(1000)
  t.match(await cluster.counters(source.queue), [{ available: 0, availableDead: 1 }])
  const next = await cluster.createQueue({})
  await cluster.ok('PATCH', source.queue, { dead_letter_queue_id: next.id })
  t.strictSame(bodies(await take(cluster, next.group, 1)), ['kept'])
  const shown = await cluster.ok('PATCH', source.queue, { dead_letter_queue_id: '', redrive_policy: 'disable' })
  t.strictSame([shown.dead_letter_queue_id, shown.redrive_policy], [undefined, 'disable'])
  await cluster.send(source.queue, ['again'])
  await failAll(cluster, source.group, 3)
  t.match(await cluster.receive(source.group), [{ delivery_count: 4 }])
})

await t.test('dead letters wait while the project is full', async (t) => {
  const { source, target } = await pair()
  const client = cluster.nodes.localClient(1)
  const setQuota = async (value: string | null) => {
    const configs = [{ name: 'milena.queues.max.bytes.per.project', value, configOperation: value === null ? 1 : 0 }]
    const resources = [{ resourceType: 4, resourceName: '', configs }]
    await cluster.complete(client.send(BROKER, 'IncrementalAlterConfigs', { resources, validateOnly: false }))
    await simulation.run(2000)
  }
  await cluster.send(source.queue, ['x'.repeat(30_000)])
  await setQuota('30000')
  await failAll(cluster, source.group, 1)
  t.ok(await isEmpty(target.group))
  await setQuota(null)
  t.equal((await take(cluster, target.group, 1)).length, 1)
})

await t.test('a dead letter queue is checked when it is chosen', async (t) => {
  const [source, target] = [await cluster.createQueue({}), await cluster.createQueue({})]
  const choose = (id: string, more: object = {}, options?: CallOptions) =>
    cluster.call('PATCH', source.queue, { dead_letter_queue_id: id, max_attempts: 1000, ...more }, options)
  t.match((await choose(source.id)).body.message, /another queue/)
  t.match((await choose('missing')).body.message, /does not exist/)
  t.match((await choose((await cluster.createQueue({ queue_mode: 'FIFO' })).id)).body.message, /NORMAL queue too/)
  t.match((await choose(target.id, { max_msg_size_byte: 1_048_576 })).body.message, /maximum message size/)
  const outsider = await cluster.admin.addUser('outsider', 'full', 'other')
  const foreign = await cluster.createQueue({}, undefined, { as: outsider })
  t.match((await choose(foreign.id)).body.message, /does not exist/)
  await cluster.ok('PATCH', target.queue, { allowed_source_ids: [] })
  t.match((await choose(target.id)).body.message, /does not allow/)
  await cluster.ok('PATCH', target.queue, { allowed_source_ids: [source.id] })
  const intern = await cluster.admin.addUser('intern', 'full')
  await cluster.ok('PUT', `${target.queue}/policies`, denial('intern', 'DMS:ProduceMessages'))
  t.equal((await choose(target.id, {}, { as: intern })).status, 403)
  t.match((await choose(target.id)).body, { dead_letter_queue_id: target.id, max_attempts: 1000 })
})

await t.test('a move task keeps to its rate, leaves later messages, and can be cancelled', async (t) => {
  const [from, to] = [await cluster.createQueue({}), await cluster.createQueue({})]
  await cluster.send(from.queue, numbers(10))
  const start = (rate: number) => cluster.call('POST', `${from.queue}/move-tasks`, { target_queue_id: to.id, rate })
  const { id } = (await start(1)).body
  t.equal((await start(1)).status, 409)
  await simulation.run(2500)
  t.match(await cluster.ok('POST', `${from.queue}/move-tasks/${id}/cancel`), { status: 'cancelled' })
  await simulation.run(5000)
  t.match(await endOfTask(cluster, from.queue), { status: 'cancelled', moved_messages: 3, total_messages: 10 })
  t.equal((await cluster.call('POST', `${from.queue}/move-tasks/${id}/cancel`)).status, 404)
  await start(5)
  await cluster.send(from.queue, ['later'])
  t.match(await endOfTask(cluster, from.queue), { status: 'completed', moved_messages: 7, total_messages: 7 })
  t.strictSame(bodies(await take(cluster, to.group, 10)).sort(), numbers(10))
  t.match(await cluster.receive(from.group), [{ message: { body: 'later' }, delivery_count: 1 }])
  await cluster.ok('DELETE', from.queue)
  await simulation.run(1000)
  t.equal(cluster.nodes.services(1).catalog.get(MOVE_TASKS, from.id), undefined)
})

await t.test('a move task that cannot go on fails, and loses nothing', async (t) => {
  const mover = await cluster.admin.addUser('mover', 'user')
  const [from, to] = [await cluster.createQueue({}), await cluster.createQueue({})]
  await cluster.send(from.queue, numbers(10))
  const endAfter = async (change: () => Promise<unknown>, body: object = { target_queue_id: to.id, rate: 1 }) => {
    await cluster.ok('POST', `${from.queue}/move-tasks`, body, { as: mover })
    await simulation.run(500)
    await change()
    const { status, failure } = await endOfTask(cluster, from.queue)
    return `${status}: ${failure}`
  }
  const policies = (queue: string, body: object) => () => cluster.ok('PUT', `${queue}/policies`, body)
  t.match(await endAfter(async () => {}, {}), /^failed: .* did not come to this queue as a dead letter/)
  t.match(await endAfter(policies(to.queue, denial('mover', 'DMS:ProduceMessages'))), /^failed: DMS:ProduceMessages/)
  const refused = await cluster.call('POST', `${from.queue}/move-tasks`, { target_queue_id: to.id }, { as: mover })
  t.equal(failure(refused)[0], 403)
  await policies(to.queue, { policies: [] })()
  t.match(await endAfter(policies(from.queue, denial('mover', 'DMS:AckMessages'))), /^failed: DMS:/)
  await policies(from.queue, { policies: [] })()
  t.match(await endAfter(() => cluster.admin.expect(204, 'DELETE', `/v3/users/${mover.userId}`)), /^failed: The user/)
  const all = [...(await take(cluster, to.group, 3)), ...(await take(cluster, from.group, 7))]
  t.strictSame(bodies(all).sort(), numbers(10))
})

for (const queue_mode of ['NORMAL', 'FIFO']) {
  await t.test(
    `made-up dead letters stay in a ${queue_mode} queue, and the real ones behind them return`,
    async (t) => {
      const { source, target } = await pair({ queue_mode })
      const { producer, metadata, sessionless } = cluster.nodes.services(1)
      const from = { groupId: target.groupId, topicId: metadata.image.topics.byName(target.topic)!.id }
      const arrive = async (sent: number[]) => {
        await cluster.send(source.queue, sent)
        await failAll(cluster, source.group, sent.length)
        await simulation.run(1000)
      }
      await arrive([0])
      const poll = { maxRecords: 1, waitMs: 1000, maxPayloadSize: 1000, lockDurationMs: 1000 }
      const [real] = (await cluster.complete(sessionless.receive(from, poll))).records
      const unsealed = real!.headers.filter(({ key }) => key !== '__dlq.errors.seal')
      const madeUp = [
        { key: null, value: Buffer.from('"other body"'), headers: real!.headers },
        { key: null, value: Buffer.from('"no seal"'), headers: unsealed },
        { key: null, value: Buffer.from('"no source"'), headers: [] },
      ]
      await cluster.complete(producer.send(target.topic, real!.partition, madeUp))
      await arrive(numbers(10).slice(1))
      await arrive([10, 11, 12])
      await cluster.ok('POST', `${target.queue}/move-tasks`, { rate: 10 })
      const failure = /did not come to this queue as a dead letter/
      t.match(await endOfTask(cluster, target.queue), { status: 'failed', failure, moved_messages: 13 })
      const back = bodies(await take(cluster, source.group, 13))
      t.strictSame(queue_mode === 'FIFO' ? back : back.sort((a, b) => a - b), numbers(13))
      t.ok(await isEmpty(source.group))
      const left = (await take(cluster, target.group, 3)).map((one) => `${one.message.body} ${one.delivery_count}`)
      t.strictSame(left, ['other body 1', 'no seal 1', 'no source 1'])
    },
  )
}

await t.test('behind a message that stays, a move task waits for a locked one and does not overtake it', async (t) => {
  const { source, target } = await pair({ queue_mode: 'FIFO' })
  await cluster.ok('POST', `${target.queue}/messages`, { messages: [{ body: 'stays', key: 'other' }] })
  await cluster.send(source.queue, numbers(3))
  await failAll(cluster, source.group, 3)
  await simulation.run(1000)
  const stays = await cluster.receive(target.group, 'max_msgs=1')
  t.strictSame(bodies(await cluster.receive(target.group, 'max_msgs=1&lock_seconds=10')), [0])
  await cluster.ack(target.group, stays, ['fail'])
  await cluster.ok('POST', `${target.queue}/move-tasks`, {})
  t.ok(await isEmpty(source.group))
  t.match(await endOfTask(cluster, target.queue), { status: 'failed', moved_messages: 3 })
  t.strictSame(bodies(await take(cluster, source.group, 3)), numbers(3))
})

await t.test("a project's transfers take four turns at a time, and leave the others theirs", async (t) => {
  const { sessionless } = cluster.nodes.services(1)
  const as = await cluster.admin.addUser('neighbour', 'full', 'next-door')
  const [from, to] = [
    await cluster.createQueue({}, undefined, { as }),
    await cluster.createQueue({}, undefined, { as }),
  ]
  const { source, target } = await pair(
    {},
    numbers(3).map((at) => ({ name: `g${at}` })),
  )
  const movers = [await cluster.createQueue({}), await cluster.createQueue({}), await cluster.createQueue({})]
  const move = sessionless.move.bind(sessionless)
  const stall = Promise.withResolvers<void>()
  let stalledCount = 0
  sessionless.move = async (request) => {
    if (request.topic === target.topic && ++stalledCount) await stall.promise
    return await move(request)
  }
  await cluster.send(source.queue, ['dead'])
  for (const group of source.groups) await failAll(cluster, group, 1)
  for (const { queue } of movers) {
    await cluster.send(queue, ['moved'])
    await cluster.ok('POST', `${queue}/move-tasks`, { target_queue_id: target.id })
  }
  await cluster.send(from.queue, [1], { as })
  await cluster.ok('POST', `${from.queue}/move-tasks`, { target_queue_id: to.id }, { as })
  t.match(await endOfTask(cluster, from.queue, { as }), { status: 'completed' })
  t.equal(stalledCount, 4)
  stall.resolve()
  await simulation.run(1000)
  sessionless.move = move
  t.match(await cluster.counters(target.queue), [{ produced: 6 }])
})

await t.test('a move task and the forwarding go on at the next leader of the catalog', async (t) => {
  const replicated = {
    'share.coordinator.state.topic.replication.factor': '3',
    'offsets.topic.replication.factor': '3',
  }
  const cluster = await QueueCluster.start(3, replicated)
  const to = await cluster.createQueue({})
  const from = await cluster.createQueue({})
  const source = await cluster.createQueue({ dead_letter_queue_id: to.id, max_attempts: 1 })
  await cluster.send(from.queue, numbers(10))
  await cluster.send(source.queue, ['dead'])
  await cluster.ok('POST', `${from.queue}/move-tasks`, { target_queue_id: to.id, rate: 1 })
  await cluster.nodes.simulation.run(3000)
  await cluster.startNode(cluster.nodes.services(1).router.leaderOf(CATALOG_TOPIC, 0))
  t.match(await endOfTask(cluster, from.queue), { status: 'completed' })
  await failAll(cluster, source.group, 1)
  t.strictSame(bodies(await take(cluster, to.group, 11)).sort(), [...numbers(10), 'dead'])
})
