// Schedules send once for each due time, with their owner's rights. test/sim/queues/schedules.ts adds random faults.

import t from 'tap'
import { BROKER } from '../../../broker/api/service-port.ts'
import { ABSENT, put } from '../../../broker/coordinator/catalog/entries.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { PROGRESS, SCHEDULES } from '../../../service/queues/schedules/entries.ts'
import { MAX_FREQUENT_SCHEDULES, MAX_SCHEDULES } from '../../../service/queues/schedules/manage.ts'
import { KEY_PATH, masterKey, setConfig, WITH_KEY } from '../../harness/nodes.ts'
import { holdNext } from '../hold-next.ts'
import { QueueCluster } from './queue-cluster.ts'

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000]
const MINUTELY = { cron: '* * * * *', message: { body: 'tick' } }

const cluster = await QueueCluster.start(1, { 'milena.audit.enable': 'true' })
const { nodes } = cluster
const { simulation } = nodes
const node = nodes.node(1)
const nextMultiple = (periodMs: number) => (Math.floor(node.wallClockMs() / periodMs) + 1) * periodMs
const passMinute = () => simulation.run(nextMultiple(MINUTE_MS) + 3000 - node.wallClockMs())

/** Receives all messages, and resolves to their due times. */
async function drain(group: string): Promise<number[]> {
  const times: number[] = []
  for (let round = 0; round < 200; round++) {
    const received = await cluster.ok('GET', `${group}/messages?time_wait=1&max_msgs=10`)
    if (received.length === 0) break
    for (const { message } of received) times.push(Date.parse(message.attributes.scheduled_at))
    await cluster.ack(group, received)
  }
  return times.sort()
}

async function restartAt(timeMs: number, properties = {}): Promise<void> {
  node.crash()
  node.clockSkewMs += timeMs - node.wallClockMs()
  await cluster.startNode(1, properties)
  await cluster.logIn()
  await simulation.run(3000)
}

t.beforeEach(async () => {
  for (const { id } of (await cluster.ok('GET', '/queues')).queues) await cluster.ok('DELETE', `/queues/${id}`)
  await passMinute()
})

await t.test('each due time sends the message as it was written, until the schedule is deleted', async (t) => {
  const { queue, group } = await cluster.createQueue({ deduplicate_by_content: true })
  const path = `${queue}/schedules/report`
  const message = '{"body":{"n": 12345678901234567890},"attributes":{"a":1.0},"tags":["eu"],"key":"k"}'
  const dueMs = nextMultiple(MINUTE_MS)
  const created = await cluster.call('PUT', path, `{"cron":"* * * * *","message":${message}}`)
  t.has(created, { status: 201, body: { time_zone: 'UTC', owner: 'admin', status: 'active', next_due: dueMs } })
  t.match((await cluster.call('GET', path)).text, message)
  t.strictSame(await drain(group), [])
  await passMinute()
  const { text, body } = await cluster.call('GET', `${group}/messages`)
  t.match(text, '{"n": 12345678901234567890}')
  t.match(text, `{"a":1.0,"schedule":"report","scheduled_at":"${new Date(dueMs).toISOString()}"}`)
  t.has(body, [{ message: { tags: ['eu'], key: 'k' } }])
  await cluster.ack(group, body)
  t.has(await cluster.call('PUT', path, MINUTELY), { status: 200, body: { last_sent: dueMs } })
  await passMinute()
  await passMinute()
  await cluster.ok('DELETE', path)
  await passMinute()
  t.strictSame(await drain(group), [dueMs + MINUTE_MS, dueMs + 2 * MINUTE_MS])
  t.equal((await cluster.call('GET', path)).status, 404)
  const { text: trail } = await cluster.admin.expect(200, 'GET', '/milena/v1/audit/events')
  for (const name of ['setSchedule', 'deleteSchedule']) t.match(trail, name)
  t.notMatch(trail, '12345678901234567890')
})

await t.test("the queue's delay applies", async (t) => {
  for (const queue_mode of ['NORMAL', 'FIFO']) {
    const { queue, group } = await cluster.createQueue({ queue_mode, delay_time: 20_000 })
    const { next_due } = await cluster.ok('PUT', `${queue}/schedules/a`, MINUTELY)
    await passMinute()
    t.strictSame(await drain(group), [])
    await simulation.run(20_000)
    t.strictSame(await drain(group), [next_due])
  }
})

