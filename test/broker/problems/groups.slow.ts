// Which groups and queues are problems. test/service/stalled-groups.slow.ts covers transactions.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { deleteRecords } from '../../../client/admin/offsets.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { QUEUES, topicOf } from '../../../service/queues/definition.ts'
import { SqsClient } from '../../service/api/sqs/sqs-client.ts'
import { QueueCluster } from '../../service/queues/queue-cluster.ts'
import { joined } from '../delivery/share/harness.ts'

async function setUp(nodeCount: number) {
  const cluster = await QueueCluster.start(nodeCount, {
    'group.consumer.max.session.timeout.ms': '600000',
    'group.consumer.session.timeout.ms': '600000',
    'group.share.max.session.timeout.ms': '600000',
    'group.share.session.timeout.ms': '600000',
  })
  const kafka = cluster.nodes.localClient(1).as(BROKER)
  const run = (promise) => cluster.complete(promise)
  return {
    cluster,
    kafka,
    run,
    produce: (topic: string, count: number) => run(produceRecords(kafka, topic, Array(count).fill({ value: null }))),
    commit: (id: string, topic: string, offset: number) =>
      run(setGroupOffsets(kafka, { id, type: 'classic' }, [{ topic, partition: 0, offset: BigInt(offset) }])),
    async listedAfter(seconds: number): Promise<string[]> {
      await cluster.nodes.simulation.run(seconds * 1000)
      const { problems, catalog } = cluster.nodes.services(1)
      const queues = new Map(catalog.list(QUEUES).map(({ value }) => [topicOf(value), value.name]))
      const all = await run(problems.ofCluster())
      return all.map(({ name, subject, topic, count }) => `${name} ${queues.get(topic) ?? subject.id} ${count}`).sort()
    },
  }
}

await t.test('a queue is stalled only by a message that its group could take', async (t) => {
  const { cluster, listedAfter } = await setUp(1)
  const sqs = await SqsClient.of(cluster)
  const queueWith = async (name: string, attributes = {}, fields = {}) => {
    const queue = await sqs.createQueue(name, attributes)
    await queue.send('job', fields)
    return queue
  }
  const unattended = await queueWith('unattended')
  await (await queueWith('long')).receive({ VisibilityTimeout: 3600 })
  await (await queueWith('dropped')).receive({ VisibilityTimeout: 120 })
  await queueWith('expired', { MessageRetentionPeriod: '60' })
  const ordered = await queueWith('ordered.fifo', { ContentBasedDeduplication: 'true' }, { MessageGroupId: 'a' })
  await ordered.receive({ VisibilityTimeout: 3600 })
  await ordered.send('behind the first', { MessageGroupId: 'a' })
  const others = await cluster.createQueue({}, [
    { name: 'red', tags: ['red'] },
    { name: 'all', mode: 'broadcast' },
  ])
  await cluster.send(others.queue, ['without a label'])
  t.strictSame(await listedAfter(100), ['group_stalled unattended 1', 'messages_expired expired 1'])

  await unattended.receive({ VisibilityTimeout: 3600 })
  t.strictSame(await listedAfter(140), ['group_stalled dropped 1', 'messages_expired expired 1'])
  await cluster.startNode(1)
  t.strictSame(
    await listedAfter(120),
    ['broker_crashed 1 1', 'group_stalled dropped 1', 'messages_expired expired 1'],
    'the stored locks count before any receive',
  )
})

await t.test('the messages of a dead letter queue are dead letters, for the list and for the alert', async (t) => {
  const { cluster, listedAfter } = await setUp(1)
  const sqs = await SqsClient.of(cluster)
  const dead = await sqs.createQueue('dead')
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: dead.arn, maxReceiveCount: 1 })
  const jobs = await sqs.createQueue('jobs', { RedrivePolicy })
  t.strictSame(await listedAfter(0), [])
  await jobs.send('fails')
  for (const _ of [1, 2]) await jobs.receive({ VisibilityTimeout: 0 })
  t.strictSame(await listedAfter(10), ['dead_letters_growing dead 1'])
  t.strictSame(await listedAfter(310), ['dead_letters_waiting dead 1'])
  const raised = (await cluster.metrics()).filter((line) => /^\w+(available_dead_letters|stalled_part).* 1$/.test(line))
  t.match(raised, [/^milena_queue_available_dead_letters.*queue="dead"/])
  await dead.ok('PurgeQueue')
  t.strictSame(await listedAfter(5), [])
})

