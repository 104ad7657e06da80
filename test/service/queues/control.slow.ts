// Pausing, postponing and cancelling, and the age of the oldest waiting message.

import t from 'tap'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CANCELLATIONS_ID } from '../../../protocol/share-record-state.ts'
import { subscriberId } from '../../../protocol/subscribers.ts'
import { ShareMember } from '../../broker/delivery/share/harness.ts'
import { SqsClient } from '../api/sqs/sqs-client.ts'
import { bodies, QueueCluster, type Received } from './queue-cluster.ts'

const KINDS = { standard: {}, fair: { fair: true }, FIFO: { queue_mode: 'FIFO' } }

const cluster = await QueueCluster.start(1, { 'share.coordinator.state.topic.num.partitions': '2' })
const { nodes } = cluster
const wait = (ms: number) => nodes.simulation.run(ms)
const receive = (group: string, count = 10) => cluster.receive(group, `time_wait=1&max_msgs=${count}&client_id=c`)

async function send(queue: string, ...messages: object[]): Promise<string[]> {
  return (await cluster.ok('POST', `${queue}/messages`, { messages, return_id: true })).messages.map(({ id }) => id)
}

async function cancel(queue: string, ids: string[]): Promise<string[]> {
  return (await cluster.ok('POST', `${queue}/messages/cancel`, { ids })).messages.map(({ result }) => result)
}

const answer = (group: string, { handler }: Received, status: string, delay_time?: number) =>
  cluster.call('POST', `${group}/ack`, { message: [{ handler, status, delay_time }] })

async function drain(group: string): Promise<unknown[]> {
  const all: unknown[] = []
  for (let got = await receive(group); got.length > 0 && all.length < 100; got = await receive(group)) {
    all.push(...bodies(got))
    await cluster.ack(group, got)
  }
  return all.sort()
}

async function restart(): Promise<void> {
  await cluster.startNode(1)
  await wait(5000)
}

for (const [kind, definition] of Object.entries(KINDS)) {
  await t.test(`a paused group of a ${kind} queue gets nothing, also after a crash`, async (t) => {
    const { queue, group, groups } = await cluster.createQueue(definition, [{ name: 'a' }, { name: 'b' }])
    await send(queue, { body: 1, key: 'k' })
    const held = await receive(group)
    await cluster.ok('POST', `${group}/pause`)
    await send(queue, { body: 2, key: 'k' })
    t.has((await cluster.ack(group, held)).body, { success: 1 })
    t.strictSame(await receive(group), [])
    await restart()
    t.strictSame([await drain(group), await drain(groups[1])], [[], [1, 2]])
    const poll = cluster.begin('GET', `${group}/messages?time_wait=20`)
    await cluster.ok('POST', `${group}/resume`)
    t.match((await cluster.complete(poll)).body, [{ message: { body: 2 }, delivery_count: 1 }])
  })

  await t.test(
    `a postponed message of a ${kind} queue waits through a crash, and keeps its only attempt`,
    async (t) => {
      const { queue, group } = await cluster.createQueue({
        ...definition,
        redrive_policy: 'enable',
        max_consume_count: 1,
      })
      await send(queue, { body: 1, key: 'k' }, { body: 2, key: 'k' })
      await answer(group, (await receive(group, 1))[0], 'release', 60_000)
      await restart()
      t.strictSame(await drain(group), kind === 'FIFO' ? [] : [2])
      await wait(60_000)
      t.match(await receive(group, 1), [{ message: { body: 1 }, delivery_count: 1 }])
    },
  )

  await t.test(`a message of a ${kind} queue that is always released starves no other`, async (t) => {
    const { queue, group } = await cluster.createQueue(definition)
    await send(queue, ...[0, 1, 2, 3].map((body) => ({ body, key: kind === 'FIFO' ? `k${body}` : 'k' })))
    const seen: unknown[] = []
    for (let round = 0; round < 10; round++) {
      const [job] = await receive(group, 1)
      seen.push(job.message.body)
      await answer(group, job, job.message.body === 0 ? 'release' : 'success')
    }
    t.strictSame(seen.filter(Boolean), [1, 2, 3])
  })

  await t.test(`cancelled messages of a ${kind} queue are counted, and reach no group`, async (t) => {
    const { queue, group } = await cluster.createQueue(definition)
    const delayed = [5, 6].map((body) => ({ body, delay_time: 60_000 }))
    const ids = await send(queue, ...[0, 1, 2, 3, 4].map((body) => ({ body, key: 'k' })), ...delayed)
    const [done, locked, failed] = await receive(group, 3)
    await answer(group, done, 'success')
    await answer(group, failed, 'fail', 20_000)
    const asked = [ids[0], ids[1], ids[2], ids[4], ids[5], 'other']
    const results = ['too_late', 'too_late', 'cancelled', 'cancelled', 'cancelled', 'not_found']
    for (const next of [() => answer(group, locked, 'renew').then(restart), () => answer(group, locked, 'success')]) {
      t.strictSame(await cancel(queue, asked), results)
      t.has(await cluster.ok('GET', queue), { cancelled_messages: 3, delayed_messages: 1 })
      t.match(await cluster.counters(queue), [{ available: 2 }])
      await next()
    }
    for (const path of [`${group}/messages`, `${queue}/delayed`]) {
      t.equal((await cluster.ok('POST', `${path}/search`, {})).messages.length, 1)
    }
    const fate = await cluster.ok('GET', `${queue}/messages/${failed.partition}/${failed.message_offset}/fate`)
    t.match(fate.groups, [{ state: 'skipped', detail: 'It was cancelled.' }])
    await wait(60_000)
    t.strictSame(await drain(group), [3, 6])
    await cluster.ok('POST', `${group}/reset-message-offset`, { position: 'begin' })
    const { groups } = await cluster.ok('POST', `${queue}/groups`, { groups: [{ name: 'b', mode: 'broadcast' }] })
    for (const path of [group, `${queue}/groups/${groups[0].id}`]) t.strictSame(await drain(path), [0, 1, 3, 6])
    t.has((await cluster.counters(queue))[0], { available: 0 })
  })
}

