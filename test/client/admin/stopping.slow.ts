// The two checks of a rolling restart: whether a broker can stop, and whether it is in sync again.

import t from 'tap'
import { partitionsNeeding, topicsInterruptedBy } from '../../../client/admin/stopping.ts'
import { Balanced } from '../../broker/controller/balance/balanced.ts'

const PORT = 9644
const cluster = await Balanced.with(3, { 'milena.http.listeners': `http://:${PORT}` })
for (const minimum of ['1', '2', '3']) {
  await cluster.create(`min-${minimum}`, [[1, 2, 3]], { 'min.insync.replicas': minimum })
}
await cluster.create('single', [[2]])

const needing = async (id: number) =>
  (await cluster.runUntilSettled(partitionsNeeding(cluster.client, id))).map(({ topic }) => topic)

async function inSync(id: number): Promise<string> {
  const { status, body } = await cluster.runUntilSettled(cluster.node(id).http.request(PORT, 'GET', '/in-sync'))
  return `${status} ${Buffer.concat(body)}`.trim()
}

t.test('while all replicas are in sync, any broker can stop', async (t) => {
  t.strictSame([await needing(1), await needing(2), await inSync(3)], [[], [], '200 in sync'])
})

t.test('a stop interrupts the topics that need all their replicas', async (t) => {
  const interrupted = (id: number) => cluster.runUntilSettled(topicsInterruptedBy(cluster.client, id))
  t.strictSame([await interrupted(1), await interrupted(2)], [['min-3'], ['min-3', 'single']])
})

t.test('a broker is needed until another one has caught up', async (t) => {
  await cluster.stop(3)
  await cluster.fill('min-2')
  await cluster.fill('min-2')
  await cluster.configure('min-2', { 'leader.replication.throttled.replicas': '*' })
  await cluster.configure(1, { 'leader.replication.throttled.rate': '1' })
  t.strictSame([await needing(2), await needing(3), await inSync(2)], [['min-2'], [], '200 in sync'])

  await cluster.start(3)
  await cluster.reaches(() => inSync(3), '503 replicas that are catching up: 1')
  t.strictSame(await needing(2), ['min-2'])

  await cluster.configure(1, { 'leader.replication.throttled.rate': null })
  await cluster.reaches(() => inSync(3), '200 in sync')
  await cluster.reaches(() => needing(2), [])
})

t.test('neither a replica that is being added nor an offline partition keeps a broker out of sync', async (t) => {
  await cluster.fill('single')
  await cluster.reassign('single', [[2, 3]], 1)
  await cluster.simulation.run(1000)
  t.strictSame([await cluster.moving(), await inSync(3)], [['single-0>3'], '200 in sync'])
  await cluster.create('pair', [[2, 3]])
  await cluster.stop(3)
  await cluster.fill('pair')
  await cluster.stop(2)
  await cluster.start(3)
  await cluster.reaches(() => inSync(3), '200 in sync')
  t.equal((await cluster.describe('pair'))[0]!.leader, null)
})