await t.test('a consumer group is judged by the records that exist in the topics that it reads', async (t) => {
  const { cluster, kafka, run, produce, commit, listedAfter } = await setUp(2)
  for (const id of [1, 2]) {
    const topic = `on${id}`
    await run(createTopic(kafka, { name: topic, assignments: [[id]] }))
    await produce(topic, 10)
    await run(deleteRecords(kafka, [{ topic, partition: 0, offset: 7n }]))
    await commit(`late${id}`, topic, 2)
  }
  await commit('beyond', 'on2', 11)
  await commit('done', 'on2', 10)
  await commit('turned', 'on1', 8)
  const coordinatorId = cluster.nodes.services(1).router.leaderOf('__consumer_offsets', 0)
  const member = { groupId: 'turned', memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 600_000, topicPartitions: [] }
  await run(kafka.toBroker(coordinatorId, 'ConsumerGroupHeartbeat', { ...member, subscribedTopicNames: ['other'] }))
  t.strictSame(await listedAfter(80), [
    'group_beyond_end beyond 1',
    'group_stalled late1 3',
    'group_stalled late2 3',
    'records_deleted_unread late1 5',
    'records_deleted_unread late2 5',
  ])
  const lags = (await cluster.metrics(coordinatorId)).filter((line) => /^kafka_consumergroup_lag\{.*late/.test(line))
  t.match(lags, [/ 3$/, / 3$/])
})

await t.test('a group without members has a minute for a new record, however old its last commit is', async (t) => {
  const { kafka, run, produce, commit, listedAfter } = await setUp(1)
  await run(createTopic(kafka, { name: 'rare', partitions: 1 }))
  await commit('assigned', 'rare', 0)
  t.strictSame(await listedAfter(100), [])
  await produce('rare', 1)
  t.strictSame([await listedAfter(45), await listedAfter(30)], [[], ['group_stalled assigned 1']])
})

await t.test('a share group is not stalled in a topic that its members have left', async (t) => {
  const { cluster, kafka, run, produce, listedAfter } = await setUp(1)
  for (const name of ['old', 'new']) await run(createTopic(kafka, { name, partitions: 1 }))
  for (const id of ['empty', 'turned']) {
    await run(setGroupOffsets(kafka, { id, type: 'share' }, [{ topic: 'old', partition: 0, offset: 0n }]))
  }
  await joined(cluster.nodes, await cluster.nodes.connect(1), 'turned', 'a', ['new'])
  await produce('old', 1)
  t.strictSame(await listedAfter(80), ['group_stalled empty 1'])
})

await t.test('a paused group is no problem, and has a minute after its resumption', async (t) => {
  const { kafka, run, produce, listedAfter } = await setUp(1)
  await run(createTopic(kafka, { name: 'jobs', partitions: 1 }))
  await run(setGroupOffsets(kafka, { id: 'resting', type: 'share' }, [{ topic: 'jobs', partition: 0, offset: 0n }]))
  const pause = (value: string) =>
    run(alterConfigs(kafka, { type: 'group', name: 'resting' }, { 'milena.pause.enable': value }))
  await produce('jobs', 1)
  t.strictSame(await listedAfter(80), ['group_stalled resting 1'])
  await pause('true')
  t.strictSame([await listedAfter(2), await listedAfter(200)], [[], []])
  await pause('false')
  t.strictSame([await listedAfter(30), await listedAfter(50)], [[], ['group_stalled resting 1']])
})

await t.test('a group that advances too slowly for half an hour falls behind', async (t) => {
  const { kafka, run, produce, commit, listedAfter } = await setUp(1)
  await run(createTopic(kafka, { name: 'busy', partitions: 1 }))
  await produce('busy', 11_000)
  const lists = []
  for (let round = 1; round <= 40; round++) {
    await produce('busy', 2)
    await commit('slow', 'busy', round)
    await commit('steady', 'busy', 2 * round)
    lists.push(await listedAfter(50))
  }
  t.strictSame([lists[30], lists[39]], [[], ['group_lag_growing slow 11040']])
})

await t.test('groups whose long ids differ only at the end are told apart', async (t) => {
  const { kafka, run, produce, commit, listedAfter } = await setUp(1)
  const ids = ['a', 'b'].map((end) => end.padStart(32_000, 'y'))
  await run(createTopic(kafka, { name: 'busy', partitions: 1 }))
  await produce('busy', 2)
  for (const [offset, id] of ids.entries()) await commit(id, 'busy', offset)
  t.strictSame(await listedAfter(80), [`group_stalled ${ids[0]} 2`, `group_stalled ${ids[1]} 1`])
})