await t.test('after downtime only the latest time is sent, and a clock that goes back repeats none', async (t) => {
  const { queue, group } = await cluster.createQueue({})
  const { next_due } = await cluster.ok('PUT', `${queue}/schedules/a`, { ...MINUTELY, cron: '@hourly' })
  await restartAt(next_due + 5 * HOUR_MS + 1000)
  node.clockSkewMs -= 20_000
  await simulation.run(2 * MINUTE_MS)
  t.strictSame(await drain(group), [next_due + 5 * HOUR_MS])
})

for (const moment of ['before', 'after']) {
  await t.test(`a power failure of two days just ${moment} the append leaves one message`, async (t) => {
    const { queue, group } = await cluster.createQueue({})
    const { next_due } = await cluster.ok('PUT', `${queue}/schedules/a`, { ...MINUTELY, cron: '@weekly' })
    await restartAt(next_due - 30_000)
    const { shares, catalog } = nodes.services(1)
    const release = await holdNext(simulation, shares.copySender, 'append', () => {})
    if (moment === 'after') await holdNext(simulation, catalog, 'write', release)
    t.has(catalog.list(PROGRESS), [{ value: { attempt: { dueMs: next_due } } }])
    await restartAt(next_due + 48 * HOUR_MS)
    t.strictSame(await drain(group), [next_due])
    t.has(await cluster.ok('GET', `${queue}/schedules/a`), { status: 'active', last_sent: next_due })
  })
}

await t.test('a node without a service listener sends', async (t) => {
  const { queue, group } = await cluster.createQueue({})
  const { next_due } = await cluster.ok('PUT', `${queue}/schedules/a`, MINUTELY)
  await nodes.start(1, {})
  await passMinute()
  await passMinute()
  await restartAt(node.wallClockMs())
  t.strictSame(await drain(group), [next_due, next_due + MINUTE_MS])
})

await t.test('an owner who has lost the right sends nothing, until another user takes over', async (t) => {
  const { admin } = cluster
  const { queue, group } = await cluster.createQueue({})
  const ids: Record<string, string> = {}
  for (const name of ['deleted', 'demoted', 'denied', 'disabled']) {
    const as = await admin.addUser(name, 'user')
    ids[name] = as.userId
    await cluster.ok('PUT', `${queue}/schedules/${name}`, MINUTELY, { as })
  }
  await admin.expect(204, 'DELETE', `/v3/users/${ids.deleted}`)
  await admin.addUser('deleted', 'user')
  await admin.expect(204, 'DELETE', `/v3/projects/${admin.projectId}/users/${ids.demoted}/roles/user`)
  await cluster.ok('PUT', `${queue}/policies`, {
    policies: [{ effect: 'Deny', users: ['denied'], actions: ['DMS:*'] }],
  })
  await admin.expect(200, 'PATCH', `/v3/users/${ids.disabled}`, { user: { enabled: false } })
  const reasons = [/has been deleted/, /no longer has the role/, /policy/, /is disabled/]
  const { schedules } = await cluster.ok('GET', `${queue}/schedules`)
  t.match(
    schedules,
    reasons.map((failure) => ({ status: 'denied', failure })),
  )
  await passMinute()
  const stopped = async () => {
    const { problems } = await cluster.ok('GET', '/problems')
    return problems.filter(({ name }) => name === 'schedule_stopped')
  }
  t.match(await stopped(), [{ findings: [{ subject: { type: 'queue' }, count: 4 }] }])
  t.match(
    JSON.stringify(await simulation.complete(nodes.services(1).problems.ofCluster())),
    /deleted: The owner deleted/,
  )
  for (const name of ['demoted', 'denied', 'disabled']) await cluster.ok('POST', `${queue}/schedules/${name}/pause`)
  const taken = await cluster.ok('PUT', `${queue}/schedules/deleted`, MINUTELY)
  t.has(taken, { owner: 'admin', status: 'active' })
  t.strictSame(await drain(group), [])
  await passMinute()
  t.strictSame(await drain(group), [taken.next_due])
  t.strictSame(await stopped(), [], 'a paused schedule is no problem')
})

