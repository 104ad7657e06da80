// The features of jobs that the latest release lacks, on a cluster that is being upgraded.

import assert from 'node:assert/strict'
import { logIn } from '../clients/dms/session.ts'
import type { Json } from '../clients/instances/service.ts'
import { eventually } from '../harness/until.ts'
import { queueAt } from './stored/declared.ts'

const NAME = 'new-features'
const DAY_MS = 86_400_000
const REFUSAL = /all nodes/

const inMonth = () => new Date(Date.now() + 30 * DAY_MS).toISOString()
const statesOf = ({ api, path }: Queue, ids: readonly string[]) =>
  Promise.all(ids.map(async (id) => (await api.ok('GET', `${path}/jobs/${id}`)).groups[0].state))

type Queue = Awaited<ReturnType<typeof queueAt>>
type Call = readonly [method: string, path: string, body: object]

/** Their keys are equal, so the messages are neighbours in one partition. Resolves to their ids. */
async function send({ api, path }: Queue, ...messages: object[]): Promise<string[]> {
  const body = { messages: messages.map((one) => ({ body: 'job', key: 'one', ...one })), return_id: true }
  return (await api.ok('POST', `${path}/messages`, body)).messages.map(({ id }: Json) => id)
}

const sending = ({ path }: Queue, fields: object): Call => [
  'POST',
  `${path}/messages`,
  { messages: [{ body: 'refused', ...fields }] },
]

export async function createQueueOfFeatures(address: string): Promise<void> {
  const session = await logIn(address)
  await session.createGroup((await session.createQueue({ name: NAME })).path, { name: 'workers' })
}

/** `isUpgraded`: the node at this address runs this checkout. */
export async function assertRefused(address: string, isUpgraded: boolean): Promise<void> {
  const queue = await queueAt(address, NAME)
  const { api, path, groupPath } = queue
  const calls: Call[] = [
    sending(queue, { delay_time: 30 * DAY_MS }),
    sending(queue, { delay_time: inMonth() }),
    ['PUT', `${groupPath}/limits`, { rate: '10/s' }],
    ['POST', `${groupPath}/pause-for`, { duration_ms: 1000 }],
  ]
  // The release ignores this field, as its response shows, and then refuses a job with a priority.
  if (isUpgraded) calls.push(['PATCH', path, { priorities: true }])
  for (const call of [...calls, sending(queue, { priority: 'high' })]) {
    const { status, body } = await api.call(...call)
    const text = `${JSON.stringify(call)}: ${status} ${JSON.stringify(body)}`
    assert.ok([400, 404].includes(status), text)
    if (isUpgraded && calls.includes(call)) assert.match(JSON.stringify(body), REFUSAL, text)
  }
  const [id] = await send(queue, {})
  const [{ handler }] = await queue.receive()
  const wait = await api.call('GET', `${groupPath}/jobs/${id}/wait`)
  assert.equal(wait.status, isUpgraded ? 400 : 404)
  if (isUpgraded) {
    const ack = await api.call('POST', `${groupPath}/ack`, { message: [{ handler, status: 'success', result: 1 }] })
    assert.equal(ack.status, 400)
    assert.match(ack.body.message, REFUSAL)
  }
  assert.equal((await queue.settle({ handler }, 'success')).success, 1)
  assert.equal((await api.ok('GET', path)).delayed_messages, 0)
}

export async function assertWorking(address: string): Promise<void> {
  const queue = await queueAt(address, NAME)
  const { api, path, groupPath } = queue
  await eventually('priorities', async () => (await api.call('PATCH', path, { priorities: true })).status === 200)
  await api.ok('PUT', `${groupPath}/limits`, { rate: '1/31d' })
  const [, urgentId] = await send(queue, { priority: 'low' }, { priority: 'high' })
  const received = await queue.receive()
  assert.deepEqual(
    received.map(({ message_id }) => message_id),
    [urgentId],
  )
  assert.deepEqual(await api.ok('GET', `${groupPath}/messages?time_wait=1`), [], 'the limit holds the other job back')
  await api.ok('POST', `${groupPath}/ack`, {
    message: [{ handler: received[0].handler, status: 'success', result: 7 }],
  })
  assert.equal((await api.ok('GET', `${groupPath}/jobs/${urgentId}/wait`)).result, 7)
}

/** Cancels the outer two of three jobs. Release 0.8 would take the page of these two for a range of three. */
export async function storeReminders(address: string): Promise<string[]> {
  const queue = await queueAt(address, NAME)
  const ids = await send(queue, ...[1, 2, 3].map(() => ({ delay_time: inMonth() })))
  await queue.api.ok('POST', `${queue.path}/messages/cancel`, { ids: [ids[0], ids[2]] })
  return ids
}

export async function assertReminders(address: string, ids: readonly string[]): Promise<void> {
  assert.deepEqual(await statesOf(await queueAt(address, NAME), ids), ['cancelled', 'delayed', 'cancelled'])
}
