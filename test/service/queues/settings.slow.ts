// The settings of a queue, large messages, retention and purging.

import t from 'tap'
import { ANY_REVISION, put } from '../../../broker/coordinator/catalog/entries.ts'
import { QUEUES } from '../../../service/queues/definition.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

const MIB = 1024 * 1024
const REDRIVE = { redrive_policy: 'enable', max_consume_count: 1 }

const cluster = await QueueCluster.start(1)
const { simulation } = cluster.nodes
const poll = async (group: string) => bodies(await cluster.receive(group, 'time_wait=1'))

async function rewrite(id: string, change: (queue: object) => object): Promise<void> {
  const { catalog } = cluster.nodes.services(1)
  await cluster.complete(catalog.write([put(QUEUES, id, change(catalog.get(QUEUES, id).value), ANY_REVISION)]))
}

await t.test('settings are stored, shown and changed one by one', async (t) => {
  const settings = {
    ack_wait: 43_200,
    time_wait: 0,
    delay_time: 900_000,
    max_msg_size_byte: MIB,
    retention_seconds: 1_209_600,
    backoff: { initial_delay: 1000, factor: 1.5, max_delay: 60_000, jitter: 0.2 },
    deduplication_window: 600,
    deduplicate_by_content: true,
    redrive_policy: 'enable',
    max_attempts: 1000,
  }
  const { queue, topic, groupId } = await cluster.createQueue(settings)
  await cluster.startNode(1)
  const shown = await cluster.ok('GET', queue)
  t.has(shown, { ...settings, reservation: 20_160, updated: shown.created })
  const { config, shares } = cluster.nodes.services(1)
  t.equal(config.logConfigFor(topic).retentionMs, 1_209_600_000)
  t.equal(config.logConfigFor(`dlq.${groupId}`).retentionMs, 1_209_600_000)
  t.equal(shares.settingsOf(groupId).maxDeliveryCount, 1000)
  const changed = await cluster.ok('PATCH', queue, { ack_wait: 0, backoff: { initial_delay: 0 } })
  t.has(changed, { ack_wait: 0, delay_time: 900_000, max_attempts: 1000 })
  t.equal(changed.backoff, undefined)
  t.ok(changed.updated > shown.updated)
  for (const body of [
    { ack_wait: 43_201 },
    { retention_seconds: 59 },
    { max_msg_size_byte: MIB + 1 },
    { max_attempts: 1001 },
    { max_consume_count: 101 },
    { max_attempts: 1, max_consume_count: 1 },
    { backoff: { initial_delay: 2, max_delay: 1 } },
  ]) {
    t.equal((await cluster.call('PATCH', queue, body)).status, 400, JSON.stringify(body))
  }
})

await t.test('entries that release 0.2 has written or changed mean what they meant there', async (t) => {
  const { id, queue } = await cluster.createQueue({ queue_mode: 'KAFKA_HA', retention_seconds: 90 })
  await rewrite(id, (stored) => ({ ...stored, retentionHours: 5 }))
  t.has(await cluster.ok('GET', queue), { retention_seconds: 18_000 })
  await rewrite(id, ({ settings: _, ...stored }) => stored)
  t.has(await cluster.ok('GET', queue), { retention_hours: 5, ack_wait: 30, max_msg_size_byte: MIB / 2 })
})

await t.test('the routes of DMS show a name and tags that only another API can give', async (t) => {
  const { id, queue } = await cluster.createQueue({})
  const name = `${'n'.repeat(75)}.fifo`
  const tags = Array.from({ length: 50 }, (_, at) => ({ key: `k${at}`, value: `a=b/${'c'.repeat(250)}` }))
  await rewrite(id, (stored) => ({ ...stored, name, tags }))
  t.has(await cluster.ok('GET', `/queues?name=${name}`), { total: 1 })
  t.strictSame((await cluster.ok('GET', `/queue/${id}/tags`)).tags, tags)
  const set = (key: string) =>
    cluster.call('POST', `/queue/${id}/tags/action`, { action: 'create', tags: [{ key, value: '' }] })
  t.strictSame([(await set('k0')).status, (await set('new')).status], [204, 400])
  await cluster.ok('DELETE', queue)
})

