// Folding the repeated events of the audit trail.

import t from 'tap'
import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { Nodes } from '../harness/nodes.ts'
import { RestClient, SERVICE } from './rest-client.ts'

/** Each has two records, so they fill more than one window of a scan. */
const PURGE_COUNT = 700

const nodes = await Nodes.start(1, SERVICE)
const admin = await RestClient.logIn(nodes)
const { audit } = nodes.services(1)

function record(user: string, topic: string, offset: number, outcome: 'success' | 'failure' = 'success') {
  const operation = { api: 'DeleteRecords', resources: [{ topic, partition: offset % 3, offset }] }
  const caller = { ...BROKER, principal: `User:${user}` }
  return audit.operation(
    caller,
    operation,
    () => 0,
    () => ({ outcome, errors: [] }),
  )
}

const operations = [record('streams', 'orders', 7), record('eve', 'app-0-repartition', 1)]
for (let index = 0; index < PURGE_COUNT; index++) {
  operations.push(record('streams', `app-${index % 4}-repartition`, index))
  if (index === 600) operations.push(record('streams', 'app-0-repartition', index, 'failure'))
}
await nodes.simulation.complete(Promise.all(operations))
await nodes.simulation.run(2000)

async function search(query: string) {
  const events = []
  for (let cursor = '', pageCount = 0; cursor !== null && pageCount < 20; pageCount++) {
    const target = `/milena/v1/audit/events?operation=DeleteRecords&${query}&cursor=${cursor}`
    const { body } = await admin.expect(200, 'GET', target)
    events.push(...body.events)
    cursor = body.cursor
  }
  return events
}

await t.test('purges fold into one event, but not another user, topic or outcome', async (t) => {
  const events = await search('fold=true')
  t.strictSame(
    events.map(({ user, outcome, resources, repetitions }) => [user, outcome, resources[0].offset, repetitions.count]),
    [
      ['streams', 'success', PURGE_COUNT - 1, PURGE_COUNT],
      ['streams', 'failure', 600, 1],
      ['eve', 'success', 1, 1],
      ['streams', 'success', 7, 1],
    ],
  )
})

await t.test('folded pages count each event once, and the plain list has them all', async (t) => {
  const byKey = Map.groupBy(await search('fold=true&limit=1'), ({ repetitions }) => repetitions.key)
  const sums = [...byKey.values()].map((events) => events.reduce((sum, { repetitions }) => sum + repetitions.count, 0))
  t.strictSame(sums, [PURGE_COUNT, 1, 1, 1])
  const plain = await search('limit=400')
  t.strictSame([plain.length, plain[0].repetitions], [PURGE_COUNT + 3, undefined])
})
