// Priorities on simulated nodes. test/sim/queues/priorities.ts checks them under random faults.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER, LocalClient } from '../../../broker/api/local-client/local-client.ts'
import { callBackups, restoreQueue } from '../../../client/admin/backups.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import '../../../service/queues/restore/define.ts'
import { joined } from '../../broker/delivery/share/harness.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { SqsClient } from '../api/sqs/sqs-client.ts'
import { jobClient, jobPath, LETTERS } from './job-client.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

await loadOperatorCalls()

const { 'milena.encryption.key.file': _, ...BUCKET } = TIERING
const ON = { priorities: true }
const OF_PARTITION = ['normal', 'high', 'low']

/** Each has its priority as its body, and a key of its own, which spreads them over the partitions. */
const jobsOf = (priority: string, count = 1, more = {}) =>
  Array.from({ length: count }, (_, at) => ({ body: priority, priority, key: `${at}`, ...more }))
const ONE_OF_EACH = ['low', 'normal', 'high'].flatMap((priority) => jobsOf(priority))

async function start(nodeCount: number, properties = {}) {
  const cluster = await QueueCluster.start(nodeCount, properties)
  const jobs = jobClient(cluster)
  const kafka = () => cluster.nodes.localClient(1).as({ ...BROKER, principal: 'User:admin' })
  return {
    cluster,
    jobs,
    kafka,
    /** Receives and acknowledges one job at a time. Returns the first letters of the partitions' priorities. */
    async order(group: string, count = 1000, node = 1): Promise<string> {
      let letters = ''
      while (letters.length < count) {
        const received = await cluster.receive(group, 'time_wait=1&max_msgs=1', { node })
        if (received.length === 0) break
        await cluster.ack(group, received, [], { node })
        letters += OF_PARTITION[Math.floor(received[0]!.partition / 3)]![0]
      }
      return letters
    },
    async refusalOf(method: string, path: string, body: object) {
      const response = await cluster.call(method, path, body)
      return `${response.status} ${response.body?.message}`
    },
    produce(topic: string, partition: number, priority?: string) {
      const headers = priority === undefined ? [] : [{ key: 'dms.priority', value: Buffer.from(priority) }]
      const record = { key: null, value: Buffer.from(`"${priority}"`), headers, partition }
      return cluster.complete(produceRecords(kafka(), topic, [record], { retryForMs: 10_000 }))
    },
    leadersOf: (topic: string): number[] =>
      cluster.nodes
        .services(1)
        .metadata.image.topics.byName(topic)
        .partitions.map(({ leader }) => leader),
  }
}

const one = await start(1)
const three = await start(3)

await t.test(
  'an urgent job passes a backlog that is older than the priorities, from any node to any other',
  async (t) => {
    const { cluster, jobs, leadersOf } = three
    const { queue, group, topic } = await cluster.createQueue({})
    for (let count = 0; count < 6; count++) await jobs.send(queue, ...jobsOf('normal', 500))
    t.has(await cluster.ok('PATCH', queue, ON), { priorities: true, partition_count: 3 })
    const leaders = new Set<number>()
    for (const [at, message] of jobsOf('high', 12).entries()) {
      const [sender, receiver] = [{ node: 1 + (at % 3) }, { node: 1 + (Math.floor(at / 3) % 3) }]
      await cluster.ok('POST', `${queue}/messages`, { messages: [message] }, sender)
      const received = await cluster.receive(group, 'max_msgs=10', receiver)
      t.has(received, [{ message: { body: 'high', priority: 'high' } }])
      leaders.add(leadersOf(topic)[received[0]!.partition]!)
    }
    t.equal(leaders.size, 3)
    const [shown] = (await cluster.ok('GET', `${queue}/groups`)).groups
    t.strictSame(shown.available_by_priority, { high: 12, normal: 3000, low: 0 })
    const lines = await cluster.metrics(leadersOf(topic)[0])
    t.ok(lines.some((line) => /^milena_queue_priority_messages\{.*priority="high"\} 12$/.test(line)))
  },
)

