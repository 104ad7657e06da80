// A job's id and its state, retrying at once, the lists of jobs, and jobs that are cancelled or expire after a wait.

import t from 'tap'
import { produceToLeader } from '../../../broker/data/produce/produce-to-leader.ts'
import { failed, type Target, type UniqueMessage } from '../../../broker/delivery/deduplication/calls.ts'
import { PartitionIds } from '../../../broker/delivery/deduplication/partition-ids.ts'
import { sign } from '../../../broker/delivery/deduplication/signed-id.ts'
import { timeOfId } from '../../../broker/delivery/jobs/message-id.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import { withFile } from '../../../host/disk.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { editHeaders } from '../../../protocol/records/headers.ts'
import { ID_HEADER, SIGNED_ID_HEADER } from '../../../protocol/records/queue-headers.ts'
import { SqsClient } from '../api/sqs/sqs-client.ts'
import { HOUR_MS, jobClient, jobPath, LETTERS, SHORT } from './job-client.ts'
import { bodies, failure, QueueCluster } from './queue-cluster.ts'

const KINDS = { standard: {}, fair: { fair: true }, FIFO: { queue_mode: 'FIFO' } }

const cluster = await QueueCluster.start(1, { 'milena.audit.enable': 'true', 'milena.queues.max.per.project': '50' })
const { nodes } = cluster
const { wait, receive, status, states, reset, redrive, send, cancel, answer, drain, restart, produce } =
  jobClient(cluster)
const nowMs = () => nodes.node(1).wallClockMs()

/** Stores the messages with ids of version 4, as the leaders of release 0.7 did. */
async function asEarlierRelease<Result>(work: () => Promise<Result>): Promise<Result> {
  const { append } = PartitionIds.prototype
  const services = nodes.services(1)
  async function store(target: Target, { fingerprint, isDelayed, key, value, encodedHeaders }: UniqueMessage) {
    const timestamp = Math.floor(nowMs())
    const { text, messageId } = sign(target, { fingerprint, sentAtMs: timestamp }, 4)
    const added = [
      { key: ID_HEADER, value: Buffer.from(messageId) },
      { key: SIGNED_ID_HEADER, value: Buffer.from(text) },
    ]
    const records = [{ key, value, encodedHeaders: editHeaders(encodedHeaders, [], added) }]
    const { name } = services.metadata.image.topics.byId(target.topicId)
    const batch = buildBatch({ records, timestamp })
    return {
      ...failed(await produceToLeader(services, isDelayed ? inletName(name) : name, target.index, batch)),
      messageId,
    }
  }
  PartitionIds.prototype.append = function (messages) {
    return Promise.all(messages.map((message) => store(this.target, message)))
  }
  return await work().finally(() => Object.assign(PartitionIds.prototype, { append }))
}

