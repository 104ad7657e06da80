// Topics through both versions of the API.

import assert from 'node:assert/strict'
import { INSTANCE_ERROR } from '../../../../service/api/dms/instances/errors.ts'
import type { Report } from '../../harness.ts'
import { connected, createTopic, produce } from '../kafka.ts'
import type { Json } from '../service.ts'
import { type Fixture, PARTITION_LIMIT, pick } from './fixture.ts'

const SETTINGS = ['partition', 'replication', 'retention_time', 'sync_replication', 'sync_message_flush']
const other = (name: string, value: string) => ({ topic_other_configs: [{ name, value }] })

const BAD_TOPICS: readonly (readonly [number, object])[] = [
  [INSTANCE_ERROR.topicName, { id: undefined }],
  [INSTANCE_ERROR.topicName, { id: '../escape' }],
  [INSTANCE_ERROR.topicName, { id: '__consumer_offsets' }],
  [INSTANCE_ERROR.topicName, { id: 'ordered' }],
  [INSTANCE_ERROR.partitions, { partition: 0 }],
  [INSTANCE_ERROR.partitions, { partition: 201 }],
  [INSTANCE_ERROR.partitions, { partition: PARTITION_LIMIT }],
  [INSTANCE_ERROR.replicas, { replication: 4 }],
  [INSTANCE_ERROR.replicas, { replication: 1, sync_replication: true }],
  [INSTANCE_ERROR.retention, { retention_time: 721 }],
  [INSTANCE_ERROR.parameter, { sync_message_flush: 'yes' }],
  [INSTANCE_ERROR.description, { topic_desc: 'x'.repeat(201) }],
  [INSTANCE_ERROR.configuration, other('retention.bytes', '1')],
  [INSTANCE_ERROR.configuration, other('constructor', '1')],
  [INSTANCE_ERROR.configuration, other('max.message.bytes', '10485761')],
  [INSTANCE_ERROR.configuration, other('message.timestamp.type', 'Never')],
]

