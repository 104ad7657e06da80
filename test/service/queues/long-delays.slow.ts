// Jobs that are due in weeks or months. The tests move all clocks ahead instead of simulating that time.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { ClaimMove } from '../../../broker/coordinator/moves/calls.ts'
import { PrivateCalls } from '../../../broker/network/peers/private-calls.ts'
import { callBackups, restoreQueue } from '../../../client/admin/backups.ts'
import { alterConfigs, topicResource } from '../../../client/admin/configs.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { CANCELLATIONS_ID } from '../../../protocol/share-record-state.ts'
import '../../../service/queues/restore/define.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { jobClient, jobPath, SHORT } from './job-client.ts'
import { QueueCluster } from './queue-cluster.ts'

await loadOperatorCalls()

const DAY_MS = 86_400_000
const { 'milena.encryption.key.file': _, ...BUCKET } = TIERING

async function start(nodeCount: number, properties = {}) {
  const cluster = await QueueCluster.start(nodeCount, properties)
  const { nodes } = cluster
  const jobs = jobClient(cluster)
  const now = () => nodes.node(1).host.clock.now()
  const kafka = () => nodes.localClient(1).as({ ...BROKER, principal: 'User:admin' })
  return {
    cluster,
    jobs,
    now,
    kafka,
    timeIn: (ms: number) => new Date(now() + ms).toISOString(),
    refusalOf: async (queue: string, ...messages: object[]) => {
      const { status, body } = await cluster.call('POST', `${queue}/messages`, { messages })
      return `${status} ${body.message}`
    },
    produce: (topic: string, key: string, ms: number) => {
      const record = { key: null, value: Buffer.from('"kafka"'), headers: [{ key, value: Buffer.from(`${ms}`) }] }
      return cluster.complete(produceRecords(kafka(), `${topic}.delayed`, [record], { retryForMs: 10_000 }))
    },
    async jumpTo(timeMs: number) {
      const stepMs = timeMs - now()
      for (let id = 1; id <= nodeCount; id++) nodes.node(id).clockSkewMs += stepMs
      await jobs.wait(10_000)
      await cluster.logIn()
    },
  }
}

t.test('a job that is due in 30 days survives a restart, a change of leader and a restore', async (t) => {
  const { cluster, jobs, now, kafka, timeIn, jumpTo } = await start(3, { ...BUCKET, 'milena.backup.enable': 'true' })
  const { nodes } = cluster
  const created = await cluster.createQueue({ name: 'mail', ...SHORT })
  const dueMs = now() + 30 * DAY_MS
  const byTime = { delay_time: timeIn(30 * DAY_MS) }
  const byDuration = { delay_ms: 30 * DAY_MS }
  // The keys spread the jobs over the partitions.
  const messages = Array.from({ length: 12 }, (_, body) => ({
    body,
    key: `${body}`,
    ...(body < 6 ? byTime : byDuration),
  }))
  const ids = await jobs.send(created.queue, ...messages)
  const statesIn = async (queue: string) => {
    const states: string[] = []
    for (const id of ids) states.push((await jobs.status(queue, id)).state)
    return states
  }
  const expected = ids.map(() => 'delayed')
  const cancel = async (queue: string, ...places: number[]) => {
    t.strictSame(await statesIn(queue), expected)
    t.strictSame(await jobs.cancel(queue, ...places.map((at) => ids[at]!)), ['cancelled', 'cancelled'])
    for (const at of places) expected[at] = 'cancelled'
  }

  await jumpTo(dueMs - 20 * DAY_MS)
  for (const id of [1, 2, 3]) await cluster.startNode(id)
  await jobs.wait(20_000)
  await cancel(created.queue, 0, 6)

  const leaders = () => nodes.services(1).metadata.image.topics.byName(`${created.topic}.delayed`).partitions
  const leaderId = leaders().find(({ leader }) => leader !== 1)?.leader ?? 1
  await nodes.stop(leaderId)
  if (leaderId === 1) await cluster.startNode(1)
  await jobs.wait(10_000)
  t.not(leaders().filter(({ leader }) => leader !== leaderId).length, 0)
  await cancel(created.queue, 1, 7)
  await cluster.startNode(leaderId)
  await jobs.wait(20_000)

  await cluster.complete(callBackups(kafka(), 'take'))
  await cluster.ok('DELETE', created.queue)
  await jobs.wait(3000)
  const choice = { queue: 'mail', project: null, name: null, point: null, acceptsGaps: false, validateOnly: false }
  const queue = `/queues/${(await cluster.complete(restoreQueue(kafka(), choice))).id}`
  await jobs.wait(20_000)
  await cluster.complete(callBackups(kafka(), 'confirm'))
  const group = `${queue}/groups/a`
  t.equal((await jobs.status(queue, ids[2]!)).next_at, dueMs)
  await cancel(queue, 2, 8)

  await jumpTo(dueMs - 60_000)
  t.strictSame(await jobs.drain(group), [])
  await cancel(queue, 3, 9)
  await jobs.wait(dueMs - 3000 - now())
  t.strictSame(await jobs.drain(group), [])
  await jobs.wait(10_000)
  t.equal((await cluster.ok('GET', jobPath(queue, ids[4]!))).message_id, ids[4])
  t.strictSame(await jobs.drain(group), [10, 11, 4, 5])
  for (const id of [1, 2, 3]) await cluster.startNode(id)
  await jobs.wait(20_000)
  t.equal((await cluster.ok('GET', queue)).produced_messages, 4)
})

