// What queues store about jobs: de-duplication ids, locks and retry delays since release 0.3, and since 0.7 a paused
// group, cancelled and postponed messages, and a schedule. Since 0.9 there are limits, priorities and long
// delays, and an inlet has its cancellations in pages.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { logIn } from '../../clients/dms/session.ts'
import { eventually } from '../../harness/until.ts'
import { CURRENT } from '../builds.ts'
import { queueAt } from './declared.ts'
import { type Case, SERVICE, withBroker, withService } from './turns.ts'

const RESOURCES = `version: 1
queues: [{ name: jobs }, { name: ticks }]
`
const HOUR_MS = 3_600_000

async function store(address: string): Promise<void> {
  const { api, path, groupPath, send, receive } = await queueAt(address, 'jobs')
  await send('postponed')
  const [{ handler }] = await receive()
  await api.ok('POST', `${groupPath}/ack`, { message: [{ handler, status: 'release', delay_time: HOUR_MS }] })
  await api.ok('POST', `${groupPath}/pause`)
  const messages = [{ body: 'cancelled' }, { body: 'waiting' }].map((message) => ({ ...message, key: 'tenant' }))
  const sent = await api.ok('POST', `${path}/messages`, { messages, return_id: true })
  const cancelled = await api.ok('POST', `${path}/messages/cancel`, { ids: [sent.messages[0].id] })
  assert.equal(cancelled.messages[0].result, 'cancelled')

  const ticks = await queueAt(address, 'ticks')
  await api.ok('PUT', `${ticks.path}/schedules/often`, { cron: '* * * * * *', message: { body: 'tick' } })
  await eventually('the schedule has sent', async () => (await ticks.group()).available_messages > 0)
}

async function resume(address: string): Promise<void> {
  const startMs = Date.now()
  const { api, path, groupPath, group, receive } = await queueAt(address, 'jobs')
  assert.equal((await api.ok('GET', path)).expire, false, 'the default retention deletes no unfinished job')
  const poll = () => api.ok('GET', `${groupPath}/messages?max_msgs=10&time_wait=1`)
  assert.equal((await group()).paused, true)
  assert.deepEqual(await poll(), [])
  await api.ok('POST', `${groupPath}/resume`)
  const bodies = [...(await receive()), ...(await poll())].map(({ message }) => message.body)
  assert.deepEqual(bodies, ['waiting'])

  const ticks = await queueAt(address, 'ticks')
  const dueTimes: number[] = []
  await eventually('the schedule goes on', async () => {
    for (const { message } of await ticks.receive()) dueTimes.push(Date.parse(message.attributes.scheduled_at))
    return dueTimes.some((dueMs) => dueMs > startMs)
  })
  assert.deepEqual(dueTimes, [...new Set(dueTimes)], 'no due time is sent twice')
}

const settings = () => [...withService(), 'milena.resources.file=resources.yaml']

/** A fixture outlives any window, so this checks only that the stored starts do not hold the group up. */
export const groupLimits: Case<void> = {
  since: 9,
  async write({ checkout }) {
    writeFileSync('resources.yaml', RESOURCES)
    const use = async () => {
      const { api, groupPath, send, receive } = await queueAt(SERVICE, 'jobs')
      await api.ok('PUT', `${groupPath}/limits`, { rate: '2/31d', key_rate: '1/31d' })
      await send('started')
      await receive()
    }
    await withBroker(checkout, 'data', 'SIGKILL', use, settings())
  },
  check() {
    const use = async () => {
      const { api, path, groupPath, group } = await queueAt(SERVICE, 'jobs')
      assert.deepEqual((await group()).limits, { rate: '2/31d', key_rate: '1/31d' })
      await api.ok('POST', `${path}/messages`, { messages: [{ body: 'new', key: 'new' }] })
      const received = await api.ok('GET', `${groupPath}/messages?max_msgs=1&time_wait=10`)
      assert.equal(received.length, 1, 'the stored window is read, and leaves room')
    }
    return withBroker(CURRENT, 'data', 'SIGTERM', use, settings())
  },
}

export const priorities: Case<void> = {
  since: 9,
  async write({ checkout }) {
    writeFileSync('resources.yaml', RESOURCES)
    const use = async () => {
      const { api, path } = await queueAt(SERVICE, 'jobs')
      await api.ok('PATCH', path, { priorities: true, deduplication_window: 3600 })
      const messages = ['low', 'normal', 'high'].map((priority) => ({
        body: priority,
        priority,
        deduplication_id: priority,
      }))
      await api.ok('POST', `${path}/messages`, { messages })
    }
    await withBroker(checkout, 'data', 'SIGKILL', use, settings())
  },
  check() {
    const use = async () => {
      const { api, groupPath, settle } = await queueAt(SERVICE, 'jobs')
      assert.equal(await sendOnce('high'), true, 'a de-duplication id counts at every level')
      const bodies: string[] = []
      for (let count = 0; count < 3; count++) {
        const [received] = await api.ok('GET', `${groupPath}/messages?max_msgs=1&time_wait=10`)
        bodies.push(received.message.body)
        await settle(received, 'success')
      }
      assert.deepEqual(bodies, ['high', 'normal', 'low'])
    }
    return withBroker(CURRENT, 'data', 'SIGTERM', use, withService())
  },
}

