// The time to find a job by its id in a backlog of five million, of 100 bytes each.
//
//   node --conditions=milena-source bench/queues/lookup.ts [COUNT]
//
// The queue is filled over REST. Every look-up is for a job that no earlier one has come near, so the broker has not
// indexed it.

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
  const request = service.request('POST', `${path}/messages`, { messages, return_id: true })
  const ids: string[] = []
  await service.inParallel(SENDERS, Number(count) / MESSAGES_PER_SEND, async (connection) => {
    ids.push(JSON.parse(await connection.send(request)).messages.at(-1).id)
  })
  const wanted = ROUNDS * LOOKUPS_PER_ROUND
  return Array.from({ length: wanted }, (_, at) => ids[Math.floor(((at + 0.5) * ids.length) / wanted)]!)
}

async function measure(ids: readonly string[]): Promise<void> {
  const times: Record<string, number[]> = { 'first after a start': [], 'first of its id': [], 'unknown id': [] }
  const [afterStart, ofId, unknown] = Object.values(times)
  for (let round = 0; round < ROUNDS; round++) {
    await service.restart('SIGTERM')
    const own = ids.filter((_, at) => at % ROUNDS === round)
    // Each round begins at another depth of the backlog.
    own.push(...own.splice(0, (round * own.length) / ROUNDS))
    for (const [at, id] of own.entries()) (at === 0 ? afterStart : ofId)!.push(await timeOf(id, /"state":"waiting"/))
    unknown!.push(await timeOf('unknown', /^Error: 404/))
  }
  const rows = Object.entries(times).map(([name, all]) => [name, median(all), Math.max(...all)])
  const table = markdown({ title: 'Look-up of a job', columns: ['look-up', 'median ms', 'longest ms'], rows })
  process.stdout.write(`${describe(machine())}\n\n${table}`)
}

async function timeOf(id: string, expected: RegExp): Promise<number> {
  const { projectId, token } = service.session
  const connection = await service.connect()
  const startedAt = performance.now()
  const request = httpRequest('GET', `/v2/${projectId}/queues/backlog/jobs/${id}`, token)
  const response = await connection.send(request).catch(String)
  const timeMs = performance.now() - startedAt
  connection.close()
  if (!expected.test(response)) throw new Error(`the job ${id}: ${response}`)
  return timeMs
}
