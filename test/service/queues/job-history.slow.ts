// The state and the cancellation of a job that has several records, or whose records have expired at different times.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { openTransaction } from '../../harness/open-transaction.ts'
import { HOUR_MS, jobClient, jobPath, LETTERS, SHORT } from './job-client.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

const cluster = await QueueCluster.start(1, { 'transaction.state.log.num.partitions': '1' })
const { nodes } = cluster
const { wait, receive, status, states, reset, redrive, send, cancel, answer, drain, restart, produce } =
  jobClient(cluster)
const FIFO = { queue_mode: 'FIFO' }
/** By then the log has deleted a message with the short retention. */
const DELETED_MS = 900_000

async function rejectAll(group: string): Promise<void> {
  for (const job of await receive(group)) await answer(group, job, 'reject')
}

await t.test('a dead job that a reset brings back has the state of its last run', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...LETTERS, partition_count: 1 })
  const ids = await send(queue, { body: 0 }, { body: 1 }, { body: 2 })
  const all = async () => [await status(queue, ids[0]), await status(queue, ids[1]), await status(queue, ids[2])]
  await rejectAll(group)
  await cluster.ok('POST', `${group}/reset-message-offset`, { message_offset: 1, partition: 0 })
  const [succeeding, failing] = await receive(group)
  await answer(group, succeeding, 'success')
  await answer(group, failing, 'reject', { reason: 'again' })
  const expected = [{ state: 'dead' }, { state: 'done' }, { state: 'dead', last_error: 'again' }]
  t.has(await all(), expected)
  await reset(group, 'end')
  await restart()
  t.has(await all(), expected)
  const { groups } = await cluster.ok('GET', `${queue}/messages/0/1/fate`)
  t.equal(groups[0].state, 'acknowledged')
  await reset(group)
  await drain(group)
  t.has(await all(), Array(3).fill({ state: 'done' }))
})

await t.test('a job is not shown as cancelled while a worker holds its copy', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...LETTERS, partition_count: 1 })
  const [id] = await send(queue, { body: 1 })
  await rejectAll(group)
  await redrive(group)
  await reset(group)
  const [original] = await receive(group)
  await answer(group, original, 'release')
  t.strictSame([await cancel(queue, id), await states(queue, id)], [['too_late'], ['running']])
})

await t.test('after a reset of a redriven job, its first record that succeeds gives its result for good', async (t) => {
  for (const isCopyFirst of [false, true]) {
    const { queue, group } = await cluster.createQueue({ ...LETTERS, partition_count: 1 })
    const [id] = await send(queue, { body: 1 })
    await rejectAll(group)
    await redrive(group)
    await reset(group)
    const [original, copy] = await receive(group)
    const runs = [
      [original, 'original'],
      [copy, 'copy'],
    ]
    const shown = []
    for (const [job, result] of isCopyFirst ? runs.toReversed() : runs) {
      await answer(group, job, 'success', { result })
      const now = await status(queue, id)
      shown.push(now.result ?? now.state)
    }
    t.strictSame(shown, [isCopyFirst ? 'running' : 'original', 'original'])
  }
})

await t.test('a result from before a reset says nothing of the run after it', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...LETTERS, partition_count: 1 })
  const ids = await send(queue, { body: 0 }, { body: 1 }, { body: 2 })
  for (const job of await receive(group)) await answer(group, job, 'success', { result: 'first' })
  await cluster.ok('POST', `${group}/reset-message-offset`, { message_offset: 1, partition: 0 })
  await answer(group, (await receive(group, 1))[0], 'success')
  await reset(group, 'end')
  const shown = []
  for (const id of ids) shown.push(await status(queue, id))
  t.strictSame(
    shown.map(({ state, result }) => [state, result]),
    [
      ['done', 'first'],
      ['done', undefined],
      ['skipped', undefined],
    ],
  )
})

await t.test('many resets make no job dead again, and those that bring nothing back cost no result', async (t) => {
  for (const isBackward of [false, true]) {
    const { queue, group } = await cluster.createQueue({ ...LETTERS, partition_count: 1 })
    const [id] = await send(queue, { body: 0 })
    await rejectAll(group)
    await reset(group)
    await answer(group, (await receive(group))[0], 'success', { result: 'kept' })
    for (let offset = 1; offset <= 10; offset++) {
      await send(queue, { body: offset })
      await drain(group)
      await cluster.ok('POST', `${group}/reset-message-offset`, {
        message_offset: offset + (isBackward ? 0 : 1),
        partition: 0,
      })
      await drain(group)
    }
    t.has(await status(queue, id), isBackward ? { state: 'unknown' } : { state: 'done', result: 'kept' })
  }
})