await t.test('sends and receives go on while priorities are turned on, also with a node down', async (t) => {
  const { cluster, jobs } = await start(3)
  const { queue, group } = await cluster.createQueue({})
  await jobs.send(queue, ...jobsOf('normal'))
  await cluster.nodes.stop(3)
  await jobs.wait(10_000)
  const statuses = new Set<number>()
  let isOn = false
  const repeat = async (method: string, path: string, body?: () => object) => {
    for (let count = 0; !isOn && count < 10_000; count++) {
      statuses.add((await cluster.begin(method, path, body?.(), { node: 1 + (count % 2) })).status)
    }
  }
  let count = 0
  const calls = [
    repeat('POST', `${queue}/messages`, () => ({ messages: [{ body: 1 }], request_id: `${count++}` })),
    repeat('GET', `${group}/messages?time_wait=1`),
    repeat('GET', `${queue}/groups`),
  ]
  await cluster.ok('PATCH', queue, ON)
  await jobs.send(queue, ...jobsOf('high', 6))
  isOn = true
  await cluster.complete(Promise.all(calls))
  t.strictSame([...statuses].sort(), [200, 201])
})

await t.test('each priority leaves one response in ten to the lower ones', async (t) => {
  const { cluster, jobs, order } = three
  const { queue, group } = await cluster.createQueue(ON)
  await jobs.send(queue, ...jobsOf('low', 3), ...jobsOf('normal', 20), ...jobsOf('high', 92))
  const nine = 'h'.repeat(9)
  t.equal(await order(group), `${`${nine}n`.repeat(9)}${nine}lhh${'n'.repeat(9)}lnnl`)
})

await t.test('concurrent receives get the urgent jobs first, also if those are read from disk', async (t) => {
  const { cluster, jobs } = one
  const { queue, group } = await cluster.createQueue(ON)
  await jobs.send(queue, ...jobsOf('normal', 30), ...jobsOf('high', 30))
  await jobs.restart()
  const received = await cluster.complete(
    Promise.all(Array.from({ length: 9 }, () => cluster.begin('GET', `${group}/messages?max_msgs=1`))),
  )
  t.strictSame(
    received.flatMap(({ body }) => bodies(body)),
    Array(9).fill('high'),
  )
})

await t.test('a de-duplication id stores one job whatever its priority, also across changes of leader', async (t) => {
  const { cluster, jobs, order } = three
  const { queue, group } = await cluster.createQueue({ deduplication_window: 3600 })
  const messageOf = (id: number, priority: string) => ({
    body: id,
    priority,
    deduplication_id: `${id}`,
    delay_time: id % 4 === 0 ? 5000 : 0,
  })
  const ids = await jobs.send(queue, messageOf(0, 'normal'), messageOf(1, 'normal'))
  await cluster.ok('PATCH', queue, ON)
  const sendAll = async (id: number) => {
    const sends = ['high', 'low', 'normal'].map((priority, at) => {
      const request = { messages: [messageOf(id, priority)], return_id: true }
      return cluster.begin('POST', `${queue}/messages`, request, { node: 1 + ((at + id) % 3) })
    })
    const results = (await cluster.complete(Promise.all(sends))).map(({ body }) => body.messages[0])
    t.equal(results.filter(({ duplicate }) => !duplicate).length, id in ids ? 0 : 1)
    ids[id] ??= results[0].id
    t.strictSame([...new Set(results.map((result) => result.id))], [ids[id]])
  }
  for (let id = 0; id < 12; id++) await sendAll(id)
  for (const nodeId of [2, 3]) {
    await cluster.startNode(nodeId)
    await jobs.wait(20_000)
    for (let id = 0; id < 12; id++) await sendAll(id)
  }
  t.match(await order(group), /^h+n+l+$/)
  t.equal((await cluster.ok('GET', queue)).produced_messages, 12)
})

await t.test('a repeated request stores each priority once, and a cancellation frees an id', async (t) => {
  const { cluster, jobs, order } = three
  const { queue, group } = await cluster.createQueue(ON)
  const request = { messages: [...ONE_OF_EACH, ...ONE_OF_EACH], request_id: 'one', return_id: true }
  const first = await cluster.ok('POST', `${queue}/messages`, request)
  t.strictSame(await cluster.ok('POST', `${queue}/messages`, request, { node: 2 }), first)
  t.equal(await order(group), 'hhnnll')
  for (const [deduplication_id, delay_time] of [
    ['now', 0],
    ['later', 60_000],
  ] as const) {
    const [id] = await jobs.send(queue, ...jobsOf('low', 1, { deduplication_id, delay_time }))
    t.strictSame(await jobs.cancel(queue, id!), ['cancelled'])
    await jobs.send(queue, ...jobsOf('high', 1, { deduplication_id }))
    t.equal(await order(group), 'h')
  }
})