for (const [kind, definition] of Object.entries(KINDS)) {
  await t.test(`a job of a ${kind} queue shows each state of its life`, async (t) => {
    const { queue, group } = await cluster.createQueue({ ...definition, ...LETTERS })
    const [id] = await send(queue, { body: { n: 1 }, key: 'k', delay_time: 10_000 })
    const delayed = await cluster.ok('GET', jobPath(queue, id))
    t.has(delayed, { message_id: id, message: { body: { n: 1 } } })
    t.has(delayed.groups, [{ name: 'a', state: 'delayed', attempts: 0, next_at: delayed.timestamp + 10_000 }])
    await wait(11_000)
    t.has(await status(queue, id), { state: 'waiting', attempts: 0 })
    const [first] = await receive(group)
    t.match(await status(queue, id), { state: 'running', attempts: 1, holder: /^admin/, next_at: Number })
    const reason = 'x'.repeat(1000)
    await answer(group, first, 'fail', { reason, delay_time: HOUR_MS })
    await restart()
    const retrying = await status(queue, id)
    t.has(retrying, { state: 'retrying', attempts: 1, last_error: reason })
    t.equal(Math.round((retrying.next_at - nowMs()) / 60_000), 60)
    const retried = await cluster.ok('POST', `${group}/jobs/retry`, { ids: [id, 'other'] })
    t.strictSame([retried.retried, ...retried.jobs.map(({ result }) => result)], [1, 'retried', 'not_waiting'])
    await restart()
    await answer(group, (await receive(group))[0], 'reject', { reason: 'bad' })
    const dead = { state: 'dead', attempts: 2, cause: 'rejected', last_error: 'bad', deadletter_offset: 0 }
    t.has(await status(queue, id), dead)
    await wait(120_000)
    await redrive(group)
    t.has(await status(queue, id), { state: 'waiting', attempts: 0 })
    t.strictSame(await drain(group), [{ n: 1 }])
    t.strictSame(await states(queue, id), ['done'])
    await reset(group)
    t.strictSame(await states(queue, id), ['waiting'])
  })

  await t.test(`all retries of a ${kind} queue can be made due, also for the next leader`, async (t) => {
    const { queue, group } = await cluster.createQueue(definition)
    await send(queue, ...[0, 1, 2].map((body) => ({ body, key: `k${body}` })))
    const held = []
    while (held.length < 3) held.push(...(await receive(group)))
    for (const [at, job] of held.entries()) await answer(group, job, at ? 'fail' : 'release', { delay_time: HOUR_MS })
    t.strictSame(await cluster.ok('POST', `${group}/jobs/retry`, { all: true }), { retried: 3, jobs: [] })
    await restart()
    t.strictSame(await drain(group), [0, 1, 2])
  })
}

await t.test('retrying one job wakes a waiting worker, and leaves its neighbours waiting', async (t) => {
  const { queue, group } = await cluster.createQueue({})
  const ids = await send(queue, { body: 0 }, { body: 1 }, { body: 2 })
  const message = (await receive(group)).map(({ handler }) => ({ handler, status: 'fail', delay_time: HOUR_MS }))
  await cluster.ok('POST', `${group}/ack`, { message })
  const poll = cluster.begin('GET', `${group}/messages?time_wait=20`)
  await cluster.ok('POST', `${group}/jobs/retry`, { ids: [ids[1]] })
  t.strictSame(bodies((await cluster.complete(poll)).body), [1])
  for (const body of [{}, { all: false }, { all: true, ids }, { ids: [] }]) {
    t.equal((await cluster.call('POST', `${group}/jobs/retry`, body)).status, 400)
  }
  t.strictSame(await drain(group), [])
  t.match((await cluster.admin.expect(200, 'GET', '/milena/v1/audit/events')).text, 'retryJobs')
})

await t.test('each group has a state of its own', async (t) => {
  const names = [{ name: 'a' }, { name: 'b' }, { name: 'c', tags: ['x'] }]
  const { queue, groups } = await cluster.createQueue(LETTERS, names)
  const [id] = await send(queue, { body: 1 })
  await drain(groups[0])
  await answer(groups[1], (await receive(groups[1]))[0], 'reject')
  t.strictSame(await states(queue, id), ['done', 'dead', 'skipped'])
  await redrive(groups[1])
  t.strictSame(await states(queue, id), ['done', 'waiting', 'skipped'])
  for (const other of ['other', id.replace(/.{4}$/, '----'), `${id.slice(0, 24)}000000000000`]) {
    t.strictSame(failure(await cluster.call('GET', jobPath(queue, other))), [404, 10240460])
  }
})

const SENDERS = {
  'REST without return_id': ({ queue }) => cluster.send(queue, [1]),
  'REST with a de-duplication id': ({ queue }) => send(queue, { body: 1, deduplication_id: 'd' }),
  'a Kafka producer': ({ topic }) => produce(topic, {}),
  'a Kafka producer with a delay': ({ topic }) => produce(`${topic}.delayed`, { 'dms.delay.ms': '5000' }),
  'a Kafka producer with an id of its own': ({ topic }) => produce(topic, { 'dms.id': 'order/7?ü' }),
  'a Kafka producer whose clock is wrong': ({ topic }) =>
    produce(topic, { 'dms.id': 'ffffffff-ffff-7fff-8fff-ffffffffffff' }),
}

