// What the console relies on for a job: its state after a retry or a discard, also if the leader changes meanwhile,
// whether it can be cancelled, and its address.

import t from 'tap'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { deadLetterName } from '../../../service/queues/definition.ts'
import { ID_HEADER, textHeader } from '../../../service/queues/message-format.ts'
import { jobClient, jobPath, LETTERS } from './job-client.ts'
import { QueueCluster } from './queue-cluster.ts'

const cluster = await QueueCluster.start(3, {
  'share.coordinator.state.topic.replication.factor': '3',
  'offsets.topic.replication.factor': '3',
})
const { nodes } = cluster
const { wait, receive, status, send, answer, drain, cancel } = jobClient(cluster)
const chosen = (...offsets: number[]) => ({ messages: offsets.map((message_offset) => ({ message_offset })) })

/** The body of each job is the offset of its dead letter. */
async function withDeadJobs(count: number) {
  const created = await cluster.createQueue({ ...LETTERS, partition_count: 1 })
  const ids = await send(created.queue, ...Array.from({ length: count }, (_, body) => ({ body })))
  for (const job of await receive(created.group)) await answer(created.group, job, 'reject')
  const outcomes = async () => {
    const all: string[] = []
    for (const id of ids) {
      const { state, deadletter_offset: offset, deadletter_removed: isRemoved } = await status(created.queue, id)
      all.push(state === 'dead' && isRemoved && offset === undefined ? 'discarded' : state)
    }
    return all
  }
  return { ...created, ids, outcomes }
}

await t.test('a job between dead ones follows its retry, and its neighbour follows its discard', async (t) => {
  const { group, outcomes } = await withDeadJobs(4)
  await cluster.ok('POST', `${group}/deadletters/resend`, chosen(1))
  t.strictSame(await outcomes(), ['dead', 'waiting', 'dead', 'dead'])
  t.strictSame(await drain(group), [1])
  await cluster.ok('POST', `${group}/deadletters/discard`, chosen(2))
  t.strictSame(await outcomes(), ['dead', 'done', 'discarded', 'dead'])
})

await t.test('a job whose id is a dot segment is found, and a bad name is explained in words', async (t) => {
  const { queue, topic } = await cluster.createQueue({ partition_count: 1 })
  const leader = nodes.services(nodes.services(1).router.leaderOf(topic, 0))
  const ids = ['.', '..', '=.']
  const records = ids.map((id) => ({ key: null, value: Buffer.from('1'), headers: [textHeader(ID_HEADER, id)] }))
  leader.replicas.partition(topic, 0).appendAsLeader(buildBatch({ timestamp: 1, records }), 'client')
  await wait(1000)
  for (const [at, segment] of ['=.', '=..', '%3D.'].entries()) {
    t.match(await cluster.ok('GET', `${queue}/jobs/${segment}`), { message_id: ids[at], message_offset: at })
  }
  const { body } = await cluster.call('PUT', `${queue}/schedules/a%20b`, { cron: '* * * * *', message: { body: 1 } })
  t.equal(body.message, 'Invalid request path: schedule_name can have only letters, digits, _ and -.')
})

await t.test('a job is cancellable exactly if its cancellation succeeds', async (t) => {
  const groups = [{ name: 'a' }, { name: 'b' }, { name: 'filtered', tags: ['other'] }]
  const { queue, group } = await cluster.createQueue({ ...LETTERS, partition_count: 1 }, groups)
  const ids = await send(queue, ...[0, 1, 2, 3, 4, 5].map((body) => ({ body })), { body: 6, delay_time: 600_000 })
  const [done, dead, redriven, failing] = await receive(group, 5)
  await answer(group, done, 'success')
  await answer(group, dead, 'reject')
  await answer(group, redriven, 'reject')
  await answer(group, failing, 'fail')
  await cluster.ok('POST', `${group}/deadletters/resend`, chosen(1))
  const isCancellable = async (id: string) => (await cluster.ok('GET', jobPath(queue, id))).cancellable
  for (const [at, expected] of [false, false, true, true, false, true, true].entries()) {
    const id = ids[at]!
    const seen = [await isCancellable(id), await cancel(queue, id), await isCancellable(id)]
    t.strictSame(seen, [expected, [expected ? 'cancelled' : 'too_late'], false], `job ${at}`)
  }
})

/** A queue whose dead letters are led by a node other than the first, which is the controller. */
async function withMortalLeader(count: number) {
  for (let attempt = 0; attempt < 20; attempt++) {
    const created = await withDeadJobs(count)
    const { config, router } = nodes.services(1)
    const leaderOf = () => router.leaderOf(deadLetterName(config, created.groupId), 0)
    if (leaderOf() !== 1) return { ...created, leaderOf }
  }
  throw new Error('the first node leads every queue')
}

for (const operation of ['resend', 'discard']) {
  for (const afterMs of [1, 5, 10, 20]) {
    await t.test(`a ${operation} whose leader is killed after ${afterMs} ms takes each chosen job once`, async (t) => {
      const { queue, group, outcomes, leaderOf } = await withMortalLeader(4)
      const leader = leaderOf()
      const path = `${group}/deadletters/${operation}`
      const first = cluster.begin('POST', path, chosen(1, 2))
      await wait(afterMs)
      nodes.node(leader).kill()
      t.comment((await cluster.complete(first)).text)
      await wait(60_000)
      t.not(leaderOf(), leader)
      // A user repeats a call that has failed, or whose response was lost.
      await cluster.ok('POST', path, chosen(1, 2))
      const [before, after] = operation === 'resend' ? ['waiting', 'done'] : ['discarded', 'discarded']
      t.strictSame(await outcomes(), ['dead', before, before, 'dead'])
      t.strictSame(await drain(group), operation === 'resend' ? [1, 2] : [])
      await cluster.startNode(leader)
      await wait(10_000)
      t.strictSame(await outcomes(), ['dead', after, after, 'dead'])
      t.equal((await cluster.counters(queue))[0]!.availableDead, 2)
      await cluster.ok('DELETE', queue)
    })
  }
}