await t.test('a job keeps its priority through a delay, a retry, the dead letters and a reset', async (t) => {
  const { cluster, jobs, order } = one
  const { queue, group } = await cluster.createQueue({ ...ON, ...LETTERS })
  const ids = await jobs.send(queue, ...ONE_OF_EACH.map((job) => ({ ...job, delay_time: 2000 })))
  t.equal((await cluster.ok('GET', jobPath(queue, ids[0]!))).message.priority, 'low')
  for (const status of ['fail', 'reject']) {
    await jobs.wait(5000)
    for (const priority of ['high', 'normal', 'low']) {
      const received = await jobs.receive(group)
      t.strictSame(bodies(received), [priority])
      await jobs.answer(group, received[0]!, status, status === 'fail' ? { delay_time: 4000 } : {})
    }
  }
  await jobs.redrive(group)
  t.equal(await order(group), 'hnl')
  await jobs.reset(group)
  t.equal(await order(group), 'hhnnll')
  await jobs.send(queue, ...ONE_OF_EACH)
  await cluster.ok('POST', `${queue}/purge`)
  t.equal(await order(group), '')
})

await t.test(
  'a job keeps its priority through an import and a retry in a dead letter queue that has none',
  async (t) => {
    const { cluster, jobs, order } = one
    const letters = await cluster.createQueue(LETTERS)
    const { id, queue, group } = await cluster.createQueue({ ...ON, ...LETTERS, dead_letter_queue_id: letters.id })
    await jobs.send(queue, ...ONE_OF_EACH)
    for (const _ of ONE_OF_EACH) await jobs.answer(group, (await jobs.receive(group))[0]!, 'reject')
    await jobs.wait(5000)
    const { lines } = await cluster.ok('POST', `${letters.queue}/messages/export`, {})
    await cluster.ok('POST', `${letters.queue}/purge`)
    await cluster.ok('POST', `${letters.queue}/messages/import`, lines)
    for (const _ of ONE_OF_EACH) await jobs.answer(letters.group, (await jobs.receive(letters.group, 1))[0]!, 'reject')
    await jobs.redrive(letters.group)
    await cluster.ok('POST', `${letters.queue}/move-tasks`, { target_queue_id: id })
    await jobs.wait(5000)
    t.equal(await order(group), 'hnl')
  },
)

await t.test('a schedule and an import keep the priority in a queue that has priorities', async (t) => {
  const { cluster, jobs, order, refusalOf } = one
  const [source, target] = [await cluster.createQueue({ ...ON, ...LETTERS }), await cluster.createQueue({})]
  await jobs.send(source.queue, ...ONE_OF_EACH)
  for (const _ of ONE_OF_EACH) await jobs.answer(source.group, (await jobs.receive(source.group))[0]!, 'reject')
  const { lines } = await cluster.ok('POST', `${source.group}/deadletters/export`, {})
  const schedule = { cron: '0 * * * * *', message: { body: 1, priority: 'high' } }
  await cluster.ok('POST', `${target.queue}/messages/import`, lines)
  t.equal(await order(target.group), 'nnn')
  t.match(await refusalOf('PUT', `${target.queue}/schedules/s`, schedule), /^400 The queue has no priorities/)
  await cluster.ok('PATCH', target.queue, ON)
  for (const query of ['', '?keep_partitions=false']) {
    await cluster.ok('POST', `${target.queue}/messages/import${query}`, lines)
    t.equal(await order(target.group), 'hnl')
  }
  await cluster.ok('PUT', `${target.queue}/schedules/s`, schedule)
  t.equal((await cluster.ok('GET', `${target.queue}/schedules/s`)).message.priority, 'high')
  await jobs.wait(60_000)
  t.equal(await order(target.group, 1), 'h')
  await cluster.ok('DELETE', target.queue)
})

await t.test('a queue imports its own export after its priorities are turned off', async (t) => {
  const { cluster, jobs } = one
  const { queue, group } = await cluster.createQueue(ON)
  await jobs.send(queue, ...ONE_OF_EACH)
  await cluster.ok('PATCH', queue, { priorities: false })
  const { lines } = await cluster.ok('POST', `${queue}/messages/export`, {})
  await cluster.ok('POST', `${queue}/messages/import`, lines)
  t.strictSame(await jobs.drain(group), ['high', 'high', 'low', 'low', 'normal', 'normal'])
})