for (const [sender, sendOne] of Object.entries(SENDERS)) {
  await t.test(`a job from ${sender} keeps its id through a redrive and a dead letter queue`, async (t) => {
    const [created, away] = [await cluster.createQueue(LETTERS), await cluster.createQueue({})]
    const { queue, group } = created
    await sendOne(created)
    const search = async (path: string) =>
      (await cluster.ok('POST', `${queue}/${path}/search`, { whole: true })).messages
    const [{ message_id: id }] = [...(await search('delayed')), ...(await search('messages'))]
    t.strictSame(await states(queue, id), [/delay/.test(sender) ? 'delayed' : 'waiting'])
    await wait(6000)
    const ids = []
    const reject = async () => {
      const [job] = await receive(group)
      ids.push(job.message_id)
      await answer(group, job, 'reject')
    }
    await reject()
    ids.push((await cluster.ok('GET', `${group}/jobs?state=dead`)).jobs[0].message_id)
    t.strictSame(await states(queue, id), ['dead'])
    await redrive(group)
    await cluster.ok('PATCH', queue, { dead_letter_queue_id: away.id, max_attempts: 3 })
    await reject()
    await wait(10_000)
    t.strictSame([await states(queue, id), await states(away.queue, id)], [['dead'], ['waiting']])
    await cluster.ok('POST', `${away.queue}/move-tasks`, {})
    await wait(10_000)
    t.strictSame([await states(queue, id), await states(away.queue, id)], [['waiting'], ['skipped']])
    t.strictSame(ids, [id, id, id])
    t.strictSame(await cancel(queue, id), ['cancelled'])
    await reset(group)
    t.strictSame([await drain(group), await states(queue, id)], [[], ['cancelled']])
  })
}

await t.test('SQS, schedules and REST give ids that hold their time, and agree on them', async (t) => {
  const sqs = await (await SqsClient.of(cluster)).createQueue('both')
  const { id, kafka_topic: topic } = await cluster.ok('GET', '/queues/both')
  const queue = `/queues/${id}`
  const sent = [(await sqs.send('x')).MessageId, ...(await send(queue, { body: 1, deduplication_id: 'd' }))]
  await produce(topic, {})
  await cluster.ok('PUT', `${queue}/schedules/a`, { cron: '* * * * *', message: { body: 1 } })
  await wait(60_000)
  const ids = (await sqs.receive()).map(({ MessageId }) => MessageId).slice(0, 4)
  t.strictSame([ids.length, ids.slice(0, 2)], [4, sent])
  for (const one of ids) {
    const { timestamp, groups } = await cluster.ok('GET', jobPath(queue, one))
    t.strictSame([groups[0].state, Math.abs(timestamp - timeOfId(one)) < 60_000], ['running', true])
  }
  await cluster.ok('DELETE', `${queue}/schedules/a`)
})

await t.test('a duplicate gets the id that its first message got before the upgrade', async (t) => {
  const { queue } = await cluster.createQueue({})
  const messages = (prefix: string) =>
    [0, HOUR_MS].map((delay_time) => ({ body: 1, delay_time, deduplication_id: prefix + delay_time }))
  const old = await asEarlierRelease(() => send(queue, ...messages('old')))
  await restart()
  const recent = await send(queue, ...messages('new'))
  t.strictSame(
    [...old, ...recent].map((id) => id[14]),
    ['4', '4', '7', '7'],
  )
  await restart()
  t.strictSame(await send(queue, ...messages('old'), ...messages('new')), [...old, ...recent])
  t.strictSame([await states(queue, old[0]), await states(queue, old[1])], [['waiting'], ['delayed']])
})

