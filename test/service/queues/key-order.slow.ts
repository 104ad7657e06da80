import t from 'tap'
import { MAX_RANGES } from '../../../broker/delivery/share/order/key-index.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { ACCEPT } from '../../../protocol/share-record-state.ts'
import { batch, joined } from '../../broker/delivery/share/harness.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

const FIFO = { queue_mode: 'FIFO' }
const cluster = await QueueCluster.start(1, { 'milena.queues.max.per.project': '100' })

/** The key of `a1` is `a`; a body that begins with a digit has none. */
const keyOf = (body: string) => /^[a-z]+/.exec(body)?.[0]

function send(queue: string, sent: string, extra = {}, on = cluster) {
  const messages = sent.split(' ').map((body) => ({ body, key: keyOf(body), ...extra }))
  return on.ok('POST', `${queue}/messages`, { messages })
}

const receive = (group: string, count = 10, query = '') =>
  cluster.receive(group, `max_msgs=${count}&time_wait=1&${query}`)

/** As a Kafka producer, which sets the record's key, and with `isOrdered` the header too. */
async function produce(topic: string, sent: readonly string[], isOrdered: boolean) {
  const client = await cluster.nodes.connect(1)
  for (let at = 0; at < sent.length; at += 5000) {
    const records = sent.slice(at, at + 5000).map((body) => {
      const key = Buffer.from(keyOf(body)!)
      return { key, value: Buffer.from(`"${body}"`), headers: isOrdered ? [{ key: 'dms.key', value: key }] : [] }
    })
    await client.produce(topic, buildBatch({ timestamp: 0, records }))
  }
}

await t.test('a key has one response at a time, and the others go on', async (t) => {
  const { queue, group } = await cluster.createQueue(FIFO)
  await send(queue, 'a1 b1 1 a2 a3 2 b2 c1')
  const first = await receive(group, 2)
  t.strictSame(bodies(first), ['a1', 'a2'], 'a response takes as much of the oldest key as it can')
  t.match(first[0], { message: { key: 'a' } })
  const [second, third] = [await receive(group, 1), await receive(group, 1)]
  t.strictSame(bodies([...second, ...third]), ['b1', '1'])
  t.strictSame(bodies(await receive(group)), ['c1'], 'messages without a key wait for each other')
  await cluster.ack(group, first.slice(0, 1))
  t.strictSame(await receive(group), [], 'a2 is still locked')
  await cluster.ack(group, [...third, first[1]!], ['success', 'fail'])
  t.strictSame(bodies(await receive(group)), ['a2', 'a3', '2'])
  const waiting = cluster.begin('GET', `${group}/messages?time_wait=20`)
  await cluster.nodes.simulation.run(1000)
  await cluster.ack(group, second)
  t.strictSame(bodies((await cluster.complete(waiting)).body), ['b2'], 'a waiting receive is woken')
})

await t.test('a message that returns takes none along from behind a locked one of its key', async (t) => {
  const { queue, group } = await cluster.createQueue(FIFO)
  await send(queue, 'a1 a2 a3')
  const first = await receive(group, 2)
  await cluster.ack(group, first.slice(0, 1), ['fail'])
  t.strictSame(bodies(await receive(group)), ['a1'])
})

await t.test('the record keys of a Kafka producer order nothing without the header', async (t) => {
  const { group, topic } = await cluster.createQueue(FIFO)
  await produce(topic, ['a1', 'b1', 'a2'], false)
  const first = await receive(group, 2)
  t.strictSame(bodies(first), ['a1', 'b1'])
  t.notOk('key' in first[0]!.message)
  t.strictSame(await receive(group), [])
  const { partitions } = await cluster.ok('GET', `${group}/locks`)
  t.match(partitions[0], { next_offset: 2, locked: 2, returned: 0, blocked_by: 'fifo_order' })
})

await t.test('a blocked key holds back no other within the look-ahead', async (t) => {
  const { queue, group, topic } = await cluster.createQueue(FIFO)
  await produce(topic, Array(MAX_RANGES + 10_000).fill('a'), true)
  await send(queue, 'b1')
  t.strictSame(bodies(await receive(group, 1)), ['a'])
  t.strictSame(bodies(await receive(group, 1)), ['b1'], 'consecutive messages of a key count as one range')
  const alternating = Array.from({ length: MAX_RANGES - 2 }, (_, at) => (at % 2 === 0 ? 'a' : 'c'))
  await produce(topic, alternating, true)
  await send(queue, 'd1')
  const held = await receive(group, 1)
  t.strictSame(bodies(held), ['c'])
  t.strictSame(await receive(group), [], 'the look-ahead is full')
  await cluster.ack(group, held)
  t.strictSame(bodies([...(await receive(group, 1)), ...(await receive(group, 1))]), ['c', 'd1'])
})

await t.test('a message that always fails leaves every other response to the other keys', async (t) => {
  const { queue, group } = await cluster.createQueue(FIFO)
  await send(queue, 'a1 a2 b1 c1')
  const seen: unknown[] = []
  for (let round = 0; round < 8; round++) {
    const received = await receive(group, 1)
    seen.push(...bodies(received))
    await cluster.ack(group, received, [seen.at(-1) === 'a1' ? 'fail' : 'success'])
  }
  t.strictSame(seen, ['a1', 'a1', 'a1', 'b1', 'a1', 'c1', 'a1', 'a1'])
})