await t.test('a receive that waits while priorities are turned on gets an urgent job', async (t) => {
  const { cluster, jobs } = one
  const { queue, group } = await cluster.createQueue({})
  let received: unknown[] = []
  const waiting = cluster.begin('GET', `${group}/messages?time_wait=30`).then(({ body }) => (received = bodies(body)))
  await jobs.wait(500)
  await cluster.ok('PATCH', queue, ON)
  await jobs.send(queue, ...jobsOf('high'))
  await jobs.wait(1000)
  t.strictSame(received, ['high'], 'without waiting for its next periodic check')
  await cluster.complete(waiting)
})

await t.test('priorities are refused if the cluster has no room for their partitions', async (t) => {
  const { cluster, refusalOf } = await start(1, { 'milena.limit.partitions': '10' })
  const { queue } = await cluster.createQueue({})
  t.match(await refusalOf('PATCH', queue, ON), /^400 The queue cannot grow to 9 partitions: .*limit/)
  t.notOk((await cluster.ok('GET', queue)).priorities)
})

await t.test('priorities whose partitions cannot be placed after all are turned off again', async (t) => {
  const { cluster, jobs, leadersOf, refusalOf } = await start(3)
  const { queue, topic } = await cluster.createQueue({})
  await cluster.startNode(3, { 'cordoned.log.dirs': '*' })
  await jobs.wait(20_000)
  t.match(await refusalOf('PATCH', queue, ON), /^400 The queue cannot grow to 9 partitions: Unable to replicate/)

  // As if the node had been cordoned just after the check.
  const { send } = LocalClient.prototype
  let isChecked = false
  t.capture(LocalClient.prototype, 'send', function (this: LocalClient, ...call) {
    if (call[1] !== 'CreatePartitions' || isChecked) return send.apply(this, call)
    isChecked = true
    return Promise.resolve({ results: [] })
  })
  t.match(await refusalOf('PATCH', queue, { ...ON, description: 'changed' }), /^400 The queue cannot grow to 9/)
  t.has(await cluster.ok('GET', queue), { description: 'changed', priorities: false })
  t.match(
    await refusalOf('POST', `${queue}/messages`, { messages: jobsOf('high') }),
    /^400 The queue has no priorities/,
  )
  await cluster.ok('POST', `${queue}/groups`, { groups: [{ name: 'b' }] })
  await jobs.send(queue, ...jobsOf('normal'))
  t.strictSame(await jobs.drain(`${queue}/groups/b`), ['normal'])

  await cluster.startNode(3)
  await jobs.wait(60_000)
  t.equal(leadersOf(topic).length, 3, 'turned off, they need no partitions')
  await cluster.ok('PATCH', queue, ON)
  t.equal(leadersOf(topic).length, 9)
})

await t.test('a restored queue has its priorities', async (t) => {
  const { cluster, jobs, kafka, order } = await start(1, { ...BUCKET, 'milena.backup.enable': 'true' })
  const created = await cluster.createQueue({ name: 'mail' })
  await cluster.ok('PATCH', created.queue, ON)
  await jobs.send(created.queue, ...ONE_OF_EACH, ...jobsOf('high', 1, { delay_time: 10_000 }))
  await cluster.complete(callBackups(kafka(), 'take'))
  await cluster.ok('DELETE', created.queue)
  await jobs.wait(3000)
  const choice = { queue: 'mail', project: null, name: null, point: null, acceptsGaps: false, validateOnly: false }
  const queue = `/queues/${(await cluster.complete(restoreQueue(kafka(), choice))).id}`
  await jobs.wait(20_000)
  await cluster.complete(callBackups(kafka(), 'confirm'))
  await jobs.send(queue, ...jobsOf('low'))
  await jobs.wait(5000)
  t.equal(await order(`${queue}/groups/a`), 'hhnll')
})