await t.test('a message is cancelled for all groups or none, and a group that skips it has no say', async (t) => {
  const { queue, groups } = await cluster.createQueue({}, [{ name: 'a' }, { name: 'b', tags: ['x'] }])
  const ids = await send(queue, { body: 1 }, { body: 2, tags: ['x'] }, { body: 3, delay_time: 1 })
  await wait(2000)
  await cluster.receive(groups[1], 'tag=x')
  t.strictSame(await cancel(queue, ids), ['cancelled', 'too_late', 'cancelled'])
  t.strictSame(await drain(groups[0]), [2])
})

for (const step of [1, 2]) {
  await t.test(`a message that falls due just before step ${step} of its cancellation is cancelled`, async (t) => {
    const { queue, group } = await cluster.createQueue({})
    const ids = await send(queue, { body: 1, delay_time: 5000 })
    const { cancellation, host } = nodes.services(1)
    const original = cancellation.cancel.bind(cancellation)
    const asked = new Set<string>()
    t.capture(cancellation, 'cancel', async (topic, ...rest) => {
      if (asked.add(topic.name).size === step) await sleep(host.timers, 8000)
      return await original(topic, ...rest)
    })
    t.strictSame([await cancel(queue, ids), asked.size, await drain(group)], [['cancelled'], 2, []])
  })
}

await t.test('the inlet recognizes the request of a cancelled message for the window, and no longer', async (t) => {
  const { queue, group, topic } = await cluster.createQueue({ ...KINDS.FIFO, deduplication_window: 60 })
  const message = { body: 1, delay_time: 5000, deduplication_id: 'once' }
  const request = { request_id: 'r', return_id: true, messages: [message] }
  const sendOnce = async () => (await cluster.ok('POST', `${queue}/messages`, request)).messages.map(({ id }) => id)
  const ids = await sendOnce()
  t.strictSame(await cancel(queue, ids), ['cancelled'])
  await wait(10_000)
  await restart()
  t.strictSame(await sendOnce(), ids)
  await wait(60_000)
  await send(queue, { body: 2, delay_time: 1 })
  await wait(5000)
  t.strictSame(await drain(group), [2])
  t.equal(nodes.services(1).replicas.partition(`${topic}.delayed`, 0).log.logStartOffset, 2)
})