export async function checkTopics(report: Report, it: Fixture): Promise<void> {
  await report.check('a topic reads back as ordered, beside the replicas that it has', async () => {
    const order = { partition: 2, replication: 2, retention_time: 100, sync_replication: true }
    const created = await it.ok('POST', 'v1.0:/topics', { id: 'ordered', ...order, sync_message_flush: 'true' })
    assert.deepEqual(created, { id: 'ordered', name: 'ordered', effective_replication: 1 })
    assert.deepEqual(pick(await it.topic('ordered', 'v1.0'), ...SETTINGS), [2, 2, 100, 'true', 'true'])
    assert.deepEqual(pick(await it.topic('ordered'), ...SETTINGS, 'effective_replication'), [2, 2, 100, true, true, 1])
    const configs = await it.topicConfigs('ordered', 'retention.ms', 'milena.flush.on.acks.all', 'flush.messages')
    assert.deepEqual(configs, ['360000000', 'true', '1'])
  })

  await report.check('the defaults, a description and the other configs', async () => {
    const description = ' <ours>, "é" \n😀 '
    await it.ok('POST', '/topics', { id: 'few', topic_desc: description, ...other('max.message.bytes', '200') })
    const topic = await it.topic('few')
    assert.deepEqual(pick(topic, ...SETTINGS, 'topic_desc'), [3, 3, 72, false, false, description])
    assert.deepEqual(pick(topic.topic_other_configs[0], 'name', 'value'), ['max.message.bytes', '200'])
    assert.deepEqual(await it.topicConfigs('few', 'milena.flush.on.acks.all'), [''])
    await assert.rejects(produce(it.kafka(), 'few', ['x'.repeat(200)]), { type: 'MESSAGE_TOO_LARGE' })
  })

  await report.check('topics of Kafka clients are listed, in pages', async () => {
    await createTopic(it.kafka(), '1st')
    assert.deepEqual(pick(await it.topic('1st'), ...SETTINGS), [1, 1, 72, false, false])
    const page = await it.ok('GET', '/topics?offset=1&limit=1')
    const counts = pick(page, 'total', 'size', 'remain_partitions', 'max_partitions')
    assert.deepEqual([...counts, page.topics[0].name], [3, 1, PARTITION_LIMIT - 6, PARTITION_LIMIT, 'few'])
  })

  await report.check('bad topics are refused, and none is created', async () => {
    for (const [code, members] of BAD_TOPICS) await it.fails(code, 'POST', '/topics', { id: 'refused', ...members })
    await it.fails(INSTANCE_ERROR.topicName, 'POST', 'v1.0:/topics', { id: 'abc' })
    await it.fails(INSTANCE_ERROR.partitions, 'POST', 'v1.0:/topics', { id: 'refused', partition: 101 })
    await it.fails(INSTANCE_ERROR.parameter, 'GET', '/topics?limit=-1')
    assert.equal((await it.ok('GET', '/topics')).total, 3)
  })

  await report.check('a change sets what it names, and a bad one changes no topic', async () => {
    const change = { id: 'ordered', new_partition_numbers: 3, new_partition_brokers: [0], sync_replication: false }
    await it.ok('PUT', '/topics', { topics: [{ ...change, topic_desc: 'new', sync_message_flush: false }] })
    const bad: readonly (readonly [number, object])[] = [
      [INSTANCE_ERROR.partitions, { id: 'few', new_partition_numbers: 2 }],
      [INSTANCE_ERROR.partitions, { id: 'few', new_partition_numbers: 200 }],
      [INSTANCE_ERROR.parameter, { id: 'few', new_partition_numbers: 4, new_partition_brokers: [7] }],
      [INSTANCE_ERROR.replicas, { id: '1st', sync_replication: true }],
      [INSTANCE_ERROR.parameter, { id: 'ordered' }],
      [INSTANCE_ERROR.unknownResource, { id: 'missing' }],
    ]
    for (const [code, topic] of bad) {
      await it.fails(code, 'PUT', '/topics', { topics: [{ id: 'ordered', retention_time: 1 }, topic] })
    }
    assert.deepEqual(pick(await it.topic('ordered'), ...SETTINGS, 'topic_desc'), [3, 2, 100, false, false, 'new'])
    assert.deepEqual(await it.topicConfigs('ordered', 'milena.flush.on.acks.all'), ['true'])
  })

  await report.check('details, partitions, producers, disk usage and the cluster', async () => {
    const timestamp = Date.now() - 1000
    const messages = ['a', 'b'].map((value) => ({ value, partition: 1, timestamp: String(timestamp) }))
    const producer = it.kafka().producer({ idempotent: true, createPartitioner: () => () => 1 })
    await connected(producer, () => producer.send({ topic: 'ordered', messages }))
    const { replicas, ...partition } = (await it.ok('GET', '/management/topics/ordered')).partitions[1]
    assert.deepEqual(partition, { partition: 1, leader: 0, leo: 2, hw: 2, lso: 0, last_update_timestamp: timestamp })
    const [{ size, ...replica }] = replicas
    assert.deepEqual(replica, { broker: 0, leader: true, in_sync: true, lag: 0 })
    assert.deepEqual(await it.ok('GET', '/topics/ordered/partitions?offset=1&limit=1'), {
      total: 3,
      partitions: [{ partition: 1, start_offset: 0, last_offset: 2, message_count: 2, last_update_time: timestamp }],
    })
    const address = `${it.instance.connect_address}:${it.instance.port}`
    const { producers } = await it.ok('GET', '/topics/ordered/producers')
    assert.deepEqual(
      producers.map((one: Json) => pick(one, 'broker_address', 'last_write_time')),
      [[address, timestamp]],
    )
    const [usage] = (await it.ok('GET', '/topics/diskusage?minSize=1')).broker_list
    const largest = usage.topic_list.map((one: Json) => pick(one, 'topic_name', 'topic_partition', 'size'))
    assert.deepEqual(largest, [['ordered', '1', String(size)]])
    await it.fails(INSTANCE_ERROR.parameter, 'GET', '/topics/diskusage?minSize=big')
    const { cluster } = await it.ok('GET', '/management/cluster')
    assert.deepEqual(pick(cluster.brokers[0], 'port', 'broker_id', 'is_health'), [it.instance.port, '0', true])
    assert.deepEqual(pick(cluster, 'topics_count', 'partitions_count', 'isr_replicas_count'), [3, 7, 7])
    await it.fails(INSTANCE_ERROR.unknownResource, 'GET', '/management/topics/missing')
  })

  await report.check('a deletion reports on each topic', async () => {
    const deleted = { id: 'few', success: true }
    assert.deepEqual(await it.ok('POST', '/topics/delete', { topics: ['few'] }), { ...deleted, topics: [deleted] })
    const { topics } = await it.ok('POST', 'v1.0:/topics/delete', { topics: ['few', 'ordered', '1st'] })
    assert.deepEqual(
      topics.map(({ success }: Json) => success),
      [false, true, true],
    )
    assert.deepEqual(await it.admin((admin) => admin.listTopics()), [])
    await it.fails(INSTANCE_ERROR.parameter, 'POST', '/topics/delete', { topics: [] })
  })
}