t.test('a shop cancels most of its reminders, and what has passed leaves nothing behind', async (t) => {
  const cleaner = { 'log.initial.task.delay.ms': '0', 'log.cleaner.backoff.ms': '5000' }
  const { cluster, jobs, now, kafka, jumpTo } = await start(1, cleaner)
  const { queue, topic, group } = await cluster.createQueue({ partition_count: 1, deduplication_window: 1 })
  const maxSize = 24_000_000
  await cluster.complete(alterConfigs(kafka(), topicResource(topic), { 'milena.delay.max.bytes': `${maxSize}` }))
  const services = () => cluster.nodes.services(1)
  const inlet = () => services().replicas.partition(`${topic}.delayed`, 0)!
  const filesOf = (suffix: string) =>
    cluster.nodes
      .node(1)
      .host.disk.list(inlet().log.directory)
      .filter(({ name }) => name.endsWith(suffix))
  const [total, part, dueMs] = [330_000, 5000, now() + 300 * DAY_MS]
  const isKept = (order: number) => order % part === 7
  // These hold the log's start, and a record in every run of the index.
  const isLate = (order: number) => order % 30_000 < 2
  const orders = Array.from({ length: total }, (_, order) => order)
  for (let first = 0; first < total; first += part) {
    const records = orders.slice(first, first + part).map((order) => {
      const headers = { 'dms.id': `${order}`, 'dms.deliver.at': `${dueMs + (isLate(order) ? 60 * DAY_MS : 0)}` }
      const encoded = Object.entries(headers).map(([key, value]) => ({ key, value: Buffer.from(value) }))
      return { key: null, value: Buffer.from(`${order}`), headers: encoded }
    })
    t.equal(inlet().appendAsLeader(buildBatch({ timestamp: now(), records }), 'client').errorCode, 0)
    await jobs.wait(100)
  }
  const late = orders.filter((order) => isLate(order) && order % 2 === 0)
  const ids = orders.filter((order) => !isKept(order) && !late.includes(order)).map(String)
  const results = new Set(await jobs.cancel(queue, ids[0]!))
  const choice = { groupIds: [], includesEnded: false }
  const image = services().metadata.image.topics.byName(inlet().topic)!
  // A request over REST has at most 500 ids.
  for (let from = 1; from < ids.length - 500; from += 20_000) {
    const some = ids.slice(from, Math.min(from + 20_000, ids.length - 500))
    const { cancelled } = await cluster.complete(services().cancellation.cancel(image, 0, { ...choice, ids: some }))
    t.equal(cancelled.length, some.length)
  }
  for (const result of await jobs.cancel(queue, ...ids.slice(-500))) results.add(result)
  t.strictSame([...results], ['cancelled'])

  await jobs.restart()
  t.has(await cluster.ok('GET', queue), { delayed_messages: total - ids.length, cancelled_messages: ids.length })
  t.strictSame([filesOf('.run').length, filesOf('.hash').length], [10, 2])
  await jumpTo(dueMs)
  t.strictSame(await jobs.drain(group), orders.filter(isKept).sort())
  for (const body of ['a', 'b']) {
    await jobs.send(queue, { body, delay_ms: 1 })
    await jobs.wait(70_000)
  }
  t.strictSame([filesOf('.run').length, filesOf('.hash').map(({ name }) => name)], [1, ['ids-256000.hash']])
  t.ok(inlet().log.size < maxSize / 8, `the log has ${inlet().log.size} bytes`)

  await jobs.restart()
  const lateCancelled = late.map((order) => order + 1)
  t.strictSame(services().shares.cancelledIn(inlet()).offsets, lateCancelled)
  t.has(await cluster.ok('GET', queue), { delayed_messages: late.length, cancelled_messages: ids.length })
  t.strictSame(await jobs.states(queue, '30001'), ['cancelled'])
  t.strictSame(await jobs.cancel(queue, '30000', '270000', '5'), ['cancelled', 'cancelled', 'not_found'])
  t.strictSame(
    filesOf('.hash').map(({ name }) => name),
    ['ids-256000.hash'],
  )
  await jumpTo(dueMs + 60 * DAY_MS)
  const left = late.filter((order) => order !== 30_000 && order !== 270_000)
  t.strictSame(await jobs.drain(group), ['a', 'b', ...left].sort())
})

