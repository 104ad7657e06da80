// What queues store since release 0.7: a paused group, cancelled and postponed messages, and a schedule. One build
// stores it and is killed, and another must honour it.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { reservePorts } from '../clients/brokers.ts'
import { eventually } from '../harness/until.ts'
import { queueAt } from './newer-data.ts'
import { serviceDataProperties } from './service-data.ts'
import { withBroker } from './turns.ts'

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
  const { api, groupPath, group, receive } = await queueAt(address, 'jobs')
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

export async function checkJobControls(writer: string, reader: string, root: string): Promise<void> {
  const port = await reservePorts(1)
  const [address, data, file] = [`127.0.0.1:${port}`, join(root, 'data'), join(root, 'resources.yaml')]
  writeFileSync(file, RESOURCES)
  const settings = [...serviceDataProperties(root, address, port), `milena.resources.file=${file}`]
  await withBroker(writer, data, 'SIGKILL', () => store(address), settings)
  await withBroker(reader, data, 'SIGTERM', () => resume(address), settings)
}