await t.test('a search that is cut short says so', async (t) => {
  const { queue, group, topic } = await cluster.createQueue({})
  await produce(topic, ...Array.from({ length: 30 }, () => ({ 'dms.id': 'many' })))
  await drain(group)
  t.match(await status(queue, 'many'), { state: 'unknown', detail: /cut short/ })
  const { jobs } = nodes.services(1)
  jobs.find = async () => ({ errorCode: 0, isComplete: false, records: [] })
  t.match(await cluster.call('GET', jobPath(queue, 'none')), { status: 503, text: /cut short/ })
  delete jobs.find
})

await t.test('concurrent searches of one partition share their reads', async (t) => {
  const readsOf = async (count: number) => {
    const { queue, topic } = await cluster.createQueue(KINDS.FIFO)
    for (let batch = 0; batch < 7; batch++) await produce(topic, ...Array(1000).fill({}))
    await restart()
    const { log } = nodes.services(1).replicas.partition(topic, 0)
    const reads = t.capture(log, 'read', log.read)
    const calls = Array.from({ length: count }, (_, at) => cluster.begin('GET', jobPath(queue, `unknown-${at}`)))
    const statuses = (await cluster.complete(Promise.all(calls))).map(({ status }) => status)
    t.strictSame(statuses, Array(count).fill(404))
    return reads().length
  }
  const [alone, together] = [await readsOf(1), await readsOf(100)]
  t.ok(alone >= 7 && together <= 3 * alone, `${together} reads for 100 searches, and ${alone} for one`)
})

await t.test('an unknown id reads only the end of a backlog, and a damaged index hides no job', async (t) => {
  const { queue, topic } = await cluster.createQueue(KINDS.FIFO)
  const batchOf = (batch: number) => Array.from({ length: 1010 }, (_, at) => ({ 'dms.id': `job-${batch}-${at}` }))
  for (let batch = 0; batch < 9; batch++) await produce(topic, ...batchOf(batch))
  await wait(1000)
  await restart()
  const { log } = nodes.services(1).replicas.partition(topic, 0)
  const reads = t.capture(log, 'read', log.read)
  t.equal((await cluster.call('GET', jobPath(queue, 'unknown'))).status, 404)
  t.strictSame(await cancel(queue, 'unknown'), ['not_found'])
  t.strictSame(
    reads().filter(({ args: [offset] }) => offset < 8000),
    [],
  )
  t.strictSame(await states(queue, 'job-3-7'), ['waiting'])
  withFile(nodes.node(1).host.disk, `${log.directory}/ids-0.hash`, 'write', (file) =>
    file.writeSync([new Uint8Array(4000)], 3 * 4096 + 16),
  )
  t.strictSame(await cancel(queue, 'job-3-7', 'job-0-0', 'job-8-1009'), Array(3).fill('cancelled'))
})

await t.test('a job is found if an earlier search could not see the start of its block', async (t) => {
  const { queue, topic } = await cluster.createQueue(KINDS.FIFO)
  await produce(topic, ...Array.from({ length: 1010 }, (_, at) => ({ 'dms.id': `job-${at}` })))
  const { log } = nodes.services(1).replicas.partition(topic, 0)
  // So it looks to a new leader that does not know yet what is in tiered storage.
  Object.defineProperty(log, 'earliestOffset', { value: 500, configurable: true })
  t.equal((await cluster.call('GET', jobPath(queue, 'unknown'))).status, 404)
  Reflect.deleteProperty(log, 'earliestOffset')
  t.strictSame(await cancel(queue, 'job-7'), ['cancelled'])
})