await t.test('a key waits for its retry, and stays with a message through the dead letters', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...FIFO, redrive_policy: 'enable', max_consume_count: 2 })
  await send(queue, 'a1 a2 b1')
  const [{ handler }] = await receive(group, 1)
  await cluster.ok('POST', `${group}/ack`, { message: [{ handler, status: 'fail', delay_time: 60_000 }] })
  await cluster.startNode(1)
  await cluster.nodes.simulation.run(3000)
  const other = await receive(group)
  t.strictSame(bodies(other), ['b1'], 'also after a restart')
  await cluster.ack(group, other)
  await cluster.nodes.simulation.run(60_000)
  const retried = await receive(group)
  t.strictSame(bodies(retried), ['a1'])
  await cluster.ack(group, retried, ['fail'])
  const next = await receive(group)
  t.strictSame(bodies(next), ['a2'])
  const { messages } = await cluster.ok('POST', `${group}/deadletters/search`, { whole: true })
  t.match(messages, [{ message: { body: 'a1', key: 'a' } }])
  t.match(await cluster.ok('POST', `${group}/deadletters/resend`, {}), { resent: 1 })
  t.strictSame(await receive(group), [], 'the resent message is behind a2')
  await cluster.ack(group, next)
  t.match(await receive(group), [{ message: { body: 'a1', key: 'a' } }])
})

await t.test('a key stays blocked through a restart, and begins again after a reset', async (t) => {
  const { queue, group } = await cluster.createQueue(FIFO)
  await send(queue, 'a1 b1 a2 b2')
  await receive(group, 1)
  await cluster.ack(group, await receive(group, 1))
  await cluster.startNode(1)
  await cluster.nodes.simulation.run(3000)
  const two = async () => bodies([...(await receive(group, 1)), ...(await receive(group, 1))])
  t.strictSame(await two(), ['b2'])
  await cluster.ok('POST', `${group}/reset-message-offset`, { position: 'begin' })
  t.strictSame(await two(), ['a1', 'b1'])
})

await t.test('a sender that has not learned of a new delay finds the messages that wait', async (t) => {
  const { queue, topic } = await cluster.createQueue({ ...FIFO, delay_time: 5000 })
  const { order } = cluster.nodes.services(1).delay
  const ask = () => cluster.complete(order.before(topic, [Buffer.from('a'), Buffer.from('b')], 0))
  await ask()
  t.ok(order.hasLease(topic))
  await send(queue, 'a1')
  t.strictSame((await ask()).dueTimes.map(Boolean), [true, false])
  t.notOk(order.hasLease(topic))
  await cluster.nodes.simulation.run(5000)
  t.has(await ask(), { dueTimes: [0, 0], isLeased: true })
})

await t.test('keys work with labels, broadcast and delay', async (t) => {
  const definitions = [
    { name: 'eu', tags: ['eu'] },
    { name: 'all', mode: 'broadcast' },
  ]
  const { queue, groups } = await cluster.createQueue(FIFO, definitions)
  await send(queue, 'a0', { tags: ['eu'], delay_time: 20_000 })
  await send(queue, 'a1 b1', { tags: ['us'] })
  await send(queue, 'a2 a3 b2', { tags: ['eu'] })
  const labelled = (count: number) => receive(groups[0]!, count, 'tag=eu')
  const first = await labelled(1)
  t.strictSame(bodies([...first, ...(await labelled(10))]), ['a2', 'b2'])
  for (const name of ['x', 'y']) {
    const next = () => receive(groups[1]!, 1, `client_id=${name}`)
    t.strictSame(bodies([...(await next()), ...(await next()), ...(await next())]), ['a1', 'b1'])
  }
  await cluster.nodes.simulation.run(20_000)
  await cluster.ack(groups[0]!, first)
  t.strictSame(bodies(await labelled(10)), ['a3', 'a0'], 'a delayed message takes its place when it is due')
})

await t.test("Kafka's share consumers get the keys that nobody holds", async (t) => {
  const { queue, group, groupId, topic } = await cluster.createQueue(FIFO)
  await send(queue, 'a1 b1 a2 b2')
  const held = await receive(group, 1)
  const member = await joined(cluster.nodes, await cluster.nodes.connect(1), groupId, 'm', [topic])
  const fetch = async () => (await cluster.complete(member.fetch())).records
  const records = await fetch()
  t.strictSame(
    records.map(({ value }) => value),
    ['"b1"', '"b2"'],
  )
  await send(queue, 'b3')
  await cluster.ack(group, held)
  t.strictSame(bodies(await receive(group)), ['a2'])
  await cluster.complete(member.acknowledge(records[0]!.topicId, 0, [batch(1, 1, ACCEPT), batch(3, 3, ACCEPT)]))
  t.strictSame(bodies(await receive(group)), ['b3'])
})

await t.test('a lock that a new leader takes over blocks its key', async (t) => {
  const three = await QueueCluster.start(3)
  const { queue, group, topic } = await three.createQueue(FIFO)
  await send(queue, 'a1 a2 b1', {}, three)
  const [{ handler }] = await three.receive(group, 'max_msgs=1&ack_wait=300')
  const { topics } = await (await three.nodes.connect(1)).request('Metadata', 12, { topics: [{ name: topic }] })
  await three.startNode(topics[0].partitions[0].leaderId)
  await three.nodes.simulation.run(20_000)
  await three.ok('POST', `${group}/ack`, { message: [{ handler, status: 'renew', lock_seconds: 60 }] })
  t.strictSame(bodies(await three.receive(group)), ['b1'])
  await three.ack(group, [{ handler }])
  t.strictSame(bodies(await three.receive(group)), ['a2'])
})