await t.test('a long backlog is cancelled in steps, and adds no runs to its group', async (t) => {
  const { queue, group, groupId, topic } = await cluster.createQueue(KINDS.FIFO)
  const ids = Array.from({ length: 3000 }, (_, at) => `id-${at}`)
  const records = ids.map((id) => ({
    key: null,
    value: Buffer.from(id),
    headers: [{ key: 'dms.id', value: Buffer.from(id) }],
  }))
  const { producer, shares, metadata } = nodes.services(1)
  await cluster.complete(producer.send(topic, 0, records))
  for (let step = 0; step < 6; step++) {
    const some = ids.filter((_, at) => at % 6 === step && at % 1024 !== 0)
    t.strictSame(new Set(await cancel(queue, some)), new Set(['cancelled']))
  }
  t.equal(shares.find(groupId, metadata.image.topics.byName(topic).id, 0).records.runs.length, 0)
  t.strictSame(await drain(group), ['id-0', 'id-1024', 'id-2048'])
})

await t.test('workers of SQS and Kafka see a pause as an empty queue, and get no cancelled message', async (t) => {
  const sqs = await SqsClient.of(cluster)
  const { url: QueueUrl } = await sqs.createQueue('mixed')
  const [{ id, kafka_topic: topic }] = (await cluster.ok('GET', '/queues?name=mixed')).queues
  const [{ id: groupId }] = (await cluster.ok('GET', `/queues/${id}/groups`)).groups
  const member = new ShareMember(await nodes.connect(1), groupId, 'member')
  for (let beat = 0; beat < 3; beat++) await cluster.complete(member.heartbeat([topic])).then(() => wait(2000))
  await cluster.ok('POST', `/queues/${id}/groups/${groupId}/pause`)
  const { MessageId } = await sqs.ok('SendMessage', { QueueUrl, MessageBody: 'cancelled' })
  await sqs.ok('SendMessage', { QueueUrl, MessageBody: 'kept' })
  t.strictSame((await sqs.ok('ReceiveMessage', { QueueUrl })).Messages ?? [], [])
  t.match(await cluster.complete(member.fetch()), { response: { errorCode: 0 }, acquired: { length: 0 } })
  t.strictSame(await cancel(`/queues/${id}`, [MessageId]), ['cancelled'])
  await cluster.ok('POST', `/queues/${id}/groups/${groupId}/resume`)
  t.match((await cluster.complete(member.fetch())).records, [{ value: /kept/ }])
  t.strictSame((await sqs.ok('ReceiveMessage', { QueueUrl })).Messages ?? [], [])

  const { sessionless, shareCoordinator, metadata } = nodes.services(1)
  const key = { groupId: CANCELLATIONS_ID, topicId: metadata.image.topics.byName(topic).id, partition: 0 }
  t.has(await cluster.complete(sessionless.describe(key, 0)), { errorCode: ErrorCode.GROUP_ID_NOT_FOUND })
  t.has(await shareCoordinator.initialize(key, { stateEpoch: 9, startOffset: 0 }), {
    errorCode: ErrorCode.INVALID_GROUP_ID,
  })
  t.notMatch((await cluster.metrics()).join(), CANCELLATIONS_ID)
})

await t.test('the list of queues names the paused groups to those who may see groups', async (t) => {
  const { id, queue, groups } = await cluster.createQueue({}, [{ name: 'a' }, { name: 'b' }])
  const listed = async () => (await cluster.ok('GET', '/queues')).queues.find((one) => one.id === id).paused_groups
  t.equal(await listed(), undefined)
  await cluster.ok('POST', `${groups[1]}/pause`)
  t.strictSame(await listed(), ['b'])
  const policies = [{ effect: 'Deny', users: ['admin'], actions: ['DMS:GetGroups'] }]
  await cluster.ok('PUT', `${queue}/policies`, { policies })
  t.equal(await listed(), undefined)
})

await t.test("a move task takes a paused group's messages", async (t) => {
  const [source, target] = [await cluster.createQueue({}), await cluster.createQueue({})]
  await cancel(source.queue, (await send(source.queue, { body: 1 }, { body: 2 })).slice(1))
  await cluster.ok('POST', `${source.group}/pause`)
  await cluster.ok('POST', `${source.queue}/move-tasks`, { target_queue_id: target.id })
  await wait(10_000)
  t.strictSame(await drain(target.group), [1])
})