await t.test('the files of hashes go with their records', async (t) => {
  const { queue, topic } = await cluster.createQueue(KINDS.FIFO)
  for (let batch = 0; batch < 53; batch++) await produce(topic, ...Array(5000).fill({}))
  await produce(topic, { 'dms.id': 'last' })
  t.equal((await cluster.call('GET', jobPath(queue, 'unknown'))).status, 404)
  const partition = nodes.services(1).replicas.partition(topic, 0)
  const filesAfterDeleting = async (offset: number) => {
    partition.deleteRecordsBefore(offset)
    await wait(61_000)
    const names = nodes.node(1).host.disk.list(partition.log.directory)
    return names.flatMap(({ name }) => (name.endsWith('.hash') ? name : [])).sort()
  }
  t.strictSame(await filesAfterDeleting(255_999), ['ids-0.hash', 'ids-256000.hash'])
  t.strictSame(await filesAfterDeleting(256_000), ['ids-256000.hash'])
  t.strictSame(await states(queue, 'last'), ['waiting'])
})

await t.test('a job that is cancelled during its look-up is not shown as done', async (t) => {
  const { queue } = await cluster.createQueue({})
  const [id] = await send(queue, { body: 1 })
  const { sessionless } = nodes.services(1)
  sessionless.describe = async (...asked) => {
    delete sessionless.describe
    await cluster.begin('POST', `${queue}/messages/cancel`, { ids: [id] })
    return await sessionless.describe(...asked)
  }
  t.strictSame(await states(queue, id), ['cancelled'])
})

await t.test('the lists have each running, retrying and dead job once, in pages', async (t) => {
  const { queue, group } = await cluster.createQueue(LETTERS)
  await send(queue, ...Array.from({ length: 21 }, (_, body) => ({ body, key: `k${body % 5}` })))
  const held = []
  while (held.length < 21) held.push(...(await receive(group, 21)))
  for (const job of held) {
    const { body } = job.message
    if (body >= 14) await answer(group, job, 'reject', { reason: `error ${body}` })
    else if (body >= 7) await answer(group, job, 'fail', { reason: `error ${body}`, delay_time: HOUR_MS })
  }
  for (const [at, state] of ['running', 'retrying', 'dead'].entries()) {
    const jobs = []
    for (let query = '', pages = 0; pages < 10; pages++) {
      const page = await cluster.ok('GET', `${group}/jobs?state=${state}&limit=2${query}`)
      jobs.push(...page.jobs)
      t.ok(page.jobs.length <= 2)
      if (page.cursor === null) break
      query = `&cursor=${encodeURIComponent(page.cursor)}`
    }
    const expected = Array.from({ length: 7 }, (_, index) => 7 * at + index).map((body) => ({
      message: { body },
      state,
      attempts: 1,
      ...(at > 0 && { last_error: `error ${body}` }),
    }))
    t.has(
      jobs.sort((a, b) => a.message.body - b.message.body),
      expected,
    )
    t.equal((await cluster.call('GET', `${group}/jobs?state=${state}&cursor=x`)).status, 400)
  }
})

await t.test('the routes are refused to those whom a policy denies', async (t) => {
  const { queue, group } = await cluster.createQueue(LETTERS)
  const [id] = await send(queue, { body: 1 })
  await answer(group, (await receive(group))[0], 'reject', { reason: 'secret' })
  const statuses = async () => [
    (await cluster.call('GET', jobPath(queue, id))).status,
    (await cluster.call('GET', `${group}/jobs?state=running`)).status,
    (await cluster.call('GET', `${group}/jobs?state=dead`)).status,
    (await cluster.call('POST', `${group}/jobs/retry`, { all: true })).status,
  ]
  const deny = (action: string) =>
    cluster.ok('PUT', `${queue}/policies`, { policies: [{ effect: 'Deny', users: ['admin'], actions: [action] }] })
  await deny('DMS:ConsumeDeadLetters')
  t.strictSame(await statuses(), [200, 200, 403, 200])
  t.match(await status(queue, id), { state: 'unknown', last_error: undefined })
  await deny('DMS:ConsumeMessages')
  t.strictSame(await statuses(), [403, 403, 403, 200], 'dead letters are copies of the messages')
  await deny('DMS:AckMessages')
  t.strictSame(await statuses(), [200, 200, 200, 403])
})

