// A queue is the same, whichever interface creates or reads it.

import t from 'tap'
import { ANY_REVISION, put } from '../../../../broker/coordinator/catalog/entries.ts'
import { QUEUES } from '../../../../service/queues/definition.ts'
import { wantsFairness } from '../../../../service/queues/fairness.ts'
import { joined } from '../../../broker/delivery/share/harness.ts'
import { QueueCluster } from '../../queues/queue-cluster.ts'
import { SqsClient } from './sqs-client.ts'

const cluster = await QueueCluster.start(1)
const sqs = await SqsClient.of(cluster)
const named = async (name: string) => (await cluster.ok('GET', `/queues?name=${name}`)).queues[0]
const stored = (id: string) => cluster.nodes.services(1).catalog.get(QUEUES, id).value
const statusOf = async (method: string, path: string, body: object) => (await cluster.call(method, path, body)).status

async function storeAsRelease06(id: string): Promise<void> {
  const { isFair, sqsGroup, ...settings } = stored(id).settings
  const change = put(QUEUES, id, { ...stored(id), settings }, ANY_REVISION)
  await cluster.complete(cluster.nodes.services(1).catalog.write([change]))
}

await t.test("REST with SQS's defaults gives what CreateQueue gives", async (t) => {
  const settingsOf = ({ id, name, kafka_topic, created, eff_date, updated, ...settings }) => settings
  for (const suffix of ['', '.fifo']) {
    const name = suffix.padStart(80, 'n')
    await sqs.createQueue(`theirs${suffix}`)
    await cluster.ok('POST', '/queues', { name, defaults: 'sqs' })
    t.strictSame(settingsOf(await named(name)), settingsOf(await named(`theirs${suffix}`)))
  }
  await cluster.ok('POST', '/queues', { name: 'own', defaults: 'sqs', time_wait: 7, max_attempts: 2 })
  const expected = { time_wait: 7, max_attempts: 2, retention_seconds: 345_600, fair: true, partition_count: 1 }
  t.has(await named('own'), expected)
})

await t.test('fairness is guessed only for an entry of release 0.6, until its next change', async (t) => {
  const alike = { ack_wait: 30, time_wait: 0, max_msg_size_byte: 2048, retention_seconds: 600 }
  const { id, queue } = await cluster.createQueue(alike, [{ name: 'sqs' }])
  t.equal(wantsFairness(stored(id)), null)
  await storeAsRelease06(id)
  t.equal(wantsFairness(stored(id)), true)
  await cluster.ok('PATCH', queue, { ack_wait: 5 })
  t.equal(stored(id).settings.isFair, true)
})

await t.test('SQS stays with its group when another is added', async (t) => {
  const { id, queue } = await cluster.createQueue({ name: 'mail' })
  const mail = sqs.queue('mail')
  await mail.send('old')
  await mail.ok('DeleteMessage', { ReceiptHandle: (await mail.receive())[0].ReceiptHandle })
  await storeAsRelease06(id)
  await cluster.ok('POST', `${queue}/groups`, { groups: [{ name: 'audit' }] })
  await mail.send('new')
  t.strictSame([await mail.bodies(), await mail.counts()], [['new'], [0, 1, 0]])

  await storeAsRelease06(id)
  t.equal(await mail.error('ReceiveMessage'), '400 UnsupportedOperation', 'nothing says which group it had')
  t.equal(await statusOf('PATCH', queue, { sqs_group: 'unknown' }), 400)
  await cluster.ok('PATCH', queue, { sqs_group: 'audit' })
  t.strictSame(await mail.counts(), [2, 0, 0])

  await cluster.ok('POST', `${queue}/groups`, { groups: [{ name: 'sqs' }] })
  t.equal((await named('mail')).sqs_group, 'sqs')
  t.equal(await statusOf('PATCH', queue, { sqs_group: 'a' }), 400)
})

await t.test('of groups that are created together, SQS takes the first shared one', async (t) => {
  await cluster.createQueue({ name: 'three' }, [{ name: 'all', mode: 'broadcast' }, { name: 'b' }, { name: 'a' }])
  t.equal((await named('three')).sqs_group, 'b')
})

