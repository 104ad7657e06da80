// The history that the overview and the groups have before anybody has looked.

import t from 'tap'
import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { MAX_GROUPS_WITH_HISTORY, RecentSamples } from '../../service/monitoring/overview/recent.ts'
import { QueueCluster } from './queues/queue-cluster.ts'

t.test('the first look at any node shows the last minutes, and a slow producer stays listed', async (t) => {
  const cluster = await QueueCluster.start(2, { 'offsets.topic.replication.factor': '1' })
  const { nodes, admin } = cluster
  const kafka = nodes.localClient(1).as(BROKER)
  const get = async (node: number, path: string) => (await admin.at(node).expect(200, 'GET', `/milena/v1${path}`)).body
  await cluster.complete(createTopic(kafka, { name: 'orders', partitions: 1 }))
  const start = [{ topic: 'orders', partition: 0, offset: 0n }]
  await cluster.complete(setGroupOffsets(kafka, { id: 'billing', type: 'classic' }, start))
  for (let round = 0; round < 7; round++) {
    await nodes.simulation.run(10_000)
    await cluster.complete(produceRecords(kafka, 'orders', Array(10).fill({ value: Buffer.from('x') })))
  }
  // A look reuses a sample that is less than a second old.
  await nodes.simulation.run(1000)

  for (const node of [1, 2]) {
    const { lag_history: lags } = await get(node, '/groups/billing?history=true')
    t.ok(lags.length >= 4 && lags[0].lag < lags.at(-1).lag && lags[0].age_ms > lags.at(-1).age_ms, `lags at ${node}`)
    t.ok((await get(node, '/groups?history=true')).groups[0].lag_history.length >= 4)
    t.equal((await get(node, '/groups/billing')).lag_history, undefined)
  }
  for (const node of [2, 1]) {
    const { history, busiest, busiest_span_ms: spanMs } = await get(node, '/overview')
    t.ok(history.filter((point) => point.messages_in > 0).length >= 3, `rates at ${node}`)
    t.equal(history.at(-1).lag, 70)
    t.ok(spanMs >= 30_000)
    t.equal(Math.round(busiest[0].messages_in), 1)
  }

  await nodes.simulation.run(10_000)
  const quiet = await get(2, '/overview')
  t.strictSame([quiet.history.at(-1).messages_in, quiet.busiest.length], [0, 1])
  await nodes.simulation.run(30_000)
  t.strictSame((await get(2, '/overview')).busiest, [])
})

function sampleAt(ms: number, lags: number[], timeMs = ms) {
  const groups = new Map(lags.map((lag, index) => [`g${index}`, { id: `g${index}`, lag, uncountedCount: 0 }]))
  return { monotonicMs: ms, rates: new Map(), groups, hasAllGroups: true, totals: { timeMs } }
}

t.test('the history is limited in time and in groups, and its times ascend', async (t) => {
  const recent = new RecentSamples()
  for (let ms = 0; ms <= 1_200_000; ms += 3000) recent.add(sampleAt(ms, [5]), null)
  t.strictSame([recent.totals.length, recent.lagsOf('g0').length], [200, 50])

  const lags = Array.from({ length: MAX_GROUPS_WITH_HISTORY + 1 }, (_, index) => index)
  recent.add(sampleAt(1_215_000, lags, 604_000), null)
  t.strictSame([recent.lagsOf('g0').length, recent.lagsOf('g1').length], [0, 1], 'the least lag is left out')
  t.strictSame(
    recent.totals.map(({ timeMs }) => timeMs),
    [603_000, 604_000],
  )

  recent.add({ ...sampleAt(1_230_000, lags), hasAllGroups: false }, null)
  t.strictSame(recent.lagsOf('g1'), [])
})