await t.test(
  'a postponed job that expires becomes a dead letter, and is found after its original is gone',
  async (t) => {
    const { queue, group } = await cluster.createQueue({ ...SHORT, ...LETTERS })
    const [id, unread] = await send(queue, { body: 1 }, { body: 2 })
    await answer(group, (await receive(group, 1))[0], 'release', { delay_time: HOUR_MS })
    await restart()
    await wait(60_000)
    t.strictSame(await states(queue, unread), ['expired'])
    await wait(900_000)
    t.has(await status(queue, id), { state: 'dead', cause: 'expired', attempts: 0 })
    t.equal((await cluster.call('GET', jobPath(queue, unread))).status, 404)
    await redrive(group)
    t.strictSame(await drain(group), [1])
  },
)

await t.test('without dead letters, a postponement beyond the retention is refused', async (t) => {
  const { queue, group } = await cluster.createQueue(SHORT)
  await send(queue, { body: 1 }, { body: 2 })
  await wait(20_000)
  const [late, early] = (await receive(group)).map(({ handler }, at) => ({
    handler,
    status: 'release',
    delay_time: [45_000, 25_000][at],
  }))
  t.match(await cluster.call('POST', `${group}/ack`, { message: [late] }), { status: 400, text: /would expire/ })
  const { results } = await cluster.ok('POST', `${group}/ack`, { message: [late, early], independent: true })
  t.strictSame(results, ['no_dead_letters', 'confirmed'])
  await cluster.ack(group, [late])
  await wait(25_000)
  t.strictSame(await drain(group), [2])
})

await t.test('a cancelled job is not delivered after a reset or a redrive', async (t) => {
  const { queue, group } = await cluster.createQueue(LETTERS)
  const ids = await send(queue, { body: 1 }, { body: 2 }, { body: 3 })
  for (const job of await receive(group)) await answer(group, job, 'reject')
  await cluster.ok('POST', `${group}/deadletters/resend`, { messages: [{ message_offset: 0 }] })
  await reset(group)
  t.strictSame(await cancel(queue, ids[0], ids[1]), ['cancelled', 'cancelled'])
  await redrive(group)
  t.strictSame(await drain(group), [3, 3])
})

await t.test('a job is too late to cancel while a worker holds one of its records', async (t) => {
  const { queue, group, topic } = await cluster.createQueue({})
  await produce(topic, { 'dms.id': 'twice' }, { 'dms.id': 'twice' })
  const [held] = await receive(group, 1)
  t.strictSame(await cancel(queue, 'twice'), ['too_late'])
  await answer(group, held, 'fail')
  t.strictSame([await cancel(queue, 'twice'), await drain(group)], [['cancelled'], []])
})

await t.test('concurrent cancellations all succeed', async (t) => {
  const { queue } = await cluster.createQueue({})
  const ids = await send(queue, ...Array.from({ length: 50 }, (_, body) => ({ body })))
  const calls = ids.map((id) => cluster.begin('POST', `${queue}/messages/cancel`, { ids: [id] }))
  const results = (await cluster.complete(Promise.all(calls))).map(({ body }) => body.messages?.[0].result)
  t.strictSame(results, Array(50).fill('cancelled'))
})

await t.test('a cancelled delayed job does not hold up later sends of its FIFO key', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...KINDS.FIFO, delay_time: HOUR_MS })
  const [head] = await send(queue, { body: 1, key: 'k' }, { body: 2, key: 'other' })
  await cancel(queue, head)
  t.strictSame(await states(queue, head), ['cancelled'])
  await cluster.ok('PATCH', queue, { delay_time: 0 })
  await send(queue, { body: 3, key: 'k' }, { body: 4, key: 'other' })
  t.strictSame(await drain(group), [3])
})