await t.test('a message that was moved away and back is cancelled, although its original has ended', async (t) => {
  const [home, away] = [await cluster.createQueue({}), await cluster.createQueue({})]
  const ids = await send(home.queue, { body: 1 }, { body: 2 })
  await cluster.ok('POST', `${home.queue}/move-tasks`, { target_queue_id: away.id })
  await wait(10_000)
  await cluster.ok('POST', `${away.queue}/move-tasks`, { target_queue_id: home.id })
  await wait(10_000)
  t.strictSame(await cancel(home.queue, [ids[0]]), ['cancelled'])
  t.strictSame(await drain(home.group), [2])
})

await t.test('a new leader of a broadcast group fences its predecessor for every subscriber', async (t) => {
  const { queue, groupId, topic } = await cluster.createQueue({}, [{ name: 'a', mode: 'broadcast' }])
  const { shareCoordinator, metadata } = nodes.services(1)
  const group = { groupId, topicId: metadata.image.topics.byName(topic).id, partition: 0 }
  const subscriber = { ...group, groupId: subscriberId(groupId, 'c') }
  const { stateEpoch } = await cluster.complete(shareCoordinator.read(subscriber, 0))
  const write = { leaderEpoch: 0, stateEpoch, startOffset: 0, deliveryCompleteCount: 0, batches: [] }
  const codes = async () => [
    (await cluster.complete(shareCoordinator.write(subscriber, write))).errorCode,
    (await cluster.complete(shareCoordinator.read(subscriber, 0))).errorCode,
  ]
  t.strictSame(await codes(), [ErrorCode.NONE, ErrorCode.NONE])
  t.has(await cluster.complete(shareCoordinator.read(group, 1)), { errorCode: ErrorCode.NONE })
  t.strictSame(await codes(), [ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.FENCED_LEADER_EPOCH])
  await cluster.ok('DELETE', queue)
})

await t.test('another project that may only send cannot cancel', async (t) => {
  const { queue } = await cluster.createQueue({})
  const ids = await send(queue, { body: 1 })
  const as = await cluster.admin.addUser('partner', 'full', 'other')
  const statusWith = async (...actions: string[]) => {
    await cluster.ok('PUT', `${queue}/policies`, { policies: [{ effect: 'Allow', users: ['partner'], actions }] })
    return (await cluster.call('POST', `${queue}/messages/cancel`, { ids }, { as })).status
  }
  t.equal(await statusWith('DMS:ProduceMessages'), 403)
  t.equal(await statusWith('DMS:ProduceMessages', 'DMS:AckMessages'), 200)
})

await t.test('the age is that of the oldest message that waits for a worker', async (t) => {
  const { queue, group } = await cluster.createQueue({ name: 'aged', ...KINDS.FIFO }, [{ name: 'a', tags: ['x'] }])
  const minutes = async () => {
    const line = (await cluster.metrics()).find((one) => /^milena_queue_oldest_waiting_seconds.*"aged"/.test(one))
    return Math.round(Number(line.split(' ').at(-1)) / 60)
  }
  const ids: string[] = []
  for (const tag of ['other', 'x', 'x', 'x']) {
    ids.push(...(await send(queue, { body: 1, tags: [tag] })))
    await wait(60_000)
  }
  t.equal(await minutes(), 3)
  await cluster.receive(group, 'tag=x&max_msgs=1')
  t.equal(await minutes(), 2)
  await cancel(queue, [ids[2]])
  const { groups } = await cluster.ok('GET', `${queue}/groups?include_oldest=true`)
  t.equal(Math.round(groups[0].oldest_waiting_seconds / 60), 1)
  await cancel(queue, [ids[3]])
  t.equal(await minutes(), 0)
})

await t.test('the tools are refused to those whom a policy denies', async (t) => {
  const { queue, group } = await cluster.createQueue({})
  const ids = await send(queue, { body: 1 })
  const [job] = await receive(group)
  const statuses = async () => [
    (await cluster.call('POST', `${group}/pause`)).status,
    (await cluster.call('POST', `${queue}/messages/cancel`, { ids })).status,
    (await answer(group, job, 'release', 1000)).status,
    (await cluster.call('POST', `${group}/resume`)).status,
  ]
  const actions = ['DMS:ResetOffsets', 'DMS:ProduceMessages']
  await cluster.ok('PUT', `${queue}/policies`, { policies: [{ effect: 'Deny', users: ['admin'], actions }] })
  t.strictSame(await statuses(), [403, 403, 200, 403])
})
