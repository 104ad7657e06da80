// Priorities through the library.

import { Queue } from 'milena/jobs'
import t from 'tap'
import { until } from '../harness/until.ts'
import { startSetting } from './setting.ts'

const { connection, rest, newQueue, newWorker, newProxy } = await startSetting(t)

t.test(
  'a queue that exists takes priorities after one change, and refuses only the jobs that have one before',
  async (t) => {
    const queue = await newQueue()
    const sends = await Promise.allSettled([undefined, 'low', 'high'].map((priority) => queue.send(1, { priority })))
    t.has(sends, [{ status: 'fulfilled' }, { reason: { status: 400 } }, { reason: { status: 400 } }])
    await t.rejects(queue.create({ priorities: true }), /priorities is false, not true/)
    await rest(`/${queue.name}`, { priorities: true }, 'PATCH')
    for (const priority of ['low', 'high']) await queue.send(1, { priority })
    const priorities: string[] = []
    newWorker(t, queue, ({ priority }) => priorities.push(priority))
    await until('three jobs have run', () => priorities.length === 3)
    t.strictSame(priorities, ['high', 'normal', 'low'])
  },
)

t.test('create and a schedule take priorities, and a bad one is refused', async (t) => {
  await using queue = new Queue('urgent', { connection })
  t.equal(await queue.create({ priorities: true }), true)
  t.equal(await queue.create({ priorities: true }), false)
  await queue.setSchedule('nightly', 1, { cron: '0 0 * * *', priority: 'low' })
  t.equal((await rest('/urgent/schedules/nightly')).message.priority, 'low')
  for (const priority of [1, 'urgent', null]) {
    await t.rejects(queue.send(1, { priority }), /must be 'high', 'normal' or 'low'/)
  }
})

t.test('create rejects if the node ignores priorities, as one of 0.8 does', async (t) => {
  const urls = await newProxy(({ body }) => [body === '' ? 200 : 201, '{"id": "1", "name": "old"}'])
  await using queue = new Queue('old', { connection: { ...connection, urls } })
  await t.rejects(queue.create({ priorities: true }), /created without priorities/)
})

t.test('an urgent send passes the sends that wait in the process', async (t) => {
  const queue = await newQueue({ priorities: true })
  const stored: string[] = []
  const send = (priority) => queue.send(1, { priority }).then(() => stored.push(priority))
  await Promise.all([...Array.from({ length: 1200 }, () => send('low')), send('high')])
  t.strictSame([stored.indexOf('high'), stored.length], [0, 1201])
})
