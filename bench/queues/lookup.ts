// The time to find a job by its id in a backlog of five million, of 100 bytes each.
//
//   node --conditions=milena-source bench/queues/lookup.ts [COUNT]
//
// The queue is filled over REST, with request ids. Each round begins with a restart, the first with a kill -9.

import { randomUUID } from 'node:crypto'
import { describe, machine } from '../machine.ts'
import { median } from '../statistics.ts'
import { markdown } from '../table.ts'
import { httpRequest } from './http-connection.ts'
import { Service } from './service.ts'

const MESSAGES_PER_SEND = 100
const SENDERS = 16
const ROUNDS = 5
const LOOKUPS_PER_ROUND = 20

const [count = '5000000'] = process.argv.slice(2)
const service = await Service.start()
try {
  await measure(await fill())
} finally {
  await service.broker.dispose()
}

/** Resolves to ids that are evenly spread over the backlog. */
async function fill(): Promise<string[]> {
  const { path } = await service.createQueue('backlog')
  const messages = Array.from({ length: MESSAGES_PER_SEND }, () => ({ body: 'x'.repeat(98) }))
  const ids: string[] = []
  await service.inParallel(SENDERS, Number(count) / MESSAGES_PER_SEND, async (connection) => {
    const request = service.request('POST', `${path}/messages`, { messages, return_id: true, request_id: randomUUID() })
    ids.push(JSON.parse(await connection.send(request)).messages.at(-1).id)
  })
  const wanted = ROUNDS * LOOKUPS_PER_ROUND
  return Array.from({ length: wanted }, (_, at) => ids[Math.floor(((at + 0.5) * ids.length) / wanted)]!)
}

async function measure(ids: readonly string[]): Promise<void> {
  const times = new Map<string, number[]>()
  const time = async (name: string, expected: RegExp, ...request: Parameters<typeof timeOf>[1]) =>
    times.getOrInsert(name, []).push(await timeOf(expected, request))
  const messages = Array.from({ length: 30 }, (_, at) => ({ body: at, key: `${at}` }))
  for (let round = 0; round < ROUNDS; round++) {
    await service.restart(round === 0 ? 'SIGKILL' : 'SIGTERM')
    await time('first send after a start', /"state":0/, 'POST', 'messages', { messages, request_id: randomUUID() })
    const own = ids.filter((_, at) => at % ROUNDS === round)
    // Each round begins at another depth of the backlog.
    own.push(...own.splice(0, (round * own.length) / ROUNDS))
    for (const [at, id] of own.entries()) {
      await time(at === 0 ? 'first after a start' : 'first of its id', /"state":"waiting"/, 'GET', `jobs/${id}`)
    }
    const [text, timed] = [`unknown-${round}`, `${own[0]!.slice(0, 24)}000000000000`]
    await time('unknown id', /^Error: 404/, 'GET', `jobs/${text}`)
    await time('unknown id that holds a time', /^Error: 404/, 'GET', `jobs/${timed}`)
    await time('cancelling unknown ids', /not_found/, 'POST', 'messages/cancel', { ids: [text, timed] })
  }
  const rows = Array.from(times, ([name, all]) => [name, median(all), Math.max(...all)])
  const table = markdown({ title: 'Look-up of a job', columns: ['look-up', 'median ms', 'longest ms'], rows })
  process.stdout.write(`${describe(machine())}\n\n${table}`)
}

async function timeOf(expected: RegExp, [method, path, body]: [string, string, object?]): Promise<number> {
  const { projectId, token } = service.session
  const connection = await service.connect()
  const startedAt = performance.now()
  const request = httpRequest(method, `/v2/${projectId}/queues/backlog/${path}`, token, body)
  const response = await connection.send(request).catch(String)
  const timeMs = performance.now() - startedAt
  connection.close()
  if (!expected.test(response)) throw new Error(`${path}: ${response}`)
  return timeMs
}
