// What the overview, the metrics and a group's page say about groups whose lag is not made of readable records.

import t from 'tap'
import { loadOperatorCalls } from '../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { nextRecord } from '../../client/admin/next-record.ts'
import { deleteRecords } from '../../client/admin/offsets.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { openTransaction } from '../harness/open-transaction.ts'
import { QueueCluster } from './queues/queue-cluster.ts'

await loadOperatorCalls()

await t.test('a group is stalled only if it could read a record', async (t) => {
  const cluster = await QueueCluster.start(2, {
    'offsets.topic.replication.factor': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    'transaction.state.log.num.partitions': '2',
    'transaction.max.timeout.ms': '3600000',
  })
  const kafka = cluster.nodes.localClient(1).as(BROKER)
  const run = (promise) => cluster.complete(promise)
  const get = async (path) => (await cluster.admin.expect(200, 'GET', `/milena/v1/${path}`)).body
  const problemsAfter = async (ms) => {
    for (let left = ms; left > 0; left -= 30_000) await run(kafka.sleep(30_000))
    const { problems } = await get('overview')
    return problems.flatMap(({ kind, findings }) => findings.map(({ subject }) => `${kind} ${subject.id}`)).sort()
  }
  const inMetric = async (name) => {
    const text = [...(await cluster.metrics(1)), ...(await cluster.metrics(2))].join('\n')
    const pattern = new RegExp(`^milena_consumergroup_${name}_partitions\\{consumergroup="(\\w+)".* 1$`, 'gm')
    return Array.from(text.matchAll(pattern), ([, group]) => group).sort()
  }
  const begin = (topic) => run(openTransaction(kafka, `${topic}-writer`, topic, 3, 3_600_000))
  for (const [index, name] of ['marker', 'aborted', 'open', 'deleted'].entries()) {
    await run(createTopic(kafka, { name, assignments: [[1 + (index % 2)]] }))
    await run((await begin(name))(true))
  }
  for (let count = 0; count < 5; count++) await run((await begin('aborted'))(false))
  const startTime = kafka.host.clock.now()
  const end = await begin('open')
  await run(deleteRecords(kafka, [{ topic: 'deleted', partition: 0, offset: -1n }]))
  for (const [id, offset, topic = id] of [
    ['marker', 3n],
    ['aborted', 3n],
    ['open', 3n],
    ['deleted', 0n],
    ['late', 2n, 'open'],
    ['uncommitted', 5n, 'open'],
  ]) {
    await run(setGroupOffsets(kafka, { id, type: 'classic' }, [{ topic, partition: 0, offset }]))
  }

  const stalled = (...more) => ['late', ...more, 'uncommitted'].map((id) => `group_stalled ${id}`)
  t.strictSame(await problemsAfter(90_000), stalled())
  t.strictSame([await inMetric('stalled'), await inMetric('held_back')], [['late', 'uncommitted'], []])
  t.has(await get('groups/aborted'), { lag: '21', lag_seconds: 0, caught_up: true })
  t.match(await get('groups/late'), { caught_up: false, open_transactions: { length: 0 } })
  const { open_transactions: open } = await get('groups/open')
  t.has(open, [{ transactional_id: 'open-writer', partitions: [{ topic: 'open', partition: 0, offset: '4' }] }])
  t.equal(Math.round((open[0].start_time - startTime) / 10_000), 0)

  await run(produceRecords(kafka, 'marker', [{ value: null }]))
  t.strictSame(await problemsAfter(30_000), ['group_held_back open', ...stalled()], 'the record has not waited yet')
  const listed = (await get('problems')).problems.find(({ name }) => name === 'group_held_back')
  t.match(listed.findings, [{ detail: /^transaction open-writer, which times out at 20/ }])
  t.strictSame(await problemsAfter(900_000), ['group_held_back open', ...stalled('marker')])
  t.strictSame(await inMetric('held_back'), ['open'])
  await run(end(true))
  t.strictSame(await problemsAfter(30_000), stalled('marker'))
  t.strictSame(await problemsAfter(60_000), stalled('marker', 'open'))
})

await t.test('a transaction that holds the offsets of a group is named, and explains its stall', async (t) => {
  const cluster = await QueueCluster.start(2, {
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    'transaction.state.log.num.partitions': '2',
  })
  const kafka = cluster.nodes.localClient(1).as(BROKER)
  const run = (promise) => cluster.complete(promise)
  const get = async (path) => (await cluster.admin.expect(200, 'GET', `/milena/v1/${path}`)).body
  const problemsAfter = async (ms) => {
    await cluster.nodes.simulation.run(ms)
    const all = await run(cluster.nodes.services(1).problems.ofCluster())
    return all.map(({ name, subject, cause, detail }) =>
      `${name} ${subject.id} ${cause || detail.split(',')[0]}`.trim(),
    )
  }
  for (const name of ['input', 'output']) await run(createTopic(kafka, { name, partitions: 1 }))
  await run(produceRecords(kafka, 'input', [{ value: null }, { value: null }]))
  const place = { topic: 'input', partition: 0 }
  for (const id of ['held', 'other'])
    await run(setGroupOffsets(kafka, { id, type: 'classic' }, [{ ...place, offset: 1n }]))
  const end = await run(openTransaction(kafka, 'crashed', 'output', 1))
  await run(end.addOffset('held', 'input', 2n))
  t.strictSame((await get('groups/held')).open_transactions, [], 'a transaction that has just added them is normal')

  t.strictSame((await problemsAfter(80_000)).sort(), [
    'group_held_back held transaction crashed',
    'group_stalled held group_held_back',
    'group_stalled other',
  ])
  t.has((await get('groups/held')).open_transactions, [
    { transactional_id: 'crashed', partitions: [{ ...place, offset: '2', awaits: 'offset' }] },
  ])
  t.strictSame((await get('groups/other')).open_transactions, [])

  // The remedy: a producer with the same transactional id aborts the transaction of its predecessor.
  await run(openTransaction(kafka, 'crashed', 'output', 1))
  t.strictSame((await problemsAfter(2000)).sort(), ['group_stalled held', 'group_stalled other'])
})

await t.test('the offsets that compaction has emptied hold no record', async (t) => {
  const kept = [0, 5].map((offset) => ({ offset, key: null, value: null }))
  const records = buildBatch({ baseOffset: 0, lastOffset: 9, timestamp: 1, records: kept })
  const partition = { errorCode: 0, highWatermark: 10n, lastStableOffset: 10n, abortedTransactions: [], records }
  const client = { toBroker: async () => ({ responses: [{ partitions: [partition] }] }) }
  const kindAt = async (offset) => (await nextRecord(client, 1, { topic: 'a', partition: 0 }, offset)).kind
  t.strictSame(await Promise.all([1n, 5n, 6n].map(kindAt)), ['readable', 'readable', 'none'])
})