t.test('a cancellation that is being forgotten lets no job run, whenever a node crashes', async (t) => {
  const { cluster, jobs } = await start(3)
  const { nodes } = cluster
  const { random } = nodes.simulation
  const { queue, topic, group } = await cluster.createQueue({ partition_count: 1, deduplication_window: 1 })
  const leaderId = () => nodes.services(1).metadata.image.topics.byName(`${topic}.delayed`).partitions[0].leader
  await jobs.send(queue, { body: 'holds the start', delay_ms: 300 * DAY_MS })
  const [late] = await jobs.send(queue, { body: 'cancelled', delay_ms: 300 * DAY_MS })
  await jobs.cancel(queue, late!)
  const kept: string[] = []
  for (let round = 0; round < 40; round++) {
    const bodies = ['a', 'b', 'c', 'd'].map((letter) => `${round}${letter}`)
    const ids = await jobs.send(queue, ...bodies.map((body) => ({ body, delay_ms: random.between(1000, 5000) })))
    const results = await jobs.cancel(queue, ...ids.slice(1))
    kept.push(...bodies.filter((_body, at) => results[at - 1] !== 'cancelled'))
    await jobs.wait(random.between(0, 2000))
    if (round % 8 !== 7) continue
    await cluster.startNode(random.chance(0.7) ? leaderId() : random.between(1, 3))
    await jobs.wait(15_000)
  }
  await jobs.wait(10_000)
  t.strictSame(await jobs.drain(group), kept.sort())
  const { shares, replicas } = nodes.services(leaderId())
  t.strictSame(shares.cancelledIn(replicas.partition(`${topic}.delayed`, 0)!).offsets, [1], 'only the late one is left')
  t.equal((await cluster.ok('GET', queue)).cancelled_messages, 161 - kept.length)
})