await t.test('a paused schedule sends nothing, also after a change and a restart, and nothing late', async (t) => {
  const { queue, group } = await cluster.createQueue({})
  const path = `${queue}/schedules/a`
  await cluster.ok('PUT', path, MINUTELY)
  const as = await cluster.admin.addUser('bystander', 'user')
  t.equal((await cluster.call('POST', `${path}/pause`, undefined, { as })).status, 403)
  t.has(await cluster.ok('POST', `${path}/pause`), { status: 'paused', next_due: undefined })
  t.has(nodes.services(1).catalog.list(SCHEDULES), [{ value: { format: 2 } }])
  await passMinute()
  t.has(await cluster.ok('PUT', path, { ...MINUTELY, cron: '*/1 * * * *' }), { status: 'paused' })
  await restartAt(nextMultiple(HOUR_MS) + 1000)
  const { next_due } = await cluster.ok('POST', `${path}/resume`)
  t.strictSame(await drain(group), [])
  await passMinute()
  t.strictSame(await drain(group), [next_due])
})

await t.test('a change of the expression at its due time does not skip that time', async (t) => {
  const { queue, group } = await cluster.createQueue({})
  const { next_due } = await cluster.ok('PUT', `${queue}/schedules/a`, MINUTELY)
  await simulation.run(next_due - node.wallClockMs() - 5000)
  const release = await holdNext(simulation, nodes.services(1).shares.copySender, 'issue', () => {})
  await cluster.ok('PUT', `${queue}/schedules/a`, { ...MINUTELY, cron: '*/1 * * * *' })
  release()
  await simulation.run(3000)
  t.strictSame(await drain(group), [next_due])
})

await t.test('other users need rights to change a schedule or to see its message', async (t) => {
  const { admin } = cluster
  const { queue } = await cluster.createQueue({})
  const path = `${queue}/schedules/a`
  await cluster.ok('PUT', path, MINUTELY)
  const [reader, worker] = [await admin.addUser('reader', 'read-only'), await admin.addUser('worker', 'user')]
  const [barred, partner] = [await admin.addUser('barred', 'full'), await admin.addUser('partner', 'full', 'other')]
  const policies = [
    { effect: 'Deny', users: ['barred'], actions: ['DMS:ProduceMessages', 'DMS:ConsumeMessages'] },
    { effect: 'Allow', users: ['partner'], actions: ['DMS:*'] },
  ]
  await cluster.ok('PUT', `${queue}/policies`, { policies })
  for (const as of [reader, worker, barred, partner]) {
    t.equal((await cluster.call('PUT', path, MINUTELY, { as })).status, 403)
    t.equal((await cluster.call('DELETE', path, undefined, { as })).status, 403)
    t.equal((await cluster.call('GET', path, undefined, { as })).text.includes('tick'), as === worker)
  }
})

await t.test('bad input is refused', async (t) => {
  const { queue } = await cluster.createQueue({})
  const refusal = async (change: object) =>
    (await cluster.call('PUT', `${queue}/schedules/a`, { ...MINUTELY, ...change })).text
  t.match(await refusal({ cron: '0 0 31 2 *' }), /never due/)
  t.match(await refusal({ time_zone: 'Mars' }), /no time zone Mars/)
  t.match(await refusal({ timezone: 'UTC' }), /time_zone, not timezone/)
  t.match(await refusal({ tz: 'UTC' }), /only the fields/)
  t.match(await refusal({ message: { body: 1, delay_ms: 5 } }), /only the fields/)
  t.match(await refusal({ message: { body: 1, attributes: { schedule: 1 } } }), /different names/)
  t.match(await refusal({ message: { body: 'x'.repeat(8192) } }), /limit for this schedule is 8192/)
  t.strictSame(await cluster.ok('GET', `${queue}/schedules`), { schedules: [] })
  const frequent = Array.from({ length: MAX_FREQUENT_SCHEDULES + 2 }, (_, at) =>
    cluster.begin('PUT', `${queue}/schedules/s${at}`, { ...MINUTELY, cron: '0,30 * * * * *' }),
  )
  const responses = await cluster.complete(Promise.all(frequent))
  t.equal(responses.filter(({ status }) => status === 201).length, MAX_FREQUENT_SCHEDULES)
})

