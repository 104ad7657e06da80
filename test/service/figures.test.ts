// A sum that leaves a partition out says so, and is never shown as 0.

import t from 'tap'
import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { formatSum } from '../../console/core/format.ts'
import { recordLags, samplesOf } from '../../console/views/groups/trend.ts'
import { nextSample } from '../../service/monitoring/overview/sample.ts'
import { ofLeaders } from '../../service/monitoring/traffic.ts'
import { QueueCluster } from './queues/queue-cluster.ts'

const TOPICS = '/milena/v1/topics'
const GROUP = { id: 'billing', type: 'consumer' } as const

async function start() {
  const cluster = await QueueCluster.start(1, { 'offsets.topic.replication.factor': '1' })
  const kafka = cluster.nodes.localClient(1).as(BROKER)
  const get = async (path: string) => (await cluster.admin.expect(200, 'GET', path)).body
  const send = (partition: number) =>
    cluster.admin.expect(201, 'POST', `${TOPICS}/orders/messages`, { value: 'x', partition })
  /** Of the group in its list and on its page, of the topic, and of the overview; and the metrics of the sum. */
  const figures = async () => {
    await get('/milena/v1/overview')
    await cluster.nodes.simulation.run(6000)
    const views = [
      (await get('/milena/v1/groups')).groups[0],
      await get('/milena/v1/groups/billing'),
      (await get(`${TOPICS}?search=orders`)).topics[0],
      (await get('/milena/v1/overview')).history.at(-1),
    ]
    const metrics = (await cluster.metrics()).filter((line) => /^\w+_(lag_sum|uncounted_partitions)\{/.test(line))
    return [
      ...views.map(({ lag, lag_complete }) => formatSum(lag, lag_complete)),
      ...metrics.map((line) => line.replace(/^\w+_consumergroup_|\{.*\}/g, '')),
    ]
  }
  return { cluster, kafka, send, figures }
}

t.test('an assigned partition without a commit makes the lag incomplete once it has records', async (t) => {
  const { cluster, kafka, send, figures } = await start()
  await cluster.admin.expect(201, 'POST', TOPICS, { name: 'orders', partition_count: 2 })
  await cluster.complete(setGroupOffsets(kafka, GROUP, [{ topic: 'orders', partition: 0, offset: 0n }]))
  const join = { groupId: GROUP.id, memberId: 'member', memberEpoch: 0, rebalanceTimeoutMs: 60_000 }
  const request = { ...join, subscribedTopicNames: ['orders'], topicPartitions: [] }
  const joined = await cluster.complete(kafka.toGroupCoordinator(GROUP.id, 'ConsumerGroupHeartbeat', request))
  t.equal(joined.assignment?.topicPartitions[0]?.partitions.length, 2)
  t.strictSame(await figures(), ['0', '0', '0', '0', 'lag_sum 0'])
  await send(1)
  t.strictSame(await figures(), ['–', '–', '–', '–', 'uncounted_partitions 1'])
  t.equal((await cluster.admin.expect(200, 'GET', '/milena/v1/groups')).body.groups[0].lag, null)
  await send(0)
  t.strictSame(await figures(), ['≥ 1', '≥ 1', '≥ 1', '≥ 1', 'lag_sum 1', 'uncounted_partitions 1'])
  await cluster.nodes.simulation.run(60_000)
  t.strictSame(await figures(), ['≥ 1', '≥ 1', '≥ 1', '≥ 1', 'lag_sum 1'], 'also after the member has failed')
})

t.test('a node that stops leaves the lag of its partitions out, visibly', async (t) => {
  const { cluster, kafka, send, figures } = await start()
  const offsets = [0, 1].map((partition) => ({ topic: 'orders', partition, offset: 0n }))
  await cluster.complete(kafka.toGroupCoordinator(GROUP.id, 'DescribeGroups', { groups: [GROUP.id] }))
  await cluster.startNode(2)
  await cluster.admin.expect(201, 'POST', TOPICS, { name: 'orders', partition_count: 2, replication_factor: 1 })
  await cluster.complete(setGroupOffsets(kafka, GROUP, offsets))
  for (const partition of [0, 1]) await send(partition)
  t.strictSame(await figures(), ['2', '2', '2', '2', 'lag_sum 2'])
  cluster.nodes.node(2).kill()
  await cluster.nodes.simulation.run(20_000)
  t.strictSame(await figures(), ['≥ 1', '≥ 1', '≥ 1', '≥ 1', 'uncounted_partitions 1'])
})

t.test('the overview has rates only between two samples to which every broker has responded', async (t) => {
  const report = { startedAtMs: 0, topics: [], groups: [], logDirs: [] }
  const { cluster } = await start()
  const { metadata, host } = cluster.nodes.services(1)
  let sample = null
  const hasRates = [report, report, null, report, report].map((second) => {
    sample = nextSample(
      sample,
      new Map([
        [1, report],
        [2, second],
      ]),
      metadata.image,
      host.clock,
    )
    return sample.totals.rates !== null
  })
  t.strictSame(hasRates, [false, true, false, false, true])
})

t.test('Cloud Eye sums traffic only with every leader, over the periods that all cover', async (t) => {
  const byBroker = new Map([1, 2].map((id) => [id, { periodCount: id, topics: new Map() }]))
  t.equal(ofLeaders(byBroker, [{ leader: 1 }, { leader: 3 }]), null)
  t.equal(ofLeaders(byBroker, [{ leader: 2 }, { leader: -1 }])?.periodCount, 1)
})

t.test('the console reads no trend from an incomplete lag, nor across one', async (t) => {
  const sampleCounts = [true, true, false, true].map((isComplete) => {
    recordLags([{ id: 'g', lag: '5', lag_complete: isComplete }])
    return samplesOf('g').length
  })
  t.strictSame(sampleCounts, [1, 2, 0, 1])
})