t.test('a job whose cancellation is forgotten does not show as delayed after a change of leader', async (t) => {
  const { cluster, jobs } = await start(3)
  const { nodes } = cluster
  const { queue, topic } = await cluster.createQueue({ partition_count: 1, deduplication_window: 1 })
  const leaderId = nodes.services(1).metadata.image.topics.byName(`${topic}.delayed`).partitions[0].leader
  const [, id] = await jobs.send(queue, { body: 'holds the start', delay_ms: DAY_MS }, { body: 1, delay_ms: 3000 })
  t.strictSame(await jobs.cancel(queue, id!), ['cancelled'])
  await jobs.wait(20_000)
  t.equal((await cluster.call('GET', jobPath(queue, id!))).status, 404)
  // The next leader is slow to learn which records its predecessor has passed.
  const { toLeader } = PrivateCalls.prototype
  const untilMs = nodes.node(1).host.clock.now() + 10_000
  t.capture(PrivateCalls.prototype, 'toLeader', function (...args) {
    const isHeld = args[2] === ClaimMove && nodes.node(1).host.clock.now() < untilMs
    return isHeld ? Promise.resolve(null) : toLeader.apply(this, args)
  })
  await nodes.stop(leaderId)
  await cluster.startNode(leaderId)
  t.equal((await cluster.call('GET', jobPath(queue, id!))).status, 404)
})

t.test('a queue with more cancellations than one write takes is restored with all of them', async (t) => {
  const { cluster, jobs, kafka } = await start(3, { ...BUCKET, 'milena.backup.enable': 'true' })
  const { nodes } = cluster
  const created = await cluster.createQueue({ name: 'mail', partition_count: 1 })
  await jobs.cancel(created.queue, ...(await jobs.send(created.queue, { body: 0 })))
  const leaderOf = (topic: string) => {
    const { shares, replicas } = nodes.services(
      nodes.services(1).metadata.image.topics.byName(topic).partitions[0].leader,
    )
    const partition = replicas.partition(topic, 0)!
    return { partition, cancelled: shares.cancelledIn(partition) }
  }
  const { partition, cancelled } = leaderOf(created.topic)
  const records = Array.from({ length: 1000 }, () => ({ key: null, value: Buffer.from('1') }))
  for (let count = 0; count < 42; count++) partition.appendAsLeader(buildBatch({ timestamp: 1, records }), 'client')
  await jobs.wait(2000)
  const offsets = Array.from({ length: 21_000 }, (_, at) => 2 * at)
  cancelled.add(offsets.slice(1))
  await cluster.complete(cancelled.whenSaved!)
  await cluster.complete(callBackups(kafka(), 'take'))
  await cluster.ok('DELETE', created.queue)
  await jobs.wait(3000)
  const choice = { queue: 'mail', project: null, name: null, point: null, acceptsGaps: false, validateOnly: false }
  const queue = `/queues/${(await cluster.complete(restoreQueue(kafka(), choice))).id}`
  await jobs.wait(20_000)
  const { kafka_topic: topic, cancelled_messages: count } = await cluster.ok('GET', queue)
  const restored = leaderOf(topic).cancelled
  await cluster.complete(restored.load())
  t.strictSame([count, restored.offsets.join()], [offsets.length, offsets.join()])
})

t.test('a bad delay is refused with its reason, and its request stores nothing', async (t) => {
  const { cluster, jobs, now, timeIn, refusalOf, produce } = await start(1)
  const { queue, topic } = await cluster.createQueue({})
  for (const [fields, reason] of [
    [{ delay_ms: 366 * DAY_MS + 1 }, /^400 .*31622400001/],
    [{ delay_time: 366 * DAY_MS + 1 }, /^400 .*31622400001/],
    [{ delay_time: timeIn(367 * DAY_MS) }, /^400 .*366 days/],
    [{ delay_time: '2030-05-01T12:00:00' }, /^400 .*a time with its zone/],
    [{ delay_time: '2030-02-30T12:00:00Z' }, /^400 .*a time with its zone/],
    [{ delay_time: '' }, /^400 .*a time with its zone/],
    [{ delay_time: true }, /^400 .*delay_time/],
    [{ delay_time: timeIn(1000), delay_ms: 1000 }, /^400 .*must not differ/],
  ] as const) {
    t.match(await refusalOf(queue, { body: 'good' }, { body: 'bad', ...fields }), reason)
  }
  t.has(await cluster.ok('GET', queue), { produced_messages: 0, delayed_messages: 0 })
  await jobs.send(queue, { body: 'last', delay_ms: 366 * DAY_MS })
  await produce(topic, 'dms.delay.ms', 366 * DAY_MS)
  await produce(topic, 'dms.deliver.at', now() + 366 * DAY_MS)
  const { count, bucket_minutes: minutes } = await cluster.ok('GET', `${queue}/delayed`)
  t.strictSame([count, minutes], [3, 7 * 24 * 60])
})

