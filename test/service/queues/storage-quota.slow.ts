import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { STORAGE_QUOTA } from '../../../service/queues/storage-quota.ts'
import { failure, QueueCluster } from './queue-cluster.ts'

const MIB = 1024 * 1024
const BODY = 'x'.repeat(MIB / 4)
const FULL = [400, 10240020]
const FIFO = { queue_mode: 'FIFO' }
const REDRIVE = { redrive_policy: 'enable', max_consume_count: 1 }

function sender(cluster: QueueCluster) {
  return (queue: string, message: object = { body: 1 }, options = {}) =>
    cluster.call('POST', `${queue}/messages`, { messages: [message] }, options)
}

const quotaOf = async (cluster: QueueCluster, options = {}) =>
  (await cluster.ok('GET', '/quotas', undefined, options)).quotas.resources[2]

await t.test('three nodes', async (t) => {
  const cluster = await QueueCluster.start(3, { [STORAGE_QUOTA]: String(MIB) })
  const { nodes } = cluster
  const send = sender(cluster)
  const as = await cluster.admin.addUser('neighbour', 'full', 'other')
  const neighbours = await cluster.createQueue({}, undefined, { as })
  const small = await cluster.createQueue({})
  const large = await cluster.createQueue(FIFO)
  const produce = async (topic: string, index: number) => {
    const client = await nodes.connect(nodes.services(1).router.leaderOf(topic, index))
    const records = buildBatch({ records: [{ key: null, value: Buffer.from('1') }], timestamp: 0 })
    const topicData = [{ name: topic, partitionData: [{ index, records }] }]
    const { responses } = await client.request('Produce', 9, { acks: -1, timeoutMs: 5000, topicData })
    return responses[0]!.partitionResponses[0]!
  }

  await t.test('every way to send is refused at every node, with delayed messages counted', async (t) => {
    for (const delay of [0, 0, 3_600_000, 3_600_000]) {
      t.equal((await send(large.queue, { body: BODY, delay_time: delay })).status, 201)
    }
    const refused = await send(large.queue)
    t.strictSame(failure(refused), FULL)
    t.match(refused.text, /cannot be stored: the project's queues have reached their storage quota of 1048576 bytes/)
    await nodes.simulation.run(1500)
    for (const node of [1, 2, 3]) {
      t.strictSame(failure(await send(small.queue, { body: 1 }, { node })), FULL)
      t.strictSame(failure(await send(small.queue, { body: 1, delay_time: 1000 }, { node })), FULL)
      const { errorCode, errorMessage } = await produce(small.topic, node - 1)
      t.equal(errorCode, ErrorCode.POLICY_VIOLATION)
      t.match(errorMessage, STORAGE_QUOTA)
    }
    t.strictSame(failure(await cluster.call('POST', `${small.queue}/messages/import`, '{"value":"1"}')), FULL)
    t.hasStrict(await quotaOf(cluster, { node: 2 }), { type: 'queueStorageMiB', quota: 1, used: 2 })
  })

  await t.test('other projects and consumers are served', async (t) => {
    t.equal((await send(neighbours.queue, { body: 1 }, { as })).status, 201)
    t.equal((await produce(neighbours.topic, 0)).errorCode, ErrorCode.NONE)
    t.hasStrict(await quotaOf(cluster, { as }), { used: 1 })
    t.strictSame((await cluster.ack(large.group, await cluster.receive(large.group))).body, { success: 1, fail: 0 })
  })

  await t.test('the deletion of a queue makes room', async (t) => {
    await cluster.ok('DELETE', large.queue)
    await nodes.simulation.run(1500)
    for (const index of [0, 1, 2]) t.equal((await produce(small.topic, index)).errorCode, ErrorCode.NONE)
    t.equal((await send(small.queue)).status, 201)
  })
})

await t.test('one node', async (t) => {
  const cluster = await QueueCluster.start(1, { [STORAGE_QUOTA]: String(MIB), 'milena.queues.max.groups': '1' })
  const { nodes } = cluster
  const send = sender(cluster)
  const { queue, group } = await cluster.createQueue({ ...FIFO, ...REDRIVE })
  const failAll = async () => {
    for (let count = 0; count < 4; count++) await cluster.ack(group, await cluster.receive(group), ['fail'])
    await nodes.simulation.run(1500)
  }
  const deadLetterCount = async () => (await cluster.counters(queue))[0]!.availableDead

  await t.test('dead letters count, and are still written in a full project', async (t) => {
    for (let count = 0; count < 4; count++) await cluster.send(queue, [BODY])
    await failAll()
    t.equal(await deadLetterCount(), 4)
    t.hasStrict(await quotaOf(cluster), { used: 3 })
    t.strictSame(failure(await cluster.call('POST', `${group}/deadletters/resend`, {})), FULL)
    t.equal(await deadLetterCount(), 4, 'a refused resend loses nothing')
  })

  await t.test('a restart forgets nothing', async (t) => {
    await cluster.startNode(1)
    await nodes.simulation.run(1500)
    t.strictSame(failure(await send(queue)), FULL)
  })

  await t.test(
    'dead letters that a reset repeats wait beyond their own limit, until the operator raises it',
    async (t) => {
      await cluster.ok('POST', `${group}/reset-message-offset`, { position: 'begin' })
      await cluster.ack(group, await cluster.receive(group), ['fail'])
      await nodes.simulation.run(1500)
      t.equal(await deadLetterCount(), 4)
      const configs = [{ name: STORAGE_QUOTA, value: String(10 * MIB), configOperation: 0 }]
      const resources = [{ resourceType: 4, resourceName: '', configs }]
      await (await nodes.connect(1)).request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
      await nodes.simulation.run(10_000)
      t.equal(await deadLetterCount(), 5)
      t.equal((await send(queue)).status, 201)
    },
  )
})