await t.test("a producer's own id names its last message, also after a cancellation", async (t) => {
  const { queue, group, topic } = await cluster.createQueue({ ...LETTERS, partition_count: 1 })
  await produce(`${topic}.delayed`, { 'dms.id': 'mine', 'dms.delay.ms': `${HOUR_MS}` })
  t.strictSame([await cancel(queue, 'mine'), await states(queue, 'mine')], [['cancelled'], ['cancelled']])
  await produce(topic, { 'dms.id': 'mine' })
  await drain(group)
  t.strictSame(await states(queue, 'mine'), ['done'])
  await produce(topic, { 'dms.id': 'mine' })
  await rejectAll(group)
  t.strictSame(await states(queue, 'mine'), ['dead'])
  await redrive(group)
  t.strictSame(await states(queue, 'mine'), ['waiting'])
})

await t.test("a queue's first cancellation holds for a redrive that has already begun", async (t) => {
  const { queue, group } = await cluster.createQueue({ ...LETTERS, ...FIFO })
  const ids = await send(queue, ...[0, 1, 2, 3, 4].map((body) => ({ body })))
  await rejectAll(group)
  await reset(group)
  const resending = cluster.begin('POST', `${group}/deadletters/resend`, { rate: 1 })
  await wait(500)
  t.strictSame(await cancel(queue, ids[4]), ['cancelled'])
  t.strictSame((await cluster.complete(resending)).body, { resent: 4, complete: true })
  t.strictSame(await drain(group), [0, 0, 1, 1, 2, 2, 3, 3])
})

await t.test('a cancellation holds for a dead letter that outlives its message', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...LETTERS, ...SHORT, ...FIFO })
  const [id] = await send(queue, { body: 1 }, { body: 2 })
  await rejectAll(group)
  await reset(group)
  t.strictSame(await cancel(queue, id), ['cancelled'])
  await drain(group)
  await wait(DELETED_MS)
  t.strictSame(await cancel(queue, ...(await send(queue, { body: 3 }))), ['cancelled'])
  await restart()
  await redrive(group)
  t.strictSame(await drain(group), [2])
})

await t.test('a dead letter that outlives its message says nothing of a run after a reset', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...LETTERS, ...SHORT, partition_count: 1 })
  const [finished, dead] = await send(queue, { body: 1 }, { body: 2 })
  await rejectAll(group)
  await reset(group)
  for (const job of await receive(group)) await answer(group, job, job.message.body === 1 ? 'success' : 'reject')
  await wait(DELETED_MS)
  t.strictSame([(await status(queue, finished)).state, (await status(queue, dead)).state], ['unknown', 'dead'])
})

await t.test('a dead letter that outlives its message is found although its id has a wrong time', async (t) => {
  const { queue, group, topic } = await cluster.createQueue({ ...LETTERS, ...SHORT })
  const id = 'ffffffff-ffff-7fff-8fff-ffffffffffff'
  await produce(topic, { 'dms.id': id })
  await rejectAll(group)
  await wait(DELETED_MS)
  t.has(await cluster.call('GET', jobPath(queue, id)), { status: 200, body: { groups: [{ state: 'dead' }] } })
})

await t.test('a job that is released after its retention becomes a dead letter once', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...LETTERS, ...SHORT, partition_count: 1 })
  await send(queue, { body: 'held' }, { body: 'released' })
  // The first job keeps the group's start offset from passing the second.
  const [, released] = await cluster.receive(group, 'lock_seconds=600')
  await wait(70_000)
  await answer(group, released, 'release')
  await restart()
  await wait(600_000)
  const { jobs } = await cluster.ok('GET', `${group}/jobs?state=dead`)
  t.strictSame(bodies(jobs), ['released', 'held'])
})

await t.test('a job behind an open transaction is found', async (t) => {
  const { queue, group, topic } = await cluster.createQueue(FIFO)
  const end = await cluster.complete(openTransaction(nodes.localClient(1).as(BROKER), 'writer', topic, 1))
  const [id] = await send(queue, { body: 1 })
  t.has(await cluster.call('GET', jobPath(queue, id)), { status: 200, body: { groups: [{ state: 'waiting' }] } })
  await cluster.complete(end(false))
  t.strictSame([await drain(group), await states(queue, id)], [[1], ['done']])
})

await t.test('a dead job is not shown as done once its dead letter has expired', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...LETTERS, ...FIFO, expire: true })
  const [id] = await send(queue, { body: 'dead' })
  await rejectAll(group)
  // This message keeps the first one's segment for five more hours.
  nodes.node(1).clockSkewMs += 5 * HOUR_MS
  await cluster.logIn()
  const [later] = await send(queue, { body: 'later' })
  await drain(group)
  nodes.node(1).clockSkewMs += 68 * HOUR_MS
  await wait(DELETED_MS)
  await cluster.logIn()
  t.strictSame([await states(queue, id), await states(queue, later)], [['unknown'], ['done']])
  await cluster.ok('PATCH', queue, { retention_seconds: 100 * 3600 })
  t.strictSame(
    [await states(queue, id), await states(queue, later)],
    [['unknown'], ['done']],
    'with a longer retention',
  )
})