await t.test('the most schedules with the largest messages are sent together, and go with their queue', async (t) => {
  const { id, queue } = await cluster.createQueue({})
  const { catalog } = nodes.services(1)
  await cluster.ok('PUT', `${queue}/schedules/s0`, { ...MINUTELY, message: { body: 'x'.repeat(8120) } })
  const { value } = catalog.list(SCHEDULES)[0]!
  const names = Array.from({ length: MAX_SCHEDULES - 1 }, (_, at) => `s${at + 1}`)
  const copies = names.map((name) => put(SCHEDULES, `${id}/${name}`, { ...value, name }, ABSENT))
  while (copies.length > 0) await cluster.complete(catalog.write(copies.splice(0, 100)))
  t.match((await cluster.call('PUT', `${queue}/schedules/more`, MINUTELY)).text, /may have 1000 schedules/)
  await passMinute()
  t.has(await cluster.counters(queue), [{ produced: MAX_SCHEDULES }])
  await cluster.ok('DELETE', queue)
  await simulation.run(1000)
  t.strictSame([catalog.list(SCHEDULES).length, catalog.list(PROGRESS).length], [0, 0])
})

await t.test('the message of an encrypted queue is sealed, also if it is older than the master key', async (t) => {
  const { queue, group, topic } = await cluster.createQueue({})
  await cluster.ok('PUT', `${queue}/schedules/old`, MINUTELY)
  nodes.writeFile(1, KEY_PATH, masterKey(1))
  await restartAt(node.wallClockMs(), WITH_KEY)
  t.equal(await setConfig(await nodes.connect(1), topic, 'milena.encryption.enable', 'true'), 0)
  const { next_due } = await cluster.ok('PUT', `${queue}/schedules/new`, {
    ...MINUTELY,
    message: { body: 'top secret' },
  })
  await passMinute()
  t.strictSame(await drain(group), [next_due, next_due])
  t.strictSame(nodes.filesWith(1, 'top secret'), [])
  t.notMatch(JSON.stringify(nodes.services(1).catalog.list(SCHEDULES)), '\\"tick')
})

await t.test('a node that leads the catalog again sends for the schedules as they are by then', async (t) => {
  const three = await QueueCluster.start(3)
  const { queue, group } = await three.createQueue({})
  const { simulation } = three.nodes
  const broker = three.nodes.localClient(1).as(BROKER)
  const state = () => three.nodes.services(1).metadata.image.topics.byName(CATALOG_TOPIC).partitions[0]
  const elect = async (id: number) => {
    const partitions = [{ partitionIndex: 0, replicas: [id, ...[1, 2, 3].filter((other) => other !== id)] }]
    const topics = [{ name: CATALOG_TOPIC, partitions }]
    await three.complete(broker.toBroker(1, 'AlterPartitionReassignments', { timeoutMs: 10_000, topics }))
    await simulation.runUntil(() => state().replicas[0] === id && state().isr.length === 3)
    const topicPartitions = [{ topic: CATALOG_TOPIC, partitions: [0] }]
    await three.complete(broker.toBroker(1, 'ElectLeaders', { electionType: 0, topicPartitions, timeoutMs: 10_000 }))
    await simulation.runUntil(() => three.nodes.services(id).catalog.isLeader)
  }
  const sentInMinute = async () => {
    await simulation.run(MINUTE_MS + 3000 - (three.nodes.node(1).wallClockMs() % MINUTE_MS))
    const received = await three.receive(group, 'time_wait=5&max_msgs=10')
    await three.ack(group, received)
    return received.map(({ message }) => message.attributes.schedule).sort()
  }
  await elect(1)
  await simulation.run(MINUTE_MS - (three.nodes.node(1).wallClockMs() % MINUTE_MS))
  for (const name of ['kept', 'deleted']) await three.ok('PUT', `${queue}/schedules/${name}`, MINUTELY)
  t.strictSame(await sentInMinute(), ['deleted', 'kept'])
  await elect(2)
  t.strictSame(await sentInMinute(), ['deleted', 'kept'])
  await elect(1)
  t.strictSame(await sentInMinute(), ['deleted', 'kept'])
  await elect(2)
  await three.ok('DELETE', `${queue}/schedules/deleted`)
  await three.ok('PUT', `${queue}/schedules/added`, MINUTELY)
  await elect(1)
  t.strictSame(await sentInMinute(), ['added', 'kept'])
})