export const jobControls: Case<void> = {
  since: 7,
  async write({ checkout }) {
    writeFileSync('resources.yaml', RESOURCES)
    await withBroker(checkout, 'data', 'SIGKILL', () => store(SERVICE), settings())
  },
  check: () => withBroker(CURRENT, 'data', 'SIGTERM', () => resume(SERVICE), settings()),
}

/** Expects the ids of three reminders, of which the first and the last are cancelled. */
export const reminders: Case<string[]> = {
  since: 9,
  write({ checkout }) {
    writeFileSync('resources.yaml', RESOURCES)
    const use = async () => {
      const { api, path } = await queueAt(SERVICE, 'jobs')
      const messages = [1, 2, 3].map((body) => ({ body, delay_time: 30 * 24 * HOUR_MS }))
      const sent = await api.ok('POST', `${path}/messages`, { messages, return_id: true })
      const ids: string[] = sent.messages.map(({ id }: { id: string }) => id)
      await api.ok('POST', `${path}/messages/cancel`, { ids: [ids[0], ids[2]] })
      return ids
    }
    return withBroker(checkout, 'data', 'SIGKILL', use, settings())
  },
  check(ids) {
    const use = async () => {
      const { api, path } = await queueAt(SERVICE, 'jobs')
      const states = ids.map(async (id) => (await api.ok('GET', `${path}/jobs/${id}`)).groups[0].state)
      assert.deepEqual(await Promise.all(states), ['cancelled', 'delayed', 'cancelled'])
      const { next_at: dueMs } = (await api.ok('GET', `${path}/jobs/${ids[1]}`)).groups[0]
      assert.equal(Math.round((dueMs - Date.now()) / (24 * HOUR_MS)), 30)
      assert.equal((await api.ok('POST', `${path}/messages/cancel`, { ids: [ids[1]] })).messages[0].result, 'cancelled')
      assert.equal((await api.ok('GET', path)).cancelled_messages, 3)
    }
    return withBroker(CURRENT, 'data', 'SIGTERM', use, settings())
  },
}

async function sendOnce(body: string): Promise<boolean> {
  const { api, path } = await queueAt(SERVICE, 'jobs')
  const { messages } = await api.ok('POST', `${path}/messages`, { messages: [{ body, deduplication_id: body }] })
  assert.equal(messages[0].state, 0)
  return messages[0].duplicate === true
}

/** Expects the handle of the locked message. */
export const attempts: Case<string> = {
  since: 3,
  write({ checkout }) {
    const use = async () => {
      const session = await logIn(SERVICE)
      const { path } = await session.createQueue({ name: 'jobs', deduplication_window: 3600 })
      await session.createGroup(path, { name: 'workers' })
      const { api, groupPath, receive } = await queueAt(SERVICE, 'jobs')
      const answer = async (body: string, fields: object): Promise<string> => {
        assert.equal(await sendOnce(body), false)
        const [{ handler }] = await receive()
        await api.ok('POST', `${groupPath}/ack`, { message: [{ handler, ...fields }] })
        return handler
      }
      await answer('retried', { status: 'fail', delay_time: HOUR_MS })
      return await answer('locked', { status: 'renew', lock_seconds: 3600 })
    }
    return withBroker(checkout, 'data', 'SIGKILL', use, withService())
  },
  check(handler) {
    const use = async () => {
      // The ids of an older queue still count once it has priorities.
      const older = await queueAt(SERVICE, 'jobs')
      await older.api.ok('PATCH', older.path, { priorities: true })
      const duplicates = [await sendOnce('retried'), await sendOnce('locked'), await sendOnce('new')]
      assert.deepEqual(duplicates, [true, true, false])
      const { api, groupPath, receive, settle } = await queueAt(SERVICE, 'jobs')
      const received = [...(await receive()), ...(await api.ok('GET', `${groupPath}/messages?time_wait=1`))]
      const bodies = received.map(({ message }) => message.body)
      assert.deepEqual(bodies, ['new'])
      assert.equal((await settle({ handler }, 'success')).success, 1)
    }
    return withBroker(CURRENT, 'data', 'SIGTERM', use, withService())
  },
}