await t.test('SQS gives the priority as a message attribute', async (t) => {
  const sqs = await SqsClient.of(one.cluster)
  const { QueueUrl } = await sqs.ok('CreateQueue', { QueueName: 'urgent' })
  const send = (StringValue: string) => {
    const MessageAttributes = { 'milena.priority': { DataType: 'String', StringValue } }
    return sqs.call('SendMessage', { QueueUrl, MessageBody: StringValue, MessageAttributes })
  }
  t.match((await send('high')).body.message, /has no priorities/)
  await one.cluster.ok('PATCH', '/queues/urgent', ON)
  t.match((await send('1')).body.message, /must be high, normal or low/)
  for (const priority of ['low', 'normal', 'high']) await send(priority)
  for (const Body of ['high', 'normal', 'low']) {
    t.has((await sqs.ok('ReceiveMessage', { QueueUrl, MaxNumberOfMessages: 10 })).Messages, [{ Body }])
  }
})

await t.test('a Kafka producer must choose a partition of the priority that its header names', async (t) => {
  const { cluster, jobs, order, produce } = one
  const { queue, group, topic } = await cluster.createQueue({})
  await t.rejects(produce(topic, 0, 'high'), /needs a queue with priorities/)
  await cluster.ok('PATCH', queue, ON)
  await t.rejects(produce(topic, 0, 'high'), /partitions 3 to 5/)
  await t.rejects(produce(topic, 3), /partitions 0 to 2/)
  await t.rejects(produce(`${topic}.delayed`, 3, 'low'), /partitions 6 to 8/)
  await t.rejects(produce(topic, 0, 'normally'), /must be high, normal or low/)
  await produce(topic, 8, 'low')
  await produce(topic, 1)
  await produce(topic, 4, 'high')
  t.equal(await order(group), 'hnl')

  const [id] = await jobs.send(queue, ...jobsOf('high', 1, { deduplication_id: 'kept' }))
  await cluster.ok('PATCH', queue, { priorities: false })
  await produce(topic, 8)
  await jobs.restart()
  t.strictSame(await jobs.send(queue, { body: 1, deduplication_id: 'kept' }), [id], 'turned off, they lose nothing')
  t.equal((await order(group)).length, 2)
  await cluster.ok('PATCH', queue, ON)
  t.equal(one.leadersOf(topic).length, 9)
})

await t.test("Kafka's share consumers get the urgent jobs first, and the others a share", async (t) => {
  const { cluster, jobs } = one
  const { queue, groupId, topic } = await cluster.createQueue(ON)
  await jobs.send(queue, ...jobsOf('low', 2), ...jobsOf('normal', 2), ...jobsOf('high', 20))
  const member = await joined(cluster.nodes, await cluster.nodes.connect(1), groupId, 'm', [topic])
  let letters = ''
  for (let count = 0; count < 24; count++) {
    const { records } = await cluster.complete(member.fetch({ maxRecords: 1, shareAcquireMode: 1 }))
    letters += records.map(({ value }) => value[1]).join('')
  }
  t.equal(letters, `${'hhhhhhhhhn'.repeat(2)}hhll`)
})

await t.test('priorities are refused with their reason', async (t) => {
  const { cluster, jobs, refusalOf } = await start(1)
  const { queue } = await cluster.createQueue({})
  const send = (to: string, priority: unknown) =>
    refusalOf('POST', `${to}/messages`, { messages: [{ body: 1 }, { body: 2, priority }] })
  t.match(await send(queue, 'high'), /^400 .*milena queues update q1 --priorities/)
  for (const bad of [1, 'urgent', 'HIGH', '']) t.match(await send(queue, bad), /^400 .*priority/)
  t.equal((await cluster.ok('GET', queue)).produced_messages, 0)
  for (const [queue_mode, reason] of [
    ['FIFO', /^400 .*pass the earlier/],
    ['KAFKA_HA', /^400 .*Kafka mode/],
  ] as const) {
    t.match(await refusalOf('POST', '/queues', { name: 'x', queue_mode, ...ON }), reason)
    const ordered = await cluster.createQueue({ queue_mode })
    t.match(await refusalOf('PATCH', ordered.queue, ON), reason)
    t.match(await send(ordered.queue, 'low'), reason)
    await jobs.send(ordered.queue, ...jobsOf('normal'))
  }
  await cluster.startNode(2)
  await cluster.nodes.registerAsOld([2])
  t.match(await refusalOf('PATCH', queue, ON), /^400 .*need all nodes to be upgraded/)
  await cluster.startNode(2)
  await jobs.wait(2000)
  t.has(await cluster.ok('PATCH', queue, ON), ON)
})