t.test('a request that is repeated after its due time stores each job once', async (t) => {
  const { cluster, jobs, timeIn } = await start(1)
  for (const definition of [{}, { queue_mode: 'FIFO', delay_time: 1 }]) {
    const { queue, group } = await cluster.createQueue(definition)
    const messages = [
      { body: 'a', key: 'a', delay_time: timeIn(2000) },
      { body: 'b', key: 'b', delay_time: timeIn(2000) },
      { body: 'now', key: 'c', delay_time: 0 },
      { body: 'past', key: 'd', delay_time: '1969-07-20T20:17:00-05:00' },
    ]
    const send = () => cluster.ok('POST', `${queue}/messages`, { messages, request_id: 'one', return_id: true })
    const first = await send()
    await jobs.wait(500)
    t.equal((await cluster.ok('GET', queue)).produced_messages, 2)
    await jobs.wait(5000)
    t.strictSame(await send(), first)
    t.strictSame(await jobs.drain(group), ['a', 'b', 'now', 'past'])
  }
})

t.test('a delay of more than seven days is refused while a node of release 0.8 is registered', async (t) => {
  const { cluster, jobs, timeIn, refusalOf, produce } = await start(1)
  const { queue, topic } = await cluster.createQueue({ partition_count: 1 })
  await cluster.startNode(2)
  await cluster.nodes.registerAsOld([2])
  await cluster.nodes.stop(2)
  const long = [{ delay_ms: 7 * DAY_MS + 1 }, { delay_time: timeIn(8 * DAY_MS) }].map((one) => ({ body: 1, ...one }))
  for (const message of long) t.match(await refusalOf(queue, message), /^400 .*needs all nodes to be upgraded/)
  await t.rejects(produce(topic, 'dms.delay.ms', 8 * DAY_MS), /needs all nodes to be upgraded/)
  const ids = await jobs.send(queue, ...[1, 2, 3, 4].map((body) => ({ body, delay_ms: 7 * DAY_MS })))
  const stored = async () => {
    const { metadata, shareState } = cluster.nodes.services(1)
    const { id: topicId, partitions } = metadata.image.topics.byName(`${topic}.delayed`)
    const key = { groupId: CANCELLATIONS_ID, topicId, partition: 0 }
    const { batches } = await cluster.complete(shareState.read(key, partitions[0].leaderEpoch))
    return batches.map(({ firstOffset, lastOffset, attempt }) => attempt?.reason ?? [firstOffset, lastOffset])
  }
  await jobs.cancel(queue, ids[0]!)
  t.strictSame(await stored(), [[0, 0]], 'a cancellation is stored as release 0.8 reads it')
  await jobs.cancel(queue, ids[1]!)
  t.strictSame(await stored(), [[0, 1]])
  await cluster.startNode(2)
  await jobs.wait(2000)
  await jobs.cancel(queue, ids[3]!)
  t.strictSame(await stored(), ['1:0,1,2'])
  await jobs.send(queue, ...long)
  await produce(topic, 'dms.delay.ms', 8 * DAY_MS)
  t.equal((await cluster.ok('GET', queue)).delayed_messages, 4)
})