await t.test('a message of 1 MiB passes a delay, a dead letter queue and a move task, and can be read', async (t) => {
  const large = { max_msg_size_byte: MIB }
  const target = await cluster.createQueue(large)
  const { queue, group } = await cluster.createQueue({ ...large, dead_letter_queue_id: target.id, max_attempts: 1 })
  const body = Buffer.from(cluster.nodes.services(1).host.random.fill(new Uint8Array(MIB)))
    .toString('base64')
    .slice(0, MIB - 2)
  await cluster.ok('POST', `${queue}/messages`, { messages: [{ body, delay_time: 1000 }] })
  const received = await cluster.receive(group, 'time_wait=10')
  t.ok(received[0].message.body === body)
  await cluster.ack(group, received, ['fail'])
  await simulation.run(1000)
  const found = await cluster.ok('POST', `${target.queue}/messages/search`, { whole: true })
  t.ok(found.messages[0].message.body === body)
  t.ok((await cluster.call('POST', `${target.queue}/messages/export`, {})).text.includes(body))
  await cluster.ok('POST', `${target.queue}/move-tasks`, {})
  t.ok((await cluster.receive(group, 'time_wait=10'))[0].message.body === body)
})

for (const queue_mode of ['NORMAL', 'FIFO']) {
  await t.test(
    `a ${queue_mode} queue neither delivers nor counts a message that is older than its retention`,
    async (t) => {
      const { queue, group } = await cluster.createQueue({ queue_mode, retention_seconds: 60 })
      await cluster.send(queue, ['failed', 'unseen'])
      await cluster.ack(group, await cluster.receive(group, 'max_msgs=1'), ['fail'])
      await cluster.ok('POST', `${queue}/messages`, { messages: [{ body: 'delayed', delay_time: 100_000 }] })
      await simulation.run(58_000)
      await cluster.send(queue, ['young'])
      await simulation.run(3000)
      t.match(await cluster.counters(queue), [{ available: 1 }])
      const received = await cluster.receive(group)
      t.strictSame(bodies(received), ['young'])
      await cluster.ack(group, received)
      t.strictSame(bodies(await cluster.receive(group, 'time_wait=60')), ['delayed'])
    },
  )

  await t.test(`a purge empties a ${queue_mode} queue for good`, async (t) => {
    const { queue, group } = await cluster.createQueue({ queue_mode, ...REDRIVE })
    await cluster.ok('POST', `${queue}/purge`)
    await cluster.send(queue, ['dead', 'locked', 'waiting'])
    await cluster.ack(group, await cluster.receive(group, 'max_msgs=1'), ['fail'])
    t.strictSame(bodies(await cluster.receive(group, 'max_msgs=1&ack_wait=15')), ['locked'])
    const delayed = (body: string) => ({ messages: [{ body, delay_time: 20_000 }] })
    await cluster.ok('POST', `${queue}/messages`, delayed('delayed'))
    t.equal((await cluster.call('POST', `${queue}/purge`)).status, 204)
    t.match(await cluster.ok('GET', queue), { delayed_messages: 0 })
    t.match(await cluster.counters(queue), [{ available: 0, availableDead: 0 }])
    t.strictSame((await cluster.ok('POST', `${queue}/delayed/search`, {})).messages, [])
    await cluster.send(queue, ['new'])
    await cluster.ok('POST', `${queue}/messages`, delayed('new and delayed'))
    const received = await cluster.receive(group)
    t.strictSame(bodies(received), ['new'])
    await cluster.ack(group, received)
    await cluster.startNode(1)
    await simulation.run(30_000)
    t.strictSame(await poll(group), ['new and delayed'])
    t.strictSame(await poll(group), [])
  })
}

await t.test('only a user of the project with the role full purges', async (t) => {
  const { queue } = await cluster.createQueue({})
  await cluster.ok('PUT', `${queue}/policies`, { policies: [{ effect: 'Allow', users: ['*'], actions: ['DMS:*'] }] })
  for (const as of [
    await cluster.admin.addUser('worker', 'user'),
    await cluster.admin.addUser('guest', 'full', 'other'),
  ]) {
    t.equal((await cluster.call('POST', `${queue}/purge`, undefined, { as })).status, 403)
  }
})
