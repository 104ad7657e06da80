// Queues on a simulated node whose pools of memory are full.

import t from 'tap'
import { bodies, QueueCluster } from './queue-cluster.ts'

const FIFO = { queue_mode: 'FIFO' }
const MIB = 1024 * 1024
let heapSize = 1024 * MIB
const cluster = await QueueCluster.start(1, {}, { maxSize: () => heapSize, oldSize: () => 0, collect: () => {} })
const { simulation } = cluster.nodes
const services = cluster.nodes.services(1)
const many = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at))

/** The key of `3:7` is `3`. Resolves to the ids. */
async function send(queue: string, sent: readonly string[], extra = {}): Promise<string[]> {
  const messages = sent.map((body) => ({ body, key: body.split(':')[0], ...extra }))
  return (await cluster.ok('POST', `${queue}/messages`, { messages, return_id: true })).messages.map(({ id }) => id)
}

async function drain(group: string): Promise<string[]> {
  const all: string[] = []
  for (let round = 0; round < 200; round++) {
    const received = await cluster.receive(group, 'time_wait=1&max_msgs=10')
    if (received.length === 0) break
    all.push(...(bodies(received) as string[]))
    await cluster.ack(group, received)
  }
  return all
}

const byKey = (all: readonly string[]) => ({ ...Object.groupBy(all, (body) => body.split(':')[0]!) })

function fill(t, pool: { limit: number }): void {
  const { limit } = pool
  pool.limit = 0
  t.teardown(() => Object.assign(pool, { limit }))
}

await t.test('a FIFO group without room keeps its order, and gets all but the cancelled messages', async (t) => {
  const { queue, group } = await cluster.createQueue(FIFO)
  const sent = many(200, (at) => `${at % 40}:${at}`)
  const later = ['0:due', '1:cancelled']
  const ids = [...(await send(queue, sent)), ...(await send(queue, later, { delay_time: 60_000 }))]
  const cancel = (places: number[]) =>
    cluster.call('POST', `${queue}/messages/cancel`, { ids: places.map((at) => ids[at]) })
  const cancelled = [0, 41, 199, 201]
  t.strictSame(
    (await cancel(cancelled)).body.messages.map(({ result }) => result),
    many(4, () => 'cancelled'),
  )
  fill(t, services.shares.memory)
  for (const place of [5, 200]) t.match(await cancel([place]), { status: 400, text: /memory is full/ })
  t.match(await cancel([41]), { status: 200, text: /"cancelled"/ }, 'a cancellation can be repeated')
  const held = await cluster.receive(group, 'time_wait=1&max_msgs=500')
  t.ok(held.length > 0 && held.length <= 10, `${held.length} messages are in flight`)
  await cluster.ack(
    group,
    held,
    many(held.length, () => 'fail'),
  )
  await simulation.run(60_000)
  t.strictSame(byKey(await drain(group)), byKey([...sent, ...later].filter((_, at) => !cancelled.includes(at))))
})

await t.test('keys for which an inlet has no room stay in order when the delay is removed', async (t) => {
  const { queue, group } = await cluster.createQueue({ ...FIFO, delay_time: 60_000 })
  const { memory } = services.delay.forwarders!
  const rounds = many(4, (round) => many(50, (key) => `${key}:${round}`))
  await send(queue, rounds[0]!.slice(0, 10))
  const { used } = memory
  fill(t, memory)
  await send(queue, [...rounds[0]!.slice(10), ...rounds[1]!])
  t.ok(memory.used - used < 50 * 144, 'the further keys take no slots of their own')
  await cluster.ok('PATCH', queue, { delay_time: 0 })
  await send(queue, rounds[2]!)
  t.strictSame(await drain(group), [])
  await simulation.run(60_000)
  await send(queue, rounds[3]!)
  t.strictSame(byKey(await drain(group)), byKey(rounds.flat()))
})

await t.test('a project whose definitions fill its part of the heap adds no more, while others do', async (t) => {
  const other = await cluster.admin.addUser('ada', 'full', 'other')
  const { queue, group } = await cluster.createQueue({})
  // An eighth of a quarter of this heap is 256 KiB.
  heapSize = 8 * MIB
  const schedule = (name: string) =>
    cluster.call('PUT', `${queue}/schedules/${name}`, { cron: '@daily', message: { body: 'x'.repeat(8000) } })
  const statuses: number[] = []
  for (let number = 0; number < 10; number++) statuses.push((await schedule(`s${number}`)).status)
  t.match(statuses.join(), /^(20[01],){6,7}(400,?)+$/)
  const created: number[] = []
  for (let number = 0; number < 12; number++)
    created.push((await cluster.call('POST', '/queues', { name: `n${number}` })).status)
  t.equal(created.at(-1), 400)
  const policies = many(20, () => ({ users: ['*'], actions: ['DMS:GetQueue'] }))
  t.match(await cluster.call('PUT', `${queue}/policies`, { policies }), { status: 400, text: /its part of the memory/ })
  await cluster.send(queue, [1])
  t.strictSame(bodies(await cluster.receive(group, 'time_wait=1')), [1])
  await cluster.ok('POST', `${group}/pause`)
  await cluster.createQueue({}, undefined, { as: other })
  for (const name of ['s0', 's1']) await cluster.ok('DELETE', `${queue}/schedules/${name}`)
  t.ok((await schedule('again')).status < 300)
})