await t.test('a change of a part of the back-off leaves the other parts alone', async (t) => {
  let backoff = { initial_delay: 5000, factor: 3, max_delay: 120_000, jitter: 0.3 }
  const { queue } = await cluster.createQueue({ backoff })
  const change = async (part: object) => (await cluster.ok('PATCH', queue, { backoff: part })).backoff
  for (const part of [{ initial_delay: 10_000 }, { factor: 4 }, { max_delay: 60_000 }, { jitter: 0 }]) {
    backoff = { ...backoff, ...part }
    t.strictSame(await change(part), backoff)
  }
  t.has(await change({ initial_delay: 90_000 }), { max_delay: 90_000 })
  t.equal(await change({ initial_delay: 0 }), undefined)
  t.equal(await statusOf('PATCH', queue, { backoff: { factor: 2 } }), 400)
})

await t.test('a field that cannot take effect is refused', async (t) => {
  const fixed = { name: 'fixed', queue_mode: 'NORMAL', partition_count: 2 }
  const { queue } = await cluster.createQueue(fixed)
  t.has(await cluster.ok('PATCH', queue, { ...fixed, of_an_sdk: 1 }), fixed)
  for (const body of [{ name: 'x' }, { queue_mode: 'FIFO' }, { partition_count: 3 }, { lock_seconds: 5 }]) {
    t.equal(await statusOf('PATCH', queue, body), 400, JSON.stringify(body))
  }
  for (const body of [{ partition_count: 4 }, { dead_letter_queue: 'fixed' }]) {
    t.equal(await statusOf('POST', '/queues', { name: 'refused', ...body }), 400, JSON.stringify(body))
  }
})

await t.test("Kafka's share consumers hold a record for the queue's lock, also after a restart", async (t) => {
  const { queue, group, groupId, topic } = await cluster.createQueue({ queue_mode: 'FIFO', ack_wait: 2 })
  await cluster.send(queue, ['job'])
  const member = await joined(cluster.nodes, await cluster.nodes.connect(1), groupId, 'm', [topic])
  t.equal((await cluster.complete(member.fetch({}))).records.length, 1)
  t.has(await cluster.receive(group, 'time_wait=5'), [{ delivery_count: 2 }])
  await cluster.ok('PATCH', queue, { ack_wait: 600 })
  await cluster.startNode(1)
  await cluster.ok('GET', queue)
  t.equal(cluster.nodes.services(1).shares.settingsOf(groupId).lockDurationMs, 600_000)
})

await t.test('a dead letter has the last reason through a restart, however the message ends', async (t) => {
  const endings = {
    expired: () => cluster.nodes.simulation.run(61_000),
    timeout: (group: string) => cluster.receive(group, 'lock_seconds=1'),
    failed: async (group: string) => cluster.ack(group, await cluster.receive(group), ['fail']),
  }
  for (const [cause, end] of Object.entries(endings)) {
    const { queue, group } = await cluster.createQueue({ max_attempts: 2, retention_seconds: 60 })
    await cluster.send(queue, ['job'])
    const [{ handler }] = await cluster.receive(group)
    await cluster.ok('POST', `${group}/ack`, { message: [{ handler, status: 'fail', reason: 'down' }] })
    await cluster.startNode(1)
    await end(group)
    t.has(await cluster.ok('GET', `${group}/deadletters?time_wait=30`), [{ origin: { cause, reason: 'down' } }])
  }
})

await t.test('an SQS worker that shortens its lock has failed, and one that extends it has timed out', async (t) => {
  for (const [cause, VisibilityTimeout] of Object.entries({ failed: 1, timeout: 6 })) {
    const { group } = await cluster.createQueue({ name: cause, max_attempts: 1, ack_wait: 5 })
    const queue = sqs.queue(cause)
    await queue.send('job')
    await queue.ok('ChangeMessageVisibility', {
      ReceiptHandle: (await queue.receive())[0].ReceiptHandle,
      VisibilityTimeout,
    })
    await cluster.nodes.simulation.run(7000)
    await queue.receive()
    t.has(await cluster.ok('GET', `${group}/deadletters`), [{ origin: { cause } }])
  }
})

await t.test('an acknowledgement takes the names that a receive and a send have for a lock and a delay', async (t) => {
  for (const entry of [
    { status: 'renew', ack_wait: 5 },
    { status: 'fail', delay_ms: 5000 },
  ]) {
    const { queue, group } = await cluster.createQueue({})
    await cluster.send(queue, ['job'])
    const [{ handler }] = await cluster.receive(group)
    await cluster.ok('POST', `${group}/ack`, { message: [{ handler, ...entry }] })
    const count = async () => (await cluster.receive(group, 'time_wait=4')).length
    t.strictSame([await count(), await count()], [0, 1], entry.status)
  }
})
